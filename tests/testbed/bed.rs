//! Creates, controls and removes test hosts through `testbed.sh`.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::time::{Duration, Instant};
use tempfile::TempDir;

/// Returns the number of rounds for a randomized test: `full`, or a fifth of that if `MESOS_IAC_TESTBED_SHORT` is set.
pub(crate) fn rounds(full: usize) -> usize {
    match std::env::var_os("MESOS_IAC_TESTBED_SHORT") {
        Some(_) => full.div_ceil(5),
        None => full,
    }
}

/// Returns the root directory of the repository.
pub(crate) fn repository() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// Returns the `NAME` part of a host that is given as `NAME` or `NAME:SYSTEM`.
pub(crate) fn host_name(host: &str) -> &str {
    host.split_once(':').map_or(host, |(name, _)| name)
}

/// Path of `testbed.sh`.
struct TestbedScript(PathBuf);

impl TestbedScript {
    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(&self.0);
        command
            .args(arguments)
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        command
    }

    /// Runs a subcommand and returns its standard output.
    ///
    /// # Errors
    /// The subcommand fails. The message contains the last line of its standard error.
    fn run(&self, arguments: &[&str]) -> Result<String, String> {
        let output = self
            .command(arguments)
            .output()
            .map_err(|error| format!("cannot start {}: {error}", self.0.display()))?;
        if output.status.success() {
            return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
        }
        let stderr = String::from_utf8_lossy(&output.stderr);
        let last = stderr.lines().last().unwrap_or("no error message");
        Err(format!("`testbed.sh {}` failed: {last}", arguments.join(" ")))
    }
}

/// The testbed: a set of running test hosts, and a temporary directory for the files that tests write.
pub(crate) struct Bed {
    script: TestbedScript,
    scratch: TempDir,
    key: String,
    known_hosts: String,
    addresses: BTreeMap<String, String>,
    _cleanup: Cleanup,
}

impl Bed {
    /// Creates hosts, each given as `NAME` or `NAME:SYSTEM`.
    ///
    /// # Errors
    /// `testbed.sh` fails, or one of the hosts already exists.
    pub(crate) fn create(hosts: &[&str]) -> Result<Self, String> {
        let names: Vec<&str> = hosts.iter().copied().map(host_name).collect();
        let script = TestbedScript(repository().join("tests/testbed/testbed.sh"));
        for line in script.run(&["list"])?.lines() {
            let name = line.split('\t').next().unwrap_or_default();
            if names.contains(&name) {
                return Err(format!(
                    "the host {name} already exists: run `testbed.sh down`, or set MESOS_IAC_TESTBED_DIR"
                ));
            }
        }
        let cleanup = Cleanup::start(&script, &names)?;
        script.run(&[&["up"], hosts].concat())?;
        let environment = script.run(&["env"])?;
        let value = |name: &str| {
            let found = environment
                .lines()
                .find_map(|line| line.strip_prefix(name)?.strip_prefix('='));
            found
                .map(ToOwned::to_owned)
                .ok_or_else(|| format!("`testbed.sh env` does not print {name}"))
        };
        let addresses = script
            .run(&["list"])?
            .lines()
            .filter_map(|line| {
                let mut fields = line.split('\t').map(ToOwned::to_owned);
                Some((fields.next()?, fields.next()?))
            })
            .collect();
        Ok(Self {
            script,
            scratch: tempfile::tempdir().map_err(|error| format!("cannot create a temporary directory: {error}"))?,
            key: value("MESOS_IAC_TESTBED_KEY")?,
            known_hosts: value("MESOS_IAC_TESTBED_KNOWN_HOSTS")?,
            addresses,
            _cleanup: cleanup,
        })
    }

