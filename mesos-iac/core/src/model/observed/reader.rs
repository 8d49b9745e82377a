//! The catalog entry that reads an observed value on its host.

use super::Observed;
use super::queries::Query;
use super::steps::Step;
use super::types::ValueType;
use crate::model::run::checks::{check_unit_is_active, run_health_check};
use crate::model::run::exchange::MAX_VALUE_BYTES;
use crate::model::run::turns::Moment;
use crate::model::run::updates::CompiledHostCheck;
use crate::model::{
    Check, Converge, Diff, Effect, Effects, Ended, Error, Invocation, Layer, Probe, ReadSystem, Resource, Result,
    System, SystemError, Work, short_role_name,
};
use crate::words::{AbsPath, HostName, SecretText, ValueRef};
use mesos_iac_macros::Resource;
use serde::{Deserialize, Deserializer, Serialize};

/// End of the message for a value whose file is missing in a sandbox.
pub(crate) const TRY_VALUE_HINT: &str = "create the file there to try a value";

/// The catalog entry of an observation. It describes where the host reads the value, and how it converts the value.
#[derive(Debug, Clone, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.value", key = name)]
pub(crate) struct ValueReader {
    pub(super) name: String,
    pub(super) source: Source,
    pub(super) secret: bool,
    pub(super) trim: Trim,
    pub(super) parse: Option<ValueType>,
    pub(super) fallback: Option<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) steps: Vec<Step>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Source {
    File(AbsPath),
    Output(Invocation),
    Existence(AbsPath),
    Success(Invocation),
    Query(Query),
    /// A `completed` observation, which has no value and signals that its dependencies are done. If the run does not
    /// apply those dependencies, they are listed here, and the host checks that they are already in their desired
    /// state.
    Completion(Vec<Box<dyn Resource>>),
    /// Another observed value.
    Value(Observed),
    /// The answer of a resource that only reads, such as an HTTP request.
    Resource(Box<dyn Resource>),
    Leader(LeaderQuery),
}

/// The question whether this host does the work of a role for all its hosts. In a rolling update, the scheduler answers.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct LeaderQuery {
    /// Qualified name of the role.
    pub(crate) role: String,
    pub(crate) moment: Moment,
    #[serde(deserialize_with = "read_checks")]
    pub(crate) checks: Vec<CompiledHostCheck>,
    /// The units of the role's services.
    pub(crate) units: Vec<String>,
}

/// Reuses the code that reads checks from a request. A second copy for the deserializer of kinds would enlarge the agent.
fn read_checks<'de, D: Deserializer<'de>>(input: D) -> std::result::Result<Vec<CompiledHostCheck>, D::Error> {
    serde_json::from_value(Deserialize::deserialize(input)?).map_err(serde::de::Error::custom)
}

impl LeaderQuery {
    fn read(&self, system: &dyn ReadSystem) -> Result<bool> {
        let is_running = self.units.iter().all(|unit| check_unit_is_active(system, unit).is_ok());
        match self.checks.iter().try_for_each(|check| run_health_check(system, check)) {
            Err(error @ Error::System(SystemError::Unknowable { .. })) => Err(error),
            _ if !is_running => Err(Error::System(SystemError::Unknowable {
                system: format!("a host that does not run {}", short_role_name(&self.role)),
                what: "whether it will lead".to_owned(),
            })),
            result => Ok(result.is_ok()),
        }
    }
}

/// The characters that the host trims from a value. Every variant except `Nothing` also removes a byte order mark.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Trim {
    Nothing,
    #[default]
    LastLineEnding,
    WhiteSpace,
}

