//! Tests the example `clusterd`, and the way from Mesos to ClusterD.

use super::cluster::{AGENTS, Cluster, HIDE_CGROUP_V1, TIME_LIMIT, turns};
use super::packages::{is_clusterd_supplied, packages};
use crate::bed::{Bed, eventually};
use crate::examples::stage::Stage;
use crate::life_cycles::containers::CONFIGURE_DOCKER;
use crate::program::Program;
use crate::support::repository;
use mesos_iac::lab::Lab;
use mesos_iac::roles::flags::{self, Agent, Facts, Master};
use std::process::{Command, Stdio};

const HOSTS: [&str; 5] = ["master-1", "master-2", "master-3", "agent-1", "agent-2"];
const TESTS_ADDRESS: &str = "198.18.0.1";

const BUILD_IMAGE: &str =
    "mkdir /root/image && cd /root/image && mkdir bin && cp /bin/busybox bin && ln -s busybox bin/sh &&
    echo served by Docker >index.html && tar -c . | docker import -c 'ENV PATH=/bin' - web:1";

/// Installs an empty package `mesos`, and a held package that keeps apt from installing ClusterD.
const INSTALL_OBSTACLES: &str = r"add() {
        mkdir -p /root/$1/DEBIAN &&
        printf 'Package: %s\nVersion: 1\nArchitecture: all\n%s\n' $1 $2 >/root/$1/DEBIAN/control &&
        dpkg-deb --build /root/$1 && dpkg --install /root/$1.deb
    }
    add mesos && add obstacle Conflicts:aventer-mesos && apt-mark hold obstacle";

pub(super) fn install_tools() {
    let status = Command::new(repository().join("tests/hosts/images/install.sh"))
        .args(["dpkg-dev", "gnupg"])
        .status();
    assert!(status.unwrap().success());
}

fn hide_cgroup_v1(bed: &Bed, host: &str) {
    bed.run_on(host, &HIDE_CGROUP_V1.replace("slave", "agent"));
}

/// Applies the example while the names of the maker's servers lead to a fake.
fn install_example(stage: &Stage<'_>) {
    let mut command = stage
        .bed
        .controller_command(&repository().join("tests/hosts/mesos/fake-repository.sh"));
    command.arg(packages().revision("clusterd")).arg(TESTS_ADDRESS);
    let mut server = command.stdin(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
    let certificate = std::io::read_to_string(server.stdout.take().unwrap()).unwrap();
    assert!(certificate.contains("CERTIFICATE"), "fake-repository.sh has failed");

    for host in HOSTS {
        let script = format!(
            "echo {TESTS_ADDRESS} rpm.aventer.biz www.aventer.biz >>/etc/hosts && mkdir -p /usr/local/share/ca-certificates &&
             echo '{certificate}' >/usr/local/share/ca-certificates/fake.crt &&
             if command -v update-ca-certificates; then update-ca-certificates; fi"
        );
        stage.run_on(host, &script);
    }
    for agent in &HOSTS[3..] {
        hide_cgroup_v1(stage.bed, stage.test_host(agent));
        stage.run_on(
            agent,
            &format!("apt-get install -y crun busybox-static && {CONFIGURE_DOCKER}"),
        );
    }

    stage.run_on("master-1", INSTALL_OBSTACLES);
    stage.program.run(&["plan", "--detailed-exitcode"], 2);
    stage.program.run(&["apply"], 4).assert_output_contains("Mesos stays");
    stage.run_on("master-1", "dpkg --status mesos && dpkg --force-hold --purge obstacle");
    stage.converge();
    server.wait().unwrap();
}

/// Waits until one of the masters leads and has both agents.
fn wait_for_leader(stage: &Stage<'_>, masters: &[&'static str]) -> &'static str {
    let mut leader = None;
    eventually("a leader with two agents", TIME_LIMIT, || {
        let leads = |host: &&&str| {
            stage
                .http_get(host, 5050, "/master/slaves")
                .matches(r#""active":true"#)
                .count()
                == 2
        };
        leader = masters.iter().find(leads);
        leader.is_some()
    });
    leader.unwrap()
}

