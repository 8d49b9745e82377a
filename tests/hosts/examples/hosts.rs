//! Tests of the cluster `examples/stacki_mesos.rs` on five hosts.

use crate::bed::{Bed, eventually};
use crate::program::{Program, Report};
use mesos_iac::lab::Lab;
use std::collections::BTreeMap;
use std::sync::OnceLock;
use std::time::Duration;

/// Hosts of the example. The first is the master.
pub(super) const STACKI_HOSTS: [&str; 5] = [
    "backend-0-0",
    "backend-0-1",
    "backend-0-2",
    "backend-0-3",
    "backend-0-4",
];

/// Returns the program of the example, set up to use the test hosts and the statically linked agent.
fn stacki_program(bed: &Bed) -> Program<'_> {
    let zookeeper = format!("zookeeper_ip={}", bed.address(STACKI_HOSTS[0]));
    Program::example(bed, "stacki_mesos")
        .with_hosts()
        .with_options(["--set", &zookeeper])
}

/// Returns the report of the first `apply`. The first call runs `apply`, and later calls reuse the report.
fn first_apply_report(bed: &Bed) -> &'static Report {
    static REPORT: OnceLock<Report> = OnceLock::new();
    REPORT.get_or_init(|| stacki_program(bed).run_and_parse_report(&["apply", "--detailed-exitcode"], 2))
}

