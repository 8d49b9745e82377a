//! Tests of the HAProxy bridge and the role that installs it. The bridge generates an HAProxy configuration from
//! Marathon's tasks. These tests use a fake Marathon and no HAProxy; `tests/tools` and `tests/hosts` use a real
//! HAProxy.

use crate::bridge::marathon::{ResponseSettings, serve};
use crate::support::{Lab, snapshot_settings};
use mesos_iac::bridge::{self, BRIDGE_FORMAT, BridgeConfig, BridgeError, Done, HaProxyVersion, Routing};
use mesos_iac::prelude::*;
use mesos_iac::roles::Version;
use mesos_iac::roles::haproxy::HaProxy;
use mesos_iac::roles::marathon::MarathonApi;
use mesos_iac::testing::{assert_grouped_snapshot, assert_idempotent};
use mesos_iac::words::CommandLine;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{SocketAddr, TcpListener};
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tempfile::TempDir;

const WEB_TASKS: &str = "web\t20001\t10.0.0.1:31000\t10.0.0.2:31000\t\n";

/// Returns the responses of a fake Marathon that has a leader and runs `tasks`. Its apps have no labels.
fn responses_with_tasks(tasks: &str) -> ResponseSettings {
    ResponseSettings {
        tasks: Some(tasks.to_owned()),
        apps: r#"{"apps":[]}"#.to_owned(),
        leader: Some("127.0.0.1:8080".to_owned()),
        authorization: None,
    }
}

/// Like [`responses_with_tasks`], but Marathon requires this `Authorization` header.
fn answers_with_authorization(authorization: &str, tasks: &str) -> ResponseSettings {
    ResponseSettings {
        authorization: Some(authorization.to_owned()),
        ..responses_with_tasks(tasks)
    }
}

/// HAProxy bridge under test, with its own temporary directory and its own fake Marathon.
struct TestBridge {
    directory: TempDir,
    answers: Arc<Mutex<ResponseSettings>>,
    config: BridgeConfig,
}

impl TestBridge {
    fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let answers = Arc::new(Mutex::new(responses_with_tasks(WEB_TASKS)));
        let path = |name: &str| AbsPath::new(directory.path().join(name).to_str().unwrap()).unwrap();
        let config = BridgeConfig {
            format: BRIDGE_FORMAT,
            marathons: vec![start_marathon(&answers)],
            credentials: BTreeMap::new(),
            routing: Routing::Ports { lowest: 1024 },
            bind: "127.0.0.1".parse().unwrap(),
            haproxy: HaProxyVersion::new(2, 6),
            reserved_ports: BTreeSet::new(),
            output: path("marathon.cfg"),
            // Use `grep` in place of HAProxy's syntax check. The bridge replaces `{}` with the path of the new file.
            validate: CommandLine::new(["grep", "-q", "^listen web-\\|^defaults", "{}"]).unwrap(),
            reload: shell_command(&format!("echo reload >>{}", path("reloads"))),
            state: path("state"),
        };
        Self {
            directory,
            answers,
            config,
        }
    }

    /// Writes credentials to a file, and configures the bridge to use them for the Marathon at `address`. Returns the
    /// path of the file.
    fn set_credentials(&mut self, address: SocketAddr, name_and_password: &str) -> PathBuf {
        let file = self.path(&format!("credentials-{}", address.port()));
        std::fs::write(&file, name_and_password).unwrap();
        let path = AbsPath::new(file.to_str().unwrap()).unwrap();
        self.config.credentials.insert(address, path);
        file
    }

    fn set_marathon_answers(&self, answers: ResponseSettings) {
        *self.answers.lock().unwrap() = answers;
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    fn run(&self) -> Result<Done, BridgeError> {
        let file = self.path("bridge.json");
        std::fs::write(&file, serde_json::to_string(&self.config).unwrap()).unwrap();
        bridge::run(&file)
    }

    /// Returns the names of the services in the generated configuration.
    fn services(&self) -> Vec<String> {
        let text = std::fs::read_to_string(self.path("marathon.cfg")).unwrap();
        let names = text.lines().filter_map(|line| line.strip_prefix("listen "));
        names.map(ToOwned::to_owned).collect()
    }

    fn reload_count(&self) -> usize {
        std::fs::read_to_string(self.path("reloads")).map_or(0, |text| text.lines().count())
    }
}

