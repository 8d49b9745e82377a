//! Decrypts and encrypts files with the program `age`.

use super::input::run_tool;
use super::{Result, Variables, as_operand};
use std::path::{Path, PathBuf};
use std::process::Command;

const RECIPIENTS_FILE: &str = ".age-recipients";

/// Decrypts a file with the keys that sops would use, so that one setting serves both tools.
pub(super) fn decrypt(path: &Path, variables: Variables<'_>) -> Result<Vec<u8>> {
    let key = variables.bytes("SOPS_AGE_KEY");
    let config = variables
        .path("XDG_CONFIG_HOME")
        .or_else(|| Some(variables.path("HOME")?.join(".config")));
    let default = config
        .map(|config| config.join("sops/age/keys.txt"))
        .filter(|file| file.exists());
    let files = [
        key.as_ref().map(|_| "-".into()),
        variables.path("SOPS_AGE_KEY_FILE"),
        default,
    ];
    if files.iter().all(Option::is_none) {
        return Err(
            "missing age key; set SOPS_AGE_KEY_FILE or SOPS_AGE_KEY, or create ~/.config/sops/age/keys.txt".into(),
        );
    }
    let mut age = Command::new("age");
    for file in files.iter().flatten() {
        age.arg("--identity").arg(file);
    }
    let advice = "check that your key (SOPS_AGE_KEY_FILE) is a recipient, and that the file is not damaged";
    run_tool(
        age.arg("--decrypt").arg(as_operand(path)),
        &key.unwrap_or_default(),
        advice,
    )
}

pub(super) fn encrypt(text: &[u8], recipients: &Path) -> Result<Vec<u8>> {
    let mut age = Command::new("age");
    age.args(["--encrypt", "--armor", "--recipients-file"]).arg(recipients);
    run_tool(&mut age, text, "list one public key per line")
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
