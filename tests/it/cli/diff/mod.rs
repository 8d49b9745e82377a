//! Tests `diff`, and the details that plans give reviewers.

mod files;
mod revisions;

use crate::support::{Lab, ProgramOutput, assert_snapshot, short_or_long};
use proptest::prelude::*;
use proptest::sample::Index;
use proptest::strategy::ValueTree as _;
use proptest::test_runner::TestRunner;
use serde_json::Value;
use std::collections::BTreeSet;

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
        ("verify", [0, 0, 0]),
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

/// The definition `edited` with its site, saved without an edit.
struct Site(Lab);

impl Site {
    fn saved() -> Self {
        let site = Self(Lab::of_cluster("edited"));
        for path in ["site/index.html", "docs/a", "docs/b", "token.age"] {
            site.write(path, "old text\n");
        }
        run(&site.0, "diff --save old.json", ("SITE", "yes")).expect(0);
        site
    }

    fn write(&self, path: &str, text: &str) {
        std::fs::create_dir_all(self.0.path(path).parent().unwrap()).unwrap();
        std::fs::write(self.0.path(path), text).unwrap();
    }

    /// Returns the report, after checking the consequences that `--fail-on` rejects.
    fn diff(&self, edit: &str, rejected: &str) -> String {
        let line = format!("{DIFF} --detailed-exitcode --fail-on restart,removal,quorum-loss");
        let ran = self.0.run_with(&line.split(' ').collect::<Vec<_>>(), |command| {
            command.envs([("SITE", "yes"), ("EDIT", edit)]);
        });
        let found: Vec<_> = ran
            .stderr
            .split('`')
            .filter_map(|part| part.strip_prefix("--fail-on "))
            .collect();
        assert_eq!(found.join(","), rejected, "{edit}: {ran}");
        ran.expect(if rejected.is_empty() { 2 } else { 4 }).stdout
    }
}

#[test]
fn diff_never_understates() {
    let site = Site::saved();
    for (edit, rejected, expected) in [
        ("form", "restart", "service[site]"),
        ("released", "restart", "service[site]"),
        ("every-run", "restart", "service[site]"),
        ("installed", "restart", "if it already runs"),
        ("compose", "restart", "[shop] may restart"),
        ("watched", "restart,removal", "service[site]"),
        ("fragment", "restart,removal", "service[site]"),
        ("tree", "removal", "[/srv/site] may delete"),
        ("copy", "removal", "[/srv/copy] may delete"),
        ("excluding", "removal", "[/srv/docs] may delete"),
        ("keep-less", "removal", "[/etc/flags.d] may delete"),
        ("keep-more", "", "*.bak"),
        ("new-exclusive", "removal", "[/etc/other.d] may delete"),
        ("other-key", "removal", "anna"),
        ("revoke", "removal", "DELETE"),
        ("connect", "", "connect: not declared → production.example.org"),
        ("name", "", "address: not declared → voter.example.org"),
        ("login", "", "port: not declared → 2222"),
        ("no-trigger", "", "triggers"),
        ("at-once", "quorum-loss", "rolling update of voter: no longer declared"),
        ("stopped", "restart,quorum-loss", "keeps 0"),
        ("masked", "restart,quorum-loss", "keeps 0"),
        ("no-service", "restart,removal,quorum-loss", "keeps 0"),
    ] {
        let report = site.diff(edit, rejected);
        assert!(report.contains(expected), "{edit}: {report}");
    }
}

#[test]
fn new_host_is_shown_as_its_difference() {
    let lab = with_saved_definition(Lab::of_cluster("edited"));
    let diff = |options| {
        run(&lab, &format!("{DIFF}{options}"), ("EDIT", "grow"))
            .expect(0)
            .stdout
    };

    assert_snapshot("diff_of_new_host", diff(""));
    let verbose = diff(" --verbose");
    assert!(
        verbose.contains("service[voter]") && !verbose.contains("like voter-1"),
        "{verbose}"
    );
}

#[test]
fn single_host_of_staging_loses_no_quorum() {
    let lab = Lab::of_cluster("edited");
    run(&lab, "diff --save old.json", ("STAGING", "yes")).expect(0);
    let line = format!("{DIFF} --detailed-exitcode --fail-on quorum-loss");

    let ran = lab.run_with(&line.split(' ').collect::<Vec<_>>(), |command| {
        command.envs([("STAGING", "yes"), ("EDIT", "content")]);
    });
    ran.expect(2);
}

