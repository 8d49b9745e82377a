//! Tests HAProxy with tasks from a simulated Marathon.

use super::STAGE_HOSTS;
use super::marathon::{ResponseSettings, serve};
use crate::bed::{Bed, eventually};
use crate::program::Program;
use mesos_iac::lab::Lab;
use std::cell::Cell;
use std::io::{Read as _, Write as _};
use std::net::TcpListener;
use std::path::Path;
use std::process::{Child, ExitCode, Stdio};
use std::time::{Duration, Instant};

/// Command-line option that makes this program simulate Marathon or its tasks instead of running the tests. It must be
/// the first argument.
pub(crate) const SIMULATE_OPTION: &str = "--simulate";

/// IP address at which the test hosts reach this test program.
const TESTS_ADDRESS: &str = "198.18.0.1";

/// Ports of the simulated tasks.
const TASK_PORTS: std::ops::RangeInclusive<u16> = 31000..=31004;

/// Interval at which the bridge (the program that copies Marathon's tasks to HAProxy's configuration) runs. The value
/// must match the interval in the cluster definition.
const UPDATE_INTERVAL: Duration = Duration::from_secs(5);

/// Maximum time for a change in Marathon to reach HAProxy. It allows for `UPDATE_INTERVAL`, a late timer, and the
/// duration of the update itself.
const UPDATE_TIMEOUT: Duration = Duration::from_secs(8);

/// Host on which HAProxy routes requests to apps by port.
const PORT_ROUTING_HOST: &str = STAGE_HOSTS[8];

/// Host on which HAProxy routes each request to an app by the request's `Host` header.
const NAME_ROUTING_HOST: &str = STAGE_HOSTS[9];