fn shell_command(script: &str) -> CommandLine {
    CommandLine::new(["sh", "-c", script]).unwrap()
}

fn start_marathon(answers: &Arc<Mutex<ResponseSettings>>) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let answers = Arc::clone(answers);
    serve(listener, move || answers.lock().unwrap().clone());
    address
}

/// Returns the address of a closed port.
fn closed_port() -> SocketAddr {
    TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap()
}

#[test]
fn bridge_rewrites_config_only_if_it_differs() {
    let bridge = TestBridge::new();
    let done = bridge.run().unwrap();
    assert!(done.has_changed);
    assert_eq!((done.services, done.servers), (1, 2));
    assert_eq!(
        (bridge.services(), bridge.reload_count()),
        (vec!["web-20001".to_owned()], 1)
    );
    assert!(!bridge.run().unwrap().has_changed);
    // Reordering the tasks must not change the configuration.
    bridge.set_marathon_answers(responses_with_tasks("web\t20001\t10.0.0.2:31000\t10.0.0.1:31000\t\n"));
    assert!(!bridge.run().unwrap().has_changed);
    assert_eq!(bridge.reload_count(), 1);
    bridge.set_marathon_answers(responses_with_tasks(
        "web\t20001\t10.0.0.1:31000\nnew\t20002\t10.0.0.1:31001\n",
    ));
    assert!(bridge.run().unwrap().has_changed);
    assert_eq!(bridge.services(), ["new-20002", "web-20001"]);
    assert_eq!(bridge.reload_count(), 2);
    // The bridge overwrites manual edits.
    std::fs::write(bridge.path("marathon.cfg"), "# by hand\n").unwrap();
    assert!(bridge.run().unwrap().has_changed);
    assert_eq!(bridge.services().len(), 2);
    let files: Vec<_> = std::fs::read_dir(bridge.directory.path()).unwrap().collect();
    assert_eq!(files.len(), 4, "{files:?}");
}

#[test]
fn invalid_answer_leaves_configuration_unchanged() {
    let mut bridge = TestBridge::new();
    bridge.run().unwrap();
    let no_tasks = |leader: Option<&str>| ResponseSettings {
        leader: leader.map(ToOwned::to_owned),
        ..responses_with_tasks("")
    };
    for (answers, message) in [
        (
            ResponseSettings::default(),
            "/v2/apps?embed=apps.tasks returned status 503",
        ),
        (
            no_tasks(None),
            "Marathon returned no apps and has no leader: /v2/leader returned status 404",
        ),
        (
            responses_with_tasks("<html>\n<body>sign in</body>\n"),
            "invalid response to /v2/apps: expected value",
        ),
    ] {
        bridge.set_marathon_answers(answers);
        let error = bridge.run().unwrap_err();
        assert_eq!(error.exit_status(), 3);
        assert!(error.to_string().contains(message), "{error}");
        assert_eq!(
            (bridge.services(), bridge.reload_count()),
            (vec!["web-20001".to_owned()], 1)
        );
    }
    bridge.config.marathons = vec![closed_port()];
    assert_eq!(bridge.run().unwrap_err().exit_status(), 3);
    assert_eq!(bridge.services(), ["web-20001"]);
    // The bridge falls back to the second Marathon if the first is unreachable.
    bridge.set_marathon_answers(no_tasks(Some("10.0.0.1:8080")));
    bridge.config.marathons = vec![closed_port(), start_marathon(&bridge.answers)];
    let done = bridge.run().unwrap();
    assert_eq!(done.by, bridge.config.marathons[1]);
    // An empty task list is accepted if Marathon has a leader.
    assert_eq!(bridge.services(), [""; 0]);
}

#[test]
fn invalid_configuration_is_not_installed() {
    let mut bridge = TestBridge::new();
    bridge.run().unwrap();
    bridge.config.validate = shell_command("echo \"[ALERT] no: $0\" >&2; exit 1; {}");
    bridge.set_marathon_answers(responses_with_tasks("new\t20002\t10.0.0.1:31001\n"));
    let error = bridge.run().unwrap_err();
    assert_eq!(error.exit_status(), 4);
    assert!(error.to_string().contains("[ALERT] no:"), "{error}");
    assert_eq!(
        (bridge.services(), bridge.reload_count()),
        (vec!["web-20001".to_owned()], 1)
    );
    assert!(!bridge.path(".marathon.cfg.new").exists());
}

