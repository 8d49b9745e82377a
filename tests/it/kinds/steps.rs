//! Tests the resources that perform a step instead of describing a state: waits, commands and reboots. The tests of
//! waits and commands use real sockets and processes on this machine. Reboots run only on fake hosts.

use mesos_iac::converge::{ConvergeOptions, Event, Outcome, converge};
use mesos_iac::plan::{Because, Plan, Planned, beyond, plan};
use mesos_iac::prelude::*;
use mesos_iac::state::Store;
use mesos_iac::system::local::LocalSystem;
use mesos_iac::system::{FakeSystem, PlanningSystem};
use mesos_iac::testing::FakeCluster;
use mesos_iac::{Add, Ledger, SecretText, SocketAddress, SocketRequest};
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{SocketAddr, TcpListener};
use std::os::unix::net::UnixListener;
use std::sync::Arc;
use std::time::Duration;

const ONE_MILLISECOND: Duration = Duration::from_millis(1);
const PASSWORD: &str = "hunter {} '2";

type DeclareFn = dyn Fn(&mut Cx<'_>) + Send + Sync;

#[derive(Clone)]
struct SharedDeclareFn(Arc<DeclareFn>);

impl PartialEq for SharedDeclareFn {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

#[derive(Role, Clone)]
#[role(name = "declared-steps")]
struct StepsRole {
    declarations: SharedDeclareFn,
}

impl Declares for StepsRole {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        self.declarations.0(cx);
        Ok(())
    }
}

pub(crate) fn cluster(declare: impl Fn(&mut Cx<'_>) + Send + Sync + 'static) -> ClusterBuilder {
    let declarations = SharedDeclareFn(Arc::new(declare));
    Cluster::new("lab").hosts(host("a").role(StepsRole { declarations }))
}

fn cluster_with(resource: impl Add + Clone + Send + Sync + 'static) -> ClusterBuilder {
    cluster(move |cx| {
        cx.add(resource.clone());
    })
}

fn catalog(cluster: ClusterBuilder) -> Catalog {
    cluster.build().unwrap().compile().unwrap().hosts.remove(0).catalog
}

fn password() -> Secret<String> {
    Secret::from_env("PASSWORD")
}

fn local_system() -> LocalSystem {
    let secrets = [(password().source().clone(), SecretText::new(PASSWORD.into()))];
    LocalSystem::new().unwrap().with_secrets(secrets.into())
}

fn plan_catalog(catalog: &Catalog, system: &dyn ReadSystem) -> Plan {
    plan(catalog, &PlanningSystem(system), &Ledger::default())
}

/// Applies a catalog, and returns the outcome of each resource and refresh as text. Calls `on_wait` when the host
/// starts to wait.
fn apply_with_wait_hook(
    catalog: &Catalog,
    system: &dyn System,
    mut on_wait: impl FnMut(&ConvergeOptions),
) -> Vec<String> {
    let (options, mut lines) = (ConvergeOptions::default(), Vec::new());
    converge(
        catalog,
        system,
        &mut Store::in_memory(),
        &options,
        &mut |event| match event {
            Event::ResourceFinished { outcome, .. } => lines.push(match outcome {
                Outcome::Changed(_) => "Changed".to_owned(),
                Outcome::Skipped { .. } => "Skipped".to_owned(),
                Outcome::Unknown(_) => "Unknown".to_owned(),
                Outcome::Failed(error) => error,
                other => format!("{other:?}"),
            }),
            Event::RefreshFinished { action, outcome, .. } => lines.push(format!("{action} {outcome:?}")),
            Event::Waiting(_) => on_wait(&options),
            _ => {}
        },
    );
    lines
}

fn apply(catalog: &Catalog, system: &dyn System) -> Vec<String> {
    apply_with_wait_hook(catalog, system, |_| {})
}

/// Starts an HTTP server and returns its address. The server answers each request with the next status and body in
/// `responses`.
fn start_http_server(responses: &'static [(u16, &str)]) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    std::thread::spawn(move || {
        for (status, body) in responses {
            let (mut stream, _) = listener.accept().unwrap();
            BufReader::new(&stream)
                .lines()
                .find(|line| line.as_ref().unwrap().is_empty());
            write!(stream, "HTTP/1.0 {status} X\r\n\r\n{body}").unwrap();
        }
    });
    address
}

