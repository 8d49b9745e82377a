//! Finds the words that can continue a command line.

use crate::model::{Cluster, HostSelection};
use clap::{Arg, ArgAction, Command};

/// Returns the texts that complete the word `current`. `before` has the earlier words, starting with the program.
pub(super) fn find_endings(
    program: &Command,
    before: &[String],
    current: &str,
    define: impl FnOnce() -> Option<Cluster>,
) -> Vec<String> {
    let (mut command, mut position, mut open_option) = (program, 0, None);
    for word in before.iter().skip(1) {
        if open_option.take().is_some() {
            continue;
        }
        if word == "--" {
            return Vec::new();
        } else if word.starts_with('-') {
            open_option = find_option_with_value(command, word);
        } else if let Some(subcommand) = command.find_subcommand(word) {
            (command, position) = (subcommand, 0);
        } else if let Some(argument) = command.get_positionals().nth(position) {
            if argument.is_trailing_var_arg_set() {
                return Vec::new();
            }
            position += usize::from(!matches!(argument.get_action(), ArgAction::Append));
        }
    }
    if let Some(option) = open_option {
        return complete_value(option, current, define);
    }
    if let Some((name, value)) = current.split_once('=')
        && let Some(option) = find_option_with_value(command, name)
    {
        return complete_value(option, value, define);
    }
    if current.starts_with('-') {
        let options = command.get_arguments().filter(|option| !option.is_hide_set());
        return endings(
            options.filter_map(Arg::get_long).map(|name| format!("--{name}")),
            current,
        );
    }
    let subcommands = command.get_subcommands().filter(|command| !command.is_hide_set());
    let mut found = endings(subcommands.map(Command::get_name), current);
    if let Some(argument) = command.get_positionals().nth(position) {
        found.extend(complete_value(argument, current, define));
    }
    found
}

fn find_option_with_value<'c>(command: &'c Command, word: &str) -> Option<&'c Arg> {
    let is_named = |option: &&Arg| {
        option.get_long().is_some_and(|name| word == format!("--{name}"))
            || option.get_short().is_some_and(|letter| word == format!("-{letter}"))
    };
    command
        .get_arguments()
        .find(is_named)
        .filter(|option| option.get_action().takes_values())
}

fn complete_value(argument: &Arg, value: &str, define: impl FnOnce() -> Option<Cluster>) -> Vec<String> {
    let term = value.rsplit([',', ' ', '!', '&']).next().unwrap_or(value);
    let id = argument.get_id().as_str();
    if matches!(id, "host" | "hosts" | "limit")
        && let Some(cluster) = define()
    {
        let mut found = endings(cluster.hosts().iter().map(|host| host.name().as_str()), term);
        if id != "host" {
            found.extend(endings(HostSelection::label_terms(&cluster), term));
        }
        return found;
    }
    let values = argument.get_possible_values();
    let visible = values.iter().filter(|value| !value.is_hide_set());
    endings(visible.map(clap::builder::PossibleValue::get_name), term)
}

fn endings(words: impl IntoIterator<Item = impl AsRef<str>>, start: &str) -> Vec<String> {
    words
        .into_iter()
        .filter_map(|word| Some(word.as_ref().strip_prefix(start)?.to_owned()))
        .collect()
}
