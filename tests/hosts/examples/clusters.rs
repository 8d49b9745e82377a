//! Tests of the examples on real hosts, with ZooKeeper, HAProxy and Docker from Debian. Mesos, Marathon and Chronos are
//! fake daemons that record their arguments and respond to health checks and drain requests.

use super::fake_marathon::FakeMarathon;
use super::mesos_updates::{
    assert_failures_stop_updates, assert_rolling_update_of_cluster, assert_update_order, make_first_marathon_leader,
    make_first_master_leader,
};
use super::stage::{ELECTION_TIMEOUT, Stage};
use crate::bed::{Bed, eventually};
use crate::program::Program;
use mesos_iac::lab::Lab;

use std::net::SocketAddr;
use std::process::{Child, Command, ExitCode, Stdio};
use std::time::{Duration, Instant};

/// Command-line option that makes this program simulate Marathon's API instead of running the tests. It must be the
/// first argument.
pub(crate) const SIMULATE_OPTION: &str = "--simulate-api";

/// Simulates Marathon until the process is killed.
pub(crate) fn simulate_marathon(arguments: &[String]) -> ExitCode {
    let addr: SocketAddr = arguments
        .first()
        .and_then(|argument| argument.parse().ok())
        .expect("the argument is an address");
    // The example `ansible_mesos` declares this release.
    FakeMarathon::start_at(addr).state().version = (1, 4);
    // Run until the test kills this process.
    loop {
        std::thread::park();
    }
}

fn strings(values: &[&str]) -> Vec<String> {
    values.iter().copied().map(ToOwned::to_owned).collect()
}

/// Returns the ZooKeeper URL for these hosts.
fn zookeeper_url(stage: &Stage<'_>, hosts: &[&str], path: &str) -> String {
    let servers: Vec<String> = hosts
        .iter()
        .map(|host| format!("{}:2181", stage.address(host)))
        .collect();
    format!("zk://{}/{path}", servers.join(","))
}

/// Returns the expected arguments of a Mesos agent that was installed from a package. `mesos-init-wrapper` builds the
/// arguments from three sources: environment variables, flag files, and the directory of attributes.
fn expected_agent_arguments(
    stage: &Stage<'_>,
    host: &str,
    masters: &[&str],
    flags: &[&str],
    attributes: Option<&str>,
) -> Vec<String> {
    let mut files = strings(flags);
    files.extend([
        format!("--hostname={}", stage.address(host)),
        format!("--ip={}", stage.address(host)),
        "--port=5051".to_owned(),
        "--work_dir=/var/lib/mesos".to_owned(),
    ]);
    // The file of a switch starts with `?`, which sorts before letters.
    files.sort_by_key(|flag| (flag.contains('='), flag.clone()));
    let variables = [
        format!("--master={}", zookeeper_url(stage, masters, "mesos")),
        "--log_dir=/var/log/mesos".to_owned(),
    ];
    let attributes = attributes.map(|attributes| format!("--attributes={attributes}"));
    variables.into_iter().chain(files).chain(attributes).collect()
}

/// Returns the arguments of a Mesos master that was installed from a package, in a cluster with three masters.
fn expected_master_arguments(stage: &Stage<'_>, host: &str, masters: &[&str; 3], cluster: &str) -> [String; 8] {
    [
        format!("--zk={}", zookeeper_url(stage, masters, "mesos")),
        "--port=5050".to_owned(),
        "--log_dir=/var/log/mesos".to_owned(),
        format!("--cluster={cluster}"),
        format!("--hostname={}", stage.address(host)),
        format!("--ip={}", stage.address(host)),
        "--quorum=2".to_owned(),
        "--work_dir=/var/lib/mesos".to_owned(),
    ]
}

