//! Tests the example `rolling_apps` while a client sends requests continuously. To measure availability, the tests
//! query HAProxy and the apps directly, and never rely on the reports of mesos-iac.

use super::example::{
    TIME_LIMIT, assert_converged, connect, enter_network_namespace, release_of, repeat_during, send_and_read_reply,
};
use crate::bed::eventually;
use crate::host::{Host, Test};
use crate::program::Program;
use std::collections::{BTreeSet, VecDeque};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::io::Write as _;
use std::net::TcpStream;
use std::os::unix::net::UnixStream;
use std::time::{Duration, Instant};

pub(crate) const HOSTS: [&str; 5] = ["lb", "app-1", "app-2", "app-3", "app-4"];
pub(crate) const TESTS: &[Test] = &[
    ("no_request_fails_during_a_release", no_request_fails_during_a_release),
    ("broken_release_stops_at_first_host", broken_release_stops_at_first_host),
    ("reverted_canary_serves_again", reverted_canary_serves_again),
    ("killed_revert_is_finished_later", killed_revert_is_finished_later),
    ("failed_revert_keeps_the_drain", failed_revert_keeps_the_drain),
    ("drain_survives_reload_and_restart", drain_survives_reload_and_restart),
    (
        "killed_updates_keep_enough_apps_available",
        killed_updates_keep_enough_apps_available,
    ),
];

/// Script that slows down the start of the app, so that polling notices each restart. It also disables systemd's limit
/// on the rate of restarts.
const SLOW_START_SCRIPT: &str = r"mkdir -p /etc/systemd/system/app.service.d && cd /etc/systemd/system/app.service.d &&
    printf '[Unit]\nStartLimitIntervalSec=0\n[Service]\nExecStartPre=sleep 0.15\n' >slow.conf";

/// Column indexes in the output of HAProxy's `show stat`: first the session count, then the status.
const SESSIONS_COLUMN: usize = 4;
const STATUS_COLUMN: usize = 17;

struct LoadBalancedSite<'b> {
    balancer: Host<'b>,
    apps: Vec<Host<'b>>,
    stats_socket: String,
}

impl<'b> LoadBalancedSite<'b> {
    /// Creates a `LoadBalancedSite` for the balancer and its app hosts. Installs release 1 if any app is not yet
    /// serving requests.
    fn new(balancer: &Host<'b>) -> Self {
        enter_network_namespace(balancer);
        let site = Self {
            balancer: balancer.clone(),
            apps: balancer.all_in_group().split_off(1),
            stats_socket: format!(
                "/proc/{}/root/run/haproxy/admin.sock",
                balancer.bed.init_pid(balancer.name)
            ),
        };
        if site.served_releases().contains(&None) || !site.unavailable_apps().is_empty() {
            for app in &site.apps {
                app.sh(SLOW_START_SCRIPT);
            }
            site.program("1").run(&["plan", "--detailed-exitcode"], 2);
            site.program("1").run(&["apply"], 0);
            eventually("all servers", TIME_LIMIT, || {
                site.statistics_column(STATUS_COLUMN) == ["UP"; 4]
            });
        }
        site
    }

