//! Tests of resource kinds other than files, packages and services.

use super::LAB_HOSTS;
use crate::bed::{Bed, eventually};
use crate::packages::PackageRepository;
use crate::program::Program;
use std::time::Duration;

/// Script that creates two versions of a package with conffiles. Two of the conffiles are in `/etc/own-flags`.
const CREATE_PACKAGES: &str = r"for version in 1.0 1.1; do
    tree=packages/own-flags_$version
    mkdir -p $tree/DEBIAN $tree/etc/own-flags
    printf '/etc/%s\n' own-flags/quorum own-flags/work_dir own-edited own-untouched >$tree/DEBIAN/conffiles
    echo 1 >$tree/etc/own-flags/quorum
    echo /var/lib/own >$tree/etc/own-flags/work_dir
    printf 'Package: own-flags\nVersion: %s\nArchitecture: all\nMaintainer: x <x@example.com>\nDescription: flags\n' $version \
        >$tree/DEBIAN/control
    echo comes with $version | tee $tree/etc/own-edited >$tree/etc/own-untouched
done";

fn kinds_program<'s>(bed: &'s Bed, host: &str, key: &str) -> Program<'s> {
    let hosts = std::fs::read_to_string(bed.inputs_file()).unwrap();
    let inputs = bed.write_temp_file("kinds.toml", format!("[set]\n\"kinds.key\" = '''\n{key}'''\n\n{hosts}"));
    Program::cluster(bed, "kinds")
        .with_options(["--inputs", &inputs])
        .limit(&[host])
}

/// Script that prints the errors that systemd and apt report for the generated files.
const LIST_ERRORS_IN_GENERATED_FILES: &str = "
systemd-analyze verify --man=no /etc/systemd/system/own-flags.service /etc/systemd/system/own-job.service \
    /etc/systemd/system/own-job.timer 2>&1 | grep own-
LC_ALL=C apt-cache policy own-flags | grep -q 'Candidate: 1.1' || echo 'apt has no candidate'
LC_ALL=C apt-cache policy own-flags | grep -q ' 1001$' || echo 'the pin has no effect'
true";