#[test]
fn socket_request_returns_the_reply_or_times_out() {
    let directory = tempfile::tempdir().unwrap();
    let path = format!("{}/socket", directory.path().display());
    let send = |timeout| {
        let (address, message) = (SocketAddress::Unix(AbsPath::new(&path).unwrap()), b"ruok".to_vec());
        let reply = local_system().socket_request(&SocketRequest {
            address,
            message,
            timeout,
        });
        reply.map_err(|error| error.to_string())
    };
    let minute = Duration::from_secs(60);
    assert_eq!(send(minute), Err(format!("nothing listens on {path}")));
    let listener = UnixListener::bind(&path).unwrap();
    std::thread::scope(|scope| {
        scope.spawn(|| {
            let (mut stream, mut message) = (listener.accept().unwrap().0, [0; 4]);
            stream.read_exact(&mut message).unwrap();
            stream.write_all(&message.repeat(10_000)).unwrap();
        });
        assert_eq!(send(minute), Ok(b"ruok".repeat(10_000)));
    });
    assert_eq!(
        send(ONE_MILLISECOND),
        Err(format!("no reply from {path}: timed out after 1ms"))
    );
}

#[test]
fn port_wait_detects_open_and_closed_ports() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    assert_eq!(
        apply(&catalog(cluster_with(wait_for().port(port))), &local_system()),
        ["NoChange"]
    );
    let closed = catalog(cluster_with(wait_for().port_closed(port).interval(ONE_MILLISECOND)));
    let mut listener = Some(listener);
    assert_eq!(
        apply_with_wait_hook(&closed, &local_system(), |_| listener = None),
        ["NoChange"]
    );
    assert!(listener.is_none());
}

#[test]
fn http_wait_accepts_only_the_given_status() {
    let address = start_http_server(&[(200, ""), (401, "")]);
    let wait = wait_for().http_status(format!("http://{address}"), 401);
    let mut has_waited = false;
    let outcomes = apply_with_wait_hook(
        &catalog(cluster_with(wait.interval(ONE_MILLISECOND))),
        &local_system(),
        |_| has_waited = true,
    );
    assert_eq!(outcomes, ["NoChange"]);
    assert!(has_waited);
}

#[test]
fn http_wait_needs_both_status_and_text() {
    let address = start_http_server(&[(503, "UP"), (200, "DOWN\r\n\x1b"), (503, ""), (200, "\u{feff}UP\r\n")]);
    let wait = catalog(cluster_with(
        wait_for()
            .http(format!("http://{address}"))
            .containing("UP")
            .interval(ONE_MILLISECOND),
    ));
    for last in ["status 503: UP", "status 200: DOWN \\u{1b}"] {
        let Planned::Unknown { because, .. } = plan_catalog(&wait, &local_system()).resources.remove(0).planned else {
            panic!("{last} was accepted");
        };
        let expected = format!("`apply` waits up to 1m: expected status 200 with \"UP\"; last answer: {last}");
        assert_eq!(because.to_string(), expected);
    }
    assert_eq!(apply(&wait, &local_system()), ["NoChange"]);
}

#[test]
fn wait_ends_on_timeout_or_when_run_is_stopped() {
    let with_limit = |timeout| {
        catalog(cluster(move |cx| {
            let wait = cx.add(wait_for().file_absent("/etc").timeout(timeout).interval(timeout));
            cx.add(command(["true"]).on_every_apply().after(wait));
        }))
    };
    let error = "timed out after 1ms: expected no file; last answer: /etc exists";
    assert_eq!(apply(&with_limit(ONE_MILLISECOND), &local_system()), [error, "Skipped"]);
    let stopped = apply_with_wait_hook(&with_limit(Duration::from_secs(3600)), &local_system(), |options| {
        options.control.stop();
    });
    assert_eq!(stopped, ["NotReached"; 2]);
}

#[test]
fn wait_does_not_block_other_waits() {
    let directory = tempfile::tempdir().unwrap();
    let path = format!("{}/log", directory.path().display());
    let waits = catalog(cluster(move |cx| {
        cx.add(wait_for().file(&path).containing("ready").interval(ONE_MILLISECOND));
        let second = cx.add(wait_for().command(["echo", "yes"]).containing("yes"));
        cx.add(
            command(["tee", &path])
                .input(b"\xff ready\r\n")
                .on_every_apply()
                .after(second),
        );
    }));
    assert_eq!(apply(&waits, &local_system()), ["NoChange", "Changed", "NoChange"]);
}

