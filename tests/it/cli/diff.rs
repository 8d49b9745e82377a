//! Tests `diff`, and the details that plans give reviewers.

use crate::support::{Lab, ProgramOutput, assert_snapshot};
use proptest::prelude::*;
use proptest::sample::Index;
use proptest::strategy::ValueTree as _;
use proptest::test_runner::TestRunner;
use serde_json::Value;
use std::collections::BTreeSet;
use std::process::Command;

const DIFF: &str = "diff --against-file old.json";

fn run(lab: &Lab, line: &str, variable: (&str, &str)) -> ProgramOutput {
    lab.run_with(&line.split(' ').collect::<Vec<_>>(), |command| {
        _ = command.envs([variable]);
    })
}

fn with_saved_definition(lab: Lab) -> Lab {
    lab.run(&["diff", "--save", "old.json"]).expect(0);
    lab
}

#[test]
fn diff_shows_restarts_batches_and_drains() {
    let lab = with_saved_definition(Lab::new("rolling_apps"));
    let diff = |options| run(&lab, &format!("{DIFF} --set demo.release=2 {options}"), ("EDIT", ""));
    assert_snapshot(
        "diff_of_release",
        format!("{}{}", diff("--detailed-exitcode"), diff("--as markdown")),
    );
    assert!(diff("--as html").expect(0).stdout.contains("demo-app, batch 1"));
    diff("--detailed-exitcode --limit lb").expect(0);
}

#[test]
fn fail_on_rejects_only_its_consequence() {
    let lab = with_saved_definition(Lab::of_cluster("edited"));
    let mut text = String::new();
    for (edit, statuses) in [
        ("none", [0, 0, 0]),
        ("content", [4, 0, 0]),
        ("backups", [0, 0, 0]),
        ("user", [0, 0, 0]),
        ("orphan", [0, 4, 0]),
        ("absent", [0, 4, 0]),
        ("shrink", [0, 4, 4]),
    ] {
        let diff = |option| run(&lab, &format!("{DIFF} --fail-on {option}"), ("EDIT", edit));
        assert_eq!(
            ["restart", "removal", "quorum-loss"].map(|one| diff(one).status),
            statuses,
            "{edit}"
        );
        text = format!("{text}=== {edit}\n{}", diff("restart,removal,quorum-loss"));
    }
    assert_snapshot("diff_of_edits", text);
}

#[test]
fn diff_allows_for_the_state_of_real_hosts() {
    let lab = Lab::of_cluster("edited");
    run(&lab, "diff --save old.json", ("EXISTING", "yes")).expect(0);
    for (edit, option, status, expected) in [
        ("flag", "restart", 4, "service[counter]"),
        ("latest", "restart", 4, "service[counter]"),
        ("adopt", "restart", 4, "if it already runs"),
        ("stop", "restart", 4, "running: absent → no"),
        ("exclusive", "removal", 4, "exclusive: absent → yes"),
        ("rule", "removal", 4, "present: absent → no"),
        ("entry", "removal", 4, "host db.example.org"),
        ("public", "restart,removal", 0, "«env:TOKEN»"),
        ("unmanaged", "restart,removal", 0, "content: 6 bytes → not declared"),
    ] {
        let ran = lab.run_with(
            &["diff", "--against-file", "old.json", "--fail-on", option],
            |command| {
                command.envs([("EXISTING", "yes"), ("EDIT", edit)]);
            },
        );
        assert!(ran.status == status && ran.stdout.contains(expected), "{edit}: {ran}");
    }
}

#[test]
fn diff_shows_changed_and_removed_workloads() {
    let lab = with_saved_definition(Lab::new("marathon_apps"));
    let mut old: Value = serde_json::from_str(&lab.read("old.json")).unwrap();
    let apps = old["workloads"]
        .as_object_mut()
        .unwrap()
        .values_mut()
        .next_back()
        .unwrap();
    (apps[0][1]["mem"], apps[1][0]["key"]) = (7.into(), "/retired".into());
    std::fs::write(lab.path("old.json"), old.to_string()).unwrap();
    let ran = run(&lab, &format!("{DIFF} --fail-on restart,removal"), ("EDIT", "")).expect(4);
    assert!(ran.stdout.contains("mem: 7 → "), "{ran}");
    assert!(
        ran.stderr.contains("--fail-on restart") && ran.stderr.contains("[/retired]"),
        "{ran}"
    );
}

#[test]
fn diff_rejects_damaged_and_newer_files() {
    let lab = with_saved_definition(Lab::of_cluster("edited"));
    let saved = lab.read("old.json");
    for (content, expected) in [
        (saved[..100].to_owned(), "invalid saved definition"),
        (saved.replace("\"format\":1", "\"format\":2"), "a newer release"),
        (
            saved.replace("\"resources\":[0", "\"resources\":[99"),
            "unknown resource",
        ),
    ] {
        std::fs::write(lab.path("old.json"), content).unwrap();
        lab.run(&["diff", "--save", "old.json"]).expect(1);
        let ran = run(&lab, DIFF, ("EDIT", "")).expect(1);
        assert!(ran.stderr.contains(expected), "{ran}");
    }
}

