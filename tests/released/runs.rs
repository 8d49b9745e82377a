//! Runs each frozen program over the sandbox that its release has left, and compares the run with that of the release.

use crate::frozen::{Frozen, Listed};
use crate::pins;
use crate::support::{ProgramOutput, repository};
use serde_json::Value;
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::sync::Mutex;

const RULE: &str = "A finding that a released program did not get must be a warning, unless its `apply` would do harm or \
    fail. See tests/released/README.md.";

/// The programs that `check` may reject. Their Mesos masters would lock out Marathon and Chronos, and in the second one
/// also the agent and its drains.
const HARMFUL: [&str; 2] = ["cf2cff53/roles-secured_old", "cf2cff53/roles-secured_new"];

/// Returns a line for each resource that a run has changed, removed, refreshed or failed.
fn list_effects(json_lines: &str) -> BTreeSet<String> {
    let (mut effects, mut runs) = (BTreeSet::new(), 0);
    for line in json_lines.lines() {
        let line: Value = serde_json::from_str(line).unwrap();
        let Some((event, fields)) = line["event"].as_object().and_then(|event| event.iter().next()) else {
            continue;
        };
        let outcome = &fields["outcome"];
        let outcome = outcome.as_str().or_else(|| Some(outcome.as_object()?.keys().next()?));
        runs += usize::from(event == "RunFinished");
        let (id, effect) = match (event.as_str(), outcome) {
            // These lists are updated once they reach an age, so the stored sandbox cannot keep them current.
            ("ResourceFinished", Some("Changed")) if fields["id"]["kind"] == "core.package-lists" => continue,
            ("ResourceFinished", Some("Changed")) => (&fields["id"], "changed"),
            ("ResourceFinished", Some("Failed")) => (&fields["id"], "failed"),
            ("RefreshFinished", _) => (&fields["target"], "refreshed"),
            ("OrphanFinished", _) => (&fields["id"], "orphaned"),
            ("Damaged", _) => panic!("{line}"),
            _ => continue,
        };
        let [host, kind, key] = [&line["host"], &id["kind"], &id["key"]].map(|part| part.as_str().unwrap());
        effects.insert(format!("{host} {effect} {kind}[{key}]"));
    }
    assert!(runs > 0, "no host has finished its run:\n{json_lines}");
    effects
}

/// Returns the lints and other errors with which `check` rejects a program.
fn list_errors(check: &ProgramOutput) -> BTreeSet<&str> {
    let errors = check.stdout.lines().filter_map(|line| line.strip_prefix("error: ["));
    errors.filter_map(|line| Some(line.split_once(']')?.0)).collect()
}

/// Returns the differences between today's run of a program and that of its release.
fn compare_with_release(program: &Frozen) -> Result<Vec<String>, String> {
    let (name, check) = (program.program, program.run(&["check"]));
    if HARMFUL.contains(&name) {
        assert_eq!(
            list_errors(&check),
            ["access-denied", "credentials-mismatch"].into(),
            "{check}"
        );
        return Ok(Vec::new());
    }
    assert!(!check.stdout.contains("[unread-attribute]"), "{name}: {check}");
    if check.status != 0 {
        return Err(format!("`check` rejects {name}:\n{check}"));
    }
    let apply = program.run(&["apply", "--sandbox", "hosts", "--format", "json"]);
    if apply.status != 0 {
        return Err(format!("`apply` of {name} fails:\n{apply}"));
    }
    let (now, before) = (
        list_effects(&apply.stdout),
        list_effects(&program.read("next-run.jsonl")),
    );
    let mut differences: Vec<_> = now
        .difference(&before)
        .map(|effect| format!("{name} {effect}"))
        .collect();

    // A saved plan holds the digest of each catalog.
    let planned = Frozen::listed(name)
        .with_sandbox()
        .run(&["apply", "plan.json", "--sandbox", "hosts"]);
    match planned.stderr.split_once("cannot apply the plan: the definition of ") {
        Some((_, hosts)) => differences.push(format!("{name} {} needs a new plan", hosts.split(' ').next().unwrap())),
        None if planned.status != 0 => return Err(format!("the saved plan of {name} fails:\n{planned}")),
        None => {}
    }
    Ok(differences)
}

