//! HTTP requests that resources send to services on the host. Redirects are followed, for example to the leader of a
//! replicated service.

use crate::http::{Deadline, Request, Response, send};
use crate::model::{HttpAnswer, HttpQuestion, MOST_HTTP_BYTES, SystemError};
use crate::words::visible;
use std::net::{SocketAddr, ToSocketAddrs as _};

/// Maximum number of redirects. A replicated service redirects a request once to its leader, and again if the leader
/// has changed in the meantime.
const MAX_REDIRECTS: usize = 3;

/// Maximum number of characters of a `Location` header to quote in an error.
const MAX_SHOWN_CHARS: usize = 300;

/// Sends a request and follows redirects.
///
/// # Errors
/// See [`ReadSystem::http_get`](crate::model::ReadSystem::http_get).
pub(in crate::system) fn send_following_redirects(
    question: &HttpQuestion,
    method: &str,
    body: Option<&[u8]>,
) -> Result<HttpAnswer, SystemError> {
    let fail = |reason: String| SystemError::Http {
        address: question.address,
        target: question.target.clone(),
        why: reason,
    };
    let deadline = Deadline::after(question.time_out);
    let mut location = Location {
        address: question.address,
        host: question.address.to_string(),
        target: question.target.clone(),
    };
    if !location.target.starts_with('/') || has_space_or_control(&location.target) {
        return Err(fail(
            "invalid path: expected a leading `/` and neither spaces nor control characters".into(),
        ));
    }
    for _ in 0..=MAX_REDIRECTS {
        // After a redirect, send the password only if the IP address is still the original one. Allow any port, because
        // a replicated service may redirect to its leader on another port of the same host.
        let is_same_host = location.address.ip() == question.address.ip();
        let request = Request {
            address: location.address,
            host: &location.host,
            method,
            target: &location.target,
            accept: "application/json",
            credentials: question.credentials.as_ref().filter(|_| is_same_host),
            body,
            max_body: MOST_HTTP_BYTES,
        };
        let response = send(&request, &deadline).map_err(&fail)?;
        match response {
            Response {
                status: 301 | 302 | 307 | 308,
                location: Some(target),
                ..
            } => location = location.resolve_redirect(&target).map_err(&fail)?,
            Response { status, body, .. } => return Ok(HttpAnswer { status, body }),
        }
    }
    Err(fail(format!("redirected more than {MAX_REDIRECTS} times")))
}

/// Sends a `GET` request that accepts any media type, without following redirects.
pub(super) fn get_without_redirects(question: &HttpQuestion) -> Result<HttpAnswer, SystemError> {
    let request = Request {
        address: question.address,
        host: &question.address.to_string(),
        method: "GET",
        target: &question.target,
        accept: "*/*",
        credentials: question.credentials.as_ref(),
        body: None,
        max_body: MOST_HTTP_BYTES,
    };
    match send(&request, &Deadline::after(question.time_out)) {
        Ok(Response { status, body, .. }) => Ok(HttpAnswer { status, body }),
        Err(why) => Err(SystemError::Http {
            address: question.address,
            target: question.target.clone(),
            why,
        }),
    }
}

/// The server and path of a request.
struct Location {
    address: SocketAddr,
    /// Value of the `Host` header.
    host: String,
    target: String,
}

impl Location {
    /// Returns the location that a redirect points to. `header` is the value of the `Location` header.
    fn resolve_redirect(&self, header: &str) -> Result<Self, String> {
        if has_space_or_control(header) {
            return Err("invalid redirect: its location contains spaces or control characters".into());
        }
        if header.starts_with('/') && !header.starts_with("//") {
            return Ok(Self {
                address: self.address,
                host: self.host.clone(),
                target: header.to_owned(),
            });
        }
        let Some(("" | "http:", rest)) = header.split_once("//") else {
            return Err(format!(
                "invalid redirect to `{}`: expected http",
                shorten_for_error(header)
            ));
        };
        let (host, target) = rest.find('/').map_or((rest, "/"), |index| rest.split_at(index));
        let host_and_port = match host.contains(':') {
            true => host.to_owned(),
            false => format!("{host}:80"),
        };
        let address = host_and_port
            .to_socket_addrs()
            .map_err(|error| format!("invalid redirect to `{}`: {error}", shorten_for_error(host)))?
            .next()
            .ok_or_else(|| {
                format!(
                    "invalid redirect to `{}`: the host has no address",
                    shorten_for_error(host)
                )
            })?;
        Ok(Self {
            address,
            host: host.to_owned(),
            target: target.to_owned(),
        })
    }
}

fn has_space_or_control(text: &str) -> bool {
    text.bytes().any(|byte| byte <= b' ' || byte == 0x7f)
}

fn shorten_for_error(text: &str) -> String {
    visible(&text.chars().take(MAX_SHOWN_CHARS).collect::<String>())
}