#[test]
fn failed_reload_is_retried() {
    let mut bridge = TestBridge::new();
    let good = std::mem::replace(&mut bridge.config.reload, shell_command("echo wrong; exit 3"));
    for _ in 0..2 {
        let error = bridge.run().unwrap_err();
        assert_eq!(error.exit_status(), 5);
        assert!(error.to_string().contains("(exit status: 3): wrong"), "{error}");
        assert_eq!(bridge.services(), ["web-20001"]);
    }
    bridge.config.reload = good;
    assert!(bridge.run().unwrap().has_changed);
    assert!(!bridge.run().unwrap().has_changed);
    assert_eq!(bridge.reload_count(), 1);
}

#[test]
fn next_run_reloads_after_a_killed_run() {
    let mut bridge = TestBridge::new();
    // This test binds the port below, so no other test may use the same port.
    bridge.set_marathon_answers(responses_with_tasks("own\t20011\t10.0.0.1:31000\t\n"));
    // The reload command below kills its parent process, which is the bridge. Run the bridge in a separate process, so
    // that the test itself survives.
    let good = std::mem::replace(&mut bridge.config.reload, shell_command("kill -9 $PPID"));
    let file = bridge.path("bridge.json");
    std::fs::write(&file, serde_json::to_string(&bridge.config).unwrap()).unwrap();
    let ran = Lab::new("stacki_mesos").run(&["haproxy-bridge", "--config", file.to_str().unwrap()]);
    assert_eq!(ran.status, -1, "{ran}");
    assert_eq!(bridge.services(), ["own-20011"]);
    bridge.config.reload = good;
    // Occupy the port, as HAProxy would if the killed run had already reloaded HAProxy.
    let _haproxy = TcpListener::bind("127.0.0.1:20011").unwrap();
    assert!(bridge.run().unwrap().has_changed);
    assert_eq!(
        (bridge.services(), bridge.reload_count()),
        (vec!["own-20011".to_owned()], 1)
    );
}

#[test]
fn port_of_another_program_is_skipped() {
    let bridge = TestBridge::new();
    let other = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = other.local_addr().unwrap().port();
    bridge.set_marathon_answers(responses_with_tasks(&format!(
        "{WEB_TASKS}other\t{port}\t10.0.0.1:31005\n"
    )));
    let done = bridge.run().unwrap();
    assert_eq!(bridge.services(), ["web-20001"]);
    assert!(
        done.skipped.told()[0].to_string().contains("another program"),
        "{:?}",
        done.skipped
    );
    drop(other);
    bridge.run().unwrap();
    assert_eq!(bridge.services().len(), 2);
    // The port is now in HAProxy's configuration, so bind it as HAProxy would. The bridge must not mistake this
    // listener for another program, even after the bridge's state file is deleted.
    let _haproxy = TcpListener::bind(("127.0.0.1", port)).unwrap();
    assert!(!bridge.run().unwrap().has_changed);
    std::fs::remove_file(bridge.path("state/state.json")).unwrap();
    bridge.run().unwrap();
    assert_eq!(bridge.services().len(), 2);
}

#[test]
fn second_concurrent_run_is_rejected() {
    let mut bridge = TestBridge::new();
    bridge.config.reload = shell_command(&format!(
        "touch {0}/began; while ! [ -e {0}/end ]; do sleep 0.05; done",
        bridge.directory.path().display()
    ));
    std::thread::scope(|scope| {
        let first = scope.spawn(|| bridge.run());
        while !bridge.path("began").exists() {
            std::thread::sleep(Duration::from_millis(20));
        }
        assert_eq!(bridge.run().unwrap_err().exit_status(), 6);
        std::fs::write(bridge.path("end"), "").unwrap();
        first.join().unwrap().unwrap();
    });
}

#[test]
fn host_names_come_from_labels() {
    let mut bridge = TestBridge::new();
    bridge.config.routing = Routing::HostNames {
        domain: "example.com".to_owned(),
        port: 20003,
    };
    bridge.set_marathon_answers(ResponseSettings {
        apps: r#"{"apps":[{"id":"/web","labels":{"HAPROXY_0_VHOST":"shop.example.org"}}]}"#.to_owned(),
        ..responses_with_tasks(WEB_TASKS)
    });
    bridge.run().unwrap();
    let text = std::fs::read_to_string(bridge.path("marathon.cfg")).unwrap();
    assert!(text.contains("-i shop.example.org\n"), "{text}");
    assert!(!text.contains("web.example.com"), "{text}");
}