/// Asserts that ZooKeeper on `host` runs with the default settings of the `ZooKeeper` role.
fn assert_default_settings_are_used(stage: &Stage<'_>, host: &str, id: u8) {
    let own = format!("serverId={id}");
    stage.assert_zookeeper_uses_settings(
        host,
        &[
            "clientPort=2181",
            "tickTime=2000",
            "maxClientCnxns=0",
            &own,
            "initLimit=10",
            "syncLimit=5",
            "electionPort=3888",
            "quorumPort=2888",
        ],
    );
    // `dump` is not on the list of allowed commands, so ZooKeeper must reject it.
    assert!(stage.query_zookeeper(host, "dump").contains("not in the whitelist"));
    assert!(
        stage
            .run_on(host, "ss -ltnpH sport = 8080")
            .lines()
            .all(|listener| listener.contains("fake-api")),
        "ZooKeeper's web server is running"
    );
}

pub(super) const STORAGE_HOSTS: [&str; 7] = [
    "master-0", "master-1", "master-2", "shared-0", "shared-1", "local-0", "local-1",
];

pub(crate) fn storage_profiles_survive_upgrade_and_failover(bed: &Bed) -> String {
    let mut stage = Stage::new(bed, Program::cluster(bed, "storage_profiles_before"), &STORAGE_HOSTS);
    let masters = [STORAGE_HOSTS[0], STORAGE_HOSTS[1], STORAGE_HOSTS[2]];
    let (_, changed) = stage.converge();
    make_first_master_leader(&stage, &masters);
    make_first_marathon_leader(&stage, &[masters[1], masters[0], masters[2]]);
    // Switch to the definition with the newer release. `apply` must upgrade the packages as planned, and restart their
    // services.
    stage.switch_to("storage_profiles");
    stage
        .program
        .run(&["plan", "--detailed-exitcode"], 2)
        .assert_output_contains("0.21.0-1 → 0.22.0-1")
        .assert_output_contains("0.7.5-1 → 0.8.0-1");
    let upgrade = stage.program.run_and_parse_report(&["apply", "--detailed-exitcode"], 2);
    assert_eq!(
        (upgrade.summary_number("changed"), upgrade.summary_number("refreshes")),
        (10, 10)
    );
    assert_update_order(
        &upgrade,
        &[
            ("mesos-master", &[masters[1], masters[2], masters[0]]),
            ("mesos-agent", &STORAGE_HOSTS[3..]),
            ("marathon", &[masters[0], masters[2], masters[1]]),
        ],
    );
    stage.assert_apply_changes_nothing();
    for host in STORAGE_HOSTS {
        assert_eq!(stage.run_on(host, "cat /usr/share/mesos/fixture/version"), "0.22.0-1\n");
    }
    let first = stage.wait_for_leader(&masters);
    for (host, id) in masters.into_iter().zip(1..) {
        assert_default_settings_are_used(&stage, host, id);
        stage.assert_started_with(
            host,
            "mesos-master",
            &expected_master_arguments(&stage, host, &masters, "storage-profiles"),
        );
        assert!(!stage.is_active(host, "mesos-slave"), "{host}");
    }
    for host in &STORAGE_HOSTS[3..] {
        let profile = host.split('-').next().unwrap_or_default();
        stage.assert_started_with(
            host,
            "mesos-slave",
            &expected_agent_arguments(&stage, host, &masters, &[], Some(&format!("storage_profile:{profile}"))),
        );
        assert!(!stage.is_active(host, "mesos-master"), "{host}");
    }
    for host in STORAGE_HOSTS {
        assert!(stage.is_active(host, "haproxy"), "{host}");
    }

    // If the ZooKeeper leader loses power, the other servers must elect a new leader and continue to accept writes.
    stage.run_zookeeper_cli(first, "create /before x");
    let others: Vec<&str> = masters.into_iter().filter(|host| *host != first).collect();
    let dead = bed.disrupt(Lab::power_off, Lab::start, stage.test_host(first));
    let started = Instant::now();
    let second = stage.wait_for_leader(&others);
    let elected = started.elapsed();
    let output = stage.run_zookeeper_cli(second, "create /meanwhile x");
    assert!(output.contains("Created /meanwhile"), "{output}");
    // Drop the guard `dead` to power the old leader back on. That server must become a follower and catch up on the
    // write that it missed.
    drop(dead);
    assert_eq!(stage.wait_for_leader(&masters), second);
    let known = stage.run_zookeeper_cli(first, "ls /");
    assert!(known.contains("before") && known.contains("meanwhile"), "{known}");
    stage.assert_apply_changes_nothing();
    format!(
        "storage_profiles: {changed} changes on 7 hosts, then 0; upgrade: 10 changes and 10 restarts in order, then 0; after the ZooKeeper \
         leader lost power, a new one was elected after {:.0} s; the old one followed after its reboot; apply: 0",
        elected.as_secs_f64()
    )
}

