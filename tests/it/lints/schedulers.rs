//! Tests the lints for ClusterD, for the sources of retired programs, and for jobs.

use super::Case;
use mesos_iac::prelude::*;
use mesos_iac::roles::chronos::{Chronos, ChronosLayout};
use mesos_iac::roles::docker::{DOCKER_VERSION, Docker};
use mesos_iac::roles::flags::{Flags, agent};
use mesos_iac::roles::haproxy::HaProxy;
use mesos_iac::roles::marathon::MarathonElsewhere;
use mesos_iac::roles::mesos::{Mesos, MesosLayout};
use mesos_iac::roles::{Source, Version, lints};
use mesos_iac::workloads::chronos::{Job, job};
use mesos_iac::workloads::marathon::app;

fn with_layout(layout: MesosLayout) -> Mesos {
    Mesos::new(Version::new(1, 11, 0), layout).zookeeper("zk://10.0.0.9:2181/mesos".parse().unwrap())
}

fn mesos() -> Mesos {
    with_layout(MesosLayout::mesosphere().pinned("1.11.0-1"))
}

fn clusterd(minor: u16) -> Mesos {
    with_layout(MesosLayout::clusterd(Version::new(0, minor, 0)))
}

fn on(os: Os, role: impl Role) -> ClusterBuilder {
    Cluster::new("lab").hosts(host("h").addr("10.0.0.1").os(os)).role(role)
}

fn on_debian(role: impl Role) -> ClusterBuilder {
    on(Os::debian("12"), role)
}

fn with_flag(mesos: Mesos, name: &str, value: &str) -> ClusterBuilder {
    let agent = host("a")
        .addr("10.0.0.2")
        .role(mesos.agent().flags(Flags::new().set_text(name, value)));
    let master = host("h").addr("10.0.0.1").role(mesos.master());
    Cluster::new("lab")
        .hosts(agent.os(Os::debian("12")))
        .hosts(master.os(Os::debian("12")))
}

fn with_logins(switches: &[&str]) -> ClusterBuilder {
    let set = |flags: Flags<_>, name| flags.set_text(format!("authenticate_{name}"), "true");
    let flags = Flags::new().set_text("credentials", "/etc/logins");
    on_debian(mesos().master().flags(switches.iter().fold(flags, set)))
}

fn with_pin(pin: &str) -> ClusterBuilder {
    on_debian(with_layout(MesosLayout::clusterd(Version::new(0, 9, 0)).pinned(pin)).master())
}

fn with_docker(mesos: Mesos, docker: impl Role) -> ClusterBuilder {
    on_debian(docker).role(mesos.agent().flag(agent::CONTAINERIZERS, ["docker"]))
}

fn docker(major: u16) -> Docker {
    Docker::new(Version::new(major, 1, 3), Source::packages(["docker.io"]))
}

fn chronos() -> Chronos {
    Chronos::new(Version::new(3, 0, 2), &clusterd(9))
}

fn with_job(edit: fn(Job) -> Job) -> ClusterBuilder {
    on_debian(chronos()).workload(edit(job("a").schedule("R//P1D").command("backup")))
}

fn with_app(haproxy: HaProxy) -> ClusterBuilder {
    let marathon = MarathonElsewhere::at(([10, 0, 0, 9], 8080), Version::new(1, 5, 15));
    on_debian(haproxy).role(marathon).workload(app("/web").cmd("./web"))
}

