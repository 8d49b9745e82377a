use super::guard::{Guard, IntoGuard, RenderedGuard};
use crate::kinds::prelude::*;
use crate::model::{Declared, Dependencies};
use std::time::Duration;

/// A reboot with its conditions; see [`reboot()`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.reboot", key = name)]
pub struct Reboot {
    name: String,
    paths: Vec<AbsPath>,
    guards: Vec<RebootGuard>,
    pub(crate) timeout: HumanDuration,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct RebootGuard {
    guard: RenderedGuard,
    /// `true` if the host must reboot when the guard succeeds, `false` if it must reboot when the guard fails.
    answer: bool,
}

/// Ensures that the host is rebooted when a changed resource, a file or a command indicates that a reboot is needed.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// let modules = cx.add(file("/etc/modprobe.d/nouveau.conf").content("blacklist nouveau\n"));
/// let rebooted = cx.add(reboot().if_exists("/run/reboot-required").on_change_of(modules));
/// cx.add(service("render").running().after(rebooted));
/// # Ok(())
/// # }
/// ```
///
/// The host reboots if at least one condition holds. `apply` waits until the host is back, and continues with the
/// remaining resources. The resource fails if a condition still holds after the reboot.
#[derive(Debug, Clone, Builder)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
#[builder(reboot, standalone)]
pub struct RebootBuilder {
    /// Sets the name that distinguishes several reboots of one host. Defaults to `host`.
    #[param(default = "host")]
    name: String,
    /// Reboots if a path exists.
    #[param(each = if_exists)]
    paths: Vec<AbsPath>,
    #[param(skip)]
    guards: Vec<(Guard, bool)>,
    #[param(skip)]
    watches_resources: bool,
    /// Sets how long to wait for the host to come back. Defaults to ten minutes.
    #[param(default = Duration::from_secs(600))]
    timeout: Duration,
    deferred_error: DeferredError,
}

#[reference]
impl RebootBuilder {
    /// Reboots if `guard` exits with status 0. Any status other than 0 and 1 is an error.
    pub fn if_succeeds(self, guard: impl IntoGuard) -> Self {
        self.add_guard(guard, true)
    }

    /// Reboots if `guard` exits with status 1. Any status other than 0 and 1 is an error.
    pub fn if_fails(self, guard: impl IntoGuard) -> Self {
        self.add_guard(guard, false)
    }

    /// Reboots if one of the resources has changed since the last boot. Call this method last on the builder.
    pub fn on_change_of(mut self, resources: impl Dependencies) -> Declared<Self> {
        self.watches_resources = true;
        self.restart_on(resources)
    }

    fn add_guard(mut self, guard: impl IntoGuard, answer: bool) -> Self {
        let guard = self.deferred_error.catch(guard.into_guard());
        self.guards.extend(guard.map(|guard| (guard, answer)));
        self
    }
}

impl Declare for RebootBuilder {
    type Out = Reboot;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        Ok(ResourceId::new("core.reboot", &self.name)?)
    }

    fn build(self, host: &HostView<'_>) -> Result<Reboot> {
        self.deferred_error.check()?;
        let is_word = self
            .name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
        if !is_word || !(1..=64).contains(&self.name.len()) {
            return Err(Error::message(format!(
                "invalid name {:?}: expected 1 to 64 letters, digits, `-` or `_`",
                self.name
            )));
        }
        if self.paths.is_empty() && self.guards.is_empty() && !self.watches_resources {
            return Err(Error::message(
                "missing condition of `reboot()`: expected `.on_change_of(…)`, `.if_exists(…)`, `.if_succeeds(…)` or \
                 `.if_fails(…)`",
            ));
        }
        let build = |(guard, answer): (Guard, bool)| guard.render(host).map(|guard| RebootGuard { guard, answer });
        Ok(Reboot {
            name: self.name,
            paths: self.paths,
            guards: self.guards.into_iter().map(build).collect::<Result<_>>()?,
            timeout: validate_time_limit("time limit", self.timeout)?,
        })
    }
}

