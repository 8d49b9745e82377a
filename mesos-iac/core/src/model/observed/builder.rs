use super::reader::{LeaderQuery, Source, Trim, ValueReader};
use super::steps::Step;
use super::types::ValueType;
use super::{Observed, ObservedType};
use crate::model::run::turns::Moment;
use crate::model::{
    Add as _, Declare as _, Dependencies, Dependency, Error, HostView, Invocation, Parts, Resource, Result, invoke,
};
use crate::words::{AbsPath, HumanDuration, Text, ValueRef, Words, check_account_name, visible};
use std::marker::PhantomData;
use std::sync::Arc;
use std::time::Duration;

/// Default time limit of a command that an observation runs.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(60);

/// Description of a value that a host reads during a run. Pass it to `cx.observe`. Created by [`content_of`],
/// [`output_of`], [`existence_of`], [`success_of`] and [`completed`].
#[derive(Debug, Clone)]
#[must_use = "an observation has no effect until it is passed to `cx.observe`"]
pub struct Observation<T = String> {
    source: Result<Source>,
    options: Options,
    of_type: PhantomData<fn() -> T>,
}

#[derive(Debug, Clone, Default)]
struct Options {
    name: Option<String>,
    is_secret: bool,
    trim: Trim,
    parse: Option<ValueType>,
    fallback: Option<String>,
    after: Option<Vec<Dependency>>,
    retry: Option<(u32, Duration)>,
    steps: Vec<Step>,
    /// The source, if it depends on the host.
    request: Option<Arc<dyn BuildsSource>>,
}

/// Observes the text of a file, without a byte order mark and without the last line ending.
pub fn content_of(path: impl Into<String>) -> Observation {
    Observation::new(AbsPath::new(path.into()).map(Source::File).map_err(Error::from))
}

/// Observes the standard output of a command, without the last line ending. The command must exit with status 0.
///
/// The command must change nothing, because plans run it too.
pub fn output_of<W: Into<String>>(command: impl Words<W>) -> Observation {
    Observation::new(build_invocation(command.into_words()).map(Source::Output))
}

/// Observes whether a path exists. Links are followed.
pub fn existence_of(path: impl Into<String>) -> Observation<bool> {
    Observation::new(AbsPath::new(path.into()).map(Source::Existence).map_err(Error::from))
}

/// Observes whether a command exits with status 0. A missing program, a signal and a timeout are errors.
///
/// The command must change nothing, because plans run it too.
pub fn success_of<W: Into<String>>(command: impl Words<W>) -> Observation<bool> {
    Observation::new(build_invocation(command.into_words()).map(Source::Success))
}

/// Creates an observation that completes once a role's resources are applied and its services are restarted. Other
/// hosts can wait for this observation with `.after(…)`.
pub fn completed(name: impl Into<String>) -> Observation<()> {
    Observation::new(Ok(Source::Completion(Vec::new()))).named(name)
}

/// Observes whether this host does the work of a role. The compiler adds the checks of the role's rolling update.
pub(crate) fn leadership_of(role: &str, moment: Moment) -> Observation<bool> {
    let query = LeaderQuery {
        role: role.to_owned(),
        moment,
        checks: Vec::new(),
        units: Vec::new(),
    };
    Observation::new(Ok(Source::Leader(query)))
}

/// Observes a value that is already observed, to compute something else from it. The result of a secret is secret.
pub fn value_of<T: ObservedType>(value: &Observed<T>) -> Observation<T> {
    let mut observation = Observation::new(Ok(Source::Value(Observed::new(value.value.clone()))));
    observation.options.is_secret = value.value.is_secret;
    observation.options.trim = Trim::Nothing;
    observation.options.parse = Some(T::TYPE).filter(|of_type| *of_type != ValueType::Text);
    observation
}

/// The builder of a resource whose [`Converge::observe`](crate::model::Converge::observe) gives a value.
pub(crate) trait BuildsSource: std::fmt::Debug + Send + Sync {
    fn build_source(&self, host: &HostView<'_>) -> Result<Box<dyn Resource>>;
}

fn build_invocation<W: Into<String>>(command: impl IntoIterator<Item = W>) -> Result<Invocation> {
    Ok(invoke(command)?.timeout(DEFAULT_TIMEOUT))
}

impl Observation {
    /// Makes the host parse the value as `T`. Surrounding white space is ignored, unless `T` is `String`.
    pub fn parse<T: ObservedType>(mut self) -> Observation<T> {
        self.options.parse = Some(T::TYPE);
        Observation {
            source: self.source,
            options: self.options,
            of_type: PhantomData,
        }
    }

    /// Removes all white space around the value. By default, only the last line ending is removed.
    pub const fn trim(mut self) -> Self {
        self.options.trim = Trim::WhiteSpace;
        self
    }

    /// Keeps all bytes, including the last line ending. The value may then be binary.
    pub const fn verbatim(mut self) -> Self {
        self.options.trim = Trim::Nothing;
        self
    }
}

impl<T> Observation<T> {
    pub(crate) fn of_resource(builder: impl BuildsSource + 'static) -> Self {
        let mut observation = Self::new(Err(Error::message(
            "invalid observation: set the options on the request",
        )));
        observation.options.request = Some(Arc::new(builder));
        observation
    }

