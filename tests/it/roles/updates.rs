//! Tests rolling updates of the roles on fake hosts. Real daemons and failed drains are tested in `tests/hosts`.

use super::compile_errors;
use base64::Engine as _;
use mesos_iac::converge::Event;
use mesos_iac::prelude::*;
use mesos_iac::roles::chronos::Chronos;
use mesos_iac::roles::docker::Docker;
use mesos_iac::roles::flags::{Flags, chronos};
use mesos_iac::roles::haproxy::HaProxy;
use mesos_iac::roles::mesos::{Credential, Credentials, Mesos, MesosAgent, MesosLayout, MesosMaster, Tls};
use mesos_iac::roles::zookeeper::{ZooKeeper, ZooKeeperHost};
use mesos_iac::roles::{Source, Version, lints};
use mesos_iac::system::FakeSystem;
use mesos_iac::testing::{FakeCluster, FakeRun};
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpListener;
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// Returns a cluster with agents, masters and ZooKeeper servers, declared in the reverse of their update order.
/// Changing `edition` changes the configuration of every role.
fn cluster_definition(edition: u32, agent: fn(MesosAgent) -> MesosAgent) -> ClusterBuilder {
    let mesos = Mesos::new(Version::new(1, 11, 0), MesosLayout::mesosphere()).open_files(20_000 + edition);
    let group = |name: &str, network: u8, count: u8| {
        hosts(&format!("{name}[1-{count}]")).addrs((1..=count).map(|number| format!("10.0.{network}.{number}")))
    };
    let zookeeper = ZooKeeper::new().setting("globalOutstandingLimit", (500 + edition).to_string());
    Cluster::new("updates")
        .hosts(group("a", 1, 4).role(agent(mesos.agent())))
        .hosts(group("m", 2, 3).role(mesos.master()))
        .hosts(group("z", 3, 3).set_each(ZooKeeperHost::ID, [1, 2, 3]).role(zookeeper))
}

/// Returns a fake cluster that is ready for an update: its hosts run `edition` 1 of the configuration, but its
/// definition is at `edition` 2.
fn outdated_cluster() -> FakeCluster {
    let cluster = |edition| {
        cluster_definition(edition, |agent| agent.max_unavailable(MaxUnavailable::Percent(50)))
            .build()
            .unwrap()
    };
    let mut fake = FakeCluster::new(&cluster(1)).unwrap();
    let installation = fake.apply();
    assert_eq!(
        (installation.failures(), format_batches(&installation)),
        (vec![], String::new())
    );
    fake.redefine(&cluster(2)).unwrap();
    fake
}

/// Returns the updated hosts in update order, each as `HOST:BATCH`, separated by spaces.
fn format_batches(run: &FakeRun) -> String {
    let turns = run.events().iter().filter_map(|(host, event)| match event {
        Event::TurnStarted(turn) => Some(format!("{host}:{}", turn.batch)),
        _ => None,
    });
    turns.collect::<Vec<_>>().join(" ")
}

#[test]
fn agents_are_updated_last() {
    let run = outdated_cluster().apply();
    assert_eq!(run.failures(), [""; 0]);
    assert_eq!(
        format_batches(&run),
        "z1:1 z2:2 z3:3 m1:1 m2:2 m3:3 a1:1 a2:1 a3:2 a4:2"
    );
}

#[test]
fn risk_to_quorum_stops_updates_of_later_roles() {
    for (lost, expected) in [("z3", ""), ("m3", "z1:1 z2:2 z3:3")] {
        let run = outdated_cluster().disconnect(lost).allow_down(1).apply();
        assert_eq!(format_batches(&run), expected);
    }
}

#[test]
fn invalid_update_settings_are_rejected() {
    let assert_rejected = |agent: fn(MesosAgent) -> MesosAgent, text: &str| {
        let problems = compile_errors(&cluster_definition(1, agent));
        assert!(problems.contains(text), "{problems}");
    };
    assert_rejected(
        |agent| agent.drain_grace_period(Duration::MAX),
        "invalid drain grace period",
    );
    assert_rejected(|agent| agent.master_port(0), "invalid master port 0");
    assert_rejected(|agent| agent.max_unavailable(MaxUnavailable::Count(0)), "invalid");
}

