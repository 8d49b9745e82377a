//! Tests that compare plans with the changes that `apply` really makes.

use super::LAB_HOSTS;
use crate::bed::Bed;
use crate::comparison::{Comparison, Totals};
use crate::program::Program;
use std::sync::{Mutex, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

/// Number of random catalogs per host.
const CATALOGS_PER_HOST: u32 = 9;

/// Commands that simulate manual changes to a host.
const DRIFT_COMMANDS: [&str; 16] = [
    "rm -rf /etc/plans",
    "rm -rf /etc/plans /etc/systemd/system/planned-*; systemctl daemon-reload",
    "rm -rf /etc/plans/one /etc/plans/1",
    "mkdir -p /etc/plans; echo edited >/etc/plans/3; echo edited >/etc/plans/5",
    "chmod 0600 /etc/plans/*",
    "mkdir -p /etc/plans; rm -rf /etc/plans/2; ln -s somewhere /etc/plans/2",
    "systemctl stop planned-a",
    "systemctl disable --now planned-b",
    "systemctl stop mesos-master",
    "apt-get -qq remove hello jq",
    "apt-get -qq install tree",
    "apt-get -qq install --allow-downgrades mesos=1.11.0-fixture1",
    "apt-get -qq purge mesos marathon",
    "userdel plan-a",
    "useradd --uid 4002 plan-b; usermod --shell /bin/dash plan-b",
    "rm -f /var/tmp/plans-*",
];

fn plans_program(bed: &Bed) -> Program<'_> {
    Program::cluster(bed, "plans").with_hosts()
}

/// Removes the stored state and the uploaded agent that earlier runs left on `host`.
fn remove_state(bed: &Bed, host: &str) {
    bed.run_on(host, "rm -rf /var/lib/mesos-iac /opt/mesos-iac");
}

pub(crate) fn plan_matches_apply(bed: &Bed) -> String {
    let totals = Mutex::new(Totals::default());
    thread::scope(|scope| {
        let running: Vec<_> = (0_u32..)
            .zip(&LAB_HOSTS[0..5])
            .map(|(number, host)| {
                let (totals, bed, plans) = (&totals, bed, plans_program(bed).limit(&[host]));
                scope.spawn(move || {
                    remove_state(bed, host);
                    for seed in (1 + number * CATALOGS_PER_HOST..).take(CATALOGS_PER_HOST as usize) {
                        for drift in select_drift_commands(seed) {
                            bed.run_on(host, &format!("{{ {drift}; }} >/dev/null 2>&1 </dev/null; true"));
                        }
                        let program = plans.clone().with_options(["--set", &format!("plans.seed={seed}")]);
                        let report = |words: &[&str]| {
                            program
                                .start(&[words, &["--format", "json"]].concat())
                                .wait()
                                .parse_report()
                        };
                        let (planned, applied, again) = (report(&["plan"]), report(&["apply"]), report(&["plan"]));
                        let comparison = Comparison {
                            seed,
                            host,
                            planned,
                            applied,
                            again,
                        };
                        comparison.assert_run_matches_plan(&mut totals.lock().unwrap_or_else(PoisonError::into_inner));
                    }
                })
            })
            .collect();
        for thread in running {
            if let Err(panic) = thread.join() {
                std::panic::resume_unwind(panic);
            }
        }
    });
    totals.into_inner().unwrap().to_string()
}

/// Picks three of the `DRIFT_COMMANDS`, based on `seed`. The test runs them to change the host by hand before each
/// random catalog is planned.
fn select_drift_commands(seed: u32) -> impl Iterator<Item = &'static str> {
    let at = move |step: u32| (seed.wrapping_mul(2_654_435_761) >> (step * 7 + 3)) as usize % DRIFT_COMMANDS.len();
    (0..3).map(move |step| DRIFT_COMMANDS[at(step)])
}

