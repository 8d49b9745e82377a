//! Opens and uses the data in `stored/`, which the programs of the release wrote. `store.sh` shows how.

use crate::frozen::Frozen;
use crate::pins::{assert_kept, assert_unchanged};
use serde_json::Value;
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

const STORED_KINDS: &str = "--sandbox kinds --limit files,edits,accounts,settings,units,packages,packages-rocky";

/// Runs a command with `--format json` and returns its lines. Asserts that no host has a damaged state.
#[track_caller]
fn run_as_json(program: &Frozen, line: &str) -> Vec<Value> {
    let ran = program.expect(0, &format!("{line} --format json"));
    let parse = |line| serde_json::from_str(line).unwrap();
    let lines: Vec<Value> = ran.stdout.lines().map(parse).collect();
    assert_eq!(lines.last().unwrap()["hosts_damaged"], 0, "{ran}");
    lines
}

/// Runs a command and asserts the numbers of changed resources and of refreshes.
#[track_caller]
fn assert_totals(program: &Frozen, line: &str, changed: u32, refreshes: u32) {
    let totals = run_as_json(program, line).pop().unwrap();
    let is_expected = totals["changed"] == changed && totals["refreshes"] == refreshes;
    assert!(is_expected, "`{line}`: {totals}\n{}", program.expect(0, line));
}

#[test]
fn converged_hosts_stay_unchanged() {
    for (program, stored, options) in [
        ("cf2cff53/kinds", "kinds", STORED_KINDS),
        ("cf2cff53/site", "site", "--sandbox site"),
        ("cf2cff53/rolling_apps", "apps", "--sandbox apps"),
    ] {
        let program = Frozen::new(program).with(&format!("cf2cff53/stored/{stored}"));
        // Plan first, because a failed `apply` would hide the differences.
        assert_totals(&program, &format!("plan {options}"), 0, 0);
        assert_totals(&program, &format!("apply {options}"), 0, 0);
    }
}

#[test]
fn ledgers_keep_each_managed_resource() {
    let emptied = Frozen::new("cf2cff53/kinds_emptied").with("cf2cff53/stored/kinds");
    let mut orphans = BTreeSet::new();
    for line in run_as_json(&emptied, &format!("orphans {STORED_KINDS}")) {
        for orphan in line["plan"]["orphans"].as_array().into_iter().flatten() {
            let parts = [
                &line["host"],
                &orphan["id"]["kind"],
                &orphan["id"]["key"],
                &orphan["ownership"],
            ];
            orphans.insert(parts.map(|part| part.as_str().unwrap()).join(" "));
        }
    }
    assert_kept("cf2cff53/pins/orphans.txt", &orphans);
    let pruned = run_as_json(&emptied, &format!("apply --prune {STORED_KINDS}"));
    let totals = pruned.last().unwrap();
    assert!(totals["removed"] == 73 && totals["released"] == 40, "{totals}");
    assert!(!emptied.exists("kinds/settings/etc/cron.d/report"));
}

/// The pending refreshes of `web-1` are in its ledger. Those of `web-2` are only in the journal of a killed run.
#[test]
fn pending_refreshes_are_run() {
    let site = Frozen::new("cf2cff53/site").with("cf2cff53/stored/pending");
    let options = "--sandbox pending --set site.release=2";
    let pending = run_as_json(&site, &format!("pending {options}")).pop().unwrap();
    assert_eq!(pending["pending"], 4, "{pending}");
    assert_totals(&site, &format!("apply {options} --limit web-2"), 0, 2);
    assert_totals(&site, &format!("apply {options} --limit web-1"), 1, 2);
    assert_totals(&site, &format!("apply {options}"), 0, 0);
}

#[test]
fn history_begins_with_the_next_run() {
    let site = Frozen::new("cf2cff53/site").with("cf2cff53/stored/pending");
    let read_runs = || {
        let ran = site.expect(0, "history --all --sandbox pending --format json");
        serde_json::from_str::<Value>(&ran.stdout).unwrap()["runs"]
            .as_array()
            .unwrap()
            .clone()
    };
    assert_eq!(read_runs().len(), 0);
    assert_totals(
        &site,
        "apply --sandbox pending --set site.release=2 --note upgraded",
        1,
        4,
    );
    let runs = read_runs();
    assert_eq!(runs.len(), 1);
    assert_eq!(runs[0]["note"], "upgraded");
    let groups = runs[0]["groups"].as_array().unwrap().iter();
    assert_eq!(groups.flat_map(|group| group["changes"].as_array().unwrap()).count(), 5);
}

/// All resources of `app-1` are converged, so only its open turn puts that host into a batch.
#[test]
fn open_turn_is_continued() {
    let apps = Frozen::new("cf2cff53/rolling_apps").with("cf2cff53/stored/turn");
    let before = apps.expect(0, "plan --sandbox turn");
    assert!(before.stdout.contains("batch 1: app-1"), "{before}");
    assert_totals(&apps, "apply --sandbox turn", 0, 0);
    let after = apps.expect(0, "plan --sandbox turn");
    assert!(!after.stdout.contains("batch 1"), "{after}");
}

