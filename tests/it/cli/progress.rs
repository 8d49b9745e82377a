//! Tests the output of runs in which hosts depend on each other. Covers waiting hosts, batches, unfinished work, and
//! the status lines that are redrawn on a terminal.

use crate::support::{Lab, ProgramOutput, assert_snapshot, example_program_path, has_program};
use mesos_iac::state::Hold;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::process::Command;

/// Runs the lab's program with `--sandbox hosts`. Splits `arguments` at spaces.
pub(crate) fn run(lab: &Lab, arguments: &str) -> ProgramOutput {
    lab.run(&arguments.split(' ').chain(["--sandbox", "hosts"]).collect::<Vec<_>>())
}

/// Returns a test directory whose sandboxes already have release 1 of the app. The host `app-2` is the leader.
pub(crate) fn installed_lab() -> Lab {
    let lab = Lab::of_cluster("coordinated");
    run(&lab, "apply").expect(0);
    std::fs::write(lab.path("hosts/app-2/etc/leader"), "yes").unwrap();
    lab
}

pub(crate) fn parse_json_lines(ran: &ProgramOutput) -> Vec<Value> {
    ran.stdout
        .lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect()
}

#[test]
fn plans_show_batches_in_all_formats() {
    let lab = installed_lab();
    let planned = run(&lab, "plan --set release=2 -o plan").expect(0);
    assert_snapshot("progress__plan", &planned);
    let shown = lab.run(&["show", "plan"]).expect(0).stdout;
    assert!(
        shown.contains("batch 3") && planned.stdout.starts_with(&shown),
        "{shown}"
    );
    assert_snapshot(
        "progress__plan_markdown",
        lab.run(&["show", "plan", "--as", "markdown"]),
    );
    let last = parse_json_lines(&run(&lab, "plan --set release=2 --format json"))
        .pop()
        .unwrap();
    let expected = json!({
        "role": "app", "batch": 3, "hosts": ["app-2"], "is_canary": false, "leaders": ["app-2"], "drained_by": ["lb"],
    });
    assert_eq!(last["batches"][2], expected);
}

#[test]
fn list_of_roles_shows_rolling_updates() {
    let lab = Lab::of_cluster("coordinated");
    let expected = "1 at a time, then 2 at a time, leader last, 2 health checks";
    let table = lab.run(&["list", "roles"]).expect(0).stdout;
    assert!(
        table
            .lines()
            .any(|line| line.starts_with("app ") && line.ends_with(expected)),
        "{table}"
    );
    let json = lab.run(&["list", "roles", "--format", "json"]).expect(0).stdout;
    let app = json!({
        "role": "app", "hosts": "app-[1-4]", "qualified_name": "clusters.app", "rolling_update": expected,
    });
    assert_eq!(serde_json::from_str::<Value>(&json).unwrap()[1], app);
}

#[test]
fn rolling_update_is_printed_in_order() {
    assert_snapshot("progress__update", run(&installed_lab(), "apply --set release=2"));
}

#[test]
fn failed_run_lists_unfinished_work() {
    let lab = installed_lab();
    let arguments = "apply --set release=broken --set database_port=none";
    assert_snapshot("progress__failure", run(&lab, arguments));
    // Repeat the run with JSON output. The first run left a host drained, and the second run must report that host too.
    let last = parse_json_lines(&run(&lab, &format!("{arguments} --format json")))
        .pop()
        .unwrap();
    assert_snapshot("progress__failure_json", format!("{:#}", last["undone"]));
}

#[test]
fn report_shows_why_a_waiting_host_skipped_work() {
    let lab = installed_lab();
    std::fs::remove_file(lab.path("hosts/db/etc/schema")).unwrap();
    std::fs::create_dir(lab.path("hosts/db/etc/schema")).unwrap();
    let ran = run(&lab, "apply --set awaits_schema=true").expect(4);
    let line = ran.stdout.lines().find(|line| line.starts_with("  store: skipped "));
    let line = line.unwrap_or_default();
    assert!(line.ends_with("because schema migration from db is missing"), "{ran}");
    assert!(
        line.contains("file[/etc/tables]") && line.contains("service[backup]"),
        "{ran}"
    );
    let json = run(&lab, "apply --set awaits_schema=true --format json");
    let missing = &parse_json_lines(&json).pop().unwrap()["undone"]["missing_values"][0];
    assert_eq!([&missing["value"], &missing["from"]], ["schema migration", "db"]);
}

