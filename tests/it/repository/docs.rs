//! Generates `docs/reference/lints.md` and tests that it is current. Also checks the links, quoted output and examples
//! on all pages.

use crate::support::{Lab, repository};
use mesos_iac::lint::{self, Lint};
use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};

const UPDATE_COMMAND: &str = "INSTA_UPDATE=always cargo test --test it repository::";

#[test]
fn lints_page_is_current() {
    assert_page_is_current("reference/lints.md", &generate_lints_page());
}

/// Asserts that a page in `docs/` equals the generated text. With `INSTA_UPDATE=always`, overwrites the page instead.
pub(super) fn assert_page_is_current(name: &str, generated: &str) {
    let path = repository().join("docs").join(name);
    if should_update_pages() {
        fs::write(path, generated).unwrap();
        return;
    }
    let current = fs::read_to_string(path).unwrap_or_default();
    let equal = current
        .lines()
        .zip(generated.lines())
        .take_while(|(current, generated)| current == generated);
    let first = equal.count();
    assert!(
        current == generated,
        "docs/{name} is outdated from line {}; update it with `{UPDATE_COMMAND}`",
        first + 1
    );
}

fn should_update_pages() -> bool {
    std::env::var("INSTA_UPDATE").is_ok_and(|update| update == "always")
}

// Generation of lints.md

const LINTS_INTRODUCTION: &str = "\
# Lints

<!-- Generated from the lints by tests/it/repository/docs.rs. Do not edit. -->

Lints find mistakes in definitions that are otherwise valid. `check` runs all lints. `plan` and `apply` stop if a lint with level
`error` finds something. `lints NAME` prints the description of a lint in the terminal.

If a finding is intended, [allow the lint](../guide/definitions.md#allow-a-lint) with a reason. `check --deny-warnings` treats warnings as
errors. You can also [write your own lint](../guide/custom-kinds.md#write-your-own-lint).
";

/// Title of each group of lints, and the source files that define the group's lints. A lint from an unlisted file
/// belongs to "Mesos" if the file is in the role library, and to "General" otherwise.
const LINT_GROUPS: [(&str, &[&str]); 6] = [
    ("General", &[]),
    ("ZooKeeper", &["ensembles", "zk_addresses", "zookeeper"]),
    ("Mesos", &[]),
    ("Marathon", &["marathon"]),
    ("HAProxy", &["bridge", "haproxy", "served"]),
    ("Docker", &["docker", "matrix"]),
];

fn generate_lints_page() -> String {
    let groups = lints_by_group();
    let mut page = String::from(LINTS_INTRODUCTION);
    for (group, lints) in &groups {
        write!(page, "\n## {group}\n\n| lint | level | summary |\n|---|---|---|\n").unwrap();
        for Lint {
            name, level, summary, ..
        } in lints
        {
            writeln!(page, "| [`{name}`](#{name}) | {level} | {summary} |").unwrap();
        }
        for lint in lints {
            write!(page, "\n### {}\n\n{}\n", lint.name, lint.page.trim_end()).unwrap();
        }
    }
    page
}

fn lints_by_group() -> Vec<(&'static str, Vec<&'static Lint>)> {
    let mut sources = Vec::new();
    read_sources(&repository().join("mesos-iac"), &mut sources);
    let mut groups = LINT_GROUPS.map(|(group, _)| (group, Vec::new()));
    for lint in lint::all() {
        assert!(
            !lint.summary.is_empty() && !lint.page.trim().is_empty(),
            "{} has no page",
            lint.name
        );
        let definitions = [format!("name: \"{}\"", lint.name), format!(" \"{}\": ", lint.name)];
        let defined = sources
            .iter()
            .find(|(_, text)| definitions.iter().any(|definition| text.contains(definition)));
        // Skip lints that are not defined in the directory `mesos-iac`. They come from crates that are used only by
        // tests.
        if let Some((path, _)) = defined {
            groups[lint_group_index(path)].1.push(lint);
        }
    }
    groups.into()
}

fn lint_group_index(source: &Path) -> usize {
    let stem = source.file_stem().unwrap().to_str().unwrap();
    let listed = LINT_GROUPS.iter().position(|(_, files)| files.contains(&stem));
    let is_in_role_library = source.components().any(|part| part.as_os_str() == "roles");
    listed.unwrap_or(if is_in_role_library { 2 } else { 0 })
}

fn read_sources(directory: &Path, sources: &mut Vec<(PathBuf, String)>) {
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            read_sources(&path, sources);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let text = fs::read_to_string(&path).unwrap();
            sources.push((path, text));
        }
    }
}

// Checks of the hand-written pages