#[test]
fn wait_starts_after_its_dependency_restarts() {
    let system = FakeSystem::new();
    system.control_unit("app.service", UnitAction::Start).unwrap();
    let app = catalog(cluster(|cx| {
        let config = cx.add(file("/etc/app").content("1"));
        let app = cx.add(service("app").running().restart_on(config));
        cx.add(wait_for().file("/run/app.pid").after(app));
    }));
    assert_eq!(apply(&app, &system), ["Changed", "NoChange", "restart Done", "Unknown"]);
}

#[test]
fn failed_restart_skips_indirect_dependents() {
    let system = FakeSystem::new().with_command(["report"], 0);
    system.control_unit("app.service", UnitAction::Start).unwrap();
    let app = catalog(cluster(|cx| {
        let config = cx.add(file("/etc/app").content("1"));
        let app = cx.add(service("app").running().restart_on(config));
        let between = cx.add(file("/etc/missing").absent().after(app));
        cx.add(wait_for().file("/etc/app").after(between));
        cx.add(command(["report"]).on_every_apply().not_a_change().after(between));
    }));
    let results = apply(&app, &system.failing_at(2));
    assert!(results[3].starts_with("restart Failed"), "{results:?}");
    assert_eq!(results[4..], ["Skipped"; 2]);
}

#[test]
fn saved_plan_stays_valid_if_a_wait_is_needed() {
    let steps = catalog(cluster(|cx| {
        let wait = cx.add(wait_for().command(["is-up"]));
        cx.add(file("/etc/app").content("1").after(wait));
    }));
    let [saved, now] = [0, 7].map(|status| plan_catalog(&steps, &FakeSystem::new().with_command(["is-up"], status)));
    assert_ne!(saved, now);
    assert_eq!(beyond(&saved, &now, &steps), []);
}

#[test]
fn commands_run_on_every_apply() {
    let always = command(["report"]).on_every_apply();
    for (declared, result) in [(always.clone(), "Changed"), (always.not_a_change(), "NoChange")] {
        let (catalog, system) = (
            catalog(cluster_with(declared)),
            FakeSystem::new().with_command(["report"], 0),
        );
        assert_eq!([apply(&catalog, &system), apply(&catalog, &system)], [[result]; 2]);
        assert_eq!(plan_catalog(&catalog, &system).changes_anything(), result == "Changed");
        assert_eq!(system.machine().commands.len(), 2);
        assert_eq!(
            apply(&catalog, &system.with_command(["report"], 3)),
            ["`report` failed: exit status 3"]
        );
    }
}

#[test]
fn guard_commands_receive_secrets() {
    let guard = command([
        "sh",
        "-c",
        r#"[ ${#0} = 12 ] && [ "$(cat)" = "$0" ] && [ "$P" = "$0" ]"#,
    ])
    .input(password())
    .private_variable("P", password())
    .secret_argument_visible_to_all_users(password());
    let guarded = catalog(cluster_with(command(["false"]).unless(guard.clone())));
    assert_eq!(apply(&guarded, &local_system()), ["NoChange"]);
    assert!(matches!(
        plan_catalog(&guarded, &local_system()).resources[0].planned,
        Planned::Unknown {
            because: Because::GuardNotRun,
            ..
        }
    ));
    assert!(
        !plan_catalog(
            &catalog(cluster_with(command(["false"]).unless(guard.read_only()))),
            &local_system()
        )
        .changes_anything()
    );
}

#[test]
fn secret_arguments_stay_out_of_plans_and_errors() {
    for (declared, error) in [
        (
            command(["sh", "-c", "echo \"$0\" >&2; exit 3"]),
            "exit status 3: «env:PASSWORD»",
        ),
        (
            command(["sh", "-c", "exec sleep 60"]).timeout(ONE_MILLISECOND),
            "timed out",
        ),
        (command(["no-such-program"]), "cannot start"),
    ] {
        let catalog = catalog(cluster_with(
            declared
                .secret_argument_visible_to_all_users(password())
                .on_every_apply(),
        ));
        let shown = format!(
            "{catalog:?} {:?} {:?}",
            plan_catalog(&catalog, &local_system()),
            apply(&catalog, &local_system())
        );
        assert!(shown.contains(error) && !shown.contains("hunter"), "{shown}");
    }
}

