use super::guard::{Guard, IntoGuard, RenderedGuard};
use crate::kinds::prelude::*;
use crate::model::{HttpQuestion, SocketAddress, SocketRequest};
use crate::words::url::Url;
use std::fmt;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

/// Time limit of one connection attempt. The limit is short because a request to stop the run has to wait until the
/// current attempt ends.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(5);

/// Maximum number of characters that a message quotes from a response or from the output of a command.
const MAX_QUOTED_CHARS: usize = 200;

/// A condition that a run waits for; see [`wait_for()`]. Checking this resource tests the condition once and changes
/// nothing.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.wait-for", key = name)]
pub struct WaitFor {
    name: String,
    target: WaitCondition,
    text: Option<String>,
    timeout: HumanDuration,
    interval: HumanDuration,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "snake_case")]
enum WaitCondition {
    Open(SocketAddress),
    Closed(SocketAddress),
    Http {
        address: SocketAddr,
        path: String,
        status: u16,
        /// True if the URL names `localhost`, which has an IPv6 address too.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        url_names_localhost: bool,
    },
    Present(AbsPath),
    Absent(AbsPath),
    Command(Box<RenderedGuard>),
}

impl fmt::Display for WaitCondition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Open(address) => address.fmt(f),
            Self::Closed(address) => write!(f, "{address} closed"),
            Self::Http { address, path, .. } => write!(f, "http://{address}{path}"),
            Self::Present(path) => path.fmt(f),
            Self::Absent(path) => write!(f, "{path} absent"),
            Self::Command(guard) => f.write_str(&guard.describe()),
        }
    }
}

/// Ensures that a port, URL, file or command is ready before dependent resources are applied.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// let shop = cx.add(service("shop").running());
/// let ready = cx.add(wait_for().http("http://localhost:8080/health").containing("UP").after(shop));
/// cx.add(command(["shopctl", "import"]).creates("/var/lib/shop/imported").after(ready));
/// # Ok(())
/// # }
/// ```
///
/// If this resource depends on a service with a pending restart, the service is restarted before the wait begins.
/// Waiting never counts as a change. If the time limit expires, the resource fails and reports the result of the last
/// attempt.
#[derive(Debug, Clone, Builder)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
#[builder(wait_for, standalone)]
pub struct WaitForBuilder {
    /// Sets the name that identifies the resource in reports and references. Defaults to a description of the
    /// condition.
    name: Option<String>,
    #[param(skip)]
    targets: Vec<WaitCondition>,
    #[param(skip)]
    commands: Vec<Guard>,
    /// Extends the condition: the HTTP response body, the file or the command's standard output must also contain this
    /// text.
    #[param(method = containing(text))]
    text: Option<String>,
    /// Sets the time limit, which defaults to one minute.
    #[param(default = Duration::from_secs(60))]
    timeout: Duration,
    /// Sets the pause between two attempts, which defaults to 250 ms.
    #[param(default = Duration::from_millis(250))]
    interval: Duration,
    deferred_error: DeferredError,
}

#[reference]
impl WaitForBuilder {
    /// Waits until a port accepts connections. `address` is a port number on 127.0.0.1, `"HOST:PORT"`, or the path of a
    /// Unix socket.
    pub fn port(self, address: impl fmt::Display) -> Self {
        self.add_condition(parse_address(&address.to_string()).map(WaitCondition::Open))
    }

    /// Waits until a port refuses connections.
    pub fn port_closed(self, address: impl fmt::Display) -> Self {
        self.add_condition(parse_address(&address.to_string()).map(WaitCondition::Closed))
    }

    /// Waits until an `http://` URL responds with status 200. The URL's host must be `localhost` or an IP address.
    /// Redirects are followed.
    pub fn http(self, url: impl AsRef<str>) -> Self {
        self.http_status(url, 200)
    }

