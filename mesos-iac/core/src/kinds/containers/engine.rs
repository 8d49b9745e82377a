//! A client for the HTTP API of Docker on a Unix socket. Podman serves the same API.

use crate::kinds::prelude::*;
use crate::model::{SocketAddress, SocketRequest};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;
use std::time::Duration;

/// Time limit for a read-only API request.
const QUERY_TIMEOUT: Duration = Duration::from_secs(60);

/// Time limit of an API request that makes a change. Such a request may download an image or wait for a container to
/// stop.
pub(super) const CHANGE_TIMEOUT: Duration = Duration::from_secs(3600);

/// Default grace period, in seconds, between the request to stop a container and `SIGKILL`.
const DEFAULT_STOP_SECONDS: i64 = 10;

/// A container engine (Docker or Podman) and the socket of its API.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(in crate::kinds) struct Engine {
    pub(super) is_podman: bool,
    pub(in crate::kinds) socket: Option<AbsPath>,
}

/// A request to the API of the engine.
pub(in crate::kinds) struct Request<'a> {
    /// HTTP method and path, such as `POST /volumes/create`.
    pub(in crate::kinds) line: String,
    pub(in crate::kinds) body: Option<&'a Value>,
    /// Encoded registry credentials, sent in the header `X-Registry-Auth`.
    pub(in crate::kinds) login: Option<&'a str>,
}

impl Request<'_> {
    pub(in crate::kinds) const fn new(line: String) -> Self {
        Self {
            line,
            body: None,
            login: None,
        }
    }
}

