use super::{compile_errors, managed_file_text};
use mesos_iac::ResourceId;
use mesos_iac::prelude::*;
use mesos_iac::roles::chronos::Chronos;
use mesos_iac::roles::docker::Docker;
use mesos_iac::roles::flags::{self, agent, master};
use mesos_iac::roles::haproxy::HaProxy;
use mesos_iac::roles::marathon::{Marathon, MarathonLayout};
use mesos_iac::roles::mesos::{AgentResource, DiskSource, Init, Mesos, MesosLayout, MesosMaster, Resources};
use mesos_iac::roles::zookeeper::{ZooKeeper, ZooKeeperHost};
use mesos_iac::roles::{Source, Version};
use mesos_iac::testing::FakeHost;
use std::time::Duration;

const V0_22: Version = Version::new(0, 22, 1);
const V1_11: Version = Version::new(1, 11, 0);

#[derive(Attributes)]
#[attributes(prefix = "site")]
struct SiteAttributes {
    /// Rack of the host.
    #[attr(default = "r1".to_owned())]
    rack: String,
    /// True if the host has flash disks.
    #[attr(default = false)]
    flash: bool,
}

/// Returns a cluster of three masters and two agents. The masters also run ZooKeeper.
fn cluster(mesos: &Mesos) -> ClusterBuilder {
    let agent = mesos
        .agent()
        .attribute("rack", SiteAttributes::RACK)
        .attribute("flash", SiteAttributes::FLASH);
    Cluster::new("lab")
        .appliance(
            appliance("master")
                .role(ZooKeeper::new())
                .role(mesos.master().cluster("lab")),
        )
        .appliance(appliance("agent").role(agent))
        .hosts(
            hosts("m[1-3]")
                .appliance("master")
                .addrs(["198.18.0.1", "198.18.0.2", "198.18.0.3"])
                .set_each(ZooKeeperHost::ID, [1, 2, 3]),
        )
        .hosts(hosts("a[1-2]").appliance("agent").addrs(["198.18.0.11", "198.18.0.12"]))
}

/// Returns the path and content of each managed file on `host`, as one string. Omits ZooKeeper's files.
fn render_files(cluster: &Cluster, host: &str) -> String {
    let compiled = cluster.compile().expect("the cluster compiles");
    let host = compiled.host(host).expect("the host exists");
    let mut files: Vec<_> = host
        .catalog
        .all::<File>()
        .map(|(path, file)| (path.to_owned(), file.text().unwrap_or_default()))
        .filter(|(path, _)| !path.contains("zookeeper"))
        .collect();
    files.sort();
    files.into_iter().fold(String::new(), |all, (path, text)| {
        all + "== "
            + &path
            + "
" + &text
    })
}

#[test]
fn mesosphere_layout_writes_a_file_per_flag() {
    let cluster = cluster(&Mesos::new(V0_22, MesosLayout::mesosphere())).build().unwrap();
    crate::support::assert_snapshot("role_mesos_mesosphere_master", render_files(&cluster, "m1"));
    crate::support::assert_snapshot("role_mesos_mesosphere_agent", render_files(&cluster, "a1"));
}

#[test]
fn each_layout_writes_flags_to_its_files() {
    for (name, layout) in [
        ("apache_rpm", MesosLayout::apache_rpm()),
        ("default_files", MesosLayout::default_files()),
        ("environment_file", MesosLayout::environment_file()),
        ("command_line", MesosLayout::command_line().prefix("/opt/mesos")),
        ("upstart", MesosLayout::mesosphere().init(Init::Upstart)),
        ("sysv", MesosLayout::mesosphere().init(Init::SysV)),
    ] {
        let cluster = cluster(&Mesos::new(V1_11, layout)).build().unwrap();
        let text = format!("{}\n{}", render_files(&cluster, "m1"), render_files(&cluster, "a1"));
        crate::support::assert_snapshot(&format!("role_mesos_{name}"), text);
    }
}