pub(crate) fn saved_plan_rejects_edited_host(bed: &Bed) -> String {
    let plans = plans_program(bed);
    LAB_HOSTS.iter().for_each(|host| remove_state(bed, host));
    plans.run(&["apply"], 0);
    let edited = plans.with_options(["--set", "plans.edition=2"]);
    let file = bed.path("plan.json");
    let file = file.to_str().expect("the path is UTF-8");
    edited.run(&["plan", "-o", file, "--detailed-exitcode"], 2);
    let victim = LAB_HOSTS[9];
    bed.run_on(victim, "echo 'edited by hand' >/etc/plain/plain.conf");
    let ran = edited.run(&["apply", file], 4);
    ran.assert_output_contains("REFUSED")
        .assert_output_contains("/etc/plain/plain.conf")
        .assert_output_contains("-(hidden: ");
    // Other users cannot read the file.
    assert!(!ran.stdout.contains("edited by hand"), "{}", ran.stdout);
    let report = edited.run_and_parse_report(&["apply", file], 4);
    let refused: Vec<&str> = LAB_HOSTS
        .into_iter()
        .filter(|host| report.result(host) == "refused")
        .collect();
    assert_eq!(refused, [victim], "the wrong hosts were rejected");
    let converged = LAB_HOSTS
        .iter()
        .filter(|host| report.result(host) == "converged")
        .count();
    for host in LAB_HOSTS {
        let expected = if host == victim {
            "edited by hand\n"
        } else {
            "edition 2\n"
        };
        assert_eq!(bed.run_on(host, "cat /etc/plain/plain.conf"), expected, "{host}");
    }

    // A saved plan records exact package versions. Publish a newer version of `tree` after saving the plan. `apply`
    // must then reject the plan.
    let host = LAB_HOSTS[8];
    bed.run_on(host, "apt-get -qq remove tree");
    edited
        .clone()
        .limit(&[host])
        .run(&["plan", "-o", file, "--detailed-exitcode"], 2);
    bed.run_on(host, PUBLISH_NEWER_TREE_PACKAGE);
    let ran = edited.clone().limit(&[host]).run(&["apply", file], 4);
    ran.assert_output_contains("package[tree]")
        .assert_output_contains("99-newer");
    assert!(!bed.succeeds_on(
        host,
        "dpkg -s tree 2>/dev/null | grep -q '^Status: install ok installed'"
    ));
    bed.run_on(
        host,
        "rm -rf /srv/newer /etc/apt/sources.list.d/newer.list && apt-get -qq update",
    );
    format!(
        "a saved plan of 10 hosts, one of them edited since: {converged} converge, the edited one is rejected with the difference \
         and not changed; a host whose repository has a newer version is rejected"
    )
}

/// Script that creates a repository with a version of the package `tree` that is newer than in any other repository.
const PUBLISH_NEWER_TREE_PACKAGE: &str = "set -e
mkdir -p /srv/newer/tree/DEBIAN
printf 'Package: tree\nVersion: 99-newer\nArchitecture: all\nMaintainer: nobody <nobody@example.org>\nDescription: a newer one\n' \
    >/srv/newer/tree/DEBIAN/control
cd /srv/newer
dpkg-deb --build tree tree.deb >/dev/null
{
    cat tree/DEBIAN/control
    printf 'Filename: ./tree.deb\nSize: %s\nSHA256: %s\n\n' $(stat -c %s tree.deb) $(sha256sum tree.deb | cut -c 1-64)
} >Packages
echo 'deb [trusted=yes] file:/srv/newer ./' >/etc/apt/sources.list.d/newer.list
apt-get -qq update >/dev/null 2>&1
apt-cache policy tree | grep -q 'Candidate: 99-newer'";

/// Script that puts a host into the declared state without using mesos-iac.
const CREATE_DECLARED_STATE: &str = "set -e
apt-get -qq install tree >/dev/null
id plain >/dev/null 2>&1 || useradd --system --shell /usr/sbin/nologin plain
mkdir -p /etc/plain
echo 'edition 1' >/etc/plain/plain.conf
chgrp plain /etc/plain/plain.conf
chmod 0640 /etc/plain/plain.conf
echo 'always the same' >/etc/plain/other.conf
printf '[Unit]\nDescription=plain, edition 1\nStartLimitIntervalSec=0\n\n[Service]\nExecStart=/bin/sleep infinity\nExecReload=/bin/true\n\n[Install]\nWantedBy=multi-user.target\n' \
    >/etc/systemd/system/plain.service