/// Asserts that `shown` has each field of `stored`, with the same value.
#[track_caller]
pub(crate) fn assert_contains(shown: &Value, stored: &Value, path: &str) {
    match stored {
        Value::Object(fields) => {
            for (name, field) in fields {
                assert_contains(&shown[name], field, &format!("{path}.{name}"));
            }
        }
        Value::Array(items) if shown.as_array().map(Vec::len) == Some(items.len()) => {
            for (index, item) in items.iter().enumerate() {
                assert_contains(&shown[index], item, &format!("{path}[{index}]"));
            }
        }
        _ => assert_eq!(shown, stored, "{path}"),
    }
}

#[test]
fn saved_plans_open_whole() {
    let site = Frozen::new("cf2cff53/site").with("cf2cff53/stored/plans");
    for plan in ["plans/format-1.json", "plans/only.json", "plans/batches.json"] {
        site.expect(0, &format!("show {plan}"));
        site.expect(0, &format!("show {plan} --as markdown"));
        let shown = site.expect(0, &format!("show {plan} --format json")).stdout;
        let [shown, stored] = [shown, site.read(plan)].map(|text| serde_json::from_str::<Value>(&text).unwrap());
        assert_contains(&shown, &stored, plan);
    }
}

#[test]
fn saved_plans_are_applied() {
    let restore = |program, sandbox| Frozen::new(program).with("cf2cff53/stored/plans").with(sandbox);
    for (plan, changed, second) in [("format-1", 4, "2\n"), ("only", 2, "1\n")] {
        let site = restore("cf2cff53/site", "cf2cff53/stored/site");
        let apply = format!("apply plans/{plan}.json --sandbox site --set site.release=2");
        assert_totals(&site, &apply, changed, 4);
        assert_eq!(site.read("site/web-2/etc/shop/release"), "2\n");
        assert_eq!(site.read("site/web-2/etc/shop/second"), second);
    }
    let apps = restore("cf2cff53/rolling_apps", "cf2cff53/stored/apps");
    let apply = "apply plans/batches.json --sandbox apps --set demo.release=2";
    assert_totals(&apps, apply, 4, 4);
}

/// Returns each file below `directory` with the name of its pin. The pins are in the directory `pin`.
fn read_tree(directory: &Path, pin: &str) -> Vec<(String, String)> {
    let mut files = Vec::new();
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        let pin = format!("{pin}/{}", path.file_name().unwrap().to_str().unwrap());
        if path.is_dir() {
            files.extend(read_tree(&path, &pin));
        } else {
            files.push((pin, fs::read_to_string(path).unwrap()));
        }
    }
    files
}

/// The stored host keys make the seeds reproducible. A changed seed can make a provider replace the machine.
#[test]
fn launch_writes_the_same_seeds_and_templates() {
    let program = Frozen::new("cf2cff53/providers").with("cf2cff53/stored/machines");
    let generated = program.path("machines/providers/providers");
    let pin = "cf2cff53/stored/machines/providers/providers";
    let stored = read_tree(&generated, pin).len();
    fs::remove_dir_all(&generated).unwrap();
    program.expect(0, "launch --write-only --machines machines");
    let written = read_tree(&generated, pin);
    let count = written.len();
    assert_unchanged(written);
    assert_eq!(count, stored, "`launch` no longer writes all files of {pin}");
}

#[test]
fn launched_machine_is_known_and_terminated() {
    let program = Frozen::new("cf2cff53/launched").with("cf2cff53/stored/machines");
    let run = |line: &str| program.expect(0, &format!("{line} --machines machines --format json"));
    let plan = run("launch --plan");
    assert_eq!(plan.stdout.matches("\"unchanged\"").count(), 1, "{plan}");
    let terminated = run("terminate --yes");
    assert!(terminated.stdout.contains("\"host\":\"one\""), "{terminated}");
    assert!(!program.exists("machines/launched"));
}

#[test]
fn mirror_lock_is_verified_and_reproduced() {
    let program = Frozen::new("cf2cff53/mirror").with("cf2cff53/stored/mirror");
    program.expect(0, "mirror verify mirror/packages");
    program.expect(0, "mirror build mirror/packages -o built");
    program.expect(0, "mirror lock mirror/packages");
    let indexes = ["Release", "Packages", "repodata/repomd.xml"];
    let indexes = indexes.map(|name| format!("== {name}\n{}", program.read(&format!("built/{name}"))));
    let pins = [
        ("cf2cff53/pins/mirror.txt", indexes.concat()),
        (
            "cf2cff53/stored/mirror/packages.lock",
            program.read("mirror/packages.lock"),
        ),
    ];
    assert_unchanged(pins.map(|(pin, text)| (pin.to_owned(), text)));
}
