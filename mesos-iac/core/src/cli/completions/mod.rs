//! The command `completions`. Its scripts ask the program at each Tab, so host names follow the definition.
//!
//! The stable scripts of `clap_complete` contain only fixed words. Its dynamic interface is unstable, and receives
//! `role=web` from bash as three words.

mod candidates;

use super::environment::Environment;
use super::error::CliError;
use crate::model::Cluster;
use clap::{Parser, ValueEnum};
use std::io::Write as _;
use std::path::Path;
use std::process::ExitCode;

pub(super) const NAME: &str = "completions";

const SETUP_HELP: &str = "Add a line to the startup file of your shell:
  bash  source <(PROGRAM completions bash)
  zsh   source <(PROGRAM completions zsh)    # after compinit
  fish  PROGRAM completions fish | source";

/// Print a shell script that completes commands, options and host names
#[derive(Debug, Parser)]
#[command(name = NAME, after_help = SETUP_HELP)]
pub(super) struct CompletionsArguments {
    /// Shell that loads the script
    shell: Shell,
    /// Command line up to the cursor. Saved scripts pass this option, so its meaning must not change
    #[arg(long, hide = true)]
    line: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Shell {
    Bash,
    Zsh,
    Fish,
}

/// Prints the script, or the candidates for `--line`. Calls `define` only if the cursor is at a host.
pub(super) fn run(
    arguments: &CompletionsArguments,
    program: &mut clap::Command,
    define: impl FnOnce() -> Option<Cluster>,
) -> Result<ExitCode, CliError> {
    let mut out = std::io::BufWriter::new(std::io::stdout().lock());
    match &arguments.line {
        None => write!(out, "{}", script(arguments.shell)?)?,
        Some(line) => {
            let (before, current) = split_words(line);
            // bash also splits words at `=`, so its script adds the start of the word itself.
            let start = if arguments.shell == Shell::Bash { "" } else { &current };
            program.build();
            // bash inserts candidates without quoting, and an inventory can give a group any name.
            for ending in candidates::find_endings(program, &before, &current, define) {
                if is_plain_word(&ending) {
                    writeln!(out, "{start}{ending}")?;
                }
            }
        }
    }
    out.flush()?;
    Ok(ExitCode::SUCCESS)
}

fn script(shell: Shell) -> Result<String, CliError> {
    let path = Environment::arguments().into_iter().next().unwrap_or_default();
    let name = Path::new(&path).file_name().unwrap_or_default().to_string_lossy();
    if !is_plain_word(&name) || name.is_empty() || name.starts_with('-') || name.contains('=') {
        let message = format!("invalid program name {name:?}: expected letters, digits, `-`, `_` and `.`");
        return Err(CliError::usage(message).with_hint("rename the program"));
    }
    let script = match shell {
        Shell::Bash => include_str!("script.bash"),
        Shell::Zsh => include_str!("script.zsh"),
        Shell::Fish => include_str!("script.fish"),
    };
    Ok(script.replace("PROGRAM", &name))
}

fn is_plain_word(text: &str) -> bool {
    text.chars().all(|c| c.is_alphanumeric() || "-_.=:".contains(c))
}

/// Returns the finished words of a command line and the word at its end, without quotes. A quote may still be open.
fn split_words(line: &str) -> (Vec<String>, String) {
    let (mut words, mut word, mut quote) = (Vec::new(), None::<String>, None);
    let mut characters = line.chars();
    while let Some(c) = characters.next() {
        match (c, quote) {
            (' ' | '\t' | '\n', None) => words.extend(word.take()),
            ('\'' | '"', None) => {
                quote = Some(c);
                word.get_or_insert_default();
            }
            ('\\', None | Some('"')) => {
                if let Some(escaped) = characters.next().filter(|next| *next != '\n') {
                    word.get_or_insert_default().push(escaped);
                }
            }
            _ if quote == Some(c) => quote = None,
            _ => word.get_or_insert_default().push(c),
        }
    }
    (words, word.unwrap_or_default())
}