#[test]
fn commands_receive_values_and_secrets_unchanged() {
    const SCRIPT: &str = r#"printf '%s|' "$(cat)" "$P" "$(cat "$1")" "$2" | tee "$0" >&2; exit 3"#;
    let directory = tempfile::tempdir().unwrap();
    let [source, target] = ["source", "target"].map(|name| format!("{}/{name}", directory.path().display()));
    std::fs::write(&source, PASSWORD).unwrap();
    for origin in ["value", "secret value", "secret"] {
        let (source, base) = (
            source.clone(),
            command(["sh", "-c", SCRIPT, &target, "{}"]).on_every_apply(),
        );
        let catalog = catalog(cluster(move |cx| {
            macro_rules! pass {
                ($data:expr, $argument:ident) => {{
                    let data = $data;
                    let private = base
                        .clone()
                        .input(data.clone())
                        .private_variable("P", data.clone());
                    private.input_file(data.clone()).$argument(data)
                }};
            }
            let content = content_of(&source);
            let declared = match origin {
                "value" => pass!(cx.observe(content).unwrap(), argument),
                "secret" => pass!(password(), secret_argument_visible_to_all_users),
                _ => pass!(
                    cx.observe(content.secret()).unwrap(),
                    secret_argument_visible_to_all_users
                ),
            };
            cx.add(declared);
        }));
        // `local_system()` knows the password and always redacts it, so use it only if `origin` is "secret". The other
        // origins read the password from a file. Give them a system that does not know the password, so that only
        // `.secret()` can cause the redaction.
        let system = || {
            if origin == "secret" {
                local_system()
            } else {
                LocalSystem::new().unwrap()
            }
        };
        let shown = format!(
            "{:?} {:?}",
            plan_catalog(&catalog, &system()),
            apply(&catalog, &system())
        );
        assert!(shown.contains("exit status 3"), "{shown}");
        assert_eq!(shown.contains("hunter"), origin == "value", "{shown}");
        assert_eq!(
            std::fs::read_to_string(&target).unwrap(),
            format!("{PASSWORD}|").repeat(4)
        );
        std::fs::remove_file(&target).unwrap();
    }
}

#[test]
fn fake_host_reboots_once_per_cause() {
    let cluster = cluster(|cx| {
        let config = cx.add(file("/etc/default/grub").content("quiet"));
        let menu = cx.add(command(["update-grub"]).refresh_only().rerun_on(config));
        cx.add(reboot().if_exists("/run/reboot-required").on_change_of(menu));
    });
    let mut fakes = FakeCluster::new(&cluster.build().unwrap()).unwrap();
    fakes.prepare("a", |system| system.with_command(["update-grub"], 0));
    for _ in 0..2 {
        let plan = fakes.plan().plan("a").unwrap().clone();
        let mut ids = plan
            .resources
            .into_iter()
            .filter(|resource| matches!(resource.planned, Planned::WouldChange(_)))
            .map(|resource| resource.id)
            .chain(plan.refreshes.into_iter().map(|refresh| refresh.target));
        assert!(ids.any(|id| id.to_string() == "reboot[host]"));
        let run = fakes.apply();
        assert_eq!(run.failures(), [""; 0]);
        assert!(
            run.changes().last().unwrap().contains("reboot[host]"),
            "{:?}",
            run.changes()
        );
        assert_eq!(fakes.apply().changes(), [""; 0]);
        fakes.prepare("a", |system| {
            system.with_file(&AbsPath::new("/run/reboot-required").unwrap(), "")
        });
    }
}

#[test]
fn hosts_with_rolling_roles_reboot_one_at_a_time() {
    macro_rules! rolling_role {
        ($role:ident, $name:literal) => {
            #[derive(Role, Clone)]
            #[role(name = $name)]
            struct $role;

            impl Declares for $role {
                fn rolling_update(&self, _: &Cx<'_>) -> Result<Option<RollingUpdate>> {
                    Ok(Some(RollingUpdate::one_at_a_time()))
                }

                fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
                    cx.add(service($name).running());
                    Ok(())
                }
            }
        };
    }
    rolling_role!(Queue, "rebooted-queue");
    rolling_role!(Cache, "rebooted-cache");
    let declarations = SharedDeclareFn(Arc::new(|cx| {
        cx.add(reboot().if_exists("/run/flag"));
    }));
    let nodes = hosts("a[1-2]").role(Queue).role(Cache).role(StepsRole { declarations });
    let mut fakes = FakeCluster::new(&Cluster::new("lab").hosts(nodes).build().unwrap()).unwrap();
    assert_eq!(fakes.apply().failures(), [""; 0]);
    fakes.prepare("*", |system| system.with_file(&AbsPath::new("/run/flag").unwrap(), ""));
    let run = fakes.apply();
    let order = run.events().iter().map(|(host, event)| match event {
        Event::TurnStarted(_) => "(",
        Event::ResourceFinished {
            outcome: Outcome::Changed(_),
            ..
        } => host.as_str(),
        Event::TurnFinished(_) => ")",
        _ => "",
    });
    assert_eq!(order.collect::<String>(), "((a1))((a2))");
}

