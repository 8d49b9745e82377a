//! Parses the output of package managers. zypper prints XML, and the others print tables.

use super::database::{Package, is_named};
use super::tool::Tool;
use super::version;
use crate::model::Output;
use crate::sort::OrderBy as _;

/// The effect of a transaction on one package.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Action {
    Install,
    /// An upgrade, a downgrade or a reinstallation.
    Replace,
    Remove,
}

/// A package in the output of a dry run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct DryRunItem {
    pub(super) action: Action,
    pub(super) package: Package,
    pub(super) repository: String,
}

/// Parses the packages in the output of a dry run. Returns `None` if an entry has an unknown format.
pub(super) fn parse_dry_run(tool: Tool, stdout: &str) -> Option<Vec<DryRunItem>> {
    match tool {
        Tool::Zypper => parse_xml_transaction(stdout),
        _ => table_rows(stdout)
            .iter()
            .map(|(action, words)| parse_table_row(*action, words))
            .collect(),
    }
}

/// Returns whether a dry run stopped at the confirmation prompt. This is the normal end of a dry run, although most
/// tools then exit with an error status.
pub(super) fn stopped_at_prompt(messages: &[String]) -> bool {
    messages
        .iter()
        .any(|line| line.contains("Operation aborted") || line.contains("Exiting on user"))
}

/// Extracts the human-readable messages from a tool's output.
pub(super) fn extract_messages(tool: Tool, output: &Output) -> Vec<String> {
    let mut text = String::from_utf8_lossy(&output.stdout).into_owned();
    if tool == Tool::Zypper {
        let is_message = |tag: &str| tag.starts_with("message ") || tag == "description";
        let messages = xml_tags(&text).filter(|(tag, _)| is_message(tag));
        // zypper uses the `description` tag both for dependency problems and for package descriptions. Keep only the
        // problems.
        let messages = messages.filter(|(tag, text)| *tag != "description" || text.contains("Problem: "));
        text = messages.map(|(_, text)| unescape(text) + "\n").collect();
    }
    let is_progress_bar = |line: &str| line.contains("% | ");
    let stderr = String::from_utf8_lossy(&output.stderr);
    let lines = text
        .lines()
        .chain(stderr.lines())
        .filter(|line| !line.trim().is_empty() && !is_progress_bar(line));
    lines.map(|line| strip_colors(line.trim_end())).collect()
}

/// Returns the versions of `name` in a package listing, newest first.
pub(super) fn parse_versions(tool: Tool, stdout: &str, name: &str) -> Vec<String> {
    let mut versions: Vec<String> = match tool {
        Tool::Zypper => xml_tags(stdout)
            .filter_map(|(tag, _)| xml_attribute(tag, "edition"))
            .collect(),
        _ => {
            let is_package = |word: &str| {
                word.rsplit_once('.')
                    .is_some_and(|(base, arch)| is_named(base, arch, name))
            };
            let pairs = stdout.split_whitespace().zip(stdout.split_whitespace().skip(1));
            pairs
                .filter(|(word, _)| is_package(word))
                .map(|(_, next)| version::strip_zero_epoch(next))
                .collect()
        }
    };
    versions.order_by(|left, right| version::compare(right, left));
    versions.dedup();
    versions
}

/// Returns the first package name in zypper's search results.
pub(super) fn first_search_result(xml: &str) -> Option<String> {
    xml_tags(xml)
        .filter(|(tag, _)| tag.starts_with("solvable "))
        .find_map(|(tag, _)| xml_attribute(tag, "name"))
}

/// Splits the package table of a dry run into rows. Returns the action and the words of each row.
fn table_rows(text: &str) -> Vec<(Action, Vec<&str>)> {
    let mut rows: Vec<(Action, Vec<&str>)> = Vec::new();
    let mut section = None;
    for line in text.lines().take_while(|line| !line.starts_with("Transaction Summary")) {
        let words: Vec<&str> = line.split_whitespace().collect();
        if words.is_empty() || line.trim_end().ends_with(':') || line.starts_with("Total ") {
            section = section_action(&words);
            continue;
        }
        let Some(action) = section else { continue };
        match (line.starts_with("  "), words.as_slice(), rows.last_mut()) {
            (true, ["replacing", replaced @ ..], _) => rows.push((Action::Remove, replaced.to_vec())),
            // This line continues the previous row, because the package manager wraps a row after a long value.
            (true, _, Some((_, row))) => row.extend(words),
            _ => rows.push((action, words)),
        }
    }
    rows
}

fn section_action(heading: &[&str]) -> Option<Action> {
    if matches!(heading.last(), Some(&("profiles:" | "Groups:" | "groups:"))) {
        return None;
    }
    match heading.first()?.trim_end_matches(':') {
        "Installing" => Some(Action::Install),
        "Upgrading" | "Updating" | "Downgrading" | "Reinstalling" => Some(Action::Replace),
        "Removing" | "Obsoleting" => Some(Action::Remove),
        _ => None,
    }
}

