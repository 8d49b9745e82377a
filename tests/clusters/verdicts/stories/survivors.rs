//! Bytes that no run wrote.

use super::Step::{Apply, Run, Sh};
use super::{NOTHING, PRUNE, Story, password};
use mesos_iac::prelude::*;

pub(super) const STORIES: &[Story] = &[
    ("uploads_survive_a_new_archive", &[
        Sh("mkdir -p /run/v1/uploads /run/v2/uploads /run/v1/logs /run/v2/logs; echo 1 | tee /run/v1/app /run/v1/old; echo 2 >/run/v2/app
            tar -cf /srv/v1.tar -C /run/v1 .; tar -cf /srv/v2.tar -C /run/v2 ."),
        define![archive("/opt/app").from("/srv/v1.tar").without_digest()],
        Apply,
        Sh("echo photo >/opt/app/uploads/p; echo edited >/opt/app/app; rmdir /opt/app/logs; ln -s /var/log /opt/app/logs"),
        define![archive("/opt/app").from("/srv/v2.tar").without_digest()],
        Apply,
        Sh("cd /opt/app; grep photo uploads/p; grep 2 app; test ! -e old; test -L logs; grep -r edited /var/lib/mesos-iac/originals"),
        define![archive("/opt/app").from("/srv/v1.tar").without_digest().exclusive()],
        Apply,
        Sh("test ! -e /opt/app/uploads/p; grep -r photo /var/lib/mesos-iac/originals"),
    ]),
    ("pruning_keeps_data_and_edits", &[
        define![file("/srv/shop.db").owner("www-data"), file("/srv/shop.conf").content("a\n")],
        Apply,
        Sh("echo orders >/srv/shop.db; echo by-hand >>/srv/shop.conf"),
        NOTHING,
        PRUNE,
        Sh("grep orders /srv/shop.db; test ! -e /srv/shop.conf; grep -r by-hand /var/lib/mesos-iac/originals"),
    ]),
    ("edit_of_a_secret_file_needs_no_digest", &[
        define![file("/srv/edited").content(password()), file("/srv/intact").content(password())],
        Apply,
        // 0.1 has recorded no digests.
        Sh("rm /var/lib/mesos-iac/written-1.json; sleep 0.1; echo by-hand >>/srv/edited"),
        define![file("/srv/between").content("")],
        Apply,
        define![file("/srv/edited").content("none"), file("/srv/intact").content("none")],
        Apply,
        Sh("cd /var/lib/mesos-iac/originals/srv; grep by-hand edited; test ! -e intact"),
    ]),
    ("jobs_of_a_crontab_are_kept", &[
        Sh("packages cron; echo '0 1 * * * old-job' | crontab -"),
        define![mesos_iac::crontab("root").content("0 2 * * * true\n")],
        Apply,
        Sh("grep -r old-job /var/lib/mesos-iac/originals"),
    ]),
    ("mount_hides_no_files", &[
        Sh("mkdir /srv/data; echo rows >/srv/data/table; mkdir /srv/other"),
        define![mount("/srv/data").source("/srv/other").fstype("none").options("bind")],
        Run("plan", 4, "replace_existing"),
        Run("apply", 4, "replace_existing"),
        Sh("grep rows /srv/data/table"),
        define![mount("/srv/data").source("/srv/other").fstype("none").options("bind").replace_existing()],
        Apply,
    ]),
    ("full_disk_stops_the_change", &[
        define![file("/srv/first").content("a\n")],
        Apply,
        Sh("head -c 1000000 /dev/urandom | tee /srv/large >/run/large; cd /var/lib/mesos-iac
            mkdir -p originals; mount -t tmpfs -o size=64k tmpfs originals"),
        define![file("/srv/large").content("small\n")],
        Run("apply", 4, "No space left"),
        Sh("cmp /srv/large /run/large; umount /var/lib/mesos-iac/originals"),
        Apply,
        Sh("cmp /var/lib/mesos-iac/originals/srv/large /run/large"),
    ]),
    ("anonymous_volume_survives_a_new_image", &[
        Sh("start_podman; tar -cf /run/image.tar -C / bin lib lib64 usr/bin/sleep usr/lib64 $(ldd /bin/sleep | grep -o '/lib/[^ ]*' | sed 's|^|usr|')
            for tag in 1 2; do podman import -c VOLUME=/data -c LABEL=tag=$tag /run/image.tar localhost/db:$tag; done"),
        define![container("db").podman().image("localhost/db:1").command(["/bin/sleep", "600"]).network("none").stopped()],
        Apply,
        Sh("echo rows >$(podman inspect -f '{{(index .Mounts 0).Source}}' db)/table"),
        define![container("db").podman().image("localhost/db:2").command(["/bin/sleep", "600"]).network("none").stopped()],
        Apply,
        Sh("grep rows $(podman inspect -f '{{(index .Mounts 0).Source}}' db)/table"),
        define![container("db").podman().image("localhost/db:1").command(["/bin/sleep", "600"]).network("none").stopped()
            .host_config("Mounts", r#"[{"Type": "volume", "Target": "/data"}]"#)],
        Apply,
        Sh("grep rows $(podman inspect -f '{{(index .Mounts 0).Source}}' db)/table"),
    ]),
];
