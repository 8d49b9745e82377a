use super::init_script;
use super::related_units::regenerate_parts;
use crate::kinds::prelude::*;
use crate::kinds::{Package, PackageUpgrade};
use crate::model::{
    Change, Entry, Reload, Subscription, UnitAction, UnitDetails, UnitSettings, UnitState, unit_template,
};
use crate::words::check_unit_name;
use std::time::Duration;

/// Longest duration that [`ServiceBuilder::watch_for`] accepts.
const MAX_WATCH_TIME: Duration = Duration::from_secs(600);

/// Ensures that a systemd unit has the given state: enabled or disabled, running or stopped, masked or unmasked.
///
/// A name without a suffix gets the suffix `.service`. Timers, sockets and other units are supported too.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(package("nginx"));
/// cx.add(file("/etc/nginx/conf.d/gzip.conf").content("gzip_comp_level 4;\n"));
/// cx.add(service("nginx").enabled().running());
/// # Ok(())
/// # }
/// ```
///
/// Properties that are not set are left unchanged. Starting or enabling a unit that does not exist is an error.
///
/// A running service restarts when its unit file, a drop-in, its package, `/etc/default/NAME` or a path that its
/// declared unit names changes. It reloads, or else restarts, for the files in `/etc/NAME/` and for `/etc/NAME.conf`.
/// Name other inputs with `.restart_on(…)` or `.reload_on(…)`.
///
/// A service is started after its unit file, drop-ins and package are in place. Before the start, systemd reloads
/// changed unit files. If the service fails right after starting, the error contains the last lines of its log.
///
/// If the service is socket-activated and its configured port has changed, a restart also moves the socket to the new
/// port.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource, Builder)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.service", key = name)]
#[builder(service, check = check_options)]
pub struct Service {
    #[param(argument, named_on)]
    name: String,
    #[param(skip)]
    enabled: Option<bool>,
    #[param(skip)]
    running: Option<bool>,
    #[param(skip)]
    masked: Option<bool>,
    #[param(skip)]
    #[serde(default)]
    ports: Vec<u16>,
    /// Sets how long `apply` watches the service after a start, restart or reload. If the service fails in that time,
    /// the resource fails. `time` can be at most ten minutes.
    ///
    /// The default is half a second, and longer for a service that had failed before its start. The watch lasts
    /// up to five seconds longer while the main process is busy. After a start, the default watch ends sooner if the
    /// service is idle: its only process sleeps, listens on a TCP port and has no other socket. Set a longer time for a
    /// program that takes longer to fail. After a restart, the time begins when the service listens again, or after 30
    /// seconds. `Duration::ZERO` turns the whole watch off.
    // Earlier releases lack this field. Omit it when it is unset, so that the catalog and its digest stay the same.
    #[param(method = watch_for(time))]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    watch: Option<Duration>,
    /// Leaves each restart pending until a person restarts the service. `status` shows it. Reloads still happen, unless
    /// a restart is pending.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    restart_by_hand: bool,
}

#[reference]
impl ServiceBuilder {
    /// Ensures that the unit starts at boot.
    ///
    /// The resource fails if nothing can start the unit at boot: its unit file has no `[Install]` section, and no other
    /// unit needs it.
    pub const fn enabled(mut self) -> Self {
        self.resource.enabled = Some(true);
        self
    }

    /// Ensures that the unit does not start at boot.
    pub const fn disabled(mut self) -> Self {
        self.resource.enabled = Some(false);
        self
    }

    /// Ensures that the unit is running.
    ///
    /// The resource fails if the unit is a one-shot service that exits after each start.
    pub const fn running(mut self) -> Self {
        self.resource.running = Some(true);
        self
    }

    /// Ensures that the unit is not running.
    ///
    /// Socket and path units could start this unit again, so they are stopped too, unless they have their own `service`
    /// resource. If [`disabled`](Self::disabled) is also set, the same applies to timers, and all three types of unit
    /// are disabled too.
    pub const fn stopped(mut self) -> Self {
        self.resource.running = Some(false);
        self
    }

    /// Ensures that the unit is masked, so that nothing can start it.
    ///
    /// A unit whose file is in `/etc/systemd/system` cannot be masked: use `.disabled().stopped()`.
    pub const fn masked(mut self) -> Self {
        self.resource.masked = Some(true);
        self
    }

    /// Declares that the service listens on this TCP port. If two services on a host declare the same port, `check`
    /// reports an error.
    ///
    /// The declaration does not configure the service to use the port. Ports of stopped services never conflict.
    pub fn listens_on(mut self, port: u16) -> Self {
        if let Err(index) = self.resource.ports.binary_search(&port) {
            self.resource.ports.insert(index, port);
        }
        self
    }