impl Source {
    pub(super) fn default_name(&self) -> String {
        match self {
            Self::File(path) => path.to_string(),
            Self::Output(invocation) => invocation.command.to_string(),
            Self::Existence(path) => format!("existence of {path}"),
            Self::Success(invocation) => format!("success of {}", invocation.command),
            Self::Query(query) => query.to_string(),
            Self::Completion(_) => String::new(),
            Self::Leader(LeaderQuery { role, moment, .. }) => match (short_role_name(role), moment) {
                (role, Moment::Membership) => format!("healthy member of {role}"),
                (role, Moment::BeforeUpdate) => format!("leader of {role} before its update"),
                (role, _) => format!("leader of {role} after its update"),
            },
            Self::Value(other) => format!("value of {}", other.value),
            Self::Resource(resource) => format!("response of {}", resource.id().map(|id| id.key).unwrap_or_default()),
        }
    }
}

impl ValueReader {
    /// Reads the source as text, and performs the steps. The fallback replaces the final result.
    fn read_and_compute(&self, system: &dyn ReadSystem) -> Result<SecretText> {
        const MISSING: &str = "\0missing";
        let source = Self {
            steps: Vec::new(),
            parse: None,
            fallback: self.fallback.as_ref().map(|_| MISSING.to_owned()),
            ..self.clone()
        };
        let text = String::from_utf8(source.read(system)?.expose().to_vec())
            .map_err(|_| Error::message("invalid value: expected UTF-8 text to compute with"))?;
        let mut value = Some(text).filter(|text| self.fallback.is_none() || text != MISSING);
        for step in &self.steps {
            let Some(text) = value else { break };
            value = step
                .apply(&text)
                .map_err(|reason| Error::message(format!("step `{step}` failed: {reason}")))?;
            if value.is_none() && self.fallback.is_none() {
                let shown = if self.secret {
                    "the secret".to_owned()
                } else {
                    excerpt(&system.redacted(text))
                };
                return Err(Error::message(format!(
                    "step `{step}` found nothing in {shown}; for such values, set a fallback with `.or(…)`"
                )));
            }
        }
        let value = value.or_else(|| self.fallback.clone()).unwrap_or_default();
        self.validate_and_normalize(value.as_bytes(), |text| system.redacted(text))
            .map(SecretText::new)
    }

    pub(crate) const fn leader_query(&self) -> Option<&LeaderQuery> {
        match &self.source {
            Source::Leader(query) => Some(query),
            _ => None,
        }
    }

    pub(crate) const fn leader_query_mut(&mut self) -> Option<&mut LeaderQuery> {
        match &mut self.source {
            Source::Leader(query) => Some(query),
            _ => None,
        }
    }

    pub(crate) fn value_ref(&self, host: &HostName) -> ValueRef {
        ValueRef {
            host: host.clone(),
            name: self.name.clone(),
            is_secret: self.secret,
        }
    }

    /// Returns a copy of the observation for a run that does not apply its `dependencies`. If this is a `completed`
    /// observation, the copy checks that they are already in their desired state, instead of waiting for them.
    #[cfg(any(feature = "controller", feature = "testing"))]
    pub(super) fn with_dependencies_to_verify(&self, dependencies: &[&crate::model::Entry]) -> Self {
        let mut reader = self.clone();
        if let Source::Completion(required) = &mut reader.source {
            let verifiable = dependencies.iter().filter(|entry| {
                let has_state =
                    !entry.is_anchor() && !entry.id.is_observed_value() && entry.resource.behavior().step().is_none();
                has_state && !entry.uses_observed_values()
            });
            required.extend(verifiable.map(|entry| entry.resource.clone()));
        }
        reader
    }

    /// Returns an entry that has a value only if the resources are in their desired state.
    #[cfg(any(feature = "controller", feature = "testing"))]
    pub(crate) fn verifying(name: &str, resources: &[&crate::model::Entry]) -> Option<crate::model::Entry> {
        let reader = Self {
            name: name.to_owned(),
            source: Source::Completion(Vec::new()),
            secret: false,
            trim: Trim::Nothing,
            parse: None,
            fallback: None,
            steps: Vec::new(),
        };
        crate::model::Entry::unmanaged(Box::new(reader.with_dependencies_to_verify(resources))).ok()
    }

