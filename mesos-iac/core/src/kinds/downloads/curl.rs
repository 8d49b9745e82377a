//! Sends HTTP requests with the host's `curl`. Headers, passwords and bodies never appear on its command line.

use crate::collect::CollectTree as _;
use crate::kinds::prelude::*;
use crate::model::{CurlConfig, HttpQuestion, PROXY_FILE, loopback_host, parse_proxies};
use crate::words::url::Url;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD as BASE64;
use std::fmt;
use std::net::SocketAddr;
use std::time::Duration;

/// Maximum number of response bytes to keep for a read-only request. Only these bytes are searched for the expected
/// text.
const MAX_QUERY_RESPONSE_BYTES: usize = 16 * 1024 * 1024;

/// Maximum number of response bytes for a request that makes a change. [`System::run_with`] keeps only this much
/// output.
const MAX_CHANGE_RESPONSE_BYTES: usize = 64 * 1024;

/// Maximum number of characters that an error message quotes from a response.
const MAX_QUOTED_CHARS: usize = 200;

/// A request with its expected response. Holds references to secrets, not their values.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(in crate::kinds) struct Request {
    pub(in crate::kinds) method: String,
    pub(in crate::kinds) url: String,
    pub(in crate::kinds) headers: Vec<(String, Content)>,
    pub(in crate::kinds) body: Option<Content>,
    pub(in crate::kinds) login: Option<(String, Content)>,
    pub(in crate::kinds) ca_certificate: Option<AbsPath>,
    /// Paths of the client certificate and its private key.
    pub(in crate::kinds) client_certificate: Option<(AbsPath, AbsPath)>,
    pub(in crate::kinds) verifies_server: bool,
    pub(in crate::kinds) follows_redirects: bool,
    pub(in crate::kinds) timeout: HumanDuration,
    /// The expected status codes. If the list is empty, any status of 200-299 is expected.
    pub(in crate::kinds) statuses: Vec<u16>,
    pub(in crate::kinds) text: Option<String>,
}

/// The result of a request.
pub(in crate::kinds) enum RequestOutcome {
    Expected(String),
    /// A response that differs from the expected one. `is_success` is true for a status of 200-299. `is_error` is true
    /// if the status is unexpected and is not 200-299, 404 or 410.
    Unexpected {
        description: String,
        is_error: bool,
        is_success: bool,
    },
    /// The server did not respond. Contains the reason.
    Missing(String),
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.method, self.url)
    }
}

impl Request {
    pub(in crate::kinds) fn new(url: String) -> Self {
        Self {
            method: "GET".to_owned(),
            url,
            headers: Vec::new(),
            body: None,
            login: None,
            ca_certificate: None,
            client_certificate: None,
            verifies_server: true,
            follows_redirects: false,
            timeout: HumanDuration(Duration::from_secs(30)),
            statuses: Vec::new(),
            text: None,
        }
    }

    /// Returns whether HTTP defines the method as safe, which means that it changes nothing on the server.
    pub(in crate::kinds) fn has_safe_method(&self) -> bool {
        matches!(self.method.as_str(), "GET" | "HEAD" | "OPTIONS")
    }

    /// Returns whether the expected status codes include one in the range 200-299.
    pub(in crate::kinds) fn expects_success(&self) -> bool {
        self.statuses.is_empty() || self.statuses.iter().any(|status| (200..300).contains(status))
    }

