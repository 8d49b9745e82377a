use super::access::Access;
use super::error::HostError;
use super::hosts::{FleetOptions, HostTask};
use crate::transport::{Captured, SshThreadError, run_on_ssh_thread};
use crate::words::shell::quote;
use crate::words::{CommandLine, HostName, HumanDuration};
use std::rc::Rc;
use std::time::Duration;
use tokio::sync::Semaphore;

/// Maximum number of bytes captured per stream (standard output or standard error).
const MAX_OUTPUT: usize = 1024 * 1024;

/// Extra time to wait for a command to exit after it has timed out. The host sends SIGTERM to the command, and SIGKILL
/// five seconds later. The remaining time allows for a slow connection.
const GRACE_PERIOD: Duration = Duration::from_secs(15);

/// The result of a command on one host.
#[derive(Debug)]
pub struct CommandResult {
    /// Name of the host.
    pub host: HostName,
    /// Output and exit status of the command, or the error that prevented or interrupted it.
    pub result: Result<Captured, HostError>,
    /// True if the command was stopped because it timed out.
    pub timed_out: bool,
}

/// Runs a command on up to `parallel` hosts at once, and returns the results in the order of the tasks.
///
/// The arguments reach the command literally, without shell expansion. The timeout starts once the host is connected.
/// The command and its process group are stopped when `time_out` expires or the controller disconnects.
///
/// # Errors
/// The SSH thread cannot be started. No host was contacted.
pub fn run_command(
    tasks: Vec<HostTask>,
    command: &CommandLine,
    options: &FleetOptions,
    time_out: Duration,
) -> Result<Vec<CommandResult>, SshThreadError> {
    run_command_with_access(tasks, command, options, Access::default(), time_out)
}

/// Does the same as [`run_command`], but takes the SSH routes and the sudo password from `access`.
pub(crate) fn run_command_with_access(
    tasks: Vec<HostTask>,
    command: &CommandLine,
    options: &FleetOptions,
    access: Access,
    time_out: Duration,
) -> Result<Vec<CommandResult>, SshThreadError> {
    run_command_with_output_limit(tasks, command, options, access, time_out, MAX_OUTPUT)
}

/// Does the same as [`run_command_with_access`], but captures up to `max_output` bytes per output stream.
pub(crate) fn run_command_with_output_limit(
    tasks: Vec<HostTask>,
    command: &CommandLine,
    options: &FleetOptions,
    access: Access,
    time_out: Duration,
    max_output: usize,
) -> Result<Vec<CommandResult>, SshThreadError> {
    let (options, line) = (options.clone(), quote_command(command));
    run_on_ssh_thread(move || async move {
        let permits = Rc::new(Semaphore::new(options.parallel.max(1)));
        let (options, access) = (Rc::new(options), Rc::new(access));
        let mut running = Vec::new();
        for task in tasks {
            let (options, permits, line) = (Rc::clone(&options), Rc::clone(&permits), line.clone());
            let (host, access) = (task.host.clone(), Rc::clone(&access));
            let work = tokio::task::spawn_local(async move {
                let _permit = permits.acquire().await;
                run_on_host(&task, &line, &options, &access, time_out, max_output).await
            });
            running.push((host, work));
        }
        let mut results = Vec::new();
        for (host, work) in running {
            let outcome = work
                .await
                .unwrap_or_else(|error| Err(HostError::Panicked(error.to_string())));
            let (result, timed_out) = match outcome {
                Ok((captured, is_in_time)) => (Ok(captured), !is_in_time),
                Err(error) => (Err(error), false),
            };
            results.push(CommandResult {
                host,
                result,
                timed_out,
            });
        }
        results
    })
}

async fn run_on_host(
    task: &HostTask,
    line: &str,
    options: &FleetOptions,
    access: &Access,
    time_out: Duration,
    max_output: usize,
) -> Result<(Captured, bool), HostError> {
    let login = access.log_in(task, options, false).await?;
    let channel = login.run_as_root(&wrap_with_kill_on_eof(line)).await?;
    let captured = channel.capture_within(time_out, GRACE_PERIOD, max_output).await?;
    captured.ok_or(HostError::NotEnded(HumanDuration(time_out)))
}