    pub(super) fn check_fallback(&self) -> Result<()> {
        match self
            .fallback
            .as_ref()
            .map(|fallback| self.validate_and_normalize(fallback.as_bytes(), |text| text))
        {
            Some(Err(error)) => Err(Error::message(format!(
                "invalid `.or(…)` of value[{}]: {error}",
                self.name
            ))),
            _ => Ok(()),
        }
    }

    /// Reads and validates the value. Errors never contain a secret value.
    pub(crate) fn read(&self, system: &dyn ReadSystem) -> Result<SecretText> {
        if !self.steps.is_empty() {
            return self.read_and_compute(system);
        }
        let bytes = match &self.source {
            Source::Value(other) => crate::model::Content::from(other).reveal(system)?,
            Source::Resource(resource) => match (resource.behavior().observe(system), &self.fallback) {
                (Err(Error::Message(_)), Some(fallback)) => fallback.clone().into(),
                (result, _) => result?,
            },
            Source::File(path) => self.read_file(path, system)?,
            Source::Output(invocation) | Source::Success(invocation) => self.read_from_command(invocation, system)?,
            Source::Existence(path) => system.entry(&system.resolve(path)?)?.is_some().to_string().into(),
            Source::Leader(query) => query.read(system)?.to_string().into(),
            Source::Query(query) => query.read(system, self.fallback.as_ref())?.into(),
            Source::Completion(required) => {
                required
                    .iter()
                    .try_for_each(|resource| verify_already_applied(&**resource, system))?;
                return Ok(SecretText::new(Vec::new()));
            }
        };
        self.validate_and_normalize(&bytes, |text| system.redacted(text))
            .map(SecretText::new)
    }

    fn read_file(&self, path: &AbsPath, system: &dyn ReadSystem) -> Result<Vec<u8>> {
        match system.read(path)?.or_else(|| self.fallback.clone().map(Vec::from)) {
            Some(bytes) => Ok(bytes),
            // A system that runs no commands is a sandbox, which lacks the files that packages, services and the kernel
            // provide. The missing file might exist on a real host, so report its content as unknown.
            None if !system.runs_commands() => Err(SystemError::Unknowable {
                system: "a sandbox".into(),
                what: format!("the content of {path}: {TRY_VALUE_HINT}"),
            }
            .into()),
            None => Err(Error::message(format!(
                "cannot observe {path}: the file does not exist; wait for it with `.after(…)` or `.retry(…)`, or set a \
                 fallback with `.or(…)`"
            ))),
        }
    }

    fn read_from_command(&self, invocation: &Invocation, system: &dyn ReadSystem) -> Result<Vec<u8>> {
        if let Some(fallback) = &self.fallback
            && !system.has_program(invocation.command.program())?
        {
            return Ok(fallback.clone().into());
        }
        // Capture one byte more than the limit, so that `validate_and_normalize` can detect output that is too long.
        let output = system.capture(invocation, MAX_VALUE_BYTES + 1)?;
        match (&self.source, output.ended, &self.fallback) {
            (Source::Success(_), Ended::Exit(status), _) => Ok((status == 0).to_string().into()),
            (_, Ended::Exit(0), _) => Ok(output.stdout),
            (_, Ended::Exit(_), Some(fallback)) => Ok(fallback.clone().into()),
            (_, ended, _) => Err(SystemError::Tool {
                command: invocation.command.clone(),
                ended,
                stderr: match self.secret {
                    true => "(the output is hidden, because the value is secret)".to_owned(),
                    false => String::from_utf8_lossy(&output.stderr).into_owned(),
                },
            }
            .into()),
        }
    }