    /// Waits until a URL responds with the given status.
    pub fn http_status(self, url: impl AsRef<str>, status: u16) -> Self {
        self.add_condition(parse_http_condition(url.as_ref(), status))
    }

    /// Waits until a path exists.
    pub fn file<D>(self, path: impl Text<D>) -> Self {
        let path = path.as_text();
        self.add_condition(AbsPath::new(path).map(WaitCondition::Present))
    }

    /// Waits until a path does not exist.
    pub fn file_absent<D>(self, path: impl Text<D>) -> Self {
        let path = path.as_text();
        self.add_condition(AbsPath::new(path).map(WaitCondition::Absent))
    }

    /// Waits until a command exits with status 0. The command must change nothing, because it also runs during a plan.
    pub fn command(mut self, command: impl IntoGuard) -> Self {
        self.commands.extend(self.deferred_error.catch(command.into_guard()));
        self
    }

    fn add_condition(mut self, target: Result<WaitCondition, impl Into<Error>>) -> Self {
        self.targets.extend(self.deferred_error.catch(target));
        self
    }
}

fn parse_address(text: &str) -> Result<SocketAddress> {
    if text.contains('«') {
        return Err(Error::message(format!(
            "invalid port {text:?}: it cannot be an observed value; wait for a command that gets the value as an argument"
        )));
    }
    if text.starts_with('/') {
        return Ok(SocketAddress::Unix(AbsPath::new(text)?));
    }
    let (host, port) = text.rsplit_once(':').unwrap_or(("127.0.0.1", text));
    let is_name = host.contains(|c: char| c.is_ascii_alphabetic())
        && host.chars().all(|c| c.is_ascii_alphanumeric() || "-._".contains(c));
    match (port.parse::<u16>(), format!("{host}:{port}").parse()) {
        (Ok(1..), Ok(address)) => Ok(SocketAddress::Tcp(address)),
        (Ok(port @ 1..), _) if is_name => Ok(SocketAddress::Named(host.to_owned(), port)),
        _ => Err(Error::message(format!(
            "invalid port {text:?}: expected 1-65535, `HOST:PORT` or the absolute path of a Unix socket"
        ))),
    }
}

fn parse_http_condition(url: &str, status: u16) -> Result<WaitCondition> {
    if !(200..600).contains(&status) || matches!(status, 301 | 302 | 307 | 308) {
        return Err(Error::message(format!(
            "invalid HTTP status {status}: expected 200-599, except for redirects, which are followed"
        )));
    }
    let invalid = || {
        Error::message(format!(
            "invalid URL {url:?}: expected `http://ADDRESS[:PORT][/PATH]` with `localhost` or an IP address and \
             without spaces; for host names and HTTPS, use `.command([\"curl\", \"-fsS\", URL])`"
        ))
    };
    let is_plain = url.bytes().all(|byte| byte.is_ascii_graphic());
    let parts = Url::parse(url).filter(|url| is_plain && url.scheme == "http" && url.login.is_none());
    let Url { server, path, .. } = parts.ok_or_else(invalid)?;
    let has_port = server.contains(':') && !server.ends_with(']');
    let address = match parse_address(&format!("{server}{}", if has_port { "" } else { ":80" })) {
        Ok(SocketAddress::Tcp(address)) => address,
        Ok(SocketAddress::Named(name, port)) if name == "localhost" => (Ipv4Addr::LOCALHOST, port).into(),
        _ => return Err(invalid()),
    };
    let path = if path.is_empty() { "/" } else { path }.to_owned();
    Ok(WaitCondition::Http {
        address,
        path,
        status,
        url_names_localhost: server.starts_with("localhost"),
    })
}

fn condition_count_error() -> Error {
    Error::message(
        "invalid `wait_for()`: expected exactly one condition, such as `.port(…)`, `.http(…)`, `.file(…)` or \
         `.command(…)`",
    )
}

