//! Hints for users who pass an option of another tool, such as Ansible or Terraform. Without these hints, clap would
//! guess by spelling, and suggest `--force` for `--forks`.

use clap::Error;
use clap::error::{ContextKind, ContextValue, ErrorKind};

/// Options of other tools. Each entry is a list of options and the hint that they share.
const OTHER_TOOL_OPTIONS: [(&[&str], &str); 9] = [
    (
        &["--check", "--diff", "--dry-run", "--noop", "--why-run"],
        "run `plan` to preview `apply`, or `deploy --plan` to preview `deploy`",
    ),
    (
        &["--forks", "--concurrency", "--threads"],
        "use `--parallel N` with commands that connect to hosts",
    ),
    (
        &["--inventory", "--var-file"],
        "hosts are part of the definition; use `--inputs FILE` to set their addresses and attributes",
    ),
    (
        &["--extra-vars", "--var"],
        "use `--set KEY=VALUE` to set an attribute on all hosts",
    ),
    (
        &["--host", "--hosts", "--target"],
        "use `--limit PATTERN,…` to select hosts",
    ),
    (
        &["--tags", "--start-at-task"],
        "use `--only RESOURCE` or `--only role=NAME` with `plan` and `apply`",
    ),
    (
        &["--become", "--become-method", "--sudo"],
        "omit this option: `sudo` or `doas` is used automatically if the login user is not root",
    ),
    (
        &["--ask-become-pass", "--become-password-file", "--sudo-password"],
        "use `--ask-sudo-password` or `--sudo-password-from SOURCE` with commands that connect to hosts",
    ),
    (
        &["--private-key", "--ssh-key"],
        "use `--identity FILE` with commands that connect to hosts",
    ),
];

/// Replaces clap's spelling suggestion with a hint if the unknown option belongs to another tool.
pub(super) fn add_hint(mut error: Error) -> Error {
    if error.kind() != ErrorKind::UnknownArgument {
        return error;
    }
    let tip = match error.get(ContextKind::InvalidArg) {
        Some(ContextValue::String(option)) => OTHER_TOOL_OPTIONS
            .iter()
            .find(|(names, _)| names.contains(&option.as_str())),
        _ => None,
    };
    if let Some((_, tip)) = tip {
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![(*tip).into()]));
        error.remove(ContextKind::SuggestedArg);
        // clap puts a similarly spelled option into the usage line. That guess is wrong here, so remove the line.
        error.remove(ContextKind::Usage);
    }
    error
}

#[cfg(test)]
mod tests {
    use super::super::args::Cli;
    use super::*;
    use clap::{CommandFactory as _, Parser as _};

    #[test]
    fn explains_options_of_other_tools() {
        let cli = Cli::command();
        let commands: Vec<&str> = cli.get_subcommands().map(clap::Command::get_name).collect();
        assert!(commands.contains(&"apply") && commands.contains(&"trust"));
        for (names, tip) in OTHER_TOOL_OPTIONS {
            for (name, command) in names
                .iter()
                .flat_map(|name| commands.iter().map(move |command| (name, command)))
            {
                for option in [(*name).to_owned(), format!("{name}=3")] {
                    let error = Cli::try_parse_from(["lab", command, &option]).unwrap_err();
                    let message = add_hint(error).to_string();
                    assert!(
                        message.contains(&format!("'{name}'")) && message.contains(tip),
                        "{message}"
                    );
                    assert_eq!(message.matches("tip:").count(), 1, "{message}");
                    assert!(!message.contains("--force"), "{message}");
                }
            }
        }
    }

    #[test]
    fn keeps_suggestions_for_misspelled_options() {
        let error = Cli::try_parse_from(["lab", "apply", "--forse"]).unwrap_err();
        assert!(add_hint(error).to_string().contains("'--force'"));
        Cli::try_parse_from(["lab", "run", "--", "ansible", "--check"]).unwrap();
    }
}