pub(crate) fn resource_kinds_converge_on_a_host(bed: &Bed) -> String {
    let host = LAB_HOSTS[9];
    bed.run_on(host, "rm -rf /var/lib/mesos-iac");
    let repository = PackageRepository::build(CREATE_PACKAGES);
    repository.copy_to(bed, host, "/srv/own");
    // `apply` must remove unmanaged entries from `/etc/own-flags`, but keep `*.local` files. Create both kinds now,
    // before `apply` installs the package that owns this directory.
    bed.run_on(host, "mkdir -p /etc/own-flags/old.d && touch /etc/own-flags/old.d/x /etc/own-flags/zk.local && ln -sf /srv /etc/own-flags/link");
    // The test sets kernel parameters, so `/proc/sys` must be writable. This is safe, because these parameters affect
    // only the network of the test container.
    bed.run_on(host, "mount -o remount,rw /proc/sys");
    let program = kinds_program(bed, host, &repository.key);

    // `plan` does not add the new repository, so `apt` does not know the package `own-flags` yet. The plan must succeed
    // anyway.
    let plan = program.run(&["plan", "--detailed-exitcode"], 2);
    plan.assert_output_contains("package[own-flags]")
        .assert_output_contains("apt-repository[own]");
    let first = program.run_and_parse_report(&["apply", "--detailed-exitcode"], 2);
    let changes = first.summary_number("changed");
    assert_eq!(bed.run_on(host, LIST_ERRORS_IN_GENERATED_FILES), "");
    assert_eq!(
        bed.run_on(host, "ls /etc/own-flags"),
        "quorum\nzk.local\n",
        "conffiles and unmanaged files were not removed"
    );
    assert_eq!(
        bed.run_on(host, "cat /run/own-flags /etc/own-flags/quorum"),
        "quorum\nzk.local\n2\n"
    );
    assert!(
        bed.succeeds_on(host, "test -d /srv/own"),
        "the target of a link was removed"
    );
    let again = program.run_and_parse_report(&["apply", "--detailed-exitcode"], 0);
    assert_eq!(
        (again.summary_number("changed"), again.summary_number("refreshes")),
        (0, 0)
    );

    // A package upgrade replaces the unedited conffiles, but keeps the conffile that was edited by hand.
    bed.run_on(host, "echo 'edited by hand' >/etc/own-edited");
    let program = program.with_options(["--set", "kinds.package_version=1.1"]);
    assert_eq!(
        program
            .run_and_parse_report(&["apply", "--detailed-exitcode"], 2)
            .summary_number("changed"),
        1
    );
    assert_eq!(
        bed.run_on(host, "cat /etc/own-edited /etc/own-edited.dpkg-dist /etc/own-untouched"),
        "edited by hand\ncomes with 1.1\ncomes with 1.1\n"
    );

    // `apply` must set the kernel parameter both in the running kernel and in the file that is read at boot.
    let forwards = || {
        bed.run_on(
            host,
            "cat /proc/sys/net/ipv4/ip_forward /etc/sysctl.d/60-net.ipv4.ip_forward.conf",
        )
    };
    assert_eq!(forwards(), "1\nnet.ipv4.ip_forward = 1\n");
    bed.run_on(host, "sysctl --quiet --write net.ipv4.ip_forward=0");
    program
        .run(&["plan", "--detailed-exitcode"], 2)
        .assert_output_contains("sysctl[net.ipv4.ip_forward]");
    assert_eq!(
        program
            .run_and_parse_report(&["apply", "--detailed-exitcode"], 2)
            .summary_number("changed"),
        1
    );
    assert_eq!(forwards(), "1\nnet.ipv4.ip_forward = 1\n");

    // Add the unmanaged flag file `port`, and restart the service to make it read the file. `apply` must then remove
    // the file and restart the service again.
    bed.run_on(
        host,
        "echo x >/etc/own-flags/port; systemctl restart own-flags; sleep 1",
    );
    program
        .run(&["plan", "--detailed-exitcode"], 2)
        .assert_output_contains("entry port");
    let swept = program.run_and_parse_report(&["apply", "--detailed-exitcode"], 2);
    assert_eq!(
        (swept.summary_number("changed"), swept.summary_number("refreshes")),
        (1, 1)
    );
    eventually("the restart", Duration::from_secs(10), || {
        bed.run_on(host, "cat /run/own-flags") == "quorum\nzk.local\n"
    });

    // Wait for the timer to run the first version of the job, then change the job. The timer must run the new version,
    // even though systemd has already loaded the old unit file.
    eventually("the timer", Duration::from_secs(20), || {
        bed.succeeds_on(host, "grep -q 'first 100% /bin/sh' /run/own-job")
    });
    let edited = program.clone().with_options(["--set", "kinds.edition=second"]);
    edited.run(&["apply", "--detailed-exitcode"], 2);
    bed.run_on(host, "rm -f /run/own-job");
    eventually("the edited job", Duration::from_secs(20), || {
        bed.succeeds_on(host, "grep -q second /run/own-job")
    });
    assert!(
        !bed.succeeds_on(host, "grep first /run/own-job"),
        "the old job is still running"
    );

    // Delete apt's package list for the repository `own`. `apply` must download the list again. Then delete the
    // repository and its `own.sources` file. `apply` must now fail, and must not leave a new `own.sources` behind.
    bed.run_on(host, "rm /var/lib/apt/lists/_srv_own*");
    assert_eq!(
        edited
            .run_and_parse_report(&["apply", "--detailed-exitcode"], 2)
            .summary_number("changed"),
        1
    );
    bed.run_on(host, "mv /srv/own /srv/away; rm /etc/apt/sources.list.d/own.sources");
    edited.run(&["apply"], 4).assert_output_contains("apt-repository[own]");
    assert!(
        !bed.succeeds_on(host, "test -e /etc/apt/sources.list.d/own.sources"),
        "the source of the failed repository was left behind"
    );
    bed.run_on(host, "mv /srv/away /srv/own");
    edited.run(&["apply"], 0);
    edited.run(&["apply", "--detailed-exitcode"], 0);

    let artifacts = check_artifact_life_cycle(bed, host, &edited);

    eventually("cron", Duration::from_secs(90), || {
        bed.succeeds_on(host, "grep -q '^100% 20' /run/own-cron")
    });
    format!(
        "a signed repository, a pin, an exclusive directory of a package, units, a timer, a cron job and a sysctl: {changes} changes, \
         then 0; an upgrade keeps an edited conffile; conffiles and unmanaged files in the exclusive directory are removed, each \
         with one restart; the timer starts the edited job; \
         a repository that cannot be read changes nothing; {artifacts}"
    )
}

