//! Services whose new release does not start.

use super::Step::{Apply, KillWhen, Run, Sh, Unchanged};
use super::Story;
use mesos_iac::prelude::*;

/// Returns the unit of the service `name`, which runs the script `program`.
fn runner(name: &str, program: &str) -> mesos_iac::UnitFileBuilder {
    unit_file(format!("{name}.service")).exec_start([program])
}

fn packed(name: &str, version: u32) -> mesos_iac::kinds::ArchiveBuilder {
    archive(format!("/opt/{name}"))
        .from(format!("/srv/v{version}.tar"))
        .without_digest()
}

fn shared(version: u32) -> mesos_iac::kinds::ArchiveFilesBuilder {
    archive_files("tool")
        .from(format!("/srv/v{version}.tar"))
        .without_digest()
        .only(["bin/app"])
        .to("/usr/local")
}

fn fetched(version: u32) -> impl Declare {
    download("/usr/local/bin/single")
        .url(format!("http://127.0.0.1:8004/v{version}/bin/app"))
        .mode(0o755)
        .without_digest()
}

fn cloned(version: u32) -> impl Declare {
    git_checkout("/srv/code", "file:///srv/origin")
        .tag(format!("v{version}"))
        .depth(1)
}

pub(super) const STORIES: &[Story] = &[
    ("broken_archive_gives_way_to_the_last_one", &[
        Sh("releases"),
        define![packed("app", 1), runner("app", "/opt/app/bin/app"), service("app").running()],
        Apply,
        Sh("cd /opt/app; chown -R www-data bin only-1; echo photo >only-1/upload; echo edited >conf; mkdir data; echo row >data/db"),
        define![packed("app", 2), runner("app", "/opt/app/bin/app"), service("app").running()],
        Run("apply", 4, "restored archive[/opt/app]"),
        Sh("runs app 1; cd /opt/app; grep photo only-1/upload; grep edited conf; grep row data/db; test ! -e only-2
            test $(stat -c %U bin bin/app only-1/file | uniq) = www-data"),
        Run("apply", 4, "restored archive[/opt/app]"),
        define![packed("app", 3), runner("app", "/opt/app/bin/app"), service("app").running()],
        Apply,
        Sh("runs app 3; cd /opt/app; grep photo only-1/upload; grep row data/db; test ! -e only-1/file
            grep -r edited /var/lib/mesos-iac/originals"),
    ]),
    ("archive_without_a_list_returns", &[
        Sh("releases"),
        define![packed("old", 1), runner("old", "/opt/old/bin/app"), service("old").running()],
        Apply,
        // 0.1 has written no list.
        Sh("cd /opt/old; rm .mesos-iac-archive-entries; sleep 0.1; mkdir data; echo row >data/db"),
        define![packed("old", 2), runner("old", "/opt/old/bin/app"), service("old").running()],
        Run("apply", 4, "restored archive[/opt/old]"),
        Sh("runs old 1; grep row /opt/old/data/db"),
        define![packed("old", 3), runner("old", "/opt/old/bin/app"), service("old").running()],
        Apply,
        Sh("runs old 3; grep row /opt/old/data/db; test ! -e /opt/old/only-1"),
    ]),
    ("archive_on_another_mount_returns", &[
        Sh("releases; mkdir /opt/disk; mount -t tmpfs -o mode=755 tmpfs /opt/disk"),
        define![packed("disk/app", 1), runner("far", "/opt/disk/app/bin/app"), service("far").running()],
        Apply,
        define![packed("disk/app", 2), runner("far", "/opt/disk/app/bin/app"), service("far").running()],
        Run("apply", 4, "restored archive[/opt/disk/app]"),
        Sh("runs far 1"),
        define![packed("disk/app", 1), runner("far", "/opt/disk/app/bin/app"), service("far").running()],
        Unchanged,
    ]),
    ("broken_archive_stays_on_request", &[
        Sh("releases"),
        define![packed("kept", 1), runner("kept", "/opt/kept/bin/app"), service("kept").running()],
        Apply,
        define![packed("kept", 2), runner("kept", "/opt/kept/bin/app"), service("kept").running()],
        Run("apply --keep-failed", 4, "kept"),
        Sh("test -e /opt/kept/only-2"),
    ]),
    ("broken_files_of_an_archive_give_way", &[
        Sh("releases"),
        define![shared(1), runner("tool", "/usr/local/bin/app"), service("tool").running()],
        Apply,
        define![shared(2), runner("tool", "/usr/local/bin/app"), service("tool").running()],
        Run("apply", 4, "restored archive-files[tool]"),
        Sh("runs tool 1"),
        define![shared(3), runner("tool", "/usr/local/bin/app"), service("tool").running()],
        Apply,
        Sh("runs tool 3; test ! -e /var/lib/mesos-iac/originals/usr"),
    ]),
    ("broken_download_gives_way", &[
        Sh("releases; packages curl python3; systemd-run -q python3 -m http.server --bind 127.0.0.1 --directory /srv 8004
            timeout 20 sh -c 'until curl -s http://127.0.0.1:8004/; do sleep 0.1; done'"),
        define![fetched(1), runner("single", "/usr/local/bin/single"), service("single").running()],
        Apply,
        define![fetched(2), runner("single", "/usr/local/bin/single"), service("single").running()],
        Run("apply", 4, "so the service runs"),
        Sh("runs single 1"),
        Run("apply", 4, "so the service runs"),
        define![fetched(3), runner("single", "/usr/local/bin/single"), service("single").running()],
        Apply,
        Sh("runs single 3"),
    ]),
    ("deleted_previous_release_is_reported", &[
        Sh(r"mkdir -p /srv/v4/bin; printf '#!/bin/sh\nrm -r /var/lib/mesos-iac/release-*; false\n' >/srv/v4/bin/app"),
        Sh("rm /usr/local/bin/single"),
        define![fetched(3), runner("single", "/usr/local/bin/single"), service("single").running()],
        Apply,
        define![fetched(4), runner("single", "/usr/local/bin/single"), service("single").running()],
        Run("apply", 4, "the previous release is gone"),
        define![fetched(3), runner("single", "/usr/local/bin/single"), service("single").running()],
        Apply,
        Sh("runs single 3"),
    ]),
    ("broken_commit_gives_way", &[
        Sh("releases; repository /srv/origin main
            for n in 1 2 3; do cp -r /srv/v$n/bin /srv/origin; git -C /srv/origin add .; commit /srv/origin; git -C /srv/origin tag v$n; done"),
        define![cloned(1), runner("code", "/srv/code/bin/app"), service("code").running()],
        Apply,
        define![cloned(2), runner("code", "/srv/code/bin/app"), service("code").running()],
        Run("apply", 4, "restored git-checkout[/srv/code]"),
        Sh("runs code 1"),
        define![cloned(3), runner("code", "/srv/code/bin/app"), service("code").running()],
        Apply,
        Sh("runs code 3"),
    ]),
    ("cut_off_return_of_a_commit_is_finished", &[
        define![cloned(3), runner("code", "/srv/code/bin/app"), service("code").running()],
        Run("apply", 0, ""),
        // The filter stops Git when it writes the file of the third commit, and so has deleted that of the second.
        Sh(r"cd /srv/code; echo 'bin/app filter=slow' >.git/info/attributes
            git config filter.slow.smudge 'tee /run/seen; ! grep -q 9993 /run/seen || { touch /run/returning; sleep 60; }'"),
        define![cloned(2), runner("code", "/srv/code/bin/app"), service("code").running()],
        KillWhen("test -e /run/returning && rm /srv/code/.git/info/attributes"),
        Sh("pkill -KILL -x git || true; timeout 60 sh -c 'while pgrep -f \"guard-service[s]\"; do sleep 0.1; done'"),
        Run("plan --detailed-exitcode", 2, "unfinished"),
        define![cloned(1), runner("code", "/srv/code/bin/app"), service("code").running()],
        Apply,
        Sh("runs code 1; test -z \"$(git -C /srv/code status -s)\""),
    ]),
];