impl Engine {
    pub(super) const fn program(&self) -> &'static str {
        if self.is_podman { "podman" } else { "docker" }
    }

    pub(in crate::kinds) fn socket(&self) -> &str {
        match &self.socket {
            Some(path) => path.as_str(),
            None if self.is_podman => "/run/podman/podman.sock",
            None => "/run/docker.sock",
        }
    }

    /// Returns the resource key for a container, image, network or volume. The key identifies the engine too, because
    /// Docker and Podman, for example, can each have a container with the same name.
    pub(super) fn resource_key(&self, name: &str) -> String {
        match &self.socket {
            Some(path) => format!("{name} in {path}"),
            None if self.is_podman => format!("{name} in podman"),
            None => name.to_owned(),
        }
    }

    pub(super) fn object_effect(&self, noun: &str, name: &str) -> Effect {
        Effect::Object(noun.to_owned(), self.resource_key(name))
    }

    /// Returns the effects of a resource that manages an engine object, such as a container. The resource depends on
    /// the engine's packages and systemd units.
    pub(in crate::kinds) fn effects(&self, noun: &str, name: &str, is_present: bool) -> Effects {
        let packages: &[&str] = match self.is_podman {
            true => &["podman", "crun", "runc"],
            false => &["docker", "docker.io", "docker-ce", "moby-engine"],
        };
        let units = ["service", "socket"].map(|suffix| Effect::Unit(format!("{}.{suffix}", self.program())));
        let mut effects = Effects::none()
            .write(self.object_effect(noun, name))
            .removing(!is_present);
        effects
            .reads
            .extend(packages.iter().map(|name| Effect::Package((*name).to_owned())));
        effects.reads.extend(units);
        effects
    }

    /// Sends a `GET` request for an object, such as a container, and returns the JSON response. Returns `None` if the
    /// object does not exist.
    pub(in crate::kinds) fn get(&self, system: &dyn ReadSystem, target: &str) -> Result<Option<Value>> {
        self.get_with_login(system, target, None)
    }

    /// Does the same as [`Engine::get`], but also sends the credentials for a registry.
    pub(super) fn get_with_login(
        &self,
        system: &dyn ReadSystem,
        target: &str,
        login: Option<&str>,
    ) -> Result<Option<Value>> {
        let request = Request {
            login,
            ..Request::new(format!("GET {target}"))
        };
        match self.send_and_receive(system, &request, QUERY_TIMEOUT)? {
            (404, _) => Ok(None),
            (200, body) => serde_json::from_str(&body)
                .map(Some)
                .map_err(|_| self.request_error(system, &request, "the response is not JSON")),
            (_, body) => Err(self.request_error(system, &request, &parse_error_message(&body))),
        }
    }

    /// Returns the containers or networks that match a filter. Stopped containers are included.
    pub(super) fn list(&self, system: &dyn ReadSystem, path: &str, filter: &str, value: &str) -> Result<Vec<Value>> {
        let filters = serde_json::json!({ filter: [value] }).to_string();
        let filters = utf8_percent_encode(&filters, NON_ALPHANUMERIC);
        match self.get(system, &format!("{path}?all=true&filters={filters}"))? {
            Some(Value::Array(items)) => Ok(items),
            _ => Ok(Vec::new()),
        }
    }

    /// Sends a request that makes a change. Fails if the engine reports an error.
    pub(in crate::kinds) fn send_change(&self, system: &dyn System, request: &Request<'_>) -> Result<()> {
        let (status, body) = self.send_and_receive(system, request, CHANGE_TIMEOUT)?;
        // The status alone does not prove success. A failed image download returns status 200 and reports its error in
        // the last line of the body.
        let last = body.trim_end().lines().last().unwrap_or_default();
        let has_failed = serde_json::from_str::<Value>(last)
            .is_ok_and(|line| line["error"].is_string() || line["errorDetail"]["message"].is_string());
        match status {
            200..300 | 304 if !has_failed => Ok(()),
            _ => Err(self.request_error(system, request, &parse_error_message(last))),
        }
    }

    pub(super) fn post(&self, system: &dyn System, target: &str, body: Option<&Value>) -> Result<()> {
        let request = Request {
            body,
            ..Request::new(format!("POST {target}"))
        };
        self.send_change(system, &request)
    }

    pub(super) fn delete(&self, system: &dyn System, target: &str) -> Result<()> {
        self.send_change(system, &Request::new(format!("DELETE {target}")))
    }

    /// Returns the details of the container with this name, or `None` if it does not exist.
    pub(super) fn inspect_container(&self, system: &dyn ReadSystem, name: &str) -> Result<Option<Value>> {
        // The API also accepts the start of a container ID, so the name `db` could find a container whose ID starts
        // with `db`. Check the name of the result.
        let container = self.get(system, &format!("/containers/{name}/json"))?;
        Ok(container.filter(|container| json_text(&container["Name"]).trim_start_matches('/') == name))
    }

    /// Returns the ID of a local image.
    pub(super) fn image_id(&self, system: &dyn ReadSystem, image: &str) -> Result<Option<String>> {
        let image = self.get(system, &format!("/images/{image}/json"))?;
        Ok(image.map(|image| id_without_prefix(&image["Id"]).to_owned()))
    }

    /// Downloads an image. The name must include a tag or digest, because Docker would otherwise download all tags.
    pub(super) fn pull(&self, system: &dyn System, image: &str, login: Option<&str>) -> Result<()> {
        let request = Request {
            login,
            ..Request::new(format!("POST /images/create?fromImage={image}"))
        };
        self.send_change(system, &request)
    }

    /// Sends an action such as `start` to a container.
    pub(super) fn send_container_action(&self, system: &dyn System, name: &str, action: &str) -> Result<()> {
        let mut target = format!("/containers/{name}/{action}");
        // Pass the container's stop timeout in the request, because Podman 4 would otherwise kill the container
        // immediately.
        if matches!(action, "stop" | "restart") {
            let container = self
                .get(system, &format!("/containers/{name}/json"))?
                .unwrap_or_default();
            let seconds = container["Config"]["StopTimeout"]
                .as_i64()
                .filter(|seconds| *seconds != 0);
            target = format!("{target}?t={}", seconds.unwrap_or(DEFAULT_STOP_SECONDS));
        }
        self.post(system, &target, None)
    }

    /// Stops a container, using its configured stop timeout, and removes it. The volumes of the container are kept.
    pub(super) fn remove_container(&self, system: &dyn System, name: &str) -> Result<()> {
        self.send_container_action(system, name, "stop")?;
        // Ignore the error if the container is already gone: a container that was started with `--rm` disappears when
        // it stops. Podman refuses if a restarting container exits just before its signal, so try again.
        let delete = || self.delete(system, &format!("/containers/{name}?force=true"));
        delete().or_else(|_| match self.get(system, &format!("/containers/{name}/json"))? {
            Some(_) => delete(),
            None => Ok(()),
        })
    }

    fn send_and_receive(
        &self,
        system: &dyn ReadSystem,
        request: &Request<'_>,
        timeout: Duration,
    ) -> Result<(u16, String)> {
        if system.is_simulated() {
            return Err(unknowable_error(format!("the state of {}", self.program())));
        }
        let body = request.body.map(Value::to_string).unwrap_or_default();
        let login = request.login.map(|login| format!("X-Registry-Auth: {login}\r\n"));
        // Use HTTP/1.0, because its responses are simple to read: they are never chunked, and they end when the
        // connection closes.
        let message = format!(
            "{} HTTP/1.0\r\nHost: localhost\r\n{}Content-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}",
            request.line,
            login.unwrap_or_default(),
            body.len()
        );
        // An untrusted user may have replaced the socket with a symbolic link, which root must not follow. `resolve`
        // fails on such a link.
        let socket = system.resolve(&AbsPath::new(self.socket())?)?;
        let reply = system.socket_request(&SocketRequest {
            address: SocketAddress::Unix(socket),
            message: message.into_bytes(),
            timeout,
        });
        match reply {
            Ok(reply) => {
                parse_response(&reply).ok_or_else(|| self.request_error(system, request, "the response is not HTTP"))
            }
            Err(error @ SystemError::NotListening(_)) => Err(Error::message(format!(
                "{error}: install {} and declare `service({:?}).running()`",
                self.program(),
                if self.is_podman { "podman.socket" } else { "docker" }
            ))),
            Err(error) => Err(error.into()),
        }
    }

    fn request_error(&self, system: &dyn ReadSystem, request: &Request<'_>, reason: &str) -> Error {
        Error::message(system.redacted(format!("`{}` failed in {}: {reason}", request.line, self.program())))
    }
}

