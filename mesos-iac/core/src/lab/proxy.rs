//! HTTP proxy through which hosts download packages. The proxy is the only way out of a lab.
//!
//! The proxy listens in the lab's network, but connects to servers from this machine's network.

use super::error::Context as _;
use super::machine::{self, Lock, run, tool_command};
use super::registry::Registry;
use super::{Lab, LabError, Result};
use crate::collect::CollectTree as _;
use crate::http::RequestHead;
use crate::words::HostName;
use crate::words::url::Url;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fmt;
use std::fs::File;
use std::io::{self, BufReader, ErrorKind, Read as _, Write as _};
use std::net::{IpAddr, Ipv6Addr, Shutdown, SocketAddr, TcpListener, TcpStream, ToSocketAddrs as _};
use std::os::fd::{AsFd as _, OwnedFd};
use std::path::Path;
use std::process::{ExitCode, Stdio};
use std::time::Duration;

pub(super) const SETTINGS_FILE: &str = "proxy.json";
pub(super) const LOG_FILE: &str = "proxy.log";
const FORMAT_VERSION: u32 = 1;
const PORT: u16 = 3128;
const MAX_REQUEST_HEAD_BYTES: u64 = 64 * 1024;
/// Maximum number of entries in the environment variable `no_proxy`. The kernel limits the size of a variable, and a
/// longer list could exceed that size.
const MAX_NO_PROXY_ENTRIES: usize = 2000;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
const IDLE_TIMEOUT: Duration = Duration::from_secs(300);

crate::agent_command!("lab-proxy" => serve);

/// Host name and port of a server outside the lab, which lab hosts reach through the proxy.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Destination {
    host: String,
    port: u16,
}

impl Destination {
    /// Parses `HOST:PORT` into one destination, or a plain `HOST` into two destinations with the ports 80 and 443.
    ///
    /// # Errors
    /// The text is neither `HOST` nor `HOST:PORT`.
    pub fn parse_all(text: &str) -> Result<BTreeSet<Self>> {
        let parsed: Option<_> = [80, 443].into_iter().map(|port| Self::parse(text, port)).collect_tree();
        parsed.ok_or_else(|| LabError::invalid(format!("server {text:?}"), "expected HOST or HOST:PORT"))
    }

    /// Returns the destinations that the proxy must allow so that hosts can download from an HTTP or HTTPS URL. Omits
    /// loopback and link-local addresses. The proxy connects from outside the lab, so such an address would reach the
    /// machine that runs the lab, or its network, instead of the lab host.
    pub fn for_downloads(url: &str) -> BTreeSet<Self> {
        let mut servers = Url::parse_http(url)
            .and_then(|url| Self::parse_all(url.server).ok())
            .unwrap_or_default();
        servers.retain(|server| match server.host.parse() {
            Ok(IpAddr::V4(address)) => !(address.is_loopback() || address.is_link_local()),
            Ok(IpAddr::V6(address)) => !(address.is_loopback() || address.is_unicast_link_local()),
            Err(_) => server.host != "localhost",
        });
        servers
    }

    fn parse(text: &str, default_port: u16) -> Option<Self> {
        let (host, port) = match text.rsplit_once(':').filter(|_| !text.ends_with(']')) {
            Some((host, port)) => (host, port.parse().ok().filter(|port| *port != 0)?),
            None => (text, default_port),
        };
        let host = match host.strip_prefix('[') {
            Some(address) => address.strip_suffix(']')?.parse::<Ipv6Addr>().ok()?.to_string(),
            None => HostName::new(host).ok()?.as_str().to_lowercase(),
        };
        Some(Self { host, port })
    }

    fn resolve(&self) -> io::Result<Vec<SocketAddr>> {
        Ok((self.host.as_str(), self.port).to_socket_addrs()?.collect())
    }
}

impl fmt::Display for Destination {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.host.contains(':') {
            true => write!(f, "[{}]:{}", self.host, self.port),
            false => write!(f, "{}:{}", self.host, self.port),
        }
    }
}

/// Upstream HTTP proxy that this machine needs for its own downloads. By default, no proxy is used.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Upstream {
    url: Option<String>,
    exceptions: String,
}

impl fmt::Debug for Upstream {
    /// Formats the value without the proxy URL, which can contain a password.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Upstream").finish_non_exhaustive()
    }
}