/// Returns a script that runs the command `line` without input, in a new process group. The script's own standard input
/// ends when the controller closes it or disconnects. The script then sends SIGTERM to the group, and SIGKILL five
/// seconds later.
///
/// The script uses `kill -s SIGNAL`, because not all shells support `kill -SIGNAL -- -GROUP`. It unsets `TMOUT`, which
/// many hosts export to end idle logins. In bash and ksh, `TMOUT` would make `read` return before the input ends, and
/// the command would be killed too early.
fn wrap_with_kill_on_eof(line: &str) -> String {
    format!(
        "exec 3<&0; setsid {line} </dev/null 3<&- & p=$!; \
         {{ unset TMOUT; read -r _ <&3; trap '' TERM; kill -s TERM -- -$p || kill $p; \
         for i in 1 2 3 4 5; do kill -s 0 -- -$p || exit; sleep 1; done; kill -s KILL -- -$p; }} >/dev/null 2>&1 & w=$!; \
         exec 3<&- 2>/dev/null; wait $p; s=$?; kill $w; wait $w; exit $s"
    )
}

/// Quotes each word of the command, because the login shell interprets the command line.
fn quote_command(command: &CommandLine) -> String {
    let words = std::iter::once(command.program()).chain(command.arguments().iter().map(String::as_str));
    words.map(quote).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_words_for_the_shell() {
        let words = ["echo", "a b", "$(reboot)", "it's", "; rm -rf /", "`x`", "*"];
        let line = quote_command(&CommandLine::new(words).unwrap());
        let output = std::process::Command::new("sh").args(["-c", &line]).output().unwrap();
        assert_eq!(
            String::from_utf8(output.stdout).unwrap().trim_end(),
            words[1..].join(" ")
        );
    }

    fn spawn_with_kill_on_eof(words: &[&str]) -> std::process::Child {
        use std::process::Stdio;
        let script = wrap_with_kill_on_eof(&quote_command(&CommandLine::new(words.to_vec()).unwrap()));
        std::process::Command::new("sh")
            .args(["-c", &script])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap()
    }

    #[test]
    fn script_returns_output_and_exit_status() {
        let mut child = spawn_with_kill_on_eof(&["sh", "-c", "cat; echo out; echo err >&2; exit 3"]);
        let stdin = child.stdin.take();
        let output = child.wait_with_output().unwrap();
        drop(stdin);
        assert_eq!(output.status.code(), Some(3));
        assert_eq!(
            (output.stdout.as_slice(), output.stderr.as_slice()),
            (&b"out\n"[..], &b"err\n"[..])
        );
    }

    #[test]
    fn end_of_input_stops_the_process_group() {
        use std::io::BufRead as _;
        // The second script ignores SIGTERM.
        for script in ["sleep 60 & echo $!; wait", "trap '' TERM; sleep 60 & echo $!; wait"] {
            let mut child = spawn_with_kill_on_eof(&["sh", "-c", script]);
            let mut line = String::new();
            let mut stdout = std::io::BufReader::new(child.stdout.take().unwrap());
            stdout.read_line(&mut line).unwrap();
            let started = std::time::Instant::now();
            drop(child.stdin.take());
            assert!(!child.wait().unwrap().success(), "{script}");
            assert!(started.elapsed() < Duration::from_secs(30), "{script}");
            let process = std::path::Path::new("/proc").join(line.trim());
            let state = || std::fs::read_to_string(process.join("stat")).unwrap_or_default();
            // The signal takes a moment to reach `sleep`, so poll until that process is gone. A zombie (state `Z`) has
            // already exited, so it counts as gone.
            let is_gone = |state: String| state.is_empty() || state.contains(") Z ");
            while !is_gone(state()) {
                assert!(started.elapsed() < Duration::from_secs(30), "{script}: {}", state());
                std::thread::sleep(Duration::from_millis(10));
            }
        }
    }
}