fn parse_response(reply: &[u8]) -> Option<(u16, String)> {
    let head = crate::http::ResponseHead::parse(reply).ok()??;
    Some((head.status, String::from_utf8_lossy(&reply[head.length..]).into_owned()))
}

/// Returns the message of an error response.
fn parse_error_message(body: &str) -> String {
    let error: Value = serde_json::from_str(body).unwrap_or_default();
    let message = error["message"]
        .as_str()
        .or(error["error"].as_str())
        .or(error["errorDetail"]["message"].as_str());
    message.unwrap_or(body).trim().to_owned()
}

/// Returns the content of a JSON string, or `""` for any other JSON value.
pub(super) fn json_text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// Returns the items of a JSON array. Returns an empty slice for any other value, because the API writes an empty array
/// as `null`.
pub(super) fn json_items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// Strips the prefix `sha256:` from an ID. Podman omits this prefix in some responses.
pub(super) fn id_without_prefix(id: &Value) -> &str {
    json_text(id).trim_start_matches("sha256:")
}

/// Returns the first 12 characters of an ID, which is the form that Docker and Podman display.
pub(super) fn short_id(id: &str) -> &str {
    id.get(..12).unwrap_or(id)
}

/// Validates the name of a container, network or volume.
pub(super) fn validate_object_name(noun: &str, name: &str) -> Result<()> {
    let expected = "two or more letters, digits, `_`, `.` and `-`, starting with a letter or digit";
    require_valid(name.len() > 1 && is_word(name, "_.-"), noun, name, expected)
}

pub(super) fn validate_image_name(image: &str) -> Result<()> {
    let is_valid = is_word(image, "_.-/:@") && !image.contains("//") && !image.contains("..") && !image.ends_with(':');
    require_valid(
        is_valid,
        "image",
        image,
        "`[REGISTRY/]NAME[:TAG]` or `NAME@sha256:DIGEST`",
    )
}

/// Adds the tag `latest` to an image that has neither a tag nor a digest.
pub(super) fn with_default_tag(image: String) -> String {
    match image.rsplit('/').next().is_some_and(|name| name.contains(':')) {
        true => image,
        false => image + ":latest",
    }
}

/// Defines the builder methods `podman` and `socket`. The builder needs the fields `engine` and `deferred_error`.
macro_rules! engine_methods {
    ($builder:ident $(, $resource:ident)?) => {
        #[reference]
        impl $builder {
            /// Uses Podman instead of Docker. Podman runs as root, and the systemd unit `podman.socket` must be active.
            pub fn podman(mut self) -> Self {
                self$(.$resource)?.engine.is_podman = true;
                self
            }

            /// Sets the Unix socket of Docker or Podman, such as the socket of a rootless engine. Defaults to the
            /// system-wide socket.
            pub fn socket<D>(mut self, path: impl Text<D>) -> Self {
                let path = path.as_text();
                self$(.$resource)?.engine.socket = self.deferred_error.catch(AbsPath::new(path));
                self
            }
        }
    };
}
pub(super) use engine_methods;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_http_status_and_error_message() {
        let (status, body) =
            parse_response(b"HTTP/1.0 409 Conflict\r\nA: b\r\n\r\n{\"message\":\"in use\"}\n").unwrap();
        assert_eq!((status, parse_error_message(&body).as_str()), (409, "in use"));
        assert_eq!(parse_error_message("page not found\n"), "page not found");
        assert_eq!(parse_response(b"SSH-2.0\r\n\r\n"), None);
    }

    #[test]
    fn port_of_a_registry_is_not_a_tag() {
        assert_eq!(with_default_tag("lab:5000/shop".into()), "lab:5000/shop:latest");
        assert_eq!(with_default_tag("shop@sha256:00".into()), "shop@sha256:00");
    }

    #[test]
    fn error_detail_gives_the_reason() {
        assert_eq!(
            parse_error_message(r#"{"errorDetail":{"message":"no space"}}"#),
            "no space"
        );
    }
}
