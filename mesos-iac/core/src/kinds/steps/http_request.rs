use crate::kinds::downloads::curl::{Request, RequestOutcome, reject_simulated_host};
use crate::kinds::prelude::*;
use crate::model::{BuildsSource, Observation, Rerun};
use std::time::{Duration, Instant};

/// Pause before repeating a check or a guard request.
const RETRY_INTERVAL: Duration = Duration::from_millis(500);

/// Name of a diff property. A diff has this property if an object already existed at the guard's URL before the change.
/// Pruning must not delete that object.
const EXISTING_OBJECT_PROPERTY: &str = "object";

/// An HTTP request that checks or changes a server; see [`http_request()`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.http-request", key = name)]
pub struct HttpRequest {
    name: String,
    request: Request,
    purpose: Purpose,
    guard: Option<RequestGuard>,
    until: Option<HumanDuration>,
    undo: Option<Request>,
}

/// The purpose of a request, which determines when it is sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Purpose {
    Check,
    Change,
    RefreshOnly,
    EveryApply,
}

/// A request that decides whether a change is needed.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct RequestGuard {
    request: Request,
    /// True for `only_if`: the change is needed if the guard gets its expected response. False for `unless`: the change
    /// is needed if it does not.
    is_only_if: bool,
}

/// The state of the server, according to the response to a guard request.
struct GuardResult {
    /// True if the request that changes the server must be sent.
    is_due: bool,
    /// True if the server has an object at the URL of the guard.
    exists: bool,
}

/// Builder for an [`HttpRequest`]; see [`http_request()`].
#[derive(Debug, Clone)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
pub struct HttpRequestBuilder {
    name: Option<String>,
    request: Request,
    headers: Vec<(String, ContentSource)>,
    body: Option<ContentSource>,
    login: Option<(String, ContentSource)>,
    purposes: Vec<Purpose>,
    /// The guard requests, each paired with `true` for `only_if` or `false` for `unless`.
    guards: Vec<(Self, bool)>,
    until: Option<HumanDuration>,
    undo: Option<Box<Self>>,
    deferred_error: DeferredError,
}

/// Ensures that a server gives the expected response, or has received a request that changes it.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # use std::time::Duration;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// let api = |path: &str| {
///     http_request(format!("https://localhost:9200{path}"))
///         .basic_auth("admin", Secret::<String>::from_env("SEARCH_PASSWORD"))
///         .ca_certificate("/etc/search/ca.pem")
/// };
/// let ready = cx.add(api("/_cluster/health").containing("green").until(Duration::from_secs(120)));
/// cx.add(api("/orders").method("PUT").json(r#"{"settings": {}}"#).unless(api("/orders")).after(ready));
/// # Ok(())
/// # }
/// ```
///
/// A request is either a check or a change. A `GET`, `HEAD` or `OPTIONS` request without a guard is a check. Checks are
/// also sent during planning, and are never reported as changes. Any other request is a change, and is never sent
/// during planning. A change needs [`unless`](HttpRequestBuilder::unless), [`only_if`](HttpRequestBuilder::only_if),
/// [`refresh_only`](HttpRequestBuilder::refresh_only) or [`on_every_apply`](HttpRequestBuilder::on_every_apply).
///
/// The host sends the request with `curl`. The proxy settings in `/etc/environment` apply, except to loopback
/// addresses. Declare the package `curl`; it is then installed before the request is sent. Headers, the password and
/// the body may contain secrets, and never appear in the process list. The URL does appear there. In a sandbox or on a
/// fake host, the result is reported as unknown.
///
/// For speed, a simple request is sent without starting `curl`. A request is simple if it is a `GET` to a loopback IP
/// address with a port, such as `http://127.0.0.1:8080/health`, and uses no headers, login or redirects. Its response
/// is limited to 32 MiB.
#[reference]
pub fn http_request(url: impl Into<String>) -> HttpRequestBuilder {
    HttpRequestBuilder {
        name: None,
        request: Request::new(url.into()),
        headers: Vec::new(),
        body: None,
        login: None,
        purposes: Vec::new(),
        guards: Vec::new(),
        until: None,
        undo: None,
        deferred_error: DeferredError::default(),
    }
}

