//! Checks that a real HAProxy accepts the configurations that the HAProxy role and the Marathon bridge generate.
//! Requires `haproxy` to be installed.

#[path = "../../it/bridge/marathon.rs"]
mod fake_marathon;
mod servers;

use mesos_iac::bridge::{
    self, BRIDGE_FORMAT, BridgeConfig, HaProxyVersion, HostNames, Rendered, Routing, Tasks, Timeout, parse_labels,
    parse_tasks, render,
};
use mesos_iac::prelude::*;
use mesos_iac::roles::haproxy::HaProxy;
use mesos_iac::system::FakeSystem;
use mesos_iac::words::CommandLine;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::io::{Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::{Child, Command, Output};
use std::time::{Duration, Instant};

/// HAProxy versions to test: each version that needs a different configuration, plus a few versions in between.
const VERSIONS: [&str; 8] = ["1.4", "1.5", "1.6", "1.7", "1.8", "2.0", "2.6", "3.0"];

/// Test cases. Each case has three parts: a description, Marathon's task list (text), and the apps with their labels
/// (JSON).
const TASK_LIST_CASES: [(&str, &str, &str); 5] = [
    ("nothing", "", "[]"),
    (
        "one app with ten tasks, and one without tasks",
        "nginx\t80\t10.0.0.1:31000\t10.0.0.2:31000\t10.0.0.3:31000\t10.0.0.4:31000\t10.0.0.5:31000\t10.0.0.6:31000\t\
         10.0.0.7:31000\t10.0.0.8:31000\t10.0.0.9:31000\t10.0.0.10:31000\t\nidle\t10001\t\nbatch\t \t10.0.0.1 \n",
        "[]",
    ),
    (
        "groups, two ports, labels, IPv6",
        "shop_web\t10000\t10.0.0.1:31000\nshop_web\t10001\t10.0.0.1:31001\nwww\t10002\t2001:db8::7:31003\t[2001:db8::8]:31003\n\
         www2\t10003\t127.0.0.1:31004\n",
        r#"[{"id":"/shop/web","labels":{"HAPROXY_0_VHOST":"a.example.org,b.example.org","HAPROXY_1_VHOST":"admin.example.org"}}]"#,
    ),
    (
        "names that contain HAProxy directives",
        "x server evil 10.6.6.6:1\t80\t10.0.0.1:1\nx\rdaemon\t81\t10.0.0.1:1\n${HOME}\t82\t10.0.0.1:1\n\
         good\t83\t10.0.0.1:1 check backup\t/run/x:1\t\"\\:1\t10.0.0.2:2\nnul\u{0}\t84\t10.0.0.1:1\n",
        r#"[{"id":"/good","labels":{"HAPROXY_0_VHOST":"a.org,x\nbackend evil,-i,# no,*"}}]"#,
    ),
    (
        "duplicate entries",
        "a\t10000\t10.0.0.1:1\t10.0.0.1:1\na\t10000\t10.0.0.1:1\nb\t10000\t10.0.0.2:2\n",
        r#"[{"id":"/a","labels":{"HAPROXY_0_VHOST":"a.org,a.org,A.ORG"}},{"id":"/b","labels":{"HAPROXY_0_VHOST":"a.org"}}]"#,
    ),
];

fn bridge_config(routing: Routing, version: &str) -> BridgeConfig {
    BridgeConfig {
        format: BRIDGE_FORMAT,
        marathons: vec!["10.0.0.1:8080".parse().unwrap()],
        credentials: BTreeMap::new(),
        routing,
        bind: "0.0.0.0".parse().unwrap(),
        haproxy: version.parse::<HaProxyVersion>().unwrap(),
        reserved_ports: BTreeSet::new(),
        output: AbsPath::new("/etc/haproxy/marathon/marathon.cfg").unwrap(),
        validate: CommandLine::new(["true", "{}"]).unwrap(),
        reload: CommandLine::new(["true"]).unwrap(),
        state: AbsPath::new("/nonexistent").unwrap(),
    }
}

fn routing_modes() -> [Routing; 2] {
    let domain = "example.com".to_owned();
    [Routing::Ports { lowest: 1 }, Routing::HostNames { domain, port: 80 }]
}

fn render_with_all_ports_free(config: &BridgeConfig, tasks: &Tasks, names: &HostNames) -> Rendered {
    render(config, tasks, names, &BTreeSet::new())
}

/// Returns the HAProxy configuration that the role writes. In place of each secret's value, the text names where the
/// secret comes from.
fn configuration_text(role: HaProxy) -> String {
    configuration_file(role).text().unwrap()
}

fn configuration_file(role: HaProxy) -> File {
    let role = role.marathons(["10.0.0.1:8080"]);
    let cluster = Cluster::new("x").hosts(host("a").role(role)).build().unwrap();
    let compiled = cluster.compile().unwrap();
    let catalog = &compiled.host("a").unwrap().catalog;
    catalog.get::<File>("/etc/haproxy/haproxy.cfg").unwrap().clone()
}

fn run_haproxy_check(files: &[&Path]) -> Output {
    let mut command = Command::new("/usr/sbin/haproxy");
    command.arg("-c");
    files.iter().for_each(|file| {
        command.arg("-f").arg(file);
    });
    command
        .output()
        .unwrap_or_else(|error| panic!("cannot start haproxy: {error}; install Debian's package `haproxy`"))
}

#[track_caller]
fn assert_accepted(description: &str, files: &[&Path]) {
    let output = run_haproxy_check(files);
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{description}:\n{stderr}");
    // Fail on warnings too. A warning may be about a deprecated directive, which a later HAProxy release will reject.
    assert!(!stderr.contains("[WARNING]"), "{description}:\n{stderr}");
}

fn installed_haproxy_version() -> String {
    let output = Command::new("/usr/sbin/haproxy").arg("-v").output().unwrap();
    let stdout = String::from_utf8_lossy(&output.stdout).into_owned();
    stdout.split(' ').nth(2).unwrap().to_owned()
}

#[test]
fn haproxy_accepts_generated_configurations() {
    let directory = tempfile::tempdir().unwrap();
    let [main_config, served] = ["haproxy.cfg", "marathon.cfg"].map(|name| directory.path().join(name));
    let mut count = 0;
    for (description, role) in [
        ("plain", HaProxy::new()),
        (
            "with statistics",
            HaProxy::new().stats("ops", Secret::from_env("STATS_PASSWORD")),
        ),
    ] {
        std::fs::write(&main_config, configuration_text(role)).unwrap();
        // HAProxy also reads the apps' configuration from a directory. That directory is empty until the Marathon
        // bridge first runs, so test this case too.
        let empty = directory.path().join("empty");
        std::fs::create_dir_all(&empty).unwrap();
        assert_accepted(description, &[&main_config]);
        assert_accepted(description, &[&main_config, &empty]);
        count += 2;
    }
    for (description, tasks, apps) in TASK_LIST_CASES {
        let (names, _) = parse_labels(&format!("{{\"apps\":{apps}}}")).unwrap();
        for routing in routing_modes() {
            for version in VERSIONS {
                let file =
                    render_with_all_ports_free(&bridge_config(routing.clone(), version), &parse_tasks(tasks), &names);
                std::fs::write(&served, &file.text).unwrap();
                assert_accepted(
                    &format!("{description}, {routing:?}, {version}:\n{}", file.text),
                    &[&main_config, &served],
                );
                count += 1;
            }
        }
    }
    println!(
        "haproxy-config: {count} configurations accepted by HAProxy {} without a warning",
        installed_haproxy_version()
    );
}

/// HAProxy's configuration contains the password as a quoted string. A special character in the password, such as `'`,
/// must not end that string early.
#[test]
fn haproxy_accepts_special_password_characters() {
    let directory = tempfile::tempdir().unwrap();
    let main_config = directory.path().join("haproxy.cfg");
    let password = Secret::from_env("STATS_PASSWORD");
    let file = configuration_file(HaProxy::new().stats("ops", password.clone()));
    let path = AbsPath::new("/etc/haproxy/haproxy.cfg").unwrap();
    for value in ["a'b", "a b # c", "\\", "\"$HOME'"] {
        // Apply the file to a fake host on which the password is `value`. This produces the text that HAProxy would
        // read, with the password filled in.
        let system = FakeSystem::new()
            .with_directories_of([&path])
            .with_secret(password.source().clone(), value);
        let Check::Change(diff) = file.check(&system).unwrap() else {
            panic!("the file does not exist")
        };
        file.apply(&system, &diff).unwrap();
        std::fs::write(&main_config, system.text(path.as_str()).unwrap()).unwrap();
        assert_accepted(value, &[&main_config]);
    }
}

#[test]
fn haproxy_rejects_obsolete_timeout() {
    let directory = tempfile::tempdir().unwrap();
    let main_config = directory.path().join("haproxy.cfg");
    let text = configuration_text(HaProxy::new());
    std::fs::write(&main_config, text.replacen("timeout connect 5s", "contimeout 5000", 1)).unwrap();
    let output = run_haproxy_check(&[&main_config]);
    assert!(!output.status.success(), "{output:?}");
    assert!(
        String::from_utf8_lossy(&output.stderr).contains("'contimeout'"),
        "{output:?}"
    );
}

#[test]
fn role_timeouts_appear_in_generated_config() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let role = HaProxy::new()
        .marathons([listener.local_addr().unwrap().to_string()])
        .timeout(Timeout::Connect, Duration::from_millis(1500))
        .timeout(Timeout::Client, Duration::from_secs(70))
        .timeout(Timeout::Server, Duration::from_secs(80))
        .timeout(Timeout::Tunnel, Duration::from_secs(24 * 24 * 3600));
    fake_marathon::serve(listener, || fake_marathon::ResponseSettings {
        tasks: Some("web\t20001\t127.0.0.1:31000\t\n".to_owned()),
        apps: r#"{"apps":[]}"#.to_owned(),
        ..Default::default()
    });
    let cluster = Cluster::new("x").hosts(host("a").role(role)).build().unwrap();
    let catalog = cluster.compile().unwrap().hosts.remove(0).catalog;
    let text = |path: &str| catalog.get::<File>(path).unwrap().text().unwrap();
    let directory = tempfile::tempdir().unwrap();
    let [main_config, served, settings] =
        ["haproxy.cfg", "marathon.cfg", "bridge.json"].map(|name| directory.path().join(name));
    let mut json: serde_json::Value = text("/etc/mesos-iac/haproxy-bridge.json").parse().unwrap();
    json["output"] = serde_json::json!(served);
    json["state"] = serde_json::json!(directory.path().join("state"));
    json["validate"] = serde_json::json!(["true", "{}"]);
    json["reload"] = serde_json::json!(["true"]);
    std::fs::write(&settings, json.to_string()).unwrap();
    std::fs::write(&main_config, text("/etc/haproxy/haproxy.cfg")).unwrap();

    assert_eq!(bridge::run(&settings).unwrap().servers, 1);
    let generated = std::fs::read_to_string(&served).unwrap();
    for timeout in ["connect 1500", "client 70000", "server 80000", "tunnel 2073600000"] {
        assert!(generated.contains(&format!("timeout {timeout}ms\n")), "{generated}");
    }
    assert_accepted("timeouts", &[&main_config, &served]);
}

