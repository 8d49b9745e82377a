//! Applies one definition to four hosts: Debian 12, Debian 13, and imitations of Rocky Linux and openSUSE.

use crate::host::{Host, Test};

pub(crate) const TESTS: &[Test] = &[(
    "upgrade_keeps_edits_and_restarts_once",
    upgrade_keeps_edits_and_restarts_once,
)];

/// Script that creates an apt repository with two versions of `apache2-like`, the Debian equivalent of the rpm package
/// `httpd-like`.
const CREATE_APT_REPOSITORY: &str = r#"set -e
command -v dpkg-deb || exit 0
mkdir -p /srv/own /tmp/tree/DEBIAN /tmp/tree/etc/apache2-like /tmp/tree/usr/lib/systemd/system
cd /tmp/tree
printf '[Service]\nExecStart=/bin/sleep infinity\n[Install]\nWantedBy=multi-user.target\n' >usr/lib/systemd/system/apache2-like.service
printf '#!/bin/sh\ndeb-systemd-invoke restart apache2-like.service\n' >DEBIAN/postinst
chmod 755 DEBIAN/postinst
echo /etc/apache2-like/plain.conf >DEBIAN/conffiles
for version in 2.4.57 2.4.62; do
    echo $version >etc/apache2-like/plain.conf
    printf 'Package: apache2-like\nVersion: %s\nArchitecture: all\nMaintainer: x\nDescription: x\n' $version >DEBIAN/control
    file=/srv/own/$version.deb
    dpkg-deb --root-owner-group --build . $file
    printf '%s\nFilename: ./%s.deb\nSize: %s\nSHA256: %.64s\n\n' "$(cat DEBIAN/control)" $version $(stat -c %s $file) "$(sha256sum $file)" >>/srv/own/Packages
done
echo 'deb [trusted=yes] file:/srv/own ./' >/etc/apt/sources.list.d/own.list"#;

/// Script that configures the web server to append a line to `/run/starts` each time it starts.
const COUNT_STARTS: &str = r#"for unit in apache2-like httpd-like; do
    mkdir /etc/systemd/system/$unit.service.d
    printf '[Service]\nExecStartPre=/bin/sh -c "echo >>/run/starts"\n' >/etc/systemd/system/$unit.service.d/count.conf
done"#;

fn upgrade_keeps_edits_and_restarts_once(first: &Host<'_>) {
    let on_all = |script: &str| {
        first
            .all_in_group()
            .iter()
            .map(|host| host.sh(script))
            .collect::<Vec<_>>()
    };
    let converge = |case| {
        first.program_for_all(case).run(&["apply", "--detailed-exitcode"], 2);
        first.program_for_all(case).run(&["apply", "--detailed-exitcode"], 0);
    };
    on_all(CREATE_APT_REPOSITORY);
    on_all(COUNT_STARTS);
    converge("web-1");
    assert_eq!(on_all("wc -l </run/starts"), ["1\n"; 4]);
    on_all("echo edited | tee /etc/*-like/plain.conf");
    converge("web-2");
    assert_eq!(
        on_all("wc -l </run/starts; cat /etc/*-like/plain.conf"),
        ["2\nedited\n"; 4]
    );
    on_all("{ rpm -q httpd-like || dpkg-query --show apache2-like; } | grep 2.4.62");
}