fn login() -> Credential {
    Credential::new("operator", Secret::from_env("MESOS_LOGIN")).unwrap()
}

fn logins() -> Credentials {
    Credentials::new().with(login()).unwrap()
}

/// Returns whether a rolling update would drain the agent, and the text of the `UNDRAINED_AGENT` warning, if any.
fn drain_decision_and_warning(agent: MesosAgent, master: MesosMaster) -> (bool, String) {
    let master = host("m").addr("10.0.0.2").role(master);
    let cluster = Cluster::new("updates")
        .hosts(host("a").addr("10.0.0.1").role(agent))
        .hosts(master.set(ZooKeeperHost::ID, 1).role(ZooKeeper::new()));
    let cluster = cluster.build().unwrap();
    let compiled = cluster.compile().unwrap();
    let findings = mesos_iac::lint::check(&cluster, &compiled).found.into_iter();
    let warnings = findings.filter(|finding| finding.lint == &lints::UNDRAINED_AGENT);
    (
        format!("{compiled:?}").contains("AwaitTasks"),
        warnings.map(|finding| finding.problem.to_string()).collect(),
    )
}

#[track_caller]
fn assert_drained(agent: MesosAgent, master: MesosMaster) {
    assert_eq!(drain_decision_and_warning(agent, master), (true, String::new()));
}

/// Asserts that a rolling update would not drain the agent, that the warning contains both texts, and that
/// `.without_drain()` silences the warning.
#[track_caller]
fn assert_undrained_with_warning(agent: MesosAgent, master: MesosMaster, texts: [&str; 2]) {
    let (is_drained, warning) = drain_decision_and_warning(agent.clone(), master.clone());
    assert!(
        !is_drained && texts.iter().all(|text| warning.contains(text)),
        "{warning}"
    );
    assert_eq!(
        drain_decision_and_warning(agent.without_drain(), master),
        (false, String::new())
    );
}

#[test]
fn check_warns_if_login_for_drain_is_missing() {
    for (version, flag) in [
        (Version::new(1, 11, 0), "authenticate_http_readonly"),
        (Version::new(1, 11, 0), "authenticate_http_readwrite"),
        (Version::new(0, 28, 2), "authenticate_http"),
    ] {
        let mesos = Mesos::new(version, MesosLayout::mesosphere());
        let master = |value| {
            mesos
                .master()
                .credentials(logins())
                .flags(Flags::new().set_text(flag, value))
        };
        assert_drained(mesos.agent(), master("false"));
        assert_drained(mesos.clone().http_login(login()).agent(), master("true"));
        assert_undrained_with_warning(
            mesos.agent(),
            master("true"),
            ["a master requires a login", "http_login"],
        );
    }
    let mesos = Mesos::new(Version::new(1, 11, 0), MesosLayout::mesosphere());
    let flags = Flags::new().set_text("authenticate_http_readonly", "true");
    let texts = ["the agent requires a login", "http_login"];
    assert_undrained_with_warning(
        mesos.agent().http_credentials(logins()).flags(flags),
        mesos.master(),
        texts,
    );
}

#[test]
fn check_warns_if_drain_requires_tls() {
    let path = |name| AbsPath::new(format!("/etc/ssl/{name}")).unwrap();
    let mesos = |version, allows_plain| {
        let tls = Tls::new(path("cert.pem"), path("key.pem")).support_downgrade(allows_plain);
        Mesos::new(version, MesosLayout::mesosphere()).tls(tls)
    };
    let [lenient, strict] = [true, false].map(|allows_plain| mesos(Version::new(1, 11, 0), allows_plain));
    assert_drained(lenient.agent(), lenient.master());
    for (agent, master, problem) in [
        (&strict, &strict, "a master accepts only TLS"),
        (&lenient, &strict, "a master accepts only TLS"),
        (&strict, &lenient, "the agent accepts only TLS"),
    ] {
        assert_undrained_with_warning(agent.agent(), master.master(), [problem, "support_downgrade"]);
    }
    // Mesos 0.24 cannot drain agents at all, so there must be no warning about TLS.
    let old = mesos(Version::new(0, 24, 1), false);
    assert_eq!(
        drain_decision_and_warning(old.agent(), old.master()),
        (false, String::new())
    );
}

