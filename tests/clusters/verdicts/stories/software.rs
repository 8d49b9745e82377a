//! Diversions, alternatives, pip and Git.

use super::Step::{Apply, Lacks, Run, Sh, Unchanged};
use super::{NOTHING, PRUNE, Story};
use mesos_iac::PipPackageBuilder;
use mesos_iac::prelude::*;

fn wheel(name: &str) -> PipPackageBuilder {
    pip_package(name)
        .virtualenv("/opt/app")
        .find_links("/srv/wheels")
        .no_index()
}

pub(super) const STORIES: &[Story] = &[
    (
        "diverted_file_keeps_its_mode",
        &[
            Sh("chmod 600 /etc/issue.net; cp /etc/issue.net /run/before"),
            define![dpkg_divert("/etc/issue.net"), file("/etc/issue.net").content("ours\n")],
            Apply,
            Sh("test $(stat -c %a /etc/issue.net) = 600"),
            define![file("/etc/issue.net").absent(), dpkg_divert("/etc/issue.net").absent()],
            Run("check", 1, "`.delete_own_file()`"),
            define![dpkg_divert("/etc/issue.net").absent().delete_own_file()],
            Apply,
            Sh("cmp /etc/issue.net /run/before"),
        ],
    ),
    (
        "diversion_needs_name_that_dpkg_knows",
        &[
            define![dpkg_divert("/usr/bin/hostname")],
            Run("plan", 4, "dpkg knows this file as /bin/hostname"),
            Run("apply", 4, "/bin/hostname"),
            Sh("hostname"),
        ],
    ),
    (
        "alternative_repairs_link_and_prunes_all",
        &[
            define![alternative("node", "/usr/bin/true").link("/usr/local/bin/node")],
            Apply,
            Sh("ln -sf /usr/bin/false /usr/local/bin/node"),
            Apply,
            Sh("/usr/local/bin/node"),
            define![alternative("node", "/usr/bin/yes").link("/usr/local/bin/node")],
            Apply,
            NOTHING,
            PRUNE,
            Sh("not update-alternatives --list node; not ls /usr/local/bin/node"),
        ],
    ),
    (
        "prune_keeps_required_pip_package",
        &[
            Sh("wheel base 1.0; wheel top 1.0 'Requires-Dist: base'"),
            define![wheel("base"), wheel("top")],
            Apply,
            define![wheel("top")],
            Run("apply --prune", 0, "requires it"),
            Sh("/opt/app/bin/pip check"),
        ],
    ),
    (
        "new_extra_of_pip_package_is_installed",
        &[
            Sh(r#"wheel speed 1.0; wheel app 1.0 'Provides-Extra: fast' 'Requires-Dist: speed; extra == "fast"'"#),
            define![wheel("app")],
            Apply,
            define![wheel("app").extra("fast")],
            Apply,
            Sh("/opt/app/bin/python -m speed"),
        ],
    ),
    (
        "pip_version_has_several_spellings",
        &[
            Sh("wheel post 1.0.post1"),
            define![wheel("post").version("1.0-1")],
            Apply,
        ],
    ),
    (
        "environment_of_older_python_is_refused",
        &[
            Sh("wheel old 1.0"),
            define![wheel("old")],
            Apply,
            Sh(r"cd /opt/app; mv lib/python3.11 lib/python3.7; sed -i 's/^version = .*/version = 3.7.3/' pyvenv.cfg"),
            Run("apply", 4, "its interpreter is now python3.11"),
            Sh("rm -r /opt/app"),
            Apply,
        ],
    ),
    (
        "checkout_follows_branch_below_old_name",
        &[
            Sh("repository /srv/origin release"),
            define![git_checkout("/srv/shop", "file:///srv/origin").branch("release")],
            Apply,
            Sh("git -C /srv/origin branch -m release release/2"),
            define![git_checkout("/srv/shop", "file:///srv/origin").branch("release/2")],
            Apply,
            Sh(
                "test $(git -C /srv/shop branch --show-current) = release/2; git -C /srv/origin branch -m release/2 release",
            ),
            define![git_checkout("/srv/shop", "file:///srv/origin").branch("release")],
            Apply,
            Unchanged,
        ],
    ),
    (
        "checkout_of_other_owner_gets_a_hint",
        &[
            Sh("repository /srv/upstream main; git clone -q /srv/upstream /srv/foreign; chown -R nosudo /srv/foreign"),
            Sh("git -C /srv/upstream -c user.name=a -c user.email=a@example.org commit -qm next --allow-empty"),
            define![git_checkout("/srv/foreign", "/srv/upstream").branch("main")],
            Run("plan", 4, "add `.user(…)`"),
            Lacks(r"\u{a}"),
        ],
    ),
];