#[test]
fn health_check_of_host_outside_limit_is_shown() {
    let lab = installed_lab();
    std::fs::write(lab.path("hosts/app-3/etc/sick"), "").unwrap();
    let json = run(&lab, "apply --set release=2 --limit app-1 --format json").expect(4);
    let mut events = parse_json_lines(&json);
    events.retain(|object| object["host"] == "app-3" && object["event"]["Noted"].is_null());
    let expected = [
        json!({ "Supporting": {} }),
        json!({ "Waiting": { "reason": { "HealthCheck": "app" }, "hosts": [] } }),
        json!({ "Resumed": {} }),
    ];
    assert!(events.iter().map(|object| &object["event"]).eq(&expected), "{events:?}");
}

#[test]
fn stopped_update_says_why_hosts_are_unavailable() {
    let lab = installed_lab();
    run(&lab, "plan --set release=2 -o plan").expect(0);
    std::fs::write(lab.path("hosts/app-3/etc/release"), "edited").unwrap();
    let _hold = Hold::take(&lab.path("hosts/app-4/.mesos-iac/state")).unwrap();
    let ran = run(&lab, "apply plan --set release=2").expect(4);
    let reasons = "(app-4: locked by another run; app-3: rejected the saved plan)";
    assert!(ran.stdout.contains(reasons), "{ran}");
    assert!(ran.stdout.contains("save and review a new plan"), "{ran}");
}

#[test]
fn printed_command_continues_a_paused_update() {
    for (release, pause) in [
        ("it's $HOME *", &["--pause-after", "1"][..]),
        ("ä'\\\r\n\u{1b}b", &["--pause-after=1"]),
    ] {
        let lab = installed_lab();
        let set = format!("release={release}");
        let paused = lab
            .run(&[&["apply", "--set", &set], pause, &["--sandbox", "hosts"]].concat())
            .expect(3);
        assert!(
            paused
                .stdout
                .contains("app-[2-4]: not updated, because the update of app is paused"),
            "{paused}"
        );
        let mut lines = paused.stdout.lines().skip_while(|line| *line != "to continue, run:");
        let command = lines.nth(1).unwrap().replace("{program}", "\"$0\"");
        let mut shell = Command::new("bash");
        shell
            .args(["-c", &command])
            .arg(example_program_path("clusters"))
            .env("CLUSTER", "coordinated")
            .current_dir(lab.path(""));
        let continued = ProgramOutput::new(&shell.output().unwrap(), "{lab}").expect(0);
        assert!(!continued.stdout.contains("left undone"), "{continued}");
        assert_eq!(lab.read("hosts/app-2/etc/release"), format!("{release}\n"));
    }
}

#[test]
fn json_output_includes_coordination_events() {
    let lab = installed_lab();
    let mut lines = BTreeSet::new();
    for command in ["plan", "apply"] {
        let arguments = format!("{command} --set release=2 --limit app-[1-2],store --format json");
        for object in parse_json_lines(&run(&lab, &arguments).expect(0)) {
            let event = &object["event"];
            let text = event.pointer("/ResourceFinished/outcome").unwrap_or(event).to_string();
            let names = ["Waiting", "Resumed", "Turn", "Drain", "Supporting", "ConditionFalse"];
            if names.iter().any(|name| text.contains(name)) {
                lines.insert(format!("{command} {} {text}\n", object["host"]));
            }
        }
    }
    assert_snapshot("progress__events", String::from_iter(lines));
}

/// Runs a rolling update on a pseudo-terminal, and returns everything that the program writes to the terminal.
fn update_on_terminal(kind: &str, rows: usize, columns: usize) -> String {
    let lab = installed_lab();
    let command = format!("stty rows {rows} cols {columns}; \"$PROGRAM\" apply --set release=2 --sandbox hosts");
    let mut script = Command::new("script");
    script
        .args(["--quiet", "--return", "--command", &command, "/dev/null"])
        .envs([("TERM", kind), ("NO_COLOR", "1"), ("SHELL", "/bin/sh")])
        .env("PROGRAM", example_program_path("clusters"))
        .env("CLUSTER", "coordinated")
        .current_dir(lab.path(""));
    ProgramOutput::new(&script.output().expect("cannot run `script`"), "{lab}")
        .expect(0)
        .stdout
}

/// Fake terminal screen of unlimited height. It interprets the control sequences that move the cursor and erase a row.
#[derive(Default)]
struct FakeScreen {
    rows: Vec<String>,
    cursor: usize,
    /// Content of the status lines after each redraw.
    frames: Vec<Vec<String>>,
}