    pub(in crate::kinds) fn validate(&self) -> Result<()> {
        let url = &self.url;
        let server = host_and_port(url);
        if parse_without_query(url).is_some_and(|url| url.login.is_some()) {
            // Omit the URL from the error message, because the URL contains a password.
            return Err(Error::message(
                "invalid URL of an HTTP request: expected no user or password; use `.basic_auth(…)`",
            ));
        }
        if server.is_empty() || url.contains(|c: char| c.is_whitespace() || c.is_control() || "{}\\".contains(c)) {
            return Err(Error::message(format!(
                "invalid URL {:?}: expected `http://…` or `https://…`, without spaces, braces or backslashes",
                without_login(url)
            )));
        }
        let is_token = |text: &str| {
            let is_allowed = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
            text.starts_with(|c: char| c.is_ascii_alphabetic()) && text.chars().all(is_allowed)
        };
        let problem = if !is_token(&self.method) {
            "expected a method such as `PUT`".to_owned()
        } else if let Some((name, _)) = self.headers.iter().find(|(name, _)| !is_token(name)) {
            format!("expected a header name of letters, digits and `-_.`, found {name:?}")
        } else if let Some(status) = self.statuses.iter().find(|status| !(200..600).contains(*status)) {
            format!("expected a status of 200-599, found {status}")
        } else if self.login.as_ref().is_some_and(|(user, _)| user.contains(':')) {
            "expected a user name without `:`".to_owned()
        } else if self.text.as_deref() == Some("") {
            "`.containing(…)` requires a text that is not empty".to_owned()
        } else if self.method == "HEAD" && self.body.is_some() {
            "`HEAD` cannot have a body".to_owned()
        } else if self.follows_redirects && (!self.has_safe_method() || self.body.is_some()) {
            "`.follow_redirects()` requires `GET`, `HEAD` or `OPTIONS` without a body".to_owned()
        } else if self.follows_redirects && self.headers.iter().any(|(_, value)| value.is_secret()) {
            "`.follow_redirects()` would send a secret header to other servers; use the final URL".to_owned()
        } else if self.ca_certificate.is_some() && !self.verifies_server {
            "`.ca_certificate(…)` contradicts `.without_certificate_check()`".to_owned()
        } else if let Some((name, _)) = self
            .single_line_values()
            .find(|(_, value)| has_line_break_or_nul(value.to_string().as_bytes()))
        {
            format!("expected one line in {name}")
        } else {
            return Ok(());
        };
        Err(Error::message(format!("invalid request {self}: {problem}")))
    }

    /// Returns the values that must be a single line: the header values and the password. Each value is paired with a
    /// label for error messages.
    fn single_line_values(&self) -> impl Iterator<Item = (&str, &Content)> {
        let headers = self.headers.iter().map(|(name, value)| (name.as_str(), value));
        headers.chain(self.login.iter().map(|(_, password)| ("the password", password)))
    }

    pub(in crate::kinds) fn add_certificate_dependencies(&self, effects: Effects) -> Effects {
        let pair = self.client_certificate.iter().flat_map(|(first, key)| [first, key]);
        let paths = pair.chain(&self.ca_certificate).cloned().map(Effect::Path);
        paths.fold(effects, Effects::read)
    }

    pub(in crate::kinds) fn describe_expected_response(&self) -> String {
        let statuses: Vec<String> = self.statuses.iter().map(ToString::to_string).collect();
        let statuses = match statuses.is_empty() {
            true => "200-299".to_owned(),
            false => statuses.join(" or "),
        };
        match &self.text {
            Some(text) => format!("status {statuses} with {text:?}"),
            None => format!("status {statuses}"),
        }
    }

    /// Creates the error for an unexpected or missing response. `answer` describes the actual result.
    pub(in crate::kinds) fn mismatch_error(&self, answer: &str) -> Error {
        Error::message(format!(
            "{self}: expected {}, got {answer}",
            self.describe_expected_response()
        ))
    }

    /// Sends a read-only request and compares the response with the expected one.
    pub(in crate::kinds) fn send_read_only(&self, system: &dyn ReadSystem) -> Result<RequestOutcome> {
        reject_simulated_host(&self.url, system)?;
        match self
            .to_builtin_client_request()
            .and_then(|local| system.http_get_once(&local))
        {
            Some(Ok(response)) => {
                self.compare_response(response.status, &String::from_utf8_lossy(&response.body), system)
            }
            Some(Err(SystemError::Http { why, .. })) => Ok(RequestOutcome::Missing(format!("no response: {why}"))),
            Some(Err(error)) => Err(error.into()),
            None => {
                let (invocation, data) = self.prepare_command(system)?;
                let output = system.capture_with(&invocation, &data, MAX_QUERY_RESPONSE_BYTES)?;
                self.evaluate_curl_output(&output, MAX_QUERY_RESPONSE_BYTES, system)
            }
        }
    }

    /// Converts the request for the built-in HTTP client, which is much faster than starting `curl`. Only a plain `GET`
    /// to a loopback address can be converted. Returns `None` for all other requests.
    fn to_builtin_client_request(&self) -> Option<HttpQuestion> {
        let server = host_and_port(&self.url);
        let target = self.url.strip_prefix("http://")?.strip_prefix(server)?;
        let address: SocketAddr = server.parse().ok()?;
        // `curl` rewrites some paths: it encodes non-ASCII characters, and removes `#fragment` and segments such as
        // `..`. Leave such paths to `curl`, because the built-in client would send a different request.
        let is_literal =
            target.starts_with('/') && target.is_ascii() && !target.contains('#') && !target.contains("/.");
        let has_options =
            !self.headers.is_empty() || self.body.is_some() || self.login.is_some() || self.follows_redirects;
        (self.method == "GET" && address.ip().is_loopback() && is_literal && !has_options).then(|| HttpQuestion {
            address,
            target: target.to_owned(),
            credentials: None,
            time_out: self.timeout.0,
        })
    }

