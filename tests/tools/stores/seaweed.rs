//! A real S3 server on loopback. This file uses no other module, so that any test program or benchmark can include it.

use serde_json::json;
use std::fs::{self, File};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::time::{Duration, Instant};
use tempfile::TempDir;

pub(crate) const ADDRESS: &str = "s3://fleet/shop";
pub(crate) const OPERATOR_LOGIN: &str = "operator:operator-canary";
pub(crate) const HOST_LOGIN: &str = "host:host-canary";
/// Another login with the rights of hosts.
pub(crate) const NEXT_HOST_LOGIN: &str = "next:next-canary";

const TOOLS: &str = concat!(env!("CARGO_TARGET_TMPDIR"), "/seaweedfs");
const PORT_OPTIONS: [&str; 9] = [
    "s3.port",
    "s3.port.https",
    "s3.port.grpc",
    "master.port",
    "master.port.grpc",
    "volume.port",
    "volume.port.grpc",
    "filer.port",
    "filer.port.grpc",
];

pub(crate) struct Seaweed {
    directory: TempDir,
    ports: Vec<u16>,
    socket: PathBuf,
    server: Option<Child>,
}

impl Seaweed {
    /// Downloads the server, unless it is installed.
    pub(crate) fn install() {
        let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/tools/stores/install.sh");
        assert!(Command::new(script).arg(TOOLS).status().unwrap().success());
    }

    /// Starts a server with an empty bucket. It also serves S3 at the Unix socket `socket`.
    pub(crate) fn start(socket: Option<&Path>) -> Self {
        Self::install();
        let directory = tempfile::tempdir().unwrap();
        let identity = |login: &str, actions: &[&str]| {
            let (key, secret) = login.split_once(':').unwrap();
            json!({ "name": key, "credentials": [{ "accessKey": key, "secretKey": secret }], "actions": actions })
        };
        let host = [
            "Read:fleet/shop/head*",
            "Read:fleet/shop/keys/*",
            "Read:fleet/shop/objects/*",
            "Write:fleet/shop/reports/*",
        ];
        let identities = [
            identity(OPERATOR_LOGIN, &["Admin", "Read", "Write", "List"]),
            identity(HOST_LOGIN, &host),
            identity(NEXT_HOST_LOGIN, &host),
        ];
        fs::write(
            directory.path().join("s3.json"),
            json!({ "identities": identities }).to_string(),
        )
        .unwrap();
        let certificates = "new='openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes'
            $new -subj /CN=authority -keyout ca.key -out ca.pem
            $new -subj /CN=store -keyout tls.key -out tls.pem -CA ca.pem -CAkey ca.key \
                -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1,DNS:localhost";
        let made = Command::new("sh")
            .args(["-ec", certificates])
            .current_dir(&directory)
            .output()
            .unwrap();
        assert!(made.status.success(), "{made:?}");
        let listeners = PORT_OPTIONS.map(|_| TcpListener::bind("127.0.0.1:0").unwrap());
        let mut seaweed = Self {
            ports: listeners.map(|listener| listener.local_addr().unwrap().port()).into(),
            socket: socket.map_or_else(|| directory.path().join("s3.sock"), Into::into),
            directory,
            server: None,
        };
        seaweed.restart();
        seaweed
    }

    pub(crate) fn endpoint(&self) -> String {
        format!("http://127.0.0.1:{}", self.ports[0])
    }

    /// Returns the endpoint with TLS, and the file of its certificate authority.
    pub(crate) fn tls_endpoint(&self) -> (String, PathBuf) {
        (
            format!("https://localhost:{}", self.ports[1]),
            self.directory.path().join("ca.pem"),
        )
    }

    /// Kills the server, which keeps its data.
    pub(crate) fn stop(&mut self) {
        if let Some(mut server) = self.server.take() {
            server.kill().and_then(|()| server.wait()).ok();
            // No option moves these sockets.
            for (option, port) in PORT_OPTIONS.iter().zip(&self.ports) {
                if let Some(part) = option.strip_suffix(".port.grpc") {
                    fs::remove_file(format!("/tmp/seaweedfs-{part}-grpc-{port}.sock")).ok();
                }
            }
        }
    }

    /// Starts the server on the same ports, and waits until it stores objects.
    pub(crate) fn restart(&mut self) {
        self.stop();
        let log = self.directory.path().join("log");
        let output = File::create(&log).unwrap();
        let options = "server -dir=. -ip=127.0.0.1 -ip.bind=127.0.0.1 -master.telemetry=false -master.peers=none \
            -master.volumeSizeLimitMB=512 -volume.max=40 -filer -filer.localSocket=filer.sock \
            -s3 -s3.port.iceberg=0 -s3.config=s3.json -s3.cert.file=tls.pem -s3.key.file=tls.key";
        let server = Command::new(format!("{TOOLS}/bin/weed"))
            .args(options.split(' '))
            .args(
                PORT_OPTIONS
                    .iter()
                    .zip(&self.ports)
                    .map(|(option, port)| format!("-{option}={port}")),
            )
            .arg(format!("-s3.localSocket={}", self.socket.display()))
            .env_clear()
            .env("HOME", self.directory.path())
            .current_dir(&self.directory)
            .stdout(output.try_clone().unwrap())
            .stderr(output)
            .spawn();
        self.server = Some(server.unwrap());
        let deadline = Instant::now() + Duration::from_secs(120);
        while self.request(OPERATOR_LOGIN, "PUT", "fleet/ready", "ready") != 200 {
            let is_running = self.server.as_mut().unwrap().try_wait().unwrap().is_none();
            assert!(
                is_running && Instant::now() < deadline,
                "{}",
                fs::read_to_string(&log).unwrap()
            );
            self.request(OPERATOR_LOGIN, "PUT", "fleet", "");
            std::thread::sleep(Duration::from_millis(300));
        }
    }

    /// Sends a request for `BUCKET/KEY` that `curl` signs, and returns the status. The body `@PATH` names a file.
    pub(crate) fn request(&self, login: &str, method: &str, path: &str, body: &str) -> u16 {
        let options = "-q -s -m 20 --noproxy * -o /dev/null -w %{http_code} --aws-sigv4 aws:amz:us-east-1:s3";
        let output = Command::new("curl")
            .args(options.split(' '))
            .args([
                "-H",
                "x-amz-content-sha256: UNSIGNED-PAYLOAD",
                "-H",
                "Content-Type: application/octet-stream",
            ])
            .args(["-u", login, "-X", method, "--data-binary", body])
            .arg(format!("{}/{path}", self.endpoint()))
            .output();
        String::from_utf8_lossy(&output.unwrap().stdout).parse().unwrap()
    }
}

impl Drop for Seaweed {
    fn drop(&mut self) {
        self.stop();
    }
}
