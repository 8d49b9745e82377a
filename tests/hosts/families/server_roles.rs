//! Tests the server roles on a Debian host and a Rocky host, with the settings that the example `web_shop` lacks. The
//! definition is `tests/clusters/server_roles.rs`.

use super::upstream::{can_connect, converge, prepare, run_as, run_over_ssh};
use crate::bed::eventually;
use crate::host::{Host, Test};
use crate::program::Program;
use std::time::Duration;

pub(crate) const TESTS: &[Test] = &[("roles_work_on_debian_and_rocky", roles_work_on_debian_and_rocky)];

fn roles_work_on_debian_and_rocky(debian: &Host<'_>) {
    let (bed, hosts) = (debian.bed, debian.all_in_group());
    let rocky = &hosts[1];
    prepare(&[(debian, "debian"), (rocky, "rocky")]);
    debian.sh("apt-get -qq install --no-install-recommends curl");
    rocky.sh(
        "cd /srv; /opt/debian/usr/bin/openssl req -config /dev/null -x509 -newkey ed25519 -nodes \
                  -subj /CN=secure.test -keyout tls.key -out tls.crt",
    );
    let certificate = rocky.sh("cat /srv/tls.crt");
    bed.write_file(debian.name, "/srv/tls.crt", "644", certificate.as_bytes());
    let key = std::fs::read_to_string(format!("{}.pub", bed.private_key_path())).unwrap();
    let program = Program::cluster(bed, "server_roles")
        .with_options(["--inputs", &bed.inputs_file()])
        .with_env_var("PUBLIC_KEY", &key)
        .with_env_var("CERTIFICATE", &certificate)
        .with_env_var("TLS_KEY", &rocky.sh("cat /srv/tls.key"))
        .with_env_var("PASSWORD", "sesame");
    program.run(&["plan", "--detailed-exitcode"], 2);
    converge(&program);
    for host in &hosts {
        check_logins(host);
        check_sites(host);
        check_app(host);
        check_databases(host);
    }
    // The client may have started before its server. It would then try again only after two minutes.
    rocky.sh("chronyc burst 4/4");
    eventually("the client reaches its time server", Duration::from_secs(90), || {
        rocky
            .sh("chronyc -n sources")
            .contains(&format!("^* {}", bed.address(debian.name)))
    });
    check_debian_updates(debian);
    check_rocky_updates(rocky);

    // The firewall must not trust a port on which the SSH server does not listen.
    let unchanged = debian.sh("nft list ruleset");
    let without_sshd = program.clone().with_env_var("STAGE", "wrong-port");
    without_sshd
        .run(&["apply"], 4)
        .assert_output_contains("the firewall would block SSH");
    assert_eq!(debian.sh("nft list ruleset"), unchanged);

    check_rejected_settings(&program, &hosts);

    // A process of the user must not keep the account open.
    debian.sh("systemd-run --quiet --uid ben sleep infinity");
    let changed = program.with_env_var("STAGE", "changed");
    changed
        .run(&["apply"], 4)
        .assert_output_contains("may still need a port");
    for host in [debian, rocky] {
        assert_eq!(request(host, "b.test", "/"), "site a\n", "a removed site is gone");
    }
    changed.run(&["apply", "--prune"], 0);
    changed.run(&["apply", "--detailed-exitcode"], 0);
    for (host, other) in [(debian, rocky), (rocky, debian)] {
        assert!(
            run_over_ssh(host, &["-l", "anna.b", "-p", "2222"], "true")
                .status
                .success()
        );
        assert!(!run_over_ssh(host, &["-l", "anna.b"], "sudo -n true").status.success());
        assert!(!run_over_ssh(host, &["-l", "ben"], "true").status.success());
        assert!(!can_connect(other, host, 443));
        host.sh("runuser -u postgres -- psql -p 5433 -Atc 'SHOW max_connections' | grep -x 60");
    }
}