/// The packages install their programs in `/usr/local` before Mesos 0.22, and in `/usr` from then on.
#[test]
fn program_paths_depend_on_the_version() {
    let upstart = |version| {
        let layout = MesosLayout::mesosphere().init(Init::Upstart);
        let cluster = cluster(&Mesos::new(version, layout)).build().unwrap();
        managed_file_text(&cluster, "m1", "/etc/init/mesos-master.conf")
    };
    assert!(upstart(Version::new(0, 21, 1)).contains("exec /usr/local/bin/mesos-init-wrapper master"));
    assert!(upstart(Version::new(0, 22, 0)).contains("exec /usr/bin/mesos-init-wrapper master"));
}

#[test]
fn host_with_one_role_disables_the_other_daemon() {
    let mesos = Mesos::new(V0_22, MesosLayout::mesosphere());
    let both = cluster(&mesos)
        .hosts(
            host("both")
                .addr("198.18.0.20")
                .role(mesos.master().cluster("lab"))
                .role(mesos.agent()),
        )
        .build()
        .unwrap()
        .compile()
        .unwrap();
    let runs = |host: &str, unit: &str| {
        let service = both.host(host).unwrap().catalog.get::<Service>(unit).unwrap().clone();
        (service.is_enabled(), service.is_running())
    };
    let (on, off) = ((Some(true), Some(true)), (Some(false), Some(false)));
    assert_eq!((runs("m1", "mesos-master"), runs("m1", "mesos-slave")), (on, off));
    assert_eq!((runs("a1", "mesos-master"), runs("a1", "mesos-slave")), (off, on));
    assert_eq!((runs("both", "mesos-master"), runs("both", "mesos-slave")), (on, on));

    // If a host does not need one of the Mesos daemons, that daemon must not start at boot. Upstart on Enterprise Linux
    // 6 ignores the override files that normally disable a job, so the job file itself must omit `start on` and
    // `respawn`.
    let upstart = Mesos::new(V0_22, MesosLayout::mesosphere().init(Init::Upstart));
    let cluster = cluster(&upstart).build().unwrap();
    let job = |host: &str, daemon: &str| managed_file_text(&cluster, host, &format!("/etc/init/{daemon}.conf"));
    let starts =
        |host: &str, daemon: &str| job(host, daemon).contains("start on stopped rc RUNLEVEL=[2345]\nrespawn\n");
    for (host, own, other) in [
        ("m1", "mesos-master", "mesos-slave"),
        ("a1", "mesos-slave", "mesos-master"),
    ] {
        assert!(starts(host, own), "{host}");
        let disabled = job(host, other);
        assert!(
            !disabled.contains("start on") && !disabled.contains("respawn"),
            "{disabled}"
        );
        assert!(disabled.contains("exec /usr/bin/mesos-init-wrapper "), "{disabled}");
        let compiled = cluster.compile().unwrap();
        let catalog = &compiled.host(host).unwrap().catalog;
        assert!(catalog.get::<Command>(&format!("initctl stop {other}")).is_some());
        assert!(catalog.get::<File>(&format!("/etc/init/{other}.override")).is_none());
    }
}

/// If an Upstart job file changes, the role must stop the job and start it again, because `initctl restart` would keep
/// using the old job file.
#[test]
fn changed_upstart_job_is_stopped_and_started() {
    let mesos = Mesos::new(V0_22, MesosLayout::mesosphere().init(Init::Upstart));
    let compiled = cluster(&mesos).build().unwrap().compile().unwrap();
    let catalog = &compiled.host("m1").unwrap().catalog;
    let restart = catalog.get::<Command>("restart mesos-master").unwrap();
    let words: Vec<&str> = restart
        .invocation()
        .command
        .arguments()
        .iter()
        .map(String::as_str)
        .collect();
    assert_eq!(words, ["-c", "initctl stop mesos-master; initctl start mesos-master"]);
    let is_restart = |id: &ResourceId| id.to_string() == "command[restart mesos-master]";
    let entry = catalog.entries.iter().find(|entry| is_restart(&entry.id)).unwrap();
    for cause in ["package[mesos]", "file[/etc/init/mesos-master.conf]"] {
        let is_cause = entry.refresh_on.iter().any(|edge| edge.on.to_string() == cause);
        assert!(is_cause, "{cause} restarts nothing: {:?}", entry.refresh_on);
    }
}