#[test]
fn reboot_reason_shows_the_whole_guard_command() {
    let guard = command(["needs-restarting"]).argument("-r").read_only();
    let catalog = catalog(cluster_with(reboot().if_fails(guard)));
    let plan = plan_catalog(&catalog, &FakeSystem::new().with_command(["needs-restarting", "-r"], 1));
    let shown = format!("{plan:?}");
    assert!(shown.contains("because `needs-restarting -r` fails"), "{shown}");
}

#[test]
fn reboot_plan_is_unknown_if_a_package_changes() {
    let catalog = catalog(cluster(|cx| {
        cx.add(reboot().if_exists("/run/reboot-required"));
        cx.add(package("linux-image-amd64"));
    }));
    let plan = plan_catalog(&catalog, &FakeSystem::new());
    let step = plan
        .resources
        .iter()
        .find(|resource| resource.id.key == "host")
        .unwrap();
    assert!(matches!(step.planned, Planned::Unknown { .. }), "{step:?}");
}

#[test]
fn invalid_steps_are_rejected() {
    let always = || command(["true"]).on_every_apply();
    for (cluster, expected) in [
        (cluster_with(wait_for()), "exactly one condition"),
        (cluster_with(reboot()), "missing condition"),
        (cluster_with(reboot().if_exists("run/a")), "run/a"),
        (cluster_with(reboot().if_exists("/a").name("../a")), "invalid name"),
        (
            cluster_with(reboot().if_exists("/a").timeout(Duration::ZERO)),
            "invalid time limit",
        ),
        (cluster_with(wait_for().port(1).file("/a")), "exactly one condition"),
        (cluster_with(wait_for().port(0)), "invalid port \"0\""),
        (cluster_with(wait_for().port(70_000)), "invalid port \"70000\""),
        (
            cluster_with(wait_for().port("db:80\r\n")),
            "invalid port \"db:80\\r\\n\"",
        ),
        (cluster_with(wait_for().port("127.0.0.256:80")), "invalid port"),
        (cluster_with(wait_for().http("https://localhost/")), "curl"),
        (cluster_with(wait_for().http("http://localhost/a b")), "invalid URL"),
        (
            cluster_with(wait_for().http_status("http://localhost", 302)),
            "redirects",
        ),
        (
            cluster_with(wait_for().port(1).containing("a")),
            "invalid `.containing(…)`",
        ),
        (
            cluster_with(wait_for().port(1).timeout(Duration::MAX)),
            "invalid time limit",
        ),
        (
            cluster_with(wait_for().port(1).interval(Duration::ZERO)),
            "invalid interval",
        ),
        (cluster_with(always().refresh_only()), "contradicts"),
        (cluster_with(always().argument(password())), "all users of the host"),
        (
            cluster(move |cx| {
                let token = cx.observe(content_of("/token").secret()).unwrap();
                cx.add(always().argument(token));
            }),
            "all users of the host",
        ),
        (
            cluster_with(always().unless(command(["true"]).argument(password()))),
            "all users of the host",
        ),
        (
            cluster_with(command(["true"]).refresh_only().not_a_change()),
            "requires `.on_every_apply()`",
        ),
    ] {
        let problems = cluster.build().unwrap().compile().unwrap_err().to_string();
        assert!(problems.contains(expected), "{problems}");
    }
}

#[test]
fn timeout_changes_the_digest() {
    let limit = Duration::from_secs(7);
    let digest = |step: mesos_iac::CommandBuilder<mesos_iac::Incomplete>, guard: mesos_iac::Probe| {
        catalog(cluster_with(step.name("step").unless(guard))).digest().unwrap()
    };
    let guard = probe(["false"]).unwrap();
    for step in [command(["true"]), script("step", "true\n")] {
        let new = digest(step.clone().timeout(limit), guard.clone().timeout(limit));
        assert_ne!(new, digest(step.clone(), guard.clone().timeout(limit)));
        assert_ne!(new, digest(step.timeout(limit), guard.clone()));
    }
}
