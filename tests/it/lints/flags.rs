//! Tests the lints for Mesos flags.

use super::{ByHand, Case, by_hand, one_host_cluster};
use mesos_iac::prelude::*;
use mesos_iac::roles::lints;

fn master() -> ByHand {
    let zk = "zk://10.0.0.1:2181/mesos\n";
    by_hand()
        .running_service("mesos-master")
        .stopped_service("mesos-slave")
        .file("/etc/mesos/zk", zk)
}

fn agent() -> ByHand {
    let zk = "zk://10.0.0.1:2181/mesos\n";
    by_hand()
        .running_service("mesos-slave")
        .stopped_service("mesos-master")
        .file("/etc/mesos/zk", zk)
}

/// Returns a cluster in which a systemd unit starts the Mesos agent with `flags`. The unit does not use
/// `mesos-init-wrapper`.
fn cluster_with_agent_unit(version: &'static str, flags: &str) -> ClusterBuilder {
    let text = format!(
        "[Service]\nExecStart=/usr/sbin/mesos-agent --master=zk://10.0.0.1:2181/mesos {flags}\nRestart=always\n\
         KillMode=process\n"
    );
    one_host_cluster(
        by_hand()
            .pinned_package("mesos", version)
            .stopped_service("mesos-master")
            .file("/etc/systemd/system/mesos-agent.service", text),
    )
}

