use super::{address_of, parse_source, print_result};
use crate::cli::environment::Environment;
use crate::cli::error::CliError;
use crate::cli::in_lab::non_empty_variable;
use crate::cli::secret_access::VARIABLES;
use crate::cli::session::OutputSettings;
use crate::secret_stores::{EncryptedFile, Scratch, Store, input};
use crate::words::visible;
use std::io;
use std::path::Path;
use std::process::{Command, ExitCode};
use tokio::signal::unix::{SignalKind, signal};

const VI_NAMES: [&str; 8] = [
    "vi",
    "vim",
    "nvim",
    "gvim",
    "vim.basic",
    "vim.gtk3",
    "vim.nox",
    "vim.tiny",
];
/// The command that keeps Vim from copying text to its history, swap, undo and backup files.
const NO_COPIES: &str = "set viminfo= noswapfile noundofile nobackup nowritebackup";

#[derive(Debug, clap::Args)]
pub(in crate::cli) struct EditArguments {
    /// File as `age:PATH`, `sops:PATH` or `ansible-vault:PATH`
    source: String,
    /// Encrypt an age file for the keys in `.age-recipients`, without starting the editor
    #[arg(long)]
    reencrypt: bool,
}

pub(super) fn edit(terminal: &OutputSettings<'_>, arguments: &EditArguments) -> Result<ExitCode, CliError> {
    let source = parse_source(&arguments.source)?;
    let address = address_of(&source)?;
    let error = |reason: String| CliError::usage(format!("cannot edit {source}: {reason}"));
    let file = EncryptedFile::open(address, VARIABLES).map_err(error)?;
    let result = if !arguments.reencrypt {
        if !crate::os::IS_LINUX && non_empty_variable("XDG_RUNTIME_DIR").is_none() {
            Environment::print_to_stderr(&format!(
                "warning: the decrypted text is on the disk until the editor ends, in {}; to avoid that, set \
                 XDG_RUNTIME_DIR to a RAM disk\n",
                file.scratch.path().display()
            ));
        }
        file.check_writable().and_then(|()| edit_until_saved(&file))
    } else if address.store == Store::Age && file.exists() {
        save(&file, &file.text)
    } else {
        Err(
            "`--reencrypt` needs an existing age file; for others, use `sops updatekeys` or `ansible-vault rekey`"
                .into(),
        )
    };
    print_result(terminal, &source, result.map_err(error)?)?;
    Ok(ExitCode::SUCCESS)
}

fn save(file: &EncryptedFile<'_>, text: &[u8]) -> Result<&'static str, String> {
    file.replace(&file.encrypt(text)?).map(|()| "saved")
}

fn edit_until_saved(file: &EncryptedFile<'_>) -> Result<&'static str, String> {
    let draft = file.scratch.write("edit", &file.plain_name(), &file.text)?;
    ignore_interrupts().map_err(|error| format!("cannot handle signals: {error}"))?;
    loop {
        let edited = run_editor(&draft, &file.scratch);
        let text = match input::read_whole_file(&draft) {
            Err(reason) if wants_retry(&reason) => continue,
            text => text?,
        };
        if text == file.text {
            return edited.map(|()| "unchanged");
        }
        if text.trim_ascii().is_empty() {
            return Err(
                "the edited text is empty, so the file is unchanged; to remove all secrets, delete the file".into(),
            );
        }
        match edited
            .and_then(|()| file.check_syntax(&text))
            .and_then(|()| save(file, &text))
        {
            Ok(result) => return Ok(result),
            Err(reason) if wants_retry(&reason) => {}
            Err(reason) => {
                return Err(match file.write_rejected(&text) {
                    Ok(path) => format!("{reason}; your version is encrypted in {}", path.display()),
                    Err(_) => format!("{reason}; the file is unchanged, and your version could not be stored"),
                });
            }
        }
    }
}

/// Keeps the program alive if the user types Ctrl-C in the editor. The handler stays until the program exits.
fn ignore_interrupts() -> io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
    let _entered = runtime.enter();
    signal(SignalKind::interrupt()).map(drop)
}

fn run_editor(draft: &Path, scratch: &Scratch) -> Result<(), String> {
    let editor = non_empty_variable("VISUAL").or_else(|| non_empty_variable("EDITOR"));
    let editor = editor.or_else(|| Environment::can_prompt_user().then(|| "vi".into()));
    let editor = editor.ok_or("missing editor; set EDITOR")?;
    let mut shell = Command::new("/bin/sh");
    let options = if editor.split_whitespace().next().is_some_and(is_vi) {
        format!(" -c '{NO_COPIES}'")
    } else {
        // Any other program may start Vim, as `sensible-editor` does. Plugins can change the options after the script.
        let script = format!(
            "{}{NO_COPIES}\nautocmd BufEnter,BufWritePre,VimLeavePre * {NO_COPIES}\n",
            include_str!("private.vim")
        );
        shell.env(
            "MESOS_IAC_VIMRC",
            scratch.write("vim", Path::new("vimrc"), script.as_bytes())?,
        );
        shell.env("MESOS_IAC_VIMINIT", non_empty_variable("VIMINIT").unwrap_or_default());
        shell.env("VIMINIT", "source $MESOS_IAC_VIMRC");
        String::new()
    };
    shell.args(["-c", &format!("trap : INT; {editor}{options} \"$1\""), "sh"]);
    match shell.arg(draft).env("TMPDIR", scratch.path()).status() {
        Ok(status) if status.success() => Ok(()),
        Ok(status) => Err(format!("the editor failed with {status}")),
        Err(error) => Err(format!("cannot start the editor: {error}")),
    }
}

/// Returns whether a program is a vi or a link to one. Every vi accepts `-c`.
fn is_vi(program: &str) -> bool {
    let directories = non_empty_variable("PATH").unwrap_or_default();
    let real = directories
        .split(':')
        .find_map(|directory| Path::new(directory).join(program).canonicalize().ok());
    let has_name = |path: &Path| {
        path.file_name()
            .is_some_and(|name| VI_NAMES.iter().any(|known| name == *known))
    };
    has_name(Path::new(program)) || real.is_some_and(|path| has_name(&path))
}

fn wants_retry(reason: &str) -> bool {
    if !Environment::can_prompt_user() {
        return false;
    }
    Environment::print_to_stderr(&format!("not saved: {}\nedit again? [Y/n] ", visible(reason)));
    let mut answer = String::new();
    io::stdin().read_line(&mut answer).is_ok_and(|length| length > 0) && !answer.trim().starts_with(['n', 'N'])
}
