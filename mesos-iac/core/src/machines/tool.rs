//! Runs the external programs that providers use, such as `terraform` and `openstack`.

use super::error::{MachineError, Result, file_error};
use super::store::create_private_file;
use serde::de::DeserializeOwned;
use std::path::Path;
use std::process::{Command, Stdio};

/// Shell script that runs the program `$0`, or the fallback program `$1` if `$0` is not installed. The script sets a
/// strict umask, because files such as Terraform's state contain private host keys.
const START_SCRIPT: &str = r#"umask 077; other=$1; shift
for program in "$0" "$other"; do command -v "$program" >/dev/null && exec "$program" "$@"; done; exit 127"#;

/// Maximum number of output lines to include in an error message.
const MAX_ERROR_LINES: usize = 40;

/// Length of a base64 line in an OpenSSH private key. A base64 string of at least this length may be part of a key, so
/// error messages hide it.
const KEY_LINE_LENGTH: usize = 70;

/// A program and its working directory.
pub(super) struct Tool<'a> {
    pub(super) program: &'a str,
    /// Program to run instead if `program` is not installed.
    pub(super) fallback: Option<&'a str>,
    pub(super) directory: &'a Path,
}

impl Tool<'_> {
    /// Runs the program and returns its standard output.
    pub(super) fn run(&self, arguments: &[&str]) -> Result<String> {
        // Capture the output in files instead of pipes. On Ctrl-C, mesos-iac exits, which would close the pipes.
        // SIGPIPE would then kill a program such as Terraform before it has saved its state.
        let [stdout, stderr] = ["stdout.log", "stderr.log"].map(|name| self.directory.join(name));
        let status = Command::new("/bin/sh")
            .args(["-c", START_SCRIPT, self.program, self.fallback.unwrap_or(self.program)])
            .args(arguments)
            .current_dir(self.directory)
            .stdin(Stdio::null())
            .stdout(create_private_file(&stdout)?)
            .stderr(create_private_file(&stderr)?)
            .status()
            .map_err(file_error("start", Path::new("/bin/sh")))?;
        let read = |path: &Path| -> Result<String> {
            let bytes = std::fs::read(path).map_err(file_error("read", path))?;
            Ok(String::from_utf8_lossy(&bytes).into_owned())
        };
        match status.code() {
            Some(0) => read(&stdout),
            Some(127) => {
                let fallback = self.fallback.map(|name| format!(" or `{name}`")).unwrap_or_default();
                let message = format!("missing program `{}`{fallback}", self.program);
                Err(MachineError::invalid(message, "install it in a directory of PATH"))
            }
            _ => Err(MachineError::Tool {
                message: format!(
                    "`{} {}` failed in {} ({status})",
                    self.program,
                    arguments.join(" "),
                    self.directory.display()
                ),
                output: redacted_last_lines(&(read(&stdout)? + &read(&stderr)?)),
            }),
        }
    }

    /// Runs the program and parses its output as JSON.
    pub(super) fn run_for_json<T: DeserializeOwned>(&self, arguments: &[&str]) -> Result<T> {
        serde_json::from_str(&self.run(arguments)?).map_err(|error| MachineError::Tool {
            message: format!("invalid output of `{} {}`", self.program, arguments.join(" ")),
            output: redacted_last_lines(&error.to_string()),
        })
    }
}

/// Returns the last lines of a tool's output for an error message. Hides private keys, because a tool may print a
/// machine's initial host key.
fn redacted_last_lines(output: &str) -> String {
    let lines: Vec<&str> = output.lines().filter(|line| !line.trim().is_empty()).collect();
    let text = lines[lines.len().saturating_sub(MAX_ERROR_LINES)..].join("\n");
    text.split(|c: char| !c.is_ascii_alphanumeric() && c != '+' && c != '/')
        .filter(|word| word.len() >= KEY_LINE_LENGTH)
        .fold(text.clone(), |text, word| text.replacen(word, "[hidden]", 1))
}
