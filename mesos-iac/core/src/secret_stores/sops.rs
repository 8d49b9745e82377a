//! Decrypts and encrypts files with the program `sops`, which finds its own keys and verifies the file.

use super::input::{read_whole_file, run_tool};
use super::{Result, Scratch, as_operand};
use std::path::Path;
use std::process::Command;

fn sops(action: &str) -> Command {
    let mut sops = Command::new("sops");
    sops.env("SOPS_DISABLE_VERSION_CHECK", "1").arg(action);
    sops
}

pub(super) fn is_dotenv_or_ini(path: &Path) -> bool {
    [b".env", b".ini"]
        .iter()
        .any(|end| path.as_os_str().as_encoded_bytes().ends_with(*end))
}

pub(super) fn decrypt(path: &Path, as_json: bool) -> Result<Vec<u8>> {
    let mut sops = sops("decrypt");
    sops.args(as_json.then_some("--output-type=json")).arg(as_operand(path));
    run_tool(
        &mut sops,
        &[],
        "check that you have a key for the file, and that only sops has changed it",
    )
}

/// Encrypts new content for `path`. An existing file keeps its keys and rules, and the encrypted form of unchanged
/// values.
pub(super) fn encrypt(path: &Path, old: Option<&[u8]>, text: &[u8], scratch: &Scratch) -> Result<Vec<u8>> {
    let plain = scratch.write("plain", path, text)?;
    let Some(old) = old else {
        let mut sops = sops("encrypt");
        sops.arg("--filename-override").arg(path).arg(plain);
        return run_tool(
            &mut sops,
            &[],
            "check the syntax, and that .sops.yaml has a creation rule for the file",
        );
    };
    let copy = scratch.write("copy", path, old)?;
    // After a syntax error, sops starts the editor again and again. With `mv`, the second start fails.
    let editor = r#"sh -c 'mv -- "$MESOS_IAC_PLAIN" "$0" 2>/dev/null'"#;
    let mut sops = sops("edit");
    sops.arg(&copy).envs([("SOPS_EDITOR", editor), ("EDITOR", editor)]);
    run_tool(
        sops.env("MESOS_IAC_PLAIN", plain).env("TMPDIR", scratch.path()),
        &[],
        "check the syntax",
    )?;
    read_whole_file(&copy)
}