    /// Ensures that the unit is not masked.
    pub const fn unmasked(mut self) -> Self {
        self.resource.masked = Some(false);
        self
    }
}

impl Restart for Service {}
impl Reload for Service {}

impl Service {
    fn check_options(&self) -> Result<()> {
        check_unit_name(&self.name)?;
        if self.masked == Some(true) && (self.enabled == Some(true) || self.running == Some(true)) {
            return Err(Error::message(format!(
                "invalid service {}: a masked unit cannot be enabled or running",
                self.name
            )));
        }
        if self.watch.is_some_and(|time| time > MAX_WATCH_TIME) {
            return Err(Error::message(format!(
                "invalid service {}: `.watch_for(…)` is too long, expected at most ten minutes",
                self.name
            )));
        }
        Ok(())
    }

    /// Returns the full name of the unit, such as `zookeeper.service`.
    #[must_use]
    pub fn unit(&self) -> String {
        full_unit_name(&self.name)
    }

    /// Returns whether the unit should start at boot, or `None` if this is unmanaged.
    #[must_use]
    pub const fn is_enabled(&self) -> Option<bool> {
        self.enabled
    }

    /// Returns whether the unit should be running, or `None` if this is unmanaged.
    #[must_use]
    pub const fn is_running(&self) -> Option<bool> {
        self.running
    }

    /// Returns a resource that leaves the state of a unit alone, and can only refresh it.
    pub(crate) fn unmanaged(name: &str) -> Self {
        service(name).resource
    }

    /// Returns whether a refresh must wait for a person.
    pub(crate) fn leaves_pending(&self, action: RefreshAction) -> bool {
        self.restart_by_hand && action == RefreshAction::Restart
    }

    /// Returns the ID that systemd gives to each start of a service that people restart.
    pub(crate) fn start_id(&self, system: &dyn ReadSystem) -> Option<String> {
        let unit = self.restart_by_hand.then(|| self.real_name(system).ok())??;
        match system
            .entry(&AbsPath::new(format!("/run/systemd/units/invocation:{unit}")).ok()?)
            .ok()??
            .kind
        {
            PathKind::Symlink(id) => Some(id),
            _ => None,
        }
    }

    /// Returns the action that an implied trigger needs for a change of `cause`.
    pub(crate) fn follow(
        &self,
        action: RefreshAction,
        triggers: &[Subscription],
        cause: &Entry,
        diff: Option<&Diff>,
        system: &dyn ReadSystem,
    ) -> Option<RefreshAction> {
        let is_unit_file = cause.id.key.contains("/systemd/system/");
        let takes_effect = |change: &Change| match (&change.from, &change.to) {
            // The service has not been running from a package that was missing.
            (from, _) if cause.as_kind::<Package>().is_some() => change.property == "version" && *from != Shown::Absent,
            (from, _) if cause.as_kind::<PackageUpgrade>().is_some() => {
                *from != Shown::Absent && self.runs_from(&change.property, triggers)
            }
            (Shown::Text(old), Shown::Text(new)) if is_unit_file => !have_same_effect(old, new),
            (Shown::Absent, Shown::Text(new)) if is_unit_file => !have_same_effect("", new),
            _ => !["mode", "owner", "group", "real path"]
                .contains(&change.property.split(" of ").next().unwrap_or_default()),
        };
        if diff.is_some_and(|diff| !diff.changes.iter().any(takes_effect)) {
            return None;
        }

        let exists = system.unit(&self.unit()).is_ok_and(|state| state.exists);
        let Some(details) = system.unit_details(&self.unit()).ok().flatten().filter(|_| exists) else {
            return Some(action);
        };
        // The restart of a one-shot unit can be a shutdown and a setup, as for the network. One with parts is a daemon.
        let is_job = details.is_one_shot
            || details.has_exited
                && details.wanted_parts.as_ref().is_none_or(Vec::is_empty)
                && !self.is_init_script(system);
        match action {
            RefreshAction::Reload if details.can_reload && !is_job => Some(action),
            _ if details.can_start && details.can_stop && !is_job => Some(RefreshAction::Restart),
            _ => None,
        }
    }

    /// Returns whether the service follows a package, or has its name, as `postgresql` has that of `postgresql-15`.
    fn runs_from(&self, package: &str, triggers: &[Subscription]) -> bool {
        let unit = self.unit();
        let rest = package.strip_prefix(unit.split(['@', '.']).next().unwrap_or_default());
        let is_server = |rest: &str| {
            ["", "-server", "-server-core", "-ce", ".io"].contains(&rest)
                || rest
                    .strip_prefix('-')
                    .is_some_and(|version| version.parse::<u16>().is_ok())
        };
        let is_followed =
            |trigger: &Subscription| trigger.on.kind.as_str() == Package::KIND && trigger.on.key == package;
        rest.is_some_and(is_server) || triggers.iter().any(is_followed)
    }