pub(super) fn cases() -> Vec<Case> {
    vec![
        Case {
            lint: &lints::PARTIAL_AUTHENTICATION,
            bad: || with_logins(&["http_readonly"]),
            good: || with_logins(&["http_readonly", "http_readwrite"]),
        },
        Case {
            lint: &lints::PARTIAL_AUTHENTICATION,
            bad: || with_logins(&["frameworks"]),
            good: || with_logins(&["agents"]),
        },
        Case {
            lint: &lints::VERSION_DIFFERS,
            bad: || with_pin("1.11.0-0.8.1.debian12"),
            good: || with_pin("1.11.0-0.9.0.debian12"),
        },
        Case {
            lint: &lints::JOB_TIME_ZONE,
            bad: || with_job(|job| job.time_zone("Europe/Berln")),
            good: || with_job(|job| job.time_zone("US/Pacific")),
        },
        Case {
            lint: &lints::JOB_TIME_ZONE,
            bad: || with_job(|job| job.time_zone("europe/berlin")),
            good: || with_job(|job| job.time_zone("UTC")),
        },
        Case {
            lint: &lints::JOB_TIME_ZONE,
            bad: || with_job(|job| job.time_zone("+02:00")),
            good: || with_job(|job| job.time_zone("GMT+02:00")),
        },
        Case {
            lint: &lints::JOB_TIME_ZONE,
            bad: || with_job(|job| job.time_zone("PDT")),
            good: || with_job(|job| job.time_zone("PST")),
        },
        Case {
            lint: &lints::MISSING_JAVA_BINDINGS,
            bad: || on_debian(clusterd(9).master()).role(chronos()),
            good: || on_debian(chronos()),
        },
        Case {
            lint: &lints::MISSING_SOURCE,
            bad: || on_debian(mesos().master()),
            good: || on_debian(clusterd(9).master()),
        },
        Case {
            lint: &lints::MISSING_SOURCE,
            bad: || on_debian(clusterd(9).master()).role(chronos()),
            good: || on_debian(chronos().layout(ChronosLayout::mesosphere().source(Source::present()))),
        },
        Case {
            lint: &lints::CGROUP_V2,
            bad: || with_flag(mesos(), "isolation", "cgroups/cpu"),
            good: || with_flag(clusterd(9), "isolation", "cgroups/cpu"),
        },
        Case {
            lint: &lints::CLUSTERD_CGROUPS,
            bad: || with_flag(clusterd(9), "isolation", "cgroups/blkio"),
            good: || with_flag(clusterd(9), "isolation", "cgroups/cpu"),
        },
        Case {
            lint: &lints::CLUSTERD_CGROUPS,
            bad: || {
                let layout = MesosLayout::clusterd(Version::new(0, 9, 0)).source(Source::present());
                on(Os::ubuntu("20.04"), with_layout(layout).agent())
            },
            good: || on(Os::ubuntu("24.04"), clusterd(9).agent()),
        },
        Case {
            lint: &lints::UNKNOWN_FLAG,
            bad: || with_flag(mesos(), "cleanup_log_files", "7"),
            good: || with_flag(clusterd(9), "cleanup_log_files", "7"),
        },
        Case {
            lint: &DOCKER_VERSION,
            bad: || with_docker(mesos(), docker(26)),
            good: || with_docker(clusterd(8), docker(26)),
        },
        Case {
            lint: &DOCKER_VERSION,
            bad: || with_docker(clusterd(8), docker(29)),
            good: || with_docker(clusterd(9), docker(29)),
        },
        Case {
            lint: &lints::UNPINNED_VERSION,
            bad: || with_docker(mesos(), mesos_iac::servers::DockerHost),
            good: || with_docker(clusterd(9), mesos_iac::servers::DockerHost),
        },
        Case {
            lint: &lints::MISSING_MASTER,
            bad: || on_debian(mesos().agent().flags(Flags::new().set_text("master", "h:5050"))),
            good: || with_flag(mesos(), "master", "h:5050"),
        },
        Case {
            lint: &lints::MISSING_MASTER,
            bad: || with_flag(mesos(), "master", "10.0.0.1:5051"),
            good: || with_flag(mesos(), "master", "10.0.0.7:5050"),
        },
        Case {
            lint: &lints::MISSING_START_SCRIPT,
            bad: || on_debian(chronos().layout(ChronosLayout::archive("/opt/c"))),
            good: || on_debian(chronos().layout(ChronosLayout::archive("/opt/c").program("/opt/chronos"))),
        },
        Case {
            lint: &lints::REJECTED_JOB,
            bad: || with_job(|job| job.epsilon("PT15M")),
            good: || with_job(Job::concurrent),
        },
        Case {
            lint: &lints::JOB_COMMAND,
            bad: || with_job(|job| job.arguments(["/srv"])),
            good: || with_job(|job| job.command("backup /srv")),
        },
        Case {
            lint: &lints::POLLING_BRIDGE,
            bad: || with_app(HaProxy::new()),
            good: || with_app(HaProxy::new().follow_events()),
        },
    ]
}

#[test]
fn finding_of_a_library_role_names_the_users_line() {
    let found = super::findings(&on_debian(mesos().master()).build().unwrap()).found;
    let finding = found
        .iter()
        .find(|finding| finding.lint == &lints::MISSING_SOURCE)
        .unwrap();

    let place = finding.problem.places.last().unwrap().at.to_string();
    assert!(place.starts_with(file!()), "{place}");
}
