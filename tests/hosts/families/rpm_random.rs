//! Randomized tests on rpm hosts. They apply random sets of resources (catalogs), or kill runs at random moments.

use crate::comparison::Totals;
use crate::host::{Host, Test};
use std::hash::{DefaultHasher, Hash, Hasher as _};

pub(crate) const TESTS: &[Test] = &[
    ("plan_matches_apply", plan_matches_apply),
    (
        "next_run_finishes_killed_transaction",
        next_run_finishes_killed_transaction,
    ),
    (
        "run_closes_transaction_finished_by_hand",
        run_closes_transaction_finished_by_hand,
    ),
    (
        "next_run_recovers_from_random_kills",
        next_run_recovers_from_random_kills,
    ),
];

/// Number of random catalogs to apply with each package manager.
const CATALOG_COUNT: usize = 10;
/// Number of runs to kill during a package transaction.
const KILL_COUNT: usize = 25;

/// Resources to choose from. A random catalog contains one entry from each row.
const RESOURCE_CHOICES: [&[&str]; 7] = [
    &[
        "httpd-like=2.4.57 service=httpd-like",
        "httpd-like=2.4.62 service=httpd-like file=/etc/sysconfig/httpd-like=a",
        "httpd-like file=/etc/httpd-like/plain.conf=b",
        "httpd-like=absent",
    ],
    &[
        "tilde-like",
        "tilde-like=1.0~rc1",
        "tilde-like=1.0^git5",
        "tilde-like=absent",
    ],
    &["epoch-like", "epoch-like=1:2.0", "epoch-like=absent"],
    &[
        "user-of-library",
        "library-like",
        "library-like=absent",
        "user-of-library=absent library-like=absent",
    ],
    &["postfix-like exim-like=absent", "exim-like postfix-like=absent", ""],
    &[
        "mod-like",
        "mod-like=absent",
        "Upper_Case-like",
        "locked-like=1.0",
        "nowhere",
    ],
    &["file=/etc/motd=a", "file=/etc/motd=b"],
];

/// Commands that simulate manual changes to a host. One of them runs before each plan.
const DRIFT_COMMANDS: [&str; 5] = [
    "systemctl stop httpd-like",
    "rpm -e tilde-like",
    "rpm -U --nodeps /srv/rpm/locked-like-2*",
    "rpm -i /srv/rpm/mod-like*",
    "echo edited >/etc/httpd-like/plain.conf",
];

/// Returns a pseudorandom number below `limit`. The same seed always gives the same number.
fn random_below(seed: impl Hash, limit: usize) -> usize {
    let mut hasher = DefaultHasher::new();
    seed.hash(&mut hasher);
    usize::try_from(hasher.finish()).unwrap() % limit
}

fn plan_matches_apply(host: &Host<'_>) {
    let mut totals = Totals::default();
    for seed in (1..).take(CATALOG_COUNT) {
        host.sh(&format!(
            "{}; systemctl reset-failed",
            DRIFT_COMMANDS[random_below((host.name, seed), DRIFT_COMMANDS.len())]
        ));
        let resources = RESOURCE_CHOICES.map(|row| row[random_below((host.name, seed, row), row.len())]);
        host.compare_plan_with_apply(&resources.join(" "), seed, &mut totals);
    }
    println!("{}: {totals}", host.name);
}

/// Resources of three consecutive runs, which install, upgrade and remove the package `victim`.
const PACKAGES_OF_EACH_RUN: [&str; 3] = ["victim=1.0", "victim=2.0", "victim=absent victim-data=absent"];

/// Script that prints every part of the host's state that installing, upgrading or removing the package `victim` can
/// change.
const PRINT_STATE: &str = "rpm -qa 'victim*' | sort; rpm -V --nomtime victim victim-data; grep -r '' /var/lib/victim /etc/victim.conf | sort
    find /usr/share/victim* /etc/victim* /var/tmp/rpm-tmp* /var/lib/mesos-iac/rpm* | sort | sed 's/0-..$/0/' | uniq -c; pgrep -l 'dnf|zypper|rpm'; true";

/// Command that kills all processes of the run. The shell function `processes` lists the agent first, because it is the
/// oldest process. `KILL_TOOL` and `KILL_AGENT` rely on this order to kill only the package tools or only the agent.
const KILL_ALL: &str = "kill -9 $(processes)";
const KILL_TOOL: &str = "kill -9 $(processes | sed 1d)";
const KILL_AGENT: &str = "kill -9 $(processes | sed 1q)";

/// Applies each of [`PACKAGES_OF_EACH_RUN`] without interruption, and returns the state of the host after each step.
fn record_expected_states(host: &Host<'_>) -> [String; 3] {
    host.reset_packages_to("");
    host.sh("rm -rf /var/lib/victim /etc/victim*; echo edited >/etc/victim.conf");
    PACKAGES_OF_EACH_RUN.map(|resources| {
        host.program_with_resources(resources).run(&["apply"], 0);
        let state = host.sh(PRINT_STATE);
        assert!(state.contains("/etc/victim.conf:edited"), "{state}");
        state
    })
}

