//! Decrypts and encrypts files with the program `age`.

use super::input::{read_command_output, run_tool};
use super::{Result, Variables, as_operand};
use std::path::{Path, PathBuf};
use std::process::Command;

const RECIPIENTS_FILE: &str = ".age-recipients";

/// A place that may have private keys.
enum Keys {
    Text(Vec<u8>),
    File(PathBuf),
    Command(String),
}

/// Returns the places in which sops searches, each with its name. Places that may prompt the user come last.
fn find_keys(variables: Variables<'_>) -> impl Iterator<Item = (&'static str, Keys)> {
    let home = variables.path("HOME");
    let config = variables
        .path("XDG_CONFIG_HOME")
        .or_else(|| Some(home.as_ref()?.join(".config")));
    let file = |name: &'static str| Some((name, Keys::File(variables.path(name)?)));
    let command = |name: &'static str| Some((name, Keys::Command(variables.text(name)?)));
    let default = |directory: Option<&Path>, name: &'static str| {
        let path = directory?.join(name);
        path.exists().then_some((name, Keys::File(path)))
    };
    let places = [
        variables
            .bytes("SOPS_AGE_KEY")
            .map(|text| ("SOPS_AGE_KEY", Keys::Text(text))),
        file("SOPS_AGE_KEY_FILE"),
        default(config.as_deref(), "sops/age/keys.txt"),
        default(
            home.as_deref().filter(|_| !crate::os::IS_LINUX),
            "Library/Application Support/sops/age/keys.txt",
        ),
        command("SOPS_AGE_KEY_CMD"),
        file("SOPS_AGE_SSH_PRIVATE_KEY_FILE"),
        command("SOPS_AGE_SSH_PRIVATE_KEY_CMD"),
        default(home.as_deref(), ".ssh/id_ed25519"),
        default(home.as_deref(), ".ssh/id_rsa"),
    ];
    places.into_iter().flatten()
}

/// Decrypts a file with the keys that sops would use, so that one setting serves both tools. Each place gets its own
/// attempt, because age gives up if any of them is invalid.
pub(super) fn decrypt(path: &Path, variables: Variables<'_>) -> Result<Vec<u8>> {
    let mut reasons = Vec::new();
    for (name, keys) in find_keys(variables) {
        match decrypt_with(path, keys) {
            Ok(text) => return Ok(text),
            Err(reason) => reasons.push(format!("with {name}: {reason}")),
        }
    }
    Err(match reasons.is_empty() {
        true => "missing age key; set SOPS_AGE_KEY_FILE or SOPS_AGE_KEY, or create ~/.config/sops/age/keys.txt".into(),
        false => {
            reasons.join("; ")
                + "; check that your key (SOPS_AGE_KEY_FILE) is a recipient, and that the file is not damaged"
        }
    })
}

fn decrypt_with(path: &Path, keys: Keys) -> Result<Vec<u8>> {
    let (file, input) = match keys {
        Keys::File(file) => (file, Vec::new()),
        Keys::Text(text) => ("-".into(), text.trim_ascii().to_vec()),
        Keys::Command(line) => (
            "-".into(),
            read_command_output(Command::new("/bin/sh").args(["-c", &line]))?,
        ),
    };
    let mut age = Command::new("age");
    age.arg("--identity").arg(file).arg("--decrypt").arg(as_operand(path));
    run_tool(&mut age, &input, "")
}

pub(super) fn encrypt(text: &[u8], recipients: &Path) -> Result<Vec<u8>> {
    let mut age = Command::new("age");
    age.args(["--encrypt", "--armor", "--recipients-file"]).arg(recipients);
    run_tool(&mut age, text, "list one public key per line")
}

/// Encrypts a text for public keys from the command line.
pub(crate) fn encrypt_to_recipients(text: &[u8], recipients: &[String]) -> Result<Vec<u8>> {
    if recipients
        .iter()
        .any(|key| !key.starts_with("age1") && !key.starts_with("ssh-") || key.contains('\n'))
    {
        return Err("invalid recipient: expected a public key that starts with `age1` or `ssh-`".into());
    }
    let mut age = Command::new("age");
    age.args(["--encrypt", "--armor"])
        .args(recipients.iter().flat_map(|key| ["--recipient", key]));
    run_tool(&mut age, text, "")
}

/// Returns the nearest list of recipients. The search stays within the Git repository, or else the current directory,
/// because other users may be able to write to a directory further up.
pub(super) fn find_recipients(real_path: &Path) -> Result<PathBuf> {
    let directories = || real_path.ancestors().skip(1);
    let current = Path::new(".").canonicalize().unwrap_or_default();
    let top = directories().position(|directory| directory.join(".git").exists());
    let top = top.or_else(|| directories().position(|directory| directory == current));
    let mut files = directories()
        .take(top.unwrap_or(0) + 1)
        .map(|directory| directory.join(RECIPIENTS_FILE));
    files.find(|file| file.symlink_metadata().is_ok()).ok_or_else(|| {
        format!("missing {RECIPIENTS_FILE}; create it next to the file, with the public keys of all readers")
    })
}
