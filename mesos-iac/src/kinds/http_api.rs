//! JSON-over-HTTP helpers for resource kinds that use the API of another program, such as Marathon or Chronos.

use crate::model::{Error, HttpAnswer, HttpChange, HttpQuestion, ReadSystem, Result, System};
use crate::words::{SECRET_FIELD, Secret};
use mesos_iac_core::__private::CollectTree as _;
use mesos_iac_core::internal::visible;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::net::SocketAddr;
use std::time::Duration;

/// Timeout for one request. For longer operations, such as deployments, the caller polls the status.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Maximum number of items that an error message quotes from an API response.
pub(super) const MAX_ITEMS_IN_ERROR: usize = 10;

/// Connection settings of an HTTP API: its address and credentials.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HttpApi {
    /// IP address and port, as seen from the host that calls the API.
    pub address: SocketAddr,
    /// `USER:PASSWORD` for APIs that require authentication.
    pub credentials: Option<Secret>,
}

impl HttpApi {
    /// Creates connection settings without credentials for the API at `address`.
    #[must_use]
    pub const fn new(address: SocketAddr) -> Self {
        Self {
            address,
            credentials: None,
        }
    }

    fn build_request(&self, system: &dyn ReadSystem, target: &str) -> Result<HttpQuestion> {
        let reveal = |secret: &Secret| system.reveal(secret.source());
        Ok(HttpQuestion {
            address: self.address,
            target: target.to_owned(),
            credentials: self.credentials.as_ref().map(reveal).transpose()?,
            time_out: TIMEOUT,
        })
    }

    pub(super) fn get(&self, system: &dyn ReadSystem, target: &str) -> Result<HttpAnswer> {
        Ok(system.http_get(&self.build_request(system, target)?)?)
    }

    pub(super) fn send(
        &self,
        system: &dyn System,
        method: HttpChange,
        target: &str,
        body: &[u8],
    ) -> Result<HttpAnswer> {
        Ok(system.http_send(&self.build_request(system, target)?, method, body)?)
    }
}

/// Parses the JSON body of a response with status 200. For any other status, returns an error of the form "cannot
/// `action`: `program` returned …".
pub(super) fn expect_json(response: &HttpAnswer, program: &str, action: &str, system: &dyn ReadSystem) -> Result<Json> {
    match response.status {
        200 => parse_json(response, program, action, system),
        _ => Err(rejection_error(response, program, action, system)),
    }
}

/// Returns the error for a response with an unexpected status.
pub(super) fn rejection_error(response: &HttpAnswer, program: &str, action: &str, system: &dyn ReadSystem) -> Error {
    let reason = describe_failure(response, system);
    Error::message(format!("cannot {action}: {program} returned {reason}"))
}

pub(super) fn parse_json(response: &HttpAnswer, program: &str, action: &str, system: &dyn ReadSystem) -> Result<Json> {
    serde_json::from_slice(&response.body).map_err(|error| {
        let text = redact_and_shorten(&String::from_utf8_lossy(&response.body), system);
        Error::message(format!(
            "cannot {action}: invalid JSON from {program} ({error}): {text}"
        ))
    })
}

fn array_items(list: &Json) -> impl Iterator<Item = &Json> {
    list.as_array().into_iter().flatten()
}

/// Formats the status and the reason of an error response. Marathon and Chronos return the reason in different JSON
/// formats, or as plain text.
pub(super) fn describe_failure(response: &HttpAnswer, system: &dyn ReadSystem) -> String {
    let shorten = |text: &str| redact_and_shorten(text, system);
    let Ok(body) = serde_json::from_slice::<Json>(&response.body) else {
        let text = String::from_utf8_lossy(&response.body);
        return match text.trim() {
            "" => format!("status {}", response.status),
            text => format!("status {}: {}", response.status, shorten(text)),
        };
    };
    let details = ["details", "errors"]
        .into_iter()
        .flat_map(|list| array_items(&body[list]));
    let reasons = details.flat_map(|detail| {
        let path = detail["path"].as_str().or_else(|| detail["attribute"].as_str());
        let errors = array_items(&detail["errors"]).filter_map(Json::as_str);
        let errors = errors.chain(detail["error"].as_str());
        errors.map(move |error| shorten(&format!("{}: {error}", path.unwrap_or_default())))
    });
    std::iter::once(format!("status {}", response.status))
        .chain(body["message"].as_str().map(shorten))
        .chain(reasons.take(MAX_ITEMS_IN_ERROR))
        .collect::<Vec<_>>()
        .join(": ")
}

/// Shortens a text for an error message, and joins its lines.
///
/// Secrets are redacted, because a server may quote a rejected value that contains a secret. Redaction happens before
/// shortening, because a truncated secret would no longer be recognized.
pub(super) fn redact_and_shorten(text: &str, system: &dyn ReadSystem) -> String {
    const MAX_CHARS: usize = 300;
    let text = system.redacted(text.to_owned());
    let line: String = text.split_whitespace().collect::<Vec<_>>().join(" ");
    match line.char_indices().nth(MAX_CHARS) {
        Some((end, _)) => visible(&format!("{}…", &line[..end])),
        None => visible(&line),
    }
}

/// Replaces each secret reference in `json` with the secret's value.
pub(super) fn reveal_secrets(json: &Json, system: &dyn ReadSystem) -> Result<Json> {
    Ok(match json {
        Json::Object(map) if map.contains_key(SECRET_FIELD) => {
            let secret: Secret = serde_json::from_value(json.clone())
                .map_err(|error| Error::message(format!("invalid secret source: {error}")))?;
            let value = system.reveal(secret.source())?;
            let invalid = |reason: &str| Error::message(format!("invalid secret {}: {reason}", secret.source()));
            let value = String::from_utf8(value.expose().to_vec()).map_err(|_| invalid("expected UTF-8 text"))?;
            if value.contains('\0') {
                return Err(invalid(
                    "environment variables cannot contain NUL bytes; save the secret as UTF-8 text without them",
                ));
            }
            Json::String(value)
        }
        Json::Object(map) => {
            let fields = map
                .iter()
                .map(|(name, value)| Ok((name.clone(), reveal_secrets(value, system)?)));
            Json::Object(fields.collect_tree::<Result<_>>()?)
        }
        Json::Array(items) => {
            let items = items.iter().map(|item| reveal_secrets(item, system));
            Json::Array(items.collect::<Result<_>>()?)
        }
        other => other.clone(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::system::FakeSystem;

    #[test]
    fn failure_message_lists_only_the_first_reasons() {
        let details: Vec<Json> = (0..1000)
            .map(|number| serde_json::json!({"path": format!("/{number}"), "errors": ["bad"]}))
            .collect();
        let body = serde_json::json!({"message": "Object is not valid", "details": details});
        let response = HttpAnswer {
            status: 422,
            body: body.to_string().into_bytes(),
        };
        let description = describe_failure(&response, &FakeSystem::new());
        assert!(
            description.starts_with("status 422: Object is not valid: /0: bad: /1: bad"),
            "{description}"
        );
        assert!(description.ends_with("/9: bad"), "{description}");
    }
}
