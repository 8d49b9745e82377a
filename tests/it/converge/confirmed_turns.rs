//! Tests the new login during a rolling update. Hosts are updated in turns. After a host's turn, the program must
//! confirm the changes by opening a new connection to that host. The agents run on fake machines behind a fake `ssh`
//! program.

use crate::cli::progress::parse_json_lines;
use crate::support::{Lab, ProgramOutput, write_program};
use mesos_iac::agent::{Machinery, serve};
use mesos_iac::converge::{ConvergeOptions, converge};
use mesos_iac::prelude::*;
use mesos_iac::state::{HostIdentity, Store, Takeover, UndoLog, UndoStep};
use mesos_iac::system::FakeSystem;
use mesos_iac::{Facts, SecretSource, SecretText, SystemError};
use std::collections::{BTreeMap, BTreeSet};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

const HOSTS: [&str; 5] = ["lb", "app-1", "app-2", "app-3", "app-4"];

/// Script that replaces `ssh`. A call that starts an agent is forwarded to a local port. Any other call is a connection
/// test. Each test appends a line to the file `armed`, listing all hosts with a pending revert. The first test of each
/// host also copies the state directories of all app hosts to `at-HOST`. The host `$LOCKED_OUT` fails the test until
/// the run has changed its `/etc/cache`.
const FAKE_SSH: &str = r#"#!/bin/bash -e
[[ " $* " != *" -G "* ]] || exec /usr/bin/ssh "$@"
[[ $* =~ -p\ ([0-9]+) ]]
port=${BASH_REMATCH[1]}
if [[ $* != *mesos-iac/agents* ]]; then
    host=$(grep -B2 "port = $port$" lab.toml | sed -n 's/^.host.\(.*\).$/\1/p')
    echo $(ls */undo/armed.json | cut -d/ -f1) >>armed
    mkdir at-$host 2>/dev/null && cp -r app-? at-$host 2>/dev/null || true
    [[ $host != "$LOCKED_OUT" ]] || grep -q /etc/cache $host/undo/log ||
        { echo 'ssh: connect to host port 22: Connection refused' >&2; exit 255; }
    exec echo mesos-iac login works
fi
exec 3<>/dev/tcp/127.0.0.1/$port
cat <&3 &
exec cat >&3
"#;

/// Fake machine with healthy services and an old release of the app. The field is the path of the machine's state
/// directory.
struct FakeMachine(PathBuf);

impl Machinery for FakeMachine {
    fn user_id(&self) -> u32 {
        0
    }

    fn facts(&self) -> Result<Facts, SystemError> {
        FakeSystem::new().facts()
    }

    fn system(&self, _: BTreeMap<SecretSource, SecretText>) -> Result<Box<dyn System>, SystemError> {
        let mut system = FakeSystem::new();
        let servers = HOSTS.map(|host| (host, "ready"));
        for (name, text) in [("works", "true"), ("motd", "hello\n")].into_iter().chain(servers) {
            system = system.with_file(&AbsPath::new(format!("/etc/{name}")).unwrap(), text);
        }
        system = system.with_file(&AbsPath::new("/etc/sshd_config.d/old").unwrap(), "");
        for unit in ["app.service", "cache.service", "ssh.service"] {
            system.control_unit(unit, UnitAction::Start)?;
        }
        if self.0.with_file_name("broken-disks").exists() {
            system = system.failing_to_sync();
        }
        Ok(Box::new(system))
    }

    fn state_directory(&self) -> Option<&Path> {
        Some(&self.0)
    }
}

/// Guard that stops the listener threads when it is dropped, even after a panic.
struct ListenerGuard<'l>(&'l [TcpListener], &'l AtomicBool);

impl Drop for ListenerGuard<'_> {
    fn drop(&mut self) {
        self.1.store(true, Ordering::SeqCst);
        for listener in self.0 {
            TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        }
    }
}