    /// Sends a request that changes the server. Fails unless the response is the expected one.
    pub(in crate::kinds) fn send_change(&self, system: &dyn System) -> Result<()> {
        let (invocation, data) = self.prepare_command(system)?;
        match self.evaluate_curl_output(&system.run_with(&invocation, &data)?, MAX_CHANGE_RESPONSE_BYTES, system)? {
            RequestOutcome::Expected(_) => Ok(()),
            RequestOutcome::Unexpected { description, .. } | RequestOutcome::Missing(description) => {
                Err(self.mismatch_error(&description))
            }
        }
    }

    fn prepare_command(&self, system: &dyn ReadSystem) -> Result<(Invocation, PrivateData)> {
        let mut options = vec!["--config", "-", "--write-out", "\\n%{http_code}"];
        match self.method.as_str() {
            "HEAD" => options.push("--head"),
            method => options.extend(["--request", method]),
        }
        options.extend(self.body.iter().flat_map(|_| ["--data-binary", "@{}"]));
        options.extend(self.follows_redirects.then_some("--location"));
        options.extend((!self.verifies_server).then_some("--insecure"));
        options.extend(
            loopback_host(&self.url)
                .into_iter()
                .flat_map(|host| ["--noproxy", host]),
        );
        let (invocation, mut data) = build_curl_command(&self.url, &options, self.timeout.0, system)?;
        data.input = Some(self.render_curl_config(system)?);
        data.file = self.body.as_ref().map(|body| body.reveal(system)).transpose()?;
        Ok((invocation, data))
    }

    /// Returns the options that `curl` reads from its standard input.
    fn render_curl_config(&self, system: &dyn ReadSystem) -> Result<Vec<u8>> {
        let mut options = Vec::new();
        for (name, value) in &self.headers {
            let value = value.reveal(system)?;
            // To send a header with an empty value, end its name with a semicolon. With a colon, curl would omit the
            // header.
            let separator = if value.is_empty() { ";" } else { ": " };
            options.push(("header", [name.as_bytes(), separator.as_bytes(), &value].concat()));
        }
        if self.body.is_none() && matches!(self.method.as_str(), "POST" | "PUT" | "PATCH") {
            options.push(("header", b"Content-Length: 0".to_vec()));
        }
        if let Some((user, password)) = &self.login {
            options.push(("user", [user.as_bytes(), b":", &password.reveal(system)?].concat()));
        }
        if let Some(path) = &self.ca_certificate {
            options.push(("cacert", path.as_str().into()));
        }
        if let Some((certificate, key)) = &self.client_certificate {
            let certificate = CurlConfig::escape_certificate_path(certificate.as_str());
            options.extend([("cert", certificate.into_bytes()), ("key", key.as_str().into())]);
        }
        let mut config = CurlConfig::default();
        for (option, value) in options {
            if has_line_break_or_nul(&value) {
                return Err(Error::message(format!(
                    "invalid request {self}: a header or login contains a line break or NUL byte; expected one line"
                )));
            }
            config.set(option, value);
        }
        Ok(config.as_bytes().to_vec())
    }

    /// Compares the output of `curl` with the expected response. `output` contains only the last `limit` bytes.
    fn evaluate_curl_output(&self, output: &Output, limit: usize, system: &dyn ReadSystem) -> Result<RequestOutcome> {
        if output.ended != Ended::Exit(0) {
            return Ok(RequestOutcome::Missing(format!(
                "no response: {}",
                curl_failure_reason(output, system)
            )));
        }
        let stdout = String::from_utf8_lossy(&output.stdout);
        let parts = stdout.rsplit_once('\n');
        let Some((body, Ok(status))) = parts.map(|(body, status)| (body, status.parse::<u16>())) else {
            return Err(self.mismatch_error("no status from curl"));
        };
        match self.compare_response(status, body, system)? {
            RequestOutcome::Unexpected { .. } if self.expects_status(status) && output.stdout.len() >= limit => {
                Err(self.mismatch_error(&format!("a response that is too large to search: over {limit} bytes")))
            }
            answer => Ok(answer),
        }
    }

    fn expects_status(&self, status: u16) -> bool {
        self.statuses.contains(&status) || self.statuses.is_empty() && (200..300).contains(&status)
    }

