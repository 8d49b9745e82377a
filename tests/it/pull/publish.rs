//! `publish`, `pause` and `resume`, with simulated hosts.

use super::simulation::{DAY, PUBLISH, SECRET, Simulation, assert_has, events};
use crate::support::ProgramOutput;
use base64::{Engine as _, engine::general_purpose::STANDARD_NO_PAD as BASE64};
use mesos_iac::testing::simulated_hosts::SimulatedNews as News;
use serde_json::{Value, json};

#[track_caller]
fn summary(output: ProgramOutput, code: i32) -> Value {
    events(&output.expect(code), "summary").remove(0)
}

/// Returns the plain forms of all bundles that the keys of a host open.
fn readable_bundles(site: &Simulation, host: usize) -> Vec<String> {
    let opened = site
        .objects()
        .into_values()
        .filter_map(|object| site.fleet.hosts[host].open_bundle(&object));
    opened.map(|plain| String::from_utf8(plain).unwrap()).collect()
}

#[test]
fn plan_writes_nothing() {
    let site = Simulation::enrolled();
    let before = site.objects();
    assert_has(
        &site.run_with_secret(&format!("{PUBLISH} --plan")).expect(0).stdout,
        &["web-"],
    );
    assert_eq!(site.objects(), before);
}

#[test]
fn unchanged_definition_writes_nothing() {
    let site = Simulation::published();
    let before = site.objects();
    let last = summary(site.publish(""), 0);
    assert_eq!(
        json!([last["release"], last["changed"], last["traffic"]["puts"]]),
        json!([1, 0, 0])
    );
    assert_eq!(site.objects(), before);
}

#[test]
fn no_wait_leaves_a_rollout_that_publish_continues() {
    let (site, options) = (Simulation::published(), "--set simulated.release=2 --waves 1%");
    assert_eq!(
        summary(site.publish(&format!("{options} --no-wait")), 3)["complete"],
        false
    );
    site.fleet.tick().unwrap();
    assert_has(
        &site.status("").expect(0).stdout,
        &["rollout: unfinished", "waits for its wave"],
    );
    let last = summary(site.publish(options), 0);
    assert_eq!(json!([last["release"], last["complete"]]), json!([2, true]));
    assert_eq!(site.column("", "state"), ["current"; 7]);
}

#[test]
fn failure_in_the_first_wave_halts_the_rollout() {
    let mut site = Simulation::published();
    site.fleet.failure = Some("no space".to_owned());
    assert!(summary(site.publish("--set simulated.release=2 --waves 1%"), 4)["halted"].is_string());
    assert_has(
        &site.status("").expect(4).stdout,
        &["rollout: halted", "6 behind, 1 failed"],
    );
}

#[test]
fn renew_needs_no_secret_and_keeps_the_release() {
    let site = Simulation::published();
    for (seconds, code, message) in [(3 * DAY - 60, 0, "head: expires in 2d"), (0, 4, "head: expired")] {
        site.fleet.expire_head(seconds).unwrap();
        assert_has(&site.status("").expect(code).stdout, &[message, "publish --renew"]);
        site.run("publish --renew").expect(0);
        assert!(!site.status("--detailed-exitcode").expect(0).stdout.contains("head:"));
    }
    assert_eq!(site.release()["release"], 1);
}

#[test]
fn pause_counts_once_the_host_has_reported_it() {
    let mut site = Simulation::published();
    site.fleet.join("workers", &["one"]).unwrap();
    site.run("pause web-1,workers --for 2d --reason disk-swap").expect(0);
    assert_has(&site.status("").stdout, &["pause not confirmed", "8 current"]);
    site.fleet.tick().unwrap();
    assert_eq!(
        site.column("web-[0-1],workers", "state"),
        ["current", "paused", "paused"]
    );
    let pause = site.column("web-1", "pause").remove(0);
    assert_has(
        &site.status("").stdout,
        &[&format!("by {} until", pause["author"].as_str().unwrap()), "disk-swap"],
    );
    site.run("resume web-1").expect(0);
    site.fleet.tick().unwrap();
    assert_eq!(site.column("web-1,workers", "state"), ["current", "paused"]);
}

#[test]
fn bad_input_is_refused_before_anything_is_written() {
    let site = Simulation::enrolled();
    let before = site.objects();
    for (option, values) in [
        ("--waves", &["", "0%", "101%", "50%,10%", "half"][..]),
        ("--max-failures", &["-1", "some"]),
        ("--allow-down", &["-1"]),
        ("--confirm", &["soon", "0s"]),
        ("--roll-call", &["-1s"]),
        ("--wave-timeout", &["never"]),
    ] {
        for value in values {
            assert_has(
                &site
                    .run_with_secret(&format!("{PUBLISH} {option}={value}"))
                    .expect(1)
                    .stderr,
                &[option],
            );
        }
    }
    for (line, message) in [
        (PUBLISH, "TOKEN"),
        ("publish --renew --plan", "cannot be used with"),
        ("pause web-1 --for 1h", "--reason"),
        ("pause web-1 --reason x", "--for"),
        ("pause web-1 --for 8d --reason x", "7d"),
        ("pause web-1 --for 1h --reason=", "reason"),
        ("pause web-7 --for 1h --reason x", "enroll"),
        ("resume db-1", "matches no host"),
    ] {
        assert_has(&site.run(line).expect(1).stderr, &[message]);
    }
    assert_eq!(site.objects(), before);
}

#[test]
fn store_cannot_read_bundles_or_reports() {
    let (site, encoded) = (Simulation::published(), BASE64.encode(SECRET));
    site.report(0, News::Problem("report-canary"));
    site.fleet.store_run(&[0], 0, "operator", "file[/run-canary]").unwrap();
    assert_has(&readable_bundles(&site, 0).concat(), &["plain-canary", &encoded]);
    for (path, content) in site.objects() {
        let text = String::from_utf8_lossy(&content);
        for hidden in ["canary", &encoded, "/etc/", "private-key"] {
            assert!(!text.contains(hidden), "{hidden} is in {}", path.display());
        }
    }
}

#[test]
fn host_or_pool_key_opens_only_its_own_bundle() {
    let mut site = Simulation::published();
    site.fleet.join("workers", &["web-0"]).unwrap();
    site.fleet.join("builders", &["workers"]).unwrap();
    for (host, name) in [(0, "web-0"), (1, "web-1"), (7, "workers"), (8, "builders")] {
        let bundles = readable_bundles(&site, host);
        assert_eq!(bundles.len(), 1, "{name}");
        assert_has(bundles[0].lines().next().unwrap(), &[&format!(r#""host":"{name}""#)]);
    }
}

#[test]
fn read_key_cannot_publish() {
    let site = Simulation::published();
    let (key, before) = (site.keep_only_read_key(), site.objects());
    for command in [
        format!("{PUBLISH} --set simulated.release=2").as_str(),
        "publish --renew",
        "pause web-1 --for 1h --reason x",
    ] {
        for option in [String::new(), format!("--publish-key file:{}", key.display())] {
            assert_has(
                &site.run_with_secret(&format!("{command} {option}")).expect(1).stderr,
                &["missing publish key"],
            );
        }
    }
    assert_eq!(site.objects(), before);
    site.fleet.sign_head_with_read_key().unwrap();
    assert_has(&site.status("").expect(4).stderr, &["signature does not match"]);
}

#[test]
fn check_needs_no_usable_directory_of_machines() {
    let site = Simulation::enrolled();
    std::fs::write(site.lab.path("file"), "").unwrap();
    site.run("check --machines file").expect(0);
}