impl Upstream {
    /// Creates the settings from the values of `http_proxy` and `no_proxy`. Falls back to apt's proxy if `http_proxy`
    /// is unset.
    pub fn new(http_proxy: Option<String>, no_proxy: Option<String>) -> Self {
        let read_apt_proxy = || {
            let arguments = ["dump", "--format", "%v%n", "Acquire::http::Proxy"];
            let values = run(tool_command("apt-config").args(arguments), "read the proxy of apt").ok()?;
            values
                .lines()
                .next()
                .filter(|url| url.starts_with("http://"))
                .map(str::to_owned)
        };
        let url = http_proxy.filter(|url| !url.is_empty()).or_else(read_apt_proxy);
        Self {
            url: url.map(|url| {
                if url.contains("://") {
                    url
                } else {
                    format!("http://{url}")
                }
            }),
            exceptions: no_proxy.unwrap_or_default(),
        }
    }

    pub(super) fn environment_variables(&self) -> impl Iterator<Item = (&str, &String)> {
        self.url.iter().flat_map(|url| {
            [
                ("http_proxy", url),
                ("https_proxy", url),
                ("no_proxy", &self.exceptions),
            ]
        })
    }

    fn proxy_url_for(&self, host: &str) -> Option<Url<'_>> {
        let mut exceptions = self
            .exceptions
            .split(',')
            .map(|name| name.trim().trim_start_matches('.'));
        let is_direct = exceptions.any(|name| name == "*" || name == host || host.ends_with(&format!(".{name}")));
        Url::parse_http(self.url.as_deref().filter(|_| !is_direct)?)
    }
}

/// Settings of the proxy, stored in the lab's directory. The proxy rereads them for each request.
#[derive(Default, Serialize, Deserialize)]
struct Settings {
    format: u32,
    allowed: BTreeSet<Destination>,
    upstream: Upstream,
}

impl Settings {
    /// Reads the settings file. If the file is missing or unreadable, returns default settings, which deny all
    /// downloads.
    fn read(directory: &Path) -> Self {
        let json = std::fs::read(directory.join(SETTINGS_FILE)).unwrap_or_default();
        let settings = serde_json::from_slice::<Self>(&json)
            .ok()
            .filter(|settings| settings.format == FORMAT_VERSION);
        settings.unwrap_or_else(|| Self {
            format: FORMAT_VERSION,
            ..Self::default()
        })
    }

    fn write(&self, directory: &Path) -> Result<()> {
        let file = directory.join(SETTINGS_FILE);
        machine::replace(&file, &serde_json::to_string(self).context("write", &file)?)
    }
}

impl Lab {
    /// Adds `servers` to the servers from which hosts may download, and starts the lab's proxy if necessary. A host
    /// uses this proxy only if it is created after the first call of this method. `upstream` is a second, external
    /// proxy through which this machine reaches the servers. If `upstream` is `None`, its previous value is kept.
    ///
    /// The proxy is started by running the current executable again, so the program's `main` must call
    /// `mesos_iac::main`. The calling thread must be in this machine's network namespace, not in the lab's.
    ///
    /// # Errors
    /// The lab's network cannot be created, or the proxy cannot be started.
    pub fn allow_downloads(&self, servers: BTreeSet<Destination>, upstream: Option<Upstream>) -> Result<()> {
        let _lab = Lock::shared(self.directory())?;
        let lock = self.lock_shared_state()?;
        let mut settings = Settings::read(self.directory());
        settings.allowed.extend(servers);
        settings.upstream = upstream.unwrap_or(settings.upstream);
        settings.write(self.directory())?;
        let cgroup = self.cgroup().child("proxy");
        if !cgroup.processes().is_empty() {
            return Ok(());
        }
        self.network.create(&lock)?;
        let listener = match self.within(listen)? {
            // A test serves the downloads itself.
            Err(error) if error.kind() == ErrorKind::AddrInUse => return Ok(()),
            listener => OwnedFd::from(listener.context("listen in", self.namespace_file())?),
        };
        let program = std::env::current_exe().context("read", "/proc/self/exe")?;
        cgroup.start_daemon(|command| {
            command
                .arg(program)
                .arg("lab-proxy")
                .arg(self.directory())
                .stdout(listener)
                .stderr(Stdio::null());
        })
    }

    /// Runs `work` while a thread of this process is the lab's proxy.
    #[cfg(feature = "testing")]
    pub(crate) fn with_own_proxy<T>(&self, work: impl FnOnce() -> T) -> Result<T> {
        self.network.create(&self.lock_shared_state()?)?;
        let listener = std::sync::Arc::new(self.within(listen)?.context("listen in", self.namespace_file())?);
        let (shared, directory) = (listener.clone(), self.directory().to_owned());
        std::thread::spawn(move || accept_requests(&shared, &directory));

        let result = work();
        let _ends_with_process = rustix::net::shutdown(&*listener, rustix::net::Shutdown::Read);
        Ok(result)
    }

