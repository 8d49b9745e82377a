//! The hosts of one group of tests.

use crate::testbed::{Result, System, Testbed, describe, host_name};
use mesos_iac::HostName;
use mesos_iac::lab::{Image, Lab, LabError, LabHost};
use std::collections::BTreeMap;
use std::io::{self, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::os::unix::process::{CommandExt as _, ExitStatusExt as _};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitCode, ExitStatus, Output, Stdio};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};
use tempfile::TempDir;

/// An operation of the lab on some of its hosts, such as [`Lab::reboot`].
pub(crate) type Operation = fn(&Lab, &[HostName]) -> std::result::Result<(), LabError>;

/// Operation that disconnects hosts from the network, so that their packets are lost silently.
pub(crate) const CUT: Operation = |lab, hosts| lab.set_connected(hosts, false);

/// Operation that reconnects hosts.
pub(crate) const MEND: Operation = |lab, hosts| lab.set_connected(hosts, true);

/// Function that makes the image of a host. It may use the temporary directory of the group.
pub(crate) type ImageMaker = fn(&Bed, System) -> Result<Image>;

/// A lab with running test hosts, and a temporary directory for the files that tests write. Both are removed on drop.
pub(crate) struct Bed {
    pub(crate) lab: Lab,
    scratch: TempDir,
    key: String,
    known_hosts: PathBuf,
    addresses: BTreeMap<String, String>,
}

impl Bed {
    /// Creates hosts, each given as `NAME` or `NAME:SYSTEM`.
    pub(crate) fn create(hosts: &[String], image_of: Option<ImageMaker>) -> Result<Self> {
        let testbed = Testbed::open()?;
        let mut bed = Self::around(testbed.lab(&unique_lab_name())?, &[])?;
        if !hosts.is_empty() {
            let hosts: Vec<_> = hosts.iter().map(String::as_str).collect();
            match image_of {
                Some(image_of) => testbed.up_with(&bed.lab, &hosts, |system| image_of(&bed, system))?,
                None => testbed.up(&bed.lab, &hosts)?,
            }
        }
        for host in hosts.iter().map(|host| host_name(host)) {
            bed.addresses
                .insert(host.to_owned(), bed.describe_host(host).address.to_string());
        }
        Ok(bed)
    }

    /// Takes over a lab whose hosts have these names and addresses.
    pub(crate) fn around(lab: Lab, hosts: &[(&str, &str)]) -> Result<Self> {
        Ok(Self {
            scratch: tempfile::tempdir()?,
            key: lab.key_file().display().to_string(),
            known_hosts: lab.known_hosts_file(),
            addresses: hosts
                .iter()
                .map(|&(name, address)| (name.to_owned(), address.to_owned()))
                .collect(),
            lab,
        })
    }

