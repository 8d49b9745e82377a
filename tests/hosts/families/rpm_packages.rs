//! Tests packages and repositories on rpm hosts. The same tests run with each package manager.

use crate::bed::eventually;
use crate::host::{Host, Test};
use std::time::Duration;

pub(crate) const TESTS: &[Test] = &[
    (
        "install_pins_versions_and_starts_nothing",
        install_pins_versions_and_starts_nothing,
    ),
    (
        "unchanged_run_starts_no_package_tool",
        unchanged_run_starts_no_package_tool,
    ),
    (
        "unknown_package_or_version_is_explained",
        unknown_package_or_version_is_explained,
    ),
    ("excluded_package_is_explained", excluded_package_is_explained),
    ("conflicts_are_explained", conflicts_are_explained),
    (
        "provider_satisfies_capability_or_old_name",
        provider_satisfies_capability_or_old_name,
    ),
    (
        "unrequested_downgrade_or_removal_is_rejected",
        unrequested_downgrade_or_removal_is_rejected,
    ),
    ("installed_package_is_not_upgraded", installed_package_is_not_upgraded),
    ("removal_keeps_other_packages", removal_keeps_other_packages),
    (
        "declared_dependency_is_marked_as_manual",
        declared_dependency_is_marked_as_manual,
    ),
    ("edited_configuration_is_kept", edited_configuration_is_kept),
    (
        "service_survives_upgrade_and_stops_on_removal",
        service_survives_upgrade_and_stops_on_removal,
    ),
    ("failed_scripts_are_reported", failed_scripts_are_reported),
    ("full_disk_is_explained", full_disk_is_explained),
    (
        "apply_waits_for_other_package_tools",
        apply_waits_for_other_package_tools,
    ),
    (
        "saved_plan_installs_the_planned_versions",
        saved_plan_installs_the_planned_versions,
    ),
    (
        "repository_is_read_and_its_key_imported",
        repository_is_read_and_its_key_imported,
    ),
    ("package_enables_its_repository", package_enables_its_repository),
    (
        "broken_repository_is_reverted_and_reported",
        broken_repository_is_reverted_and_reported,
    ),
    (
        "wrong_or_missing_signature_is_rejected",
        wrong_or_missing_signature_is_rejected,
    ),
    ("stale_metadata_is_downloaded_again", stale_metadata_is_downloaded_again),
    (
        "package_missing_from_mirror_is_explained",
        package_missing_from_mirror_is_explained,
    ),
    ("key_of_signed_metadata_is_imported", key_of_signed_metadata_is_imported),
    ("duplicate_versions_are_reported", duplicate_versions_are_reported),
    (
        "old_systemd_is_hidden_from_rpm_scripts",
        old_systemd_is_hidden_from_rpm_scripts,
    ),
    (
        "other_database_format_is_read_with_rpm",
        other_database_format_is_read_with_rpm,
    ),
];

const OLD_HTTPD: &str = "httpd-like-2.4.57-5 httpd-like-filesystem-2.4.57-5";
const NEW_HTTPD: &str = "httpd-like-2.4.62 httpd-like-filesystem-2.4.62";
const TEST_REPOSITORY: &str = "repository=own=http://127.0.0.1:8099";
const REMOVE_TEST_REPOSITORY: &str = "no-repository=own";

fn install_pins_versions_and_starts_nothing(host: &Host<'_>) {
    host.reset_packages_to("");
    let dist = host.sh("rpm --eval %dist");
    host.converge(&format!(
        "httpd-like=2.4.57-5{dist} epoch-like=1:2.0 tilde-like=1.0~rc1 Upper_Case-like.noarch"
    ));
    assert_eq!(
        host.installed_versions("httpd-like epoch-like tilde-like"),
        "2.4.57 2.0 1.0~rc1"
    );
    assert_eq!(
        host.installed_versions("mod-like"),
        "",
        "a weak dependency was installed"
    );
    assert!(!host.succeeds("systemctl is-active httpd-like"));
    assert_eq!(
        host.converge("httpd-like=2.4.57 epoch-like=2.0")
            .summary_number("changed"),
        0
    );
    host.converge("httpd-like=2.4.62 tilde-like=1.0^git5 epoch-like=1.5");
    host.converge("httpd-like=2.4.57");
    assert_eq!(
        host.sh("rpm -q --qf '%{EVR}\\n' httpd-like-filesystem"),
        format!("2.4.57-8{dist}")
    );
}

