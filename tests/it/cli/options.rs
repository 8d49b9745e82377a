//! Tests the order of the options in the help, and the names of options that are easy to confuse.

use crate::support::{Lab, assert_snapshot};
use std::collections::{BTreeMap, BTreeSet};

/// Headings of the options that several commands share.
const SHARED_HEADINGS: [&str; 8] = [
    "Targets:",
    "Rollout:",
    "Connection:",
    "Identity of a host:",
    "Store:",
    "Fresh host:",
    "Exit code:",
    "Global options:",
];

/// An option in a help text.
#[derive(Debug)]
struct Entry {
    heading: String,
    name: String,
    /// First line of the entry, with single spaces.
    text: String,
    /// Environment variable that sets the option.
    variable: Option<String>,
}

/// Returns the environment variable of the entry that starts with `line`.
fn find_variable(help: &str, line: &str) -> Option<String> {
    let further = help.split_once(line)?.1.lines().skip(1);
    let entry = [line]
        .into_iter()
        .chain(further.take_while(|line| line.starts_with("       ")));
    let mut words = entry
        .flat_map(str::split_whitespace)
        .skip_while(|word| *word != "[env:");
    Some(words.nth(1)?.trim_end_matches(']').to_owned())
}

/// Adds the options of a command and of all its subcommands.
fn collect_options(lab: &Lab, words: &[&str], commands: &mut BTreeMap<String, Vec<Entry>>) {
    let help = lab.run(&[words, &["-h"]].concat()).expect(0).stdout;
    let (mut heading, mut options) = ("", Vec::new());
    for line in help
        .lines()
        .filter(|line| !line.is_empty() && !line.starts_with("       "))
    {
        let parts: Vec<&str> = line.split_whitespace().collect();
        if !line.starts_with(' ') {
            heading = line;
        } else if heading.starts_with("Commands") {
            collect_options(lab, &[words, &parts[..1]].concat(), commands);
        } else if parts[0].starts_with('-') && parts[0] != "-h," {
            options.push(Entry {
                heading: heading.to_owned(),
                name: (*parts.iter().find(|part| part.starts_with("--")).unwrap()).to_owned(),
                text: parts.iter().take(7).copied().collect::<Vec<_>>().join(" "),
                variable: find_variable(&help, line),
            });
        }
    }
    commands.insert(words.join(" "), options);
}

#[test]
fn names_of_options_match_the_snapshot() {
    let mut commands = BTreeMap::new();
    collect_options(&Lab::new("stacki_mesos"), &[], &mut commands);
    commands.remove("");

    let mut groups = BTreeMap::<String, BTreeSet<String>>::new();
    for (command, options) in commands {
        for option in options {
            let own = groups.entry(format!("{command}:")).or_default();
            let variable = option.variable.map(|name| format!("=${name}")).unwrap_or_default();
            if SHARED_HEADINGS.contains(&option.heading.as_str()) {
                own.insert(format!("({})", option.heading.trim_end_matches(':')));
                groups
                    .entry(option.heading)
                    .or_default()
                    .insert(option.name + &variable);
            } else {
                own.insert(option.name + &variable);
            }
        }
    }
    let lines = groups
        .into_iter()
        .map(|(group, names)| format!("{group} {}", Vec::from_iter(names).join(" ")));
    assert_snapshot("options", lines.collect::<Vec<_>>().join("\n"));
}

#[test]
fn own_options_come_first_in_every_command() {
    let mut commands = BTreeMap::new();
    collect_options(&Lab::new("stacki_mesos"), &[], &mut commands);
    // The help of the program itself has only the global options.
    commands.remove("");
    assert!(commands.len() > 45, "{} commands", commands.len());
    let is_shared = |option: &Entry| SHARED_HEADINGS.contains(&option.heading.as_str());
    for (command, options) in &commands {
        assert!(options.is_sorted_by_key(is_shared), "{command}: {options:#?}");
        assert_eq!(options.last().unwrap().heading, "Global options:", "{command}");
        for option in options {
            let all = commands.values().flatten();
            // Options such as `--output` have the same name in several commands, but another meaning in each.
            let is_in_place = match is_shared(option) {
                true => all.filter(|other| other.name == option.name).count() > 1,
                false => all.filter(|other| other.text == option.text).count() < 5,
            };
            assert!(is_in_place, "{command}: {option:?}");
        }
    }
    let first: Vec<&str> = commands["apply"].iter().take(10).map(|option| &*option.name).collect();
    assert!(first.contains(&"--prune") && first.contains(&"--confirm"), "{first:?}");
}

#[test]
fn plan_explains_that_confirm_takes_no_time() {
    let lab = Lab::new("stacki_mesos");
    let error = |line: &str| super::progress::run(&lab, line).expect(1).stderr;
    for line in [
        "plan --confirm 60s",
        "plan --confirm 60",
        "plan --confirm=2m",
        "plan --confirm 60s backend-0-0",
        "plan backend-0-0 --confirm 60s",
        "plan --confirm 60s --limit backend-0-0",
    ] {
        assert!(
            error(line).contains("`plan --confirm` takes no time"),
            "{line}: {}",
            error(line)
        );
    }
    for line in ["plan --confirm web", "plan --confirm --limit 60s", "plan 60s"] {
        assert!(error(line).contains("matches no host"), "{line}: {}", error(line));
    }
}

#[test]
fn plan_with_confirm_accepts_any_host() {
    let planned = super::progress::run(&Lab::new("stacki_mesos"), "plan --confirm backend-0-1").expect(0);
    assert!(planned.stdout.contains("plan: 1 host"), "{planned}");
    let planned = super::progress::run(&Lab::of_cluster("named_like_times"), "plan --confirm 60s").expect(0);
    assert!(planned.stdout.contains("plan: 1 host"), "{planned}");
}

#[test]
fn help_has_the_exit_codes_of_a_store() {
    let help = Lab::new("stacki_mesos").run(&["--help"]).expect(0).stdout;
    let help = help.split_whitespace().collect::<Vec<_>>().join(" ");
    let page = std::fs::read_to_string(crate::support::repository().join("docs/reference/commands.md")).unwrap();
    let (_, table) = page.split_once("With a store, these codes also mean:\n\n").unwrap();
    let rows: Vec<&str> = table.lines().take_while(|row| !row.is_empty()).skip(2).collect();
    assert_eq!(rows.len(), 4);
    for row in rows {
        let meaning = row.split('|').nth(2).unwrap().trim().replace(';', ",");
        assert!(help.contains(&format!("with a store: {meaning}")), "{meaning}");
    }
}