pub(super) fn cases() -> Vec<Case> {
    vec![
        Case {
            lint: &lints::FLAG_GIVEN_TWICE,
            bad: || {
                one_host_cluster(
                    master()
                        .file("/etc/default/mesos", "IP=198.18.0.1\n")
                        .file("/etc/mesos-master/ip", "198.18.0.1\n"),
                )
            },
            good: || {
                one_host_cluster(
                    master()
                        .file("/etc/default/mesos", "ULIMIT=\"-n 8192\"\n")
                        .file("/etc/mesos-master/ip", "198.18.0.1\n"),
                )
            },
        },
        Case {
            lint: &lints::ENVIRONMENT_BEATEN_BY_FILE,
            bad: || {
                let defaults = "PORT=5050\nZK=`cat /etc/mesos/zk`\nMESOS_QUORUM=2\n";
                one_host_cluster(
                    master()
                        .file("/etc/default/mesos-master", defaults)
                        .file("/etc/mesos-master/quorum", "1\n"),
                )
            },
            good: || {
                let defaults = "PORT=5050\nZK=`cat /etc/mesos/zk`\nMESOS_HOSTNAME=m1\n";
                one_host_cluster(
                    master()
                        .file("/etc/default/mesos-master", defaults)
                        .file("/etc/mesos-master/quorum", "1\n"),
                )
            },
        },
        Case {
            lint: &lints::STRAY_FLAG_FILE,
            bad: || one_host_cluster(master().file("/etc/mesos-master/quorum.rpmsave", "1\n")),
            good: || {
                one_host_cluster(
                    master()
                        .file("/etc/mesos-master/.quorum.swp", "1\n")
                        .file("/etc/mesos-master/?no-hostname_lookup", ""),
                )
            },
        },
        Case {
            lint: &lints::EMPTY_FLAG_FILE,
            bad: || one_host_cluster(agent().file("/etc/mesos-slave/hostname", "\n")),
            good: || {
                one_host_cluster(
                    agent()
                        .file("/etc/mesos-slave/?strict", "")
                        .file("/etc/mesos-slave/hostname", "s1\n"),
                )
            },
        },
        Case {
            lint: &lints::FLAG_FILES_UNREAD,
            bad: || {
                let unit = "[Service]\nExecStart=/usr/bin/mesos-init-wrapper agent\nRestart=always\nDelegate=true\n";
                one_host_cluster(
                    by_hand()
                        .file("/usr/lib/systemd/system/mesos-slave.service", unit)
                        .file("/etc/mesos-slave/ip", "198.18.0.1\n"),
                )
            },
            good: || {
                let unit = "[Service]\nExecStart=/usr/bin/mesos-init-wrapper agent\nRestart=always\nDelegate=true\n";
                one_host_cluster(
                    by_hand()
                        .file("/usr/lib/systemd/system/mesos-slave.service", unit)
                        .file("/etc/mesos-agent/ip", "198.18.0.1\n"),
                )
            },
        },
        Case {
            lint: &lints::DIRECTORY_WITHIN_ATTRIBUTES,
            bad: || one_host_cluster(agent().directory("/etc/mesos-slave/attributes/RCS", None)),
            good: || {
                one_host_cluster(
                    agent()
                        .directory("/etc/mesos-slave/RCS", None)
                        .file("/etc/mesos-slave/attributes/rack", "r1\n"),
                )
            },
        },
        Case {
            lint: &lints::DEPRECATED_FLAG,
            bad: || {
                one_host_cluster(
                    master()
                        .pinned_package("mesos", "1.4.1-2.0.1")
                        .file("/etc/mesos-master/?authenticate_slaves", ""),
                )
            },
            good: || {
                one_host_cluster(
                    master()
                        .pinned_package("mesos", "0.28.2-2.0.27")
                        .file("/etc/mesos-master/?authenticate_slaves", ""),
                )
            },
        },
        Case {
            lint: &lints::UNKNOWN_FLAG,
            // `--reconfiguration_policy` was added in Mesos 1.5.
            bad: || {
                one_host_cluster(
                    agent()
                        .pinned_package("mesos", "1.4.1-2.0.1")
                        .file("/etc/mesos-slave/reconfiguration_policy", "additive\n"),
                )
            },
            good: || {
                one_host_cluster(
                    agent()
                        .pinned_package("mesos", "1.5.0-2.0.1")
                        .file("/etc/mesos-slave/reconfiguration_policy", "additive\n"),
                )
            },
        },
        Case {
            lint: &lints::UNKNOWN_VARIABLE,
            bad: || {
                one_host_cluster(
                    agent()
                        .pinned_package("mesos", "1.11.0-2.0.1")
                        .file("/etc/default/mesos", "MESOS_RECOVERY_TIME_OUT=15mins\n"),
                )
            },
            good: || {
                one_host_cluster(
                    agent()
                        .pinned_package("mesos", "1.11.0-2.0.1")
                        .file("/etc/default/mesos", "MESOS_RECOVERY_TIMEOUT=15mins\n"),
                )
            },
        },
        Case {
            lint: &lints::FLAG_VALUE_FORM,
            bad: || {
                one_host_cluster(
                    agent()
                        .pinned_package("mesos", "0.22.1-1.0")
                        .file("/etc/mesos-slave/executor_registration_timeout", "5m\n"),
                )
            },
            good: || {
                one_host_cluster(
                    agent()
                        .pinned_package("mesos", "0.22.1-1.0")
                        .file("/etc/mesos-slave/executor_registration_timeout", "5mins\n"),
                )
            },
        },
        Case {
            lint: &lints::MISSING_WORK_DIR,
            bad: || cluster_with_agent_unit("1.11.0-2.0.1", ""),
            good: || cluster_with_agent_unit("1.11.0-2.0.1", "--work_dir=/var/lib/mesos"),
        },
        Case {
            lint: &lints::REGISTRY_STRICT,
            bad: || {
                one_host_cluster(
                    master()
                        .pinned_package("mesos", "1.0.1-2.0.93")
                        .file("/etc/mesos-master/?registry_strict", ""),
                )
            },
            good: || {
                one_host_cluster(
                    master()
                        .pinned_package("mesos", "0.28.2-2.0.27")
                        .file("/etc/mesos-master/?registry_strict", ""),
                )
            },
        },
        Case {
            lint: &lints::OBSOLETE_ROLES_FLAG,
            bad: || {
                one_host_cluster(
                    master()
                        .pinned_package("mesos", "1.4.1-2.0.1")
                        .file("/etc/mesos-master/roles", "web,batch\n"),
                )
            },
            good: || {
                one_host_cluster(
                    master()
                        .pinned_package("mesos", "0.26.0-0.2")
                        .file("/etc/mesos-master/roles", "web,batch\n"),
                )
            },
        },
        Case {
            lint: &lints::PLAIN_TEXT_CREDENTIALS,
            bad: || {
                let master = master().file("/etc/mesos-master/credentials", "/etc/mesos/credentials\n");
                one_host_cluster(master.file_with_mode("/etc/mesos/credentials", "0400", "marathon correct-horse\n"))
            },
            good: || {
                let master = master().file("/etc/mesos-master/credentials", "/etc/mesos/credentials\n");
                one_host_cluster(master.file_with_mode("/etc/mesos/credentials", "0400", "{\"credentials\": []}\n"))
            },
        },
        Case {
            lint: &lints::CREDENTIALS_READABLE,
            bad: || {
                let agent = agent().file("/etc/mesos-slave/credential", "file:///etc/mesos/credential\n");
                one_host_cluster(agent.file(
                    "/etc/mesos/credential",
                    "{\"principal\": \"agent\", \"secret\": \"correct-horse\"}\n",
                ))
            },
            good: || {
                let agent = agent().file("/etc/mesos-slave/credential", "file:///etc/mesos/credential\n");
                one_host_cluster(agent.file_with_mode("/etc/mesos/credential", "0400", "{\"principal\": \"agent\"}\n"))
            },
        },
    ]
}