    /// Returns a path in the group's temporary directory.
    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.scratch.path().join(name)
    }

    /// Returns the path of the private key that every host accepts.
    pub(crate) fn private_key_path(&self) -> &str {
        &self.key
    }

    /// Returns the known-hosts file with the current keys of all hosts.
    pub(crate) fn known_hosts(&self) -> &Path {
        &self.known_hosts
    }

    pub(crate) fn address(&self, host: &str) -> &str {
        &self.addresses[host]
    }

    /// Writes a file to the group's temporary directory and returns its path.
    pub(crate) fn write_temp_file(&self, name: &str, content: impl AsRef<[u8]>) -> String {
        let path = self.path(name);
        std::fs::write(&path, content).unwrap();
        path.to_str().expect("the path is UTF-8").to_owned()
    }

    /// Returns the path of an inputs file with the addresses of all hosts.
    pub(crate) fn inputs_file(&self) -> String {
        self.lab.inputs_file().display().to_string()
    }

    /// Runs an operation of the lab, which must succeed.
    #[track_caller]
    pub(crate) fn operate(&self, operation: Operation, hosts: &[&str]) {
        if let Err(error) = self.try_operate(operation, hosts) {
            panic!("{}", describe(&error));
        }
    }

    fn try_operate(&self, operation: Operation, hosts: &[&str]) -> std::result::Result<(), LabError> {
        let names: Vec<HostName> = hosts.iter().map(|host| HostName::new(host).unwrap()).collect();
        operation(&self.lab, &names)
    }

    /// Disrupts a host with an operation, such as [`CUT`]. Dropping the returned guard runs `repair`.
    #[track_caller]
    pub(crate) fn disrupt<'b>(&'b self, disrupt: Operation, repair: Operation, host: &'b str) -> Disruption<'b> {
        self.operate(disrupt, &[host]);
        Disruption {
            bed: self,
            repair,
            host,
        }
    }

    /// Returns the current address, state and init process of a host.
    #[track_caller]
    pub(crate) fn describe_host(&self, host: &str) -> LabHost {
        let found = self
            .lab
            .hosts()
            .unwrap()
            .into_iter()
            .find(|found| found.name.as_str() == host);
        found.unwrap_or_else(|| panic!("the group has no host {host}"))
    }

    /// Returns the PID of a host's init process, as seen from this machine.
    #[track_caller]
    pub(crate) fn init_pid(&self, host: &str) -> String {
        let init = self.describe_host(host).init;
        init.unwrap_or_else(|| panic!("{host} is not running")).to_string()
    }

    /// Returns whether a host's SSH port is reachable from the network in which the cluster programs run.
    fn is_reachable(&self, host: &str) -> bool {
        let server = SocketAddr::new(self.address(host).parse().unwrap(), 22);
        let connect = || TcpStream::connect_timeout(&server, Duration::from_secs(1));
        self.lab.within(connect).is_ok_and(|connection| connection.is_ok())
    }

    /// Sends a GET request, or a POST request if there is a JSON body. Each of the `headers` ends with a line break.
    /// Returns the whole response, or an empty string if the request fails.
    pub(crate) fn http_request(&self, (host, port): (&str, u16), path: &str, headers: &str, body: &str) -> String {
        let (method, length) = (if body.is_empty() { "GET" } else { "POST" }, body.len());
        let headers = format!("{headers}Content-Type: application/json\r\nContent-Length: {length}\r\n");
        let exchange = || {
            let mut stream = TcpStream::connect((self.address(host), port))?;
            stream.set_read_timeout(Some(Duration::from_secs(10)))?;
            stream.write_all(format!("{method} {path} HTTP/1.0\r\n{headers}\r\n{body}").as_bytes())?;
            io::read_to_string(stream)
        };
        self.lab.within(exchange).unwrap().unwrap_or_default()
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

    /// Runs a shell script on a host. If the host is not running, for example during a reboot, the script fails.
    pub(crate) fn try_exec(&self, host: &str, script: &str, input: &[u8]) -> Output {
        let mut command = match self.lab.command(&HostName::new(host).unwrap()) {
            Ok(command) => command,
            Err(error) => {
                return Output {
                    status: ExitStatus::from_raw(1 << 8),
                    stdout: Vec::new(),
                    stderr: error.to_string().into_bytes(),
                };
            }
        };
        command.env("TERM", "dumb").args(["sh", "-c", script]);
        command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        let mut child = command.spawn().unwrap();
        // Ignore write errors: the command may exit without reading its input.
        child.stdin.take().unwrap().write_all(input).ok();
        child.wait_with_output().unwrap()
    }

    /// Returns the option with which `nsenter` enters the network of the hosts.
    pub(crate) fn network_option(&self) -> String {
        format!("--net={}", self.lab.namespace_file().display())
    }

    /// Calls a function on a thread in the network of the hosts. The threads that it starts stay there.
    pub(crate) fn in_network<T: Send>(&self, function: impl FnOnce() -> T + Send) -> T {
        let network = std::fs::File::open(self.lab.namespace_file()).unwrap();
        let enter = || {
            rustix::thread::move_into_link_name_space(std::os::fd::AsFd::as_fd(&network), None).unwrap();
            function()
        };
        std::thread::scope(|scope| scope.spawn(enter).join()).unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    }

    /// Returns a command that runs a program in the network of the test hosts. The program does not inherit the
    /// environment variables of this process.
    pub(crate) fn controller_command(&self, program: &Path) -> Command {
        let mut command = Command::new("nsenter");
        // If the tests were started in the background, they ignore SIGINT (Ctrl-C), and their child processes inherit
        // that setting. Restore the default, so that SIGINT can interrupt the program.
        command
            .args([&self.network_option(), "env", "--default-signal=INT"])
            .arg(program)
            .env_clear()
            .env("PATH", "/usr/sbin:/usr/bin:/sbin:/bin")
            .env("HOME", self.scratch.path())
            .env("MESOS_IAC_AGENT", crate::builds::agent())
            .current_dir(self.scratch.path());
        command
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        command
    }
}

impl Drop for Bed {
    fn drop(&mut self) {
        if let Err(error) = self.lab.destroy() {
            eprintln!("{}", describe(&error));
        }
    }
}

/// Guard that repairs a disrupted host on drop, so that later tests get a working host even if this test fails.
#[must_use]
pub(crate) struct Disruption<'b> {
    bed: &'b Bed,
    repair: Operation,
    host: &'b str,
}

impl Drop for Disruption<'_> {
    fn drop(&mut self) {
        if let Err(error) = self.bed.try_operate(self.repair, &[self.host]) {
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

/// Returns the beginning of the names of all labs of this process.
fn lab_prefix() -> String {
    format!("tests-{}-", std::process::id())
}

/// Returns the name for a new lab. [`Cleanup`] removes such labs.
pub(crate) fn unique_lab_name() -> String {
    static COUNT: AtomicUsize = AtomicUsize::new(0);
    format!("{}{}", lab_prefix(), COUNT.fetch_add(1, Ordering::Relaxed))
}

/// Command-line option that makes this program call [`clean_up_after_parent`] instead of running the tests.
pub(crate) const CLEAN_UP_OPTION: &str = "--clean-up";

/// Waits until standard input is closed, and then removes the labs whose names start with `prefix`.
pub(crate) fn clean_up_after_parent(prefix: &str) -> ExitCode {
    io::copy(&mut io::stdin(), &mut io::sink()).unwrap();
    Testbed::open()
        .unwrap()
        .destroy_labs(|name| name.starts_with(prefix))
        .unwrap();
    ExitCode::SUCCESS
}

/// A child process that removes the remaining hosts when the tests end. The child waits for its standard input to
/// close, which happens even if the tests are killed. It runs in its own process group, so that Ctrl-C does not stop it.
pub(crate) struct Cleanup(Child);

impl Cleanup {
    /// Starts the process. First removes the labs of earlier tests that were killed together with their own cleanup.
    pub(crate) fn start() -> Result<Self> {
        Testbed::open()?.destroy_labs(|name| {
            let owner = name.strip_prefix("tests-").and_then(|rest| rest.split_once('-'));
            owner.is_some_and(|(pid, _)| pid.parse::<u32>().is_ok() && !Path::new("/proc").join(pid).exists())
        })?;
        let mut command = Command::new(std::env::current_exe()?);
        command.args([CLEAN_UP_OPTION, &lab_prefix()]);
        Ok(Self(command.stdin(Stdio::piped()).process_group(0).spawn()?))
    }
}

impl Drop for Cleanup {
    fn drop(&mut self) {
        drop(self.0.stdin.take());
        // Ignore the exit status: the process prints its own errors.
        self.0.wait().ok();
    }
}