pub(super) const ANSIBLE_HOSTS: [&str; 5] = ["master-1", "master-2", "master-3", "slave-1", "slave-2"];

/// Script that stops Docker from enabling packet forwarding. The test hosts are containers, in which Docker lacks the
/// permission to do so.
const DISABLE_DOCKER_FORWARDING: &str = "mkdir -p /etc/docker && \
     echo '{\"ip-forward\": false, \"iptables\": false, \"bridge\": \"none\"}' >/etc/docker/daemon.json";

/// A process that simulates Marathon's API on a host. It is killed on drop.
struct FakeMarathonProcess(Child);

impl FakeMarathonProcess {
    fn start(bed: &Bed, host: &str, addr: &str) -> Self {
        let mut command = Command::new("nsenter");
        command
            .args(["--target", &bed.init_pid(host), "--net", "--"])
            .arg(std::env::current_exe().unwrap())
            .args([SIMULATE_OPTION, addr])
            .stdout(Stdio::null());
        Self(command.spawn().unwrap())
    }
}

impl Drop for FakeMarathonProcess {
    fn drop(&mut self) {
        // Ignore errors: the process may already have exited.
        self.0.kill().ok();
        self.0.wait().ok();
    }
}

pub(crate) fn ansible_mesos_is_updated_and_deploys_an_app(bed: &Bed) -> String {
    let stage = Stage::new(bed, Program::example(bed, "ansible_mesos"), &ANSIBLE_HOSTS);
    let masters = [ANSIBLE_HOSTS[0], ANSIBLE_HOSTS[1], ANSIBLE_HOSTS[2]];
    for slave in &ANSIBLE_HOSTS[3..] {
        stage.run_on(slave, DISABLE_DOCKER_FORWARDING);
        // Debian's Docker 20.10 replaces the package of Ubuntu that the example pins.
        stage.run_on(
            slave,
            "apt-get install -y docker.io && \
             sed -i '/^Package: docker.io$/,/^$/ s/^Version: .*/Version: 20.10.21-0ubuntu1~20.04.2/' /var/lib/dpkg/status",
        );
        stage.run_on(
            slave,
            r"rm /etc/os-release && printf 'ID=ubuntu\nVERSION_ID=20.04\n' >/etc/os-release",
        );
    }
    let (_, changed) = stage.converge();
    stage.wait_for_leader(&masters);
    for host in masters {
        stage.assert_started_with(
            host,
            "marathon",
            &strings(&[
                "--hostname",
                stage.address(host),
                "--http_port",
                "8080",
                "--master",
                &zookeeper_url(&stage, &masters, "mesos"),
                "--zk",
                &zookeeper_url(&stage, &masters, "marathon"),
            ]),
        );
        assert!(stage.is_active(host, "haproxy"), "{host}");
    }
    let mut engine = String::new();
    for host in &ANSIBLE_HOSTS[3..] {
        engine = stage.run_on(host, "docker info --format '{{.ServerVersion}}'");
        stage.assert_started_with(
            host,
            "mesos-slave",
            &expected_agent_arguments(
                &stage,
                host,
                &masters,
                &[
                    "--containerizers=docker,mesos",
                    "--executor_registration_timeout=5mins",
                    "--reconfiguration_policy=additive",
                ],
                None,
            ),
        );
    }

    let agents = [ANSIBLE_HOSTS[3], ANSIBLE_HOSTS[4]];
    let started = Instant::now();
    assert_rolling_update_of_cluster(&stage, masters, agents);
    assert_failures_stop_updates(&stage, masters, agents);
    let rolled = started.elapsed();

    // Stop Marathon on all masters. A later step simulates Marathon's API on the second master only, to test that
    // `deploy` tries the next master if the first does not answer.
    for host in masters {
        stage.run_on(host, "systemctl stop marathon");
    }
    let deploy = |arguments: &[&str], status| stage.program.run(&[&["deploy"], arguments].concat(), status);
    deploy(&[], 4)
        .assert_output_contains("trying master-3")
        .assert_output_contains("Connection refused");
    let addr = format!("{}:8080", stage.address(masters[1]));
    let api = FakeMarathonProcess::start(bed, stage.test_host(masters[1]), &addr);
    eventually("Marathon's API", Duration::from_secs(10), || {
        let asked = stage.program.start(&["deploy", "--plan"]).wait();
        asked.stdout.contains("/www") && asked.status == Some(0)
    });
    deploy(&["--detailed-exitcode"], 2)
        .assert_output_contains("/www")
        .assert_no_control_characters();
    deploy(&["--detailed-exitcode"], 0);
    drop(api);
    format!(
        "ansible_mesos: {changed} changes on 5 hosts, then 0; 3 masters with a ZooKeeper leader, Docker {} on 2 slaves; `deploy` \
         reaches Marathon on the second master and deploys an app, then 0; rolling updates of ZooKeeper and the Mesos fixtures \
         with drains took {:.0} s",
        engine.trim(),
        rolled.as_secs_f64()
    )
}