/// Checks that a run fails on both hosts if a daemon rejects or ignores its settings.
fn check_rejected_settings(program: &Program<'_>, hosts: &[Host<'_>]) {
    let assert_fails = |variable, value: &str, text: &str| {
        let run = program.clone().with_env_var(variable, value).run(&["apply"], 4);
        run.assert_output_contains(text)
            .assert_output_contains("hosts: 2 failed");
    };
    let on_all = |script| hosts.iter().for_each(|host| drop(host.sh(script)));
    assert_fails("STAGE", "bad-option", "unrecognized configuration parameter");
    assert_fails("STAGE", "bad-access", "the server rejects pg_hba.conf");

    let other_key = hosts[1].sh("/opt/debian/usr/bin/openssl genpkey -algorithm ed25519");
    assert_fails("TLS_KEY", &other_key, "key values mismatch");
    on_all("nginx -t");

    on_all(
        "systemd-run --quiet --unit other perl -MIO::Socket::INET -e 'my $s = IO::Socket::INET->new(LocalPort => 8081, Listen => 1); sleep'",
    );
    assert_fails("STAGE", "busy-port", "nginx");
    on_all("journalctl -u nginx | grep 'Address already in use' && systemctl stop other");

    on_all("sed -i '1i PasswordAuthentication yes' /etc/ssh/sshd_config");
    assert_fails("STAGE", "", "an earlier line overrides");
    on_all("sed -i 1d /etc/ssh/sshd_config");
}

fn check_logins(host: &Host<'_>) {
    assert_eq!(run_as(host, "anna.b", "sudo -n -u nobody id -un"), "nobody\n");
    assert_eq!(
        run_as(host, "ben", "sudo -n id -u; sudo -n true 2>/dev/null || echo denied"),
        "0\ndenied\n"
    );
    assert!(!run_over_ssh(host, &["-l", "root"], "true").status.success());
    let settings = host.sh("sshd -T");
    for line in [
        "passwordauthentication no",
        "permitrootlogin no",
        "x11forwarding no",
        "maxsessions 7",
    ] {
        assert!(
            settings.lines().any(|found| found == line),
            "{line} is missing:\n{settings}"
        );
    }
}

fn request(host: &Host<'_>, name: &str, path: &str) -> String {
    host.sh(&format!(
        "curl -sS -w '%{{redirect_url}}' -H 'Host: {name}' http://127.0.0.1{path}"
    ))
}

fn check_sites(host: &Host<'_>) {
    assert_eq!(request(host, "www.a.test", "/"), "site a\n");
    assert_eq!(request(host, "b.test", "/ping"), "pong");
    assert!(request(host, "b.test", "/x?y").ends_with("http://a.test/x?y"));
    assert!(request(host, "secure.test", "/x").ends_with("https://secure.test/x"));
    // The amendment of the definition is in force.
    host.sh("curl -sSI 127.0.0.1 | grep -i '^x-edited: yes'");
}

