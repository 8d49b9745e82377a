//! Reads the sudo password from the terminal, or from an environment variable, a file or a command.

use super::args::ConnectionArguments;
use super::environment::Environment;
use super::error::CliError;
use crate::fleet::{SudoPassword, resolve_secret};
use crate::words::{SecretSource, SecretText};
use rustix::termios::{LocalModes, OptionalActions, SpecialCodeIndex, tcgetattr, tcsetattr};
use std::fs::File;
use std::io::{self, Read as _, Write as _};

/// Returns the sudo password, or `None` if no command-line option provides one. Reads the password on the first call
/// and caches it.
pub(super) fn sudo_password(connection: &ConnectionArguments) -> Result<Option<SudoPassword>, CliError> {
    if let Some(password) = connection.sudo_password.get() {
        return Ok(Some(password.clone()));
    }
    let text = if connection.ask_sudo_password {
        let answer = read_hidden_line("sudo password: ").map_err(|error| {
            CliError::usage(format!("cannot ask for the sudo password on the terminal: {error}"))
                .with_hint("use `--sudo-password-from env:NAME` or `--sudo-password-from file:PATH`")
        })?;
        answer.ok_or_else(|| CliError::stopped("interrupted; no host was contacted"))?
    } else if let Some(source) = &connection.sudo_password_from {
        // Parse `--sudo-password-from` here instead of letting clap parse it. clap's error would quote an invalid
        // value, which may be the password itself.
        let source: SecretSource = source
            .parse()
            .map_err(|error| CliError::usage(format!("--sudo-password-from: {error}")))?;
        resolve_secret(&source, &Environment::variable).map_err(|error| {
            CliError::from(error).with_hint("correct `--sudo-password-from`, or use `--ask-sudo-password`")
        })?
    } else {
        return Ok(None);
    };
    let password = SudoPassword::new(text).map_err(CliError::usage)?;
    Ok(Some(connection.sudo_password.get_or_init(|| password).clone()))
}

/// Reads a line from the terminal without echo. Returns `None` after Ctrl-C or Ctrl-D.
fn read_hidden_line(prompt: &str) -> io::Result<Option<SecretText>> {
    let mut terminal = File::options().read(true).write(true).open("/dev/tty")?;
    let original = tcgetattr(&terminal)?;
    let mut hidden = original.clone();
    // Turn off the echo. Also make Ctrl-C end the input line instead of killing the program, which would leave the echo
    // turned off.
    hidden.local_modes.remove(LocalModes::ECHO | LocalModes::ISIG);
    hidden.local_modes.insert(LocalModes::ICANON);
    hidden.special_codes[SpecialCodeIndex::VEOL] = original.special_codes[SpecialCodeIndex::VINTR];
    tcsetattr(&terminal, OptionalActions::Flush, &hidden)?;
    // This buffer is large enough: in canonical mode, one read returns one whole line, and Linux limits a line to 4096
    // bytes.
    let mut line = [0; 4096];
    let length = terminal
        .write_all(prompt.as_bytes())
        .and_then(|()| terminal.read(&mut line));
    tcsetattr(&terminal, OptionalActions::Flush, &original)?;
    terminal.write_all(b"\n")?;
    Ok(line[..length?]
        .strip_suffix(b"\n")
        .map(|text| SecretText::new(text.to_vec())))
}
