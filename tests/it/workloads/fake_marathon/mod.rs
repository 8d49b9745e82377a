//! Fake Marathon on the loopback interface. It follows Marathon's source, not the client, and can simulate errors.
//!
//! Comments name the Scala class and the releases that a rule follows. A rule without a release holds from 0.7 to 1.11.
//! Each minor version behaves like a late patch release with default flags, except that GPUs and secrets are enabled.

mod app;
mod format;

use serde_json::{Value as Json, json};
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

/// Major and minor version of Marathon.
type Release = (u16, u16);

/// HTTP status and body.
type Response = (u16, Json);

/// Value of every `version` field. The fake keeps no history of an app.
const TIMESTAMP: &str = "2026-01-01T00:00:00Z";

/// Way in which the fake server responds to requests.
#[derive(Debug, Clone, Default)]
pub(crate) enum Behavior {
    /// Responds as Marathon does.
    #[default]
    Normal,
    /// Rejects all changes, because the deployment with this ID locks the app.
    Locked(&'static str),
    /// Rejects all changes as invalid.
    Invalid,
    /// Rejects all changes with this message.
    RejectsWith(String),
    /// Responds with status 503, as Marathon does when it has no leader.
    NoLeader,
    /// Accepts requests without responding.
    Hangs,
    /// Responds with data that is not HTTP.
    Garbage,
    /// Responds with HTML instead of JSON.
    InvalidJson,
    /// Sends a `Content-Length` that exceeds the client's size limit.
    Huge,
    /// Disconnects in the middle of the response.
    CutOff,
    /// Redirects to the leader at this URL.
    RedirectTo(String),
    /// Starts deployments that never finish.
    Stuck,
    /// Simulates a rollback: accepts a change, but overwrites the app's `cpus` when the deployment finishes.
    RollsBack,
}

struct Deployment {
    id: String,
    app: String,
    /// Number of status requests left until the deployment can end.
    polls_left: u32,
}

#[derive(Default)]
pub(crate) struct State {
    /// Apps by ID, as `GET` returns them. A test may insert partial JSON.
    pub(crate) apps: BTreeMap<String, Json>,
    /// Fixed responses by path, such as `/v2/pods`.
    pub(crate) responses: BTreeMap<&'static str, Json>,
    /// Images that cannot be pulled. A deployment of an app with such an image never ends.
    pub(crate) missing_images: Vec<String>,
    /// Ends each deployment that can end at once, instead of at the third status request.
    pub(crate) is_instant: bool,
    deployments: Vec<Deployment>,
    started: u32,
    pub(crate) behavior: Behavior,
    /// Method and path of each received request, such as `GET /v2/apps`.
    pub(crate) log: Vec<String>,
    pub(crate) authorization: Vec<String>,
    /// Version of the API. The default is 1.5.
    pub(crate) version: (u16, u16),
}

/// Fake Marathon server, which runs until the test process exits.
#[derive(Clone)]
pub(crate) struct FakeMarathon {
    pub(crate) addr: SocketAddr,
    state: Arc<Mutex<State>>,
}

impl FakeMarathon {
    pub(crate) fn start() -> Self {
        Self::start_at(SocketAddr::from(([127, 0, 0, 1], 0)))
    }

    /// Starts a server that simulates the given Marathon version.
    pub(crate) fn start_with_version(version: (u16, u16)) -> Self {
        let fake = Self::start();
        fake.state().version = version;
        fake
    }

