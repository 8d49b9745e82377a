//! Stages, soaks, gates, notices and pruning, with simulated hosts.

use super::simulation::{Simulation, assert_has};
use mesos_iac::testing::simulated_hosts::SimulatedNews as News;
use serde_json::{Value, json};

fn staged() -> Simulation {
    let site = Simulation::published();
    let output = site
        .roll_out("publish --set simulated.release=2 --to web-[0-1]")
        .expect(0);
    assert_has(
        &output.stdout,
        &["the stage of release 2 is complete", "wait for `promote`: 7"],
    );
    assert_eq!(site.releases(), ["2", "2", "1", "1", "1", "1", "1"]);
    site
}

#[test]
fn promote_needs_neither_definition_nor_secret() {
    let site = staged();
    assert_has(
        &site.status("").expect(0).stdout,
        &[
            "web-[2-6]  behind: the host waits for `promote`",
            "complete for web-[0-1]",
        ],
    );
    let before = site.objects();
    assert_has(
        &site.roll_out("promote web-2 --plan").expect(0).stdout,
        &["wave 1 would change web-2"],
    );
    assert_eq!(site.objects(), before);
    site.roll_out("promote web-[2-3] --set simulated.release=invalid")
        .expect(0);
    assert_eq!(site.releases(), ["2", "2", "2", "2", "1", "1", "1"]);
    site.roll_out("promote *").expect(0);
    assert_eq!(site.releases(), ["2"; 7]);
    assert_eq!(
        json!([site.release()["release"], site.release()["held"]]),
        json!([2, 0])
    );
    let output = site.roll_out("publish --set simulated.release=2").expect(0);
    assert_has(&output.stdout, &["release 2 is current"]);
}

#[test]
fn repeated_stage_writes_nothing() {
    let site = staged();
    let before = site.objects();
    site.roll_out("publish --set simulated.release=2 --to web-[0-1]")
        .expect(0);
    site.roll_out("promote web-0").expect(0);
    assert_eq!(site.objects(), before);
}

#[test]
fn next_release_replaces_the_one_that_waits() {
    let site = staged();
    site.roll_out("publish --set simulated.release=3 --to web-0").expect(0);
    assert_eq!(site.releases(), ["3", "2", "1", "1", "1", "1", "1"]);
    site.roll_out("promote *").expect(0);
    assert_eq!(site.releases(), ["3"; 7]);
}

#[test]
fn new_member_outside_the_stage_gets_the_old_bundle() {
    let mut site = staged();
    site.fleet.join("workers", &["one"]).unwrap();
    assert_eq!(site.releases()[7], "1");
    site.roll_out("promote workers").expect(0);
    site.fleet.join("workers", &["two"]).unwrap();
    assert_eq!(site.releases()[6..], ["1", "2", "2"]);
}

#[test]
fn broken_or_halted_stage_is_not_promoted() {
    let mut site = staged();
    site.report(1, News::UnhealthyRole("web"));
    assert_has(
        &site.roll_out("promote *").expect(1).stderr,
        &["web-1: a health check of web fails"],
    );
    site.fleet.failure = Some("no space".to_owned());
    site.roll_out("publish --set simulated.release=3 --to web-0").expect(4);
    assert_has(
        &site.roll_out("promote * --undo halt").expect(1).stderr,
        &["its rollout is halted"],
    );
    assert_eq!(site.releases()[2..], ["1"; 5]);
}

#[test]
fn bad_steering_is_refused_before_anything_is_written() {
    let site = Simulation::enrolled();
    let before = site.objects();
    for (line, message) in [
        ("publish --to db-1", "matches no host"),
        ("publish --soak soon", "--soak"),
        ("publish --soak 25h", "--soak"),
        ("publish --gate=", "--gate"),
        ("promote", "HOST"),
        ("promote db-1", "matches no host"),
        ("promote *", "run `publish`"),
        ("rollback", "no earlier complete release"),
        ("rollback 7", "release 7"),
    ] {
        assert_has(&site.roll_out(line).expect(1).stderr, &[message]);
    }
    assert_eq!(site.objects(), before);
}