#[reference]
impl HttpRequestBuilder {
    /// Sets the method, which defaults to `GET`.
    pub fn method<D>(mut self, method: impl Text<D>) -> Self {
        let method = method.as_text();
        self.request.method = method.to_ascii_uppercase();
        self
    }

    /// Adds a header, whose value may contain secrets and observed values.
    pub fn header(mut self, name: impl Into<String>, value: impl IntoContent) -> Self {
        self.headers.push((name.into(), value.into_content()));
        self
    }

    /// Sets the body to text, bytes, a secret or a template. The content type defaults to
    /// `application/x-www-form-urlencoded`.
    pub fn body(mut self, body: impl IntoContent) -> Self {
        self.body = Some(body.into_content());
        self
    }

    /// Sets a body of the type `application/json`. Escape secrets in it with `SecretForm::Json`.
    pub fn json(self, body: impl IntoContent) -> Self {
        self.header("Content-Type", "application/json").body(body)
    }

    /// Sends a user name and a password with basic authentication.
    pub fn basic_auth(mut self, user: impl Into<String>, password: impl IntoContent) -> Self {
        self.login = Some((user.into(), password.into_content()));
        self
    }

    /// Verifies the server against the CA certificates in a PEM file on the host.
    pub fn ca_certificate<D>(mut self, path: impl Text<D>) -> Self {
        let path = path.as_text();
        self.request.ca_certificate = self.deferred_error.catch(AbsPath::new(path));
        self
    }

    /// Authenticates with a certificate and its unencrypted key, which are PEM files on the host.
    pub fn client_certificate<D, E>(mut self, certificate: impl Text<D>, key: impl Text<E>) -> Self {
        let certificate = certificate.as_text();
        let key = key.as_text();
        let certificate = self.deferred_error.catch(AbsPath::new(certificate));
        self.request.client_certificate = certificate.zip(self.deferred_error.catch(AbsPath::new(key)));
        self
    }

    /// Accepts any server certificate. An attacker on the network can then read and change the request.
    pub const fn without_certificate_check(mut self) -> Self {
        self.request.verifies_server = false;
        self
    }

    /// Follows redirects. The headers are sent to each redirect target too, so they must not contain secrets.
    pub const fn follow_redirects(mut self) -> Self {
        self.request.follows_redirects = true;
        self
    }

    /// Adds an expected status code. By default, any status of 200-299 is expected.
    pub fn status(mut self, status: u16) -> Self {
        self.request.statuses.push(status);
        self
    }

    /// Requires the response body to contain `text`. The search covers the first 16 MiB if the request is a check, and
    /// the first 64 KiB if it makes a change.
    pub fn containing(mut self, text: impl Into<String>) -> Self {
        self.request.text = Some(text.into());
        self
    }

