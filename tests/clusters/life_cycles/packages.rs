//! Test definitions for package options, dpkg diversions, debconf and alternatives.

use crate::Case;
use mesos_iac::prelude::*;
use std::time::Duration;

/// Defines a test case that declares the given resources.
macro_rules! case {
    ($name:literal: $($resource:expr),+) => {
        ($name, |cx| {
            $(cx.add($resource);)+
            Ok(())
        })
    };
}

pub(super) const CASES: &[Case] = &[
    ("early-autoremove", |cx| {
        let removal = cx.add(package_autoremove());
        cx.add(package("library").after(removal));
        Ok(())
    }),
    case!("latest": package("app").latest().install_recommends(false), package("web").install_recommends(true)),
    case!("held-1": package("app").version("1").held().install_recommends(false)),
    case!("held-2": package("app").version("2").held().install_recommends(false)),
    case!("unheld": package("app").unheld()),
    case!("pinned": package("app").version("1")),
    case!("purged": package("app").purged(), package("web").absent()),
    case!("file": package("local").from_file("/srv/local_1.deb")),
    case!("wrong-file": package("other").from_file("/srv/local_1.deb")),
    case!("lists": package_lists(Duration::from_secs(3600)), package("app").latest()),
    case!("upgrade": package_upgrade(), package("web").version("1")),
    case!("full-upgrade": package_upgrade().allow_removals()),
    case!("autoremove": package_autoremove().purge(), package("local").absent()),
    case!("divert": file("/etc/issue.net").content("ours\n"), dpkg_divert("/etc/issue.net")),
    case!("debconf": package("asks"), debconf("asks").string("asks/name", "a #b").password("asks/password", password()?)),
    case!("answers": debconf("later").boolean("later/on", true).multiselect("later/some", ["a", "b"]).password("later/password", password()?)),
    case!("register": alternative("tool", "/usr/bin/true").link("/usr/local/bin/tool").priority(5).follower("tool-help", "/usr/local/bin/tool-help", "/usr/bin/yes")),
    case!("select": alternative("tool", "/usr/bin/true")),
    case!("rpm-held-1": package("locked-like").version("1.0").held()),
    case!("rpm-held-2": package("locked-like").version("2.0").held()),
    case!("rpm-latest": package("epoch-like").latest(), package("httpd-like").install_recommends(true)),
    case!("rpm-file": package("library-like").from_file("/srv/library.rpm")),
    case!("rpm-upgrade": package_lists(Duration::from_secs(3600)), package_upgrade(), package("locked-like").version("1.0")),
    case!("rpm-upgrade-held": package_upgrade(), package("locked-like").held()),
    case!("rpm-autoremove": package_autoremove(), package("httpd-like").absent()),
];

/// Returns a secret with the value `hunter2 #x`. The command prints the value from two pieces, so that a test that
/// searches for leaks of `hunter2` does not match the command itself.
fn password() -> Result<Secret> {
    Secret::from_command(["printf", "hunter%s #x", "2"]).map_err(|error| Error::message(error.to_string()))
}