#[test]
fn gate_hears_of_each_wave_and_can_halt() {
    let site = Simulation::published();
    let publish = "publish --set simulated.release=2 --waves 1%,30%";
    let output = site
        .roll_out(&format!(
            "{publish} --gate 'cat >>gates; test $MESOS_IAC_WAVE = 1 # canary'"
        ))
        .expect(4);
    assert_has(&output.stderr, &["the gate has failed", "after wave 2"]);
    assert!(!output.to_string().contains("canary"), "{output}");
    let gates: Vec<Value> = site
        .lab
        .read("gates")
        .lines()
        .map(|line| line.parse().unwrap())
        .collect();
    assert_eq!(
        json!([gates.len(), gates[0]["release"], gates[0]["hosts"]]),
        json!([2, 2, ["web-0"]])
    );
    assert_eq!(site.releases()[3..], ["1"; 4]);
    assert_has(
        &site.roll_out("promote --continue --undo halt").expect(1).stderr,
        &["missing `--gate`"],
    );
    site.roll_out("promote --continue --undo halt --gate true").expect(0);
    assert_eq!(site.releases(), ["2"; 7]);
}

#[test]
fn halted_rollout_continues_with_its_soak() {
    let site = Simulation::published();
    site.roll_out("publish --set simulated.release=2 --soak 1s --waves 100% --no-wait")
        .expect(3);
    site.run("halt").expect(0);
    assert_has(
        &site.roll_out("promote --continue --undo halt").expect(0).stdout,
        &["healthy for 1s"],
    );
}

#[test]
fn interrupted_rollout_keeps_its_gate() {
    let (site, publish) = (Simulation::published(), "publish --set simulated.release=2");
    site.roll_out(&format!("{publish} --gate false --no-wait")).expect(3);
    assert_has(&site.roll_out(publish).expect(1).stderr, &["missing `--gate`"]);
    site.roll_out(&format!("{publish} --gate false")).expect(4);
    assert_eq!(site.releases()[1..], ["1"; 6]);
}

#[test]
fn notify_hears_of_ends_and_halts_as_text() {
    let mut site = Simulation::published();
    site.variables.insert(
        "MESOS_IAC_NOTIFY",
        r#"cat >>events; echo "$MESOS_IAC_RESULT $MESOS_IAC_RELEASE" >>results"#.to_owned(),
    );
    for _ in 0..2 {
        site.roll_out("publish --set simulated.release=2 --waves 100%")
            .expect(0);
    }
    site.roll_out("publish --set simulated.release=3 --no-wait").expect(3);
    site.run("halt --reason '$(touch injected)'").expect(0);
    site.fleet.failure = Some("no space".to_owned());
    site.roll_out("publish --set simulated.release=4 --undo halt").expect(4);
    assert_eq!(site.lab.read("results"), "complete 2\nhalted 3\nhalted 4\n");
    assert_has(
        &site.lab.read("events"),
        &["$(touch injected)", "the release failed on web-"],
    );
    assert!(!site.lab.exists("injected"));
    site.fleet.failure = None;
    assert_has(
        &site.roll_out("rollback --notify false").expect(0).stderr,
        &["warning: the command of `--notify` has failed"],
    );
}

