//! Handles the differences between the HAProxy packages of Linux distributions.

use super::role::{GENERATED_CONFIG_DIRECTORY, HAPROXY_CONFIG};
use crate::kinds::{File, command, directory, file, group, unit_file, user};
use crate::model::{Cx, Declare as _, Dependencies as _, Dependency, Error, Family, Handle, HostView, Result, probe};
use crate::roles::common::{os_id_and_major_version, uses_rpm};
use crate::roles::{Installed, Source};

/// Returns whether the host runs Enterprise Linux 7 or Amazon Linux 2, which ship HAProxy 1.5 and systemd 219.
pub(super) fn is_enterprise_linux_7_based(host: &HostView<'_>) -> bool {
    matches!(os_id_and_major_version(host), Some(("rhel", 7) | ("amzn", 2)))
}

/// Returns the path of HAProxy's admin socket. On rpm hosts the socket is in `/var/lib/haproxy`, because only Debian's
/// package creates `/run/haproxy`.
pub(super) fn admin_socket_path(host: &HostView<'_>) -> &'static str {
    if uses_rpm(host) {
        "/var/lib/haproxy/stats"
    } else {
        "/run/haproxy/admin.sock"
    }
}

/// Declares the HAProxy packages: the packages in `source` if it is set, and otherwise the distribution's package.
///
/// # Errors
/// `source` is `None`, and the distribution's HAProxy is too old.
pub(super) fn declare_packages(cx: &mut Cx<'_>, source: Option<&Source>) -> Result<Installed> {
    match (source, cx.os()) {
        (Some(source), _) => Ok(source.declare(cx, |package| {
            package.provides_unit("haproxy").provides_path("/etc/haproxy")
        })),
        (None, Some(os)) if is_enterprise_linux_7_based(cx) => Err(Error::message(format!(
            "unsupported HAProxy 1.5 of {os}: expected 1.8 or later; set a newer package with `.source(…)`"
        ))),
        (None, _) => Ok(Source::packages(["haproxy"]).declare(cx, |package| package)),
    }
}

/// Declares what HAProxy needs but the distribution's package does not set up. Photon OS needs the user `haproxy` and
/// `/var/lib/haproxy`. Red Hat and SUSE systems need an `SELinux` setting that lets HAProxy use any port.
pub(super) fn declare_prerequisites(cx: &mut Cx<'_>, installed: &Installed) -> Result<Vec<Dependency>> {
    let mut handles = Vec::new();
    match cx.family() {
        Some(Family::Photon) => {
            cx.add(group("haproxy").system().after(installed.clone()));
            let account = user("haproxy").system().group("haproxy").shell("/bin/false");
            (cx.add(account), cx.add(directory("/var/lib/haproxy"))).add_to(&mut handles);
        }
        Some(Family::RedHat | Family::Suse) => {
            // Allow HAProxy to use any port. By default SELinux permits only a few ports, but Marathon apps use
            // arbitrary ones.
            let is_off = "getsebool haproxy_connect_any 2>/dev/null | grep -q 'off$'";
            let allow =
                command(["setsebool", "-P", "haproxy_connect_any=1"]).only_if(probe(["sh", "-c", is_off])?.read_only());
            cx.add(allow).add_to(&mut handles);
        }
        _ => {}
    }
    Ok(handles)
}

/// Declares the start options that make HAProxy load the bridge's app configuration in addition to `haproxy.cfg`.
pub(super) fn declare_start_options(cx: &mut Cx<'_>, installed: &Installed) -> Handle<File> {
    if !uses_rpm(cx) {
        // The package passes `-S …` by default. Setting `EXTRAOPTS` replaces that default, so include `-S …` here too.
        let options = format!("EXTRAOPTS=\"-S /run/haproxy-master.sock -f {GENERATED_CONFIG_DIRECTORY}\"\n");
        return cx.add(file("/etc/default/haproxy").content(options).after(installed.clone()));
    }
    // On rpm hosts, no single options file works for all HAProxy packages: their systemd units read different files and
    // variables, or none at all. Replace the whole `ExecStart` command in a drop-in instead.
    cx.add(directory("/etc/systemd/system/haproxy.service.d"));
    let start =
        format!("/usr/sbin/haproxy -Ws -f {HAPROXY_CONFIG} -f {GENERATED_CONFIG_DIRECTORY} -p /run/haproxy.pid");
    let unit = unit_file("haproxy")
        .drop_in("marathon")
        .service("ExecStart", "")
        .service("ExecStart", start);
    cx.add(unit.after(installed.clone()))
}
