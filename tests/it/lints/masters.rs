//! Tests the lints for Mesos masters and for their ZooKeeper URLs.

use super::{ByHand, Case, by_hand, cluster_with_hosts, one_host_cluster};
use mesos_iac::prelude::*;
use mesos_iac::roles::mesos::{Mesos, MesosLayout};
use mesos_iac::roles::zookeeper::{ZooKeeper, ZooKeeperHost};
use mesos_iac::roles::{Version, lints};

/// Returns a role that sets up a Mesos master by hand, with the file layout of Mesosphere's packages.
fn master(zk: &str, quorum: Option<&str>) -> ByHand {
    let role = by_hand()
        .package("mesos")
        .running_service("mesos-master")
        .stopped_service("mesos-slave")
        .file("/etc/mesos/zk", format!("{zk}\n"));
    match quorum {
        Some(quorum) => role.file("/etc/mesos-master/quorum", format!("{quorum}\n")),
        None => role,
    }
}

fn agent(zk: &str) -> ByHand {
    by_hand()
        .package("mesos")
        .running_service("mesos-slave")
        .stopped_service("mesos-master")
        .file("/etc/mesos/zk", format!("{zk}\n"))
}

const ZOOKEEPER_URL: &str = "zk://10.0.0.1:2181,10.0.0.2:2181,10.0.0.3:2181/mesos";

/// Returns a cluster with a Mesos master that has `master_files`, and a Mesos agent that has `agent_files`.
fn master_and_agent(
    master_files: impl IntoIterator<Item = (&'static str, &'static str)>,
    agent_files: impl IntoIterator<Item = (&'static str, &'static str)>,
) -> ClusterBuilder {
    let files = |role: ByHand, (path, content): (&'static str, &'static str)| role.file(path, content);
    let master = master_files.into_iter().fold(master(ZOOKEEPER_URL, Some("1")), files);
    let agent = agent_files.into_iter().fold(agent(ZOOKEEPER_URL), files);
    cluster_with_hosts([("m1", master), ("a1", agent)])
}

/// Paths and contents of the files that give a master its list of accepted credentials.
const MASTER_CREDENTIAL_FILES: [(&str, &str); 2] = [
    ("/etc/mesos-master/credentials", "file:///etc/mesos/credentials\n"),
    (
        "/etc/mesos/credentials",
        r#"{"credentials":[{"principal":"marathon","secret":"x"},{"principal":"agent","secret":"y"}]}"#,
    ),
];

/// Returns three hosts that each run a master and a ZooKeeper server. The masters use the ZooKeeper URL `zk`.
fn masters_with_zookeeper_url(zk: &str) -> ClusterBuilder {
    let mesos = Mesos::new(Version::new(1, 11, 0), MesosLayout::mesosphere().pinned("1.11.0-1"));
    let mesos = mesos.zookeeper(zk.parse().unwrap());
    let masters = hosts("m[1-3]")
        .addrs(["198.18.0.1", "198.18.0.2", "198.18.0.3"])
        .set_each(ZooKeeperHost::ID, [1, 2, 3]);
    Cluster::new("lab").hosts(masters.role(ZooKeeper::new()).role(mesos.master()))
}

