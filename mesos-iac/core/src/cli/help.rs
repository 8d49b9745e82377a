//! Groups the commands in the help of a program by task. clap itself has only one heading for commands.

use clap::Command;
use std::fmt::Write as _;

/// Each task with its commands, in the order of the help. A program need not have all of them.
const TASKS: [(&str, &[&str]); 8] = [
    (
        "set up a project",
        &["new", "import", "secrets", "mirror", "build-agent", "completions"],
    ),
    (
        "examine the definition",
        &["check", "diff", "list", "explain", "render", "graph", "lints"],
    ),
    ("provide hosts", &["lab", "launch", "terminate", "trust"]),
    ("plan and make changes", &["plan", "show", "apply", "deploy", "forget"]),
    ("let hosts pull", &["store", "enroll", "publish", "approve", "promote"]),
    (
        "steer rollouts",
        &["halt", "rollback", "freeze", "unfreeze", "pause", "resume"],
    ),
    (
        "inspect hosts",
        &["status", "unmanaged", "history", "pending", "orphans", "facts"],
    ),
    ("work on hosts directly", &["run", "fetch", "originals"]),
];

/// Returns the program with a grouped list of commands in its help. Commands without a task come last.
pub(super) fn group_commands(program: Command) -> Command {
    let style = *program.get_styles().get_header();
    let mut entries = render_entries(&program);
    let mut groups = Vec::new();
    let mut add_group = |heading: &str, lines: String| {
        if !lines.is_empty() {
            groups.push(format!("{style}{heading}:{style:#}{lines}"));
        }
    };
    for (task, names) in TASKS {
        let take = |name: &&str| Some(entries.remove(entries.iter().position(|(own, _)| own == name)?).1);
        add_group(&format!("Commands to {task}"), names.iter().filter_map(take).collect());
    }
    add_group(
        "Commands of this program",
        entries.into_iter().map(|(_, lines)| lines).collect(),
    );
    // The list is not a part of the template, because clap would expand braces in the descriptions.
    program.before_help(groups.join("\n\n")).help_template(format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n\
         {{before-help}}{style}Options:{style:#}\n{{options}}{{after-help}}"
    ))
}

/// Returns the name of each visible command, and its lines as clap aligns and wraps them. A line break starts each line.
fn render_entries(program: &Command) -> Vec<(String, String)> {
    let list = program.clone().help_template("{subcommands}").render_help();
    let mut entries: Vec<(String, String)> = Vec::new();
    for (plain, styled) in list.to_string().lines().zip(list.ansi().to_string().lines()) {
        if let Some(name) = plain.split_whitespace().next().filter(|_| !plain.starts_with("   ")) {
            entries.push((name.trim_end_matches(',').to_owned(), String::new()));
        }
        if let Some((_, lines)) = entries.last_mut() {
            let _infallible = write!(lines, "\n{styled}");
        }
    }
    entries
}
