//! Runs cluster programs on the test hosts and reads their output.

use crate::bed::Bed;
use crate::builds;
use rustix::process::{Pid, Signal};
use serde_json::Value;
use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Read};
use std::path::{Path, PathBuf};
use std::process::Child;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// SSH transports that the tests use, each paired with its login user.
pub(crate) const TRANSPORTS: [(&str, &str); 2] = [("libssh2", "root"), ("openssh", "deploy")];

/// A cluster program, together with the options that are passed to it on every run.
#[derive(Clone)]
pub(crate) struct Program<'b> {
    bed: &'b Bed,
    pub(crate) file: PathBuf,
    options: Vec<String>,
    agent: Option<PathBuf>,
    /// True if the program must find its own agent.
    lacks_agent: bool,
    directory: Option<PathBuf>,
    known_hosts: PathBuf,
    /// Private key to log in with.
    pub(crate) identity: PathBuf,
    variables: Vec<(&'static str, String)>,
}

impl<'b> Program<'b> {
    /// Returns the program of an example.
    pub(crate) fn example(bed: &'b Bed, name: &str) -> Self {
        Self::new(bed, &builds::example(name))
    }

    /// Returns the program of a definition in `tests/clusters`.
    pub(crate) fn cluster(bed: &'b Bed, name: &str) -> Self {
        Self::new(bed, &builds::clusters()).with_env_var("CLUSTER", name)
    }

    pub(crate) fn new(bed: &'b Bed, file: &Path) -> Self {
        Self {
            bed,
            file: file.to_owned(),
            options: Vec::new(),
            agent: None,
            lacks_agent: false,
            directory: None,
            known_hosts: bed.known_hosts().to_owned(),
            identity: bed.private_key_path().into(),
            variables: Vec::new(),
        }
    }