/// Returns a cluster of three hosts with the given IP addresses. Each host runs a master and a ZooKeeper server.
fn masters_with_addresses(addresses: [&'static str; 3]) -> ClusterBuilder {
    let mesos = Mesos::new(Version::new(1, 11, 0), MesosLayout::environment_file());
    let masters = hosts("m[1-3]").addrs(addresses).set_each(ZooKeeperHost::ID, [1, 2, 3]);
    Cluster::new("lab").hosts(masters.role(ZooKeeper::new()).role(mesos.master()))
}

/// Path and content of the flag file that makes a master require authentication from agents.
const AUTHENTICATION_FLAG_FILE: (&str, &str) = ("/etc/mesos-master/authenticate_slaves", "true\n");

/// Returns the paths and contents of the files that give an agent this credential.
fn credential_files(credential: &'static str) -> [(&'static str, &'static str); 2] {
    [
        ("/etc/mesos-slave/credential", "/etc/mesos/credential\n"),
        ("/etc/mesos/credential", credential),
    ]
}

const HOST_NAMES: [&str; 5] = ["m1", "m2", "m3", "m4", "m5"];

fn masters(count: usize, quorum: Option<&str>) -> ClusterBuilder {
    cluster_with_hosts(
        HOST_NAMES
            .into_iter()
            .take(count)
            .map(|name| (name, master(ZOOKEEPER_URL, quorum))),
    )
}

fn cluster_with_versions(master_version: &'static str, agent_version: &'static str) -> ClusterBuilder {
    let master = master(ZOOKEEPER_URL, None);
    let agent = agent(ZOOKEEPER_URL);
    let pin = |mut role: ByHand, version| {
        role.packages = vec![("mesos", Some(version))];
        role
    };
    cluster_with_hosts([("m1", pin(master, master_version)), ("s1", pin(agent, agent_version))])
}

pub(super) fn cases() -> Vec<Case> {
    vec![
        Case {
            lint: &lints::CREDENTIALS_MISMATCH,
            bad: || master_and_agent(MASTER_CREDENTIAL_FILES, credential_files("agents y\n")),
            good: || master_and_agent(MASTER_CREDENTIAL_FILES, credential_files("agent y\n")),
        },
        Case {
            lint: &lints::CREDENTIALS_MISMATCH,
            bad: || master_and_agent([], credential_files(r#"{"principal":"agent","secret":"y"}"#)),
            // This master has a list of credentials but does not require authentication, so the agent needs no
            // credential.
            good: || master_and_agent(MASTER_CREDENTIAL_FILES, []),
        },
        Case {
            lint: &lints::CREDENTIALS_MISMATCH,
            bad: || {
                master_and_agent(
                    MASTER_CREDENTIAL_FILES.into_iter().chain([AUTHENTICATION_FLAG_FILE]),
                    [],
                )
            },
            good: || {
                master_and_agent(
                    MASTER_CREDENTIAL_FILES.into_iter().chain([AUTHENTICATION_FLAG_FILE]),
                    credential_files("agent y\n"),
                )
            },
        },
        Case {
            lint: &lints::MESOS_QUORUM,
            // Without a `quorum` file, the Mesos package sets the quorum to 1, which is too small for three masters.
            bad: || masters(3, None),
            good: || masters(3, Some("2")),
        },
        Case {
            lint: &lints::ADDRESS_TWICE,
            bad: || masters_with_addresses(["198.18.0.1", "198.18.0.2", "198.18.0.2"]),
            good: || masters_with_addresses(["198.18.0.1", "198.18.0.2", "198.18.0.3"]),
        },
        Case {
            lint: &lints::TWO_MASTERS,
            bad: || masters(2, Some("2")),
            good: || masters(3, Some("2")),
        },
        Case {
            lint: &lints::EVEN_MASTERS,
            bad: || masters(4, Some("3")),
            good: || masters(5, Some("3")),
        },
        Case {
            lint: &lints::AGENT_NEWER_THAN_MASTER,
            bad: || cluster_with_versions("0.21.0-1.0", "0.22.1-1.0"),
            good: || cluster_with_versions("0.22.1-1.0", "0.21.0-1.0"),
        },
        Case {
            lint: &lints::ZK_URL_FORM,
            bad: || one_host_cluster(master("zk://10.0.0.1:2181,zk://10.0.0.2:2181/mesos", None)),
            good: || one_host_cluster(master("zk://10.0.0.1:2181,10.0.0.2:2181/mesos", None)),
        },
        Case {
            lint: &lints::LEADING_BLANK_LINE,
            bad: || one_host_cluster(agent("\nzk://10.0.0.1:2181/mesos")),
            good: || one_host_cluster(agent("zk://10.0.0.1:2181/mesos\n")),
        },
        Case {
            lint: &lints::ZK_PATH_MISMATCH,
            bad: || {
                cluster_with_hosts([
                    ("m1", master(ZOOKEEPER_URL, None)),
                    ("s1", agent(&format!("{ZOOKEEPER_URL}/"))),
                ])
            },
            // Different ZooKeeper paths are valid if they belong to two Mesos clusters that share one ZooKeeper
            // ensemble.
            good: || {
                let other = ZOOKEEPER_URL.replace("/mesos", "/staging");
                cluster_with_hosts([
                    ("m1", master(ZOOKEEPER_URL, None)),
                    ("s1", agent(ZOOKEEPER_URL)),
                    ("m2", master(&other, None)),
                    ("s2", agent(&other)),
                ])
            },
        },
        Case {
            lint: &lints::ZK_SERVERS_DIFFER,
            bad: || {
                cluster_with_hosts([
                    ("m1", master(ZOOKEEPER_URL, None)),
                    ("s1", agent("zk://10.0.0.1:2181/mesos")),
                ])
            },
            good: || {
                cluster_with_hosts([
                    ("m1", master(ZOOKEEPER_URL, None)),
                    ("s1", agent("zk://10.0.0.3:2181,10.0.0.2:2181,10.0.0.1:2181/mesos")),
                ])
            },
        },
        Case {
            lint: &lints::ZK_SERVERS_DIFFER,
            // The masters agree on the ZooKeeper URL, but the URL lists only two of the three ZooKeeper servers.
            bad: || masters_with_zookeeper_url("zk://198.18.0.1:2181,198.18.0.2:2181/mesos"),
            good: || masters_with_zookeeper_url("zk://198.18.0.1:2181,m2:2181,198.18.0.3:2181/mesos"),
        },
        Case {
            lint: &lints::ZK_LOCALHOST,
            // Without `/etc/mesos/zk`, the agent uses the package's default, `localhost`.
            bad: || {
                cluster_with_hosts([
                    ("m1", master(ZOOKEEPER_URL, None)),
                    (
                        "s1",
                        by_hand()
                            .package("mesos")
                            .running_service("mesos-slave")
                            .stopped_service("mesos-master"),
                    ),
                ])
            },
            good: || {
                let zookeeper = master("zk://localhost:2181/mesos", None).package("zookeeperd");
                cluster_with_hosts([("m1", zookeeper), ("s1", agent("zk://198.18.0.1:2181/mesos"))])
            },
        },
        Case {
            lint: &lints::ZK_ONE_SERVER,
            bad: || {
                cluster_with_hosts(["m1", "m2", "m3"].map(|name| (name, master("zk://10.0.0.1:2181/mesos", Some("2")))))
            },
            good: || one_host_cluster(master("zk://10.0.0.1:2181/mesos", None)),
        },
        Case {
            lint: &lints::ZK_PASSWORD_SHOWN,
            bad: || one_host_cluster(master("zk://mesos:correct-horse@10.0.0.1:2181/mesos", None)),
            good: || one_host_cluster(master("file:///etc/mesos/zk-with-password", None)),
        },
    ]
}

#[test]
fn invalid_quorum_is_reported_with_file_and_hint() {
    let cluster = masters(3, Some("1")).build().unwrap();
    let findings = super::findings(&cluster);
    let messages = findings.errors().to_string();
    let invalid_quorums = findings
        .found
        .iter()
        .filter(|finding| finding.lint == &lints::MESOS_QUORUM);
    assert_eq!(invalid_quorums.count(), 3, "{messages}");
    let expected = "[mesos-quorum] m1: file[/etc/mesos-master/quorum]: invalid quorum 1 (set by /etc/mesos-master/quorum): \
                    expected 2 for 3 masters";
    assert!(messages.contains(expected), "{messages}");
    assert!(messages.contains("hint: set the quorum to 2"), "{messages}");
}

#[test]
fn quorum_excludes_masters_of_other_clusters() {
    let other = ZOOKEEPER_URL.replace("/mesos", "/staging");
    let cluster = cluster_with_hosts([
        ("m1", master(ZOOKEEPER_URL, Some("1"))),
        ("m2", master(&other, Some("1"))),
    ])
    .build()
    .unwrap();
    let findings = super::findings(&cluster).found;
    let master_findings = findings
        .iter()
        .filter(|finding| finding.lint.name.starts_with("mesos-"));
    assert_eq!(master_findings.count(), 0, "{findings:#?}");
}

#[test]
fn unit_flags_are_checked_like_flag_files() {
    let unit = |quorum: &str| {
        format!(
            "[Service]\nExecStart=/bin/bash -c \"/usr/sbin/mesos-master --zk={ZOOKEEPER_URL} --quorum={quorum} --work_dir=/var/lib/mesos \
             --ip=$(hostname -i)\"\nRestart=always\n"
        )
    };
    let cluster = |quorum| {
        cluster_with_hosts(
            ["m1", "m2", "m3"].map(|name| (name, by_hand().file("/etc/systemd/system/master.service", unit(quorum)))),
        )
    };
    let found = |quorum| super::findings(&cluster(quorum).build().unwrap()).found;
    assert!(found("2").is_empty(), "{:#?}", found("2"));
    assert_eq!(found("1").len(), 3);
}

/// Tests for the lint that finds passwords on command lines.
mod passwords {
    use super::{ByHand, ZOOKEEPER_URL, by_hand, cluster_with_hosts, master, one_host_cluster};
    use crate::lints::{findings, triggers_lint};
    use mesos_iac::prelude::*;
    use mesos_iac::roles::chronos::{Chronos, ChronosLayout};
    use mesos_iac::roles::flags::chronos;
    use mesos_iac::roles::lints::{self, ZK_PASSWORD_SHOWN};
    use mesos_iac::roles::marathon::{Marathon, MarathonLayout};
    use mesos_iac::roles::mesos::{MasterUrl, Mesos, MesosLayout};
    use mesos_iac::roles::{Source, Version};

    fn mesos_with_password(layout: MesosLayout) -> Mesos {
        Mesos::new(Version::new(1, 11, 0), layout)
            .zookeeper(ZOOKEEPER_URL.parse().unwrap())
            .digest("mesos", Secret::from_env("ZK_PASSWORD"))
    }

    fn password_warnings(cluster: ClusterBuilder) -> Vec<String> {
        let found = findings(&cluster.build().unwrap()).found;
        let shown = found.iter().filter(|finding| finding.lint == &ZK_PASSWORD_SHOWN);
        shown.map(|finding| finding.problem.message.clone()).collect()
    }

    fn cluster_with_role(role: impl Role) -> ClusterBuilder {
        Cluster::new("lab").hosts(host("a").addr("198.18.0.1").os(Os::debian("12")).role(role))
    }

    #[test]
    fn mesos_password_is_hidden_only_in_a_file() {
        for layout in [
            MesosLayout::environment_file,
            MesosLayout::default_files,
            MesosLayout::mesosphere,
            MesosLayout::apache_rpm,
        ] {
            assert_eq!(
                password_warnings(cluster_with_role(mesos_with_password(layout()).master())),
                [""; 0]
            );
            assert_eq!(
                password_warnings(cluster_with_role(mesos_with_password(layout()).agent())),
                [""; 0]
            );
        }
        let by_hand = by_hand()
            .running_service("mesos-master")
            .file("/etc/default/mesos", "MESOS_ZK=zk://u:p@10.0.0.1:2181/mesos\n")
            .file("/etc/default/mesos-master", "PORT=5050\n");
        assert_eq!(
            password_warnings(one_host_cluster(by_hand)),
            ["the Mesos master shows the ZooKeeper password at `/flags` (set by `MESOS_ZK` in /etc/default/mesos)"]
        );
    }

    fn cluster_with_marathon(version: Version, layout: MarathonLayout) -> ClusterBuilder {
        let marathon = Marathon::new(version, layout, &mesos_with_password(MesosLayout::mesosphere()));
        cluster_with_role(marathon.credentials(Secret::from_env("MARATHON")))
    }

    #[test]
    fn marathon_packages_up_to_1_3_expose_passwords() {
        let messages = password_warnings(cluster_with_marathon(
            Version::new(1, 3, 0),
            MarathonLayout::mesosphere(),
        ));
        let expected = [
            "the command line of Marathon shows the ZooKeeper password (set by /etc/marathon/conf/master)",
            "the command line of Marathon shows the ZooKeeper password (set by /etc/marathon/conf/zk)",
            "the command line of Marathon shows the password of its API (set by /etc/marathon/conf/http_credentials)",
        ];
        assert_eq!(messages, expected);
        for version in [Version::new(1, 4, 13), Version::new(1, 5, 15)] {
            assert_eq!(
                password_warnings(cluster_with_marathon(version, MarathonLayout::mesosphere())),
                [""; 0],
                "{version}"
            );
        }
        let archive = MarathonLayout::archive("/opt/marathon").source(Source::present());
        assert_eq!(
            password_warnings(cluster_with_marathon(Version::new(1, 3, 0), archive)),
            [""; 0]
        );
    }

    /// Chronos reads its flags only from the command line, so the lint must report its passwords in every layout.
    #[test]
    fn chronos_exposes_passwords_on_command_line() {
        let with_layout =
            |mesos: &Mesos, layout| cluster_with_role(Chronos::new(Version::new(3, 0, 2), mesos).layout(layout));
        let with_password = mesos_with_password(MesosLayout::mesosphere());
        let message =
            |place: &str| format!("the command line of Chronos shows the ZooKeeper password (set by {place})");
        assert_eq!(
            password_warnings(with_layout(&with_password, ChronosLayout::mesosphere())),
            [
                message("/etc/chronos/conf/master"),
                message("/etc/chronos/conf/zk_auth")
            ]
        );
        let unit = |flag: &str| message(&format!("`--{flag}` of `ExecStart` in chronos.service"));
        assert_eq!(
            password_warnings(with_layout(&with_password, ChronosLayout::archive("/opt/chronos"))),
            [unit("master"), unit("zk_auth")]
        );
        let behind_a_file = Chronos::new(Version::new(3, 0, 2), &with_password).flag(
            chronos::MASTER,
            "file:///etc/chronos/master".parse::<MasterUrl>().unwrap(),
        );
        assert_eq!(
            password_warnings(cluster_with_role(behind_a_file)),
            [message("/etc/chronos/conf/zk_auth")]
        );
        let without_password =
            Mesos::new(Version::new(1, 11, 0), MesosLayout::mesosphere()).zookeeper(ZOOKEEPER_URL.parse().unwrap());
        for layout in [ChronosLayout::mesosphere(), ChronosLayout::archive("/opt/chronos")] {
            assert_eq!(password_warnings(with_layout(&without_password, layout)), [""; 0]);
        }
        let with_mail_password = Chronos::new(Version::new(3, 1, 0), &without_password)
            .flag(chronos::MAIL_PASSWORD, Secret::from_env("MAIL"));
        assert_eq!(
            password_warnings(cluster_with_role(with_mail_password)),
            ["the command line of Chronos shows the secret `--mail_password` (set by /etc/chronos/conf/mail_password)"]
        );
    }

    /// If an old Marathon has no ZooKeeper address of its own, its start script reads the address from `/etc/mesos/zk`.
    /// The script then puts that address, with its password, on the command line.
    #[test]
    fn old_marathon_exposes_zk_password_of_mesos() {
        let of = |version| {
            let zk = "zk://u:correct-horse@10.0.0.1:2181/mesos\n";
            one_host_cluster(
                by_hand()
                    .pinned_package("marathon", version)
                    .running_service("marathon")
                    .file("/etc/mesos/zk", zk),
            )
        };
        let messages = password_warnings(of("1.3.13-1.0"));
        assert_eq!(
            messages,
            ["the command line of Marathon shows the ZooKeeper password (set by /etc/mesos/zk)"]
        );
        assert_eq!(password_warnings(of("1.4.13-1.0")), [""; 0]);
        assert_eq!(password_warnings(of("1.5.15-1.0")), [""; 0]);
    }

    /// Returns a master that reads its ZooKeeper address from a file.
    fn master_with_zk_file(zk: &str, quorum: &str) -> ByHand {
        master(zk, Some(quorum)).file("/etc/default/mesos-master", "PORT=5050\nZK=file:///etc/mesos/zk\n")
    }

    #[test]
    fn zk_url_in_a_file_is_checked_but_not_exposed() {
        let masters = |path: &str, quorum| {
            let zk = format!("zk://u:correct-horse@10.0.0.1:2181,10.0.0.2:2181,10.0.0.3:2181{path}");
            cluster_with_hosts(["m1", "m2", "m3"].map(|name| (name, master_with_zk_file(&zk, quorum)))).hosts(
                host("s1").addr("198.18.0.9").role(
                    super::agent("zk://u:correct-horse@10.0.0.1:2181,10.0.0.2:2181,10.0.0.3:2181/mesos")
                        .file("/etc/default/mesos-slave", "MASTER=file:///etc/mesos/zk\n"),
                ),
            )
        };
        let valid = masters("/mesos", "2");
        assert_eq!(password_warnings(valid.clone()), [""; 0]);
        let valid = valid.build().unwrap();
        for lint in [&lints::ZK_PATH_MISMATCH, &lints::MESOS_QUORUM] {
            assert!(
                !triggers_lint(&valid, lint),
                "{}: {:#?}",
                lint.name,
                findings(&valid).found
            );
        }
        assert!(triggers_lint(
            &masters("/other", "2").build().unwrap(),
            &lints::ZK_PATH_MISMATCH
        ));
        assert!(triggers_lint(
            &masters("/mesos", "1").build().unwrap(),
            &lints::MESOS_QUORUM
        ));
        let found = findings(&masters("/other", "1").build().unwrap()).found;
        assert!(!format!("{found:?}").contains("correct-horse"), "{found:#?}");
    }

    /// Both masters read their ZooKeeper URL from `/etc/mesos/zk`, but the URLs differ, so the masters belong to
    /// different clusters.
    #[test]
    fn masters_are_grouped_by_zookeeper_url() {
        let other = ZOOKEEPER_URL.replace("/mesos", "/staging");
        let cluster = cluster_with_hosts([
            ("m1", master_with_zk_file(ZOOKEEPER_URL, "1")),
            ("m2", master_with_zk_file(&other, "1")),
        ]);
        let cluster = cluster.build().unwrap();
        assert!(
            !triggers_lint(&cluster, &lints::MESOS_QUORUM),
            "{:#?}",
            findings(&cluster).found
        );
    }
}

#[test]
fn duplicate_address_is_reported_once() {
    let cluster = masters_with_addresses(["198.18.0.1", "198.18.0.2", "198.18.0.2"])
        .build()
        .unwrap();
    let found = super::findings(&cluster).found;
    assert_eq!(found.len(), 1, "{found:#?}");
    let message = &found[0].problem.message;
    assert_eq!(message, "m[2-3] have the same address 198.18.0.2");
    assert!(found[0].problem.places[0].at.to_string().contains("masters.rs"));
}

#[test]
fn warning_about_two_masters_has_source_line() {
    let mesos = Mesos::new(Version::new(1, 11, 0), MesosLayout::environment_file());
    let (masters, at) = (hosts("m[1-2]"), line!());
    let masters = masters
        .addrs(["198.18.0.1", "198.18.0.2"])
        .set_each(ZooKeeperHost::ID, [1, 2]);
    let masters = masters.role(ZooKeeper::new()).role(mesos.master());
    let cluster = Cluster::new("lab").hosts(masters).build().unwrap();
    let found = super::findings(&cluster).found;
    let messages: Vec<String> = found.iter().map(ToString::to_string).collect();
    assert_eq!(messages.len(), 2, "{messages:#?}");
    for text in messages {
        assert!(
            text.contains(&format!("hosts declared at tests/it/lints/masters.rs:{at}")),
            "{text}"
        );
    }
}

#[test]
fn fixed_master_is_found_in_any_letter_case() {
    let masters = hosts("m[2-3]").addrs(["10.0.0.12", "10.0.0.13"]);
    let cluster = super::mesos::cluster(super::mesos::master(&[]), super::mesos::agent(&[("master", "M2:5050")]));
    let cluster = cluster.hosts(masters.role(super::mesos::master(&[]))).build().unwrap();
    assert!(super::triggers_lint(&cluster, &lints::FIXED_MASTER));
}