    pub(crate) fn start_at(addr: SocketAddr) -> Self {
        let listener = TcpListener::bind(addr).unwrap();
        let fake = Self {
            addr: listener.local_addr().unwrap(),
            state: Arc::default(),
        };
        fake.state().version = (1, 5);
        let server = fake.clone();
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let server = server.clone();
                std::thread::spawn(move || server.handle_request(stream));
            }
        });
        fake
    }

    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    pub(crate) fn set_behavior(&self, behavior: Behavior) {
        self.state().behavior = behavior;
    }

    /// Clears the request log, and returns the logged requests whose method is not `GET`.
    pub(crate) fn take_write_requests(&self) -> Vec<String> {
        let log = std::mem::take(&mut self.state().log);
        log.into_iter().filter(|line| !line.starts_with("GET")).collect()
    }

    fn handle_request(&self, mut stream: TcpStream) {
        let mut reader = BufReader::new(stream.try_clone().unwrap());
        let mut line = String::new();
        if reader.read_line(&mut line).is_err() {
            return;
        }
        let mut words = line.split_whitespace();
        let (Some(method), Some(target)) = (words.next(), words.next()) else {
            return;
        };
        let mut length = 0;
        loop {
            let mut header = String::new();
            if reader.read_line(&mut header).is_err() || header.trim().is_empty() {
                break;
            }
            if let Some(value) = header.to_ascii_lowercase().strip_prefix("content-length:") {
                length = value.trim().parse().unwrap();
            }
            if let Some(value) = header.strip_prefix("Authorization: ") {
                self.state().authorization.push(value.trim().to_owned());
            }
        }
        let mut body = vec![0; length];
        if reader.read_exact(&mut body).is_err() {
            return;
        }
        let body: Json = serde_json::from_slice(&body).unwrap_or_default();
        self.state().log.push(format!("{method} {target}"));
        let behavior = self.state().behavior.clone();
        let raw = match behavior {
            Behavior::Hangs => {
                std::thread::sleep(Duration::from_secs(60));
                return;
            }
            Behavior::Garbage => "SSH-2.0-OpenSSH_9.2\r\n".to_owned(),
            Behavior::InvalidJson => "HTTP/1.1 200 OK\r\nContent-Length: 14\r\n\r\n<html>\x1b[2J</x>".to_owned(),
            Behavior::Huge => "HTTP/1.1 200 OK\r\nContent-Length: 99999999999\r\n\r\n".to_owned(),
            Behavior::CutOff => "HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\n{\"app\":".to_owned(),
            Behavior::RedirectTo(leader) => {
                format!("HTTP/1.1 307 Temporary Redirect\r\nLocation: {leader}{target}\r\nContent-Length: 0\r\n\r\n")
            }
            _ => {
                let (status, body) = self.state().respond(method, target, &body);
                let body = body.to_string();
                // Use chunked encoding, like the real Marathon.
                let (first, rest) = body.split_at(body.find(':').unwrap_or_default());
                let mut chunks = String::new();
                for chunk in [first, rest].into_iter().filter(|chunk| !chunk.is_empty()) {
                    write!(chunks, "{:x}\r\n{chunk}\r\n", chunk.len()).unwrap();
                }
                format!("HTTP/1.1 {status} X\r\nTransfer-Encoding: chunked\r\n\r\n{chunks}0\r\n\r\n")
            }
        };
        // Ignore write errors: the client may have disconnected.
        let _disconnected = stream.write_all(raw.as_bytes());
    }
}

impl State {
    fn respond(&mut self, method: &str, target: &str, body: &Json) -> Response {
        match &self.behavior {
            Behavior::NoLeader => return message(503, "Could not determine the current leader"),
            _ if method == "GET" => return self.get(target),
            Behavior::Locked(id) => return locked(&[json!({ "id": id })]),
            Behavior::RejectsWith(text) => return message(422, text),
            Behavior::Invalid => return invalid(422, "/container/docker", "must not be empty"),
            _ => {}
        }

        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let has_option = |option| query.split('&').any(|given| given == option);
        // `AppsResource`: releases before 1.4 ignore `partialUpdate`, and only `DELETE` is forced by default.
        let is_partial = self.version < (1, 4) || !has_option("partialUpdate=false");
        let is_forced = has_option("force=true") || method == "DELETE" && !has_option("force=false");
        let result = match (method, path.strip_prefix("/v2/apps")) {
            ("POST", Some("")) => self.post(body, is_forced),
            ("PUT", Some(id)) if !id.is_empty() => self.put(id, body, is_partial, is_forced),
            ("DELETE", Some(id)) if self.apps.contains_key(id) => self.deploy(id, None, is_forced),
            ("DELETE", Some(id)) => Err(unknown_app(id)),
            (_, Some(_)) => Err(message(405, "Method not allowed")),
            (_, None) => Err(message(404, &format!("there is no {path}"))),
        };
        self.end_deployments();
        result.unwrap_or_else(|refusal| refusal)
    }

    fn get(&mut self, target: &str) -> Response {
        if let Some(response) = self.responses.get(target) {
            return (200, response.clone());
        }
        let (major, minor) = self.version;
        match target.split_once('?').map_or(target, |(path, _)| path) {
            "/v2/info" => (
                200,
                json!({ "name": "marathon", "version": format!("{major}.{minor}.2") }),
            ),
            "/v2/deployments" => (200, self.poll_deployments()),
            "/v2/apps" => (200, json!({ "apps": self.apps.values().collect::<Vec<_>>() })),
            path => {
                let Some(id) = path.strip_prefix("/v2/apps") else {
                    return message(404, &format!("there is no {path}"));
                };
                let Some(mut app) = self.apps.get(id).cloned() else {
                    return unknown_app(id);
                };
                app["deployments"] = self.deployments_of(id).into();
                (200, json!({ "app": app }))
            }
        }
    }

    /// Follows `AppsResource.create`. Release 0.7 overwrites an existing app, and does not name the deployment.
    fn post(&mut self, body: &Json, is_forced: bool) -> Result<Response, Response> {
        let id = body["id"].as_str().ok_or_else(|| invalid(400, "/id", "missing ID"))?;
        let id = format::resolve_id("/", id);
        let app = app::create(&id, body, self.version)?;
        if self.version >= (0, 8) && self.apps.contains_key(&id) {
            return Err(message(409, &format!("An app with id [{id}] already exists.")));
        }

        // The response shows the app before service ports are assigned.
        let mut response = format::write(app.clone(), self.version);
        self.deploy(&id, Some(app), is_forced)?;
        if self.version >= (0, 8) {
            response["deployments"] = self.deployments_of(&id).into();
        }
        Ok((201, response))
    }