fn check_app(host: &Host<'_>) {
    let answer = host.sh("curl -sS --cacert /srv/tls.crt --resolve secure.test:443:127.0.0.1 https://secure.test/");
    assert_eq!(answer, r#"echo /var/lib/echo a "b" \n $c `d` %h # sesame"#);
}

fn check_databases(host: &Host<'_>) {
    let psql = "PGPASSWORD=sesame psql -h 127.0.0.1 -wAtq";
    assert_eq!(
        host.sh(&format!("{psql} -U one one -c \"SELECT similarity('a', 'a')\"")),
        "1\n"
    );
    host.sh(&format!("{psql} -U one all -c '' 2>&1 | grep 'no pg_hba.conf entry'"));
    host.sh(&format!("{psql} -U all all -c ''"));
    host.sh("runuser -u postgres -- psql -Atc 'SHOW cluster_name' | grep -Fx \"it's \\\\ here\"");

    let list = "ls /var/backups/postgres/one | sed 's/^20[2-9].*/new/'";
    host.sh("cd /var/backups/postgres/one && touch 2001-01-01T000000Z.dump 2002-01-01T000000Z.dump by-hand.dump");
    host.sh("runuser -u postgres -- psql -c 'ALTER DATABASE one ALLOW_CONNECTIONS false' && ! systemctl start postgres-backup-one");
    assert_eq!(
        host.sh(list),
        "2001-01-01T000000Z.dump\n2002-01-01T000000Z.dump\nby-hand.dump\n"
    );
    host.sh("runuser -u postgres -- psql -c 'ALTER DATABASE one ALLOW_CONNECTIONS true' && systemctl start postgres-backup-one");
    assert_eq!(host.sh(list), "2002-01-01T000000Z.dump\nnew\nby-hand.dump\n");
}

/// The versions after an automatic update. Only `urgent` has a security update and is not excluded.
const UPDATED_VERSIONS: &str = "c++-excluded 1\nordinary 1\nurgent 2\n";

fn check_debian_updates(host: &Host<'_>) {
    host.sh(r#"set -e; mkdir /srv/updates; cd /srv/updates
        build() {
            mkdir -p tree/DEBIAN $3
            printf 'Package: %s\nVersion: %s\nArchitecture: all\nMaintainer: x\nDescription: x\n' $1 $2 >tree/DEBIAN/control
            dpkg-deb --build tree $3/$1.deb >/dev/null
            { cat tree/DEBIAN/control; printf 'Filename: ./%s\nSize: %s\nSHA256: %.64s\n\n' $1.deb $(wc -c <$3/$1.deb) "$(sha256sum $3/$1.deb)"; } >>$3/Packages
        }
        for name in urgent ordinary c++-excluded; do build $name 1 old; done
        dpkg --install old/*.deb
        build urgent 2 bookworm-security; build c++-excluded 2 bookworm-security; build ordinary 2 bookworm
        for suite in bookworm bookworm-security; do
            printf 'Origin: Debian\nLabel: Debian\nCodename: %s\nDate: %s\nSHA256:\n %.64s %s Packages\n' \
                $suite "$(date -Ru -d yesterday)" "$(sha256sum $suite/Packages)" $(wc -c <$suite/Packages) >$suite/Release
            echo "deb [trusted=yes] copy:/srv/updates/$suite ./" >>/etc/apt/sources.list
        done
        systemctl is-active apt-daily.timer apt-daily-upgrade.timer
        /usr/lib/apt/apt.systemd.daily"#);
    let versions = host.sh("dpkg-query -W -f '${Package} ${Version}\\n' c++-excluded ordinary urgent");
    // Debian's own settings also select the base release, from which a security update may need a package.
    assert_eq!(versions, UPDATED_VERSIONS.replace("ordinary 1", "ordinary 2"));
}

fn check_rocky_updates(host: &Host<'_>) {
    host.sh(r#"set -e; cd /var/tmp
        for name in urgent ordinary c++-excluded; do for version in 1 2; do
            printf '%s\n' "Name: $name" "Version: $version" 'Release: 1' 'Summary: x' 'License: MIT' 'BuildArch: noarch' \
                %description %files >update.spec
            rpmbuild -bb --quiet --define '_topdir /var/tmp/updates' --define "_rpmdir /srv/updates-$version" update.spec
        done; done
        rpm --install /srv/updates-1/*/*.rpm
        { echo '<updates><update type="security" status="final"><id>S-1</id><pkglist><collection>'
          printf '<package name="%s" version="2" release="1" epoch="0" arch="noarch"/>' urgent c++-excluded
          echo '</collection></pkglist></update></updates>'; } >updateinfo.xml
        createrepo_c --quiet --no-database /srv/updates-2 && modifyrepo_c updateinfo.xml /srv/updates-2/repodata
        printf '%s\n' '[updates]' baseurl=file:///srv/updates-2 gpgcheck=0 >/etc/yum.repos.d/updates.repo
        systemctl is-active dnf-automatic.timer
        systemctl start dnf-automatic.service || { journalctl -u dnf-automatic >&2; false; }"#);
    assert_eq!(
        host.sh("rpm -q --qf '%{name} %{version}\\n' c++-excluded ordinary urgent"),
        UPDATED_VERSIONS
    );
}
