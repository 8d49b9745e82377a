//! Generates the options on the pages in `docs/kinds` with the command `list kinds`, and tests that they are current.

use super::docs::assert_page_is_current;
use super::rules::rust_files;
use crate::support::{Lab, repository};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs;

/// Line after which a page is generated.
pub(super) const MARKER: &str = "<!-- The rest of this page is generated from doc comments by tests/it/repository/kind_pages.rs. Do not edit it. -->\n";

/// Directories with the definitions and roles that the tests apply to test hosts.
const HOST_DEFINITION_DIRECTORIES: [&str; 3] = ["examples", "tests/clusters", "mesos-iac/src/roles/haproxy"];

#[derive(Deserialize)]
struct Kind {
    name: String,
    module: String,
    summary: String,
}

fn reference(arguments: &[&str]) -> String {
    let words = [&["list", "kinds"], arguments].concat();
    Lab::new("stacki_mesos").run(&words).expect(0).stdout
}

fn kinds_by_family() -> BTreeMap<String, Vec<Kind>> {
    let mut families = BTreeMap::<_, Vec<_>>::new();
    for kind in serde_json::from_str::<Vec<Kind>>(&reference(&["--format", "json"])).unwrap() {
        let family = kind.module.split("::").nth(2).unwrap().to_owned();
        families.entry(family).or_default().push(kind);
    }
    assert!(families.len() > 10, "{} families", families.len());
    families
}

/// Returns the hand-written start of a page.
fn read_prose(name: &str) -> String {
    let text = fs::read_to_string(repository().join("docs/kinds").join(name)).unwrap();
    text.split_once(MARKER).unwrap().0.to_owned()
}

/// Replaces each table of several methods by a link, if an earlier kind of the page has the same table.
fn link_repeated_tables(options: &str) -> String {
    let mut first_kinds = BTreeMap::new();
    let mut kind = "";
    let mut paragraphs = Vec::new();
    for paragraph in options.split("\n\n") {
        kind = paragraph.strip_prefix("### ").unwrap_or(kind);
        let text = paragraph.trim_end();
        let first = *first_kinds.entry(text).or_insert(kind);

        let lists_several_methods = text.starts_with("| method |") && text.lines().count() > 3;
        if lists_several_methods && first != kind {
            let link = format!("`{kind}` has the methods of [`{first}`](#{first}).");
            paragraphs.push(paragraph.replace(text, &link));
        } else {
            paragraphs.push(paragraph.to_owned());
        }
    }
    paragraphs.join("\n\n")
}

#[test]
fn pages_of_kinds_are_current() {
    let mut index = read_prose("README.md") + MARKER;
    for (family, kinds) in kinds_by_family() {
        let page = format!("{family}.md");
        let prose = read_prose(&page);
        let title = prose.lines().next().unwrap().trim_start_matches("# ");
        write!(index, "\n## [{title}]({page})\n\n| kind | ensures |\n|---|---|\n").unwrap();
        for Kind { name, summary, .. } in &kinds {
            let ensures = summary.strip_prefix("Ensures that ");
            let ensures = ensures.unwrap_or_else(|| panic!("`{name}` has no summary that starts with `Ensures that`"));
            writeln!(
                index,
                "| [`{name}`]({page}#{name}) | {} |",
                ensures.trim_end_matches('.')
            )
            .unwrap();
            let (_, table) = prose.split_once("## Pruning and reverting").unwrap();
            let mut names = table.lines().filter_map(|row| row.split('|').nth(1));
            assert!(
                names.any(|cell| cell.contains(&format!("`{name}`"))),
                "{page} does not say how `{name}` is pruned"
            );
        }
        let options = reference(&[&kinds.iter().map(|kind| &*kind.name).collect::<Vec<_>>().join(",")]);
        assert_eq!(
            options.matches("```rust").count(),
            kinds.len(),
            "a kind of {page} has no example"
        );
        assert!(!options.contains("` |  |"), "a method of {page} has no summary");
        let options = link_repeated_tables(&options);
        assert_page_is_current(
            &format!("kinds/{page}"),
            &format!("{prose}{MARKER}\n## All kinds and options\n\n{options}"),
        );
    }
    assert_page_is_current("kinds/README.md", &index);
}