/// The committed program is a fake that prints its inputs file, which saves a build of the library.
/// `tests/new-project.sh` compares two real programs.
#[test]
fn diff_builds_a_revision_and_keeps_the_repository() {
    const PROJECT: &str = r#"set -e
        cargo new -q --lib --vcs none outside; cargo new -q clusters; cd clusters
        echo 'outside = { path = "../outside" }' >>Cargo.toml
        echo 'fn main() { print!("{}", std::fs::read_to_string(std::env::args().nth(5).unwrap()).unwrap()) }' >src/main.rs
        cp ../old.json inputs.toml; git add .; git -c user.name=test -c user.email=test@example.org commit -qm old
        : >inputs.toml; echo edited >src/main.rs"#;
    let lab = with_saved_definition(Lab::of_cluster("edited"));
    let shell = |script| {
        let output = Command::new("sh")
            .args(["-c", script])
            .current_dir(lab.path(""))
            .output()
            .unwrap();
        ProgramOutput::new(&output, "{lab}").expect(0).stdout
    };
    shell(PROJECT);
    let diff = |revision| {
        lab.run_with(&["diff", revision, "--inputs", "inputs.toml"], |command| {
            let is_for_rust =
                |name: &str| ["PATH", "HOME", "CARGO", "CARGO_HOME"].contains(&name) || name.starts_with("RUSTUP");
            command.envs(std::env::vars().filter(|(name, _)| is_for_rust(name)));
            command.env("EDIT", "content").current_dir(lab.path("clusters"));
        })
    };
    let first = diff("--against=HEAD").expect(0);
    assert!(first.stdout.contains("restart service[voter]"), "{first}");
    let second = diff("--against=HEAD").expect(0);
    assert!(
        second.stdout == first.stdout && !second.stderr.contains("Compiling"),
        "{second}"
    );
    for revision in ["--against=missing", "--against=--all"] {
        assert!(diff(revision).expect(1).stderr.contains("unknown revision"));
    }
    assert_eq!(
        shell("git -C clusters status --short"),
        " M inputs.toml\n M src/main.rs\n"
    );
}

#[test]
fn plan_lists_the_properties_of_a_new_user() {
    let lab = Lab::of_cluster("edited");
    for line in [
        "plan --sandbox hosts -o saved",
        "show saved --as markdown",
        "apply saved --sandbox hosts -v",
    ] {
        let ran = run(&lab, line, ("EDIT", "user")).expect(0);
        for property in [
            "uid: absent → 2001",
            "groups: absent → [admins]",
            "shell: absent → /bin/bash",
        ] {
            assert!(ran.stdout.contains(property), "{line}: {ran}");
        }
    }
}

#[test]
fn properties_are_named_after_options_and_files() {
    let lab = with_saved_definition(Lab::of_cluster("edited"));
    let ran = run(&lab, DIFF, ("EDIT", "options")).expect(0);
    for (text, count) in [
        (" timeout: absent → 10m", 2),
        (" environment.time_out: absent → 3", 1),
        (" on_every_apply: absent → yes", 2),
        (" not_a_change: absent → yes", 1),
        (" accept_statuses: absent → [0, 2]", 1),
        (" fail_if_output: absent → [error]", 1),
        (" changed_if_output: absent → [new]", 1),
        (" changed_unless_output: absent → [same]", 1),
        (" /etc/yum.repos.d/votes.repo mode: absent → 0644", 1),
        ("mode:", 2),
        ("path:", 0),
        ("present:", 0),
    ] {
        assert_eq!(ran.stdout.matches(text).count(), count, "{text}: {ran}");
    }
}

#[test]
fn files_with_secrets_get_masked_diffs() {
    let lab = with_saved_definition(Lab::new("secrets"));
    let on_host = |line: &str, password| {
        run(
            &lab,
            &format!("{line} --sandbox hosts --limit app-1"),
            ("DATABASE_PASSWORD", password),
        )
    };
    let mut outputs = vec![on_host("plan", "canary-1")];
    on_host("apply", "canary-1").expect(0);
    outputs.push(run(&lab, &format!("{DIFF} --set database_host=new"), ("EDIT", "")));
    outputs.push(on_host("plan --set database_host=new", "canary-2"));
    outputs.push(on_host("plan --set database_host=new -o saved", "canary-1"));
    on_host("apply saved --set database_host=new", "canary-2").expect(4);
    on_host("apply saved --set database_host=new", "canary-1").expect(0);
    std::fs::write(
        lab.path("hosts/app-1/etc/app/database.conf"),
        "host = new\ntoken = canary-3\n",
    )
    .unwrap();
    outputs.push(on_host("plan", "canary-1"));
    let text: String = outputs.iter().map(ToString::to_string).collect();
    for text in [
        &text,
        &lab.read("saved"),
        &lab.read("hosts/app-1/.mesos-iac/state/masked-files-1.json"),
    ] {
        assert!(!text.contains("canary"), "{text}");
    }
    assert_snapshot("masked_diffs", text);
}