    /// Appends a step whose result has the type `U`.
    pub(super) fn then<U: ObservedType>(mut self, step: Step) -> Observation<U> {
        self.options.steps.push(step);
        self.options.parse = Some(U::TYPE);
        Observation {
            source: self.source,
            options: self.options,
            of_type: PhantomData,
        }
    }

    pub(super) fn new(source: Result<Source>) -> Self {
        Self {
            source,
            options: Options::default(),
            of_type: PhantomData,
        }
    }

    /// Sets the name under which reports show the value. Defaults to the path or the command. Observations with the
    /// same name are read only once. Without a name, their dependencies must be equal too.
    pub fn named(mut self, name: impl Into<String>) -> Self {
        self.options.name = Some(name.into());
        self
    }

    /// Hides the value in plans and reports. Files that contain the value get mode 0600 by default.
    pub const fn secret(mut self) -> Self {
        self.options.is_secret = true;
        self
    }

    /// Sets a fallback value. It is used if the observed file, program, account or package is missing, or if the
    /// command of [`output_of`] exits with a nonzero status.
    pub fn or(mut self, fallback: impl ToString) -> Self
    where
        T: ObservedType,
    {
        self.options.fallback = Some(fallback.to_string());
        self
    }

    /// Reads the value only after `dependencies` are applied and their pending restarts are done. The observation then
    /// no longer waits for its default dependencies.
    pub fn after(mut self, dependencies: impl Dependencies) -> Self {
        dependencies.add_to(self.options.after.get_or_insert_default());
        self
    }

    /// Reads the value without waiting for the resources of the role that declares the observation. If a resource
    /// provides the observed file or program, the observation still waits for that resource.
    pub fn early(self) -> Self {
        self.after(None::<Dependency>)
    }

    /// Retries a failed observation up to `times` times, with a pause before each attempt. Plans do not retry.
    pub const fn retry(mut self, times: u32, pause: Duration) -> Self {
        self.options.retry = Some((times, pause));
        self
    }

    /// Sets the user who runs the command. Defaults to root.
    pub fn user<D>(self, user: impl Text<D>) -> Self {
        let user = user.as_text();
        self.configure_command("user", |invocation| {
            invocation.user = Some(user.to_owned());
            Ok(check_account_name(user)?)
        })
    }

    /// Sets the time limit of the command. Defaults to one minute.
    pub fn timeout(self, timeout: Duration) -> Self {
        self.configure_command("timeout", |invocation| {
            invocation.time_out = HumanDuration(timeout);
            Ok(())
        })
    }

    fn configure_command(mut self, method: &str, configure: impl FnOnce(&mut Invocation) -> Result<()>) -> Self {
        self.options.request = None;
        self.source = self.source.and_then(|mut source| match &mut source {
            Source::Output(invocation) | Source::Success(invocation) => configure(invocation).map(|()| source),
            _ => Err(Error::message(format!(
                "invalid observation: `.{method}(…)` applies only to `output_of` and `success_of`"
            ))),
        });
        self
    }

    pub(crate) const fn has_name(&self) -> bool {
        self.options.name.is_some()
    }

    pub(crate) const fn is_completion(&self) -> bool {
        matches!(self.source, Ok(Source::Completion(_)))
    }

    /// Returns the declaration of the observation and a reference to its value. The observation waits for the
    /// dependencies in `default_after`, unless `after` or `early` was called.
    pub(crate) fn build(self, host: &HostView<'_>, default_after: impl Dependencies) -> Result<(Parts, Observed<T>)> {
        let options = self.options;
        let source = match options.request {
            Some(request) => Source::Resource(request.build_source(host)?),
            None => self.source?,
        };
        options.steps.iter().try_for_each(Step::check)?;
        let name = options.name.unwrap_or_else(|| {
            options
                .steps
                .iter()
                .fold(source.default_name(), |name, step| format!("{name} | {step}"))
        });
        // The default name can contain a command with placeholders (`«value.…»`) for other observed values. Remove `«`
        // and `»`, so that a placeholder in the name is never replaced with its value.
        let name = visible(&name).replace(['«', '»'], "");
        if name.trim().is_empty() {
            return Err(Error::message("invalid observation: its name is empty"));
        }
        let parse = match source {
            Source::Existence(_) | Source::Success(_) | Source::Leader(_) => Some(ValueType::Bool),
            _ => options.parse,
        };
        let reader = ValueReader {
            name,
            source,
            secret: options.is_secret,
            trim: options.trim,
            parse,
            fallback: options.fallback,
            steps: options.steps,
        };
        reader.check_fallback()?;
        let value: ValueRef = reader.value_ref(host.label());
        let mut declared = match options.after {
            Some(dependencies) => reader.after(dependencies),
            None => reader.after(default_after),
        };
        if let Some((times, pause)) = options.retry {
            declared = declared.retry(times, pause);
        }
        Ok((
            declared.into_parts(host)?,
            Observed {
                is_json: parse.is_some_and(ValueType::is_json),
                ..Observed::new(value)
            },
        ))
    }
}