    pub(crate) fn with_options<'o>(mut self, options: impl IntoIterator<Item = &'o str>) -> Self {
        self.options.extend(options.into_iter().map(ToOwned::to_owned));
        self
    }

    /// Limits the program to these hosts.
    pub(crate) fn limit(self, hosts: &[&str]) -> Self {
        let list = hosts.join(",");
        self.with_options(["--limit", &list])
    }

    /// Replaces the host list that an earlier call to [`Self::limit`] set.
    pub(crate) fn replace_limit(mut self, hosts: &str) -> Self {
        let position = self.options.iter().position(|option| option == "--limit");
        hosts.clone_into(&mut self.options[position.expect("the program has a limit") + 1]);
        self
    }

    /// Sets the SSH transport and the login user, given as an entry of [`TRANSPORTS`].
    pub(crate) fn with_transport(self, (transport, login): (&str, &str)) -> Self {
        self.with_options(["--transport", transport, "--user", login])
    }

    /// Runs the program in a directory other than that of the group.
    pub(crate) fn in_directory(mut self, directory: &Path) -> Self {
        self.directory = Some(directory.to_owned());
        self
    }

    /// Replaces the executable with another build, and keeps all options.
    pub(crate) fn with_executable(mut self, file: &Path) -> Self {
        file.clone_into(&mut self.file);
        self
    }

    pub(crate) fn with_agent(mut self, agent: &Path) -> Self {
        self.agent = Some(agent.to_owned());
        self
    }

    /// Sets the addresses of all hosts of the group.
    pub(crate) fn with_hosts(self) -> Self {
        let inputs = self.bed.inputs_file();
        self.with_options(["--inputs", &inputs])
    }

    /// Hides the static agent from the program.
    pub(crate) fn without_agent(mut self) -> Self {
        (self.agent, self.lacks_agent) = (None, true);
        self
    }

    pub(crate) fn with_known_hosts(mut self, file: impl Into<PathBuf>) -> Self {
        self.known_hosts = file.into();
        self
    }

    pub(crate) fn with_env_var(mut self, name: &'static str, value: &str) -> Self {
        self.variables.push((name, value.to_owned()));
        self
    }

    /// Starts the program without waiting for it. `words` is the subcommand, followed by its arguments.
    pub(crate) fn start(&self, words: &[&str]) -> RunningProgram {
        let (subcommand, arguments) = words.split_first().expect("a subcommand");
        let mut command = self.bed.controller_command(&self.file);
        // The options belong to the second word of these commands.
        let (nested, arguments) = arguments.split_at(usize::from(matches!(*subcommand, "secrets" | "import")));
        command.arg(subcommand).args(nested).args(&self.options);
        let uses_ssh = !matches!(*subcommand, "check" | "show" | "mirror" | "store" | "pause" | "resume")
            && !matches!(*subcommand, "approve" | "halt" | "freeze" | "unfreeze")
            && !arguments.contains(&"--from=store");
        // Pass the testbed's key, known-hosts file and SSH configuration. Skip them if the test sets `HOME`, because
        // such a test provides its own files in `~/.ssh`.
        if uses_ssh && self.variables.iter().all(|(name, _)| *name != "HOME") {
            command.arg("--identity").arg(&self.identity);
            command.arg("--known-hosts").arg(&self.known_hosts);
            // Pass an empty file, so that the program ignores the SSH configuration of this machine.
            command.args(["--ssh-config", &self.bed.write_temp_file("ssh_config", "")]);
        }
        if let (
            Some(agent),
            "plan" | "apply" | "facts" | "history" | "secrets" | "enroll" | "publish" | "unmanaged" | "import",
        ) = (&self.agent, *subcommand)
            && uses_ssh
        {
            command.arg("--agent").arg(agent);
        }
        if self.lacks_agent {
            command.env_remove("MESOS_IAC_AGENT");
        }
        command
            .args(arguments)
            .envs(self.variables.iter().map(|(name, value)| (name, value)));
        if let Some(directory) = &self.directory {
            command.current_dir(directory);
        }
        RunningProgram::new(command.spawn().unwrap())
    }

    /// Runs the program, and asserts that it exits with `status`.
    #[track_caller]
    pub(crate) fn run(&self, words: &[&str], status: i32) -> FinishedRun {
        self.start(words).wait().expect(status)
    }

    /// Runs the program with `--format json`, asserts that it exits with `status`, and returns the parsed report.
    #[track_caller]
    pub(crate) fn run_and_parse_report(&self, words: &[&str], status: i32) -> Report {
        self.start(&[words, &["--format", "json"]].concat())
            .wait()
            .expect(status)
            .parse_report()
    }
}

/// A running program. It is killed on drop.
pub(crate) struct RunningProgram {
    child: Child,
    outputs: Option<[JoinHandle<String>; 2]>,
    /// Receives each line of both outputs as soon as the program has printed it.
    lines: Receiver<String>,
}

impl RunningProgram {
    fn new(mut child: Child) -> Self {
        let (sender, lines) = channel();
        let outputs = [
            read_in_background(child.stdout.take(), sender.clone()),
            read_in_background(child.stderr.take(), sender),
        ];
        Self {
            child,
            outputs: Some(outputs),
            lines,
        }
    }

    /// Waits until the program prints a line that contains `text`. Panics if it ends without one, or after the time limit.
    #[track_caller]
    pub(crate) fn wait_for_output(&self, text: &str, limit: Duration) {
        let started = Instant::now();
        let mut output = String::new();
        while !output.contains(text) {
            let Ok(line) = self.lines.recv_timeout(limit.saturating_sub(started.elapsed())) else {
                panic!("{text:?} is missing:\n{output}");
            };
            output += &line;
        }
    }

    /// Interrupts the program, as Ctrl-C does.
    pub(crate) fn interrupt(&self) {
        let id = i32::try_from(self.child.id()).ok().and_then(Pid::from_raw).unwrap();
        rustix::process::kill_process(id, Signal::INT).unwrap();
    }

    pub(crate) fn has_ended(&mut self) -> bool {
        self.child.try_wait().unwrap().is_some()
    }