    /// Compares a response with the expected one.
    fn compare_response(&self, status: u16, body: &str, system: &dyn ReadSystem) -> Result<RequestOutcome> {
        let is_success = (200..300).contains(&status);
        if !self.expects_status(status) {
            // Do not quote the body of a 2xx response, because it may contain confidential data.
            let quoted = match is_success {
                true => String::new(),
                false => format_error_suffix(&self.hide_credentials(body, system)?, system),
            };
            return Ok(RequestOutcome::Unexpected {
                description: format!("status {status}{quoted}"),
                is_error: !is_success && !matches!(status, 404 | 410),
                is_success,
            });
        }
        if self.text.as_ref().is_none_or(|text| body.contains(text)) {
            return Ok(RequestOutcome::Expected(body.to_owned()));
        }
        Ok(RequestOutcome::Unexpected {
            description: format!("status {status} without the text"),
            is_error: false,
            is_success,
        })
    }

    /// Hides the Base64-encoded credentials in a response body. A server may echo them, and the normal redaction of
    /// secrets does not recognize Base64.
    fn hide_credentials(&self, body: &str, system: &dyn ReadSystem) -> Result<String> {
        let Some((user, password)) = &self.login else {
            return Ok(body.to_owned());
        };
        let encoded = BASE64.encode([user.as_bytes(), b":", &password.reveal(system)?].concat());
        Ok(body.replace(&encoded, "«login»"))
    }
}

/// Returns the host and port of an HTTP or HTTPS URL, or `""` for any other URL.
fn host_and_port(url: &str) -> &str {
    parse_without_query(url).map_or("", |url| url.server)
}

fn parse_without_query(url: &str) -> Option<Url<'_>> {
    Url::parse_http(url.split(['?', '#']).next()?)
}

/// Makes a URL safe to show in an error message. Removes everything before the last `@`, because that part may contain
/// a user name and password.
pub(super) fn without_login(url: &str) -> String {
    url.rsplit_once('@')
        .map_or_else(|| url.to_owned(), |(_, rest)| format!("…@{rest}"))
}

fn has_line_break_or_nul(value: &[u8]) -> bool {
    value.iter().any(|byte| matches!(byte, b'\n' | b'\r' | 0))
}

/// Builds a `curl` command for `url`. Also returns the command's private data, which holds the host's proxy settings as
/// environment variables.
pub(super) fn build_curl_command(
    url: &str,
    options: &[&str],
    timeout: Duration,
    system: &dyn ReadSystem,
) -> Result<(Invocation, PrivateData)> {
    reject_simulated_host(url, system)?;
    let seconds = format!("{:.3}", timeout.as_secs_f64());
    // `--disable` makes curl ignore `.curlrc`.
    let words = crate::model::curl_words(url, &[&["--disable", "--max-time", &seconds], options].concat());
    let settings = system.read(&AbsPath::new(PROXY_FILE)?)?.unwrap_or_default();
    let proxies = parse_proxies(&String::from_utf8_lossy(&settings)).into_iter();
    let data = PrivateData {
        variables: proxies.map(|(name, value)| (name, value.into_bytes())).collect_tree(),
        ..PrivateData::default()
    };
    Ok((invoke(words)?.timeout(timeout + Duration::from_secs(5)), data))
}

/// Fails if the host is simulated and therefore cannot run `curl`. The error marks the result as unknown.
pub(in crate::kinds) fn reject_simulated_host(url: &str, system: &dyn ReadSystem) -> Result<()> {
    if system.runs_commands() {
        return Ok(());
    }
    Err(Error::System(SystemError::Unknowable {
        system: "a simulated host".into(),
        what: format!("the response of {url}"),
    }))
}

/// Returns the reason why `curl` failed.
pub(super) fn curl_failure_reason(output: &Output, system: &dyn ReadSystem) -> String {
    let stderr = system.redacted(String::from_utf8_lossy(&output.stderr).into_owned());
    stderr.lines().next().map_or_else(|| output.ended.to_string(), visible)
}

/// Formats `text` for appending to an error message: a colon, then the text, joined into one line and truncated.
/// Returns `""` if `text` is empty.
pub(in crate::kinds) fn format_error_suffix(text: &str, system: &dyn ReadSystem) -> String {
    let text = system.redacted(text.to_owned());
    let line = text.split_whitespace().collect::<Vec<_>>().join(" ");
    match line.char_indices().nth(MAX_QUOTED_CHARS) {
        _ if line.is_empty() => line,
        Some((end, _)) => format!(": {} …", visible(&line[..end])),
        None => format!(": {}", visible(&line)),
    }
}