    /// Returns the reasons why the proxy refused requests, oldest first.
    pub fn refused_downloads(&self) -> Vec<String> {
        let log = std::fs::read_to_string(self.directory().join(LOG_FILE)).unwrap_or_default();
        log.lines().map(str::to_owned).collect()
    }

    /// Returns the proxy environment variables for programs on a host. The list is empty if the lab has no proxy.
    ///
    /// # Errors
    /// The state of the lab is unreadable.
    pub fn proxy_variables(&self, host: &HostName) -> Result<Vec<(&'static str, String)>> {
        if !self.directory().join(SETTINGS_FILE).exists() {
            return Ok(Vec::new());
        }
        let registry = Registry::read(self.directory())?;
        let is_ipv6 = registry.entries.get(host).is_some_and(|entry| entry.address.is_ipv6());
        let [v4, v6] = self.network.bridge_addresses();
        let url = format!("http://{}", SocketAddr::new(if is_ipv6 { v6 } else { v4 }, PORT));
        let direct: Vec<String> = registry
            .names_and_addresses()
            .into_iter()
            .take(MAX_NO_PROXY_ENTRIES)
            .collect();
        let direct = format!("localhost,127.0.0.1,{}", direct.join(","));
        Ok(vec![
            ("http_proxy", url.clone()),
            ("https_proxy", url),
            ("no_proxy", direct),
        ])
    }
}

/// Runs the proxy. The only argument is the lab's directory. The listening socket must be passed as standard output.
fn serve(arguments: &[OsString]) -> ExitCode {
    let listener = io::stdout().as_fd().try_clone_to_owned().map(TcpListener::from);
    let ([directory], Some(listener)) = (arguments, listener.ok().filter(|socket| socket.local_addr().is_ok())) else {
        return ExitCode::FAILURE;
    };
    accept_requests(&listener, Path::new(directory));
    ExitCode::FAILURE
}

/// Prefers an IPv6 socket, which also accepts IPv4 connections. Falls back to IPv4 if the kernel has no IPv6 support.
fn listen() -> io::Result<TcpListener> {
    TcpListener::bind(("::", PORT)).or_else(|_| TcpListener::bind(("0.0.0.0", PORT)))
}

/// Serves requests until the socket is shut down.
fn accept_requests(listener: &TcpListener, directory: &Path) {
    loop {
        let directory = directory.to_owned();
        let started = listener
            .accept()
            .and_then(|(client, _)| std::thread::Builder::new().spawn(move || handle_request(&client, &directory)));
        if started
            .as_ref()
            .is_err_and(|error| error.kind() == ErrorKind::InvalidInput)
        {
            return;
        }
        if started.is_err() {
            // The connection could not be served, probably for lack of threads or file descriptors. Pause, so that
            // other connections can finish and release their resources.
            std::thread::sleep(Duration::from_millis(100));
        }
    }
}

/// Request line and headers of a proxy request.
struct Request {
    method: String,
    destination: Destination,
    /// Path without the leading slash, or `None` for a `CONNECT` request.
    path: Option<String>,
    /// Header lines to forward.
    headers: String,
}

fn permission_denied_error(reason: impl Into<String>) -> io::Error {
    io::Error::new(ErrorKind::PermissionDenied, reason.into())
}

impl Request {
    fn read(client: &mut BufReader<&TcpStream>) -> io::Result<Self> {
        let head = RequestHead::read(client.take(MAX_REQUEST_HEAD_BYTES)).map_err(|error| match error.kind() {
            ErrorKind::InvalidData => permission_denied_error(error.to_string()),
            _ => error,
        })?;
        let head = head.ok_or_else(|| permission_denied_error("the request is incomplete or too long"))?;
        let mut headers = String::new();
        for (name, value) in &head.headers {
            let lower = name.to_lowercase();
            if !matches!(lower.as_str(), "connection" | "keep-alive") && !lower.starts_with("proxy-") {
                headers.extend([name, ": ", value, "\r\n"]);
            }
        }
        Self::parse(&head.method, &head.target, headers)
            .ok_or_else(|| permission_denied_error("the lab forwards only GET, HEAD and CONNECT requests"))
    }

    fn parse(method: &str, target: &str, headers: String) -> Option<Self> {
        let (destination, path) = match method {
            "CONNECT" => (Destination::parse(target, 443)?, None),
            "GET" | "HEAD" if target.starts_with("http:") => {
                let url = Url::parse_http(target)?;
                (
                    Destination::parse(url.server, 80)?,
                    Some(url.path.strip_prefix('/').unwrap_or_default().to_owned()),
                )
            }
            _ => return None,
        };
        Some(Self {
            method: method.to_owned(),
            destination,
            path,
            headers,
        })
    }