#[test]
fn quorum_is_a_majority_of_the_masters() {
    let mesos = Mesos::new(V1_11, MesosLayout::mesosphere());
    let quorum = |masters: u8| {
        let names = format!("m[1-{masters}]");
        let cluster = Cluster::new("lab")
            .hosts(
                hosts(&names)
                    .each(|i, host| host.addr(format!("198.18.0.{}", i + 1)))
                    .role(
                        mesos
                            .clone()
                            .zookeeper("zk://198.18.0.99:2181/mesos".parse().unwrap())
                            .master(),
                    ),
            )
            .build()
            .unwrap();
        managed_file_text(&cluster, "m1", "/etc/mesos-master/quorum")
    };
    assert_eq!([1, 2, 3, 4, 5].map(quorum), ["1\n", "2\n", "2\n", "3\n", "3\n"]);
}

#[test]
fn unsafe_change_of_master_count_is_rejected() {
    let mesos = Mesos::new(V1_11, MesosLayout::mesosphere());
    let changing = |from: usize| {
        Cluster::new("lab").hosts(
            hosts("m[1-3]")
                .addrs(["198.18.0.1", "198.18.0.2", "198.18.0.3"])
                .set_each(ZooKeeperHost::ID, [1, 2, 3])
                .role(ZooKeeper::new())
                .role(mesos.master().changing_from(from)),
        )
    };
    assert!(changing(5).build().unwrap().compile().is_ok());
    let errors = compile_errors(&changing(1));
    assert!(errors.contains("cannot grow from 1 to 3 masters"), "{errors}");
    assert!(errors.contains("replicated_log"), "{errors}");
}

#[test]
fn flags_of_newer_versions_are_rejected() {
    let old = Mesos::new(Version::new(0, 20, 1), MesosLayout::mesosphere());
    let cluster = Cluster::new("lab").hosts(
        host("a")
            .addr("198.18.0.1")
            .set(ZooKeeperHost::ID, 1)
            .role(ZooKeeper::new())
            .role(
                old.agent()
                    .flag(agent::RECOVERY_TIMEOUT, Duration::from_secs(300))
                    .attribute("rack", "12"),
            ),
    );
    let errors = compile_errors(&cluster);
    assert!(errors.contains("rack"), "{errors}");

    let master = old.master().flag(master::MAX_AGENT_PING_TIMEOUTS, 20_u32);
    let cluster = Cluster::new("lab").hosts(
        host("m")
            .addr("198.18.0.1")
            .set(ZooKeeperHost::ID, 1)
            .role(ZooKeeper::new())
            .role(master),
    );
    let errors = compile_errors(&cluster);
    assert!(
        errors.contains("max_slave_ping_timeouts") || errors.contains("max_agent_ping_timeouts"),
        "{errors}"
    );
}

#[test]
fn missing_zookeeper_is_reported() {
    let mesos = Mesos::new(V1_11, MesosLayout::mesosphere());
    let errors = compile_errors(&Cluster::new("lab").hosts(host("a").addr("198.18.0.1").role(mesos.agent())));
    assert!(errors.contains("no host has the role ZooKeeper"), "{errors}");
}