/// Creates `/srv/app.tgz`, an archive with a test application, and returns the archive's SHA-256 digest.
fn create_application_archive(bed: &Bed, host: &str, edition: &str) -> String {
    let script = format!(
        "set -e; rm -rf /srv/app-1; mkdir -p /srv/app-1/bin
         printf '#!/bin/sh\\necho {edition} >/run/own-app; exec sleep infinity\\n' >/srv/app-1/bin/app
         chmod 0755 /srv/app-1/bin/app; chown -R 12345:12345 /srv/app-1
         tar -C /srv -czf /srv/app.tgz app-1; sha256sum /srv/app.tgz | cut -d' ' -f1"
    );
    bed.run_on(host, &script).trim().to_owned()
}

/// Installs an application from a downloaded archive, rejects a modified archive, and installs an update.
fn check_artifact_life_cycle(bed: &Bed, host: &str, program: &Program<'_>) -> String {
    let with = |digest: &str| {
        program
            .clone()
            .with_options(["--set", &format!("kinds.archive={digest}")])
    };
    let runs = |edition: &str| {
        eventually(edition, Duration::from_secs(10), || {
            bed.succeeds_on(host, &format!("grep -qx {edition} /run/own-app"))
        });
    };
    let one = with(&create_application_archive(bed, host, "one"));
    let first = one
        .run_and_parse_report(&["apply", "--detailed-exitcode"], 2)
        .summary_number("changed");
    runs("one");
    assert_eq!(
        bed.run_on(host, "su - deploy -c 'ulimit -Hn'"),
        "4096\n",
        "limits of a login session"
    );
    assert_eq!(
        bed.run_on(host, "stat -c '%U %a' /opt/app/bin/app"),
        "root 755\n",
        "owner and mode of the extracted files"
    );
    assert_eq!(
        one.run_and_parse_report(&["apply", "--detailed-exitcode"], 0)
            .summary_number("changed"),
        0
    );

    let digest = create_application_archive(bed, host, "two");
    bed.run_on(
        host,
        "cp /srv/app.tgz /srv/app.good; echo tampered >>/srv/app.tgz; touch /opt/app/left",
    );
    with(&digest)
        .run(&["apply"], 4)
        .assert_output_contains("checksum mismatch of");
    assert_eq!(
        bed.run_on(host, "ls -A /opt; ls -A /var/cache | grep app; cat /run/own-app"),
        "app\napp.tgz\none\n"
    );
    bed.run_on(host, "mv /srv/app.good /srv/app.tgz");
    let second = with(&digest).run_and_parse_report(&["apply", "--detailed-exitcode"], 2);
    assert_eq!(
        (second.summary_number("changed"), second.summary_number("refreshes")),
        (2, 1)
    );
    runs("two");
    assert!(
        bed.succeeds_on(host, "test -e /opt/app/left"),
        "the new archive has deleted an added file"
    );
    format!(
        "an application from a downloaded archive: {first} changes, then 0; a modified archive is rejected; an update \
         replaces the application with one restart"
    )
}
