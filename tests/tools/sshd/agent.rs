use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

/// An ssh-agent for a single test.
pub(crate) struct SshAgent {
    pub(crate) socket: PathBuf,
    process: Child,
}

impl SshAgent {
    /// The agent asks the program `askpass` in `directory` before it uses a key that needs a confirmation.
    pub(crate) fn start(directory: &Path) -> Self {
        let socket = directory.join("agent");
        let process = Command::new("ssh-agent")
            .args(["-D", "-a"])
            .arg(&socket)
            .env("SSH_ASKPASS", directory.join("askpass"))
            .env("SSH_ASKPASS_REQUIRE", "force")
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        // Wait until a connection succeeds, because the socket file appears before the agent listens on it.
        while UnixStream::connect(&socket).is_err() {
            std::thread::sleep(Duration::from_millis(10));
        }
        Self { socket, process }
    }

    pub(crate) fn add_key(&self, key: &Path) {
        self.add_key_with(key, &[]);
    }

    pub(crate) fn add_key_with(&self, key: &Path, options: &[&str]) {
        let status = Command::new("ssh-add")
            .arg("-q")
            .args(options)
            .arg(key)
            .env("SSH_AUTH_SOCK", &self.socket)
            .status()
            .unwrap();
        assert!(status.success());
    }
}

impl Drop for SshAgent {
    fn drop(&mut self) {
        self.process.kill().ok();
        self.process.wait().ok();
    }
}