/// Runs `apply`. If `locked_out` names a host, that host fails its connection tests until the run has changed
/// its `/etc/cache`.
fn run_apply_with_fake_ssh(lab: &Lab, options: &[&str], locked_out: Option<&str>) -> ProgramOutput {
    let listeners = HOSTS.map(|_| TcpListener::bind("127.0.0.1:0").unwrap());
    let ports = listeners.iter().map(|listener| listener.local_addr().unwrap().port());
    let ports: BTreeMap<&str, u16> = HOSTS.into_iter().zip(ports).collect();
    let table = |(host, port)| format!("[host.{host}]\nconnect = '127.0.0.1'\nport = {port}\n");
    std::fs::write(lab.path("lab.toml"), ports.iter().map(table).collect::<String>()).unwrap();
    write_program(&lab.path("ssh"), FAKE_SSH.as_bytes());
    let is_over = &AtomicBool::new(false);
    std::thread::scope(|scope| {
        let _listeners = ListenerGuard(&listeners, is_over);
        for (host, listener) in HOSTS.into_iter().zip(&listeners) {
            let machine = FakeMachine(lab.path(host));
            scope.spawn(move || {
                for stream in listener.incoming().take_while(|_| !is_over.load(Ordering::SeqCst)) {
                    let stream = stream.unwrap();
                    serve(stream.try_clone().unwrap(), stream.try_clone().unwrap(), &machine);
                    stream.shutdown(Shutdown::Write).ok();
                }
            });
        }
        let apply = ["apply", "--transport=openssh", "--inputs=lab.toml", "--limit=lb,app-*"];
        lab.run_with(&[&apply, options].concat(), |command| {
            command
                .env("PATH", format!("{}:/usr/bin:/bin", lab.directory.path().display()))
                .env("LOCKED_OUT", locked_out.unwrap_or_default());
        })
    })
}

/// Describes a host's pending revert: the paths to restore and the services to restart. Returns `None` if no revert is
/// pending.
fn pending_revert(lab: &Lab, host: &str) -> Option<String> {
    UndoLog::of(&lab.path(host)).armed().unwrap()?;
    let log = lab.read(&format!("{host}/undo/log"));
    let records = log
        .lines()
        .map(|line| serde_json::from_str::<serde_json::Value>(line).unwrap());
    let changes = records.filter(|record| record["is_unconfirmed"] == true && record["action"] != "Start");
    let steps = changes.flat_map(|record| serde_json::from_value::<Vec<UndoStep>>(record["steps"].clone()).unwrap());
    let objects = steps.filter_map(|step| match step {
        UndoStep::Path { path, .. } => Some(path.to_string()),
        UndoStep::Refresh { target, .. } => Some(target.id().unwrap().to_string()),
        _ => None,
    });
    let objects: BTreeSet<String> = objects.collect();
    Some(Vec::from_iter(objects).join(" "))
}

/// Summarizes the JSON output for a host, with one word per event. `armed` means that the host prepared a revert.
/// `turn:true` means that a turn was confirmed. `turn:false` means the same, except that some changes can still be
/// reverted. `host` means that the host's whole run was confirmed.
fn confirmation_events(ran: &ProgramOutput, host: &str) -> String {
    let of_host = parse_json_lines(ran)
        .into_iter()
        .filter(|object| object["host"] == host);
    let words = of_host.filter_map(|object| match object["type"].as_str().unwrap() {
        "turn_confirmed" => Some(format!("turn:{}", object["is_complete"])),
        "host_confirmed" => Some("host".to_owned()),
        _ => object["event"].get("Armed").map(|_| "armed".to_owned()),
    });
    words.collect::<Vec<_>>().join(" ")
}

#[test]
fn each_turn_ends_with_a_login() {
    let lab = Lab::of_cluster("coordinated");
    run_apply_with_fake_ssh(&lab, &[], None).expect(0);
    assert_eq!(lab.read("armed"), "\n".repeat(4), "four logins, and no host is armed");
    for (host, later) in [("app-1", "app-2"), ("app-2", "app-4")] {
        let has_open_turn = |name| lab.exists(&format!("at-{host}/{name}/undo/log"));
        assert!(has_open_turn(host) && !has_open_turn(later), "{host}");
    }
}

#[test]
fn lockout_reverts_only_the_unreachable_host() {
    let lab = Lab::of_cluster("coordinated");
    let ran = run_apply_with_fake_ssh(&lab, &["--confirm=5s"], Some("app-4")).expect(4);
    let reverts: Vec<&str> = ran.stdout.lines().filter(|line| line.contains("  revert  ")).collect();
    assert!(reverts.iter().all(|line| line.starts_with("app-4")), "{ran}");
    assert!(reverts[0].ends_with("restored /etc/release"), "{ran}");
}

#[test]
fn revert_covers_only_unconfirmed_changes() {
    let lab = Lab::of_cluster("coordinated");
    run_apply_with_fake_ssh(&lab, &["--confirm=60s", "--set=has_neighbors=true"], None).expect(0);
    // The hosts take turns to update the role `app`. During the turn of `app-4`, the fake `ssh` copied the state of
    // every app host to the directory `at-app-4`. The turn of `app-1` was already confirmed by then, so only `app-4`
    // would still revert its changes to the app.
    let seen = |host: &str| pending_revert(&lab, &format!("at-app-4/{host}")).unwrap();
    assert_eq!(seen("app-1"), "/etc/sshd_config");
    assert_eq!(
        seen("app-4"),
        "/etc/certificate /etc/release /etc/sshd_config service[app]"
    );
    // During the turn of `app-1`, the certificate on `app-4` must still be unchanged. Changing it restarts the app, so
    // the change has to wait for the turn of `app-4`.
    assert_eq!(pending_revert(&lab, "at-app-1/app-4").unwrap(), "/etc/sshd_config");
    assert_eq!(HOSTS.map(|host| pending_revert(&lab, host)), [const { None }; 5]);
}