/// Answers the HTTP requests to `listener` in a background thread. `respond` receives the head and body of a request,
/// and returns the status and body of the response, or the target of a redirect.
fn serve(listener: TcpListener, respond: impl Fn(&str, &str) -> (u16, String) + Send + 'static) {
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let mut reader = BufReader::new(&stream);
            let lines = reader.by_ref().lines().map_while(Result::ok);
            let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
            // Skip connections that send no request. They only test whether the port is open.
            if head.is_empty() {
                continue;
            }
            let length = head.iter().find_map(|line| line.strip_prefix("Content-Length: "));
            let mut body = String::new();
            let length = length.map_or(0, |length| length.parse().unwrap());
            reader.take(length).read_to_string(&mut body).unwrap();
            let (status, text) = respond(&head.join("\n"), &body);
            match status {
                307 => write!(&stream, "HTTP/1.0 307 X\r\nLocation: {text}\r\n\r\n").unwrap(),
                _ => write!(&stream, "HTTP/1.0 {status} X\r\n\r\n{text}").unwrap(),
            }
        }
    });
}

fn listen() -> (TcpListener, u16) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    (listener, port)
}

/// Returns the settings of a Mesos cluster whose masters are not part of the definition.
fn mesos_with_external_masters() -> Mesos {
    let zookeeper = "zk://10.0.3.1:2181/mesos".parse().unwrap();
    Mesos::new(Version::new(1, 11, 0), MesosLayout::mesosphere()).zookeeper(zookeeper)
}