/// Runs `action`, and returns one line for each call of rpm, dnf or zypper that happened meanwhile.
fn record_tool_calls(host: &Host<'_>, action: impl FnOnce()) -> String {
    host.sh(r#"cd /usr/local/bin; : >/run/calls; for tool in rpm dnf dnf5 zypper; do
        printf '#!/bin/sh\necho %s >>/run/calls\nexec /usr/bin/%s "$@"\n' $tool $tool >$tool; chmod +x $tool; done"#);
    action();
    host.sh("cd /usr/local/bin; rm rpm dnf dnf5 zypper; cat /run/calls")
}

/// Applies a definition that pins every package to its installed version, so that the run changes nothing. Returns one
/// line for each call of rpm, dnf or zypper during that run.
fn record_tool_calls_of_unchanged_run(host: &Host<'_>) -> String {
    host.reset_packages_to("");
    let all = host.sh("rpm -qa --qf '%{NAME}=%{EVR}\\n' | grep -v gpg-pubkey");
    assert!(all.lines().count() > 100);
    record_tool_calls(host, || {
        assert_eq!(
            host.program_with_resources(&all)
                .run_and_parse_report(&["apply"], 0)
                .summary_number("changed"),
            0
        );
    })
}

fn unchanged_run_starts_no_package_tool(host: &Host<'_>) {
    assert_eq!(record_tool_calls_of_unchanged_run(host), "");
}

/// Checks that the agent falls back to `rpm` for a package database in the Berkeley DB or ndb format, which the agent
/// cannot read itself. Debian's rpm cannot write these formats, so the test fakes a Berkeley DB database with a
/// placeholder file.
fn other_database_format_is_read_with_rpm(host: &Host<'_>) {
    host.sh("mkdir /srv/rpmdb; mv /var/lib/rpm/* /srv/rpmdb; echo '%_dbpath /srv/rpmdb' >/etc/rpm/macros.zz; echo x >/var/lib/rpm/Packages");
    assert_eq!(record_tool_calls_of_unchanged_run(host), "rpm\n");
}

fn unknown_package_or_version_is_explained(host: &Host<'_>) {
    host.reset_packages_to("");
    host.assert_rejected(
        "httpd-like=9",
        &[
            "no such package or version",
            "available versions of httpd-like: 2.4.62-1",
        ],
    );
    host.assert_command_fails("plan", "library-like-1.0", &["the name of the package is library-like"]);
    host.program_with_resources("nowhere mod-like")
        .run(&["apply"], 4)
        .assert_output_contains("no such package or version");
    assert_eq!(host.installed_versions("mod-like"), "1.0");
}

/// Script that puts version 2 of `locked-like` into a module stream that is not enabled.
const CREATE_DISABLED_MODULE: &str = r#"mkdir /srv/modular; cd /srv/modular; cp /srv/rpm/locked-like-2* .
cat >modules.yaml <<END
document: modulemd
version: 2
data: {name: m, stream: s, version: 1, context: c, arch: noarch, summary: m, description: m, license: {module: [MIT]},
  artifacts: {rpms: ["locked-like-0:2.0-1$(rpm --eval %dist).noarch"]}}
END
createrepo_c . && printf '[modular]\nname=m\nbaseurl=file:///srv/modular\n' >/etc/yum.repos.d/modular.repo"#;

fn excluded_package_is_explained(host: &Host<'_>) {
    host.reset_packages_to("locked-like-1.0");
    let settings: &[_] = match host.uses_zypper() {
        true => &[("zypper addlock locked-like", "zypper removelock locked-like")],
        false => &[
            (
                "echo 'exclude=locked-like-2*' >>/etc/dnf/dnf.conf",
                "sed -i /^exclude/d /etc/dnf/dnf.conf",
            ),
            ("dnf versionlock add locked-like", "dnf versionlock clear"),
            (CREATE_DISABLED_MODULE, "rm /etc/yum.repos.d/modular.repo"),
        ],
    };
    for (exclude, include) in settings {
        host.sh(exclude);
        host.assert_command_fails(
            "apply",
            "locked-like=2.0",
            &["the settings of the host exclude the package"],
        );
        host.sh(include);
    }
}

fn conflicts_are_explained(host: &Host<'_>) {
    host.reset_packages_to("postfix-like");
    host.assert_rejected(
        "exim-like",
        &["unresolvable dependencies", "conflicts with", "postfix-like"],
    );
    host.assert_command_fails("apply", "unmet-like", &["nothing provides", "nowhere-to-be-had"]);
    host.converge("exim-like postfix-like=absent");
}

fn provider_satisfies_capability_or_old_name(host: &Host<'_>) {
    host.reset_packages_to("");
    host.converge("/usr/sbin/sendmail-like");
    assert_eq!(host.converge("MTA server(smtp)").summary_number("changed"), 0);
    host.reset_packages_to("");
    host.converge("server(smtp) old-name");
    host.sh("rpm -q --whatprovides MTA old-name");
    // The package `new-name` replaces `old-name`, so a request for `old-name` must install `new-name`. Skip this check
    // for zypper, which installs `old-name` as long as a repository has that package.
    assert!(host.uses_zypper() || host.installed_versions("new-name") == "2.0");
}

fn unrequested_downgrade_or_removal_is_rejected(host: &Host<'_>) {
    host.reset_packages_to(&format!("{NEW_HTTPD} old-name"));
    host.assert_rejected("needs-old-like", &["would downgrade httpd-like to 2.4.57-8"]);
    host.assert_rejected(
        "new-name",
        &["would remove old-name, which the definition does not request"],
    );
    host.converge("needs-old-like httpd-like=2.4.57 new-name old-name=absent");
}

fn installed_package_is_not_upgraded(host: &Host<'_>) {
    host.reset_packages_to("locked-like-1.0");
    host.converge("locked-like mod-like");
    assert_eq!(host.installed_versions("locked-like"), "1.0");
}

fn removal_keeps_other_packages(host: &Host<'_>) {
    host.reset_packages_to("");
    host.converge("user-of-library");
    host.assert_rejected("library-like=absent", &["would remove user-of-library"]);
    host.converge("user-of-library=absent");
    assert_eq!(host.installed_versions("library-like"), "1.0");
}

fn declared_dependency_is_marked_as_manual(host: &Host<'_>) {
    host.reset_packages_to("");
    host.converge("user-of-library");
    assert_eq!(host.converge("library-like").summary_number("changed"), 1);
    host.sh("zypper -n remove --clean-deps user-of-library || dnf -y remove user-of-library");
    assert_eq!(host.installed_versions("library-like"), "1.0");
}

fn edited_configuration_is_kept(host: &Host<'_>) {
    host.reset_packages_to("");
    host.sh("mkdir /etc/httpd-like; echo edited | tee /etc/httpd-like/httpd.conf >/etc/httpd-like/plain.conf; chmod 600 /etc/httpd-like/*");
    for version in ["2.4.57", "2.4.62", "absent"] {
        host.converge(&format!("httpd-like={version}"));
        let files =
            host.sh("cd /etc/httpd-like; cat *.conf; stat -c %a *.conf; find -name '*.rpmsave' -o -name '*.rpmorig'");
        assert_eq!(files, "edited\nedited\n600\n600\n", "{version}");
        if version != "absent" {
            host.sh(&format!(
                "grep {version} /etc/httpd-like/plain.conf.rpmnew && grep {version} /etc/sysconfig/httpd-like"
            ));
        }
    }
}

fn service_survives_upgrade_and_stops_on_removal(host: &Host<'_>) {
    assert_upgrade_does_not_restart(host);
    host.sh("grep 'post 2 offline=1' /run/scriptlets");
    host.converge("httpd-like=absent");
    assert!(!host.succeeds("systemctl is-active httpd-like"));
}

fn assert_upgrade_does_not_restart(host: &Host<'_>) {
    host.reset_packages_to(OLD_HTTPD);
    let process = host.sh("systemctl start httpd-like; systemctl show -P MainPID httpd-like");
    host.converge("httpd-like=2.4.62");
    assert_eq!(host.sh("systemctl show -P MainPID httpd-like"), process);
    assert!(
        host.sh("systemctl show -P Description httpd-like").contains("2.4.62"),
        "systemd was not reloaded"
    );
}

/// To simulate an old systemd, the test lowers the systemd version in rpm's database. The installed files stay
/// unchanged.
fn old_systemd_is_hidden_from_rpm_scripts(host: &Host<'_>) {
    build_empty_package(host, "systemd", "219", "Provides: /usr/bin/systemctl");
    host.sh("rpm -U --justdb --oldpackage --nodeps --nosignature /tmp/RPMS/noarch/systemd-*");
    assert_upgrade_does_not_restart(host);
    host.sh("grep 'post 2 offline= ' /run/scriptlets");
}

fn failed_scripts_are_reported(host: &Host<'_>) {
    host.reset_packages_to("bad-preun");
    // Remove the signing keys, so that dnf imports them again and prints messages about keys. `apply` must still report
    // the failed script, and not mistake those messages for a signature error.
    host.sh("command -v zypper || rpm -e --allmatches gpg-pubkey; true");
    host.assert_command_fails("apply", "bad-pre", &["a script of a package failed", "bad-pre"]);
    host.assert_command_fails(
        "apply",
        "bad-preun=absent",
        &["a script of a package failed", "bad-preun"],
    );
    host.program_with_resources("bad-post")
        .run(&["apply"], 0)
        .assert_output_contains("script")
        .assert_output_contains("exit status 3");
    assert_eq!(host.converge("bad-post").summary_number("changed"), 0);
}

fn full_disk_is_explained(host: &Host<'_>) {
    host.reset_packages_to("");
    host.sh("mkdir -p /usr/share/big-like && mount -t tmpfs -o size=1m tmpfs /usr/share/big-like");
    host.assert_command_fails("apply", "big-like", &["not enough disk space"]);
    host.sh("umount /usr/share/big-like");
}

fn apply_waits_for_other_package_tools(host: &Host<'_>) {
    let manager = if host.uses_zypper() {
        "zypper -n install slow-like"
    } else {
        "dnf -y install slow-like"
    };
    for other in [manager, "rpm -i /srv/rpm/slow-like-1.0*"] {
        host.reset_packages_to("mod-like");
        host.sh(&format!("systemd-run --quiet --setenv SLOW=999 sh -c '{other}'"));
        let wait_for = |script: &str| eventually(script, Duration::from_secs(120), || host.succeeds(script));
        wait_for("pgrep -fx 'sleep 999'");
        record_tool_calls(host, || {
            let running = host.program_with_resources("locked-like").start(&["apply"]);
            // Wait until the other tool's lock delays `apply`. There are two possible signs: `apply` keeps retrying dnf
            // or zypper (three calls in `/run/calls`), or a process is blocked on the lock (`->` in `/proc/locks`).
            wait_for("test $(grep -cv rpm /run/calls) -ge 3 || grep -e '->' /proc/locks");
            host.sh("test ! -e /usr/share/locked-like && kill $(pgrep -fx 'sleep 999')");
            running.wait().expect(0);
        });
        assert_eq!(host.installed_versions("locked-like"), "2.0");
    }
}

fn saved_plan_installs_the_planned_versions(host: &Host<'_>) {
    host.reset_packages_to("");
    let (program, plan) = (
        host.program_with_resources("tilde-like epoch-like httpd-like=2.4.57"),
        host.bed.path(&format!("{}.json", host.name)),
    );
    program
        .run(&["plan", "-o", plan.to_str().unwrap()], 0)
        .assert_output_contains("1.0^git5-1")
        .assert_output_contains("httpd-like-filesystem 2.4.57-8");
    program.run(&["apply", plan.to_str().unwrap()], 0);
    assert_eq!(
        host.installed_versions("tilde-like epoch-like httpd-like"),
        "1.0^git5 1.5 2.4.57"
    );
}

/// Builds an empty package, and writes it to `/tmp/RPMS/noarch`.
fn build_empty_package(host: &Host<'_>, name: &str, version: &str, preamble: &str) {
    host.sh(&format!(
        "cd /tmp; printf '%s\\n' 'Name: {name}' 'Version: {version}' 'Release: 1' 'Summary: x' 'License: MIT' 'BuildArch: noarch' \
         '{preamble}' %description %files >own.spec && rpmbuild -bb --quiet --define '_topdir /tmp' own.spec"
    ));
}

/// Signs a new package with the key named by `signer`, and adds the package to the repository `own`. Two keys exist:
/// `vendor`, which the definitions trust, and `stranger`, which they do not.
fn publish_signed_package(host: &Host<'_>, name: &str, signer: &str) {
    build_empty_package(host, name, "1", "");
    host.sh(&format!(
        "set -e; export GNUPGHOME=/srv/rpm-signing
         if mkdir /srv/own; then
             for key in vendor stranger; do gpg --batch --passphrase '' --quick-generate-key $key rsa2048 default never; done
             gpg --armor --export vendor >/srv/declared-key
             systemd-run python3 -m http.server --bind 127.0.0.1 --directory /srv/own 8099
         fi
         rpmsign --define '_gpg_name {signer}' --define '_openpgp_sign_id {signer}' --addsign /tmp/RPMS/noarch/{name}-1-*
         gpgconf --kill all
         mv /tmp/RPMS/noarch/{name}-1-* /srv/own/; createrepo_c /srv/own"
    ));
    eventually("the repository is served", Duration::from_secs(60), || {
        host.succeeds("ss -ltn | grep :8099")
    });
}

const PRINT_VENDOR_KEY: &str = "rpm -qa --qf '%{NVR} %{SUMMARY}\\n' gpg-pubkey | grep vendor | cut -d ' ' -f 1";

fn remove_vendor_key(host: &Host<'_>) {
    host.sh(&format!("{PRINT_VENDOR_KEY} | xargs -r rpm -e"));
}

fn package_enables_its_repository(host: &Host<'_>) {
    publish_signed_package(host, "extra-like", "vendor");
    host.converge(TEST_REPOSITORY);
    host.sh("sed -i 's/^enabled *= *1/enabled=0/' $(find /etc -name own.repo)");
    host.program_with_resources("extra-like").run(&["apply"], 4);
    host.converge("extra-like=from=own");
    host.sh("rpm -q extra-like && grep -x enabled=0 $(find /etc -name own.repo)");
    host.converge(REMOVE_TEST_REPOSITORY);
}

fn repository_is_read_and_its_key_imported(host: &Host<'_>) {
    publish_signed_package(host, "first-like", "vendor");
    host.converge(&format!("first-like {TEST_REPOSITORY}"));
    remove_vendor_key(host);
    assert_eq!(host.converge(TEST_REPOSITORY).summary_number("changed"), 1);
    assert_ne!(host.sh(PRINT_VENDOR_KEY), "");
    let other = format!("$(dirname {})/other.repo", host.sh("find /etc -name own.repo").trim());
    host.sh(&format!(
        "printf '[other]\\nenabled=0\\ngpgkey=file:///etc/pki/rpm-gpg/RPM-GPG-KEY-own\\n' >{other}"
    ));
    host.converge(REMOVE_TEST_REPOSITORY);
    host.sh(&format!("rm {other}; test -e /etc/pki/rpm-gpg/RPM-GPG-KEY-own"));
    host.converge(REMOVE_TEST_REPOSITORY);
    assert_eq!(host.sh("find /etc -name own.repo -o -name RPM-GPG-KEY-own"), "");
}

fn broken_repository_is_reverted_and_reported(host: &Host<'_>) {
    publish_signed_package(host, "second-like", "vendor");
    remove_vendor_key(host);
    host.assert_command_fails(
        "apply",
        &format!("{TEST_REPOSITORY}/typo"),
        &["cannot read a repository", "own.repo"],
    );
    assert_eq!(
        host.sh(&format!(
            "find /etc -name own.repo -o -name RPM-GPG-KEY-own; {PRINT_VENDOR_KEY}"
        )),
        ""
    );
    let other = format!(
        "{}/legacy.repo",
        if host.uses_zypper() {
            "/etc/zypp/repos.d"
        } else {
            "/etc/yum.repos.d"
        }
    );
    host.sh(&format!(
        "printf '[own]\\nbaseurl=http://127.0.0.1:8099/gone\\nenabled=1\\n' >{other}"
    ));
    host.assert_rejected("second-like", &["cannot read a repository", &other]);
    host.assert_rejected(TEST_REPOSITORY, &["a repository with the same name", &other]);
    host.sh(&format!("rm {other}"));
}

fn wrong_or_missing_signature_is_rejected(host: &Host<'_>) {
    publish_signed_package(host, "forged-like", "stranger");
    host.assert_command_fails("apply", "unsigned-like", &["missing or invalid signature"]);
    host.assert_command_fails(
        "apply",
        &format!("{TEST_REPOSITORY} forged-like"),
        &["missing or invalid signature"],
    );
    remove_vendor_key(host);
    host.assert_command_fails("apply", "forged-like", &["missing or invalid signature"]);
    assert_eq!(host.sh(PRINT_VENDOR_KEY), "", "the wrong key stayed imported");
    host.converge(REMOVE_TEST_REPOSITORY);
}

fn stale_metadata_is_downloaded_again(host: &Host<'_>) {
    publish_signed_package(host, "early-like", "vendor");
    host.converge(TEST_REPOSITORY);
    publish_signed_package(host, "late-like", "vendor");
    host.program_with_resources("late-like").run(&["apply"], 0);
    assert_eq!(host.installed_versions("late-like"), "1");
    host.converge(REMOVE_TEST_REPOSITORY);
}

fn package_missing_from_mirror_is_explained(host: &Host<'_>) {
    publish_signed_package(host, "lost-like", "vendor");
    host.sh("rm /srv/own/lost-like*");
    host.assert_command_fails(
        "apply",
        &format!("{TEST_REPOSITORY} lost-like"),
        &["cannot download packages", "lost-like"],
    );
    host.converge(REMOVE_TEST_REPOSITORY);
}

fn key_of_signed_metadata_is_imported(host: &Host<'_>) {
    host.reset_packages_to("");
    host.sh("export GNUPGHOME=/srv/rpm-signing; gpg --batch --yes -u testbed --armor --detach-sign /srv/rpm/repodata/repomd.xml
             gpgconf --kill all; echo repo_gpgcheck=1 >>$(find /etc -name testbed.repo); rm -rf /var/cache/*dnf*");
    host.converge("mod-like");
}

fn duplicate_versions_are_reported(host: &Host<'_>) {
    host.reset_packages_to("locked-like-1.0");
    host.sh("rpm -i --force /srv/rpm/locked-like-2*");
    host.assert_rejected("locked-like=1.0", &["several versions of locked-like", "--duplicates"]);
}
