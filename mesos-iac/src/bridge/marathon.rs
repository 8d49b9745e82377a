//! Fetches the apps and their tasks from Marathon's HTTP API.

use super::BridgeError;
use super::apps::AppsResponse;
use super::config::BridgeConfig;
use super::fitness::Verdicts;
use super::labels::HostNames;
use super::options::Options;
use super::tasks::{Tasks, parse_tasks};
use crate::words::{AbsPath, SecretText};
use mesos_iac_core::__private::CollectTree as _;
use mesos_iac_core::internal::http::{Deadline, Request, Response, open_stream, send};
use mesos_iac_core::internal::visible;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

/// Total time limit for the queries to one Marathon server.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Maximum size of a response in bytes. Ten thousand tasks take about ten megabytes.
const MAX_RESPONSE_BYTES: u64 = 64 * 1024 * 1024;

/// The events that can change the served tasks. Early releases ignore the query, and send all events.
const EVENTS: &str = "/v2/events?plan-format=light&event_type=status_update_event&event_type=health_status_changed_event\
    &event_type=api_post_event&event_type=app_terminated_event&event_type=deployment_success&event_type=deployment_failed";

/// Tasks and host names from the response of one Marathon server.
pub(super) struct QueryResult {
    pub(super) marathon: SocketAddr,
    pub(super) tasks: Tasks,
    pub(super) names: HostNames,
    pub(super) verdicts: Verdicts,
    pub(super) suspended_apps: Vec<String>,
}

/// Credentials for a Marathon server, read from a credentials file.
#[derive(Debug)]
struct Login {
    file: AbsPath,
    /// Content of the file: name and password, separated by a colon.
    name_and_password: SecretText,
}

/// Queries the Marathon servers in order, and returns the tasks and host names from the first valid response.
///
/// # Errors
/// [`BridgeError::Credentials`] if a credentials file can't be used, [`BridgeError::NoAnswer`] if no Marathon
/// server returns its tasks.
pub(super) fn query_until_valid_response(
    config: &BridgeConfig,
    options: &Options,
    fit_before: &BTreeSet<String>,
) -> Result<QueryResult, BridgeError> {
    let logins = read_logins(config)?;
    let mut reasons = Vec::new();
    for &marathon in &config.marathons {
        match query_marathon(marathon, config, options, logins.get(&marathon), fit_before) {
            Ok(result) => return Ok(result),
            Err(reason) => reasons.push(format!("{marathon}: {}", visible(&reason))),
        }
    }
    Err(BridgeError::NoAnswer { why: reasons })
}

/// Subscribes to the events of a Marathon server. A server that does not lead may refuse.
pub(super) fn open_events(address: SocketAddr, config: &BridgeConfig) -> Result<TcpStream, String> {
    let logins = read_logins(config).map_err(|error| error.to_string())?;
    let request = Request {
        address,
        host: &address.to_string(),
        method: "GET",
        target: EVENTS,
        accept: "text/event-stream",
        credentials: logins.get(&address).map(|login| &login.name_and_password),
        body: None,
        max_body: 0,
    };
    open_stream(&request, &Deadline::after(TIMEOUT))
}

fn query_marathon(
    address: SocketAddr,
    config: &BridgeConfig,
    options: &Options,
    login: Option<&Login>,
    fit_before: &BTreeSet<String>,
) -> Result<QueryResult, String> {
    let deadline = Deadline::after(TIMEOUT);
    let get = |path: &str, accept: &str| -> Result<String, String> {
        let request = Request {
            address,
            host: &address.to_string(),
            method: "GET",
            target: path,
            accept,
            credentials: login.map(|login| &login.name_and_password),
            body: None,
            max_body: MAX_RESPONSE_BYTES,
        };
        match send(&request, &deadline)? {
            Response { status: 200, body, .. } => {
                String::from_utf8(body).map_err(|_| format!("invalid response to {path}: expected UTF-8"))
            }
            Response { status, .. } => Err(format!("{path} returned status {status}{}", login_hint(status, login))),
        }
    };
    let get_apps = |path| {
        let json = get(path, "application/json")?;
        AppsResponse::parse(&json).map_err(|error| format!("invalid response to /v2/apps: {error}"))
    };
    let mut apps = get_apps("/v2/apps?embed=apps.tasks")?;
    if apps.checks_readiness() {
        // Only releases with readiness checks know this value.
        apps = get_apps("/v2/apps?embed=apps.tasks&embed=apps.readiness")?;
    }
    if apps.is_empty() {
        // Accept an empty list of apps only if Marathon has a leader. Without a leader, Marathon may not have loaded
        // its apps yet.
        get("/v2/leader", "application/json")
            .map_err(|error| format!("Marathon returned no apps and has no leader: {error}"))?;
    }
    let verdicts = apps.remove_unfit_tasks(fit_before);
    let mut tasks = match apps.running_tasks() {
        Some(tasks) => tasks,
        // Early versions of Marathon cannot embed tasks in the list of apps, so fall back to the plain-text task list.
        // Marathon 1.10 removed the plain-text list.
        None => parse_tasks(&get("/v2/tasks", "text/plain")?),
    };
    if tasks.lines == 0 && !tasks.skipped.is_empty() {
        return Err("invalid response: expected a list of tasks".to_owned());
    }
    apps.remove_unserved_ports(&mut tasks, options);
    let (names, skipped) = apps.host_names_for_routing(&config.routing);
    tasks.skipped.extend(skipped);
    Ok(QueryResult {
        marathon: address,
        tasks,
        names,
        verdicts,
        suspended_apps: apps.suspended(),
    })
}