#[test]
fn chronos_leader_is_updated_last() {
    let (listener, port) = listen();
    serve(listener, move |head, _| match head.split(' ').nth(1) {
        Some("/ping") => (200, "pong".to_owned()),
        Some("/v1/scheduler/leader") => (200, format!(r#"{{"leader":"10.0.4.1:{port}"}}"#)),
        _ => (404, String::new()),
    });
    let cluster = |edition: &str| {
        let chronos = Chronos::new(Version::new(3, 0, 2), &mesos_with_external_masters()).port(port);
        let members = hosts("c[1-3]").addrs(["10.0.4.1", "10.0.4.2", "10.0.4.3"]);
        let cluster = Cluster::new("updates").hosts(members.role(chronos.flag(chronos::MESOS_ROLE, edition)));
        cluster.build().unwrap()
    };
    let mut fake = FakeCluster::new(&cluster("old")).unwrap();
    assert_eq!(fake.apply().failures(), [""; 0]);
    fake.redefine(&cluster("new")).unwrap();
    let run = fake.prepare("*", FakeSystem::with_real_http).apply();
    assert_eq!((run.failures(), &*format_batches(&run)), (vec![], "c2:1 c3:2 c1:3"));
}

/// Mesos master whose health check times out after 1 ms, so that tests of failures finish quickly.
#[derive(Role, Clone)]
#[role(name = "impatient-master")]
struct MasterWithShortTimeout(MesosMaster);

impl Declares for MasterWithShortTimeout {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        self.0.expose(cx)
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        self.0.declare(cx)
    }

    fn rolling_update(&self, cx: &Cx<'_>) -> Result<Option<RollingUpdate>> {
        let update = self.0.rolling_update(cx)?;
        Ok(update.map(|update| update.timeout(Duration::from_millis(1))))
    }
}

/// Starts a fake HTTP API of a Mesos master, and returns its address and port. Pass 503 as `leader_status` to simulate
/// a master that knows no leader. A master without another `leader` is elected.
fn serve_master(
    number: u8,
    leader: Option<(String, u16)>,
    (recovered, ensemble_size, leader_status): (u8, u8, u16),
) -> (String, u16) {
    let address = format!("127.0.0.{number}");
    let listener = TcpListener::bind((address.as_str(), 0)).unwrap();
    let port = listener.local_addr().unwrap().port();
    let metrics = serde_json::json!({
        "registrar/log/recovered": recovered, "registrar/log/ensemble_size": ensemble_size,
        "master/elected": u8::from(leader.is_none()),
    });
    let (leader_host, leader_port) = leader.unwrap_or_else(|| (address.clone(), port));
    serve(listener, move |head, _| match head.split(' ').nth(1) {
        Some("/metrics/snapshot") => (200, metrics.to_string()),
        Some("/master/redirect") if leader_status == 200 => (307, format!("//{leader_host}:{leader_port}")),
        _ => (leader_status, String::new()),
    });
    (address, port)
}

#[test]
fn master_outside_the_quorum_fails_health_check() {
    const HEALTHY_MASTER_STATE: (u8, u8, u16) = (1, 3, 200);
    let update = |first| {
        let leader = serve_master(2, None, HEALTHY_MASTER_STATE);
        let apis = [
            serve_master(1, Some(leader.clone()), first),
            leader.clone(),
            serve_master(3, Some(leader), HEALTHY_MASTER_STATE),
        ];
        let cluster = |open_files| {
            // With an explicit quorum, the health check does not query the other masters to find the leader. Instead,
            // it asks the updated master whether it knows of a leader. The case with status 503 below relies on that
            // request.
            let flags = Flags::new().set_text("quorum", "2");
            let master = mesos_with_external_masters()
                .open_files(open_files)
                .master()
                .flags(flags);
            let mut cluster = Cluster::new("updates");
            for (name, (address, port)) in ["m1", "m2", "m3"].into_iter().zip(&apis) {
                let role = MasterWithShortTimeout(master.clone().port(*port));
                cluster = cluster.hosts(host(name).addr(address.as_str()).role(role));
            }
            cluster.build().unwrap()
        };
        let mut fake = FakeCluster::new(&cluster(20_000)).unwrap();
        assert_eq!(fake.apply().failures(), [""; 0]);
        fake.redefine(&cluster(30_000)).unwrap();
        let run = fake.prepare("*", FakeSystem::with_real_http).apply();
        (format_batches(&run), run.failures().concat())
    };
    assert_eq!(
        update(HEALTHY_MASTER_STATE),
        ("m1:1 m3:2 m2:3".to_owned(), String::new())
    );
    for (first, reason) in [
        ((0, 3, 200), "registrar/log/recovered is 0, expected at least 1"),
        ((1, 1, 200), "registrar/log/ensemble_size is 1, expected at least 2"),
        ((1, 3, 503), "the number of leading masters is 0, expected 1"),
    ] {
        let (batches, failure) = update(first);
        assert_eq!(batches, "m1:1", "{failure}");
        assert!(
            failure.starts_with("m1: update of ") && failure.ends_with(reason),
            "{failure}"
        );
    }
}

/// Applies `editions[0]` to fake hosts, and then `editions[1]`. Returns a `HOST:BATCH` entry for each host that the
/// second run updated, in update order.
fn update_and_format_batches(editions: [Hosts; 2]) -> String {
    let [old, new] = editions.map(|hosts| Cluster::new("updates").hosts(hosts).build().unwrap());
    let mut fake = FakeCluster::new(&old).unwrap();
    assert_eq!(fake.apply().failures(), [""; 0]);
    let run = fake.redefine(&new).unwrap().apply();
    assert_eq!(run.failures(), [""; 0]);
    format_batches(&run)
}

#[test]
fn haproxy_updates_one_host_at_a_time() {
    let proxies = |marathon| hosts("p[1-3]").role(HaProxy::new().marathons([marathon]));
    let editions = ["10.0.0.1:8080", "10.0.0.2:8080"].map(proxies);
    assert_eq!(update_and_format_batches(editions), "p1:1 p2:2 p3:3");
}

#[test]
fn docker_updates_a_tenth_of_its_hosts_at_a_time() {
    let docker = Docker::new(Version::new(20, 10, 24), Source::packages(["docker.io"]));
    let editions = ["10.0.0.1", "10.0.0.2"].map(|dns| hosts("d[10-29]").role(docker.clone().option("dns", vec![dns])));
    let expected: Vec<String> = (10..30).map(|host| format!("d{host}:{}", host / 2 - 4)).collect();
    assert_eq!(update_and_format_batches(editions), expected.join(" "));
}

/// Starts a fake server that acts as both a Mesos agent and its master. The server rejects requests that lack the
/// password. Returns the server's port, and a log of the drain calls and rejected requests.
fn serve_mesos(password: &str) -> (u16, Arc<Mutex<Vec<&'static str>>>) {
    let ((listener, port), shared) = (listen(), Arc::<Mutex<Vec<_>>>::default());
    let login = base64::engine::general_purpose::STANDARD.encode(format!("operator:{password}"));
    let log = Arc::clone(&shared);
    serve(listener, move |head, body| {
        if head.starts_with("GET /master/redirect") {
            return (307, format!("//127.0.0.1:{port}"));
        }
        let mut log = log.lock().unwrap();
        if !head.contains(&format!("Authorization: Basic {login}")) {
            log.push("rejected");
            return (401, String::new());
        }
        let calls = ["DRAIN_AGENT", "REACTIVATE_AGENT"];
        log.extend(calls.into_iter().find(|call| body.contains(call)));
        let drain = (log.last() == Some(&"DRAIN_AGENT")).then_some("DRAINED");
        // Answer every endpoint with the same JSON object. It contains all fields needed for the health check and for
        // draining.
        let answer = serde_json::json!({
            "slave/registered": 1, "slaves": [{"id": "S0", "registered_time": 2, "drain_info": {"state": drain}}],
            "id": "S0", "pid": "slave(1)@127.0.0.1:1", "hostname": "a", "master_hostname": "127.0.0.1",
            "capabilities": ["AGENT_DRAINING"], "frameworks": [], "start_time": 1,
        });
        (200, answer.to_string())
    });
    (port, shared)
}

#[test]
fn login_is_sent_for_health_check_and_drain() {
    let (port, log) = serve_mesos("hunter2");
    let cluster = |open_files| {
        let mesos = mesos_with_external_masters().http_login(login()).open_files(open_files);
        let agent = host("a")
            .addr("127.0.0.1")
            .role(mesos.agent().port(port).master_port(port));
        Cluster::new("updates").hosts(agent).build().unwrap()
    };
    let mut fake = FakeCluster::new(&cluster(20_000)).unwrap();
    assert_eq!(fake.apply().failures(), [""; 0]);
    fake.redefine(&cluster(30_000)).unwrap();
    let secret = Secret::<String>::from_env("MESOS_LOGIN");
    fake.prepare("a", |system| {
        system.with_real_http().with_secret(secret.source().clone(), "hunter2")
    });
    let run = fake.apply();
    assert_eq!((run.failures(), &*format_batches(&run)), (vec![], "a:1"));
    assert_eq!(*log.lock().unwrap(), ["DRAIN_AGENT", "REACTIVATE_AGENT"]);
    assert!(!format!("{run:?}").contains("hunter2"));
}

#[test]
fn update_fails_if_earlier_drain_cannot_be_ended() {
    let flags = Flags::new().set_text("authenticate_http_readonly", "true");
    let cluster = |open_files| {
        let agent = mesos_with_external_masters()
            .open_files(open_files)
            .agent()
            .http_credentials(logins())
            .flags(flags.clone());
        let cluster = Cluster::new("updates").hosts(host("a").addr("10.0.0.1").role(agent));
        cluster.build().unwrap()
    };
    let mut fake = FakeCluster::new(&cluster(20_000)).unwrap();
    assert_eq!(fake.apply().failures(), [""; 0]);
    let journal = AbsPath::new("/var/lib/mesos-iac-mesos-drain.json").unwrap();
    fake.prepare("a", |system| {
        system.with_file(&journal, r#"{"format":1,"agent_id":"S0"}"#)
    });
    let run = fake.redefine(&cluster(30_000)).unwrap().apply();
    assert!(run.failures().concat().contains("to end the drain yourself"), "{run:?}");
}

#[test]
fn agent_restarts_after_its_unit_changes() {
    for layout in [
        MesosLayout::mesosphere(),
        MesosLayout::apache_rpm(),
        MesosLayout::default_files(),
    ] {
        let mesos = Mesos::new(Version::new(1, 11, 0), layout).zookeeper("zk://10.0.3.1:2181/mesos".parse().unwrap());
        let cluster = |agent| {
            let cluster = Cluster::new("updates").hosts(host("a").addr("10.0.0.1").role(agent));
            cluster.build().unwrap()
        };
        let mut fake = FakeCluster::new(&cluster(mesos.agent())).unwrap();
        assert_eq!(fake.apply().failures(), [""; 0]);
        let agent = mesos.agent().unit("Unit", "After", "docker.service");
        let run = fake.redefine(&cluster(agent)).unwrap().apply();
        let drop_in = fake
            .host("a")
            .system()
            .text("/etc/systemd/system/mesos-slave.service.d/settings.conf");
        assert_eq!(drop_in.unwrap(), "[Unit]\nAfter=docker.service\n");
        assert_eq!(run.changes().last().unwrap(), "a: restart of service[mesos-slave]");
    }
}

#[test]
fn new_master_starts_after_the_others() {
    let cluster = |count: u8| {
        let master = mesos_with_external_masters().master().changing_from(3);
        // The new host comes first in the order of names.
        let masters = (5 - count..5).map(|number| host(&format!("m{number}")).addr(format!("10.0.0.{number}")));
        let add = |cluster: ClusterBuilder, host: Hosts| cluster.hosts(host.role(master.clone()));
        masters.fold(Cluster::new("updates"), add).build().unwrap()
    };
    let mut fake = FakeCluster::new(&cluster(3)).unwrap();
    assert_eq!(fake.apply().failures(), [""; 0]);
    let run = fake.redefine(&cluster(4)).unwrap().apply();
    assert_eq!(
        (run.failures(), &*format_batches(&run)),
        (vec![], "m2:1 m3:2 m4:3 m1:4")
    );
}

#[test]
fn changed_credentials_restart_their_daemon() {
    let cluster = |principal: &str| {
        let login = Credential::new(principal, Secret::from_env("MESOS_LOGIN")).unwrap();
        let mesos = mesos_with_external_masters();
        let master = mesos
            .master()
            .credentials(Credentials::new().with(login.clone()).unwrap());
        let cluster = Cluster::new("updates")
            .hosts(host("a").addr("10.0.0.1").role(mesos.agent().credential(login)))
            .hosts(host("m").addr("10.0.0.2").role(master));
        cluster.build().unwrap()
    };
    let mut fake = FakeCluster::new(&cluster("old")).unwrap();
    let secret = Secret::<String>::from_env("MESOS_LOGIN");
    fake.prepare("*", |system| system.with_secret(secret.source().clone(), "hunter2"));
    assert_eq!(fake.apply().failures(), [""; 0]);
    let changes = fake.redefine(&cluster("new")).unwrap().apply().changes();
    for restart in [
        "a: restart of service[mesos-slave]",
        "m: restart of service[mesos-master]",
    ] {
        assert!(changes.iter().any(|change| change == restart), "{changes:?}");
    }
}