    fn program(&self, release: &str) -> Program<'b> {
        self.balancer.program_for_all(release)
    }

    fn apply_broken_release(&self) {
        self.program("broken")
            .run(&["apply", "--keep-failed", "--set", "demo.start_seconds=1"], 4);
    }

    fn reverting_program(&self) -> Program<'b> {
        self.program("broken").with_options(["--set", "demo.start_seconds=10"])
    }

    /// Makes the first app run `script` before each start of a working release. Returns the current release.
    fn before_good_start(&self, script: &str) -> String {
        self.apps[0].sh(&format!(
            r"cd /etc/systemd/system && echo 'grep -q broken /etc/systemd/system/app.service || {{ {script}; }}' >/run/hook &&
            printf '[Service]\nExecStartPre=+/bin/sh /run/hook\n' >app.service.d/hook.conf && systemctl daemon-reload"
        ));
        release_of(&self.apps[0]).unwrap()
    }

    fn ask_haproxy(&self, command: &str) -> String {
        let mut reply = String::new();
        eventually("a reply of HAProxy", TIME_LIMIT, || {
            let stream = UnixStream::connect(&self.stats_socket);
            reply = stream
                .and_then(|stream| send_and_read_reply(stream, command))
                .unwrap_or_default();
            !reply.is_empty()
        });
        reply
    }

    /// Returns column `index` of HAProxy's statistics table, with one cell per app.
    fn statistics_column(&self, index: usize) -> Vec<String> {
        let table = self.ask_haproxy("show stat app 4 -1\n");
        let cells = table.lines().skip(1).filter_map(|line| line.split(',').nth(index));
        cells.map(ToOwned::to_owned).collect()
    }

    /// Reloads or restarts HAProxy, and waits for the new worker.
    fn refresh_haproxy(&self, action: &str) {
        let worker = || {
            self.ask_haproxy("show info\n")
                .lines()
                .find(|line| line.starts_with("Pid:"))
                .map(ToOwned::to_owned)
        };
        let old = worker();
        self.balancer.sh(&format!("systemctl {action} haproxy"));
        eventually("a new worker", TIME_LIMIT, || worker() != old);
    }

    fn served_releases(&self) -> Vec<Option<String>> {
        self.apps.iter().map(release_of).collect()
    }

    /// Returns the apps that are down or get no requests from HAProxy.
    fn unavailable_apps(&self) -> BTreeSet<&'static str> {
        let apps = self.apps.iter().zip(self.statistics_column(STATUS_COLUMN));
        apps.filter(|(app, status)| !status.starts_with("UP") || connect(app, 8080).is_err())
            .map(|(app, _)| app.name)
            .collect()
    }

    #[track_caller]
    fn assert_serves(&self, release: &str) {
        assert_eq!(self.served_releases(), vec![Some(release.to_owned()); 4]);
        assert_eq!(self.unavailable_apps(), BTreeSet::new());
    }

    /// Starts a POST request but withholds its body, so that an app keeps waiting until [`finish_request`] is called.
    /// If that app stops, the request fails, because HAProxy cannot retry it on another app.
    fn start_request(&self) -> TcpStream {
        let mut stream = connect(&self.balancer, 80).unwrap();
        stream
            .write_all(b"POST / HTTP/1.0\r\nContent-Length: 1\r\n\r\n")
            .unwrap();
        stream
    }

    /// Runs `work` while a client sends requests continuously. All requests must succeed. At most `limit` apps may be
    /// unavailable at once.
    fn run_under_load(&self, limit: usize, work: impl FnOnce()) {
        let (mut open, mut requests) = (VecDeque::new(), 0);
        // Keep a request open on each app, so that a request fails if an app restarts without being drained.
        let request = || {
            open.push_back(self.start_request());
            requests += 1;
            if open.len() > self.apps.len() {
                finish_request(open.pop_front().unwrap());
            }
        };
        let (mut previous, mut most) = (BTreeSet::new(), 0);
        // `unavailable_apps` checks the apps one after the other, so one sample can list two apps that were never down
        // at the same time. Count only the apps that are unavailable in two consecutive samples.
        let sample = || {
            let current = self.unavailable_apps();
            most = most.max(current.intersection(&previous).count());
            previous = current;
        };
        repeat_during(request, || repeat_during(sample, work));
        open.into_iter().for_each(finish_request);
        assert!(
            (1..=limit).contains(&most),
            "{most} apps were unavailable at once: expected 1-{limit}"
        );
        println!("apps: 0 of {requests} requests failed; at most {most} unavailable, {limit} allowed");
    }
}

fn finish_request(stream: TcpStream) {
    let response = send_and_read_reply(stream, "x").unwrap();
    assert_eq!(response.split(' ').nth(1), Some("200"), "{response}");
}

fn no_request_fails_during_a_release(balancer: &Host<'_>) {
    let site = LoadBalancedSite::new(balancer);
    site.run_under_load(2, || {
        // The balancer must drain `app-3`, even though `--limit` excludes the balancer from the run.
        site.program("2").run(&["apply", "--limit", "app-3"], 0);
        site.program("3").run(&["apply"], 0);
    });
    site.assert_serves("3");
    assert_converged(&site.program("3"));
}