#[test]
fn release_says_what_stays_and_what_it_prunes() {
    let mut site = Simulation::enrolled();
    site.fleet.join("workers", &["one"]).unwrap();
    site.roll_out("publish --set simulated.release=extra --waves 100%")
        .expect(0);
    let plan = site.roll_out("publish --prune --plan").expect(0).stdout;
    assert_has(
        &plan,
        &[
            "prune on ",
            "workers",
            "them:\n  - command[migrate]\n  - file[/etc/extra]\n",
        ],
    );
    let kept = site.roll_out("publish --waves 100%").expect(0).stdout;
    assert_has(&kept, &["stay on the hosts until `publish --prune`"]);
    site.report(7, News::Orphan("file[/etc/extra]"));
    let pruned = site.roll_out("publish --prune").expect(0).stdout;
    assert_has(
        &pruned,
        &["prune on workers,", "wave 1: workers.one.", "applied on 1 of 1"],
    );
    assert_has(&site.roll_out("publish --prune").expect(0).stdout, &["is current"]);
}

#[test]
fn stage_narrows_an_unfinished_rollout() {
    let (site, publish) = (Simulation::published(), "publish --set simulated.release=2");
    site.roll_out(&format!("{publish} --no-wait")).expect(3);
    assert_has(
        &site.roll_out("promote web-1").expect(1).stderr,
        &["it includes web-[0,2-6]"],
    );
    site.roll_out(&format!("{publish} --to web-1")).expect(0);
    assert_eq!(site.releases(), ["2", "2", "1", "1", "1", "1", "1"]);
}

#[test]
fn publish_widens_only_a_stage_that_has_succeeded() {
    let (site, publish) = (Simulation::published(), "publish --set simulated.release=2");
    site.roll_out(&format!("{publish} --to web-[0-1] --no-wait")).expect(3);
    assert_has(&site.roll_out(publish).expect(1).stderr, &["its rollout is unfinished"]);
    site.roll_out("promote --continue").expect(0);
    assert_eq!(site.releases()[1..3], ["2", "1"]);
    site.roll_out(publish).expect(0);
    assert_eq!(site.releases(), ["2"; 7]);
}

#[test]
fn silent_failed_or_untried_stage_is_not_promoted() {
    for (news, reason) in [
        (News::Age(4 * 3600), "silent since"),
        (News::Failure("no space"), "no space"),
        (News::DueReboot, "a reboot is due"),
    ] {
        let site = staged();
        site.report(1, news);
        assert_has(
            &site.roll_out("promote *").expect(1).stderr,
            &[&format!("web-1: {reason}")],
        );
    }
    let site = Simulation::published();
    site.run("pause web-0 --for 1h --reason swap").expect(0);
    site.roll_out("publish --set simulated.release=2 --to web-0").expect(0);
    assert_has(
        &site.roll_out("promote *").expect(1).stderr,
        &["web-0: the release is not applied"],
    );
}

#[test]
fn stage_that_has_just_died_is_not_promoted() {
    let site = staged();
    site.roll_out("promote web-2").expect(0);
    for command in ["promote *", "publish --set simulated.release=2"] {
        // No host ticks during this command.
        let output = site.run_with_secret(&format!("{command} --agent /bin/true --ssh-config none --roll-call 1s"));
        assert_has(
            &output.expect(1).stderr,
            &["web-0: no answer to the roll call", "web-2: no answer to the roll call"],
        );
        assert_eq!(site.releases()[3..], ["1"; 4]);
    }
    site.roll_out("promote *").expect(0);
    assert_eq!(site.releases(), ["2"; 7]);
}

#[test]
fn halt_during_the_roll_call_stops_a_promotion() {
    let site = staged();
    let head = || std::fs::read(site.object("head")).unwrap();
    let before = head();
    let output = std::thread::scope(|scope| {
        let promotion = scope.spawn(|| site.run("promote * --ssh-config none --roll-call 60s"));
        while head() == before && !promotion.is_finished() {
            std::thread::sleep(std::time::Duration::from_millis(20));
        }
        site.run("halt").expect(0);
        site.fleet.follow(|| promotion.join().unwrap()).unwrap()
    });
    assert_has(&output.expect(1).stderr, &["such as `halt`"]);
    assert_eq!(site.releases()[2..], ["1"; 5]);
}