/// Returns the changes, removals and refreshes in the plan of a host. Omits those that involve an `unknown` resource.
fn consequences(plan: &Value, unknown: &[&Value]) -> BTreeSet<String> {
    let list = |name: &str| plan[name].as_array().unwrap().iter();
    let mut named = BTreeSet::new();
    for resource in list("resources").filter(|one| !unknown.contains(&&one["id"])) {
        // After a change of its package or unit, a plan gives the diff of a resource only as it stands.
        let (planned, id) = (&resource["planned"], &resource["id"]);
        let is_preliminary =
            planned["Unknown"]["as_it_stands"].is_object() && planned["Unknown"]["because"]["Unknowable"].is_null();
        named.extend((planned["WouldChange"].is_object() || is_preliminary).then(|| format!("change {id}")));
    }
    for refresh in list("refreshes") {
        let mut causes = refresh["because"].as_array().unwrap().iter();
        if causes.any(|id| named.contains(&format!("change {id}"))) && !unknown.contains(&&refresh["target"]) {
            named.insert(format!("{} {}", refresh["action"], refresh["target"]));
        }
    }
    let removed = list("orphans").filter(|one| one["removal"] != "NoChange" && !unknown.contains(&&one["id"]));
    named.extend(removed.map(|orphan| format!("remove {}", orphan["id"])));
    named
}

/// An example whose sandboxes match its definition.
struct ConvergedExample {
    lab: Lab,
    /// The plans without an edit. They list the resources whose state a sandbox cannot know.
    plans: Value,
    attributes: Vec<Value>,
}

impl ConvergedExample {
    const PASSWORD: (&str, &str) = ("DATABASE_PASSWORD", "Xk3vq8Tz");

    fn new(name: &str) -> Self {
        let lab = with_saved_definition(Lab::new(name));
        run(&lab, "apply --sandbox hosts", Self::PASSWORD).expect(0);
        run(&lab, "plan --sandbox hosts -o plan.json", Self::PASSWORD).expect(0);
        let mut attributes: Vec<Value> =
            serde_json::from_str(&lab.run(&["list", "attributes", "--format", "json"]).stdout).unwrap();
        attributes.retain(|one| !one["attribute"].as_str().unwrap().starts_with("machine."));
        let plans = serde_json::from_str(&lab.read("plan.json")).unwrap();
        Self { lab, plans, attributes }
    }

    /// Sets an attribute, and requires that `diff` agrees with `plan`. Returns whether the edit is valid and has effects.
    fn compare(&self, attribute: Index, number: u8) -> bool {
        let attribute = attribute.get(&self.attributes);
        let value = match attribute["type"].as_str().unwrap() {
            "bool" => number.is_multiple_of(2).to_string(),
            "IpAddr" => format!("10.1.0.{number}"),
            _ => number.to_string(),
        };
        let edit = format!("--set {}={value}", attribute["attribute"].as_str().unwrap());
        if run(
            &self.lab,
            &format!("plan --sandbox hosts -o plan.json {edit}"),
            Self::PASSWORD,
        )
        .status
            != 0
        {
            return false;
        }
        let planned: Value = serde_json::from_str(&self.lab.read("plan.json")).unwrap();
        let diff = run(&self.lab, &format!("{DIFF} --format json {edit}"), ("EDIT", "")).expect(0);
        let diff: Value = serde_json::from_str(&diff.stdout).unwrap();
        let mut has_effects = false;
        for (host, saved) in planned["hosts"].as_object().unwrap() {
            let both = [saved, &self.plans["hosts"][host]].map(|saved| saved["plan"]["resources"].as_array().unwrap());
            let unknown = both
                .into_iter()
                .flatten()
                .filter(|one| one["planned"]["Unknown"]["because"]["Unknowable"].is_string());
            // A sandbox cannot download or unpack, so it plans these changes even without an edit.
            let unedited = consequences(&self.plans["hosts"][host]["plan"], &[]);
            let unapplied = both[1]
                .iter()
                .filter(|one| unedited.contains(&format!("change {}", one["id"])));
            let unknown: Vec<_> = unknown.chain(unapplied).map(|one| &one["id"]).collect();
            let expected = consequences(&saved["plan"], &unknown);
            assert_eq!(consequences(&diff["hosts"][host], &unknown), expected, "{host} {edit}");
            has_effects |= !expected.is_empty();
        }
        has_effects
    }
}

#[test]
fn diff_equals_plan_for_fifty_random_edits() {
    let names =
        "web_shop rolling_apps rolling_zookeeper stacki_mesos stacki_appliances ansible_mesos docker_engine secrets";
    let examples: Vec<_> = names.split(' ').map(ConvergedExample::new).collect();
    let mut runner = TestRunner::deterministic();
    let edits = (0..500).map(|_| any::<(Index, Index, u8)>().new_tree(&mut runner).unwrap().current());
    let effective = edits.filter(|(example, attribute, number)| example.get(&examples).compare(*attribute, *number));
    assert_eq!(effective.take(50).count(), 50);
}