/// `corrections.txt` lists the expected changes, which the changelog explains under "Upgrading".
#[test]
fn programs_pass_check_and_change_no_host() {
    let (queue, results) = (Mutex::new(Listed::all()), Mutex::new(Vec::new()));
    let next = || queue.lock().unwrap().next();
    std::thread::scope(|scope| {
        for _ in 0..std::thread::available_parallelism().map_or(1, usize::from).min(8) {
            scope.spawn(|| {
                while let Some(listed) = next() {
                    let result = compare_with_release(&Frozen::listed(listed.name).with_sandbox());
                    results.lock().unwrap().push(result);
                }
            });
        }
    });
    let results = results.into_inner().unwrap();
    let failures: Vec<_> = results.iter().filter_map(|result| result.clone().err()).collect();
    assert!(failures.is_empty(), "{}\n{RULE}", failures.join("\n"));
    let effects: BTreeSet<_> = results
        .into_iter()
        .flatten()
        .flatten()
        .map(|line| line + "\n")
        .collect();
    pins::assert_unchanged([("corrections.txt".to_owned(), effects.into_iter().collect())]);
}

/// A program that no test has frozen must not get a new error either, so each error needs a reason.
#[test]
fn each_error_lint_has_a_reason() {
    let lints = Frozen::listed("1ed8d685/shop").expect(0, "lints --format json").stdout;
    let lints: Vec<Value> = serde_json::from_str(&lints).unwrap();
    let errors = lints.iter().filter(|lint| lint["level"] == "error");
    let errors: BTreeSet<_> = errors.map(|lint| lint["name"].as_str().unwrap()).collect();
    let pin = pins::read("errors.txt");
    let lines = pin.lines().filter(|line| !line.starts_with('#'));
    let explained: BTreeSet<_> = lines.filter_map(|line| Some(line.split_once(": ")?.0)).collect();
    let differences: Vec<_> = errors.symmetric_difference(&explained).collect();
    assert!(
        differences.is_empty(),
        "errors.txt does not fit {differences:?}\n{RULE}"
    );
}

/// `program.rs` has a lint that reports each cluster if the variable `NEW_LINT` names its level.
#[test]
fn new_error_is_noticed_but_a_new_warning_passes() {
    let compare_with_lint = |level| {
        let mut program = Frozen::listed("cf2cff53/site").with_sandbox();
        program.variables.push(("NEW_LINT", level));
        assert!(program.run(&["check"]).to_string().contains(&format!("new-{level}")));
        compare_with_release(&program)
    };
    assert_eq!(compare_with_lint("warning"), Ok(Vec::new()));
    assert!(compare_with_lint("error").unwrap_err().starts_with("`check` rejects"));
}

#[test]
fn changed_file_is_noticed() {
    let program = Frozen::listed("cf2cff53/site").with_sandbox();
    program.write("hosts/web-1/etc/shop/extra", "text of another release\n");
    let effects = compare_with_release(&program).unwrap();
    assert_eq!(effects, ["cf2cff53/site web-1 changed core.file[/etc/shop/extra]"]);
}

#[test]
fn each_program_with_a_main_is_listed() {
    fn find_programs(path: &Path, found: &mut BTreeSet<String>) {
        if path.is_dir() {
            for entry in fs::read_dir(path).unwrap() {
                find_programs(&entry.unwrap().path(), found);
            }
        } else if fs::read_to_string(path).is_ok_and(|text| text.contains("\nfn main()")) {
            let relative = path.strip_prefix(repository().join("tests/released")).unwrap();
            found.insert(relative.to_str().unwrap().to_owned());
        }
    }
    let mut found = BTreeSet::new();
    find_programs(&repository().join("tests/released"), &mut found);
    assert_eq!(found, Listed::all().map(|listed| listed.source.to_owned()).collect());
}