fn parse_table_row(action: Action, words: &[&str]) -> Option<DryRunItem> {
    let ((name, arch), version, repository) = match *words {
        [name_and_arch, version] => (name_and_arch.rsplit_once('.')?, version, ""),
        [name, arch, version, repository, ..] => ((name, arch), version, repository),
        _ => return None,
    };
    version.contains('-').then(|| DryRunItem {
        action,
        package: Package::new(name, arch, version),
        repository: repository.to_owned(),
    })
}

fn parse_xml_transaction(xml: &str) -> Option<Vec<DryRunItem>> {
    let (mut items, mut section) = (Vec::new(), None);
    for (tag, _) in xml_tags(xml) {
        match (tag, section) {
            ("to-install", _) => section = Some(Action::Install),
            ("to-remove", _) => section = Some(Action::Remove),
            _ if tag.starts_with("to-") => section = Some(Action::Replace),
            _ if tag.starts_with("/to-") => section = None,
            (_, Some(action)) if xml_attribute(tag, "type").is_some_and(|kind| kind == "package") => {
                let package = Package::new(
                    &xml_attribute(tag, "name")?,
                    &xml_attribute(tag, "arch")?,
                    &xml_attribute(tag, "edition")?,
                );
                // Skip duplicates. zypper lists a package twice if, for example, an upgrade also changes its vendor or
                // architecture.
                if !items.iter().any(|item: &DryRunItem| item.package == package) {
                    let repository = xml_attribute(tag, "repository").unwrap_or_default();
                    items.push(DryRunItem {
                        action,
                        package,
                        repository,
                    });
                }
            }
            _ => {}
        }
    }
    Some(items)
}

/// Returns each tag with the text that follows it.
fn xml_tags(xml: &str) -> impl Iterator<Item = (&str, &str)> {
    xml.split('<').filter_map(|part| part.split_once('>'))
}

fn xml_attribute(tag: &str, name: &str) -> Option<String> {
    let (_, rest) = tag.split_once(&format!(" {name}=\""))?;
    rest.split_once('"').map(|(value, _)| unescape(value))
}

fn unescape(text: &str) -> String {
    let entities = [
        ("&lt;", "<"),
        ("&gt;", ">"),
        ("&quot;", "\""),
        ("&apos;", "'"),
        ("&amp;", "&"),
    ];
    entities
        .iter()
        .fold(text.to_owned(), |text, (entity, plain)| text.replace(entity, plain))
}

/// Removes color codes, which tdnf prints even without a terminal.
fn strip_colors(line: &str) -> String {
    let mut parts = line.split('\u{1b}');
    let start = parts.next().into_iter();
    start
        .chain(parts.map(|part| part.split_once('m').map_or(part, |(_, rest)| rest)))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn describe_dry_run(tool: Tool, stdout: &str) -> Vec<String> {
        let describe = |DryRunItem { action, package, .. }| {
            format!("{action:?} {}.{} {}", package.name, package.arch, package.version)
        };
        parse_dry_run(tool, stdout).unwrap().into_iter().map(describe).collect()
    }

    #[test]
    fn parses_yum_dry_run() {
        let expected = [
            "Install new-name.x86_64 2.0-1.el7",
            "Remove old-name.x86_64 1.0-1.el7",
            "Install a-package-with-a-very-long-name.noarch 1:1.8.0.412.b08-1.el7_9",
            "Replace library.i686 2.0-1.el7",
        ];
        assert_eq!(describe_dry_run(Tool::Yum, include_str!("samples/yum.txt")), expected);
    }

    #[test]
    fn parses_tdnf_dry_run() {
        let expected = [
            "Install new-name.x86_64 2.0-1.ph5",
            "Replace library.x86_64 1:1.0-1.ph5",
            "Remove old-name.noarch 1.0-1.ph5",
        ];
        assert_eq!(describe_dry_run(Tool::Tdnf, include_str!("samples/tdnf.txt")), expected);
    }

    #[test]
    fn parses_dnf5_dry_run() {
        let expected = [
            "Replace library.x86_64 2.0-1.fc41",
            "Remove library.x86_64 1.0-1.fc41",
            "Install data.noarch 2:1.5-1.fc41",
        ];
        assert_eq!(describe_dry_run(Tool::Dnf5, include_str!("samples/dnf5.txt")), expected);
    }

    #[test]
    fn ignores_modules_and_skipped_packages() {
        let stdout = "Installing:\n web x86_64 1-1 app 5 k\nEnabling module streams:\n web   1.14\n\
                      Skipping packages with conflicts:\n(add '--best' to force their upgrade):\n web x86_64 2-1 app 5 k\n";
        assert_eq!(describe_dry_run(Tool::Dnf4, stdout), ["Install web.x86_64 1-1"]);
    }

    #[test]
    fn rejects_rows_in_unknown_format() {
        assert_eq!(parse_dry_run(Tool::Dnf4, "Removing:\n web 1-1 x86_64 app 5 k\n"), None);
    }
}