    fn is_init_script(&self, system: &dyn ReadSystem) -> bool {
        system
            .unit(&self.unit())
            .is_ok_and(|state| state.file_state == "generated")
    }

    pub(crate) const fn watch_time(&self) -> Option<Duration> {
        self.watch
    }

    /// Returns whether a change stops and masks nothing, so that it cannot free a port for another service.
    pub(crate) fn only_starts(&self, diff: &Diff) -> bool {
        let is_harmless = |property: &str| property == "enabled" || property == "running" && self.running == Some(true);
        diff.changes.iter().all(|change| is_harmless(&change.property))
    }

    /// Splits a change into the action that enables or disables the unit, and the rest.
    pub(crate) fn split_link_change(&self, diff: &Diff) -> Option<(UnitAction, Diff)> {
        let enables = self
            .enabled
            .filter(|_| diff.has("enabled") && !diff.has("masked") && !diff.has(RESTART_FOR_ALIAS))?;
        let mut rest = diff.clone();
        rest.changes.retain(|change| change.property != "enabled");
        Some((
            if enables {
                UnitAction::Enable
            } else {
                UnitAction::Disable
            },
            rest,
        ))
    }

    pub(crate) fn requires_unit_to_exist(&self) -> bool {
        self.enabled == Some(true) || self.running == Some(true)
    }

    /// Returns the unit's real name, resolving any alias. `systemctl disable` removes aliases, so a command that runs
    /// after it would not find the unit by its alias.
    pub(crate) fn real_name(&self, system: &dyn ReadSystem) -> Result<String> {
        let details = system.unit_details(&self.unit())?;
        Ok(details.map_or_else(|| self.unit(), |details| details.name))
    }

    /// Starts the unit, and verifies that it is still active afterwards.
    pub(super) fn start(&self, system: &dyn System, unit: &str) -> Result<()> {
        restart_changed_sockets(system, unit)?;
        regenerate_parts(system, unit)?;
        let action = match init_script::find_dead_daemon(system, unit)? {
            Some(_) => UnitAction::Restart,
            None => UnitAction::Start,
        };
        self.control_unit(system, unit, action)?;
        verify_running(system, unit, UnitAction::Start)
    }

    pub(crate) fn control_unit(&self, system: &dyn System, unit: &str, action: UnitAction) -> Result<(), SystemError> {
        match self.watch {
            Some(time) => system.control_and_watch_unit(unit, action, time),
            None => system.control_unit(unit, action),
        }
    }

    fn compare_with_host(&self, system: &dyn ReadSystem, run: Option<&RunContext<'_>>) -> Result<Check> {
        let state = system.unit(&self.unit())?;
        if !state.exists {
            if self.requires_unit_to_exist() {
                return Err(SystemError::Missing {
                    what: "unit".into(),
                    name: self.unit(),
                }
                .into());
            }
            if self.masked != Some(true) {
                return Ok(Check::NoChange);
            }
        }
        let details = system.unit_details(&self.unit())?;
        let unit = details
            .as_ref()
            .map_or_else(|| self.unit(), |details| details.name.clone());
        let current = CurrentUnit {
            unit,
            state,
            details,
            system,
            run,
        };
        let mut diff = Diff::new();
        self.compare_mask(&current, &mut diff)?;
        match self.enabled {
            Some(true) => current.compare_enabled(&mut diff)?,
            Some(false) => current.compare_disabled(&mut diff)?,
            None => {}
        }
        match self.running {
            Some(true) => current.compare_running(&mut diff)?,
            Some(false) => current.compare_stopped(self.enabled == Some(false), &mut diff)?,
            None => {}
        }
        if !diff.has("running") {
            current.check_refresh_is_supported()?;
        }
        Ok(diff.into())
    }

    fn compare_mask(&self, current: &CurrentUnit<'_>, diff: &mut Diff) -> Result<()> {
        let unit = &current.unit;
        match self.masked {
            // The state `masked-runtime` is not enough, because that mask is stored in `/run` and disappears at the
            // next boot.
            Some(true) if current.state.file_state != "masked" => {
                let path = local_unit_path(unit)?;
                if *unit == self.unit() && current.system.entry(&path)?.is_some() {
                    let reason =
                        format!("{path} exists, and the mask would have the same path; use `.disabled().stopped()`");
                    return Err(unit_error("mask", unit, reason));
                }
                diff.push("masked", false, true);
            }
            Some(false) if current.is_masked() => {
                if current.details.is_some() && !current.has_removable_mask()? {
                    let reason = "its package masks it; declare an own `unit_file`, which takes precedence";
                    return Err(unit_error("unmask", unit, reason));
                }
                diff.push("masked", true, false);
            }
            None if current.is_masked() && self.requires_unit_to_exist() => {
                return Err(unit_error("start or enable", unit, "it is masked; add `.unmasked()`"));
            }
            _ => {}
        }
        Ok(())
    }
}