impl Restart for Reboot {}

fn diff_for_reboot(reason: &str) -> Check {
    let mut diff = Diff::new();
    diff.push("reboots", Shown::Absent, format!("because {reason}"));
    diff.into()
}

impl Reboot {
    pub(crate) const NO_CONTROLLER: &'static str =
        "cannot reboot: only `apply` of a cluster program can reconnect to the host";

    /// Returns whether the resource has conditions that test a path or run a command.
    pub(crate) const fn has_path_or_command_conditions(&self) -> bool {
        !(self.paths.is_empty() && self.guards.is_empty())
    }

    /// Returns a description of the first reboot condition that is true, if any.
    pub(crate) fn find_reason_to_reboot(&self, system: &dyn ReadSystem) -> Result<Option<String>> {
        for path in &self.paths {
            if system.entry(path)?.is_some() {
                return Ok(Some(format!("{path} exists")));
            }
        }
        for RebootGuard { guard, answer } in &self.guards {
            if guard.private.run_guard(&guard.probe, system)? == *answer {
                let result = if *answer { "succeeds" } else { "fails" };
                return Ok(Some(format!("`{}` {result}", guard.describe())));
            }
        }
        Ok(None)
    }

    /// Returns the path of the marker file that prevents repeated reboots. A run writes this file if a reboot condition
    /// still holds after the reboot. The file is in `/run`, so it disappears at the next boot.
    pub(crate) fn marker_path(&self) -> Result<AbsPath> {
        Ok(AbsPath::new(format!("/run/mesos-iac-rebooted-{}", self.name))?)
    }
}

impl Converge for Reboot {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let Some(reason) = self.find_reason_to_reboot(system)? else {
            return Ok(Check::NoChange);
        };
        let marker = self.marker_path()?;
        if system.entry(&marker)?.is_some() {
            return Err(Error::message(format!(
                "{reason} even after a reboot; use a condition that the reboot ends, or remove {marker} to allow \
                 another reboot"
            )));
        }
        Ok(diff_for_reboot(&reason))
    }

    fn check_in_run(&self, system: &dyn ReadSystem, run: &RunContext<'_>) -> Result<Check> {
        match run.refresh() {
            Some(_) => Ok(diff_for_reboot("a watched resource has changed")),
            None => self.check(system),
        }
    }

    /// Simulates the reboot. A run on a real host does not call this method, but asks the controller to reboot the
    /// host.
    fn apply(&self, system: &dyn System, _: &Diff) -> Result<()> {
        if !system.is_simulated() {
            return Err(Error::message(Self::NO_CONTROLLER));
        }
        for path in &self.paths {
            let is_volatile = ["/run/", "/var/run/"]
                .iter()
                .any(|directory| path.as_str().starts_with(directory));
            if is_volatile && system.entry(path)?.is_some() {
                system.remove(path)?;
            }
        }
        Ok(())
    }

    /// Always fails, because this method cannot reboot the host. Normally, the check sees the pending refresh and
    /// requests the reboot. A run calls this method only if it has skipped the check.
    fn refresh(&self, _: &dyn System, _: RefreshAction) -> Result<Refreshed> {
        Err(Error::message(
            "the reboot stays pending: run `apply` again with this resource",
        ))
    }

    fn step(&self) -> Option<Step> {
        Some(Step::Reboot)
    }

    fn is_refreshed_by_boot(&self, _: RefreshAction) -> bool {
        true
    }

    fn satisfies(&self, _: &Diff, _: RefreshAction) -> bool {
        true
    }

    fn programs(&self) -> Vec<&str> {
        self.guards
            .iter()
            .map(|RebootGuard { guard, .. }| guard.program())
            .collect()
    }

    fn effects(&self) -> Effects {
        let guards = self.guards.iter();
        guards.fold(Effects::none(), |effects, RebootGuard { guard, .. }| {
            guard.add_effects(effects)
        })
    }
}
