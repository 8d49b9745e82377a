//! Shell scripts that install and start an agent on a host. The scripts consist of constant text and the agent's
//! hexadecimal digest.

/// Directories in which agents are installed, in order of preference. The scripts skip directories on `noexec` file
/// systems. Other users cannot plant an agent: only root or root's group can write to the parent directories, and the
/// scripts execute only files that root owns.
const AGENT_DIRECTORIES: &str =
    "/var/lib/mesos-iac/agents /opt/mesos-iac/agents /usr/local/lib/mesos-iac/agents /root/.mesos-iac/agents";

/// Marker that a host prints if the agent is not installed. The host's architecture follows on the same line.
pub(super) const AGENT_MISSING_MARKER: &[u8] = b"\n\0mesos-iac missing\0 ";

/// Marker that precedes the output of a command of the agent.
pub(super) const COMMAND_STARTED_MARKER: &[u8] = b"\0mesos-iac started\n";

/// Marker that a host prints every two seconds during an upload. The marker is followed by the number of bytes unpacked
/// so far.
pub(super) const UPLOAD_PROGRESS_MARKER: &[u8] = b"mesos-iac received ";

/// Marker that a host prints after installing an agent.
pub(super) const UPLOAD_DONE_MARKER: &[u8] = b"mesos-iac uploaded";

/// Password prompt that `sudo` is configured to print on standard error.
pub(super) const SUDO_PROMPT: &[u8] = b"mesos-iac%password:";

/// Marker that a script prints to standard error as soon as it runs as root. From then on, `sudo` no longer reads
/// standard input, so further input reaches the script.
pub(super) const IS_ROOT_MARKER: &[u8] = b"mesos-iac is root\n";

/// Returns a script that starts the agent with this digest. If that agent is not installed, the script prints
/// [`AGENT_MISSING_MARKER`] and the host's architecture.
///
/// In the script, the test `-O` ensures that root owns the file, and the test `-x` fails on file systems mounted
/// `noexec`. The test `-s` skips a file whose content was lost in a power failure.
pub(super) fn agent_start_script(digest: &str) -> String {
    let trace = match tracing::enabled!(tracing::Level::DEBUG) {
        true => format!("export {}=1; ", crate::agent::TRACE_VARIABLE),
        false => String::new(),
    };
    trace + &script_with_agent(digest, "exec \"$a\" agent")
}

/// Returns a script that prints [`COMMAND_STARTED_MARKER`] and runs the agent with constant `arguments`. An agent that
/// does not start counts as missing, because another upload may repair it.
pub(super) fn agent_command_script(digest: &str, arguments: &[&str]) -> String {
    let start = "\"$a\" kinds </dev/null >/dev/null && printf '\\000mesos-iac started\\n' && exec \"$a\"";
    script_with_agent(digest, &format!("{start} {}", arguments.join(" ")))
}

fn script_with_agent(digest: &str, action: &str) -> String {
    format!(
        "for d in {AGENT_DIRECTORIES}; do a=$d/{digest}; [ -s \"$a\" ] && [ -x \
                 \"$a\" ] && [ -O \"$a\" ] && {action}; done; \
         printf '\\n\\000mesos-iac missing\\000 %s\\n' \"$(uname -m)\""
    )
}

/// Strips the text of [`agent_start_script`] from the start of a shell error message. A shell begins its error messages
/// with `$0`, and [`root_command_line`] passes the whole script as `$0`.
pub(super) fn strip_script_prefix(line: &str) -> &str {
    line.split_once("\"$(uname -m)\": ")
        .map_or(line, |(_, message)| message)
}

/// Returns a script that reads a compressed agent from standard input, checks its digest and installs it atomically.
///
/// The argument `unique` is used in the name of the temporary file, so that concurrent uploads don't collide. The
/// script keeps the five newest agents.
pub(super) fn agent_upload_script(digest: &str, unique: &str) -> String {
    upload_script_for_directories(AGENT_DIRECTORIES, digest, unique)
}

fn upload_script_for_directories(directories: &str, digest: &str, unique: &str) -> String {
    format!(
        "umask 077; for d in {directories}; do \
         mkdir -p \"$d\" 2>/dev/null || continue; [ -O \"$d\" ] || continue; t=$d/.{digest}.{unique}; \
         (: > \"$t\") 2>/dev/null && chmod 700 \"$t\" || continue; \
         [ -x \"$t\" ] || {{ rm -f \"$t\"; continue; }}; \
         (while sleep 2 <&- >&- 2>&-; do echo mesos-iac received $(($(wc -c 2>/dev/null < \"$t\"))); done) & \
         trap \"kill $!; rm -f '$t'\" EXIT; \
         gzip -dc > \"$t\" || {{ echo \"unpacking in $d failed: no space left, or gzip is missing\"; exit 1; }}; \
         [ \"$(sha256sum < \"$t\" | cut -c 1-64)\" = {digest} ] || {{ echo \"damaged during the transfer\"; exit 1; }}; \
         sync \"$t\" 2>/dev/null || sync; mv -f \"$t\" \"$d/{digest}\" || exit 1; \
         ls -t \"$d\" | tail -n +6 | while read -r old; do rm -f \"$d/$old\"; done; \
         echo mesos-iac uploaded; exit 0; done; \
         echo \"no directory is writable and allows execution: {directories}\"; exit 1"
    )
}