#[derive(Role, Clone)]
#[role(name = "certified-app")]
struct CertifiedApp;

impl Declares for CertifiedApp {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let certificate = cx.add(file("/etc/certificate").content("new"));
        cx.add(service("app").running().restart_on(certificate));
        Ok(())
    }
}

#[test]
fn untested_changes_stay_revertible_after_a_turn() {
    let lab = Lab::of_cluster("coordinated");
    let settings = ["--set=has_neighbors=true", "--set=has_ssh_extras=true"];
    let ran = run_apply_with_fake_ssh(
        &lab,
        &[&["--confirm=60s", "--format=json"], &settings[..]].concat(),
        None,
    )
    .expect(0);
    assert_eq!(confirmation_events(&ran, "app-1"), "armed turn:false turn:true host");
    assert_eq!(
        pending_revert(&lab, "at-app-4/app-1").unwrap(),
        "/etc/certificate /etc/sshd_config /etc/sshd_config.d /etc/sshd_config.d/old"
    );
    // A revert removes `/etc/certificate`, which the running app has already read. So its restart must be pending.
    let identity = HostIdentity {
        cluster: "shop".to_owned(),
        host: "app-1".parse().unwrap(),
        machine: None,
    };
    let mut store = Store::open(&lab.path("at-app-4/app-1"), &identity, &Takeover::default(), "anna").unwrap();
    let is_pending = |store: &Store| store.ledger().owed.contains_key(&"service[app]".parse().unwrap());
    assert!(!is_pending(&store));
    let stopped = ConvergeOptions::default();
    stopped.control.stop();
    let app = Cluster::new("x")
        .hosts(host("a").role(CertifiedApp))
        .build()
        .unwrap()
        .compile()
        .unwrap();
    converge(
        &app.hosts[0].catalog,
        &FakeSystem::new(),
        &mut store,
        &stopped,
        &mut drop,
    );
    assert!(is_pending(&store));
}

#[test]
fn failed_login_leaves_no_host_armed() {
    let lab = Lab::of_cluster("coordinated");
    let options = [
        "--confirm=5s",
        "--format=json",
        "--max-failures=1",
        "--set=has_neighbors=true",
    ];
    let ran = run_apply_with_fake_ssh(&lab, &options, Some("app-4")).expect(4);
    assert!(ran.stdout.contains("a new login fails after the changes"), "{ran}");
    assert_eq!(HOSTS.map(|host| pending_revert(&lab, host)), [const { None }; 5]);
}

#[test]
fn turn_is_not_confirmed_if_disk_flush_fails() {
    let lab = Lab::of_cluster("coordinated");
    std::fs::write(lab.path("broken-disks"), "").unwrap();
    let ran = run_apply_with_fake_ssh(&lab, &["--set=has_neighbors=true", "--format=json"], None).expect(4);
    assert!(!ran.stdout.contains("turn_confirmed"), "{ran}");
    assert!(ran.stdout.contains(r#"{"Failed":"cannot flush the disk"#), "{ran}");
}

#[test]
fn reverted_turn_is_confirmed_before_its_drain_ends() {
    let lab = Lab::of_cluster("coordinated");
    let options = [
        "--confirm=60s",
        "--set=release=broken",
        "--set=has_neighbors=true",
        "--format=json",
    ];
    let ran = run_apply_with_fake_ssh(&lab, &options, None).expect(4);
    let position = |text| ran.stdout.find(text).unwrap();
    assert!(position("turn_confirmed") < position("DrainFinished"), "{ran}");
    assert_eq!(HOSTS.map(|host| pending_revert(&lab, host)), [const { None }; 5]);
}

#[test]
fn reverted_host_stays_drained_if_it_is_unconfirmed() {
    let lab = Lab::of_cluster("coordinated");
    let ran = run_apply_with_fake_ssh(&lab, &["--confirm=5s"], Some("app-1")).expect(4);
    for text in ["restored /etc/release", "app-1: still drained by lb"] {
        assert!(ran.stdout.contains(text), "{ran}");
    }
}
