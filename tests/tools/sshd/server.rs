//! Starts a separate OpenSSH server for each test.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use mesos_iac::transport::{
    Fingerprint, HostKey, Method, Session, SshOptions, Target, TransportError, append, run_on_ssh_thread,
};
use tempfile::TempDir;

/// The two SSH clients that the transport can use.
pub(crate) const SSH_CLIENTS: [Method; 2] = [Method::Libssh2, Method::OpenSsh];

/// A running SSH server, which is stopped on drop. The current user can log in with the key `id_ed25519` from the
/// server's directory.
pub(crate) struct Sshd {
    directory: TempDir,
    port: u16,
    server: Child,
}

impl Sshd {
    /// Starts a server with an Ed25519, an ECDSA and an RSA host key.
    pub(crate) fn start() -> Self {
        Self::start_with_config("")
    }

    /// Starts a server with additional lines in `sshd_config`.
    pub(crate) fn start_with_config(configuration: &str) -> Self {
        let directory = TempDir::new().unwrap();
        let path = |name: &str| directory.path().join(name);
        for (kind, name) in [
            ("ed25519", "host_ed25519"),
            ("ecdsa", "host_ecdsa"),
            ("rsa", "host_rsa"),
        ] {
            generate_key(kind, &path(name));
        }
        generate_key("ed25519", &path("id_ed25519"));
        fs::copy(path("id_ed25519.pub"), path("authorized_keys")).unwrap();
        fs::write(path("ssh_config"), "").unwrap();
        // When `sshd` runs as root, it requires `/run/sshd`. The OpenSSH packages do not contain that directory,
        // because the init system normally creates it.
        fs::create_dir_all("/run/sshd").ok();
        // The configuration below points `HOME` to the server's temporary directory, so that bash does not read the
        // user's `.bashrc` for each command.
        let port = free_port();
        let here = directory.path().display();
        let text = format!(
            "Port {port}\nListenAddress 127.0.0.1\nHostKey {here}/host_ed25519\nHostKey {here}/host_ecdsa\nHostKey \
             {here}/host_rsa\nAuthorizedKeysFile {here}/authorized_keys\nStrictModes no\nUsePAM no\nPidFile none\n\
             PasswordAuthentication no\nKbdInteractiveAuthentication no\nPermitRootLogin yes\nLogLevel DEBUG1\n\
             SetEnv HOME={here}\n\
             {configuration}\nMaxSessions 100\nMaxStartups 300\n"
        );
        fs::write(path("sshd_config"), text).unwrap();
        let server = Command::new("/usr/sbin/sshd")
            .args(["-D", "-f"])
            .arg(path("sshd_config"))
            .arg("-E")
            .arg(path("log"))
            .stdin(Stdio::null())
            .spawn()
            .expect("install OpenSSH's server (Debian: openssh-server)");
        let sshd = Self {
            directory,
            port,
            server,
        };
        let started = Instant::now();
        while TcpStream::connect(sshd.address()).is_err() {
            assert!(started.elapsed() < Duration::from_secs(10), "sshd: {}", sshd.log());
            std::thread::sleep(Duration::from_millis(20));
        }
        sshd
    }