/// Simulates Marathon or its tasks until the process is killed.
pub(crate) fn simulate_marathon_or_tasks(arguments: &[String]) -> ExitCode {
    let listen = |port| TcpListener::bind((TESTS_ADDRESS, port)).unwrap();
    match arguments {
        [role, directory] if role == "marathon" => {
            let directory = directory.clone();
            let read = move |name: &str| std::fs::read_to_string(format!("{directory}/marathon-{name}")).ok();
            serve(listen(8080), move || ResponseSettings {
                tasks: read("tasks"),
                apps: read("apps").unwrap_or_else(|| r#"{"apps":[]}"#.to_owned()),
                leader: read("leader"),
                authorization: None,
            });
        }
        _ => {
            for port in TASK_PORTS {
                let listener = listen(port);
                std::thread::spawn(move || {
                    for mut stream in listener.incoming().flatten() {
                        std::thread::spawn(move || {
                            // Answer only real requests. HAProxy's health checks connect without sending anything.
                            let asked = stream.read(&mut [0; 4096]).unwrap_or_default() > 0;
                            let answer = format!("HTTP/1.0 200 OK\r\nContent-Length: 10\r\n\r\ntask {port}");
                            asked.then(|| stream.write_all(answer.as_bytes()).ok());
                        });
                    }
                });
            }
        }
    }
    // Run until the test kills this process.
    loop {
        std::thread::park();
    }
}

/// A process that simulates Marathon or its tasks. It is killed on drop.
struct Simulator(Child);

impl Simulator {
    fn start(bed: &Bed, arguments: &[&str]) -> Self {
        let mut command = bed.controller_command(&std::env::current_exe().unwrap());
        command.arg(SIMULATE_OPTION).args(arguments);
        command.stdout(Stdio::null()).stderr(Stdio::null());
        Self(command.spawn().unwrap())
    }
}

impl Drop for Simulator {
    fn drop(&mut self) {
        // Ignore errors: the process may already have exited.
        self.0.kill().ok();
        self.0.wait().ok();
    }
}

/// Replaces the task list of Marathon atomically.
fn set_tasks(bed: &Bed, tasks: &str) {
    let fresh = bed.write_temp_file("marathon-tasks-new", tasks);
    std::fs::rename(&fresh, fresh.trim_end_matches("-new")).unwrap();
}

/// Returns a line of the task list: an app, its service port, and the addresses of its tasks.
fn task_line(app: &str, port: u16, tasks: &[u16]) -> String {
    let tasks: Vec<String> = tasks.iter().map(|task| format!("{TESTS_ADDRESS}:{task}")).collect();
    format!("{app}\t{port}\t{}\t\n", tasks.join("\t"))
}

/// Sends a request with `name` as its `Host` header. Returns the name of the responding task, or the HTTP status if no
/// task responds.
fn send_request(bed: &Bed, host: &str, port: u16, name: &str) -> Option<String> {
    let address = bed.address(host);
    let script = format!(
        "exec 3<>/dev/tcp/{address}/{port} && printf 'GET / HTTP/1.0\\r\\nHost: {name}\\r\\n\\r\\n' >&3 && cat <&3"
    );
    let mut command = bed.controller_command(Path::new("timeout"));
    let output = command.args(["5", "bash", "-c", &script]).output().unwrap();
    let response = String::from_utf8_lossy(&output.stdout).into_owned();
    let status = response.split(' ').nth(1)?.to_owned();
    match response.rsplit_once("\r\n\r\n") {
        Some((_, body)) if status == "200" => Some(body.to_owned()),
        _ => Some(status),
    }
}

/// Sends several requests, and returns the distinct answers. Panics if a request gets no answer.
#[track_caller]
fn collect_answers(bed: &Bed, host: &str, port: u16, name: &str) -> Vec<String> {
    let answer =
        |_| send_request(bed, host, port, name).unwrap_or_else(|| panic!("no answer from {host} on port {port}"));
    let mut answers: Vec<String> = (0..8).map(answer).collect();
    answers.sort();
    answers.dedup();
    answers
}

fn exit_status_of_bridge(bed: &Bed, host: &str) -> String {
    bed.run_on(host, "systemctl show -P ExecMainStatus mesos-iac-haproxy-bridge")
        .trim()
        .to_owned()
}

pub(crate) fn haproxy_serves_apps_while_marathon_is_down(bed: &Bed) -> String {
    let program = Program::cluster(bed, "haproxy").with_hosts();
    for host in [PORT_ROUTING_HOST, NAME_ROUTING_HOST] {
        bed.run_on(host, "rm -rf /var/lib/mesos-iac /opt/mesos-iac");
    }
    let file = bed.write_temp_file("marathon-leader", format!("{TESTS_ADDRESS}:8080"));
    let directory = Path::new(&file).parent().unwrap().to_str().unwrap();
    set_tasks(
        bed,
        &[
            task_line("www", 80, &[31000, 31001]),
            task_line("www2", 10001, &[31002]),
        ]
        .concat(),
    );
    let _tasks = Simulator::start(bed, &["tasks"]);
    let marathon = Simulator::start(bed, &["marathon", directory]);

    program.run(&["apply"], 0);
    let name = "www.example.com";
    let serves =
        |host: &str, port: u16, name: &str, expected: &[&str]| collect_answers(bed, host, port, name) == expected;
    let both = ["task 31000", "task 31001"];
    eventually("serving the first tasks", Duration::from_secs(30), || {
        send_request(bed, PORT_ROUTING_HOST, 80, "x").is_some_and(|answer| both.contains(&answer.as_str()))
            && send_request(bed, NAME_ROUTING_HOST, 80, name).is_some_and(|answer| both.contains(&answer.as_str()))
    });
    assert!(serves(PORT_ROUTING_HOST, 80, "whatever", &both));
    assert!(serves(PORT_ROUTING_HOST, 10001, "whatever", &["task 31002"]));
    assert!(serves(NAME_ROUTING_HOST, 80, name, &both));
    assert!(serves(NAME_ROUTING_HOST, 80, "WWW.example.com:8080", &both));
    // HAProxy must route by the whole host name, so `www2` must not reach the app `www`.
    assert!(serves(NAME_ROUTING_HOST, 80, "www2.example.com", &["task 31002"]));
    assert!(serves(NAME_ROUTING_HOST, 80, "ww.example.com", &["503"]));
    assert!(serves(NAME_ROUTING_HOST, 80, "www.example.com.evil.org", &["503"]));
    for host in [PORT_ROUTING_HOST, NAME_ROUTING_HOST] {
        let verify = "systemd-analyze verify /etc/systemd/system/mesos-iac-haproxy-bridge.* 2>&1";
        assert_eq!(bed.run_on(host, verify), "", "{host}");
    }

    // HAProxy must pick up changes to Marathon's tasks without another `apply`.
    let started = Instant::now();
    set_tasks(
        bed,
        &[task_line("www", 80, &[31003]), task_line("new", 10002, &[31004])].concat(),
    );
    eventually("serving the second task list", UPDATE_TIMEOUT, || {
        send_request(bed, PORT_ROUTING_HOST, 10002, "x").as_deref() == Some("task 31004")
            && send_request(bed, NAME_ROUTING_HOST, 80, "new.example.com").as_deref() == Some("task 31004")
    });
    let followed = started.elapsed();
    assert!(serves(PORT_ROUTING_HOST, 80, "x", &["task 31003"]));
    assert_eq!(
        send_request(bed, PORT_ROUTING_HOST, 10001, "x"),
        None,
        "a removed app is still served"
    );
    let configuration = |host: &str| bed.run_on(host, "cat /etc/haproxy/marathon/marathon.cfg");
    // The bridge has rewritten its configuration file. `apply` must not report that change as drift.
    program.run(&["apply", "--detailed-exitcode"], 0);

    // HAProxy must keep the last task list while Marathon is stopped, has no leader or is still starting. The list must
    // also survive a reboot.
    let kept = [PORT_ROUTING_HOST, NAME_ROUTING_HOST].map(&configuration);
    let times = Cell::new(0);
    let assert_tasks_are_kept = |label: &str| {
        eventually(label, UPDATE_TIMEOUT * 2, || {
            [PORT_ROUTING_HOST, NAME_ROUTING_HOST]
                .iter()
                .all(|host| exit_status_of_bridge(bed, host) == "3")
        });
        std::thread::sleep(UPDATE_INTERVAL);
        assert_eq!(
            [PORT_ROUTING_HOST, NAME_ROUTING_HOST].map(&configuration),
            kept,
            "{label}"
        );
        assert!(serves(PORT_ROUTING_HOST, 10002, "x", &["task 31004"]), "{label}");
        assert!(
            serves(NAME_ROUTING_HOST, 80, "new.example.com", &["task 31004"]),
            "{label}"
        );
        times.set(times.get() + 1);
    };
    drop(marathon);
    program
        .run(&["status"], 0)
        .assert_output_contains("no Marathon accepts connections");
    assert_tasks_are_kept("Marathon stopped");
    bed.operate(Lab::reboot, &[PORT_ROUTING_HOST]);
    assert_tasks_are_kept("reboot while Marathon is stopped");
    std::fs::remove_file(format!("{directory}/marathon-tasks")).unwrap();
    let _marathon = Simulator::start(bed, &["marathon", directory]);
    assert_tasks_are_kept("Marathon without a leader");
    std::fs::remove_file(format!("{directory}/marathon-leader")).unwrap();
    set_tasks(bed, "");
    assert_tasks_are_kept("Marathon without tasks after a restart");

    // The bridge must report and skip invalid apps, and HAProxy must keep serving the valid ones.
    let hostile = [
        "evil\\nlisten x\\n    bind *:7777\t81\t198.18.0.1:31000\n".to_owned(),
        "a b\t82\t198.18.0.1:31000\n".to_owned(),
        task_line("ssh", 22, &[31000]),
        task_line("listener", 5999, &[31000]),
        task_line("www", 80, &[31001]),
    ];
    bed.run_on(
        PORT_ROUTING_HOST,
        "systemd-run --quiet --unit other --property=StandardInput=null /usr/sbin/sshd -D -p 5999",
    );
    set_tasks(bed, &hostile.concat());
    bed.write_temp_file("marathon-leader", format!("{TESTS_ADDRESS}:8080"));
    eventually("serving the valid apps", UPDATE_TIMEOUT * 2, || {
        serves(PORT_ROUTING_HOST, 80, "x", &["task 31001"]) && serves(NAME_ROUTING_HOST, 80, name, &["task 31001"])
    });
    let now = configuration(PORT_ROUTING_HOST);
    assert_eq!(now.matches("listen ").count(), 1, "{now}");
    let journal = bed.run_on(
        PORT_ROUTING_HOST,
        "journalctl --no-pager -o cat -u mesos-iac-haproxy-bridge",
    );
    for message in [
        "not served: a b: invalid app name",
        "not served: ssh, port 22: lower than 80, the lowest served port",
        "not served: listener, port 5999: used by another program on this host",
    ] {
        assert!(journal.contains(message), "{message}:\n{journal}");
    }

    // If a manual edit makes the configuration invalid, HAProxy keeps running with the previous configuration, and the
    // next `apply` reverts the edit.
    bed.run_on(PORT_ROUTING_HOST, "echo nonsense >>/etc/haproxy/haproxy.cfg");
    set_tasks(bed, &task_line("www", 80, &[31002]));
    eventually("rejecting the configuration", UPDATE_TIMEOUT * 2, || {
        exit_status_of_bridge(bed, PORT_ROUTING_HOST) == "4"
    });
    assert_eq!(configuration(PORT_ROUTING_HOST), now);
    // Free port 5999 only after the app `listener` is gone from the task list. Otherwise the bridge would start to
    // serve that app.
    bed.run_on(PORT_ROUTING_HOST, "systemctl stop other");
    assert!(serves(PORT_ROUTING_HOST, 80, "x", &["task 31001"]));
    program.run(&["apply"], 0);
    eventually("serving tasks after the edit was reverted", UPDATE_TIMEOUT * 2, || {
        serves(PORT_ROUTING_HOST, 80, "x", &["task 31002"])
    });
    program.run(&["apply", "--detailed-exitcode"], 0);
    format!(
        "2 hosts with a real HAProxy, by port and by host name: a changed task list is served after {:.1} s, at most {} s; \
         the last list is kept in {} of 4 failures of Marathon; invalid apps and an invalid manual edit interrupt no \
         service; a second apply changes nothing",
        followed.as_secs_f64(),
        UPDATE_TIMEOUT.as_secs(),
        times.get(),
    )
}