fn broken_release_stops_at_first_host(balancer: &Host<'_>) {
    let site = LoadBalancedSite::new(balancer);
    let mut expected = site.served_releases();
    expected[0] = None;
    site.run_under_load(1, || {
        for _ in 0..2 {
            site.apply_broken_release();
            assert_eq!(site.served_releases(), expected);
            assert_eq!(site.statistics_column(STATUS_COLUMN), ["MAINT", "UP", "UP", "UP"]);
        }
    });
    site.run_under_load(2, || {
        site.program("4").run(&["apply"], 0);
    });
    site.assert_serves("4");
}

fn reverted_canary_serves_again(balancer: &Host<'_>) {
    let site = LoadBalancedSite::new(balancer);
    let release = release_of(&site.apps[0]).unwrap();
    site.run_under_load(1, || {
        for words in [&["apply"][..], &["apply", "--allow-lockout"]] {
            site.reverting_program()
                .run(words, 4)
                .assert_output_contains("app-1: the update of demo-app failed and was reverted");
            site.assert_serves(&release);
            site.apps[0].sh("cd /var/lib/mesos-iac && test ! -e undo/log && test ! -e undo/armed.json");
        }
    });
    assert_converged(&site.program(&release));
    site.run_under_load(2, || {
        site.program("6").run(&["apply"], 0);
    });
    site.assert_serves("6");
}

fn killed_revert_is_finished_later(balancer: &Host<'_>) {
    let site = LoadBalancedSite::new(balancer);
    // The hook kills the agent, whose process ID is in the lock file, between the restored file and the restart.
    let release = site
        .before_good_start(r#"kill -KILL $(grep -o "process.:[0-9]*" /var/lib/mesos-iac/lock | cut -d: -f2); false"#);
    site.run_under_load(1, || {
        site.reverting_program().run(&["apply"], 5);
        assert_eq!(site.statistics_column(STATUS_COLUMN), ["MAINT", "UP", "UP", "UP"]);
        site.apps[0].sh(": >/run/hook");
        eventually("the end of the process that restores the service", TIME_LIMIT, || {
            !site.apps[0].succeeds("pgrep -f '[a-f0-9] guard-services$'")
        });
        site.reverting_program().run(&["apply"], 4);
    });
    site.assert_serves(&release);
    assert_converged(&site.program(&release));
}

fn failed_revert_keeps_the_drain(balancer: &Host<'_>) {
    let site = LoadBalancedSite::new(balancer);
    let release = site.before_good_start("false");
    site.run_under_load(1, || {
        site.reverting_program()
            .run(&["apply"], 4)
            .assert_output_contains("revert of demo-app  cannot restart service[app]");
        assert_eq!(site.statistics_column(STATUS_COLUMN), ["MAINT", "UP", "UP", "UP"]);
        site.program(&release)
            .run(&["pending"], 0)
            .assert_output_contains("app-1  restart service[app]");
        site.apps[0].sh(": >/run/hook");
        site.program(&release).run(&["apply"], 0);
    });
    site.assert_serves(&release);
}

fn drain_survives_reload_and_restart(balancer: &Host<'_>) {
    let site = LoadBalancedSite::new(balancer);
    let requests: Vec<_> = (0..8).map(|_| site.start_request()).collect();
    eventually("a session on the first app", TIME_LIMIT, || {
        site.statistics_column(SESSIONS_COLUMN)[0] != "0"
    });
    // After a reload, HAProxy's old worker process keeps serving the open sessions. Reload now, to test that the drain
    // also waits for such sessions.
    site.refresh_haproxy("reload");
    std::thread::scope(|scope| {
        scope.spawn(|| site.apply_broken_release());
        eventually("the drain", TIME_LIMIT, || {
            site.statistics_column(STATUS_COLUMN)[0] == "DRAIN"
        });
        site.refresh_haproxy("reload");
        std::thread::sleep(Duration::from_secs(1));
        assert_eq!(site.statistics_column(STATUS_COLUMN)[0], "DRAIN");
        requests.into_iter().for_each(finish_request);
    });
    for action in ["reload", "restart"] {
        site.refresh_haproxy(action);
        assert_eq!(site.statistics_column(STATUS_COLUMN)[0], "MAINT");
    }
    // Remove the server `app-4` from the HAProxy configuration. HAProxy can drain only servers that it knows, so the
    // next run must restore the configuration and reload HAProxy before it drains `app-4`.
    balancer.sh("sed -i /app-4/d /etc/haproxy/haproxy.cfg");
    site.refresh_haproxy("reload");
    site.program("5").run(&["apply"], 0);
    site.refresh_haproxy("reload");
    site.assert_serves("5");
}

/// Kills rolling updates at pseudorandom moments, and checks that the number of unavailable apps stays within the
/// limit. Set the environment variable `KILL_SEED` to choose different moments.
fn killed_updates_keep_enough_apps_available(balancer: &Host<'_>) {
    const KILLS_PER_BATCH_SIZE: u32 = 25;
    let site = LoadBalancedSite::new(balancer);
    let seed = std::env::var("KILL_SEED").unwrap_or_else(|_| "1".to_owned());
    let mut delays = (0_u32..).map(|index| BuildHasherDefault::<DefaultHasher>::new().hash_one((&seed, index)));
    for (limit, setting) in [(1, "demo.batch_percent=25"), (2, "demo.batch_percent=50")] {
        let mut update = ReleaseSeries {
            site: &site,
            setting,
            release: 1000 * limit,
            locked_runs: 0,
        };
        site.run_under_load(limit, || {
            // Spread the kills over the time it takes to update one host. That time depends on the machine, so measure
            // an update of all four apps and divide by four.
            let started = Instant::now();
            update.finish_current_release();
            let longest = (started.elapsed() / 4).min(Duration::from_secs(2));
            let (mut kills, mut in_turn) = (0, 0);
            for random in delays.by_ref().take(200) {
                let delay = longest * u32::try_from(random % 1000).unwrap() / 1000;
                // If an app is unavailable, the previous kill interrupted its update, and the next run begins by
                // resuming that update. Sometimes kill the run during this early phase.
                let is_early = random % 7 == 0 && !site.unavailable_apps().is_empty();
                if update.apply_and_kill_after(delay, is_early) {
                    kills += 1;
                    in_turn += u32::from(!site.unavailable_apps().is_empty());
                }
                if kills == KILLS_PER_BATCH_SIZE {
                    break;
                }
            }
            update.finish_current_release();
            println!(
                "apps: seed {seed}: {kills} kills, {in_turn} with an app out of service, {} releases, {} locked runs",
                update.release % 1000 - 1,
                update.locked_runs
            );
            assert!(kills == KILLS_PER_BATCH_SIZE && in_turn > kills / 3);
        });
        update.release -= 1;
        assert_converged(&update.program());
    }
}

/// A series of releases. Each release is applied repeatedly until one run finishes without being killed.
struct ReleaseSeries<'s> {
    site: &'s LoadBalancedSite<'s>,
    setting: &'s str,
    release: usize,
    locked_runs: u32,
}

