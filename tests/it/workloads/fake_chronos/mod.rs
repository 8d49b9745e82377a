//! A fake of the HTTP API of Chronos 2.3.2 to 3.0.2, with default flags. It follows the source of Chronos, including
//! the bugs. Comments name the class of Chronos; a comment without a release applies to all releases.
//!
//! Nothing happens in the background: a run finishes only in [`FakeChronos::run`], and never fails.

mod fields;
mod schedule;
mod scheduler;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use scheduler::Scheduler;
use serde_json::{Value as Json, json};
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard};

pub(crate) type Release = (u16, u16, u16);

/// HTTP status and reason of a rejected request. The reasons are not the texts of Chronos.
type Rejection = (u16, &'static str);

pub(crate) struct FakeChronos {
    pub(crate) addr: SocketAddr,
    pub(crate) release: Release,
    server: Arc<Mutex<Server>>,
}

impl FakeChronos {
    pub(crate) fn start(release: Release) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let addr = listener.local_addr().unwrap();
        let server = Arc::new(Mutex::new(Server {
            addr,
            scheduler: Scheduler::new(release),
            authorization: None,
            write_requests: Vec::new(),
        }));

        let shared = Arc::clone(&server);
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                // A client that disconnects must not stop the server.
                serve(&stream, &shared).ok();
            }
        });
        Self { addr, release, server }
    }

    /// Returns the write requests since the last call, including rejected ones: `POST /v1/scheduler/iso8601`.
    pub(crate) fn take_write_requests(&self) -> Vec<String> {
        std::mem::take(&mut self.lock().write_requests)
    }

    /// Returns the stored job, or null. The listing can differ from it, or lack it.
    pub(crate) fn job(&self, name: &str) -> Json {
        self.lock().scheduler.jobs.get(name).cloned().unwrap_or_default()
    }

    /// Saves a job as an earlier POST would have. Records neither a write request nor an immediate run.
    pub(crate) fn insert(&self, job: Json) {
        let scheduler = &mut self.lock().scheduler;
        let earlier_runs = scheduler.immediate_runs.len();
        scheduler.save(&job, job.get("parents").is_some()).unwrap();
        scheduler.register_new_jobs();
        scheduler.immediate_runs.truncate(earlier_runs);
    }

    /// Finishes the run that is due, or else the next one, successfully. Does not run the job's children.
    pub(crate) fn run(&self, name: &str) {
        self.lock().scheduler.run(name);
    }

    /// Acts like the flag `http_credentials` with the value `name:password`.
    pub(crate) fn require_login(&self, login: &str) {
        self.lock().authorization = Some(format!("Basic {}", BASE64_STANDARD.encode(login)));
    }

    /// Returns the job's name for each run that a write request made due at once, since the start of the server.
    pub(crate) fn immediate_runs(&self) -> Vec<String> {
        self.lock().scheduler.immediate_runs.clone()
    }

    fn lock(&self) -> MutexGuard<'_, Server> {
        self.server.lock().unwrap()
    }
}

struct Server {
    addr: SocketAddr,
    scheduler: Scheduler,
    authorization: Option<String>,
    write_requests: Vec<String>,
}

struct Request<'a> {
    method: &'a str,
    path: &'a str,
    authorization: Option<&'a str>,
    body: &'a [u8],
}

impl Server {
    /// Returns the body of the answer, which is empty for status 204.
    fn answer(&mut self, request: &Request<'_>) -> Result<String, Rejection> {
        let Request { method, path, .. } = *request;
        if method != "GET" {
            self.write_requests.push(format!("{method} {path}"));
        }
        // HttpModule of the library Chaos: the login protects every path.
        if self.authorization.is_some() && self.authorization.as_deref() != request.authorization {
            return Err((401, "invalid login"));
        }

        // ChronosRestModule: 3.0.0 moves the API, but not /ping.
        if path == "/ping" {
            return Ok("pong\n".to_owned());
        }
        let release = self.scheduler.release;
        let prefix = if release.0 < 3 { "/scheduler/" } else { "/v1/scheduler/" };
        let segments: Vec<&str> = path.strip_prefix(prefix).unwrap_or_default().split('/').collect();

        match (method, segments.as_slice()) {
            ("GET", ["jobs"]) => Ok(self.scheduler.list().to_string()),
            // LeaderResource, since 2.5.0.
            ("GET", ["leader"]) if release >= (2, 5, 0) => Ok(json!({ "leader": self.addr.to_string() }).to_string()),
            // JobManagementResource, 3.0: a single job is returned as stored.
            ("GET", ["job", name]) if release.0 >= 3 => {
                Ok(self.scheduler.find(name).ok_or((400, "unknown job"))?.to_string())
            }
            ("DELETE", ["job", name]) => self
                .scheduler
                .delete(&name.replace("%20", " ").replace("%23", "#"))
                .map(|()| String::new()),
            // Iso8601JobResource, DependentJobResource: PUT equals POST in 2.x, and does not exist in 3.0.
            ("POST" | "PUT", [endpoint @ ("iso8601" | "dependency")]) if method == "POST" || release.0 < 3 => {
                let job = serde_json::from_slice(request.body).map_err(|_| (500, "invalid JSON"))?;
                self.scheduler.save(&job, *endpoint == "dependency")?;
                Ok(String::new())
            }
            ("PUT", ["job", _]) => Err((501, "the fake has no manual runs")),
            (_, ["jobs" | "iso8601" | "dependency"] | ["job", _]) => Err((405, "invalid method")),
            _ => Err((404, "unknown path")),
        }
    }
}

fn serve(mut stream: &TcpStream, server: &Mutex<Server>) -> io::Result<()> {
    let mut reader = BufReader::new(stream);
    let mut head = String::new();
    while reader.read_line(&mut head)? > "\r\n".len() {}
    let header = |wanted: &str| {
        let mut headers = head.lines().filter_map(|line| line.split_once(':'));
        headers.find_map(|(name, value)| name.eq_ignore_ascii_case(wanted).then_some(value.trim()))
    };
    let mut words = head.split(' ');
    let (Some(method), Some(path)) = (words.next(), words.next()) else {
        return Ok(());
    };
    let mut body = vec![0; header("content-length").map_or(0, |length| length.parse().unwrap())];
    reader.read_exact(&mut body)?;

    let request = Request {
        method,
        path,
        authorization: header("authorization"),
        body: &body,
    };
    let (status, text) = match server.lock().unwrap().answer(&request) {
        Ok(text) => (if text.is_empty() { 204 } else { 200 }, text),
        Err((status, reason)) => (status, reason.to_owned()),
    };

    let length = text.len();
    let answer = format!("HTTP/1.1 {status} Fake\r\nContent-Length: {length}\r\nConnection: close\r\n\r\n{text}");
    stream.write_all(answer.as_bytes())
}