/// Returns the README and all pages of the manual.
fn read_readme_and_manual() -> Vec<(PathBuf, String)> {
    let mut paths = vec![repository().join("README.md")];
    for entry in fs::read_dir(repository().join("docs")).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            paths.extend(fs::read_dir(path).unwrap().map(|entry| entry.unwrap().path()));
        } else {
            paths.push(path);
        }
    }
    paths
        .into_iter()
        .filter(|path| path.extension().is_some_and(|extension| extension == "md"))
        .map(|path| (path.clone(), fs::read_to_string(path).unwrap()))
        .collect()
}

#[test]
fn link_targets_exist() {
    let mut broken = Vec::new();
    for (path, text) in read_readme_and_manual() {
        for target in text.split("](").skip(1).filter_map(|rest| rest.split(')').next()) {
            if target.contains("://") {
                continue;
            }
            let (file, heading) = target.split_once('#').unwrap_or((target, ""));
            let linked = match file {
                "" => path.clone(),
                _ => path.parent().unwrap().join(file),
            };
            let exists = match heading {
                "" => linked.exists(),
                _ => fs::read_to_string(&linked).is_ok_and(|text| anchors(&text).contains(heading)),
            };
            if !exists {
                broken.push(format!("{}: {target}", path.display()));
            }
        }
    }
    assert!(broken.is_empty(), "broken links:\n{}", broken.join("\n"));
}

/// Returns the anchors that GitHub gives to the headings of a page.
fn anchors(page: &str) -> BTreeSet<String> {
    let mut is_code = false;
    let headings = page.lines().filter(|line| {
        is_code ^= line.starts_with("```");
        !is_code && line.starts_with('#')
    });
    let anchor = |heading: &str| -> String {
        let kept = heading.trim_start_matches('#').trim().to_lowercase();
        let kept = kept
            .chars()
            .filter(|c| c.is_alphanumeric() || matches!(c, ' ' | '-' | '_'));
        kept.map(|c| if c == ' ' { '-' } else { c }).collect()
    };
    headings.map(anchor).collect()
}

/// Runs each `my-cluster` command that the pages quote, and compares the real output with the quoted output. The
/// example `stacki_mesos` serves as the program. `INSTA_UPDATE=always` updates the pages instead.
#[test]
fn quoted_output_is_current() {
    const QUOTE_START: &str = "```text\n$ my-cluster ";
    let (lab, pages) = (Lab::new("stacki_mesos"), read_readme_and_manual());
    assert!(pages.iter().any(|(_, text)| text.contains(QUOTE_START)));
    for (path, text) in pages {
        let mut updated = text.clone();
        for quote in text
            .split(QUOTE_START)
            .skip(1)
            .filter_map(|rest| rest.split("```").next())
        {
            let (command, _) = quote.split_once('\n').unwrap();
            let arguments: Vec<&str> = command.split(' ').map(|word| word.trim_matches('\'')).collect();
            let output = lab.run(&arguments).expect(0).stdout;
            updated = updated.replace(quote, &format!("{command}\n{output}"));
        }
        if updated != text {
            assert!(
                should_update_pages(),
                "{}: outdated output; update it with `{UPDATE_COMMAND}`",
                path.display()
            );
            fs::write(path, updated).unwrap();
        }
    }
}

/// Rustdoc does not compile `rust,ignore` examples, so each one must be a copy of code that is compiled in
/// `tests/outside/third-party`. The options of kinds are exempt, because their examples come from doc comments.
#[test]
fn ignored_examples_are_compiled_elsewhere() {
    let mut sources = Vec::new();
    read_sources(&repository().join("tests/outside/third-party"), &mut sources);
    let mut count = 0;
    for (path, text) in read_readme_and_manual() {
        let text = text.split(super::kind_pages::MARKER).next().unwrap();
        for example in text
            .split("```rust,ignore\n")
            .skip(1)
            .filter_map(|rest| rest.split("```").next())
        {
            let is_compiled = sources.iter().any(|(_, source)| source.contains(example));
            assert!(is_compiled, "{}: no source contains\n{example}", path.display());
            count += 1;
        }
    }
    assert!(count > 0, "no page has such an example");
}

#[test]
fn every_page_is_within_two_clicks_of_the_readme() {
    let mut pages = read_readme_and_manual();
    // The book's table of contents links to every page, so it would hide a gap in the indexes of the parts.
    pages.retain(|(path, _)| !path.ends_with("SUMMARY.md"));
    let mut reached = BTreeSet::from([pages[0].0.canonicalize().unwrap()]);
    for _ in 0..2 {
        let from = reached.clone();
        for (path, text) in pages
            .iter()
            .filter(|(path, _)| from.contains(&path.canonicalize().unwrap()))
        {
            let files = text.split("](").filter_map(|rest| rest.split([')', '#']).next());
            reached.extend(files.filter_map(|file| path.parent()?.join(file).canonicalize().ok()));
        }
    }
    for (path, _) in pages {
        assert!(reached.contains(&path.canonicalize().unwrap()), "{}", path.display());
    }
}