    fn validate_and_normalize(&self, bytes: &[u8], redact: impl Fn(String) -> String) -> Result<Vec<u8>> {
        let invalid = |reason: &str| Error::message(format!("invalid value: {reason}"));
        if bytes.len() > MAX_VALUE_BYTES {
            return Err(invalid(&format!("it exceeds the limit of {MAX_VALUE_BYTES} bytes")));
        }
        let text = str::from_utf8(bytes).map(|text| text.strip_prefix('\u{feff}').unwrap_or(text));
        if self.secret && text.is_ok_and(|text| text.trim().is_empty()) {
            return Err(invalid("the secret is empty"));
        }
        if self.trim == Trim::Nothing && self.parse.is_none() {
            return Ok(bytes.to_vec());
        }
        let text = text.map_err(|_| invalid("expected UTF-8 text; for binary data, add `.verbatim()`"))?;
        let text = match self.trim {
            Trim::WhiteSpace => text.trim(),
            // The source has already lost its last line ending. That of a field, such as a key, belongs to the value.
            _ if !self.steps.is_empty() => text,
            _ => text
                .strip_suffix("\r\n")
                .or_else(|| text.strip_suffix('\n'))
                .unwrap_or(text),
        };
        let value_type = self.parse.unwrap_or(ValueType::Text);
        value_type.normalize(text).map(Vec::from).ok_or_else(|| {
            let shown = if self.secret {
                "(secret)".to_owned()
            } else {
                excerpt(&redact(text.to_owned()))
            };
            Error::message(format!(
                "invalid value {shown}: expected {}",
                value_type.describe_valid_values()
            ))
        })
    }
}

/// Returns the first 60 characters of `text` in quotes, for use in an error message.
pub(super) fn excerpt(text: &str) -> String {
    let start = format!("{text:.60}");
    format!("{start:?}{}", if start.len() < text.len() { "…" } else { "" })
}

/// Checks that a resource is already in its desired state. Guard commands that are not read-only must not run here, so
/// a resource that needs one is assumed to be in its desired state.
fn verify_already_applied(resource: &dyn Resource, system: &dyn ReadSystem) -> Result<()> {
    match resource.behavior().check(&ReadOnlyGuardLayer(system)) {
        Ok(Check::NoChange) | Err(Error::System(SystemError::GuardNotRun { .. })) => Ok(()),
        Ok(Check::Change(_)) => Err(Error::message(format!(
            "{} is not applied, and its host is not selected; add the host to `--limit`",
            resource.id()?
        ))),
        Err(error) => Err(error),
    }
}

struct ReadOnlyGuardLayer<'s>(&'s dyn ReadSystem);

impl Layer for ReadOnlyGuardLayer<'_> {
    fn underlying_system(&self) -> &dyn ReadSystem {
        self.0
    }

    fn check_probe_allowed(&self, probe: &Probe) -> Result<(), SystemError> {
        match probe.read_only {
            true => Ok(()),
            false => Err(SystemError::GuardNotRun {
                command: probe.invocation.command.clone(),
            }),
        }
    }
}

impl Converge for ValueReader {
    /// Checks that the program of an observed command is installed. This method does not read the value; plans and runs
    /// call [`ValueReader::read`] for that.
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        for program in self.programs() {
            if !system.has_program(program)? {
                return Err(Error::message(format!("cannot start `{program}`: it is not installed")));
            }
        }
        Ok(Check::NoChange)
    }

    fn apply(&self, _: &dyn System, _: &Diff) -> Result<()> {
        Ok(())
    }

    fn work(&self, _: &Diff) -> Work {
        Work::Beside
    }

    fn programs(&self) -> Vec<&str> {
        match &self.source {
            Source::Output(invocation) | Source::Success(invocation) if self.fallback.is_none() => {
                vec![invocation.command.program()]
            }
            Source::Resource(resource) => resource.behavior().programs(),
            _ => Vec::new(),
        }
    }

    fn effects(&self) -> Effects {
        match &self.source {
            Source::File(path) | Source::Existence(path) => Effects::none().read(Effect::Path(path.clone())),
            Source::Output(invocation) | Source::Success(invocation) => {
                Effects::none().run(&invocation.command).surroundings(invocation)
            }
            Source::Query(query) => query.effects(),
            Source::Resource(resource) => resource.behavior().effects(),
            Source::Completion(_) | Source::Value(_) | Source::Leader(_) => Effects::none(),
        }
    }
}