    /// Sets the time limit of each request. Defaults to 30 seconds.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        let timeout = self.deferred_error.catch(validate_time_limit("time limit", timeout));
        self.request.timeout = timeout.unwrap_or(self.request.timeout);
        self
    }

    /// Repeats a check until it gets the expected response or `limit` has passed. If the request makes a change, it is
    /// sent only once, and the guard is repeated until its response confirms the change.
    pub fn until(mut self, limit: Duration) -> Self {
        self.until = self.deferred_error.catch(validate_time_limit("time limit", limit));
        self
    }

    /// Sends this request unless `guard` gets its expected response. The guard is also sent during planning.
    ///
    /// If the guard gets an unexpected status other than 200-299, 404 or 410, the resource fails. After the change, the
    /// guard is sent again and must confirm that the change took effect.
    pub fn unless(mut self, guard: Self) -> Self {
        self.guards.push((guard, false));
        self
    }

    /// Sends this request only if `guard` gets its expected response. In all other respects, this method works like
    /// [`unless`](Self::unless).
    pub fn only_if(mut self, guard: Self) -> Self {
        self.guards.push((guard, true));
        self
    }

    /// Sends this request only when a watched resource changes, as in `.refresh_only().rerun_on(config)`.
    pub fn refresh_only(mut self) -> Self {
        self.purposes.push(Purpose::RefreshOnly);
        self
    }

    /// Sends this request in every `apply`, unless a guard prevents it.
    pub fn on_every_apply(mut self) -> Self {
        self.purposes.push(Purpose::EveryApply);
        self
    }

    /// Marks the request as read-only regardless of its HTTP method, so that the request can be a check or a guard.
    pub fn read_only(mut self) -> Self {
        self.purposes.push(Purpose::Check);
        self
    }

    /// Sets the request that `--prune` sends to undo the change. It is sent only if this resource made the change when
    /// it was first applied, and the guard shows that the change is still in effect.
    ///
    /// If the undo request is a `DELETE` of the guard's URL, it is skipped when an object already existed at that URL
    /// before the change.
    ///
    /// A run has only the secrets that the current definition uses, and a pruned resource is no longer in the
    /// definition. So if the guard or the undo request needs a secret, another resource on the host must still use that
    /// secret.
    pub fn undo(mut self, request: Self) -> Self {
        self.undo = Some(Box::new(request));
        self
    }

    /// Sets the name that identifies the resource in reports and references. Defaults to the method and the URL.
    pub fn name(mut self, name: impl Into<String>) -> Self {
        self.name = Some(name.into());
        self
    }

    fn render(&self, host: &HostView<'_>) -> Result<Request> {
        self.deferred_error.clone().check()?;
        let resolve =
            |(name, value): &(String, ContentSource)| -> Result<_> { Ok((name.clone(), value.clone().resolve(host)?)) };
        let mut headers: Vec<(String, Content)> = self.headers.iter().map(resolve).collect::<Result<_>>()?;
        // An explicit type overrides the one of `.json(…)`.
        let is_type = |name: &str| name.eq_ignore_ascii_case("Content-Type");
        if headers.iter().filter(|(name, _)| is_type(name)).count() > 1
            && let Some(json) = headers
                .iter()
                .position(|(name, value)| is_type(name) && *value == Content::text("application/json"))
        {
            headers.remove(json);
        }
        let request = Request {
            headers,
            body: self.body.clone().map(|body| body.resolve(host)).transpose()?,
            login: self.login.as_ref().map(resolve).transpose()?,
            ..self.request.clone()
        };
        request.validate()?;
        Ok(request)
    }

    /// Renders this request for use as the guard or the undo request of another request. Fails if it has options that
    /// do not suit this use, such as a guard of its own.
    fn render_guard_or_undo(&self, host: &HostView<'_>) -> Result<Request> {
        let request = self.render(host)?;
        let is_scheduled = self.purposes.iter().any(|purpose| *purpose != Purpose::Check);
        if is_scheduled || !self.guards.is_empty() || self.until.is_some() || self.undo.is_some() {
            return Err(Error::message(format!(
                "invalid guard or undo request {request}: expected no guard, `.until(…)` or `.undo(…)` of its own"
            )));
        }
        Ok(request)
    }
}

impl Declare for HttpRequestBuilder {
    type Out = HttpRequest;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        // Validate the request first, so that a URL with a password never appears in the resource's default name.
        self.request.validate()?;
        let name = self.name.clone().unwrap_or_else(|| self.request.to_string());
        Ok(ResourceId::new("core.http-request", name)?)
    }

    fn build(self, host: &HostView<'_>) -> Result<HttpRequest> {
        let name = self.identity()?.key;
        let request = self.render(host)?;
        let invalid = |problem: &str| Err(Error::message(format!("invalid request {name}: {problem}")));
        let guard = match self.guards.as_slice() {
            [] => None,
            [(guard, _)] if !guard.request.has_safe_method() && guard.purposes != [Purpose::Check] => {
                return invalid(
                    "plans send its guard, which must use `GET`, `HEAD` or `OPTIONS`, or be `.read_only()`",
                );
            }
            [(guard, is_only_if)] => Some(RequestGuard {
                request: guard.render_guard_or_undo(host)?,
                is_only_if: *is_only_if,
            }),
            _ => return invalid("expected at most one `.unless(…)` or `.only_if(…)`"),
        };
        let purpose = match (self.purposes.as_slice(), &guard) {
            ([], Some(_)) => Purpose::Change,
            ([], None) if request.has_safe_method() => Purpose::Check,
            ([], None) => {
                return invalid(
                    "a change needs `.unless(…)`, `.only_if(…)`, `.refresh_only()` or `.on_every_apply()`; if the \
                     request changes nothing, add `.read_only()`",
                );
            }
            ([Purpose::Check], Some(_)) => return invalid("`.read_only()` contradicts a guard"),
            ([purpose], _) => *purpose,
            _ => return invalid("expected at most one of `.read_only()`, `.refresh_only()` and `.on_every_apply()`"),
        };
        if self.undo.is_some() && purpose != Purpose::Change {
            return invalid("`.undo(…)` requires a guard, without `.refresh_only()` or `.on_every_apply()`");
        }
        if self.until.is_some() && !matches!(purpose, Purpose::Check | Purpose::Change) {
            return invalid("`.until(…)` contradicts `.refresh_only()` and `.on_every_apply()`");
        }
        Ok(HttpRequest {
            undo: self.undo.map(|undo| undo.render_guard_or_undo(host)).transpose()?,
            name,
            request,
            purpose,
            guard,
            until: self.until,
        })
    }
}