    /// Follows `AppsResource.replace`, which also creates a missing app.
    fn put(&mut self, id: &str, body: &Json, is_partial: bool, is_forced: bool) -> Result<Response, Response> {
        let current = self.load(id);
        let status = if current.is_some() { 200 } else { 201 };
        let app = match current {
            Some(current) if is_partial => app::update(id, &current, body, self.version)?,
            _ => app::replace(id, body, self.version)?,
        };
        let (_, response) = self.deploy(id, Some(app), is_forced)?;
        Ok((status, response))
    }

    fn load(&self, id: &str) -> Option<Json> {
        self.apps.get(id).map(|stored| app::load(stored, self.version))
    }

    /// Stores or removes an app, and starts a deployment. As in `GroupManager`, validation comes before the lock.
    fn deploy(&mut self, id: &str, mut app: Option<Json>, is_forced: bool) -> Result<Response, Response> {
        let current = self.load(id);
        if let Some(app) = &mut app {
            let others = self.apps.keys().filter(|other| *other != id);
            let others: Vec<Json> = others.filter_map(|other| self.load(other)).collect();
            app::assign_service_ports(app, current.as_ref(), &others, self.version)?;
            if let Some(current) = &current {
                app::validate_change(current, app, self.version)?;
            }
        }

        // `DeploymentPlan`: a plan that changes nothing affects no app, so it meets no lock and cancels nothing.
        let [current, app] = [current, app].map(|app| app.map(|app| format::write(app, self.version)));
        let deployment = format!("d-{}", self.started + 1);
        let response = json!({ "version": TIMESTAMP, "deploymentId": deployment });
        if current == app {
            self.started += 1;
            return Ok((200, response));
        }

        // `DeploymentManager`: `force` cancels the deployments that hold the lock, without a rollback.
        let conflicts = self.deployments_of(id);
        if !is_forced && !conflicts.is_empty() {
            return Err(locked(&conflicts));
        }
        self.deployments.retain(|deployment| deployment.app != id);
        self.deployments.push(Deployment {
            id: deployment,
            app: id.to_owned(),
            polls_left: 3,
        });
        self.started += 1;

        let previous = self.apps.remove(id).unwrap_or_default();
        if let Some(mut app) = app {
            app["tasksRunning"] = previous["tasksRunning"].as_u64().unwrap_or_default().into();
            self.apps.insert(id.to_owned(), app);
        }
        Ok((200, response))
    }

    fn deployments_of(&self, app: &str) -> Vec<Json> {
        let deployments = self.deployments.iter().filter(|deployment| deployment.app == app);
        deployments.map(|deployment| json!({ "id": deployment.id })).collect()
    }

    fn poll_deployments(&mut self) -> Json {
        if !matches!(self.behavior, Behavior::Stuck) {
            for deployment in &mut self.deployments {
                deployment.polls_left = deployment.polls_left.saturating_sub(1);
            }
        }
        self.end_deployments();

        let running = self.deployments.iter().map(|Deployment { id, app, .. }| {
            json!({ "id": id, "affectedApps": [app], "currentStep": 1, "totalSteps": 2, "currentActions": [] })
        });
        running.collect()
    }

    fn end_deployments(&mut self) {
        for deployment in std::mem::take(&mut self.deployments) {
            let is_due = self.is_instant || deployment.polls_left == 0;
            if !is_due || self.is_stuck(&deployment.app) {
                self.deployments.push(deployment);
            } else if let Some(app) = self.apps.get_mut(&deployment.app) {
                app["tasksRunning"] = app["instances"].clone();
                if matches!(self.behavior, Behavior::RollsBack) {
                    app["cpus"] = json!(42);
                }
            }
        }
    }

    /// Returns whether the app's tasks cannot become healthy. A deployment has no timeout.
    fn is_stuck(&self, id: &str) -> bool {
        let cannot_start = self
            .apps
            .get(id)
            .filter(|app| app["instances"] != 0)
            .is_some_and(|app| {
                let image = &app["container"]["docker"]["image"];
                self.missing_images.iter().any(|missing| image == missing)
                    || format::items(&app["healthChecks"]).iter().any(app::lacks_port)
            });
        cannot_start || matches!(self.behavior, Behavior::Stuck)
    }
}

fn message(status: u16, text: &str) -> Response {
    (status, json!({ "message": text }))
}

fn unknown_app(id: &str) -> Response {
    message(404, &format!("App '{id}' does not exist"))
}

fn locked(deployments: &[Json]) -> Response {
    let text = "App is locked by one or more deployments. Override with the option '?force=true'.";
    (409, json!({ "message": text, "deployments": deployments }))
}

fn invalid(status: u16, path: &str, error: &str) -> Response {
    let details = json!([{ "path": path, "errors": [error] }]);
    (status, json!({ "message": "Object is not valid", "details": details }))
}
