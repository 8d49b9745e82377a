//! Simulates the part of Marathon's API that lists apps and tasks.

use serde_json::{Value as Json, json};
use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;

/// Settings that determine how the simulated Marathon server responds.
#[derive(Debug, Clone, Default)]
pub(crate) struct ResponseSettings {
    /// Task list in the text format of `GET /v2/tasks`. With `None`, the server responds with status 503, as Marathon
    /// does when it has no leader.
    pub(crate) tasks: Option<String>,
    /// JSON body of the response to `GET /v2/apps`, without tasks. The body also selects which Marathon version is
    /// simulated. If it contains `"version":"0.7"`, the server lists tasks only as plain text. Otherwise the server
    /// rejects requests for plain text, as Marathon 1.10 and later do.
    pub(crate) apps: String,
    /// Leader address that `GET /v2/leader` returns. With `None`, the server answers 404.
    pub(crate) leader: Option<String>,
    /// Required `Authorization` header. A missing header results in 401, and a wrong one in 403.
    pub(crate) authorization: Option<String>,
}

/// Serves HTTP requests on background threads until the program ends.
pub(crate) fn serve(listener: TcpListener, answers: impl Fn() -> ResponseSettings + Send + Sync + 'static) {
    let answers = Arc::new(answers);
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let answers = Arc::clone(&answers);
            // Ignore errors: the client may have disconnected.
            std::thread::spawn(move || answer_request(&stream, &answers()).ok());
        }
    });
}

fn answer_request(mut stream: &TcpStream, answers: &ResponseSettings) -> std::io::Result<()> {
    let mut lines = BufReader::new(stream).lines();
    let request = lines.next().transpose()?.unwrap_or_default();
    let path = request.split(' ').nth(1).unwrap_or_default().to_owned();
    let (mut wants_text, mut authorization) = (false, None);
    for line in lines {
        let line = line?;
        if line.is_empty() {
            break;
        }
        wants_text |= line.eq_ignore_ascii_case("accept: text/plain");
        if let Some(value) = line.strip_prefix("Authorization: ") {
            authorization = Some(value.to_owned());
        }
    }
    let unavailable = (503, "text/plain", "Could not determine the current leader\n".to_owned());
    let json = "application/json";
    let refused = r#"{"message":"Invalid username or password."}"#.to_owned();
    let (status, kind, body) = match (path.as_str(), &answers.tasks) {
        _ if answers.authorization.is_some() && authorization.is_none() => (401, json, refused),
        _ if answers.authorization.is_some() && authorization != answers.authorization => (403, json, refused),
        ("/v2/leader", _) => match &answers.leader {
            Some(leader) => (200, json, format!(r#"{{"leader":"{leader}"}}"#)),
            None => (404, json, r#"{"message":"There is no leader"}"#.to_owned()),
        },
        (_, None) => unavailable,
        ("/v2/tasks", Some(_)) if wants_text && !is_marathon_0_7(&answers.apps) => (406, "text/plain", String::new()),
        ("/v2/tasks", Some(tasks)) => (200, "text/plain", tasks.clone()),
        ("/v2/apps?embed=apps.tasks", Some(tasks)) if !is_marathon_0_7(&answers.apps) => {
            (200, json, embed_tasks_in_apps(&answers.apps, tasks))
        }
        ("/v2/apps" | "/v2/apps?embed=apps.tasks", _) => (200, json, answers.apps.clone()),
        _ => (404, json, r#"{"message":"no such thing"}"#.to_owned()),
    };
    let head = format!(
        "HTTP/1.1 {status} x\r\nContent-Type: {kind}\r\nContent-Length: {}\r\nServer: Jetty(8.1.11.v20130520)\r\n\r\n",
        body.len()
    );
    stream.write_all(format!("{head}{body}").as_bytes())
}

fn is_marathon_0_7(apps: &str) -> bool {
    apps.contains(r#""version":"0.7""#)
}

/// An app's service port, paired with the host and port of each task that serves it.
type Service<'a> = (u16, Vec<(&'a str, u16)>);

/// Builds a JSON response in which each app contains its tasks. If `tasks` is not a valid task list, returns `tasks`
/// unchanged.
fn embed_tasks_in_apps(apps: &str, tasks: &str) -> String {
    let mut services: BTreeMap<String, Vec<Service<'_>>> = BTreeMap::new();
    for line in tasks.lines() {
        let mut fields = line.split('\t').map(str::trim);
        let (Some(app), Some(Ok(port))) = (fields.next(), fields.next().map(str::parse)) else {
            return tasks.to_owned();
        };
        let servers = fields.filter_map(|server| {
            let (host, port) = server.rsplit_once(':')?;
            Some((host, port.parse().ok()?))
        });
        // Recover the app ID from its name in the task list. That name has `_` for each `/` of the ID, and the two
        // characters `\n` for each line break.
        let id = format!("/{}", app.replace('_', "/").replace("\\n", "\n"));
        services.entry(id).or_default().push((port, servers.collect()));
    }
    let mut body: Json = serde_json::from_str(apps).unwrap_or_default();
    let Some(apps) = body["apps"].as_array_mut() else {
        return apps.to_owned();
    };
    for id in services.keys() {
        if !apps.iter().any(|app| app["id"] == id.as_str()) {
            apps.push(json!({ "id": id }));
        }
    }
    for app in apps {
        let ports = services
            .remove(app["id"].as_str().unwrap_or_default())
            .unwrap_or_default();
        let count = ports.iter().map(|(_, servers)| servers.len()).max().unwrap_or_default();
        let tasks = (0..count).map(|task| {
            let servers: Vec<_> = ports.iter().filter_map(|(_, servers)| servers.get(task)).collect();
            let numbers: Vec<u16> = servers.iter().map(|(_, port)| *port).collect();
            json!({ "host": servers[0].0, "ports": numbers, "state": "TASK_RUNNING" })
        });
        app["tasks"] = tasks.collect();
        let ports = ports.iter().map(|(port, _)| json!({ "port": port, "protocol": "tcp" }));
        app["portDefinitions"] = ports.collect();
    }
    body.to_string()
}
