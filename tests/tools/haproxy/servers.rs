//! Tests the failure cases of the `haproxy_server` resource. `tests/hosts/rolling` covers reloading and draining
//! under load.

use super::HaproxyProcess;
use mesos_iac::kinds::{HaProxyServer, HaProxyServerBuilder, haproxy_server};
use mesos_iac::prelude::*;
use mesos_iac::system::FakeSystem;
use std::os::unix::net::{UnixListener, UnixStream};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use tempfile::TempDir;

const SHORT_TIMEOUT: Duration = Duration::from_millis(1);

#[derive(Role, Clone)]
#[role(name = "one-server")]
struct SingleServerRole(HaProxyServerBuilder);

impl Declares for SingleServerRole {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        cx.add(self.0.clone());
        Ok(())
    }
}

fn build_server(server: HaProxyServerBuilder) -> Result<HaProxyServer, String> {
    let cluster = Cluster::new("x")
        .hosts(host("a").role(SingleServerRole(server)))
        .build()
        .unwrap();
    let compiled = cluster.compile().map_err(|error| error.to_string())?;
    let mut servers = compiled.hosts[0].catalog.all::<HaProxyServer>();
    Ok(servers.next().unwrap().1.clone())
}

/// A running HAProxy with the servers `app/a` and `broken/a`. All its sockets are in one directory.
struct Balancer {
    _process: HaproxyProcess,
    directory: TempDir,
}

impl Balancer {
    fn start() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().display();
        let config = format!(
            "global\nmaxconn 10\nstats socket {path}/stats level admin\n\
             defaults\ntimeout connect 1m\ntimeout client 5m\ntimeout server 5m\n\
             listen app\nbind {path}/front\nserver a {path}/app\n\
             backend broken\nserver a {path}/missing check\n"
        );
        std::fs::write(format!("{path}/config"), config).unwrap();
        let mut command = Command::new("/usr/sbin/haproxy");
        command.args(["-W", "-S", &format!("{path}/master"), "-f", &format!("{path}/config")]);
        let balancer = Self {
            _process: HaproxyProcess(command.stderr(Stdio::null()).spawn().unwrap()),
            directory,
        };
        let started = Instant::now();
        while let Err(error) = apply(balancer.server("app", "a")) {
            assert!(started.elapsed() < Duration::from_secs(60), "{error}");
            std::thread::sleep(Duration::from_millis(20));
        }
        balancer
    }

    fn path(&self, name: &str) -> String {
        format!("{}/{name}", self.directory.path().display())
    }

    fn server(&self, backend: &str, name: &str) -> HaProxyServerBuilder {
        haproxy_server(backend, name).master_socket(self.path("master"))
    }
}

/// Checks the resource and applies it if needed. Returns whether it needed a change.
fn apply(server: HaProxyServerBuilder) -> Result<bool, String> {
    let server = build_server(server)?;
    let system = FakeSystem::new()
        .with_real_http()
        .with_file(&AbsPath::new("/notes").unwrap(), "not a state file\n");
    let changed = server.check(&system).and_then(|check| match check {
        Check::NoChange => Ok(false),
        Check::Change(diff) => server.apply(&system, &diff).map(|()| true),
    });
    changed.map_err(|error| error.to_string())
}

#[track_caller]
fn assert_fails(server: HaProxyServerBuilder, text: &str) {
    let error = apply(server).unwrap_err();
    assert!(error.contains(text), "{error}");
}

#[test]
fn drain_times_out_while_a_session_is_open() {
    let balancer = Balancer::start();
    let server = || balancer.server("app", "a");
    let app = UnixListener::bind(balancer.path("app")).unwrap();
    let session = (
        UnixStream::connect(balancer.path("front")).unwrap(),
        app.accept().unwrap(),
    );
    assert_fails(server().drained().timeout(SHORT_TIMEOUT), "open sessions: 1");
    drop(session);
    for state in [server().drained(), server().ready()] {
        assert_eq!([apply(state.clone()), apply(state)], [Ok(true), Ok(false)]);
    }
}

#[test]
fn unhealthy_server_stays_drained() {
    let balancer = Balancer::start();
    let server = || balancer.server("broken", "a");
    assert_eq!(apply(server().ready()), Ok(false));
    assert_eq!(apply(server().drained()), Ok(true));
    assert_fails(server().ready().timeout(SHORT_TIMEOUT), "stays drained");
    assert_eq!(apply(server().drained()), Ok(false));
}

#[test]
fn wrong_server_settings_are_explained() {
    let balancer = Balancer::start();
    let server = || balancer.server("app", "a");
    assert_fails(balancer.server("app", "a b"), "invalid name \"a b\"");
    assert_fails(balancer.server("app", "b"), "unknown server app/b");
    assert_fails(balancer.server("shop", "a"), "unknown server shop/a");
    assert_fails(server().timeout(Duration::ZERO), "invalid time limit");
    assert_fails(server().state_file("/notes"), "invalid state file");
    assert_fails(server().master_socket(balancer.path("missing")), "start HAProxy with");
    assert_fails(
        server().master_socket(balancer.path("stats")),
        "expected the master socket",
    );
}