/// The current state of a unit on a host.
struct CurrentUnit<'s> {
    /// Real name of the unit, with any alias resolved.
    unit: String,
    state: UnitState,
    /// Further properties of the unit from systemd. `None` on simulated hosts.
    details: Option<UnitDetails>,
    system: &'s dyn ReadSystem,
    /// Context of the run. `None` if the caller passes no context, as during pruning.
    run: Option<&'s RunContext<'s>>,
}

impl CurrentUnit<'_> {
    fn is_masked(&self) -> bool {
        self.state.file_state.starts_with("masked")
    }

    /// Returns whether `systemctl unmask` can remove the mask. A mask is a link, and `systemctl` removes such links
    /// only from `/etc` and `/run`.
    fn has_removable_mask(&self) -> Result<bool> {
        for path in [
            local_unit_path(&self.unit)?,
            AbsPath::new(format!("/run/systemd/system/{}", self.unit))?,
        ] {
            if self.system.entry(&path)?.is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn is_managed(&self, part: &Effect) -> bool {
        self.run.is_some_and(|run| run.is_managed(part))
    }

    fn compare_enabled(&self, diff: &mut Diff) -> Result<()> {
        let file_state = self.state.file_state.as_str();
        let Some(details) = self.details.as_ref().filter(|_| !self.is_masked()) else {
            if !matches!(file_state, "enabled" | "alias" | "static" | "indirect" | "generated") {
                diff.push("enabled", false, true);
            }
            return Ok(());
        };
        if file_state == "enabled" {
            for target in &details.missing_links {
                diff.push(&format!("{WANTED_BY_PREFIX}{target}"), false, true);
            }
            let is_managed = |link: &&AbsPath| self.is_managed(&Effect::Path((*link).clone()));
            for link in details.outdated_links.iter().filter(|link| !is_managed(link)) {
                diff.push(&format!("{LINK_PREFIX}{link}"), true, false);
            }
            return Ok(());
        }
        // `systemctl enable` may have no effect on an `indirect` unit, or on a unit without an `[Install]` section
        // (`!can_enable`). Accept such a unit if another unit starts it. However, a unit in the state `disabled` can
        // always be enabled, even if it is an init script without an `[Install]` section.
        if file_state == "indirect" || file_state != "disabled" && !details.can_enable {
            if !details.dependents.is_empty() || self.is_started_on_demand(details)? {
                return Ok(());
            }
            if !details.can_enable {
                return Err(self.cannot_enable_error(details));
            }
        }
        diff.push("enabled", false, true);
        if details.has_loaded_alias && details.can_stop && details.can_start && self.state.is_running() {
            diff.push(RESTART_FOR_ALIAS, false, true);
        }
        Ok(())
    }

    /// Returns whether the unit is activated on demand by a socket or path unit that starts at boot.
    fn is_started_on_demand(&self, details: &UnitDetails) -> Result<bool> {
        for trigger in details.triggers.iter().filter(|trigger| unit_type(trigger) != "timer") {
            let state = self.system.unit(trigger)?;
            if matches!(state.file_state.as_str(), "enabled" | "static" | "generated") {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn cannot_enable_error(&self, details: &UnitDetails) -> Error {
        let solution = match details.triggers.first() {
            Some(trigger) => format!("enable {trigger} instead, which starts it"),
            None => "add `.wanted_by(\"multi-user.target\")` to its `unit_file`, or remove `.enabled()`".to_owned(),
        };
        let reason = format!("its file has no [Install] section, and nothing else starts it at boot; {solution}");
        unit_error("enable", &self.unit, reason)
    }

    fn compare_disabled(&self, diff: &mut Diff) -> Result<()> {
        // A unit in the state `enabled-runtime` counts as disabled, because the links that enable it are in `/run` and
        // disappear at the next boot.
        if self.state.file_state == "enabled" {
            diff.push("enabled", true, false);
        }
        let details = self.details.as_ref().filter(|_| self.run.is_some());
        if self.state.file_state != "static" {
            return Ok(());
        }
        for target in details.iter().flat_map(|details| &details.dependents) {
            if unit_type(target) == "target" && self.system.unit(target)?.active == "active" {
                let reason = format!("{target} always starts it; use `.masked()`");
                return Err(unit_error("disable", &self.unit, reason));
            }
        }
        Ok(())
    }

    fn compare_running(&self, diff: &mut Diff) -> Result<()> {
        if self.state.is_running() && init_script::find_dead_daemon(self.system, &self.unit)?.is_none() {
            let Some(details) = &self.details else { return Ok(()) };
            for (parts, suffix) in [
                (&details.failed_parts, FAILED_SUFFIX),
                (&details.stopped_parts, STOPPED_SUFFIX),
            ] {
                for part in parts
                    .iter()
                    .filter(|part| !self.is_managed(&Effect::Unit((*part).clone())))
                {
                    diff.push(&format!("{part}{suffix}"), true, false);
                }
            }
            return Ok(());
        }
        let unit = &self.unit;
        if let Some(details) = self.details.as_ref().filter(|_| !self.is_masked()) {
            if let Some(reason) = &details.load_error {
                return Err(unit_error("start", unit, reason));
            }
            if details.is_one_shot {
                let reason = "it is a one-shot service, which ends after each start; set `RemainAfterExit=yes` in its \
                              unit file, start it with a timer, or replace `.running()` by `.enabled()`";
                return Err(unit_error("apply `.running()` to", unit, reason));
            }
            if !details.can_start {
                return Err(unit_error("start", unit, "its unit file sets `RefuseManualStart=yes`"));
            }
        }
        diff.push("running", false, true);
        Ok(())
    }

    /// Computes the diff for a unit that must be stopped. Socket and path units could start the unit again, so the diff
    /// stops them too, unless another resource manages them. If `is_disabled` is set, the same applies to timers.
    fn compare_stopped(&self, is_disabled: bool, diff: &mut Diff) -> Result<()> {
        let details = self.details.as_ref();
        if !self.state.is_stopped() {
            if details.is_some_and(|details| !details.can_stop) {
                let reason = "its unit file sets `RefuseManualStop=yes`";
                return Err(unit_error("stop", &self.unit, reason));
            }
            diff.push("running", true, false);
        }
        let Some(details) = details.filter(|_| self.run.is_some()) else {
            return Ok(());
        };
        for trigger in &details.triggers {
            let is_ignored = unit_type(trigger) == "timer" && !is_disabled;
            if is_ignored || self.is_managed(&Effect::Unit(trigger.clone())) {
                continue;
            }
            let state = self.system.unit(trigger)?;
            if is_disabled && state.file_state == "enabled" {
                diff.push(&format!("{trigger}{ENABLED_SUFFIX}"), true, false);
            }
            if state.is_running() {
                diff.push(&format!("{trigger}{RUNNING_SUFFIX}"), true, false);
            }
        }
        Ok(())
    }

    /// Fails if this run will reload or restart the unit but the unit does not support that action.
    fn check_refresh_is_supported(&self) -> Result<()> {
        let action = self.run.and_then(RunContext::refresh);
        let (Some(action), Some(details)) = (action, &self.details) else {
            return Ok(());
        };
        if !self.state.is_running() {
            return Ok(());
        }
        let unit = &self.unit;
        if let Some(reason) = &details.load_error {
            return Err(unit_error(&action.to_string(), unit, reason));
        }
        match action {
            RefreshAction::Reload if !details.can_reload => {
                let reason = "its unit file has no `ExecReload=`; use `.restart_on(…)` instead of `.reload_on(…)`";
                Err(unit_error("reload", unit, reason))
            }
            RefreshAction::Restart if !details.can_start || !details.can_stop => {
                let reason = "its unit file sets `RefuseManualStart=yes` or `RefuseManualStop=yes`";
                Err(unit_error("restart", unit, reason))
            }
            _ => Ok(()),
        }
    }
}

/// Property of a running unit that restarts to get an alias. systemd would otherwise forget its process (issue 38817).
const RESTART_FOR_ALIAS: &str = "restarts for its alias";

/// Prefixes and suffixes of property names in a diff.
const WANTED_BY_PREFIX: &str = "wanted by ";
const LINK_PREFIX: &str = "link ";
const ENABLED_SUFFIX: &str = " enabled";
const RUNNING_SUFFIX: &str = " running";
const FAILED_SUFFIX: &str = " failed";
const STOPPED_SUFFIX: &str = " stopped";

/// Returns an error if the unit is not active after an action that systemd reported as successful.
fn verify_running(system: &dyn System, unit: &str, action: UnitAction) -> Result<()> {
    if system.unit(unit)?.is_running() {
        let reason = init_script::find_dead_daemon(system, unit)?;
        return reason.map_or(Ok(()), |reason| Err(unit_error(action.verb(), unit, reason)));
    }
    let details = system.unit_details(unit)?;
    let reason = match details.filter(|details| details.fails_condition) {
        Some(details) => format!(
            "a `Condition…=` of its unit file is not met: {}",
            details.conditions.join(", ")
        ),
        None if action == UnitAction::Reload => "it ended during the reload, without an error".to_owned(),
        None => "it ended right after its start, without an error".to_owned(),
    };
    Err(unit_error(action.verb(), unit, reason))
}

fn unit_error(action: &str, unit: &str, reason: impl Into<String>) -> Error {
    let error = SystemError::Unit {
        action: action.to_owned(),
        unit: unit.to_owned(),
        why: reason.into(),
    };
    error.into()
}

/// Settings that take effect without a restart, or have none.
const UNNOTICED_SETTINGS: &str = "Description Documentation ExecReload ExecStop Restart RestartSec TimeoutStopSec";

/// Returns whether two unit files differ only in what a running unit does not notice.
fn have_same_effect(one: &str, other: &str) -> bool {
    let matters = |(section, key, _): &(&str, &str, &str)| {
        *section != "Install" && !UNNOTICED_SETTINGS.split(' ').any(|name| name == *key)
    };
    let [one, other] = [one, other].map(UnitSettings::parse);
    one.lines().filter(matters).eq(other.lines().filter(matters))
}

fn local_unit_path(unit: &str) -> Result<AbsPath> {
    Ok(AbsPath::new(format!("/etc/systemd/system/{unit}"))?)
}

/// Restarts those socket units of the service `unit` whose configured port has changed. Stops the service before
/// restarting a socket. Returns whether any socket was restarted.
///
/// For example, on Ubuntu a systemd generator takes the port of `ssh.socket` from `sshd_config`, so editing that file
/// can change the port.
fn restart_changed_sockets(system: &dyn System, unit: &str) -> Result<bool> {
    let triggers = system
        .unit_details(unit)?
        .map(|details| details.triggers)
        .unwrap_or_default();
    let mut sockets = Vec::new();
    for socket in triggers.into_iter().filter(|trigger| unit_type(trigger) == "socket") {
        let has_ports = system
            .unit_details(&socket)?
            .is_some_and(|details| !details.ports.is_empty());
        if has_ports && system.unit(&socket)?.is_running() {
            sockets.push(socket);
        }
    }
    if sockets.is_empty() {
        return Ok(false);
    }
    system.reload_units()?;
    let mut has_moved = false;
    for socket in sockets {
        let details = system.unit_details(&socket)?;
        if details.is_some_and(|details| !details.closed_ports.is_empty()) {
            restart_socket(system, &socket, unit)?;
            has_moved = true;
        }
    }
    Ok(has_moved)
}

/// Returns the running service that the socket `unit` activates. Returns `None` if `unit` is not a socket or its
/// service is not running.
fn running_service_of_socket(system: &dyn System, unit: &str) -> Result<Option<String>> {
    let Some(service) = default_service_of(unit).filter(|_| unit_type(unit) == "socket") else {
        return Ok(None);
    };
    let details = system.unit_details(&service)?;
    let is_triggered = details.is_some_and(|details| details.triggers.iter().any(|trigger| trigger == unit));
    Ok((is_triggered && system.unit(&service)?.is_running()).then_some(service))
}

/// Stops a service and restarts its socket. systemd refuses to start a socket while its service is running.
fn restart_socket(system: &dyn System, socket: &str, service: &str) -> Result<()> {
    let restart = || {
        system.control_unit(service, UnitAction::Stop)?;
        system.control_unit(socket, UnitAction::Restart)
    };
    // The socket still listens after the service stops. An incoming connection can start the service again, which makes
    // the restart of the socket fail. So try twice.
    restart().or_else(|_| restart()).or_else(|error| {
        // Both attempts failed, and the service may now be stopped. Start it before returning the error, because a
        // service such as sshd may be the only way to reach the host.
        system.control_unit(service, UnitAction::Start)?;
        Err(error.into())
    })
}

/// Returns the suffix of a unit name, such as `service`.
fn unit_type(unit: &str) -> &str {
    unit.rsplit_once('.').map_or("", |(_, suffix)| suffix)
}

impl Verification for Service {
    fn warnings(&self, system: &dyn ReadSystem) -> Result<Vec<String>> {
        let unit = self.unit();
        let replaced = system.unit_details(&unit)?.and_then(|details| details.replaced_program);
        let replaced = replaced.map(|program| format!("it runs an older version of {program}"));

        let problems = replaced.into_iter().chain(init_script::find_complaint(system, &unit)?);
        Ok(problems
            .map(|problem| format!("{problem}; run `systemctl restart {unit}`"))
            .collect())
    }
}

impl Pruning for Service {
    /// Recognizes another spelling or an alias of the same unit.
    fn needs(&self, inverse: &dyn Resource, system: &dyn ReadSystem) -> bool {
        let name = |service: &Self| service.real_name(system).unwrap_or_else(|_| service.unit());
        as_kind::<Self>(inverse).is_some_and(|orphan| name(orphan) == name(self))
    }
}

impl Converge for Service {
    merge_method!({
        name: equal, enabled: either, running: either, masked: either, watch: either, ports: union, restart_by_hand: any,
    }, |service, _host| service.check_options().map(|()| service));

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        self.compare_with_host(system, None)
    }

    fn verification(&self) -> Option<&dyn Verification> {
        (self.running == Some(true)).then_some(self)
    }

    fn pruning(&self) -> Option<&dyn Pruning> {
        Some(self)
    }

    fn check_in_run(&self, system: &dyn ReadSystem, run: &RunContext<'_>) -> Result<Check> {
        self.compare_with_host(system, Some(run))
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        let unit = self.real_name(system)?;
        let change = |property: &str, desired: Option<bool>| diff.has(property).then_some(desired).flatten();
        if change("masked", self.masked) == Some(false) {
            system.control_unit(&unit, UnitAction::Unmask)?;
            // The mask hid the unit file from the check. Now that the file is visible, repeat the check, but only to
            // detect errors, such as a unit that cannot be enabled.
            let _difference = self.compare_with_host(system, None)?;
        }
        match change("enabled", self.enabled) {
            Some(true) if diff.has(RESTART_FOR_ALIAS) => self.enable_while_stopped(system, &unit)?,
            Some(true) => system.control_unit(&unit, UnitAction::Enable)?,
            Some(false) => system.control_unit(&unit, UnitAction::Disable)?,
            None => {}
        }
        let properties = || diff.changes.iter().map(|change| change.property.as_str());
        if properties().any(|property| property.starts_with(WANTED_BY_PREFIX) || property.starts_with(LINK_PREFIX)) {
            system.control_unit(&unit, UnitAction::Reenable)?;
        }
        for property in properties() {
            if let Some(trigger) = property.strip_suffix(ENABLED_SUFFIX) {
                system.control_unit(trigger, UnitAction::Disable)?;
            } else if let Some(trigger) = property.strip_suffix(RUNNING_SUFFIX) {
                system.control_unit(trigger, UnitAction::Stop)?;
            } else if let Some(part) = property
                .strip_suffix(FAILED_SUFFIX)
                .or_else(|| property.strip_suffix(STOPPED_SUFFIX))
            {
                self.control_unit(system, part, UnitAction::Start)?;
            }
        }
        match change("running", self.running) {
            Some(true) => self.start(system, &unit)?,
            Some(false) => system.control_unit(&unit, UnitAction::Stop)?,
            None => {}
        }
        if change("masked", self.masked) == Some(true) {
            // An alias such as `ctrl-alt-del.target` must not take its unit along. Its link may have the mask's path.
            if unit != self.unit() {
                system.remove(&local_unit_path(&self.unit())?)?;
            }
            system.control_unit(&self.unit(), UnitAction::Mask)?;
        }
        Ok(())
    }

    fn refresh(&self, system: &dyn System, action: RefreshAction) -> Result<Refreshed> {
        if action == RefreshAction::Rerun {
            return Err(Error::message(
                "cannot rerun a service: use `.restart_on(…)` or `.reload_on(…)`",
            ));
        }
        let former_parts = regenerate_parts(system, &self.unit())?;
        system.reload_changed_units()?;
        let unit = self.real_name(system)?;
        let is_running = system.unit(&unit)?.is_running();
        let has_moved = restart_changed_sockets(system, &unit)?;
        // A stopped unit will read its new files at its next start anyway, so start it now only if it is declared as
        // running.
        if !is_running && self.running != Some(true) {
            return Ok(if has_moved {
                Refreshed::Done
            } else {
                Refreshed::Needless
            });
        }
        let action = match action {
            // Restart a socket-activated sshd instead of reloading it. On a reload, sshd closes the socket that systemd
            // passed to it, fails to bind the port, and exits. A restart does not drop open connections.
            RefreshAction::Reload if unit == "ssh.service" && system.unit("ssh.socket")?.is_running() => {
                UnitAction::Restart
            }
            // The unit may have changed since the run chose to reload it, or the trigger may be that of an orphan.
            RefreshAction::Reload
                if is_running
                    && !self.restart_by_hand
                    && system.unit_details(&unit)?.is_some_and(|it| !it.can_reload) =>
            {
                UnitAction::Restart
            }
            RefreshAction::Reload if is_running && !has_moved => UnitAction::Reload,
            RefreshAction::Reload => UnitAction::Start,
            _ => UnitAction::Restart,
        };
        if action == UnitAction::Restart
            && let Some(service) = running_service_of_socket(system, &unit)?
        {
            restart_socket(system, &unit, &service)?;
            system.control_unit(&service, UnitAction::Start)?;
        } else {
            self.refresh_with_parts(system, &unit, action, &former_parts)?;
        }
        // A job, or a service that another unit starts on demand, may end at any time.
        let is_daemon = |details: UnitDetails| !details.is_one_shot && details.triggers.is_empty();
        if self.running == Some(true) || system.unit_details(&unit)?.is_some_and(is_daemon) {
            verify_running(system, &unit, action)?;
        }
        Ok(Refreshed::Done)
    }

    fn has_refresh(&self, system: &dyn ReadSystem, own: Option<&Diff>, action: RefreshAction) -> Option<bool> {
        if self.leaves_pending(action) {
            return Some(false);
        }
        if self.running == Some(true) {
            return Some(true);
        }
        // No refresh is needed if this run starts or stops the unit anyway.
        if own.is_some_and(|diff| diff.has("running")) {
            return Some(false);
        }
        let state = system.unit(&self.unit()).ok().filter(|state| state.exists)?;
        if state.is_running() {
            return Some(true);
        }
        // The service is stopped, but a socket unit may listen on its behalf. A refresh restarts that socket if its
        // port has changed, so the answer is unknown (`None`) for a service with a socket.
        let triggers = system.unit_details(&self.unit()).ok()?.map(|details| details.triggers);
        let has_socket = triggers.is_some_and(|triggers| triggers.iter().any(|trigger| unit_type(trigger) == "socket"));
        (!has_socket).then_some(false)
    }

    /// Returns whether applying `diff` counts as creating the unit, so that pruning may undo it. That is the case if
    /// `diff` starts or enables a unit that is neither running nor enabled. A stopped but enabled unit counts too if a
    /// run created its package or unit file (`is_provider_created`), because many packages enable their own units.
    fn creates(&self, system: &dyn ReadSystem, diff: &Diff, is_provider_created: bool) -> Result<bool> {
        let activates =
            self.enabled == Some(true) && diff.has("enabled") || self.running == Some(true) && diff.has("running");
        if !activates {
            return Ok(false);
        }
        let state = system.unit(&self.unit())?;
        let was_enabled = matches!(state.file_state.as_str(), "enabled" | "enabled-runtime");
        Ok(state.is_stopped() && (is_provider_created || !was_enabled))
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        let off = |desired: Option<bool>| (desired == Some(true)).then_some(false);
        self.requires_unit_to_exist().then(|| {
            let inverse = Self {
                enabled: off(self.enabled),
                running: off(self.running),
                masked: None,
                ..self.clone()
            };
            Box::new(inverse) as Box<dyn Resource>
        })
    }

    fn satisfies(&self, diff: &Diff, action: RefreshAction) -> bool {
        diff.has("running") && self.running == Some(true) && action != RefreshAction::Rerun
    }

    fn is_refreshed_by_boot(&self, action: RefreshAction) -> bool {
        action != RefreshAction::Rerun
    }

    fn effects(&self) -> Effects {
        let unit = self.unit();
        let mut effects = Effects::none()
            .write(Effect::Unit(unit.clone()))
            .read(Effect::Unit(unit.clone()));
        if self.running != Some(false) {
            effects.writes.extend(self.ports.iter().copied().map(Effect::Port));
        }
        if self.masked == Some(true) {
            effects.writes.extend(local_unit_path(&unit).ok().map(Effect::Path));
        }
        let others = unit_template(&unit).into_iter().chain(default_service_of(&unit));
        for unit in std::iter::once(unit.clone()).chain(others) {
            for directory in ["/etc", "/run", "/usr/lib", "/lib"] {
                let file = format!("{directory}/systemd/system/{unit}");
                effects = effects
                    .read_if(AbsPath::new(&file).ok().map(Effect::Path))
                    .read_if(AbsPath::new(format!("{file}.d")).ok().map(Effect::Tree));
            }
        }
        let stem = unit.strip_suffix(".service").unwrap_or(&unit);
        for directory in ["/etc/init.d", "/etc/default"] {
            let path = AbsPath::new(format!("{directory}/{stem}"));
            effects = effects.read_if(path.ok().map(Effect::Path));
        }
        effects
    }
}

/// Returns the service that a timer, path or socket starts by default.
fn default_service_of(unit: &str) -> Option<String> {
    let (stem, suffix) = unit.rsplit_once('.')?;
    matches!(suffix, "timer" | "path" | "socket").then(|| format!("{stem}.service"))
}