pub(super) const PHOTON_HOSTS: [&str; 3] = ["photon-1", "photon-2", "photon-3"];

pub(crate) fn photon_agents_start_without_packages(bed: &Bed) -> String {
    let stage = Stage::new(bed, Program::example(bed, "photon_agents"), &PHOTON_HOSTS);
    for (host, number) in PHOTON_HOSTS.into_iter().zip(1..) {
        // Make this Debian host look like a Photon image, which comes with Docker and Mesos installed but not
        // configured. Add the `eno*` network interface that the definition expects. Finally, replace `/etc/os-release`,
        // so that the host is detected as Photon.
        let image = format!(
            "{DISABLE_DOCKER_FORWARDING} && apt-get install -y docker.io >/dev/null && dpkg -x /srv/apt/mesos_1.11.0-fixture1_*.deb /run/x && \
             mkdir -p /usr/share/mesos && cp -r /run/x/usr/share/mesos/. /usr/share/mesos && cp /run/x/usr/sbin/mesos-slave /usr/sbin/ && \
             ip link add eno{number} type veth peer name other && ip address add 198.18.240.{number}/32 dev eno{number} && \
             echo 198.18.240.{number} {host} >>/etc/hosts && \
             ip link set eno{number} up && rm /etc/os-release && echo ID=photon >/etc/os-release"
        );
        stage.run_on(host, &image);
    }
    let (_, changed) = stage.converge();
    for (host, number) in PHOTON_HOSTS.into_iter().zip(1..) {
        stage.assert_started_with(
            host,
            "mesos-slave",
            &strings(&[
                "--containerizers=docker,mesos",
                "--docker=/usr/bin/docker",
                "--executor_registration_timeout=5mins",
                "--log_dir=/var/log/mesos_slave",
                "--master=zk://198.18.0.1:2181,198.18.0.2:2181/mesos",
                "--port=5051",
                "--resources=ports:[80-80,31000-32000]",
                "--work_dir=/var/lib/mesos",
            ]),
        );
        let variables = stage.environment_of(host, "mesos-slave");
        let own = format!("MESOS_IP=198.18.240.{number}");
        assert!(variables.lines().any(|line| line == own), "{host}: {variables}");
        assert_eq!(
            stage.run_on(host, "systemd-analyze verify mesos-slave.service 2>&1"),
            ""
        );
        assert_eq!(stage.run_on(host, "cat /proc/sys/kernel/hostname"), format!("{host}\n"));
    }
    format!(
        "photon_agents: {changed} changes on 3 hosts without packages of Mesos, then 0; the generated unit starts each slave with \
         the address of the interface that the definition names"
    )
}