#[test]
fn every_exported_kind_is_in_the_reference() {
    let listed: Vec<String> = kinds_by_family()
        .into_values()
        .flatten()
        .map(|kind| kind.name)
        .collect();
    let files = rust_files(&repository().join("mesos-iac/core/src/kinds"));
    let mut exported = 0;
    for file in files
        .iter()
        .filter(|file| file.ends_with("mod.rs") && !file.ends_with("support/mod.rs"))
    {
        let text = fs::read_to_string(file).unwrap();
        let lists = text
            .split("pub use ")
            .skip(1)
            .filter_map(|rest| rest.split(';').next()?.split_once("::"));
        for name in lists.flat_map(|(_, list)| list.split(['{', '}', ',', ' ', '\n'])) {
            let is_function = name.starts_with(|first: char| first.is_ascii_lowercase());
            assert!(
                !is_function || listed.iter().any(|kind| kind == name),
                "`{name}` needs `#[reference]`"
            );
            exported += usize::from(is_function);
        }
    }
    assert_eq!(exported, listed.len());
}

#[test]
fn every_kind_is_declared_on_a_test_host() {
    // Skip the benchmarks, which do not verify the state of a host, and the definitions that only run in sandboxes.
    let skipped = ["_workload.rs", "/coordinated.rs", "/inventories.rs", "/mistakes.rs"];
    let files = HOST_DEFINITION_DIRECTORIES
        .iter()
        .flat_map(|directory| rust_files(&repository().join(directory)))
        .filter(|file| !skipped.iter().any(|name| file.to_string_lossy().ends_with(name)))
        .filter(|file| !file.starts_with(repository().join("tests/clusters/histories")));
    let definitions: String = files.map(|file| fs::read_to_string(file).unwrap()).collect();
    let is_call = |(start, _)| !definitions[..start].ends_with(|c: char| c.is_alphanumeric() || c == '_' || c == '.');
    for Kind { name, .. } in kinds_by_family().into_values().flatten() {
        assert!(
            definitions.match_indices(&format!("{name}(")).any(is_call),
            "`{name}` has no test on a host: add one to tests/hosts/life_cycles"
        );
    }
}

/// A builder method that sets a time limit must be named `timeout`.
#[test]
fn no_listed_method_is_named_time_out() {
    let options = reference(&["--all"]);
    assert!(!options.contains("time_out"));
    assert_eq!(reference(&["command,script"]).matches("`.timeout(timeout)`").count(), 2);
}

#[test]
fn table_of_kinds_shows_the_families() {
    let table = reference(&[]);
    let mut rows = table
        .lines()
        .map(|row| row.split_whitespace().take(2).collect::<Vec<_>>());
    assert_eq!(rows.next().unwrap(), ["NAME", "FAMILY"]);
    let rows: Vec<_> = rows.collect();
    for (family, kinds) in kinds_by_family() {
        for kind in kinds {
            assert!(rows.contains(&vec![&kind.name, &family]), "{}", kind.name);
        }
    }
}

/// The API reference lists the items of `kinds` by name, so the documentation of that module groups them.
#[test]
fn api_reference_lists_the_kinds_by_family() {
    let mut table = "| family | kinds |\n|---|---|\n".to_owned();
    for (family, kinds) in kinds_by_family() {
        let links: Vec<String> = kinds
            .iter()
            .map(|Kind { name, .. }| format!("[`{name}`]({name}())"))
            .collect();
        writeln!(table, "| {family} | {} |", links.join(", ")).unwrap();
    }
    assert_page_is_current("../mesos-iac/src/kinds/families.md", &table);
}
