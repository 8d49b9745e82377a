//! HTTP requests that resources send to services on the host. Redirects are followed, for example to the leader of a
//! replicated service.

use crate::http::{Deadline, Request, Response, send};
use crate::model::{HttpAnswer, HttpQuestion, MOST_HTTP_BYTES, SystemError};
use crate::words::url::Url;
use crate::words::visible;
use std::net::SocketAddr;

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
    // A target that is a whole URL also names the server for the header `Host`.
    let url = Url::parse_http(&question.target);
    let target = url.map_or(question.target.as_str(), |url| url.path);
    let fail = |reason: String| SystemError::Http {
        address: question.address,
        target: target.to_owned(),
        why: reason,
    };
    let deadline = Deadline::after(question.time_out);
    let mut location = Location {
        address: question.address,
        host: url.map_or_else(|| question.address.to_string(), |url| url.server.to_owned()),
        target: target.to_owned(),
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
        let header = header.split('#').next().unwrap_or_default();
        let has_scheme = header.split(['/', '?']).next().is_some_and(|first| first.contains(':'));
        if !has_scheme && !header.starts_with("//") {
            return Ok(Self {
                address: self.address,
                host: self.host.clone(),
                target: join_reference(&self.target, header),
            });
        }
        let Some(("" | "http:", rest)) = header.split_once("//") else {
            return Err(format!(
                "invalid redirect to `{}`: expected http",
                shorten_for_error(header)
            ));
        };
        let (host, target) = rest.find('/').map_or((rest, "/"), |index| rest.split_at(index));
        let invalid = |reason: &str| format!("invalid redirect to `{}`: {reason}", shorten_for_error(host));
        let (name, port) = match host.rsplit_once(':').filter(|_| !host.ends_with(']')) {
            Some((name, port)) => (name, port.parse().map_err(|_| invalid("invalid port value"))?),
            None => (host, 80),
        };
        let addresses = super::resolver::resolve_host(name.trim_matches(['[', ']']), port)
            .map_err(|error| invalid(&error.to_string()))?;
        // Prefer the address that has just answered.
        let known = addresses.iter().find(|address| address.ip() == self.address.ip());
        let address = *known
            .or(addresses.first())
            .ok_or_else(|| invalid("the host has no address"))?;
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

/// Resolves a reference without a server, such as `../page`, against the path and query `base`.
fn join_reference(base: &str, reference: &str) -> String {
    let (path, query) = reference.split_at(reference.find('?').unwrap_or(reference.len()));
    let base = base.split('?').next().unwrap_or_default();
    let joined = match path.chars().next() {
        None => base.to_owned(),
        Some('/') => path.to_owned(),
        Some(_) => format!("{}/{path}", base.rsplit_once('/').unwrap_or_default().0),
    };
    let mut segments = Vec::new();
    for segment in joined.split('/').skip(1) {
        match segment {
            "." => {}
            ".." => drop(segments.pop()),
            segment => segments.push(segment),
        }
    }
    segments.extend((joined.ends_with("/.") || joined.ends_with("/..")).then_some(""));
    format!("/{}{query}", segments.join("/"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn relative_locations_are_resolved() {
        for (reference, target) in [
            ("../other/page", "/a/other/page"),
            ("d?x=/..", "/a/b/d?x=/.."),
            ("?y", "/a/b/c?y"),
            ("..", "/a/"),
            ("../../../x", "/x"),
            ("/x/./y", "/x/y"),
        ] {
            assert_eq!(join_reference("/a/b/c?q", reference), target);
        }
    }
}
