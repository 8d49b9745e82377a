//! Tests that the pages in `docs/` match the program's commands, JSON output and messages. Also checks that the test
//! names in `measurements.md` and `tests/README.md` refer to existing tests.

use crate::support::{Lab, repository};
use serde_json::Value;
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;

fn read_page(name: &str) -> String {
    fs::read_to_string(repository().join("docs").join(name)).unwrap()
}

/// Returns the inline code spans of a Markdown text. Fenced code blocks are not supported.
fn code_spans(text: &str) -> impl Iterator<Item = &str> {
    text.split('`').skip(1).step_by(2)
}

/// Asserts that each of the words appears as a code span on the page.
#[track_caller]
fn assert_described<'w>(page: &str, words: impl IntoIterator<Item = &'w str>) {
    let described: BTreeSet<&str> = page.lines().flat_map(code_spans).collect();
    let missing: BTreeSet<&str> = words.into_iter().filter(|word| !described.contains(word)).collect();
    assert!(missing.is_empty(), "not described: {missing:?}");
}

#[test]
fn manual_describes_every_command() {
    let help = Lab::new("stacki_mesos").run(&["--help"]).expect(0).stdout;
    let (commands, _) = help.split_once("Options:\n").unwrap();
    let names: Vec<&str> = commands
        .lines()
        .filter_map(|line| line.strip_prefix("  ")?.split(' ').next())
        .filter(|name| !name.is_empty())
        .collect();
    assert!(names.contains(&"apply"));
    let page = read_page("reference/commands.md");
    for name in names {
        let is_described = page
            .lines()
            .flat_map(code_spans)
            .any(|span| span.split(' ').next() == Some(name));
        assert!(is_described, "{name} is not described");
    }
}

#[test]
fn manual_describes_the_json_output() {
    let lab = Lab::new("stacki_mesos");
    let mut names = BTreeSet::new();
    for command in ["apply", "apply", "plan"] {
        let ran = lab
            .run(&[command, "--sandbox", "{lab}/hosts", "--format", "json"])
            .expect(0);
        for line in ran.stdout.lines() {
            let line: Value = serde_json::from_str(line).unwrap();
            for field in ["type", "result"] {
                names.extend(line[field].as_str().map(ToOwned::to_owned));
            }
            if line["type"] != "finished" {
                names.extend(field_names(&line));
            }
            for (event, value) in line["event"].as_object().into_iter().flatten() {
                names.insert(event.clone());
                if event != "RunFinished" {
                    names.extend(field_names(value));
                }
            }
        }
    }
    assert!(
        names.contains("ResourceFinished") && names.contains("planned"),
        "{names:?}"
    );
    assert_described(&read_page("reference/json-output.md"), names.iter().map(String::as_str));
}

fn field_names(value: &Value) -> impl Iterator<Item = String> {
    value.as_object().into_iter().flat_map(|fields| fields.keys().cloned())
}

/// Finds outdated test names in the commands of `measurements.md` and `tests/README.md`. Running such a command would
/// not reveal the mistake, because Cargo succeeds if a name matches no test. `tests/hosts/lab/manual.rs` checks the
/// tests on hosts.
#[test]
fn tests_named_in_measurements_md_exist() {
    let this = std::env::current_exe().unwrap();
    let listed = Command::new(this).arg("--list").output().unwrap();
    let tests = String::from_utf8(listed.stdout).unwrap();
    let page = read_page("reference/measurements.md") + &read_page("../tests/README.md");
    let mut count = 0;
    for command in page.lines().flat_map(code_spans) {
        if let Some((_, arguments)) = command.split_once("cargo test --test it ") {
            for filter in arguments.split(' ').filter(|word| !word.starts_with('-')) {
                assert!(tests.contains(filter), "no test matches {filter}");
                count += 1;
            }
        }
    }
    assert!(count > 5, "{count} filters");
}

/// The tables in `troubleshooting.md` quote messages in their first column. Each of these messages must still occur in
/// the source code.
#[test]
fn messages_in_troubleshooting_md_are_current() {
    let mut sources = String::new();
    read_sources(&repository().join("mesos-iac"), &mut sources);
    let page = read_page("reference/troubleshooting.md");
    let rows = page
        .lines()
        .filter_map(|line| line.strip_prefix("| ")?.split(" | ").next());
    let quotes: Vec<&str> = rows.flat_map(code_spans).collect();
    assert!(quotes.len() > 20, "{quotes:?}");
    let missing: Vec<&&str> = quotes.iter().filter(|quote| !sources.contains(**quote)).collect();
    assert!(missing.is_empty(), "no source contains {missing:#?}");
}

/// Appends the code of all Rust files below a directory to `sources`. Skips comment lines, and joins string literals
/// that continue on the next line.
fn read_sources(directory: &Path, sources: &mut String) {
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            read_sources(&path, sources);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let text = fs::read_to_string(path).unwrap();
            let code = text.lines().map(str::trim_start).filter(|line| !line.starts_with("//"));
            code.for_each(|line| match line.strip_suffix('\\') {
                Some(continued) => sources.push_str(continued),
                None => {
                    sources.push_str(line);
                    sources.push('\n');
                }
            });
        }
    }
}