    pub(crate) fn address(&self) -> SocketAddr {
        (Ipv4Addr::LOCALHOST, self.port).into()
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    pub(crate) fn log(&self) -> String {
        fs::read_to_string(self.path("log")).unwrap_or_default()
    }

    /// Returns a `Target` that connects to this server and pins no host key.
    pub(crate) fn target(&self) -> Target {
        Target {
            host: "testhost".to_owned(),
            address: "127.0.0.1".to_owned(),
            port: Some(self.port),
            user: Some(current_user()),
            host_keys: Vec::new(),
        }
    }

    /// Returns options for logging in to this server. They do not depend on the current user's SSH configuration.
    pub(crate) fn options(&self) -> SshOptions {
        SshOptions {
            known_hosts: vec![self.path("known_hosts")],
            identities: vec![self.path("id_ed25519")],
            agent_socket: None,
            connect_timeout: Duration::from_secs(10),
            openssh_program: PathBuf::from("ssh"),
            openssh_config: Some(self.path("ssh_config")),
            fresh_connection: false,
        }
    }

    /// Returns the server's host key of type `kind`, which is `ed25519`, `ecdsa` or `rsa`.
    pub(crate) fn host_key(&self, kind: &str) -> HostKey {
        read_public_key(&self.path(&format!("host_{kind}.pub")))
    }

    pub(crate) fn fingerprint(&self, kind: &str) -> Fingerprint {
        self.host_key(kind).fingerprint()
    }

    /// Adds the server's host key of type `kind` to the client's `known_hosts` file.
    pub(crate) fn trust(&self, kind: &str) {
        append(&self.path("known_hosts"), &self.target(), &self.host_key(kind)).unwrap();
    }

    /// Connects to the server after adding its Ed25519 key to the known hosts.
    pub(crate) async fn open_session(&self, method: Method) -> Session {
        self.trust("ed25519");
        Session::connect(method, &self.target(), &self.options()).await.unwrap()
    }

    pub(crate) fn has_connections(&self) -> bool {
        !sshd_child_pids(self.server.id()).is_empty()
    }

    /// Kills the server and all its connections.
    pub(crate) fn crash(&mut self) {
        // Kill the listener and its per-connection child processes, but leave the remote commands running.
        let listener = self.server.id();
        let mut processes = vec![listener];
        let mut next = 0;
        while let Some(parent) = processes.get(next) {
            processes.extend(sshd_child_pids(*parent));
            next += 1;
        }
        for process in processes.iter().skip(1) {
            let kill = format!("kill -9 {process} 2>/dev/null");
            Command::new("sh").args(["-c", &kill]).status().ok();
        }
        self.server.kill().ok();
        self.server.wait().ok();
    }
}

impl Drop for Sshd {
    fn drop(&mut self) {
        self.crash();
    }
}

fn sshd_child_pids(parent: u32) -> Vec<u32> {
    fs::read_to_string(format!("/proc/{parent}/task/{parent}/children"))
        .unwrap_or_default()
        .split_whitespace()
        .filter_map(|process| process.parse().ok())
        .filter(|process: &u32| {
            fs::read_to_string(format!("/proc/{process}/comm")).is_ok_and(|name| name.starts_with("sshd"))
        })
        .collect()
}

/// Runs a test on the SSH thread, for at most two minutes.
pub(crate) fn on_ssh_thread<T: Send>(test: impl AsyncFnOnce() -> T + Send) -> T {
    let limited = async || tokio::time::timeout(Duration::from_secs(120), test()).await;
    run_on_ssh_thread(limited).unwrap().expect("the test finishes in time")
}

/// Connects and runs `true`. The command is necessary, because the `ssh` program reports connection errors only when it
/// runs a command.
pub(crate) async fn try_connect(method: Method, target: &Target, options: &SshOptions) -> Result<(), TransportError> {
    let session = Session::connect(method, target, options).await?;
    let status = session.exec("true").await?.wait().await?;
    assert!(status.success());
    session.close().await;
    Ok(())
}

/// Generates a key pair without a passphrase.
pub(crate) fn generate_key(kind: &str, path: &Path) {
    // Use only 2048 bits for RSA, because shorter keys are faster to generate.
    let bits: &[&str] = if kind == "rsa" { &["-b", "2048"] } else { &[] };
    generate_key_with(kind, path, &[&["-N", ""], bits].concat());
}

/// Generates a key pair with additional arguments for `ssh-keygen`.
pub(crate) fn generate_key_with(kind: &str, path: &Path, arguments: &[&str]) {
    let status = Command::new("ssh-keygen")
        .args(["-q", "-t", kind, "-C", "test", "-f"])
        .arg(path)
        .args(arguments)
        .status()
        .unwrap();
    assert!(status.success());
}

pub(crate) fn read_public_key(path: &Path) -> HostKey {
    let text = fs::read_to_string(path).unwrap();
    let base64 = text.split(' ').nth(1).unwrap();
    let blob = base64::Engine::decode(&base64::prelude::BASE64_STANDARD, base64).unwrap();
    HostKey::from_blob(&blob).unwrap()
}

/// Returns a port that was free at the time of the call.
pub(crate) fn free_port() -> u16 {
    TcpListener::bind((Ipv4Addr::LOCALHOST, 0))
        .unwrap()
        .local_addr()
        .unwrap()
        .port()
}

pub(crate) fn current_user() -> String {
    let output = Command::new("id").arg("-un").output().unwrap();
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}