/// Returns the errors of `--fail-on` for an edit of the definition `edited` with one more variable.
fn rejections(variable: (&str, &str), edit: &str) -> String {
    let lab = Lab::of_cluster("edited");
    run(&lab, "diff --save old.json", variable).expect(0);
    let line = format!("{DIFF} --detailed-exitcode --fail-on restart,removal");
    let ran = lab.run_with(&line.split(' ').collect::<Vec<_>>(), |command| {
        command.envs([variable, ("EDIT", edit)]);
    });
    assert_eq!(ran.status, if ran.stderr.is_empty() { 2 } else { 4 }, "{edit}: {ran}");
    ran.stderr
}

#[test]
fn diff_counts_the_restarts_of_turns_and_drains() {
    for (turn, restarted) in [
        ("stop", Some("service[worker]")),
        ("effect", Some("command[evict]")),
        ("drain-restart", Some("service[to-voter-1]")),
        ("drain-stop", Some("service[to-voter-1]")),
        ("drain-reload", None),
        ("flag", None),
    ] {
        for edit in ["user", "orphan"] {
            let errors = rejections(("TURN", turn), edit);
            let found = errors.contains(restarted.unwrap_or("--fail-on restart"));
            assert_eq!(found, restarted.is_some(), "{turn}, {edit}: {errors}");
        }
    }
}

#[test]
fn diff_finds_indirect_restarts_and_removals() {
    for (edit, option, cause) in [
        ("link", "restart", "service[app]"),
        ("schema", "restart", "service[app]"),
        ("started", "restart", "service[cache]"),
        ("kernel", "restart", "reboot[host]"),
        ("groups", "removal", "user[anna]"),
        ("archive", "removal", "archive[/opt/app]"),
        ("packed", "removal", "archive[/opt/docs]"),
    ] {
        let errors = rejections(("INDIRECT", "yes"), edit);
        let expected = format!("error: `--fail-on {option}` rejects the change: {cause}\n");
        assert_eq!(errors, expected, "{edit}");
    }
    assert_eq!(rejections(("INDIRECT", "yes"), "user"), "");
}

/// The host may still have the inverse from the time when the link was declared as present.
#[test]
fn orphan_without_an_inverse_may_restart_its_watcher() {
    let errors = rejections(("INDIRECT", "yes"), "forgotten");
    assert!(errors.contains("service[proxy]"), "{errors}");
}

#[test]
fn diff_follows_local_files() {
    let site = Site::saved();
    site.write("docs/a", "new text\n");
    site.write("docs/c", "more\n");
    let report = site.diff("", "");
    assert!(
        report.matches("new text").count() == 1 && !report.contains("entries"),
        "{report}"
    );
    std::fs::remove_file(site.0.path("docs/b")).unwrap();
    site.diff("", "removal");
    site.write("token.age", "rotated");
    assert!(site.diff("", "restart,removal").contains("age:token.age has changed"));
}

#[test]
fn diff_shows_one_line_for_one_difference() {
    let site = Site::saved();
    for (edit, rejected, unwanted) in [
        ("more-keys", "", "anna"),
        ("revoke", "removal", "absent"),
        ("position", "", "rule."),
    ] {
        let report = site.diff(edit, rejected);
        assert!(
            report.matches('→').count() == 1 && !report.contains(unwanted),
            "{report}"
        );
    }
}

#[test]
fn orphan_may_restart_any_service_if_triggers_are_unknown() {
    let site = Site::saved();
    site.diff("orphan", "removal");
    let mut old: Value = serde_json::from_str(&site.0.read("old.json")).unwrap();
    for host in old["hosts"].as_object_mut().unwrap().values_mut() {
        host.as_object_mut().unwrap().remove("details");
    }
    site.write("old.json", &old.to_string());
    assert!(site.diff("orphan", "restart,removal").contains("are not compared"));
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
fn diff_equals_plan_for_random_edits() {
    let names =
        "web_shop rolling_apps rolling_zookeeper stacki_mesos stacki_appliances ansible_mesos docker_engine secrets";
    let examples: Vec<_> = names.split(' ').map(ConvergedExample::new).collect();
    let mut runner = TestRunner::deterministic();
    let edits = (0..500).map(|_| any::<(Index, Index, u8)>().new_tree(&mut runner).unwrap().current());
    let effective = edits.filter(|(example, attribute, number)| example.get(&examples).compare(*attribute, *number));
    let count = short_or_long(8, 50);
    assert_eq!(effective.take(count).count(), count);
}

#[test]
fn diff_shows_a_revocation() {
    let lab = Lab::of_cluster("edited");
    run(&lab, "diff --save old.json", ("ADMIN", "")).expect(0);
    let diff = run(&lab, "diff --against-file old.json", ("EDIT", "leaver")).expect(0);
    assert!(diff.stdout.contains("access[group sudo of kim]"), "{diff}");
}