pub(super) const APPLIANCE_HOSTS: [&str; 5] = [
    "backend-0-0",
    "backend-0-1",
    "backend-0-2",
    "backend-0-3",
    "backend-0-4",
];

pub(crate) fn stacki_appliances_converge(bed: &Bed) -> String {
    let stage = Stage::new(bed, Program::example(bed, "stacki_appliances"), &APPLIANCE_HOSTS);
    let (_, changed) = stage.converge();
    let master = [APPLIANCE_HOSTS[0]];
    eventually("ZooKeeper answers", ELECTION_TIMEOUT, || {
        stage
            .query_zookeeper(APPLIANCE_HOSTS[0], "srvr")
            .contains("Mode: standalone")
    });
    for host in &APPLIANCE_HOSTS[1..] {
        stage.assert_started_with(
            host,
            "mesos-slave",
            &expected_agent_arguments(&stage, host, &master, &[], None),
        );
        assert!(!stage.is_active(host, "mesos-master"), "{host}");
    }
    format!("stacki_appliances: {changed} changes on 5 hosts, then 0; 1 ZooKeeper server, 4 slaves use it")
}

pub(super) const CLOUD_HOSTS: [&str; 10] = [
    "retail-master-1",
    "retail-master-2",
    "retail-master-3",
    "retail-agent-1",
    "retail-agent-2",
    "retail-agent-3",
    "analytics-master-1",
    "analytics-master-2",
    "analytics-master-3",
    "analytics-agent-1",
];

pub(crate) fn cloud_native_stack_separates_tenants(bed: &Bed) -> String {
    let stage = Stage::new(bed, Program::example(bed, "cloud_native_stack"), &CLOUD_HOSTS);
    let (_, changed) = stage.converge();
    let (retail, analytics) = CLOUD_HOSTS.split_at(6);
    for (tenant, hosts) in [("retail", retail), ("analytics", analytics)] {
        let (masters, agents) = hosts.split_first_chunk().expect("a tenant has three masters");
        stage.wait_for_leader(masters);
        for host in masters {
            stage.assert_started_with(
                host,
                "mesos-master",
                &expected_master_arguments(&stage, host, masters, tenant),
            );
        }
        let attribute = format!("tenant:{tenant}");
        for host in agents {
            stage.assert_started_with(
                host,
                "mesos-slave",
                &expected_agent_arguments(
                    &stage,
                    host,
                    masters,
                    &[
                        "--launcher=posix",
                        "--no-systemd_enable_support",
                        "--reconfiguration_policy=additive",
                    ],
                    Some(&attribute),
                ),
            );
        }
    }
    let (masters, _) = retail.split_first_chunk::<3>().expect("a tenant has three masters");
    let servers = zookeeper_url(&stage, masters, "");
    let servers = servers.trim_start_matches("zk://").trim_end_matches('/');
    for host in masters {
        let chronos = [
            ("hostname", stage.address(host).to_owned()),
            ("http_port", "4400".to_owned()),
            ("master", zookeeper_url(&stage, masters, "mesos")),
            ("zk_hosts", servers.to_owned()),
            ("zk_path", "/chronos/state".to_owned()),
        ];
        let arguments: Vec<String> = chronos
            .into_iter()
            .flat_map(|(flag, value)| [format!("--{flag}"), value])
            .collect();
        stage.assert_started_with(host, "chronos", &arguments);
        // Inspect the process environment, because this Marathon is configured with variables instead of files.
        let variables = stage.environment_of(host, "marathon");
        for variable in [
            format!("MARATHON_MASTER={}", zookeeper_url(&stage, masters, "mesos")),
            format!("MARATHON_ZK={}", zookeeper_url(&stage, masters, "marathon")),
            format!("MARATHON_HOSTNAME={}", stage.address(host)),
        ] {
            assert!(variables.lines().any(|line| line == variable), "{host}: {variables}");
        }
    }
    for host in analytics {
        let installed = stage.run_on(
            host,
            "dpkg-query -W -f '${Package} ' 'marathon*' 'chronos*' 2>/dev/null || true",
        );
        assert_eq!(installed, "", "{host}");
    }
    format!(
        "cloud_native_stack: {changed} changes on 10 hosts of two tenants, then 0; each has its own ZooKeeper ensemble, \
         one has Marathon and Chronos, the other only Mesos"
    )
}