#[test]
fn gate_that_has_halted_a_wave_judges_it_again() {
    let site = Simulation::published();
    site.roll_out("publish --set simulated.release=2 --to web-[0-1] --gate false")
        .expect(4);
    site.roll_out("promote --continue --undo halt --gate false").expect(4);
    assert_eq!(site.releases()[..2], ["2", "1"]);
    site.roll_out("promote --continue --undo halt --gate 'test $MESOS_IAC_WAVE = 1'")
        .expect(4);
    site.roll_out("promote --continue --undo halt --gate false").expect(4);
    site.roll_out("promote --continue --undo halt --gate true").expect(0);
}

#[test]
fn scheduled_job_ends_no_halt() {
    let site = Simulation::published();
    site.roll_out("publish --set simulated.release=2 --no-wait").expect(3);
    site.roll_out("promote --continue --no-wait").expect(3);
    site.run("halt --reason errors").expect(0);
    assert_has(
        &site.roll_out("promote --continue").expect(1).stderr,
        &["the halt of release 2 ends", "errors", "--undo halt"],
    );
    assert_eq!(site.release()["rollout"], "halted");
}

#[test]
fn pruning_waits_for_its_hosts_through_later_stages() {
    let site = Simulation::published();
    site.report(5, News::Orphan("file[/etc/extra]"));
    let has_pruning = |line: &str| site.roll_out(line).expect(0).stdout.contains("prune on");
    assert!(!has_pruning("publish --prune --to web-0"));
    assert!(has_pruning("promote * --plan"));
    assert!(!has_pruning("publish --set simulated.release=2 --to web-0"));
    assert!(has_pruning("promote * --waves 100%"));
    site.report(5, News::Orphan("file[/etc/extra]"));
    assert!(!has_pruning("publish --set simulated.release=2 --prune --to web-0"));
    assert!(!has_pruning("rollback 1"));
}

#[test]
fn pruning_covers_hosts_that_have_skipped_a_release() {
    let mut site = Simulation::enrolled();
    site.roll_out("publish --set simulated.release=extra --waves 100%")
        .expect(0);
    site.fleet.failure = Some("no space".to_owned());
    site.roll_out("publish --set simulated.release=2").expect(4);
    let plan = |site: &Simulation, options: &str| {
        site.roll_out(&format!("publish --plan --set simulated.release={options}"))
            .expect(0)
            .stdout
    };
    assert_has(
        &plan(&site, "3 --prune"),
        &["prune on web-[0-6]", "  - file[/etc/extra]"],
    );
    site.roll_out("publish --set simulated.release=3 --prune").expect(4);
    assert_has(&plan(&site, "4"), &["prune on web-[0-6]"]);
    assert!(!plan(&site, "extra").contains("prune on"));
}

#[test]
fn later_pruning_covers_a_host_without_the_release() {
    let site = Simulation::enrolled();
    site.roll_out("publish --set simulated.release=extra --waves 100%")
        .expect(0);
    site.run("pause web-3 --for 1h --reason swap").expect(0);
    site.roll_out("publish --waves 100%").expect(0);
    assert_has(
        &site.roll_out("publish --prune").expect(0).stdout,
        &["prune on web-3", "  - file[/etc/extra]"],
    );
    assert_has(&site.roll_out("publish --prune").expect(0).stdout, &["is current"]);
}

#[test]
fn first_stage_still_counts_after_the_second() {
    let site = staged();
    site.roll_out("promote web-2").expect(0);
    site.report(1, News::DueReboot);
    assert_has(
        &site.roll_out("promote *").expect(1).stderr,
        &["web-1: a reboot is due"],
    );
}

#[test]
fn pause_hides_no_unhealthy_stage() {
    let site = staged();
    site.run("pause web-1 --for 1h --reason debugging").expect(0);
    site.report(1, News::UnhealthyRole("web"));
    assert_has(
        &site.roll_out("promote *").expect(1).stderr,
        &["web-1: paused and unhealthy"],
    );
}
