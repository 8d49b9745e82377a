//! Tests the revert of a failed turn.

use super::*;
use crate::cli::progress::{installed_lab, parse_json_lines, run};
use crate::support::assert_snapshot;
use crate::support::short_or_long;
use mesos_iac::converge::RevertedTurn;

const APPLY_BROKEN: &str = "apply --set release=broken";
const LOG: &str = "hosts/app-1/.mesos-iac/state/undo/log";

fn reverted_turn(run: &FakeRun) -> Option<&RevertedTurn> {
    run.events().iter().find_map(|(_, event)| match event {
        Event::TurnReverted(turn) => Some(turn),
        _ => None,
    })
}

fn site_with(extra: fn(&mut Cx<'_>)) -> FakeSite {
    FakeSite::new(2, RoleSettings { extra, ..ONE_AT_A_TIME })
}

impl FakeSite {
    fn apply_broken(&mut self) -> FakeRun {
        self.set_version(BROKEN_VERSION).apply()
    }

    fn text_on_canary(&self, path: &str) -> Option<String> {
        self.fake.host("h1").system().text(path)
    }

    /// Asserts that all hosts serve, and that version 1 needs no change, restart or turn.
    #[track_caller]
    fn assert_untouched(&mut self) {
        assert_eq!(self.drained_hosts(), "");
        let run = self.set_version("1").apply();
        assert_eq!(
            (run.changes(), run.failures(), format_batches(&run)),
            (vec![], vec![], String::new())
        );
    }
}

#[test]
fn canary_serves_again_and_the_update_stops() {
    let mut site = FakeSite::new(4, CANARY);
    let before = site.set_version(BROKEN_VERSION).plan();
    for _ in 0..2 {
        let run = site.apply_broken();
        assert_eq!(format_batches(&run), "h1");
        assert!(!run.summary("h1").unwrap().is_success());
        assert_turn_stopped(&run, "h2", "the update of front failed on h1");
        assert_eq!(site.fake.plan().plan("h1"), before.plan("h1"));
    }
    site.assert_untouched();
    assert_eq!(format_batches(&site.set_version("2").apply()), "h1|h2 h3|h4");
    site.apply_broken();
    assert_eq!(site.text_on_canary("/etc/front").unwrap(), "2");
}

#[test]
fn tolerated_failures_are_all_reverted() {
    let mut site = FakeSite::new(3, ONE_AT_A_TIME);
    site.fake.max_failures(1);
    assert_eq!(format_batches(&site.apply_broken()), "h1|h2");
    site.assert_untouched();
}

#[test]
fn package_stays_managed_and_pruned_file_returns() {
    let mut site = site_with(|cx| {
        cx.add(file("/etc/old").content("old"));
    });
    site.front.extra = |cx| {
        cx.add(package("new"));
        cx.add(file("/etc/new").content(""));
    };
    site.fake.prune();
    let run = site.apply_broken();
    let turn = reverted_turn(&run).unwrap();
    assert_eq!(turn.kept, ["package[new]".parse().unwrap()]);
    assert!(turn.actions.contains(&"restored /etc/old".to_owned()), "{turn:?}");
    assert_eq!(site.text_on_canary("/etc/new"), None);
    site.front.extra = |_| {};
    let run = site.set_version("1").plan();
    let orphans = run.plan("h1").unwrap().orphans.iter();
    let orphans: BTreeSet<&str> = orphans.map(|orphan| orphan.id.key.as_str()).collect();
    assert_eq!(orphans, ["/etc/old", "new"].into());
}

#[test]
fn service_that_read_no_change_is_not_restarted() {
    let mut site = FakeSite::new(2, ONE_AT_A_TIME);
    site.front.extra = |cx| {
        let front = resource::<Service>("front");
        cx.add(command(["migrate"]).creates("/migrated").before(front));
    };
    site.fake.prepare("h*", |system| system.with_command(["migrate"], 1));
    let run = site.set_version("2").apply();
    assert_eq!(reverted_turn(&run).unwrap().actions, ["restored /etc/front"]);
    site.front.extra = |_| {};
    site.assert_untouched();
}

#[test]
fn chain_of_restarts_is_repeated_in_order() {
    let mut site = site_with(|cx| {
        cx.add(service("a").running().restart_on(resource::<Service>("front")));
    });
    let run = site.apply_broken();
    assert_eq!(
        reverted_turn(&run).unwrap().actions[2..],
        ["restarted service[front]", "restarted service[a]"]
    );
    site.assert_untouched();
}

#[test]
fn other_role_is_not_restarted_for_a_reverted_file() {
    let store = RoleSettings {
        extra: |cx| {
            cx.add(service("reader").running().restart_on(resource::<File>("/etc/front")));
        },
        ..ONE_AT_A_TIME
    };
    let mut site = FakeSite::with_store(2, ONE_AT_A_TIME, Some(store));
    assert_eq!(format_batches(&site.apply_broken()), "h1");
    site.assert_untouched();
    assert!(
        !site
            .fake
            .host("h1")
            .system()
            .machine()
            .actions
            .contains_key("restart reader.service")
    );
}

#[test]
fn after_turn_follows_the_revert() {
    let steps = || {
        RollingUpdate::one_at_a_time()
            .before_turn(file("/etc/away").content(""))
            .after_turn(file("/etc/away").absent())
    };
    let mut site = FakeSite::new(2, settings_with_update(steps));
    site.apply_broken();
    assert_eq!(site.text_on_canary("/etc/away"), None);
    site.assert_untouched();
}

#[test]
fn revert_survives_an_interruption_at_any_event() {
    let events = FakeSite::new(2, ONE_AT_A_TIME).apply_broken().events().len();
    for count in (0..events).step_by(short_or_long(5, 1)) {
        let mut site = FakeSite::new(2, ONE_AT_A_TIME);
        site.fake.interrupt_after(count);
        site.apply_broken();
        assert_eq!(format_batches(&site.apply_broken()), "h1", "{count}");
        site.assert_untouched();
    }
}

#[test]
fn run_that_keeps_failures_deletes_the_saved_state() {
    let lab = lab_with_open_turn();
    run(&lab, "apply --keep-failed --set release=broken").expect(4);
    assert!(!lab.exists(LOG));
    let ran = run(&lab, APPLY_BROKEN).expect(4);
    assert!(ran.stdout.contains("no earlier state of app is saved"), "{ran}");
    assert_eq!(lab.read("hosts/lb/etc/app-1"), "drained");
}

#[test]
fn report_shows_the_revert() {
    let lab = installed_lab();
    std::fs::write(lab.path("hosts/app-1/etc/release"), b"\xff\0").unwrap();
    assert_snapshot("progress__reverted", run(&lab, APPLY_BROKEN).expect(4));
    assert_eq!(std::fs::read(lab.path("hosts/app-1/etc/release")).unwrap(), b"\xff\0");
    assert!(!lab.exists(LOG));
    let lines = parse_json_lines(&run(&lab, &format!("{APPLY_BROKEN} --format json")).expect(4));
    assert_eq!(lines.last().unwrap()["undone"]["not_updated"][0]["reason"], "reverted");
}

/// Returns sandboxes in which `app-1` was unhealthy after its revert, and has a third release by now.
fn lab_with_open_turn() -> Lab {
    let lab = installed_lab();
    std::fs::write(lab.path("hosts/app-1/etc/sick"), "").unwrap();
    let ran = run(&lab, APPLY_BROKEN).expect(4);
    assert!(
        ran.stdout.contains("revert of app  the health check did not pass"),
        "{ran}"
    );
    assert_eq!(lab.read("hosts/lb/etc/app-1"), "drained");
    std::fs::remove_file(lab.path("hosts/app-1/etc/sick")).unwrap();
    std::fs::write(lab.path("hosts/app-1/etc/release"), "third").unwrap();
    lab
}

#[test]
fn incomplete_last_record_is_ignored() {
    let lab = lab_with_open_turn();
    std::fs::write(lab.path(LOG), lab.read(LOG) + "{\"roles\":").unwrap();
    run(&lab, APPLY_BROKEN).expect(4);
    assert_eq!(lab.read("hosts/app-1/etc/release"), "1\n");
    assert_eq!(lab.read("hosts/lb/etc/app-1"), "ready");
}

#[test]
fn damaged_log_is_kept_and_restores_nothing() {
    for content in [&b""[..], b"{\"format\":2}\n", b"{\"format\":1}\n\xff\n"] {
        let lab = lab_with_open_turn();
        std::fs::write(lab.path(LOG), content).unwrap();
        let ran = run(&lab, APPLY_BROKEN).expect(4);
        assert!(ran.stdout.contains("this turn cannot be reverted"), "{ran}");
        assert_eq!(std::fs::read(lab.path(&format!("{LOG}.damaged"))).unwrap(), content);
        run(&lab, "apply --set release=2").expect(0);
    }
}

#[test]
fn masked_diff_shows_the_restored_release() {
    let lab = installed_lab();
    std::fs::write(lab.path("token"), "xyzzy-token").unwrap();
    run(&lab, "apply --set release=secret-1").expect(0);
    std::fs::write(lab.path("hosts/app-1/etc/sick"), "").unwrap();
    run(&lab, "apply --set release=secret-2").expect(4);
    let plan = run(&lab, "plan --limit app-1 --set release=secret-2").stdout;
    assert!(plan.contains("-login of secret-1") && !plan.contains("xyzzy"), "{plan}");
}

#[test]
fn history_shows_the_revert_of_an_unhealthy_host() {
    let ran = run(&lab_with_open_turn(), "history --limit app-1 --last 1").expect(0);
    let lines = ran.stdout.lines().filter_map(|line| line.strip_suffix("role=app"));
    assert_eq!(
        lines.map(str::trim).collect::<Vec<_>>(),
        ["failed", "reverted", "failed"],
        "{ran}"
    );
}

#[test]
fn history_names_the_files_and_restarts_of_a_revert() {
    let lab = installed_lab();
    run(&lab, APPLY_BROKEN).expect(4);
    let files = run(&lab, "history app-1 --last=1 --resource=/etc/*").expect(0).stdout;
    assert!(files.contains("reverted   file[/etc/"), "{files}");
    let services = run(&lab, "history app-1 --last=1 --resource=service[*]")
        .expect(0)
        .stdout;
    assert_eq!(services.matches("restarted").count(), 2, "{services}");
}

#[test]
fn only_does_not_end_the_turn_of_a_half_updated_role() {
    let mut site = FakeSite::new(2, ONE_AT_A_TIME);
    site.set_version(BROKEN_VERSION).keep_failed().apply();
    let run = site.set_version("2").only("file[/etc/front.works]").apply();
    let failures = run.failures().concat();
    assert!(failures.contains("file[/etc/front] is not up to date"), "{failures}");
    assert_eq!(site.drained_hosts(), "h1");
    assert_eq!(site.fake.apply().failures(), [""; 0]);
    assert_eq!(site.drained_hosts(), "");
}

#[test]
fn turn_fails_if_it_stops_a_service_without_a_check() {
    let mut site = site_with(|cx| {
        let worker = cx.add(service("worker").running());
        if cx.get(VERSION).unwrap() == "2" {
            let name = "worker.service".to_owned();
            cx.add(crate::converge::liveness::Careless { name }.after(worker));
        }
    });
    assert_eq!(format_batches(&site.set_version("2").apply()), "h1");
    site.assert_untouched();
}