/// Observes the body of a response. Each plan and each run sends the request, so a method other than `GET` needs
/// `.read_only()`.
pub fn response_of(request: HttpRequestBuilder) -> Observation {
    Observation::of_resource(request)
}

impl BuildsSource for HttpRequestBuilder {
    fn build_source(&self, host: &HostView<'_>) -> Result<Box<dyn Resource>> {
        let built = self.clone().build(host)?;
        match built.purpose == Purpose::Check && built.until.is_none() {
            true => Ok(Box::new(built)),
            false => Err(Error::message(format!(
                "cannot observe {}: expected a request that only reads; to wait for it, use `.retry(…)` of the observation",
                built.request
            ))),
        }
    }
}

impl Rerun for HttpRequest {}

impl HttpRequest {
    fn requests(&self) -> impl Iterator<Item = &Request> {
        let guard = self.guard.iter().map(|guard| &guard.request);
        guard.chain([&self.request]).chain(&self.undo)
    }

    /// Sends the guard request, if there is one, and returns whether the change is needed.
    fn is_change_needed(&self, system: &dyn ReadSystem) -> Result<bool> {
        Ok(self.send_guard_request(system)?.is_due)
    }

    /// Sends the guard request. An error response, such as status 500, fails the resource instead of triggering the
    /// change.
    fn send_guard_request(&self, system: &dyn ReadSystem) -> Result<GuardResult> {
        let result = |is_due, exists| Ok(GuardResult { is_due, exists });
        let Some(RequestGuard { request, is_only_if }) = &self.guard else {
            return result(true, false);
        };
        match request.send_read_only(system)? {
            RequestOutcome::Expected(_) => result(*is_only_if, request.expects_success()),
            RequestOutcome::Unexpected {
                is_error: false,
                is_success,
                ..
            } => result(!is_only_if, is_success),
            RequestOutcome::Unexpected { description, .. } | RequestOutcome::Missing(description) => {
                Err(request.mismatch_error(&description))
            }
        }
    }

    /// Returns whether the undo request is a `DELETE` of the guard's URL.
    fn undo_deletes_guarded_object(&self) -> bool {
        let pair = self.undo.as_ref().zip(self.guard.as_ref());
        pair.is_some_and(|(undo, guard)| undo.method == "DELETE" && undo.url == guard.request.url)
    }

    /// Repeats the guard request until its response shows that the change took effect. Fails if that does not happen in
    /// time, because otherwise every later run would send the change again.
    fn wait_for_guard_confirmation(&self, system: &dyn ReadSystem) -> Result<()> {
        let started = Instant::now();
        loop {
            let is_last = system.is_simulated() || self.until.is_none_or(|limit| started.elapsed() >= limit.0);
            match self.is_change_needed(system) {
                Ok(false) => return Ok(()),
                Ok(true) if is_last => {
                    return Err(Error::message(format!(
                        "{} succeeded, but its guard still requires the change; correct the guard, or allow more \
                         time with `.until(…)`",
                        self.request
                    )));
                }
                Err(error) if is_last => return Err(error),
                _ => std::thread::sleep(RETRY_INTERVAL),
            }
        }
    }
}