impl Declare for WaitForBuilder {
    type Out = WaitFor;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        self.deferred_error.clone().check()?;
        let condition = match (self.targets.as_slice(), self.commands.as_slice()) {
            ([target], []) => target.to_string(),
            ([], [guard]) => super::guard::as_one_line(&guard.private.describe(&guard.probe.invocation.command)),
            _ => return Err(condition_count_error()),
        };
        Ok(ResourceId::new(
            "core.wait-for",
            self.name.clone().unwrap_or(condition),
        )?)
    }

    fn build(mut self, host: &HostView<'_>) -> Result<WaitFor> {
        let name = self.identity()?.key;
        let timeout = validate_time_limit("time limit", self.timeout)?;
        let target = match self.commands.pop() {
            Some(mut guard) => {
                guard.probe.read_only = true;
                guard.probe.invocation.time_out = guard.probe.invocation.time_out.min(timeout);
                WaitCondition::Command(Box::new(guard.render(host)?))
            }
            None => self.targets.pop().ok_or_else(condition_count_error)?,
        };
        let has_text = matches!(
            target,
            WaitCondition::Http { .. } | WaitCondition::Present(_) | WaitCondition::Command(_)
        );
        if self.text.as_ref().is_some_and(|text| text.is_empty() || !has_text) {
            return Err(Error::message(format!(
                "invalid `.containing(…)` for {name}: expected a text that is not empty, and `.http(…)`, `.file(…)` \
                 or `.command(…)`"
            )));
        }
        Ok(WaitFor {
            name,
            target,
            text: self.text,
            timeout,
            interval: validate_time_limit("interval", self.interval)?,
        })
    }
}

impl WaitFor {
    /// Tests the condition once. Returns `None` if it holds, or else a description of the actual state.
    fn find_unmet_condition(&self, system: &dyn ReadSystem) -> Result<Option<String>> {
        let timeout = self.timeout.0.min(ATTEMPT_TIMEOUT);
        let connect = |address: &SocketAddress| {
            system.socket_request(&SocketRequest {
                address: address.clone(),
                message: Vec::new(),
                timeout,
            })
        };
        Ok(match &self.target {
            WaitCondition::Open(address) => connect(address).map(|_| None)?,
            WaitCondition::Closed(address) => match connect(address) {
                Err(SystemError::NotListening(_)) => None,
                result => result.map(|_| Some(format!("{address} accepts connections")))?,
            },
            WaitCondition::Http {
                address,
                path,
                status,
                url_names_localhost,
            } => {
                let get = |address, target| {
                    system.http_get(&HttpQuestion {
                        address,
                        target,
                        credentials: None,
                        time_out: timeout,
                    })
                };
                let response = if *url_names_localhost && !system.is_simulated() {
                    let url = format!("http://localhost:{}{path}", address.port());
                    get(*address, url.clone())
                        .or_else(|error| get((Ipv6Addr::LOCALHOST, address.port()).into(), url).map_err(|_| error))?
                } else {
                    get(*address, path.clone())?
                };
                (response.status != *status || self.lacks_text(&response.body))
                    .then(|| format!("status {}{}", response.status, format_excerpt(&response.body, system)))
            }
            WaitCondition::Present(path) => self.find_unmet_file_condition(path, system)?,
            WaitCondition::Absent(path) => system.entry(path)?.map(|_| format!("{path} exists")),
            WaitCondition::Command(guard) => {
                let output = system.probe_with(&guard.probe, &guard.private.reveal(system)?)?;
                (output.ended != Ended::Exit(0) || self.lacks_text(&output.stdout)).then(|| {
                    format!(
                        "{}{}",
                        output.ended,
                        format_excerpt(&[output.stdout, output.stderr].concat(), system)
                    )
                })
            }
        })
    }