    /// Checks that the destination is allowed, and forwards the request to it, either directly or through the upstream
    /// proxy. Returns the connection to the server.
    fn forward(&self, mut client: &TcpStream, directory: &Path) -> io::Result<TcpStream> {
        let Self {
            method,
            destination,
            path,
            headers,
        } = self;
        let settings = Settings::read(directory);
        let members = Registry::read(directory)
            .map_err(io::Error::other)?
            .names_and_addresses();
        let real_host_error = || permission_denied_error(format!("{destination} is a real host of the cluster"));
        if members.contains(&destination.host) {
            return Err(real_host_error());
        }
        if !settings.allowed.contains(destination) {
            return Err(permission_denied_error(format!(
                "{destination} is outside of the lab; to allow it, run `lab up --allow {destination}`"
            )));
        }
        let addresses = destination.resolve();
        if addresses
            .iter()
            .flatten()
            .any(|address| members.contains(&address.ip().to_canonical().to_string()))
        {
            return Err(real_host_error());
        }
        let Some(upstream) = settings.upstream.proxy_url_for(&destination.host) else {
            let mut server = connect(&addresses?)?;
            match path {
                Some(path) => server
                    .write_all(format!("{method} /{path} HTTP/1.1\r\n{headers}Connection: close\r\n\r\n").as_bytes())?,
                None => client.write_all(b"HTTP/1.1 200 Connected\r\n\r\n")?,
            }
            return Ok(server);
        };
        let proxy = Destination::parse(upstream.server, 80).ok_or_else(|| io::Error::other("invalid http_proxy"))?;
        let mut server = connect(&proxy.resolve()?)?;
        let start = match path {
            Some(path) => format!("{method} http://{destination}/{path} HTTP/1.1\r\nConnection: close"),
            None => format!("{method} {destination} HTTP/1.1"),
        };
        let login = upstream.login.map(|text| {
            format!(
                "Proxy-Authorization: Basic {}\r\n",
                BASE64.encode(percent_encoding::percent_decode_str(text).collect::<Vec<_>>())
            )
        });
        server.write_all(format!("{start}\r\n{headers}{}\r\n", login.unwrap_or_default()).as_bytes())?;
        Ok(server)
    }
}

fn connect(addresses: &[SocketAddr]) -> io::Result<TcpStream> {
    let mut result = Err(io::Error::other("the server has no address"));
    for address in addresses {
        result = result.or_else(|_| TcpStream::connect_timeout(address, CONNECT_TIMEOUT));
    }
    result
}

/// Answers one request.
fn handle_request(mut client: &TcpStream, directory: &Path) -> io::Result<()> {
    client.set_read_timeout(Some(IDLE_TIMEOUT))?;
    let mut input = BufReader::new(client);
    match Request::read(&mut input).and_then(|request| Ok((request.forward(client, directory)?, request))) {
        Ok((server, request)) => {
            server.set_read_timeout(Some(IDLE_TIMEOUT))?;
            if request.path.is_none() {
                return tunnel(input, &server);
            }
            io::copy(&mut &server, &mut client)?;
        }
        Err(error) => {
            let is_denied = error.kind() == ErrorKind::PermissionDenied;
            if is_denied {
                let mut log = File::options()
                    .create(true)
                    .append(true)
                    .open(directory.join(LOG_FILE))?;
                log.write_all(format!("{error}\n").as_bytes())?;
            }
            // Put the error message in the HTTP status line, because package managers do not show the response body.
            let status = if is_denied { 403 } else { 502 };
            client.write_all(
                format!("HTTP/1.1 {status} {error}\r\nContent-Length: 0\r\nConnection: close\r\n\r\n").as_bytes(),
            )?;
        }
    }
    // Read the client's remaining data before closing the socket. Closing a socket with unread data resets the
    // connection, which could discard the end of the response.
    client.shutdown(Shutdown::Write)?;
    io::copy(&mut input, &mut io::sink()).map(drop)
}

/// Copies data in both directions until the server closes the connection or times out.
fn tunnel(mut input: BufReader<&TcpStream>, mut server: &TcpStream) -> io::Result<()> {
    let mut client = *input.get_ref();
    // Disable the read timeout for the client, because the client sends nothing during a long download.
    client.set_read_timeout(None)?;
    std::thread::scope(|scope| {
        std::thread::Builder::new().spawn_scoped(scope, move || {
            io::copy(&mut input, &mut server).and(server.shutdown(Shutdown::Write))
        })?;
        io::copy(&mut server, &mut client).and(client.shutdown(Shutdown::Both))
    })
}