impl Converge for HttpRequest {
    fn validate(&self) -> Result<()> {
        self.requests().try_for_each(Request::validate)
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        match self.purpose {
            Purpose::RefreshOnly => {}
            Purpose::Check => match self.request.send_read_only(system)? {
                RequestOutcome::Expected(_) => {}
                RequestOutcome::Unexpected { description, .. } | RequestOutcome::Missing(description) => {
                    match self.until {
                        Some(_) => diff.push("answer", description, self.request.describe_expected_response()),
                        None => return Err(self.request.mismatch_error(&description)),
                    }
                }
            },
            Purpose::Change | Purpose::EveryApply => {
                reject_simulated_host(&self.request.url, system)?;
                let guard = self.send_guard_request(system)?;
                if guard.is_due {
                    diff.push("sends", Shown::Absent, self.request.to_string());
                    if guard.exists && self.undo_deletes_guarded_object() {
                        diff.push(EXISTING_OBJECT_PROPERTY, "exists", "changed");
                    }
                    if let Some(body) = &self.request.body {
                        diff.push("body", Shown::Absent, Shown::content(body.to_string().as_bytes()));
                    }
                }
            }
        }
        Ok(diff.into())
    }

    fn repeats_unfinished(&self) -> bool {
        matches!(self.purpose, Purpose::Change)
    }

    fn apply(&self, system: &dyn System, _: &Diff) -> Result<()> {
        self.request.send_change(system)?;
        match self.purpose {
            Purpose::Change => self.wait_for_guard_confirmation(system),
            _ => Ok(()),
        }
    }

    fn observe(&self, system: &dyn ReadSystem) -> Result<Vec<u8>> {
        match self.request.send_read_only(system)? {
            RequestOutcome::Expected(body) => Ok(body.into()),
            RequestOutcome::Unexpected { description, .. } | RequestOutcome::Missing(description) => {
                Err(self.request.mismatch_error(&description))
            }
        }
    }

    fn step(&self) -> Option<Step> {
        match self.purpose {
            Purpose::Check => Some(Step::Wait {
                timeout: self.until.map_or(self.request.timeout.0, |limit| limit.0),
                interval: RETRY_INTERVAL,
            }),
            Purpose::EveryApply => Some(Step::EveryApply { is_change: true }),
            Purpose::Change | Purpose::RefreshOnly => None,
        }
    }

    fn refresh(&self, system: &dyn System, action: RefreshAction) -> Result<Refreshed> {
        if action != RefreshAction::Rerun {
            return Err(Error::message(format!("cannot {action} a request: use `.rerun_on(…)`")));
        }
        if self.purpose == Purpose::Check || !self.is_change_needed(system)? {
            return Ok(Refreshed::Needless);
        }
        self.request.send_change(system)?;
        Ok(Refreshed::Done)
    }

    fn has_refresh(&self, _: &dyn ReadSystem, _: Option<&Diff>, _: RefreshAction) -> Option<bool> {
        self.guard.is_none().then_some(self.purpose != Purpose::Check)
    }

    fn satisfies(&self, diff: &Diff, action: RefreshAction) -> bool {
        diff.has("sends") && action == RefreshAction::Rerun
    }

    fn is_changed_by(&self, _: RefreshAction) -> bool {
        self.purpose != Purpose::Check
    }

    fn creates(&self, _: &dyn ReadSystem, diff: &Diff, _: bool) -> Result<bool> {
        Ok(!diff.has(EXISTING_OBJECT_PROPERTY))
    }

    fn programs(&self) -> Vec<&str> {
        vec!["curl"]
    }

    fn effects(&self) -> Effects {
        let effects = Effects::none().read(Effect::Package("curl".to_owned()));
        self.requests()
            .fold(effects, |all, request| request.add_certificate_dependencies(all))
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        let mut guard = self.guard.clone()?;
        guard.is_only_if = !guard.is_only_if;
        Some(Box::new(Self {
            name: self.name.clone(),
            request: self.undo.clone()?,
            purpose: Purpose::Change,
            guard: Some(guard),
            until: self.until,
            undo: None,
        }))
    }

    fn pruning(&self) -> Option<&dyn Pruning> {
        Some(self)
    }
}

impl Pruning for HttpRequest {
    /// A request writes nothing on the host, but pruning must send its undo request.
    fn ownership(&self, creates: bool) -> Option<Ownership> {
        self.inverse().map(|_| {
            if creates {
                Ownership::Created
            } else {
                Ownership::Adopted
            }
        })
    }
}