    fn find_unmet_file_condition(&self, path: &AbsPath, system: &dyn ReadSystem) -> Result<Option<String>> {
        if system.entry(&system.resolve(path)?)?.is_none() {
            return match system.is_simulated() {
                true => Err(self.unknowable_error()),
                false => Ok(Some(format!("{path} does not exist"))),
            };
        }
        // Leave the file's content out of the message, because it may be confidential.
        let lacks_text = self.text.is_some() && self.lacks_text(&system.read(path)?.unwrap_or_default());
        Ok(lacks_text.then(|| format!("{path} does not contain the text")))
    }

    fn lacks_text(&self, bytes: &[u8]) -> bool {
        self.text
            .as_ref()
            .is_some_and(|text| !String::from_utf8_lossy(bytes).contains(text))
    }

    fn describe_expected_state(&self) -> String {
        let expected = match &self.target {
            WaitCondition::Open(_) => "an open port".to_owned(),
            WaitCondition::Closed(_) => "a closed port".to_owned(),
            WaitCondition::Http { status, .. } => format!("status {status}"),
            WaitCondition::Present(_) => "a file".to_owned(),
            WaitCondition::Absent(_) => "no file".to_owned(),
            WaitCondition::Command(_) => Ended::Exit(0).to_string(),
        };
        match &self.text {
            Some(text) => format!("{expected} with {text:?}"),
            None => expected,
        }
    }

    fn unknowable_error(&self) -> Error {
        Error::System(SystemError::Unknowable {
            system: "a simulated host".into(),
            what: format!("the result of waiting for {}", self.target),
        })
    }
}

/// Formats the end of an HTTP response or command output as `: TEXT` on one line, for appending to a message. Returns
/// an empty string if there is no text.
fn format_excerpt(bytes: &[u8], system: &dyn ReadSystem) -> String {
    let text = system.redacted(String::from_utf8_lossy(bytes).into_owned());
    let text = text.trim();
    let start = text
        .char_indices()
        .nth_back(MAX_QUOTED_CHARS)
        .map_or(0, |(index, _)| index);
    let line = visible(&text[start..].split_whitespace().collect::<Vec<_>>().join(" "));
    match start {
        _ if line.is_empty() => line,
        0 => format!(": {line}"),
        _ => format!(": … {line}"),
    }
}

impl Converge for WaitFor {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        if !system.runs_commands() {
            return Err(self.unknowable_error());
        }
        let answer = match self.find_unmet_condition(system) {
            Ok(None) => return Ok(Check::NoChange),
            Ok(Some(answer)) => answer,
            Err(Error::System(
                error @ (SystemError::NotListening(_)
                | SystemError::Socket { .. }
                | SystemError::Http { .. }
                | SystemError::TimedOut { .. }),
            )) => error.to_string(),
            Err(error) => return Err(error),
        };
        let mut diff = Diff::new();
        diff.push("answer", answer, self.describe_expected_state());
        Ok(diff.into())
    }

    fn apply(&self, _: &dyn System, _: &Diff) -> Result<()> {
        Err(Error::message(format!(
            "cannot apply {}: a run can only wait for it",
            self.name
        )))
    }

    fn step(&self) -> Option<Step> {
        Some(Step::Wait {
            timeout: self.timeout.0,
            interval: self.interval.0,
        })
    }

    fn work(&self, _: &Diff) -> Work {
        Work::Beside
    }

    fn programs(&self) -> Vec<&str> {
        match &self.target {
            WaitCondition::Command(guard) => vec![guard.program()],
            _ => Vec::new(),
        }
    }

    fn effects(&self) -> Effects {
        match &self.target {
            WaitCondition::Command(guard) => guard.add_effects(Effects::none()),
            WaitCondition::Present(path) => Effects::none().read(Effect::Path(path.clone())),
            _ => Effects::none(),
        }
    }

    fn compilation(&self) -> Option<&dyn Compilation> {
        Some(self)
    }
}

impl Compilation for WaitFor {
    fn absent_paths(&self) -> &[AbsPath] {
        match &self.target {
            WaitCondition::Absent(path) => std::slice::from_ref(path),
            _ => &[],
        }
    }
}