#[cfg(test)]
mod tests {
    use super::super::Member;
    use super::*;
    use std::io::BufRead as _;
    use tempfile::TempDir;

    /// Starts a server that echoes the request line and headers of one request. Returns the server's port.
    fn start_echo_server() -> u16 {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        std::thread::spawn(move || {
            let (mut stream, _) = listener.accept().unwrap();
            let lines = BufReader::new(&stream).lines().map(Result::unwrap);
            let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
            stream.write_all(head.join("|").as_bytes()).unwrap();
        });
        port
    }

    fn create_lab_allowing_server(server: &str, upstream: Upstream) -> TempDir {
        let directory = tempfile::tempdir().unwrap();
        let settings = Settings {
            format: FORMAT_VERSION,
            allowed: Destination::parse_all(server).unwrap(),
            upstream,
        };
        settings.write(directory.path()).unwrap();
        directory
    }

    fn send_request(lab: &TempDir, request: &str) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let mut client = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        let directory = lab.path().to_owned();
        std::thread::spawn(move || handle_request(&listener.accept().unwrap().0, &directory));
        client.write_all(format!("{request}\r\n\r\n").as_bytes()).unwrap();
        io::read_to_string(client).unwrap()
    }

    #[test]
    fn proxy_forwards_get_but_rejects_delete() {
        let server = format!("127.0.0.1:{}", start_echo_server());
        let lab = create_lab_allowing_server(&server, Upstream::default());
        assert!(send_request(&lab, &format!("DELETE http://{server}/a HTTP/1.1")).starts_with("HTTP/1.1 403 "));
        let response = send_request(
            &lab,
            &format!("GET http://{server}/a?b HTTP/1.1\r\nHost: x\r\nConnection: keep-alive"),
        );
        assert_eq!(response, "GET /a?b HTTP/1.1|Host: x|Connection: close");
    }

    #[test]
    fn opens_tunnels_only_to_allowed_ports() {
        let [server, other] = [start_echo_server(), start_echo_server()].map(|port| format!("127.0.0.1:{port}"));
        let lab = create_lab_allowing_server(&server, Upstream::default());
        assert_eq!(
            send_request(&lab, &format!("CONNECT {server} HTTP/1.1\r\n\r\nhello")),
            "HTTP/1.1 200 Connected\r\n\r\nhello"
        );
        assert!(send_request(&lab, &format!("CONNECT {other} HTTP/1.1")).contains(&format!("403 {other} is outside")));
    }

    #[test]
    fn refuses_alias_of_a_real_cluster_host() {
        let server = format!("localhost:{}", start_echo_server());
        let lab = create_lab_allowing_server(&server, Upstream::default());
        let mut registry = Registry::read(lab.path()).unwrap();
        registry
            .reserve(
                &[Member::from(&crate::model::host("db").connect("127.0.0.1").hosts[0])],
                &[],
            )
            .unwrap();
        registry.write(lab.path()).unwrap();
        assert!(
            send_request(&lab, &format!("GET http://{server}/ HTTP/1.1")).contains("is a real host of the cluster")
        );
    }

    #[test]
    fn sends_credentials_to_the_upstream_proxy() {
        let server = format!("127.0.0.1:{}", start_echo_server());
        let lab = create_lab_allowing_server(
            &server,
            Upstream::new(Some(format!("a:b%40@127.0.0.1:{}", start_echo_server())), None),
        );
        let request = format!("GET http://{server}/a HTTP/1.1");
        assert_eq!(
            send_request(&lab, &request),
            format!("{request}|Connection: close|Proxy-Authorization: Basic YTpiQA==")
        );
    }

    #[test]
    fn servers_are_extracted_from_download_urls() {
        let servers = |url| {
            Destination::for_downloads(url)
                .iter()
                .map(ToString::to_string)
                .collect::<Vec<_>>()
        };
        assert_eq!(
            servers("http://me:secret@Repo.test/a@b"),
            ["repo.test:80", "repo.test:443"]
        );
        assert_eq!(servers("https://[2001:db8::1]:8443"), ["[2001:db8::1]:8443"]);
        for url in [
            "file:/srv/apt",
            "http://localhost/",
            "http://[::1]/",
            "http://",
            "http://a:b/",
        ] {
            assert!(servers(url).is_empty(), "{url}");
        }
    }
}