    /// Sends SIGKILL if the program is still running, and returns its exit status and output.
    pub(crate) fn kill(mut self) -> FinishedRun {
        self.child.kill().unwrap();
        self.wait()
    }

    /// Waits until the program ends. The limit only ends a run that hangs: beside the other groups, a run that installs
    /// two database servers takes about three minutes.
    #[track_caller]
    pub(crate) fn wait(self) -> FinishedRun {
        self.wait_at_most(Duration::from_secs(600))
    }

    /// Waits until the program ends. Panics after the time limit.
    #[track_caller]
    pub(crate) fn wait_at_most(mut self, limit: Duration) -> FinishedRun {
        let started = Instant::now();
        let status = loop {
            if let Some(status) = self.child.try_wait().unwrap() {
                break status;
            }
            assert!(
                started.elapsed() < limit,
                "the program is still running after {} s",
                limit.as_secs()
            );
            std::thread::sleep(Duration::from_millis(5));
        };
        let [stdout, stderr] = self
            .outputs
            .take()
            .expect("the outputs are read once")
            .map(|output| output.join().unwrap());
        FinishedRun {
            status: status.code(),
            stdout,
            stderr,
        }
    }
}

/// Reads the program's stdout or stderr on a separate thread, so that a full pipe does not block the program.
fn read_in_background(output: Option<impl Read + Send + 'static>, lines: Sender<String>) -> JoinHandle<String> {
    let mut output = BufReader::new(output.expect("outputs are piped"));
    std::thread::spawn(move || {
        let mut bytes = Vec::new();
        while let Ok(length @ 1..) = output.read_until(b'\n', &mut bytes) {
            let line = &bytes[bytes.len() - length..];
            lines.send(String::from_utf8_lossy(line).into_owned()).ok();
        }
        String::from_utf8_lossy(&bytes).into_owned()
    })
}

impl Drop for RunningProgram {
    fn drop(&mut self) {
        // Ignore errors: the program may already have exited.
        self.child.kill().ok();
        self.child.wait().ok();
    }
}

/// Exit status and output of a program.
pub(crate) struct FinishedRun {
    /// Exit status, or `None` if a signal killed the program.
    pub(crate) status: Option<i32>,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

impl FinishedRun {
    #[track_caller]
    pub(crate) fn expect(self, status: i32) -> Self {
        self.expect_one_of(&[status])
    }

    #[track_caller]
    pub(crate) fn expect_one_of(self, statuses: &[i32]) -> Self {
        assert!(
            self.status.is_some_and(|status| statuses.contains(&status)),
            "exit {:?} instead of {statuses:?}\nstdout:\n{}\nstderr:\n{}",
            self.status,
            self.stdout,
            self.stderr
        );
        self
    }

    #[track_caller]
    pub(crate) fn parse_report(&self) -> Report {
        let line = |text: &str| serde_json::from_str(text).unwrap_or_else(|error| panic!("{error} in {text:?}"));
        Report(self.stdout.lines().map(line).collect())
    }

    /// Asserts that the output contains this text.
    #[track_caller]
    pub(crate) fn assert_output_contains(&self, text: &str) -> &Self {
        let printed = self.stdout.contains(text) || self.stderr.contains(text);
        assert!(printed, "{text:?} is missing:\n{}{}", self.stdout, self.stderr);
        self
    }

    /// Asserts that the output contains no characters that control a terminal.
    #[track_caller]
    pub(crate) fn assert_no_control_characters(&self) -> &Self {
        let printed = format!("{}{}", self.stdout, self.stderr);
        // Reject control characters, invisible characters, and characters that change the text direction.
        let is_forbidden = |c: char| {
            c.is_control() && c != '\n'
                || matches!(c, '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
        };
        assert!(!printed.contains(is_forbidden), "control characters in {printed:?}");
        self
    }
}

/// Report of a program that runs with `--format json`.
pub(crate) struct Report(Vec<Value>);

impl Report {
    /// Returns the numeric field `name` of the summary, which is the last line of the report.
    #[track_caller]
    pub(crate) fn summary_number(&self, name: &str) -> u64 {
        let last = self.0.last().expect("a report has a last line");
        last[name]
            .as_u64()
            .unwrap_or_else(|| panic!("{name} is not a number in {last}"))
    }