impl FakeScreen {
    fn from_output(output: &str, columns: usize) -> Self {
        let mut screen = Self::default();
        let mut parts = output.split("\u{1b}[");
        screen.write(parts.next().unwrap(), columns);
        for part in parts {
            let (number, rest) = part.split_at(part.find(char::is_alphabetic).unwrap());
            match (number.parse::<usize>().unwrap(), &rest[..1]) {
                (count, "A") => screen.cursor -= count,
                (count, "B") => screen.cursor += count,
                (2, "K") => screen.current_row().clear(),
                _ => panic!("unknown control sequence: {part:?}"),
            }
            screen.write(&rest[1..], columns);
        }
        screen
    }

    fn current_row(&mut self) -> &mut String {
        self.rows.resize(self.rows.len().max(self.cursor + 1), String::new());
        &mut self.rows[self.cursor]
    }

    fn write(&mut self, text: &str, columns: usize) {
        for c in text.chars().filter(|c| *c != '\r') {
            self.cursor += usize::from(c == '\n' || self.current_row().chars().count() == columns);
            self.current_row().extend((c != '\n').then_some(c));
        }
        if text.contains(STATUS_HEADING) {
            let live = self.rows[..=self.cursor]
                .iter()
                .skip_while(|row| !row.contains(STATUS_HEADING));
            self.frames.push(live.cloned().collect());
        }
    }
}

const STATUS_HEADING: &str = "hosts finished";

#[test]
fn terminal_shows_status_lines_then_erases_them() {
    if !has_program("script") {
        return;
    }
    let screen = FakeScreen::from_output(&update_on_terminal("xterm", 24, 100), 100);
    let expected = [
        ("app-1", "batch 1: "),
        ("lb", "waiting for the update of app on app-1"),
        ("app-4", "waiting for its turn in app, after app-1"),
    ];
    let is_expected = |frame: &Vec<String>| {
        expected.iter().all(|(host, text)| {
            frame
                .iter()
                .any(|row| row.trim().starts_with(host) && row.contains(text))
        })
    };
    assert!(screen.frames.iter().any(is_expected), "{:#?}", screen.frames);
    // Repeat the update on a dumb terminal, which cannot redraw status lines. The program instead prints a "waiting"
    // line each time a host waits. Apart from those lines, the output must match the final screen of the `xterm` run
    // above.
    let plain = update_on_terminal("dumb", 24, 100);
    assert!(
        !plain.contains('\u{1b}') && plain.contains("waiting  for its turn"),
        "{plain}"
    );
    let words = |line: &str| line.split_whitespace().collect::<Vec<_>>().join(" ");
    let is_result = |line: &String| !line.is_empty() && !line.starts_with("apply:");
    let results = plain
        .lines()
        .filter(|line| !line.contains("waiting"))
        .map(words)
        .filter(is_result);
    let remaining = screen.rows.iter().map(|row| words(row)).filter(is_result);
    assert_eq!(remaining.collect::<Vec<_>>(), results.collect::<Vec<_>>());
}

#[test]
fn status_lines_fit_a_small_terminal() {
    if !has_program("script") {
        return;
    }
    let frames = FakeScreen::from_output(&update_on_terminal("xterm", 8, 40), 40).frames;
    assert_eq!(frames.iter().map(Vec::len).max(), Some(4), "{frames:#?}");
    let shows_last_turn = |frame: &Vec<String>| match &frame[..] {
        [_, first, _, more] => first.contains("batch 3") && more.contains("and 3 more"),
        _ => false,
    };
    assert!(frames.iter().any(shows_last_turn), "{frames:#?}");
}

#[test]
fn options_control_whether_failure_stops_update() {
    // After `app-1` fails, it counts as unavailable, which blocks the update of the next host even with
    // `--max-failures 1`. Every case therefore also passes `--allow-down 1`, which tolerates one unavailable host.
    for (options, expected) in [
        ("--max-failures 0", &["app-1"][..]),
        ("--max-failures 1", &["app-1", "app-3"]),
        ("--max-failures 1 --fail-fast", &["app-1"]),
    ] {
        let ran = run(
            &installed_lab(),
            &format!("apply --set release=broken --allow-down 1 --format json {options}"),
        )
        .expect(4);
        let mut turns = parse_json_lines(&ran);
        turns.retain(|object| object["event"]["TurnStarted"].is_object());
        let hosts: Vec<&Value> = turns.iter().map(|turn| &turn["host"]).collect();
        assert_eq!(json!(hosts), json!(expected), "{options}: {ran}");
    }
}
