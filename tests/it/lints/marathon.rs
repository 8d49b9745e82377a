//! Tests the lints for Marathon.

use super::{ByHand, Case, by_hand, one_host_cluster};
use mesos_iac::roles::lints;

const NEW_VERSION: &str = "1.5.15-1.0";
const OLD_VERSION: &str = "1.4.13-1.0";

fn marathon(version: &'static str) -> ByHand {
    by_hand()
        .pinned_package("marathon", version)
        .package("default-jre-headless")
        .file("/etc/mesos/zk", "zk://10.0.0.1:2181/mesos\n")
}

const VALID_VARIABLES: &str = "MARATHON_MASTER=zk://10.0.0.1:2181/mesos\nMARATHON_ZK=zk://10.0.0.1:2181/marathon\n\
                         MARATHON_MESOS_USER=root\n";

pub(super) fn cases() -> Vec<Case> {
    vec![
        Case {
            lint: &lints::MARATHON_CONF_IGNORED,
            bad: || one_host_cluster(marathon(NEW_VERSION).file("/etc/marathon/conf/http_port", "8081\n")),
            good: || one_host_cluster(marathon(OLD_VERSION).file("/etc/marathon/conf/http_port", "8081\n")),
        },
        Case {
            lint: &lints::MARATHON_NO_MASTER,
            bad: || one_host_cluster(marathon(NEW_VERSION).file("/etc/default/marathon", "MARATHON_HTTP_PORT=8081\n")),
            good: || one_host_cluster(marathon(NEW_VERSION).file("/etc/default/marathon", VALID_VARIABLES)),
        },
        Case {
            lint: &lints::MARATHON_ZK_PATH,
            bad: || one_host_cluster(marathon(OLD_VERSION).file("/etc/marathon/conf/zk", "zk://10.0.0.1:2181/mesos\n")),
            good: || {
                one_host_cluster(marathon(OLD_VERSION).file("/etc/marathon/conf/zk", "zk://10.0.0.1:2181/marathon\n"))
            },
        },
        Case {
            lint: &lints::MARATHON_MESOS_USER,
            bad: || {
                one_host_cluster(marathon(NEW_VERSION).file(
                    "/etc/default/marathon",
                    VALID_VARIABLES.replace("MARATHON_MESOS_USER=root\n", ""),
                ))
            },
            good: || one_host_cluster(marathon(NEW_VERSION).file("/etc/default/marathon", VALID_VARIABLES)),
        },
        Case {
            lint: &lints::MARATHON_FLAG_AND_VARIABLE,
            bad: || {
                let variable = marathon(OLD_VERSION).file("/etc/default/marathon", "MARATHON_HTTP_PORT=8081\n");
                one_host_cluster(variable.file("/etc/marathon/conf/http_port", "8081\n"))
            },
            good: || {
                let variable = marathon(OLD_VERSION).file("/etc/default/marathon", "MARATHON_HTTP_PORT=8081\n");
                one_host_cluster(variable.file("/etc/marathon/conf/event_subscriber", "http_callback\n"))
            },
        },
    ]
}

#[test]
fn variables_of_the_marathon_unit_are_flags() {
    for (settings, is_unknown) in [
        ("Environment=MARATHON_HOME=/opt", true),
        ("EnvironmentFile=/etc/marathon.env", true),
        ("Environment=MARATHON_HTTP_PORT=8081", false),
        (
            "Environment=MARATHON_HOME=/opt\nExecStart=\nExecStart=/opt/start",
            false,
        ),
    ] {
        let role = marathon(OLD_VERSION)
            .file("/etc/marathon.env", "MARATHON_HOME=/opt\n")
            .file(
                "/etc/systemd/system/marathon.service.d/a.conf",
                format!("[Service]\n{settings}\n"),
            );
        let cluster = one_host_cluster(role).build().unwrap();
        assert_eq!(
            super::triggers_lint(&cluster, &lints::UNKNOWN_FLAG),
            is_unknown,
            "{settings}"
        );
    }
}