/// Starts a task, which is a web server in Docker if the agents are real. Returns its agent.
fn start_task(stage: &Stage<'_>) -> &'static str {
    let options = match is_clusterd_supplied() {
        true => "--containerizer=docker --docker_image=web:1 --command='exec busybox httpd -f -p 31000 -h /'",
        false => "--command='exec busybox httpd -f -p 31000 -h /root/image'",
    };
    for agent in &HOSTS[3..] {
        stage.run_on(agent, BUILD_IMAGE);
    }
    let address = stage.address("agent-1");
    stage.run_on(
        "agent-1",
        &format!("systemd-run -E LIBPROCESS_IP={address} mesos-execute --master=$(cat /etc/mesos/zk) --name=web --checkpoint \
             --resources='cpus:0.1;mem:64' {options}"),
    );

    let mut agent = None;
    eventually("an answer of the task", TIME_LIMIT, || {
        agent = HOSTS[3..].iter().find(|agent| answers(stage, agent));
        agent.is_some()
    });
    agent.unwrap()
}

fn answers(stage: &Stage<'_>, agent: &str) -> bool {
    stage
        .http_get(agent, 31_000, "/index.html")
        .contains("served by Docker")
}

fn assert_flags_are_known<P: flags::Program>(help: &str) {
    let names = help.lines().filter_map(|line| line.strip_prefix("  --"));
    let names: Vec<&str> = names
        .filter_map(|line| line.trim_start_matches("[no-]").split(['=', ' ', ',']).next())
        .collect();
    let known: Vec<&str> = flags::facts::<P>()
        .map(Facts::name)
        .chain(["help", "version"])
        .collect();

    assert!(names.contains(&"cleanup_log_files"), "{help}");
    assert_eq!(
        names
            .into_iter()
            .filter(|name| !known.contains(name))
            .collect::<Vec<_>>(),
        [""; 0]
    );
}

pub(super) fn example_keeps_a_task_through_update_and_failure(bed: &Bed) {
    let stage = Stage::new(bed, Program::example(bed, "clusterd"), &HOSTS);
    install_example(&stage);
    let mut masters = HOSTS[..3].to_vec();
    let leader = wait_for_leader(&stage, &masters);
    let agent = start_task(&stage);
    if is_clusterd_supplied() {
        stage.run_on(agent, "docker ps | grep 'web:1.* mesos-'");
        assert_flags_are_known::<Master>(&stage.run_on(agent, "mesos-master --help 2>&1"));
        assert_flags_are_known::<Agent>(&stage.run_on(agent, "mesos-agent --help 2>&1"));
    }

    for master in &masters {
        stage.run_on(master, "echo other >/etc/mesos-master/cluster");
    }
    let updated = turns(&stage.converge().0, "mesos-master");
    assert_eq!((updated.len(), &*updated[2]), (3, leader));
    stage.run_on(agent, "systemctl restart mesos-agent");

    let leader = wait_for_leader(&stage, &masters);
    bed.operate(Lab::power_off, &[stage.test_host(leader)]);
    masters.retain(|master| *master != leader);
    wait_for_leader(&stage, &masters);
    assert!(answers(&stage, agent));
}

pub(super) fn mesos_is_replaced_by_clusterd_in_turns(bed: &Bed) {
    let mut cluster = Cluster::start(bed);
    let (tasks, leader) = (cluster.start_tasks(), cluster.leader());
    let ids = AGENTS.map(|host| cluster.agent(host)["id"].take());
    for host in AGENTS {
        hide_cgroup_v1(bed, host);
    }

    cluster.setup.is_clusterd = true;
    cluster.setup.packages = packages().revision("clusterd");
    cluster.run(&["plan", "--detailed-exitcode"], 2);
    let report = cluster.apply();
    assert_eq!(turns(&report, "mesos-master").last(), Some(&leader));
    assert_eq!(turns(&report, "mesos-agent"), AGENTS);
    bed.run_on(
        "a1",
        "systemctl is-active mesos-agent && ! systemctl is-active mesos-slave",
    );

    cluster.run(&["apply", "--prune"], 0);
    bed.run_on("a1", "test ! -e /etc/mesos-slave/attributes/gen");
    cluster.run(&["apply", "--detailed-exitcode"], 0);
    cluster.wait_for_agents();
    assert_eq!(AGENTS.map(|host| cluster.agent(host)["id"].take()), ids);
    tasks.assert_running_on(&[]);

    let tasks = cluster.start_tasks();
    cluster.setup.agents.drains = false;
    cluster.set_agent_flag("gc_delay", "2days");
    assert_eq!(turns(&cluster.apply(), "mesos-agent"), AGENTS);
    tasks.assert_running_on(&AGENTS);
}