#[test]
fn disks_are_written_as_json_flag() {
    let mesos = Mesos::new(V1_11, MesosLayout::mesosphere()).zookeeper("zk://198.18.0.9:2181/mesos".parse().unwrap());
    let with = |resources: Resources| {
        Cluster::new("lab")
            .hosts(host("a").addr("198.18.0.1").role(mesos.agent().resources(resources)))
            .build()
            .unwrap()
    };
    let plain = with(Resources::from([AgentResource::cpus(4.0), AgentResource::mem(8192)]));
    assert_eq!(
        managed_file_text(&plain, "a", "/etc/mesos-slave/resources/mem"),
        "8192\n"
    );
    // Above, each resource has its own file, such as `resources/mem`. That format cannot express the mount point of a
    // disk. If a disk has a mount point, all resources must be written as JSON to a single file named `resources`.
    let ssd = AgentResource::disk(100_000).source(DiskSource::Mount("/mnt/ssd".into()));
    let resources = Resources::from([AgentResource::mem(8192), ssd]);
    let disks = with(resources.clone());
    let flag = managed_file_text(&disks, "a", "/etc/mesos-slave/resources");
    assert!(flag.contains(r#"{"root":"/mnt/ssd"}"#), "{flag}");
    assert_eq!(flag.trim().parse::<Resources>().unwrap(), resources);
    let files = render_files(&disks, "a");
    assert!(!files.contains("/etc/mesos-slave/resources/"), "{files}");
}

#[test]
fn zookeeper_password_is_only_in_private_files() {
    let mesos = Mesos::new(V1_11, MesosLayout::mesosphere()).digest("mesos", Secret::from_env("ZK_PASSWORD"));
    let with_digest = cluster(&mesos).build().unwrap();
    let compiled = with_digest.compile().unwrap();
    let zk = compiled
        .host("m1")
        .unwrap()
        .catalog
        .get::<File>("/etc/mesos/zk")
        .unwrap()
        .clone();
    assert!(zk.content().unwrap().is_secret());
    assert_eq!(zk.attributes().mode, Some(Mode::SECRET));
    // `mesos-init-wrapper` copies the variables from `/etc/default` to the command line. The ZooKeeper URL contains the
    // password, so the variables must not hold the URL itself, only the path of its file.
    let variables = managed_file_text(&with_digest, "m1", "/etc/default/mesos-master");
    assert!(variables.contains("ZK=file:///etc/mesos/zk\n"), "{variables}");
    let variables = managed_file_text(&with_digest, "a1", "/etc/default/mesos-slave");
    assert_eq!(variables, "MASTER=file:///etc/mesos/zk\n");
    let on_command_line =
        Mesos::new(V1_11, MesosLayout::command_line()).digest("mesos", Secret::from_env("ZK_PASSWORD"));
    let errors = compile_errors(&cluster(&on_command_line));
    assert!(errors.contains("command line"), "{errors}");
}

#[test]
fn wrapper_settings_follow_the_flags_of_the_role() {
    let mesos = Mesos::new(V1_11, MesosLayout::mesosphere()).zookeeper("zk://198.18.0.9:2181/mesos".parse().unwrap());
    let with = |role: MesosMaster| Cluster::new("lab").hosts(host("m").addr("198.18.0.1").role(role));
    let logs = with(mesos.master().cluster("lab").flag(master::LOG_DIR, "/srv/log"))
        .build()
        .unwrap();
    assert!(managed_file_text(&logs, "m", "/etc/default/mesos").starts_with("LOGS=/srv/log\n"));
    let errors = compile_errors(&with(mesos.master().cluster("lab").flag(master::PORT, 5060_u16)));
    assert!(
        errors.contains("it differs from the role's port 5050") && errors.contains("`.port(…)`"),
        "{errors}"
    );
}

#[test]
fn bad_marathon_or_haproxy_settings_are_rejected() {
    let mesos = Mesos::new(V1_11, MesosLayout::mesosphere()).zookeeper("zk://198.18.0.9:2181/mesos".parse().unwrap());
    let marathon = |layout| Marathon::new(Version::new(1, 5, 15), layout, &mesos);
    let with = |host: Hosts| compile_errors(&Cluster::new("lab").hosts(host.addr("198.18.0.1")));
    let archive = || MarathonLayout::archive("/opt/marathon");
    for (role, reason) in [
        (
            marathon(archive().init(Init::Upstart)),
            "installation from an archive requires systemd",
        ),
        (
            marathon(archive().init(Init::SysV)),
            "installation from an archive requires systemd",
        ),
        (
            marathon(MarathonLayout::archive("/opt/$(id)")),
            "because the path is used in shell scripts",
        ),
    ] {
        let errors = with(host("m").role(role));
        assert!(errors.contains(reason), "{errors}");
    }
    let haproxy = HaProxy::new()
        .marathons(["198.18.0.2:8080"])
        .by_host_name("x.org")
        .http_port(22);
    let errors = with(host("h").role(haproxy));
    assert!(
        errors.contains("invalid HTTP port 22: another service on this host uses it"),
        "{errors}"
    );
}

#[test]
fn zero_or_conflicting_ports_are_rejected() {
    let mesos = Mesos::new(V1_11, MesosLayout::mesosphere()).zookeeper("zk://198.18.0.9:2181/mesos".parse().unwrap());
    let with = |host: Hosts| compile_errors(&Cluster::new("lab").hosts(host.addr("198.18.0.1")));
    let marathon = Marathon::new(Version::new(1, 5, 15), MarathonLayout::mesosphere(), &mesos);
    let chronos = Chronos::new(Version::new(3, 0, 2), &mesos);
    for (name, errors) in [
        ("mesos-master", with(host("m").role(mesos.master().port(0)))),
        ("mesos-slave", with(host("m").role(mesos.agent().port(0)))),
        ("Marathon", with(host("m").role(marathon.clone().port(0)))),
        ("Chronos", with(host("m").role(chronos.clone().port(0)))),
    ] {
        let reason = format!("invalid port 0 of {name}");
        assert!(errors.contains(&reason), "{errors}");
    }
    for errors in [
        with(host("m").role(marathon.flag(flags::marathon::HTTP_PORT, 9000_u16))),
        with(host("m").role(chronos.flag(flags::chronos::HTTP_PORT, 0_u16))),
    ] {
        assert!(errors.contains("it differs from the role's port"), "{errors}");
    }
}

/// The roles write the log directory and the installation prefix unquoted into scripts, systemd units and Upstart jobs.
/// These two paths must therefore not contain characters that a shell interprets.
#[test]
fn paths_with_shell_characters_are_rejected() {
    for path in [
        "/var/log/$(id)",
        "/a;id",
        "/me sos",
        "relative",
        "/x\nrm -rf /srv",
        "/`id`",
    ] {
        let logs = Mesos::new(V1_11, MesosLayout::mesosphere()).log_dir(path);
        assert!(
            compile_errors(&cluster(&logs)).contains("invalid log directory"),
            "{path:?}"
        );
        let prefix = Mesos::new(V1_11, MesosLayout::mesosphere().prefix(path).init(Init::SysV));
        assert!(
            compile_errors(&cluster(&prefix)).contains("invalid prefix of Mesos"),
            "{path:?}"
        );
    }
}

#[test]
fn limit_of_zero_open_files_is_rejected() {
    let mesos = Mesos::new(V1_11, MesosLayout::mesosphere()).open_files(0);
    let errors = compile_errors(&cluster(&mesos));
    assert!(errors.contains("invalid limit of 0 open files"), "{errors}");
}

#[test]
fn layouts_without_wrapper_require_systemd() {
    for init in [Init::Upstart, Init::SysV] {
        for layout in [MesosLayout::environment_file(), MesosLayout::command_line()] {
            let errors = compile_errors(&cluster(&Mesos::new(V1_11, layout.init(init))));
            assert!(errors.contains("this layout requires systemd"), "{errors}");
        }
    }
}

/// Adding Chronos to one host must not change the resources of any other role or host.
#[test]
fn adding_chronos_changes_no_other_resources() {
    let mesos = Mesos::new(V1_11, MesosLayout::mesosphere());
    let before = cluster(&mesos);
    let after = before
        .clone()
        .hosts_matching("m1", |host| host.role(Chronos::new(Version::new(2, 3, 0), &mesos)))
        .build()
        .unwrap()
        .compile()
        .unwrap();
    let before = before.build().unwrap().compile().unwrap();
    for name in ["m1", "m2", "a1"] {
        let mut host = FakeHost::converged(before.host(name).unwrap());
        host.converge(after.host(name).unwrap());
        let changed: Vec<String> = host.changed().iter().map(ToString::to_string).collect();
        let unrelated: Vec<&String> = changed
            .iter()
            .filter(|id| !id.contains("chronos") && !id.contains("jre"))
            .collect();
        assert_eq!(unrelated, Vec::<&String>::new());
        assert_eq!(changed.is_empty(), name != "m1", "{name}: {changed:?}");
    }
}

#[test]
fn package_uses_declared_repository_and_version() {
    let apt = apt_repository("mirror")
        .uri("http://mirror.lab/mesos")
        .suite("stable")
        .component("main")
        .unsigned();
    let yum = yum_repository("mirror").base_url("http://mirror.lab/el7").unsigned();
    let pinned = |source: Source| source.version("1.11.0-2.0.1");
    for (source, repository) in [
        (
            pinned(Source::packages(["mesos"]).repository(apt)),
            "apt-repository[mirror]",
        ),
        (
            pinned(Source::packages(["mesos"]).repository(yum)),
            "yum-repository[mirror]",
        ),
    ] {
        let cluster = cluster(&Mesos::new(V1_11, MesosLayout::mesosphere().source(source)))
            .build()
            .unwrap();
        let compiled = cluster.compile().unwrap();
        let entries = &compiled.host("a1").unwrap().catalog.entries;
        let mesos = entries
            .iter()
            .find(|entry| entry.id.to_string() == "package[mesos]")
            .unwrap();
        assert!(
            mesos.after.iter().any(|edge| edge.on.to_string() == repository),
            "{:?}",
            mesos.after
        );
        let package = compiled.host("a1").unwrap().catalog.get::<Package>("mesos").unwrap();
        assert_eq!(package.version(), Some("1.11.0-2.0.1"));
    }
}

#[test]
fn control_host_knows_only_its_own_cluster() {
    let lists = |version| {
        let mesos = Mesos::new(version, MesosLayout::mesosphere());
        let other = mesos.clone().path("/other");
        let cluster = cluster(&mesos)
            .hosts(host("stranger").addr("198.18.0.30").role(other.agent()))
            .hosts(host("frontend").addr("198.18.0.40").role(mesos.control()))
            .build()
            .unwrap();
        render_files(&cluster, "frontend")
    };
    let masters = "198.18.0.1\n198.18.0.2\n198.18.0.3\n";
    let agents = "198.18.0.11\n198.18.0.12\n";
    assert_eq!(
        lists(V0_22),
        format!("== /usr/etc/mesos/masters\n{masters}== /usr/etc/mesos/slaves\n{agents}")
    );
    assert_eq!(
        lists(V1_11),
        format!("== /usr/etc/mesos/agents\n{agents}== /usr/etc/mesos/masters\n{masters}")
    );
    assert!(lists(Version::new(0, 20, 1)).starts_with("== /usr/local/var/mesos/deploy/masters\n"));
}

/// The authors of a published Photon OS cluster found that Docker 1.8.1 fails with Mesos 0.22.1 and works with Mesos
/// 0.23.0.
#[test]
fn incompatible_docker_version_is_reported() {
    let photon = |mesos: Version| {
        let mesos =
            Mesos::new(mesos, MesosLayout::command_line()).zookeeper("zk://198.18.0.9:2181/mesos".parse().unwrap());
        let cluster = Cluster::new("photon")
            .role(Docker::new(Version::new(1, 8, 1), Source::present()))
            .role(mesos.agent().flag(agent::CONTAINERIZERS, ["docker", "mesos"]))
            .hosts(host("a").addr("198.18.0.1"))
            .build()
            .unwrap();
        let compiled = cluster.compile().unwrap();
        let errors = mesos_iac::lint::check(&cluster, &compiled).errors().to_string();
        errors.contains("[docker-version] a: Mesos")
    };
    assert!(photon(Version::new(0, 22, 1)));
    assert!(!photon(Version::new(0, 23, 0)));
}

#[test]
fn mesos_roles_are_idempotent() {
    mesos_iac::assert_idempotent!(cluster(&Mesos::new(V0_22, MesosLayout::mesosphere())).build());
    mesos_iac::assert_idempotent!(cluster(&Mesos::new(V1_11, MesosLayout::environment_file())).build());
}