#[test]
fn flag_and_its_old_name_are_duplicates() {
    let both = master()
        .file("/etc/mesos-master/?authenticate_slaves", "")
        .file("/etc/mesos-master/?authenticate_agents", "");
    let cluster = one_host_cluster(both).build().unwrap();
    assert!(super::triggers_lint(&cluster, &lints::FLAG_GIVEN_TWICE));
}

/// The Mesos master accepts `authenticate_http` as a deprecated flag name, but the Mesos agent never had this flag.
#[test]
fn deprecated_names_depend_on_the_daemon() {
    let master = one_host_cluster(
        by_hand()
            .pinned_package("mesos", "1.11.0-2.0.1")
            .running_service("mesos-master")
            .file("/etc/mesos-master/?authenticate_http", ""),
    );
    let master = master.build().unwrap();
    assert!(super::triggers_lint(&master, &lints::DEPRECATED_FLAG));
    assert!(!super::triggers_lint(&master, &lints::UNKNOWN_FLAG));
    let agent = one_host_cluster(
        by_hand()
            .pinned_package("mesos", "1.11.0-2.0.1")
            .running_service("mesos-slave")
            .file("/etc/mesos-slave/?authenticate_http", ""),
    );
    let agent = agent.build().unwrap();
    assert!(!super::triggers_lint(&agent, &lints::DEPRECATED_FLAG));
    assert!(super::triggers_lint(&agent, &lints::UNKNOWN_FLAG));
}

/// A plain-text password must not trigger the lint for malformed flag values. Other lints warn about such passwords.
#[test]
fn plain_text_password_is_a_valid_flag_value() {
    let master = by_hand()
        .pinned_package("mesos", "1.11.0-2.0.1")
        .running_service("mesos-master")
        .file("/etc/mesos/zk", "zk://mesos:correct-horse@10.0.0.1:2181/mesos\n");
    let marathon = by_hand()
        .pinned_package("marathon", "1.3.13-1.0")
        .running_service("marathon")
        .file("/etc/marathon/conf/http_credentials", "operator:correct-horse\n");
    for role in [master, marathon] {
        let cluster = one_host_cluster(role).build().unwrap();
        assert!(
            !super::triggers_lint(&cluster, &lints::FLAG_VALUE_FORM),
            "{:#?}",
            super::findings(&cluster).found
        );
    }
}

/// The package's `/etc/default/mesos-master` already sets the port, so a flag file for the port sets it a second time.
#[test]
fn port_file_conflicts_with_package_default() {
    let cluster = one_host_cluster(master().file("/etc/mesos-master/port", "5060\n"))
        .build()
        .unwrap();
    let findings = super::findings(&cluster).errors().to_string();
    assert!(
        findings.contains("`PORT` in the package's /etc/default/mesos-master"),
        "{findings}"
    );
    let without_port = master()
        .file("/etc/mesos-master/port", "5060\n")
        .file("/etc/default/mesos-master", "ZK=`cat /etc/mesos/zk`\n");
    assert!(!super::triggers_lint(
        &one_host_cluster(without_port).build().unwrap(),
        &lints::FLAG_GIVEN_TWICE
    ));
}

/// Mesos durations have a unit, as in `5mins`, but Marathon expects a plain number of milliseconds. If the value of a
/// Marathon flag has a unit, the lint's hint must show that value in milliseconds.
#[test]
fn marathon_hint_shows_duration_in_milliseconds() {
    for (value, milliseconds) in [
        ("5m", "300000"),
        ("5mins", "300000"),
        ("30secs", "30000"),
        ("1.5secs", "1500"),
    ] {
        let marathon = by_hand()
            .pinned_package("marathon", "1.4.13-1.0")
            .running_service("marathon")
            .file("/etc/marathon/conf/launch_token_refresh_interval", format!("{value}\n"));
        let errors = super::findings(&one_host_cluster(marathon).build().unwrap())
            .errors()
            .to_string();
        let expected = format!("invalid number of milliseconds {value:?}: expected a whole number without a unit");
        assert!(
            errors.contains(&expected) && errors.contains(&format!("={milliseconds}`")),
            "{errors}"
        );
    }
}
