use super::guard::{Guard, IntoGuard, RenderedGuard};
use crate::kinds::downloads::curl::format_error_suffix;
use crate::kinds::prelude::*;
use crate::model::{Expression, ObservedCondition};
use std::time::Duration;

/// Requirements that a host must meet; see [`assertion()`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.assertion", key = name)]
pub struct Assertion {
    name: String,
    message: String,
    /// Each condition with its description.
    conditions: Vec<(Expression, String)>,
    present: Vec<AbsPath>,
    absent: Vec<AbsPath>,
    commands: Vec<RenderedGuard>,
}

/// Ensures that dependent resources are applied only if the host meets a requirement.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// let mounted = cx.add(assertion("mount the data disk first").command(["mountpoint", "-q", "/srv"]));
/// cx.add(directory("/srv/shop").after(mounted));
///
/// let cores = cx.observe(output_of(["nproc"]).parse::<u32>())?;
/// cx.add(assertion("the shop needs four cores").that(cores.is_at_least(4)));
/// # Ok(())
/// # }
/// ```
///
/// An assertion changes nothing. If one of its requirements is not met, the plan and the run fail with `message`.
/// Resources that depend on the assertion are skipped, but all others are still applied. A plan reports the assertion's
/// result as unknown if one of its dependencies has yet to be changed.
#[derive(Debug, Clone, Builder)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
#[builder(assertion, standalone)]
pub struct AssertionBuilder {
    /// Sets the name that identifies the resource in reports and references. Defaults to the message.
    name: Option<String>,
    #[param(argument)]
    message: String,
    #[param(skip)]
    conditions: Vec<Expression>,
    /// Requires that a path exists. Links are followed.
    #[param(each = file)]
    present: Vec<AbsPath>,
    /// Requires that a path does not exist.
    #[param(each = file_absent)]
    absent: Vec<AbsPath>,
    #[param(skip)]
    commands: Vec<Guard>,
    deferred_error: DeferredError,
}

#[reference]
impl AssertionBuilder {
    /// Requires that a condition on observed values is true.
    pub fn that(mut self, condition: impl Into<ObservedCondition>) -> Self {
        self.conditions.extend(self.deferred_error.catch(condition.into().0));
        self
    }

    /// Requires that a command exits with status 0. The command must change nothing, because plans run it too.
    pub fn command(mut self, command: impl IntoGuard) -> Self {
        self.commands.extend(self.deferred_error.catch(command.into_guard()));
        self
    }
}

impl Declare for AssertionBuilder {
    type Out = Assertion;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        let name = self.name.as_ref().unwrap_or(&self.message);
        Ok(ResourceId::new("core.assertion", name.clone())?)
    }

    fn build(self, host: &HostView<'_>) -> Result<Assertion> {
        let name = self.identity()?.key;
        self.deferred_error.check()?;
        if self.conditions.len() + self.present.len() + self.absent.len() + self.commands.len() == 0 {
            return Err(Error::message(format!(
                "incomplete assertion {name:?}: expected `.that(…)`, `.file(…)`, `.file_absent(…)` or `.command(…)`"
            )));
        }
        let describe = |condition: Expression| {
            let description = condition.describe(host.label());
            (condition, description)
        };
        let render = |mut guard: Guard| {
            guard.probe.read_only = true;
            guard.render(host)
        };
        Ok(Assertion {
            name,
            message: self.message,
            conditions: self.conditions.into_iter().map(describe).collect(),
            present: self.present,
            absent: self.absent,
            commands: self.commands.into_iter().map(render).collect::<Result<_>>()?,
        })
    }
}

impl Assertion {
    /// Describes the first requirement that the host does not meet.
    fn find_violation(&self, system: &dyn ReadSystem) -> Result<Option<String>> {
        for (condition, description) in &self.conditions {
            if !condition.holds_on(system)? {
                return Ok(Some(format!("expected that {description}")));
            }
        }
        for path in &self.absent {
            if system.entry(path)?.is_some() {
                return Ok(Some(format!("{path} exists")));
            }
        }
        for path in &self.present {
            if system.entry(&system.resolve(path)?)?.is_some() {
                continue;
            }
            // A simulated host lacks the files of the operating system, so a path that is missing here may exist on the
            // real host.
            if system.is_simulated() {
                return Err(Error::System(SystemError::Unknowable {
                    system: "a simulated host".into(),
                    what: format!("whether {path} exists"),
                }));
            }
            return Ok(Some(format!("{path} does not exist")));
        }
        for guard in &self.commands {
            let output = system.probe_with(&guard.probe, &guard.private.reveal(system)?)?;
            if output.ended != Ended::Exit(0) {
                let stderr = format_error_suffix(&String::from_utf8_lossy(&output.stderr), system);
                return Ok(Some(format!("`{}` failed: {}{stderr}", guard.describe(), output.ended)));
            }
        }
        Ok(None)
    }
}

impl Converge for Assertion {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        match self.find_violation(system)? {
            Some(violation) => Err(Error::message(format!("{} ({violation})", self.message))),
            None => Ok(Check::NoChange),
        }
    }

    fn apply(&self, _: &dyn System, _: &Diff) -> Result<()> {
        Err(Error::message(format!(
            "cannot apply {}: a run can only check it",
            self.name
        )))
    }

    /// Schedules the assertion like a `wait_for` resource with a timeout of zero. A run therefore performs the pending
    /// restarts of the assertion's dependencies before it checks the assertion.
    fn step(&self) -> Option<Step> {
        Some(Step::Wait {
            timeout: Duration::ZERO,
            interval: Duration::ZERO,
        })
    }

    fn programs(&self) -> Vec<&str> {
        self.commands.iter().map(RenderedGuard::program).collect()
    }

    /// Returns the dependencies of the assertion. They omit the paths that must be absent and the paths in command
    /// arguments. A resource that creates such a path may itself depend on the assertion, which would form a cycle.
    fn effects(&self) -> Effects {
        let paths = self.present.iter().cloned().map(Effect::Path);
        let invocations = self.commands.iter().map(|guard| &guard.probe.invocation);
        invocations.fold(paths.fold(Effects::none(), Effects::read), |effects, invocation| {
            effects.program(&invocation.command).surroundings(invocation)
        })
    }

    fn compilation(&self) -> Option<&dyn Compilation> {
        Some(self)
    }
}

impl Compilation for Assertion {
    fn absent_paths(&self) -> &[AbsPath] {
        &self.absent
    }
}