#[test]
fn served_app_keeps_its_host_name() {
    let label = |app: &str| format!(r#"{{"id":"/{app}","labels":{{"HAPROXY_0_VHOST":"shop.example.com"}}}}"#);
    // The app `shop` has the name by default.
    for (first, second) in [("web-1", "api"), ("api", "web-1"), ("web", "shop"), ("shop", "api")] {
        let mut bridge = TestBridge::new();
        bridge.config.routing = Routing::HostNames {
            domain: "example.com".to_owned(),
            port: 20003,
        };
        let served = |apps: &[&str]| {
            let labels: Vec<_> = apps
                .iter()
                .filter(|app| **app != "shop")
                .map(|app| label(app))
                .collect();
            let tasks: String = apps.iter().flat_map(|app| [app, "\t20001\t10.0.0.1:31000\n"]).collect();
            bridge.set_marathon_answers(ResponseSettings {
                apps: format!(r#"{{"apps":[{}]}}"#, labels.join(",")),
                ..responses_with_tasks(&tasks)
            });

            assert_eq!(bridge.run().unwrap().skipped.number(), apps.len() - 1);
            std::fs::read_to_string(bridge.path("marathon.cfg")).unwrap()
        };

        assert_eq!(served(&[first]), served(&[first, second]));
        assert!(served(&[second]).contains(&format!("use_backend {second}-")));
    }
}

#[test]
fn suspended_app_yields_a_default_name_and_a_port() {
    let domain = "example.com".to_owned();
    for routing in [
        Routing::Ports { lowest: 1024 },
        Routing::HostNames { domain, port: 20003 },
    ] {
        let mut bridge = TestBridge::new();
        bridge.config.routing = routing;
        let both = "api\t20001\t10.0.0.3:31000\nweb\t20001\n";

        for (instances, tasks, served) in [(2, WEB_TASKS, "web"), (2, both, "web"), (0, both, "api")] {
            let web = serde_json::json!({"id": "/web", "instances": instances, "labels": {"HAPROXY_0_VHOST": "api.example.com"}});
            bridge.set_marathon_answers(ResponseSettings {
                apps: format!(r#"{{"apps":[{web}]}}"#),
                ..responses_with_tasks(tasks)
            });
            bridge.run().unwrap();

            let text = std::fs::read_to_string(bridge.path("marathon.cfg")).unwrap();
            assert!(text.contains(&format!(" {served}-20001\n")), "{text}");
        }
    }
}

#[test]
fn served_app_keeps_its_service_port() {
    let bridge = TestBridge::new();
    bridge.run().unwrap();
    let api = "api\t20001\t10.0.0.3:31000\n";

    for (tasks, served) in [(&*format!("{api}{WEB_TASKS}"), "web-20001"), (api, "api-20001")] {
        bridge.set_marathon_answers(responses_with_tasks(tasks));
        bridge.run().unwrap();
        assert_eq!(bridge.services(), [served]);
    }
}

#[test]
fn bridge_reads_text_task_list_of_old_marathon() {
    let bridge = TestBridge::new();
    bridge.set_marathon_answers(ResponseSettings {
        apps: r#"{"version":"0.7","apps":[{"id":"/web","ports":[20001]}]}"#.to_owned(),
        ..responses_with_tasks(WEB_TASKS)
    });
    assert_eq!(bridge.run().unwrap().servers, 2);
    assert_eq!(bridge.services(), ["web-20001"]);
}

#[test]
fn bridge_skips_ports_disabled_by_label() {
    let bridge = TestBridge::new();
    bridge.set_marathon_answers(ResponseSettings {
        apps: r#"{"apps":[{"id":"/web","labels":{"HAPROXY_0_ENABLED":"false"}}]}"#.to_owned(),
        ..responses_with_tasks(&format!("{WEB_TASKS}other\t20002\t10.0.0.1:31005\n"))
    });
    bridge.run().unwrap();
    assert_eq!(bridge.services(), ["other-20002"]);
}

/// Authorization header for `anna:hunter2`.
const ANNA_AUTHORIZATION: &str = "Basic YW5uYTpodW50ZXIy";

#[test]
fn credentials_are_sent_to_their_marathon() {
    let mut bridge = TestBridge::new();
    let address = bridge.config.marathons[0];
    bridge.set_marathon_answers(answers_with_authorization(ANNA_AUTHORIZATION, WEB_TASKS));
    let error = bridge.run().unwrap_err();
    assert_eq!(error.exit_status(), 3);
    let message =
        format!("{address}: /v2/apps?embed=apps.tasks returned status 401: it requires a name and a password");
    assert!(error.to_string().contains(&message), "{error}");
    assert!(error.to_string().contains("`.credentials(…)`"), "{error}");

    let file = bridge.set_credentials(address, "anna:hunter3");
    let error = bridge.run().unwrap_err();
    assert_eq!(error.exit_status(), 3);
    let message = format!("returned status 403: the user in {} has no permission", file.display());
    assert!(error.to_string().contains(&message), "{error}");

    bridge.set_credentials(address, "anna:hunter2");
    assert!(bridge.run().unwrap().has_changed);
    assert_eq!(bridge.services(), ["web-20001"]);
    assert!(!bridge.run().unwrap().has_changed);
    // If Marathon lists no apps, the bridge also asks Marathon for the current leader. That request must carry the
    // credentials too. The last run checks that the credentials also work with routing by host name.
    bridge.set_marathon_answers(answers_with_authorization(ANNA_AUTHORIZATION, ""));
    bridge.run().unwrap();
    assert_eq!(bridge.services(), [""; 0]);
    bridge.config.routing = Routing::HostNames {
        domain: "example.com".to_owned(),
        port: 20003,
    };
    bridge.set_marathon_answers(answers_with_authorization(ANNA_AUTHORIZATION, WEB_TASKS));
    bridge.run().unwrap();
}

#[test]
fn credentials_are_sent_to_no_other_marathon() {
    let mut bridge = TestBridge::new();
    // The bridge has credentials only for the second Marathon. The first Marathon answers 401 to missing credentials
    // and 403 to wrong ones, so a 401 proves that the bridge sent it none.
    let other = Arc::new(Mutex::new(ResponseSettings::default()));
    let (first, second) = (start_marathon(&other), bridge.config.marathons[0]);
    bridge.config.marathons = vec![first, second];
    bridge.set_credentials(second, "anna:hunter2");
    *other.lock().unwrap() = answers_with_authorization("other", WEB_TASKS);
    bridge.set_marathon_answers(answers_with_authorization(ANNA_AUTHORIZATION, WEB_TASKS));
    assert_eq!(bridge.run().unwrap().by, second);
    bridge.set_marathon_answers(ResponseSettings::default());
    let error = bridge.run().unwrap_err().to_string();

    assert!(
        error.contains(&format!("{first}: /v2/apps?embed=apps.tasks returned status 401")),
        "{error}"
    );
}

#[test]
fn passwords_are_not_in_output_or_files() {
    let mut bridge = TestBridge::new();
    let address = bridge.config.marathons[0];
    let credentials = bridge.set_credentials(address, "anna:hunter2\n");
    let lab = Lab::new("stacki_mesos");
    let config = bridge.path("bridge.json");
    std::fs::write(&config, serde_json::to_string(&bridge.config).unwrap()).unwrap();
    let run = |content: &str, answers: ResponseSettings, status: i32| {
        std::fs::write(&credentials, content).unwrap();
        bridge.set_marathon_answers(answers);
        let ran = lab
            .run(&["haproxy-bridge", "--config", config.to_str().unwrap()])
            .expect(status);
        format!("{ran}")
    };
    let mut output = run(
        "anna:hunter2\n",
        answers_with_authorization(ANNA_AUTHORIZATION, WEB_TASKS),
        0,
    );
    assert!(output.contains("HAProxy updated: 1 service ports"), "{output}");
    output += &run("anna:hunter2", answers_with_authorization("other", WEB_TASKS), 3);
    output += &run("anna:hunter2", ResponseSettings::default(), 3);
    output += &run(
        "anna hunter2",
        answers_with_authorization(ANNA_AUTHORIZATION, WEB_TASKS),
        2,
    );
    output += &run(
        "anna:hunter2\n\n",
        answers_with_authorization(ANNA_AUTHORIZATION, WEB_TASKS),
        2,
    );
    assert!(
        output.contains("expected a name and a password, separated by a colon"),
        "{output}"
    );
    std::fs::remove_file(&credentials).unwrap();
    output += &lab
        .run(&["haproxy-bridge", "--config", config.to_str().unwrap()])
        .expect(2)
        .to_string();
    assert!(output.contains("No such file or directory"), "{output}");
    let mut files = vec![
        "marathon.cfg".to_owned(),
        "bridge.json".to_owned(),
        "reloads".to_owned(),
    ];
    for entry in std::fs::read_dir(bridge.path("state")).unwrap() {
        files.push(format!("state/{}", entry.unwrap().file_name().to_str().unwrap()));
    }
    assert!(files.len() > 4, "{files:?}");
    for file in files {
        output += &String::from_utf8_lossy(&std::fs::read(bridge.path(&file)).unwrap());
    }
    for secret in ["hunter2", "YW5uYTpodW50ZXIy"] {
        assert!(!output.contains(secret), "{output}");
    }
}

#[test]
fn bridge_command_requires_a_configuration() {
    let lab = Lab::new("stacki_mesos");
    let ran = lab.run(&["haproxy-bridge", "--config", "{lab}/none.json"]).expect(2);
    assert!(ran.stderr.starts_with("cannot load the bridge configuration"), "{ran}");
    lab.run(&["haproxy-bridge"]).expect(1);
}

/// Custom role that exposes a Marathon API.
#[derive(Role, Clone)]
#[role(name = "marathons")]
struct MarathonApiRole;

impl Declares for MarathonApiRole {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        let addr = format!("{}:8080", cx.addr()?);
        cx.expose(MarathonApi {
            version: Version::new(1, 5, 15),
            credentials: None,
            addr: addr.parse().map_err(|_| Error::message("read an address"))?,
        });
        Ok(())
    }

    fn declare(&self, _: &mut Cx<'_>) -> Result<()> {
        Ok(())
    }
}

fn lab_cluster() -> Result<Cluster> {
    let stats = Secret::from_env("STATS_PASSWORD");
    Cluster::new("lab")
        .hosts(
            hosts("master-[1-2]")
                .addrs(["10.0.0.1", "10.0.0.2"])
                .role(MarathonApiRole)
                .role(HaProxy::new().by_host_name("example.com").stats("ops", stats)),
        )
        .hosts(
            host("agent").role(
                HaProxy::new()
                    .lowest_port(80)
                    .keep_free([5051])
                    .every(Duration::from_secs(30)),
            ),
        )
        .build()
}

#[test]
fn role_matches_its_snapshot() {
    snapshot_settings().bind(|| assert_grouped_snapshot!("haproxy", lab_cluster()));
}

#[test]
fn role_is_idempotent() {
    let stats = mesos_iac::words::SecretSource::Environment("STATS_PASSWORD".into());
    assert_idempotent!(lab_cluster(), |system| system.with_secret(stats.clone(), "hunter2"));
}

#[test]
fn invalid_role_settings_are_errors() {
    let named = || HaProxy::new().marathons(["10.0.0.1:8080"]);
    for (role, message) in [
        (
            HaProxy::new(),
            "unknown address of Marathon: no host has the role `Marathon`; add the role to a host, or set the address \
             of Marathon with `.marathons([",
        ),
        (
            HaProxy::new().marathons(["10.0.0.1:0"]),
            "invalid Marathon address 10.0.0.1:0: expected a port from 1 to 65535",
        ),
        (
            named().marathons(["master:8080"]),
            "invalid Marathon address \"master:8080\"",
        ),
        (
            named().by_host_name("*.example.com"),
            "invalid domain \"*.example.com\"",
        ),
        (named().lowest_port(0), "invalid port 0"),
        (named().every(Duration::from_secs(1)), "invalid interval 1s"),
        (
            named().version(HaProxyVersion::new(1, 7)),
            "unsupported HAProxy 1.7: expected 1.8 or later",
        ),
        (
            named().stats("a b", Secret::from_env("X")),
            "invalid statistics user \"a b\"",
        ),
    ] {
        let cluster = Cluster::new("x").hosts(host("a").role(role)).build().unwrap();
        let text = cluster.compile().unwrap_err().to_string();
        assert!(text.contains(message), "{text}");
    }
}
