//! Pins the commands and options of all releases, of a cluster program and of `mesos-iac`.

use crate::frozen::Frozen;
use crate::pins::assert_kept;
use std::collections::BTreeSet;

/// Returns the entries of a short help text, each with the heading of its section. Joins wrapped lines.
fn help_entries(help: &str) -> Vec<(&str, String)> {
    let (mut heading, mut entries) = ("", Vec::<(&str, String)>::new());
    for line in help.lines().filter(|line| !line.is_empty()) {
        let text = line.trim_start();
        match (line.len() - text.len(), entries.last_mut()) {
            (0, _) => heading = text,
            (7.., Some((_, entry))) => *entry = format!("{entry}  {text}"),
            _ => entries.push((heading, text.to_owned())),
        }
    }
    entries
}

/// Adds a line for each property of a command and of its subcommands. Omits the descriptions, which may change.
fn describe_command(program: &Frozen, words: &str, lines: &mut BTreeSet<String>) {
    let help = program.expect(0, &format!("{words} -h")).stdout;
    let executable = if program.program == "mesos-iac" {
        "mesos-iac"
    } else {
        "PROGRAM"
    };
    let command = format!("{executable} {words}").trim_end().to_owned();
    let usage = help.lines().find(|line| line.starts_with("Usage: ")).unwrap();
    let is_required = |word: &&str| word.starts_with(['<', '-']);
    let required = usage.split(' ').filter(is_required).count();
    lines.insert(format!("{command}: {required} required words"));
    let mut position = 0;
    for (heading, entry) in help_entries(&help) {
        let (syntax, description) = entry.split_once("  ").unwrap_or((&entry, ""));
        if heading.starts_with("Commands") {
            describe_command(program, format!("{words} {syntax}").trim_start(), lines);
            continue;
        }
        let name = if heading == "Arguments:" {
            position += 1;
            format!("argument {position}")
        } else if let Some(start) = syntax.find("--").filter(|_| syntax.starts_with('-')) {
            let long = syntax[start..].split([' ', '.']).next().unwrap();
            if start > 0 {
                lines.insert(format!("{command} {long}: short {}", &syntax[..2]));
            }
            let form = if syntax.contains('<') {
                "takes a value"
            } else {
                "switch"
            };
            lines.insert(format!("{command} {long}: {form}"));
            long.to_owned()
        } else {
            continue;
        };
        if heading == "Arguments:" {
            lines.insert(format!("{command} {name}: exists"));
        }
        if syntax.ends_with("...") {
            lines.insert(format!("{command} {name}: repeats"));
        }
        let description = description.split_whitespace().collect::<Vec<_>>().join(" ");
        for label in ["default", "env", "possible values"] {
            if let Some((_, rest)) = description.split_once(&format!("[{label}: ")) {
                let values = rest.split(']').next().unwrap().split(", ");
                lines.extend(values.map(|value| format!("{command} {name}: {label} {value}")));
            }
        }
    }
}

#[test]
fn commands_keep_their_options() {
    let mut lines = BTreeSet::new();
    for program in ["cf2cff53/site", "mesos-iac"] {
        describe_command(&Frozen::new(program), "", &mut lines);
    }
    assert_kept("options.txt", &lines);
}