impl ReleaseSeries<'_> {
    fn program(&self) -> Program<'_> {
        self.site
            .program(&self.release.to_string())
            .with_options(["--set", self.setting])
    }

    /// Starts `apply`, and sends SIGKILL after `delay`. If `is_early` is set, the delay begins immediately. Otherwise
    /// it begins as soon as an app becomes unavailable or available again. Returns `false` if the run finished before
    /// the signal.
    fn apply_and_kill_after(&mut self, delay: Duration, is_early: bool) -> bool {
        let before = self.site.unavailable_apps();
        let mut running = self.program().start(&["apply", "--format", "json"]);
        eventually("a turn", TIME_LIMIT, || {
            is_early || running.has_ended() || self.site.unavailable_apps() != before
        });
        let started = Instant::now();
        while started.elapsed() < delay && !running.has_ended() {
            std::thread::sleep(Duration::from_millis(5));
        }
        let ran = running.kill();
        if ran.status.is_none() {
            return true;
        }
        // This run may have found a host locked. That is not an error, because the agents of a previously killed run
        // keep their locks until they finish their current step.
        if HOSTS.iter().all(|host| ran.parse_report().result(host) != "locked") {
            ran.expect(0);
            self.site.assert_serves(&self.release.to_string());
            self.release += 1;
        } else {
            self.locked_runs += 1;
        }
        false
    }

    fn finish_current_release(&mut self) {
        let release = self.release;
        eventually("a run without locked hosts", TIME_LIMIT, || {
            assert!(!self.apply_and_kill_after(TIME_LIMIT, true), "the run hangs");
            self.release > release
        });
    }
}