/// Starts a run, and kills it once the script passed as `wait` exits. Returns whether the kill interrupted the package
/// transaction.
fn apply_and_kill(host: &Host<'_>, resources: &str, wait: &str, kill: &str) -> bool {
    host.sh("rm -f /run/victim-busy");
    let running = host.program_with_resources(resources).start(&["apply"]);
    let has_hit = host.succeeds(&format!(
        "processes() {{ cat /sys/fs/cgroup/*/system.slice/mesos-iac-run-*/cgroup.procs /sys/fs/cgroup/system.slice/mesos-iac-run-*/cgroup.procs | sort -nu; }}
         timeout 120 sh -c '{wait}' || exit; {kill}; test -e /run/victim-busy"
    ));
    running.wait().status != Some(0) && has_hit
}

fn next_run_finishes_killed_transaction(host: &Host<'_>) {
    let expected = record_expected_states(host);
    for (step, versions) in ["1.0", "1.0 2.0"].into_iter().enumerate() {
        host.sh("touch /run/victim-pause");
        assert!(apply_and_kill(
            host,
            PACKAGES_OF_EACH_RUN[step],
            "until pgrep -fx \"sleep 999\"; do sleep 0.1; done",
            KILL_ALL
        ));
        host.sh("rm /run/victim-pause");
        assert_eq!(host.installed_versions("victim"), versions);
        let repository = host.sh("find /etc -name testbed.repo");
        host.sh(&format!("sed -i s/enabled=1/enabled=0/ {repository}"));
        host.assert_rejected(
            PACKAGES_OF_EACH_RUN[step],
            &["cannot finish the interrupted transaction"],
        );
        host.sh(&format!("sed -i s/enabled=0/enabled=1/ {repository}"));
        assert_eq!(host.converge(PACKAGES_OF_EACH_RUN[step]).summary_number("changed"), 1);
        assert_eq!(host.sh(PRINT_STATE), expected[step]);
    }
}

fn run_closes_transaction_finished_by_hand(host: &Host<'_>) {
    const JOURNAL: &str = "/var/lib/mesos-iac/rpm-transaction.json";
    let [install, upgrade, remove] = PACKAGES_OF_EACH_RUN;
    for next_resources in [remove, "file=/etc/motd=a"] {
        host.reset_packages_to("");
        host.sh("rm -rf /var/lib/victim /etc/victim*; echo edited >/etc/victim.conf");
        host.program_with_resources(install).run(&["apply"], 0);
        host.sh("touch /run/victim-pause");
        let wait = "until pgrep -fx \"sleep 999\"; do sleep 0.1; done";
        assert!(apply_and_kill(host, upgrade, wait, KILL_TOOL));
        // The old version goes first. Otherwise rpm would take the new file for an edit, and overwrite the saved one.
        host.sh("rm /run/victim-pause && rpm -e victim-1.0 && rpm -e --allmatches victim victim-data");
        assert_eq!(
            host.sh(&format!("test -e {JOURNAL} && cat /etc/victim.conf.rpmsave")),
            "edited\n"
        );
        host.program_with_resources(next_resources).run(&["apply"], 0);
        assert_eq!(
            host.sh(&format!("test ! -e {JOURNAL} && cat /etc/victim.conf")),
            "edited\n"
        );
    }
}

fn next_run_recovers_from_random_kills(host: &Host<'_>) {
    let expected = record_expected_states(host);
    let mut hits = 0;
    for round in 0..4 * KILL_COUNT {
        let step = round % PACKAGES_OF_EACH_RUN.len();
        let delay = random_below((host.name, round), [250, 350, 100][step]);
        let kill = [KILL_ALL, KILL_ALL, KILL_TOOL, KILL_AGENT][round % 4];
        let wait = format!("until test -e /run/victim-busy; do sleep 0.02; done; sleep 0.{delay:03}");
        hits += usize::from(apply_and_kill(host, PACKAGES_OF_EACH_RUN[step], &wait, kill));
        host.program_with_resources(PACKAGES_OF_EACH_RUN[step])
            .run(&["apply"], 0);
        assert_eq!(
            host.sh(PRINT_STATE),
            expected[step],
            "{}: `{kill}` after {delay} ms",
            PACKAGES_OF_EACH_RUN[step]
        );
        if hits == KILL_COUNT {
            println!(
                "{}: {hits} kills during transactions in {} runs; all recovered",
                host.name,
                round + 1
            );
            return;
        }
    }
    panic!("only {hits} kills happened during a transaction");
}