systemctl daemon-reload
systemctl enable --quiet --now plain.service";

/// Script that lists all files with their sizes, change times, modes and owners. It skips the uploaded agents, and the
/// directories that change because of logging or logins.
const LIST_FILES: &str = "find / -xdev '(' -path /var/lib/mesos-iac/agents -o -path /var/log -o -path /root -o -path /tmp ')' -prune \
    -o -type f -printf '%p %s %C@ %m %u\n' | sort";

pub(crate) fn first_apply_keeps_matching_host_unchanged(bed: &Bed) -> String {
    let host = LAB_HOSTS[7];
    let plans = plans_program(bed).limit(&[host]);
    remove_state(bed, host);
    bed.run_on(
        host,
        "systemctl disable --quiet --now plain 2>/dev/null; rm -rf /etc/plain; true",
    );
    bed.run_on(host, CREATE_DECLARED_STATE);
    let process = bed.run_on(host, "systemctl show --property MainPID --value plain");
    assert_ne!(process.trim(), "0", "the service is not running");

    let before = bed.run_on(host, LIST_FILES);
    plans.run(&["plan", "--adopt", "--detailed-exitcode"], 0);
    let (before, after) = (before.lines().collect::<Vec<_>>(), bed.run_on(host, LIST_FILES));
    let changed: Vec<&str> = after.lines().filter(|line| !before.contains(line)).collect();
    assert_eq!(changed, [""; 0], "`plan` changed files");
    assert_eq!(
        bed.run_on(host, "ls -A /var/lib/mesos-iac"),
        "agents\n",
        "`plan` wrote state files"
    );

    let report = plans.run_and_parse_report(&["apply", "--adopt", "--detailed-exitcode"], 0);
    let (changes, restarts) = (report.summary_number("changed"), report.summary_number("refreshes"));
    assert_eq!((changes, restarts), (0, 0));
    assert_eq!(
        bed.run_on(host, "systemctl show --property MainPID --value plain"),
        process,
        "the service was restarted"
    );
    format!(
        "a host that already matches the definition: plan writes only the agent, apply makes {changes} changes and \
         {restarts} restarts for {} resources",
        report.summary_number("unchanged")
    )
}

/// Script that installs a wrapper to count the calls of `apt-get`.
const COUNT_APT_CALLS: &str = "set -e
mv /usr/bin/apt-get /usr/bin/apt-get.real
printf '#!/bin/sh\necho x >>/run/apt-asked\nexec /usr/bin/apt-get.real \"$@\"\n' >/usr/bin/apt-get
chmod 0755 /usr/bin/apt-get
: >/run/apt-asked";

pub(crate) fn plan_calls_apt_only_for_package_changes(bed: &Bed) -> String {
    let host = LAB_HOSTS[6];
    let plans = plans_program(bed).limit(&[host]);
    remove_state(bed, host);
    plans.run(&["apply"], 0);
    bed.run_on(host, COUNT_APT_CALLS);
    let median = |label: &str| {
        let mut times: Vec<Duration> = (0..5)
            .map(|_| {
                let started = Instant::now();
                plans.run(&["plan"], 0);
                started.elapsed()
            })
            .collect();
        times.sort();
        let asked = bed.run_on(host, "wc -l </run/apt-asked; : >/run/apt-asked");
        let asked: usize = asked.trim().parse().expect(label);
        (times[2], asked)
    };
    let (without, never) = median("a plan without changes");
    bed.run_on(host, "/usr/bin/apt-get.real -qq remove tree >/dev/null");
    let (with, asked) = median("a plan that changes a package");
    bed.run_on(host, "mv /usr/bin/apt-get.real /usr/bin/apt-get");
    assert_eq!((never, asked), (0, 5), "calls of apt-get");
    let more = with.saturating_sub(without);
    format!(
        "plans call apt-get once if packages change, which takes {} ms, and otherwise not at all ({} ms for the whole plan)",
        more.as_millis(),
        without.as_millis()
    )
}
