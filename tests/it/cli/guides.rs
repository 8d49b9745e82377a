//! Checks the output that the guides quote from sandboxes of the cluster `shop`.

use super::transcript::{Shell, Transcript, find_quotes, stable_lines};
use crate::support::{example_program_path, repository};
use std::fs;

fn read(path: &str) -> String {
    fs::read_to_string(repository().join(path)).unwrap()
}

fn shell() -> Shell {
    Shell::new(&example_program_path("clusters"))
}

#[test]
fn pruning_guide_is_current() {
    let (mut shell, mut page) = (shell(), Transcript::open("guide/pruning.md", false));
    shell.run(
        "for n in 1 2 3 4; do install -D /dev/null hosts/web-$n/etc/motd; done",
        0,
    );
    shell.set("CLUSTER", "shop_with_reports");
    shell.run("shop apply", 0);
    shell.set("CLUSTER", "shop");
    for command in ["plan", "forget", "apply --prune", "orphans"] {
        page.run(&shell, command, 0);
    }
    assert!(shell.path("hosts/web-4/etc/motd").exists());
    assert!(!shell.path("hosts/web-4/etc/reports.conf").exists());
    page.finish();
}

#[test]
fn plans_guide_is_current() {
    let (shell, mut page) = (shell(), Transcript::open("guide/plans.md", false));
    shell.run("shop apply", 0);
    page.run(&shell, "plan", 0);
    page.finish();
}

#[test]
fn rolling_updates_guide_is_current() {
    let (shell, mut page) = (shell(), Transcript::open("guide/rolling-updates.md", false));
    let changed_hosts = || shell.run("cd hosts && grep -l Hello */etc/nginx/conf.d/* | cut -d/ -f1", 0);
    shell.run("shop apply", 0);
    page.run(&shell, "--pause-after 1", 3);
    assert_eq!(changed_hosts(), "web-1\n");
    shell.run("shop apply", 0);
    page.run(&shell, "--limit web-3", 0);
    assert_eq!(changed_hosts(), "web-3\n");
    page.run(&shell, "status", 0);
    page.finish();
}

#[test]
fn history_guide_is_current() {
    let (shell, mut page) = (shell(), Transcript::open("guide/history.md", false));
    shell.run("shop apply", 0);
    shell.run(
        "shop apply --set shop.greeting=Hello --note 'Greet in fewer letters'",
        0,
    );
    page.run(&shell, "history", 0);
    page.finish();
}

#[test]
fn diff_guide_is_current() {
    let (shell, mut page) = (shell(), Transcript::open("guide/diff.md", false));
    page.run(&shell, "--save", 0);
    page.run(&shell, "--against-file", 0);
    page.finish();
}

#[test]
fn secrets_guide_is_current() {
    let (mut shell, mut page) = (shell(), Transcript::open("guide/secrets.md", false));
    shell.set("CLUSTER", "shop_with_checkout");
    page.run(&shell, "secrets list", 0);
    page.finish();
}

#[test]
fn examples_are_copies_of_the_tested_definition() {
    let source = read("tests/clusters/shop.rs").replace("pub(crate) ", "");
    for name in ["example-cluster", "pruning", "rotating-secrets"] {
        let page = read(&format!("docs/guide/{name}.md"));
        let (_, rest) = page.split_once("```rust,no_run\n").unwrap();
        let example = rest.split("```").next().unwrap();
        for item in example.split("\n\n").filter(|item| !item.starts_with("fn main")) {
            assert!(source.contains(item.trim()), "{name}.md has other code:\n{item}");
        }
    }
}

#[test]
fn every_page_with_quotes_has_a_test() {
    let local_tests = read("tests/it/cli/guides.rs") + &read("tests/it/cli/pull_guides.rs");
    let tests = [(false, local_tests), (true, read("tests/hosts/pull/guide.rs"))];
    for part in ["guide", "reference", "start"] {
        for entry in fs::read_dir(repository().join("docs").join(part)).unwrap() {
            let entry = entry.unwrap();
            // The manual also has pictures.
            let page = String::from_utf8_lossy(&fs::read(entry.path()).unwrap()).into_owned();
            for (is_in_lab, source) in &tests {
                let call = format!("open(\"{part}/{}\", {is_in_lab})", entry.file_name().display());
                assert!(
                    find_quotes(&page, *is_in_lab).is_empty() || source.contains(&call),
                    "no test calls {call}"
                );
            }
        }
    }
}

#[test]
fn comparison_ignores_only_times_ids_and_order() {
    let quoted = stable_lines("2026-03-01T09:30:00Z  apply 5d1c07be\napply: 4 hosts: 1 changed; 0.2 s\n");
    let is_equal = |output: &str| stable_lines(output) == quoted;
    assert!(is_equal(
        "apply: 4 hosts: 1 changed; 13 s\n2027-01-02T10:00:00Z  apply 00ff00ff\n"
    ));
    assert!(!is_equal(
        "2026-03-01T09:30:00Z  apply 5d1c07be\napply: 4 hosts: 2 changed; 0.2 s\n"
    ));
    assert!(!is_equal("2026-03-01T09:30:00Z  apply 5d1c07be\n"));
}