/// Returns a hint on how to fix the credentials if `status` is 401 or 403. Returns an empty string for any other
/// status.
fn login_hint(status: u16, login: Option<&Login>) -> String {
    match (status, login) {
        (401 | 403, None) => {
            ": it requires a name and a password; set `.credentials(…)` of the role `Marathon`, or of \
                              `HaProxy` for an address in `.marathons(…)`"
                .to_owned()
        }
        (401, Some(login)) => format!(
            ": it rejects the name and password in {}; correct `.credentials(…)` in the definition and apply it",
            login.file
        ),
        (403, Some(login)) => format!(
            ": the user in {} has no permission; grant it the right to view all apps, or set another user with \
             `.credentials(…)` in the definition",
            login.file
        ),
        _ => String::new(),
    }
}

/// Reads the credentials file of each Marathon server listed in `config.credentials`.
fn read_logins(config: &BridgeConfig) -> Result<BTreeMap<SocketAddr, Login>, BridgeError> {
    let read = |(address, file): (&SocketAddr, &AbsPath)| {
        let invalid = |reason: String| BridgeError::Credentials {
            path: file.as_path().to_owned(),
            why: reason,
        };
        let bytes = std::fs::read(file.as_path())
            .map_err(|error| invalid(format!("{error}; apply the definition to write the file again")))?;
        let login = Login {
            file: file.clone(),
            name_and_password: parse_login(&bytes).map_err(|reason| invalid(reason.to_owned()))?,
        };
        Ok((*address, login))
    };
    config.credentials.iter().map(read).collect_tree()
}

/// Parses the content of a credentials file. Error messages do not repeat the content, because it is secret.
fn parse_login(bytes: &[u8]) -> Result<SecretText, &'static str> {
    // Ignore the newline that editors add at the end of a file.
    let text = bytes.strip_suffix(b"\n").unwrap_or(bytes);
    if text.iter().any(u8::is_ascii_control) {
        return Err(
            "it contains a line end or another control character; correct the secret in `.credentials(…)` and apply the \
             definition",
        );
    }
    match text.iter().position(|byte| *byte == b':') {
        Some(1..) => Ok(SecretText::new(text.to_vec())),
        _ => Err(
            "expected a name and a password, separated by a colon; correct the secret in `.credentials(…)` and apply the \
             definition",
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn validates_credentials_without_leaking_them() {
        for (file, expected) in [
            ("anna:hunter2", "anna:hunter2"),
            ("anna:hun:ter 2\n", "anna:hun:ter 2"),
            ("änne:", "änne:"),
        ] {
            assert_eq!(parse_login(file.as_bytes()).unwrap().expose(), expected.as_bytes());
        }
        for (file, expected) in [
            ("", "expected a name and a password"),
            ("hunter2", "expected a name and a password"),
            (":hunter2", "expected a name and a password"),
            ("anna:hunter2\n\n", "control character"),
            ("anna:hunter2\r\n", "control character"),
            ("anna:\0hunter2", "control character"),
        ] {
            let error = parse_login(file.as_bytes()).unwrap_err();
            assert!(
                error.contains(expected) && !error.contains("hunter2"),
                "{file:?}: {error}"
            );
        }
    }
}