/// Script that prints a host's configuration files, the states of its units, and the arguments of its daemons. Each
/// simulated daemon writes its arguments to a file when it starts. A reboot deletes that file, so a missing file means
/// that the daemon has not started since the last boot.
const PRINT_STATE: &str = r#"
for file in /run/mesos-fixture/*.argv /etc/mesos/zk /etc/mesos-master/cluster /etc/mesos-master/ip /etc/mesos-slave/ip \
    /etc/zookeeper/conf/myid /usr/sbin/policy-rc.d /usr/sbin/*.mesos-iac*; do
    if test -e "$file"; then echo "$file"; sed 's/^/  /' "$file"; fi
done
for unit in mesos-master mesos-slave marathon zookeeper; do
    if systemctl cat $unit >/dev/null 2>&1; then
        echo "$unit $(systemctl is-active $unit) $(systemctl is-enabled $unit 2>/dev/null)"
    fi
done"#;

fn expected_state(bed: &Bed, host: &str, cluster: &str) -> String {
    let (zookeeper, address) = (bed.address(STACKI_HOSTS[0]), bed.address(host));
    if host == STACKI_HOSTS[0] {
        format!(
            "/run/mesos-fixture/marathon.argv\n  --zk\n  zk://{zookeeper}:2181/marathon\n  --master\n  zk://{zookeeper}:2181/mesos\n\
             /run/mesos-fixture/mesos-master.argv\n  --zk=zk://{zookeeper}:2181/mesos\n  --port=5050\n  --log_dir=/var/log/mesos\n  \
             --cluster={cluster}\n  --ip={address}\n  --quorum=1\n  --work_dir=/var/lib/mesos\n\
             /etc/mesos/zk\n  zk://{zookeeper}:2181/mesos\n/etc/mesos-master/cluster\n  {cluster}\n/etc/mesos-master/ip\n  {address}\n\
             /etc/zookeeper/conf/myid\n  1\n\
             mesos-master active enabled\nmesos-slave inactive disabled\nmarathon active enabled\nzookeeper active enabled\n"
        )
    } else {
        format!(
            "/run/mesos-fixture/mesos-slave.argv\n  --master=zk://{zookeeper}:2181/mesos\n  --log_dir=/var/log/mesos\n  \
             --ip={address}\n  --launcher=posix\n  --systemd_enable_support=false\n  --work_dir=/var/lib/mesos\n\
             /etc/mesos/zk\n  zk://{zookeeper}:2181/mesos\n/etc/mesos-slave/ip\n  {address}\n\
             mesos-master inactive disabled\nmesos-slave active enabled\n"
        )
    }
}

/// Asserts that every host has exactly the expected state, and that ZooKeeper answers.
#[track_caller]
fn assert_cluster_is_up(bed: &Bed, cluster: &str) {
    for host in STACKI_HOSTS {
        let expected = expected_state(bed, host, cluster);
        let mut state = String::new();
        // Poll, because a daemon may record its arguments a moment after systemd reports the daemon as active.
        for _ in 0..50 {
            state = bed.run_on(host, PRINT_STATE);
            if state == expected {
                break;
            }
            std::thread::sleep(Duration::from_millis(100));
        }
        assert_eq!(state, expected, "{host}");
    }
    let ask = format!(
        "exec bash -c 'exec 3<>/dev/tcp/{}/2181 && echo srvr >&3 && timeout 5 cat <&3' | grep -q '^Mode: standalone'",
        bed.address(STACKI_HOSTS[0])
    );
    // Query ZooKeeper from a different host, because the Mesos slaves must reach it over the network.
    eventually("ZooKeeper answers", Duration::from_secs(60), || {
        bed.succeeds_on(STACKI_HOSTS[1], &ask)
    });
}

/// Asserts that another `apply` changes nothing, and returns the number of unchanged resources.
#[track_caller]
fn assert_nothing_to_do(bed: &Bed, transport: (&str, &str)) -> u64 {
    let report = stacki_program(bed)
        .with_transport(transport)
        .run_and_parse_report(&["apply", "--detailed-exitcode"], 0);
    assert_eq!(
        (
            report.summary_number("changed"),
            report.summary_number("refreshes"),
            report.results_by_host().len()
        ),
        (0, 0, STACKI_HOSTS.len())
    );
    report.summary_number("unchanged")
}

/// Returns the time at which each unit became active on each host. Tests compare these times to detect restarts.
fn unit_start_times(bed: &Bed) -> BTreeMap<String, String> {
    let mut starts = BTreeMap::new();
    for host in STACKI_HOSTS {
        let output = bed.run_on(
            host,
            "for unit in mesos-master mesos-slave marathon zookeeper; do
                echo $unit=$(systemctl show --value --property ActiveEnterTimestampMonotonic $unit)
            done",
        );
        for line in output.lines() {
            let (unit, since) = line.split_once('=').unwrap();
            starts.insert(format!("{host}: {unit}"), since.to_owned());
        }
    }
    starts
}

fn units_restarted_since(bed: &Bed, before: &BTreeMap<String, String>) -> Vec<String> {
    let now = unit_start_times(bed);
    now.into_iter()
        .filter(|(unit, since)| before.get(unit) != Some(since))
        .map(|(unit, _)| unit)
        .collect()
}

pub(crate) fn first_apply_starts_the_cluster(bed: &Bed) -> String {
    let report = first_apply_report(bed);
    assert_eq!(report.results_by_host().len(), STACKI_HOSTS.len());
    assert_eq!(
        report.changed_resources(STACKI_HOSTS[1]),
        [
            "package[mesos] version",
            "file[/etc/mesos/zk] content",
            "file[/etc/mesos-slave/ip] content",
            "file[/etc/mesos-slave/launcher] content",
            "file[/etc/mesos-slave/systemd_enable_support] content",
            // `mesos-master` is declared after `mesos-slave`, but is applied first. On a slave host, `mesos-master`
            // depends on no file, whereas `mesos-slave` waits for its configuration files.
            "service[mesos-master] enabled",
            "service[mesos-slave] running"
        ]
    );
    assert_cluster_is_up(bed, "MesosCluster");
    format!(
        "first apply: {} changes on {} hosts over libssh2 as root; every simulated daemon has the expected arguments, ZooKeeper answers",
        report.summary_number("changed"),
        STACKI_HOSTS.len()
    )
}

pub(crate) fn package_installation_does_not_start_zookeeper(bed: &Bed) -> String {
    let changed = first_apply_report(bed).changed_resources(STACKI_HOSTS[0]);
    let place = |wanted: &str| {
        let found = changed.iter().position(|change| change.starts_with(wanted));
        found.unwrap_or_else(|| panic!("{wanted} did not change: {changed:?}"))
    };
    // `apply` had to start the service, which proves that installing the package did not start it.
    assert!(changed[place("service[zookeeper]")].contains("running"), "{changed:?}");
    assert!(
        place("package[zookeeperd]") < place("service[zookeeper]"),
        "{changed:?}"
    );
    let journal = bed.run_on(
        STACKI_HOSTS[0],
        "journalctl --sync; journalctl --no-pager --output cat --unit zookeeper",
    );
    let started = journal
        .lines()
        .filter(|line| line.starts_with("Starting zookeeper.service"))
        .count();
    let running = bed.run_on(STACKI_HOSTS[0], "pgrep --count --full [o]rg.apache.zookeeper.server");
    assert_eq!((started, running.trim()), (1, "1"), "{journal}");
    format!("ZooKeeper was stopped after the installation of its package, and was started {started} time")
}

pub(crate) fn second_apply_changes_nothing(bed: &Bed) -> String {
    first_apply_report(bed);
    let before = unit_start_times(bed);
    let unchanged = assert_nothing_to_do(bed, ("libssh2", "root"));
    assert_eq!(units_restarted_since(bed, &before), [""; 0]);
    format!(
        "second apply: 0 changes on {} hosts, {unchanged} resources unchanged",
        STACKI_HOSTS.len()
    )
}

pub(crate) fn cluster_survives_reboot(bed: &Bed) -> String {
    first_apply_report(bed);
    bed.operate(Lab::reboot, &[STACKI_HOSTS[0], STACKI_HOSTS[1]]);
    assert_nothing_to_do(bed, ("libssh2", "root"));
    assert_cluster_is_up(bed, "MesosCluster");
    format!(
        "apply after a reboot of {} and {}: 0 changes, every simulated daemon runs",
        STACKI_HOSTS[0], STACKI_HOSTS[1]
    )
}

pub(crate) fn apply_reverts_manual_edit(bed: &Bed) -> String {
    first_apply_report(bed);
    let (master, before) = (STACKI_HOSTS[0], unit_start_times(bed));
    bed.run_on(master, "echo zk://10.9.9.9:2181/elsewhere >/etc/mesos/zk");
    let stacki = stacki_program(bed);
    let plan = stacki.run_and_parse_report(&["plan", "--detailed-exitcode"], 2);
    assert_eq!(plan.planned_resources(), [format!("{master}: file[/etc/mesos/zk]")]);
    let zookeeper = bed.address(master);
    stacki
        .run(&["plan", "--detailed-exitcode"], 2)
        .assert_output_contains("-zk://10.9.9.9:2181/elsewhere")
        .assert_output_contains(&format!("+zk://{zookeeper}:2181/mesos"))
        .assert_no_control_characters();
    // Check that `plan` has not changed the host.
    assert_eq!(
        bed.run_on(master, "cat /etc/mesos/zk"),
        "zk://10.9.9.9:2181/elsewhere\n"
    );
    assert_eq!(units_restarted_since(bed, &before), [""; 0]);

    let apply = stacki.run_and_parse_report(&["apply", "--detailed-exitcode"], 2);
    assert_eq!(
        (apply.summary_number("changed"), apply.summary_number("refreshes")),
        (1, 2)
    );
    assert_eq!(
        apply.refreshed_resources(master),
        ["service[mesos-master]", "service[marathon]"]
    );
    let restarted = units_restarted_since(bed, &before);
    assert_eq!(
        restarted,
        [format!("{master}: marathon"), format!("{master}: mesos-master")]
    );
    assert_cluster_is_up(bed, "MesosCluster");
    format!(
        "1 edited file: plan shows 1 change and exits with 2, apply reverts the file and restarts {}",
        restarted.join(", ")
    )
}

pub(crate) fn edited_definition_uploads_no_agent(bed: &Bed) -> String {
    let (first, before) = (first_apply_report(bed), unit_start_times(bed));
    assert!(
        first.summary_number("agent_bytes") > 0,
        "the first apply uploads the agent"
    );
    let name = ["--set", "mesos_cluster_name=Other"];
    let edited = stacki_program(bed)
        .with_options(name)
        .run_and_parse_report(&["apply", "--detailed-exitcode"], 2);
    assert_eq!(
        edited.changed_resources(STACKI_HOSTS[0]),
        ["file[/etc/mesos-master/cluster] content"]
    );
    assert_eq!(
        (edited.summary_number("changed"), edited.summary_number("refreshes")),
        (1, 1)
    );
    assert_eq!(
        units_restarted_since(bed, &before),
        [format!("{}: mesos-master", STACKI_HOSTS[0])]
    );
    assert_eq!(edited.summary_number("agent_bytes"), 0);
    assert!(
        edited
            .results_by_host()
            .values()
            .all(|host| host["sent"]["agent_bytes"] == 0)
    );
    assert_cluster_is_up(bed, "Other");
    stacki_program(bed).run_and_parse_report(&["apply"], 0);
    format!(
        "bytes sent to {} hosts: first apply {} of agents and {} of messages, edited definition {} of agents and {} of messages",
        STACKI_HOSTS.len(),
        first.summary_number("agent_bytes"),
        first.summary_number("message_bytes"),
        edited.summary_number("agent_bytes"),
        edited.summary_number("message_bytes")
    )
}

pub(crate) fn cluster_converges_over_openssh_with_sudo(bed: &Bed) -> String {
    let transport = ("openssh", "deploy");
    bed.operate(Lab::reset, &STACKI_HOSTS);
    let first = stacki_program(bed)
        .with_transport(transport)
        .run_and_parse_report(&["apply", "--detailed-exitcode"], 2);
    assert_cluster_is_up(bed, "MesosCluster");
    assert_nothing_to_do(bed, transport);
    bed.operate(Lab::reboot, &[STACKI_HOSTS[0], STACKI_HOSTS[1]]);
    assert_nothing_to_do(bed, transport);
    assert_cluster_is_up(bed, "MesosCluster");
    format!(
        "over openssh as deploy: first apply {} changes, second apply 0, after a reboot 0",
        first.summary_number("changed")
    )
}