/// A running HAProxy process. It is killed on drop.
struct HaproxyProcess(Child);

impl Drop for HaproxyProcess {
    fn drop(&mut self) {
        self.0.kill().ok();
        self.0.wait().ok();
    }
}

#[test]
fn requests_fail_over_from_dead_to_live_task() {
    let listen = || TcpListener::bind("127.0.0.1:0").unwrap();
    let port = |listener: &TcpListener| listener.local_addr().unwrap().port();
    let (alive, dead, service) = (listen(), listen(), listen());
    let (dead_port, service_port) = (port(&dead), port(&service));
    let tasks = format!(
        "web\t{service_port}\t127.0.0.1:{}\t127.0.0.1:{dead_port}\n",
        port(&alive)
    );
    drop((dead, service));
    std::thread::spawn(move || {
        for mut client in alive.incoming().flatten() {
            client.write_all(b"hello").ok();
        }
    });
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("marathon.cfg");
    let config = BridgeConfig {
        bind: "127.0.0.1".parse().unwrap(),
        ..bridge_config(Routing::Ports { lowest: 1 }, "2.6")
    };
    std::fs::write(
        &file,
        render_with_all_ports_free(&config, &parse_tasks(&tasks), &HostNames::new()).text,
    )
    .unwrap();
    let haproxy = Command::new("/usr/sbin/haproxy")
        .arg("-db")
        .arg("-f")
        .arg(&file)
        .spawn()
        .unwrap();
    let _running = HaproxyProcess(haproxy);
    let connect = || TcpStream::connect(("127.0.0.1", service_port));
    let started = Instant::now();
    while connect().is_err() {
        assert!(started.elapsed() < Duration::from_secs(10), "HAProxy does not listen");
        std::thread::sleep(Duration::from_millis(20));
    }
    // One of the app's two tasks has a closed port. Every request must reach the other task, even before HAProxy's
    // health checks notice the closed port.
    for _ in 0..8 {
        let mut answer = String::new();
        connect().unwrap().read_to_string(&mut answer).unwrap();
        assert_eq!(answer, "hello");
    }
}

#[test]
fn haproxy_accepts_ten_thousand_tasks() {
    let directory = tempfile::tempdir().unwrap();
    let [main_config, served] = ["haproxy.cfg", "marathon.cfg"].map(|name| directory.path().join(name));
    std::fs::write(&main_config, configuration_text(HaProxy::new())).unwrap();
    let mut text = String::new();
    for app in 0..1000 {
        write!(text, "group{}_app{app}\t{}", app % 7, 10_000 + app).unwrap();
        for task in 0..10 {
            write!(text, "\t10.0.{task}.{}:{}", app % 250 + 1, 31_000 + app).unwrap();
        }
        text.push_str("\t\n");
    }
    for routing in routing_modes() {
        let file = render_with_all_ports_free(
            &bridge_config(routing.clone(), "2.6"),
            &parse_tasks(&text),
            &HostNames::new(),
        );
        assert_eq!((file.services, file.servers), (1000, 10_000));
        std::fs::write(&served, &file.text).unwrap();
        assert_accepted("ten thousand tasks", &[&main_config, &served]);
    }
}
