//! Tests releases of an app: real HAProxy under steady requests, and the options of `deploy`.

use super::fake_marathon::FakeMarathon;
use super::fake_releases::{ADDRESS, FakeReleases, FakeTask, SERVICE_PORT};
use crate::bed::{Bed, eventually};
use crate::program::Program;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::time::{Duration, Instant};

/// The host that follows the events, and the one that polls every ten seconds.
pub(super) const HOSTS: [&str; 2] = ["stream", "timer"];
const TIME_LIMIT: Duration = Duration::from_secs(60);

fn program(bed: &Bed) -> Program<'_> {
    Program::cluster(bed, "releases").with_hosts()
}

fn answers(bed: &Bed, host: &str) -> bool {
    let ask = || {
        let (mut stream, mut response) = (TcpStream::connect((bed.address(host), SERVICE_PORT))?, String::new());
        stream.set_read_timeout(Some(TIME_LIMIT))?;
        stream.write_all(b"GET / HTTP/1.0\r\n\r\n")?;
        stream.read_to_string(&mut response).map(|_| response)
    };
    ask().is_ok_and(|response| response.starts_with("HTTP/1.1 200"))
}

fn wait_for_answers(bed: &Bed) {
    eventually("answers of both hosts", TIME_LIMIT, || {
        HOSTS.iter().all(|host| answers(bed, host))
    });
}

/// Starts 20 requests a second on each host while `action` runs. Returns the start and the result of each request.
fn under_load(bed: &Bed, action: impl FnOnce() + Send) -> [Vec<(Instant, bool)>; 2] {
    std::thread::scope(|scope| {
        let (action, mut requests) = (scope.spawn(action), [Vec::new(), Vec::new()]);
        while !action.is_finished() {
            for (host, requests) in HOSTS.into_iter().zip(&mut requests) {
                requests.push(scope.spawn(move || (Instant::now(), answers(bed, host))));
            }
            std::thread::sleep(Duration::from_millis(50));
        }
        requests.map(|all| all.into_iter().map(|request| request.join().unwrap()).collect())
    })
}

fn wait_for_poll(bed: &Bed, marathon: &FakeReleases) {
    marathon.state().readers.clear();
    eventually("a poll", TIME_LIMIT, || {
        marathon
            .state()
            .readers
            .iter()
            .any(|reader| reader == bed.address("timer"))
    });
}

fn good_tasks(is_alive: Option<bool>) -> Vec<FakeTask> {
    vec![FakeTask::start(200, is_alive), FakeTask::start(200, is_alive)]
}

/// Makes a release that never becomes fit, and lets Marathon elect a leader during it.
fn release_bad_tasks(bed: &Bed, marathon: &FakeReleases) {
    let settle = || {
        wait_for_poll(bed, marathon);
        std::thread::sleep(Duration::from_secs(3));
    };
    marathon.publish(|state| {
        state.is_deploying = true;
        state
            .tasks
            .extend([None, Some(false), Some(true), Some(true)].map(|is_alive| FakeTask::start(503, is_alive)));
        state.tasks[4].is_ready = Some(false);
    });
    settle();

    marathon.state().lacks_leader = true;
    marathon.state().streams.clear();
    settle();

    marathon.publish(|state| {
        state.lacks_leader = false;
        state
            .tasks
            .iter_mut()
            .for_each(|task| (task.is_alive, task.is_ready) = (None, None));
    });
    settle();
}

/// Returns for each host the seconds from `release` to the end of the failures.
fn measure_gaps(bed: &Bed, release: impl FnOnce()) -> [f64; 2] {
    let started = Instant::now();
    release();
    let requests = under_load(bed, || {
        wait_for_answers(bed);
        std::thread::sleep(Duration::from_secs(1));
    });

    requests.map(|all| {
        let first_good = all.iter().rposition(|(_, is_ok)| !is_ok).map_or(0, |index| index + 1);
        (all[first_good].0 - started).as_secs_f64()
    })
}

pub(super) fn haproxy_serves_only_fit_tasks(bed: &Bed) -> String {
    bed.in_network(|| {
        let marathon = FakeReleases::start();
        marathon.publish(|state| (state.has_checks, state.tasks) = (true, good_tasks(Some(true))));
        let following = program(bed).with_env_var("FOLLOW", "1");
        program(bed).run(&["apply"], 0);
        for (command, status) in [("plan", 2), ("apply", 2), ("apply", 0)] {
            following.run(&[command, "--detailed-exitcode"], status);
        }
        wait_for_answers(bed);

        let requests = under_load(bed, || release_bad_tasks(bed, &marathon)).concat();
        assert_eq!(requests.iter().filter(|(_, is_ok)| !is_ok).count(), 0);

        let [_, checked] = measure_gaps(bed, || {
            marathon.publish(|state| (state.is_deploying, state.tasks) = (false, good_tasks(Some(true))));
        });
        let gaps = [(); 3].map(|()| {
            wait_for_poll(bed, &marathon);
            measure_gaps(bed, || marathon.publish(|state| (state.has_checks, state.tasks) = (false, good_tasks(None))))
        });

        // Without the setting, the timer takes over again.
        program(bed).run(&["apply"], 0);
        marathon.publish(|state| state.tasks = good_tasks(None));
        wait_for_answers(bed);
        format!(
            "none of {} requests lost; seconds without answers, with the stream and with polling: {gaps:.2?}; with polling during a \
             known deployment: {checked:.2}",
            requests.len()
        )
    })
}

pub(super) fn deploy_replaces_stuck_app_and_prunes_the_last(bed: &Bed) -> String {
    let marathon = bed.in_network(|| FakeMarathon::start_at(format!("{ADDRESS}:8081").parse().unwrap()));
    marathon.state().is_instant = true;
    marathon.state().missing_images.push("typo".to_owned());
    let with_image = |image| program(bed).with_env_var("IMAGE", image);

    with_image("typo")
        .run(&["deploy"], 4)
        .assert_output_contains("timed out");
    with_image("web")
        .run(&["deploy"], 4)
        .assert_output_contains("`deploy --force`");
    with_image("web").run(&["deploy", "--force"], 0);
    with_image("web").run(&["deploy", "--detailed-exitcode"], 0);

    program(bed)
        .run(&["deploy"], 1)
        .assert_output_contains("`deploy --prune`");
    program(bed)
        .run(&["deploy", "--plan", "--prune"], 0)
        .assert_output_contains("/web");
    assert_eq!(marathon.state().apps.len(), 1);
    program(bed).run(&["deploy", "--prune"], 0);
    assert!(marathon.state().apps.is_empty());
    marathon.take_write_requests().join(", ")
}