pub(super) const ENSEMBLE_HOSTS: [&str; 4] = ["voter-1", "voter-2", "voter-3", "observer"];

/// Digest that ZooKeeper's `DigestAuthenticationProvider.generateDigest` returns for the user `super` with the password
/// `sesame`.
const SUPER_DIGEST: &str = "super:vj2Twc2lQjSrH72zpcKdVtrT1Pc=";

/// Checks that ZooKeeper uses each setting of the role. The port of the admin web server is not tested, because
/// Debian's ZooKeeper lacks the servlet API and cannot start that server.
pub(crate) fn zookeeper_accepts_every_setting(bed: &Bed) -> String {
    let stage = Stage::new(bed, Program::cluster(bed, "zookeeper"), &ENSEMBLE_HOSTS)
        .with_zookeeper_client_port(2281)
        .with_env_var("ENSEMBLE_SUPER", SUPER_DIGEST);
    let (_, changed) = stage.converge();
    let voters = [ENSEMBLE_HOSTS[0], ENSEMBLE_HOSTS[1], ENSEMBLE_HOSTS[2]];
    stage.wait_for_leader(&voters);
    eventually("the observer follows", ELECTION_TIMEOUT, || {
        stage.query_zookeeper("observer", "srvr").contains("Mode: observer")
    });
    for (host, id) in ENSEMBLE_HOSTS.into_iter().zip(11..) {
        let (own, member) = (
            format!("serverId={id}"),
            format!("server.{id}={}:2988:3988", stage.address(host)),
        );
        let role = if host == "observer" { "observer" } else { "participant" };
        let member = format!("{member}:{role}");
        let peer_type = match role {
            "observer" => "peerType=1",
            _ => "peerType=0",
        };
        stage.assert_zookeeper_uses_settings(
            host,
            &[
                "clientPort=2281",
                "dataDir=/var/lib/zookeeper-custom/version-2",
                "dataLogDir=/var/log/zookeeper-custom/version-2",
                "tickTime=1500",
                "maxClientCnxns=70",
                &own,
                "initLimit=12",
                "syncLimit=6",
                "electionPort=3988",
                "quorumPort=2988",
                peer_type,
                &member,
            ],
        );
        assert!(
            stage.query_zookeeper(host, "ruok").contains("not in the whitelist"),
            "{host}"
        );
        // ZooKeeper starts the thread `PurgeTask` only if it has read the purge interval from its configuration.
        assert!(
            stage.run_on(host, "cat /proc/[0-9]*/task/*/comm").contains("PurgeTask"),
            "{host}"
        );
        assert_eq!(
            stage.run_on(host, "stat -c '%a %U %G' /etc/zookeeper/conf/zoo.cfg"),
            "640 root zookeeper\n"
        );
        assert!(
            stage
                .run_on(host, "cat /proc/[0-9]*/cmdline | tr '\\0' '\\n'")
                .contains("-Xmx128m"),
            "{host}"
        );
    }
    // Test the superuser password with a znode that only the superuser can read.
    let output = stage.run_on(
        "voter-1",
        "printf '%s\\n' 'create /locked treasure digest:nobody:bm9ib2R5:r' 'get /locked' 'addauth digest super:sesame' \
         'get /locked' quit | /usr/share/zookeeper/bin/zkCli.sh -server 127.0.0.1:2281 2>&1",
    );
    assert!(
        output.contains("Insufficient permission") || output.contains("NoAuth"),
        "{output}"
    );
    assert_eq!(output.lines().filter(|line| *line == "treasure").count(), 1, "{output}");
    format!(
        "zoo.cfg with every setting: {changed} changes on 4 hosts, then 0; ZooKeeper uses ports, directories, limits, purge \
         interval, allowed words, heap size and super user; 3 voters with one leader, and an observer"
    )
}