/// Returns a command line that runs a POSIX shell script as root. Works in any login shell, including fish and csh.
///
/// The command line itself checks on the host whether `sudo` is needed. The controller may not know whether it logs in
/// as root, because `ssh_config` can set the user.
pub(super) fn root_command_line(script: &str) -> String {
    // With `-n`, `sudo` fails instead of asking for a password.
    root_command_line_with_sudo_options("-n", script)
}

/// Does the same as [`root_command_line`], but `sudo` may print [`SUDO_PROMPT`] and read a password. The script prints
/// [`IS_ROOT_MARKER`] first.
///
/// Neither marker appears literally in the command line, so an error message or shell trace that repeats the command
/// line cannot be mistaken for a marker.
pub(super) fn root_command_line_with_password(script: &str) -> String {
    let script = format!("echo mesos-iac is \"root\" >&2; {script}");
    root_command_line_with_sudo_options("-S -p mesos-iac%%password:", &script)
}

/// Returns a command line that runs `script` as root, passing `options` to `sudo`. Uses `doas` instead if `sudo` is
/// missing, or if `sudo` needs a password and `doas` does not. The command line must not contain `!`, because the login
/// shell may be csh, which expands that character.
fn root_command_line_with_sudo_options(options: &str, script: &str) -> String {
    // `[ -O / ]` tests for root: it is true if the user owns `/`, and normally only root does. Unlike `id -u`, this
    // test starts no process.
    format!(
        "exec sh -c 'if [ -O / ]; then eval \"$0\"; exit; fi; r=sudo; \
         if command -v doas; then if command -v sudo; then doas -n sh -c : && {{ sudo -n sh -c : || r=doas; }}; \
         else r=doas; fi; fi </dev/null >/dev/null 2>&1; \
         [ $r = doas ] && exec doas -n -- sh -c \"$0\"; exec sudo {options} -- sh -c \"$0\"' {}",
        crate::words::shell::quote(script)
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::Sha256Digest;
    use flate2::Compression;
    use flate2::write::GzEncoder;
    use std::io::Write as _;
    use std::process::{Command, Stdio};

    fn has_valid_shell_syntax(script: &str) -> bool {
        Command::new("sh")
            .args(["-n", "-c", script])
            .status()
            .unwrap()
            .success()
    }

    #[test]
    fn scripts_have_valid_shell_syntax() {
        assert!(has_valid_shell_syntax(&agent_command_script(
            &"0".repeat(64),
            &["kinds"]
        )));
        assert!(has_valid_shell_syntax(&agent_start_script(&"0".repeat(64))));
        assert!(has_valid_shell_syntax(&agent_upload_script(&"0".repeat(64), "1-2")));
    }

    #[test]
    fn command_line_contains_no_markers() {
        let command = root_command_line_with_password("true");
        for response in [SUDO_PROMPT, IS_ROOT_MARKER] {
            assert!(!command.contains(std::str::from_utf8(response).unwrap().trim()));
        }
    }

    /// Runs the upload script in a temporary directory. Returns the script's output and the names of the files left in
    /// that directory.
    fn run_upload(bytes: &[u8], digest: &str) -> (String, Vec<String>) {
        let directory = tempfile::tempdir().unwrap();
        let script = upload_script_for_directories(directory.path().to_str().unwrap(), digest, "1-2");
        let mut shell = Command::new("sh")
            .args(["-c", &script])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        shell.stdin.take().unwrap().write_all(bytes).unwrap();
        let output = String::from_utf8(shell.wait_with_output().unwrap().stdout).unwrap();
        let files = std::fs::read_dir(directory.path()).unwrap();
        let files = files.map(|entry| entry.unwrap().file_name().into_string().unwrap());
        (output, files.collect())
    }

    #[test]
    fn upload_rejects_damaged_agents() {
        let mut packed = GzEncoder::new(Vec::new(), Compression::fast());
        packed.write_all(b"an agent").unwrap();
        let packed = packed.finish().unwrap();
        let digest = Sha256Digest::of(b"an agent").to_string();
        assert_eq!(
            run_upload(&packed, &digest),
            ("mesos-iac uploaded\n".to_owned(), vec![digest.clone()])
        );
        let other = Sha256Digest::of(b"another one").to_string();
        assert_eq!(
            run_upload(&packed, &other),
            ("damaged during the transfer\n".to_owned(), Vec::new())
        );
        let (output, files) = run_upload(&packed[..packed.len() / 2], &digest);
        assert!(output.contains("unpacking in") && files.is_empty(), "{output}{files:?}");
    }

    #[test]
    fn start_script_prints_marker_for_missing_agent() {
        let marker = std::str::from_utf8(AGENT_MISSING_MARKER).unwrap();
        let script = agent_start_script(&"0".repeat(64));
        let script = format!("PATH=/nowhere; uname() {{ echo sparc; }}; {script}");
        let output = Command::new("sh").args(["-c", &script]).output().unwrap();
        assert_eq!(output.stdout, format!("{marker}sparc\n").as_bytes());
    }
}