    /// Returns the result of each host. Panics if a host is reported twice.
    #[track_caller]
    pub(crate) fn results_by_host(&self) -> BTreeMap<String, &Value> {
        let mut hosts = BTreeMap::new();
        for line in self.0.iter().filter(|line| line["type"] == "host_finished") {
            let name = line["host"].as_str().expect("a result has a host").to_owned();
            assert!(hosts.insert(name, line).is_none(), "two results for one host: {line}");
        }
        hosts
    }

    /// Returns the result of a host: `converged`, `planned`, `refused`, `locked` or `unreachable`.
    #[track_caller]
    pub(crate) fn result(&self, host: &str) -> &str {
        let hosts = self.results_by_host();
        let line = hosts.get(host).unwrap_or_else(|| panic!("{host} has no result"));
        line["result"].as_str().expect("a result is a word")
    }

    /// Returns the events of one type for a host, in order.
    pub(crate) fn events<'r>(&'r self, host: &'r str, event: &'r str) -> impl Iterator<Item = &'r Value> {
        let of_host = self.0.iter().filter(move |line| line["host"] == host);
        of_host.filter_map(move |line| line["event"].get(event))
    }

    /// Returns the events that mark the start and end of each host's turn in a rolling update. The events are in report
    /// order, formatted as `EVENT ROLE HOST`.
    pub(crate) fn turn_events(&self) -> Vec<String> {
        let describe = |line: &Value| {
            ["TurnStarted", "TurnFinished"].into_iter().find_map(|event| {
                let (role, host) = (line["event"][event]["role"].as_str()?, line["host"].as_str()?);
                Some(format!("{event} {role} {host}"))
            })
        };
        self.0.iter().filter_map(describe).collect()
    }

    /// Returns the resources that changed on `host`, in order. Each entry is `kind[key]`, followed by the names of the
    /// changed properties.
    pub(crate) fn changed_resources(&self, host: &str) -> Vec<String> {
        self.filter_map_events(host, "ResourceFinished", |event| {
            let changes = event["outcome"]["Changed"]["changes"].as_array()?;
            let properties: Vec<&str> = changes
                .iter()
                .filter_map(|change| change["property"].as_str())
                .collect();
            Some(format!("{} {}", format_resource_id(&event["id"]), properties.join(" ")))
        })
    }

    /// Returns the resources of a host that were restarted, reloaded or rerun, in order.
    pub(crate) fn refreshed_resources(&self, host: &str) -> Vec<String> {
        self.filter_map_events(host, "RefreshFinished", |event| {
            (event["outcome"] == "Done").then(|| format_resource_id(&event["target"]))
        })
    }

    fn filter_map_events(&self, host: &str, event: &str, read: impl Fn(&Value) -> Option<String>) -> Vec<String> {
        self.events(host, event).filter_map(read).collect()
    }

    /// Returns the resources that a plan would change, each as `host: kind[key]`.
    pub(crate) fn planned_resources(&self) -> Vec<String> {
        let mut found = Vec::new();
        for (host, line) in self.results_by_host() {
            let resources = line["plan"]["resources"].as_array().expect("a plan has resources");
            let changing = resources.iter().filter(|resource| resource["planned"] != "NoChange");
            found.extend(changing.map(|resource| format!("{host}: {}", format_resource_id(&resource["id"]))));
        }
        found
    }
}

fn format_resource_id(value: &Value) -> String {
    let part = |name: &str| value[name].as_str().unwrap_or("?").to_owned();
    format!("{}[{}]", part("kind").trim_start_matches("core."), part("key"))
}
