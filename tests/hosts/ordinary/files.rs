use crate::host::{Host, Test};

pub(crate) const TESTS: &[Test] = &[
    ("replaces_the_alias_of_another_unit", |host| {
        host.sh(
            "printf '[Service]\\nExecStart=/bin/false\\n' >/lib/systemd/system/packaged.service
                 ln -s /lib/systemd/system/packaged.service /etc/systemd/system/alias.service",
        );
        host.apply("alias");
        host.sh("test ! -L /etc/systemd/system/alias.service &&
                 grep -q /bin/true /etc/systemd/system/alias.service &&
                 grep -q /bin/false /lib/systemd/system/packaged.service");
    }),
    ("writes_through_links_to_local_files_only", |host| {
        host.sh("ln -s /srv/linked.conf /etc/linked.conf");
        host.program("linked")
            .run(&["plan"], 0)
            .assert_output_contains("/srv/linked.conf");
        host.apply("linked");
        host.sh("test -L /etc/linked.conf && grep -q new /srv/linked.conf");
        for target in ["/run/linked.conf", "/usr/share/linked.conf"] {
            host.sh(&format!("echo old >{target}; ln -sf {target} /etc/linked.conf"));
            host.assert_plan_fails("linked", target)
                .assert_output_contains(".replace_existing()");
            host.assert_apply_fails("linked", target);
            host.sh(&format!("grep -q old {target}"));
        }
    }),
    ("replaces_paths_of_another_type", |host| {
        host.sh(
            "echo old >/run/replaced.conf; ln -s /run/replaced.conf /etc/replaced.conf
                 echo old >/etc/replaced.link
                 ln -s /srv /etc/replaced.d",
        );
        host.apply("replaced");
        host.sh(
            "test ! -L /etc/replaced.conf && test -L /etc/replaced.link && test ! -L /etc/replaced.d &&
                 grep -q old /run/replaced.conf && test ! -e /srv/file",
        );
        host.sh("rm /etc/replaced.d/file /etc/replaced.link; mkdir /etc/replaced.d/file /etc/replaced.link");
        host.apply("replaced");
        host.sh("rm /etc/replaced.link; mkdir -p /etc/replaced.link/full");
        host.assert_plan_fails("replaced", "/etc/replaced.link: the directory isn't empty");
    }),
    ("writes_any_number_of_files", |host| {
        host.sh("echo 'root - nofile 1024' >/etc/security/limits.d/files.conf");
        host.apply("many");
        assert_eq!(host.sh("cat /srv/file-limit; ls /srv/many | wc -l"), "1024\n600\n");
    }),
    ("unpacks_archives_below_usr_lib", |host| {
        make_archive(host);
        host.apply("jdk");
        host.sh("test -x /usr/lib/jvm/jdk-17/bin/app");
    }),
    ("plans_name_the_reason_for_impossible_archives", |host| {
        make_archive(host);
        host.sh("useradd --no-create-home deploy; mkdir -p /srv/user /srv/mount; chown deploy /srv/user");
        host.assert_plan_fails("archive-of-user", "/srv/user belongs to the user deploy");
        host.sh("mount -t tmpfs none /srv/mount");
        host.assert_plan_fails("archive-on-mount", "it is a mount point");
        host.sh("mount -o remount,ro /srv/mount");
        host.assert_plan_fails("read-only", "read-only");
        host.sh("umount /srv/mount");
        host.assert_plan_fails("archive-missing", "/srv/missing.tar");
    }),
    ("new_files_get_the_group_of_a_setgid_directory", |host| {
        host.sh("mkdir /srv/shared; chgrp adm /srv/shared; chmod 2775 /srv/shared");
        host.apply("setgid");
        let found = host.sh("cd /srv/shared; stat -c '%n %G %a' file directory directory/file");
        assert_eq!(found, "file adm 644\ndirectory adm 2755\ndirectory/file adm 640\n");
    }),
    ("plans_name_immutable_paths", |host| {
        host.sh("echo old >/etc/immutable.conf; mkdir /srv/immutable; chattr +i /etc/immutable.conf /srv/immutable");
        host.assert_plan_fails("immutable", "chattr -i /etc/immutable.conf");
        host.assert_plan_fails("immutable-directory", "chattr -i /srv/immutable");
        host.sh("chattr -i /etc/immutable.conf /srv/immutable");
        host.apply("immutable");
    }),
    ("failed_verification_names_the_line_of_the_file", |host| {
        host.assert_apply_fails("verify", "/etc/verified.conf: line 2: Bad configuration option: Colour");
    }),
];

/// Creates the archive `/srv/app.tar`. Every call produces identical bytes.
fn make_archive(host: &Host<'_>) {
    host.sh(
        "mkdir -p /srv/app/bin; cd /srv/app; printf '#!/bin/sh\\n' >bin/app; chmod 755 bin/app bin
             tar --format=ustar --sort=name --mtime=@0 --owner=0 --group=0 --numeric-owner -cf ../app.tar bin",
    );
}