    /// Returns a path in the testbed's temporary directory.
    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.scratch.path().join(name)
    }

    /// Returns the path of the private key that every host accepts.
    pub(crate) fn private_key_path(&self) -> &str {
        &self.key
    }

    /// Returns the known-hosts file with the current keys of all hosts.
    pub(crate) fn known_hosts(&self) -> &Path {
        Path::new(&self.known_hosts)
    }

    pub(crate) fn address(&self, host: &str) -> &str {
        &self.addresses[host]
    }

    /// Writes an inputs file with the addresses of these hosts and returns its path.
    pub(crate) fn write_inputs_file(&self, name: &str, hosts: &[&str]) -> String {
        let of_host = |host: &&str| format!("[host.{host}]\naddress = \"{}\"\n", self.address(host));
        self.write_temp_file(&format!("{name}.toml"), hosts.iter().map(of_host).collect::<String>())
    }

    /// Writes a file to the testbed's temporary directory and returns its path.
    pub(crate) fn write_temp_file(&self, name: &str, content: impl AsRef<[u8]>) -> String {
        let path = self.path(name);
        std::fs::write(&path, content).unwrap();
        path.to_str().expect("the path is UTF-8").to_owned()
    }

    /// Runs a subcommand of `testbed.sh`, which must succeed.
    #[track_caller]
    pub(crate) fn run_subcommand(&self, arguments: &[&str]) {
        self.script.run(arguments).unwrap_or_else(|error| panic!("{error}"));
    }

    /// Resets hosts. Prints errors instead of panicking, because it may be called while a failed test is already
    /// panicking.
    pub(crate) fn reset(&self, hosts: &[&str]) {
        if let Err(error) = self.script.run(&[&["reset"], hosts].concat()) {
            println!("  {error}");
        }
    }

    /// Disrupts a host with a subcommand of `testbed.sh`, such as `cut`. Dropping the returned guard runs the
    /// subcommand passed as `repair`.
    #[track_caller]
    pub(crate) fn disrupt<'b>(&'b self, disrupt: &str, repair: &'b str, host: &'b str) -> Disruption<'b> {
        self.run_subcommand(&[disrupt, host]);
        Disruption {
            bed: self,
            repair,
            host,
        }
    }

    /// Returns the PID of a host's init process, as seen from this machine.
    #[track_caller]
    pub(crate) fn init_pid(&self, host: &str) -> String {
        let list = self.script.run(&["list"]).unwrap_or_else(|error| panic!("{error}"));
        let line = list.lines().find(|line| line.split('\t').next() == Some(host));
        let process = line.and_then(|line| line.split('\t').nth(3));
        process.unwrap_or_else(|| panic!("{host} is not running")).to_owned()
    }

    /// Returns whether a host's SSH port is reachable from the network in which the cluster programs run.
    fn is_reachable(&self, host: &str) -> bool {
        let connect = format!("exec 3<>/dev/tcp/{}/22", self.address(host));
        let mut command = self.controller_command(Path::new("timeout"));
        command
            .args(["1", "bash", "-c", &connect])
            .output()
            .is_ok_and(|output| output.status.success())
    }

    /// Runs a shell script on a host, without SSH, and returns its standard output. The script must succeed.
    #[track_caller]
    pub(crate) fn run_on(&self, host: &str, script: &str) -> String {
        let output = self.try_exec(host, script, b"");
        let stdout = String::from_utf8_lossy(&output.stdout).into_owned();
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert!(
            output.status.success(),
            "on {host}: {script}: {}\n{stdout}{stderr}",
            output.status
        );
        stdout
    }

    /// Returns whether a shell script succeeds on a host.
    pub(crate) fn succeeds_on(&self, host: &str, script: &str) -> bool {
        self.try_exec(host, script, b"").status.success()
    }

    /// Unmounts a directory. Retries for a short time, because the agent of a finished run may not have exited yet.
    #[track_caller]
    pub(crate) fn unmount(&self, host: &str, path: &str) {
        eventually("unmounting", Duration::from_secs(5), || {
            self.succeeds_on(host, &format!("umount {path}"))
        });
    }

    /// Writes a file to a host.
    #[track_caller]
    pub(crate) fn write_file(&self, host: &str, path: &str, mode: &str, content: &[u8]) {
        let output = self.try_exec(host, &format!("cat >{path} && chmod {mode} {path}"), content);
        assert!(output.status.success(), "cannot write {path} on {host}");
    }

    fn try_exec(&self, host: &str, script: &str, input: &[u8]) -> Output {
        let mut command = self.script.command(&["exec", host, "--", "sh", "-c", script]);
        let mut child = command.stdin(Stdio::piped()).spawn().unwrap();
        // Ignore write errors: the command may exit without reading its input.
        child.stdin.take().unwrap().write_all(input).ok();
        child.wait_with_output().unwrap()
    }

    /// Returns a command that runs a program in the network of the test hosts. The program does not inherit the
    /// environment variables of this process.
    pub(crate) fn controller_command(&self, program: &Path) -> Command {
        // If the suite was started in the background, it ignores SIGINT (Ctrl-C), and its child processes inherit that
        // setting. Restore the default, so that SIGINT can interrupt the program.
        let mut command = self.script.command(&["controller", "env", "--default-signal=INT"]);
        command
            .arg(program)
            .env_clear()
            .env("PATH", "/usr/sbin:/usr/bin:/sbin:/bin");
        command
            .env("HOME", self.scratch.path())
            .current_dir(self.scratch.path());
        if let Some(directory) = std::env::var_os("MESOS_IAC_TESTBED_DIR") {
            command.env("MESOS_IAC_TESTBED_DIR", directory);
        }
        command
    }
}

/// Guard that repairs a disrupted host on drop, so that later tests get a working host even if this test fails.
#[must_use]
pub(crate) struct Disruption<'b> {
    bed: &'b Bed,
    repair: &'b str,
    host: &'b str,
}

impl Drop for Disruption<'_> {
    fn drop(&mut self) {
        if let Err(error) = self.bed.script.run(&[self.repair, self.host]) {
            println!("  {error}");
        }
        // After the repair, the kernel can still treat the host as unreachable for a few seconds. Wait until the host
        // accepts connections.
        for _ in 0..100 {
            if self.bed.is_reachable(self.host) {
                return;
            }
            std::thread::sleep(Duration::from_millis(100));
        }
        println!("  {} is still unreachable", self.host);
    }
}

/// Waits until a condition holds. Panics after the time limit, with `description` in the message.
#[track_caller]
pub(crate) fn eventually(description: &str, limit: Duration, mut condition: impl FnMut() -> bool) {
    let started = Instant::now();
    while !condition() {
        assert!(
            started.elapsed() < limit,
            "{description}: not within {} s",
            limit.as_secs()
        );
        std::thread::sleep(Duration::from_millis(100));
    }
}

/// A child process that removes the test hosts when the suite ends. The child waits for its standard input to close,
/// which happens even if the suite crashes. It runs in its own process group, so that Ctrl-C does not stop it.
struct Cleanup(Child);

impl Cleanup {
    fn start(script: &TestbedScript, names: &[&str]) -> Result<Self, String> {
        let child = Command::new("sh")
            .args(["-c", "cat; exec \"$0\" down \"$@\""])
            .arg(&script.0)
            .args(names)
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .process_group(0)
            .spawn()
            .map_err(|error| format!("cannot start sh: {error}"))?;
        Ok(Self(child))
    }
}

impl Drop for Cleanup {
    fn drop(&mut self) {
        drop(self.0.stdin.take());
        // Ignore the exit status: the process prints its own errors.
        self.0.wait().ok();
    }
}
