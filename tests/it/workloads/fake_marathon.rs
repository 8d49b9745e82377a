//! Fake Marathon on the loopback interface. It implements the documented API for apps and deployments, and can simulate
//! errors.

use serde_json::{Value as Json, json};
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

/// Way in which the fake server responds to requests.
#[derive(Debug, Clone, Default)]
pub(crate) enum Behavior {
    /// Responds as Marathon's API documentation describes.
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

#[derive(Default)]
pub(crate) struct State {
    pub(crate) apps: BTreeMap<String, Json>,
    /// Fixed responses by path, such as `/v2/pods`.
    pub(crate) responses: BTreeMap<&'static str, Json>,
    /// Running deployments, as tuples of deployment ID, app ID and number of status requests left until the deployment
    /// finishes.
    deployments: Vec<(String, String, u32)>,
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
                let (status, body) = self.json_response(&behavior, method, target, body);
                let body = body.to_string();
                // Use chunked encoding, like the real Marathon.
                let (first, rest) = body.split_at(body.len() / 2);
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

    fn json_response(&self, behavior: &Behavior, method: &str, target: &str, body: Json) -> (u16, Json) {
        let mut state = self.state();
        if matches!(behavior, Behavior::NoLeader) {
            return (503, json!({ "message": "Could not determine the current leader" }));
        }
        if target == "/v2/deployments" {
            let is_stuck = matches!(behavior, Behavior::Stuck);
            for deployment in &mut state.deployments {
                deployment.2 = if is_stuck {
                    deployment.2
                } else {
                    deployment.2.saturating_sub(1)
                };
            }
            let ended: Vec<String> = state
                .deployments
                .iter()
                .filter(|d| d.2 == 0)
                .map(|d| d.1.clone())
                .collect();
            state.deployments.retain(|deployment| deployment.2 > 0);
            for id in ended {
                if let Some(app) = state.apps.get_mut(&id) {
                    app["tasksRunning"] = app["instances"].clone();
                    if matches!(behavior, Behavior::RollsBack) {
                        app["cpus"] = json!(42);
                    }
                }
            }
            let open = state.deployments.iter().map(|(id, app, _)| {
                json!({ "id": id, "affectedApps": [app], "currentStep": 1, "totalSteps": 2, "currentActions": [] })
            });
            return (200, open.collect());
        }
        if target == "/v2/apps" && method == "GET" {
            let apps: Vec<Json> = state.apps.values().cloned().collect();
            return (200, json!({ "apps": apps }));
        }
        if let Some(response) = state.responses.get(target) {
            return (200, response.clone());
        }
        if target == "/v2/info" {
            let (major, minor) = state.version;
            return (
                200,
                json!({ "name": "marathon", "version": format!("{major}.{minor}.2") }),
            );
        }
        if method != "GET" {
            match behavior {
                Behavior::Locked(id) => {
                    let message = "App is locked by one or more deployments. Override with the option '?force=true'.";
                    return (409, json!({ "message": message, "deployments": [{ "id": id }] }));
                }
                Behavior::RejectsWith(message) => return (422, json!({ "message": message })),
                Behavior::Invalid => {
                    let details = json!([{ "path": "/container/docker", "errors": ["must not be empty"] }]);
                    return (422, json!({ "message": "Object is not valid", "details": details }));
                }
                _ => {}
            }
        }
        let (target, query) = target.split_once('?').unwrap_or((target, ""));
        let version = state.version;
        // All remaining requests must name an app, either in the path or in the body. Answer 404 to any other request,
        // because this fake server does not implement it.
        let id = match (target.strip_prefix("/v2/apps"), body["id"].as_str()) {
            (Some(""), Some(id)) => id.to_owned(),
            (Some(id), _) if !id.is_empty() => id.to_owned(),
            _ => return (404, json!({ "message": format!("there is no {target}") })),
        };
        let exists = state.apps.contains_key(&id);
        match method {
            "GET" => match state.apps.get(&id).cloned() {
                Some(mut app) => {
                    let app_deployments = state.deployments.iter().filter(|deployment| deployment.1 == id);
                    app["deployments"] = app_deployments
                        .map(|deployment| json!({ "id": deployment.0 }))
                        .collect();
                    (200, json!({ "app": app }))
                }
                None => (404, json!({ "message": format!("App '{id}' does not exist") })),
            },
            "POST" if exists => (
                409,
                json!({ "message": format!("An app with id [{id}] already exists.") }),
            ),
            "POST" | "PUT" => {
                // Since Marathon 1.4, `partialUpdate=false` replaces the whole app. In any other update, fields that
                // are missing or null in the request keep their values.
                let is_replaced = version >= (1, 4) && query == "partialUpdate=false";
                let known = state.apps.get(&id).filter(|_| !is_replaced).cloned();
                let mut app = known.unwrap_or_else(|| default_app(version));
                if let Some(running) = state.apps.get(&id).map(|app| app["tasksRunning"].clone()) {
                    app["tasksRunning"] = running;
                }
                let mut errors = validate_body(&body, version);
                merge(&mut app, body);
                add_defaults(&mut app, version);
                let has = |name: &str| {
                    app[name]
                        .as_array()
                        .map_or(!app[name].is_null(), |items| !items.is_empty())
                };
                if has("cmd") && has("args") || !has("cmd") && !has("args") && !has("container") {
                    errors.push("AppDefinition must either contain one of 'cmd' or 'args', and/or a 'container'.");
                }
                if !errors.is_empty() {
                    let details = json!([{ "path": "/", "errors": errors }]);
                    return (422, json!({ "message": "Object is not valid", "details": details }));
                }
                let deployment = state.start_deployment(&id);
                state.apps.insert(id, app.clone());
                if method == "POST" {
                    app["deployments"] = json!([{ "id": deployment }]);
                    return (201, app);
                }
                let answer = json!({ "version": "2026-01-02T00:00:00Z", "deploymentId": deployment });
                (200, answer)
            }
            "DELETE" if exists => {
                state.apps.remove(&id);
                let deployment = state.start_deployment(&id);
                (
                    200,
                    json!({ "version": "2026-01-02T00:00:00Z", "deploymentId": deployment }),
                )
            }
            "DELETE" => (404, json!({ "message": format!("App '{id}' does not exist") })),
            _ => (405, json!({ "message": "Method not allowed" })),
        }
    }
}

impl State {
    fn start_deployment(&mut self, app: &str) -> String {
        self.started += 1;
        let id = format!("d-{}", self.started);
        self.deployments.push((id.clone(), app.to_owned(), 3));
        id
    }
}

/// Returns an app in which every field has Marathon's default value.
fn default_app(version: (u16, u16)) -> Json {
    let mut app = json!({
        "cmd": null, "args": null, "user": null, "container": null, "ipAddress": null, "env": {}, "labels": {}, "constraints": [],
        "instances": 1, "cpus": 1, "mem": 128, "disk": 0, "backoffSeconds": 1, "backoffFactor": 1.15, "executor": "",
        "maxLaunchDelaySeconds": 300, "requirePorts": false, "tasksRunning": 0, "version": "2026-01-01T00:00:00Z",
        "upgradeStrategy": { "minimumHealthCapacity": 1, "maximumOverCapacity": 1 }, "acceptedResourceRoles": [],
        "dependencies": [], "healthChecks": [], "storeUrls": [], "uris": [],
    });
    if version >= (1, 4) {
        merge(
            &mut app,
            json!({ "args": [], "gpus": 0, "killSelection": "YOUNGEST_FIRST", "fetch": [], "readinessChecks": [] }),
        );
    }
    app
}

/// Fills in Marathon's defaults for the nested fields of an app.
fn add_defaults(app: &mut Json, version: (u16, u16)) {
    let has_networks = version >= (1, 5);
    if has_networks && app["networks"].is_null() {
        app["networks"] = json!([{ "mode": "host" }]);
    }
    let docker = app["container"]["docker"].clone();
    let is_on_host = match has_networks {
        true => app["networks"][0]["mode"] == "host",
        false => !matches!(docker["network"].as_str(), Some("BRIDGE" | "USER")),
    };
    if docker.is_object() && version >= (0, 11) {
        let mut with_defaults = json!({ "privileged": false, "forcePullImage": false, "parameters": [] });
        merge(&mut with_defaults, docker);
        app["container"]["docker"] = with_defaults;
    }
    let mappings = match has_networks {
        true => app.pointer_mut("/container/portMappings"),
        false => app.pointer_mut("/container/docker/portMappings"),
    };
    for mapping in mappings.and_then(Json::as_array_mut).into_iter().flatten() {
        if mapping["servicePort"].is_null() {
            mapping["servicePort"] = json!(10_001);
        }
    }
    if has_networks && !is_on_host {
        app["portDefinitions"] = Json::Null;
    } else if app["portDefinitions"].is_null() {
        app["portDefinitions"] = json!([{ "port": 10000, "protocol": "tcp", "name": "default" }]);
    }
    if !has_networks {
        let ports = app["portDefinitions"].as_array().into_iter().flatten();
        app["ports"] = ports.map(|port| port["port"].clone()).collect();
    }
    if has_networks && !is_on_host {
        app["requirePorts"] = json!(false);
    }
    // Marathon stores health checks as a set: it drops duplicates and changes the order.
    if let Some(checks) = app["healthChecks"].as_array_mut() {
        let mut seen = Vec::new();
        checks.reverse();
        checks.retain(|check| {
            !seen.contains(check) && {
                seen.push(check.clone());
                true
            }
        });
    }
    for check in app["healthChecks"].as_array_mut().into_iter().flatten() {
        let mut with_defaults =
            json!({ "gracePeriodSeconds": 300, "intervalSeconds": 60, "portIndex": 0, "ignoreHttp1xx": false });
        merge(&mut with_defaults, check.take());
        *check = with_defaults;
    }
}

/// Validates a request body as this version of Marathon would, and returns the error messages.
fn validate_body(body: &Json, version: (u16, u16)) -> Vec<&'static str> {
    let has = |name: &str| body[name].as_array().is_some_and(|items| !items.is_empty());
    let mut errors = Vec::new();
    if ["tasksRunning", "version", "deployments"]
        .iter()
        .any(|name| body.get(name).is_some())
    {
        errors.push("read-only fields are not allowed");
    }
    if has("uris") && has("fetch") || has("ports") && has("portDefinitions") {
        errors.push("must not set a field and its replacement");
    }
    let is_on_host = body["networks"][0]["mode"] == "host";
    if version >= (1, 5) && is_on_host && !body["container"]["portMappings"].is_null() {
        errors.push("portMappings are not allowed with host-networking");
    }
    if version >= (1, 5) && !is_on_host && has("networks") && has("portDefinitions") {
        errors.push("portDefinitions are only allowed with host-networking");
    }
    if version < (1, 5) && body.get("networks").is_some() || version < (1, 1) && body.get("readinessChecks").is_some() {
        errors.push("a field is unknown in this version");
    }
    errors
}

/// Copies the fields of `update` into `app`. As in Marathon, a null in the update leaves an existing field unchanged.
fn merge(app: &mut Json, update: Json) {
    if let Json::Object(fields) = update {
        for (name, value) in fields {
            if !value.is_null() || app.get(&name).is_none() {
                app[name] = value;
            }
        }
    }
}
