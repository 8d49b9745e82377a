use super::calendar::validate_schedule;
use super::unit_file::{UnitFileBuilder, unit_file};
use crate::kinds::File;
use crate::kinds::prelude::*;
use crate::model::warnings::{JOB_MISREAD, warn};
use std::time::Duration;

/// Builder for a systemd timer; see [`timer()`].
#[derive(Debug, Clone)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
pub struct TimerBuilder {
    file: UnitFileBuilder,
    /// The arguments of `on_calendar`.
    schedules: Vec<String>,
    deferred_error: DeferredError,
}

/// Ensures that the unit file of a systemd timer exists. Declares the [`File`] `/etc/systemd/system/NAME.timer`.
///
/// A timer starts the service with the same name. Declare three resources: the service's unit file, the timer, and a
/// [`service`](crate::kinds::service()) resource for `NAME.timer`, which activates the timer.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # use std::time::Duration;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(unit_file("bridge.service").service("Type", "oneshot").exec_start(["/usr/local/bin/bridge"]));
/// cx.add(timer("bridge").on_boot(Duration::from_secs(30)).on_unit_active(Duration::from_secs(60)));
/// # Ok(())
/// # }
/// ```
///
/// The timer file sets `WantedBy=timers.target`, so `.enabled()` on the `service` resource activates the timer at boot.
/// By default, the timer may fire up to a minute late; see [`accuracy`](TimerBuilder::accuracy).
#[reference]
pub fn timer(name: impl AsRef<str>) -> TimerBuilder {
    let name = name.as_ref();
    let stem = name.strip_suffix(".timer").unwrap_or(name);
    TimerBuilder {
        file: unit_file(format!("{stem}.timer")).unit("Description", format!("Timer of {stem}")),
        schedules: Vec::new(),
        deferred_error: DeferredError::default(),
    }
}

#[reference]
impl TimerBuilder {
    /// Adds a schedule in the calendar format of systemd, such as `daily`, `Mon *-*-* 04:00:00` or `*:0/5`.
    pub fn on_calendar<D>(mut self, times: impl Text<D>) -> Self {
        let times = times.as_text();
        let times = self.deferred_error.catch(validate_single_line("timer schedule", times));
        self.schedules.extend(times.clone());
        self.set_timer_option("OnCalendar", times.unwrap_or_default())
    }

    /// Starts the service this long after the host has booted.
    pub fn on_boot(self, after: Duration) -> Self {
        self.set_timer_option("OnBootSec", format_duration(after))
    }

    /// Starts the service this long after the timer was started.
    pub fn on_active(self, after: Duration) -> Self {
        self.set_timer_option("OnActiveSec", format_duration(after))
    }

    /// Starts the service again this long after its last start. The first start needs another trigger, such as
    /// [`on_boot`](Self::on_boot).
    pub fn on_unit_active(self, after: Duration) -> Self {
        self.set_timer_option("OnUnitActiveSec", format_duration(after))
    }

    /// Starts the service again this long after it last stopped. The first start needs another trigger, such as
    /// [`on_boot`](Self::on_boot).
    pub fn on_unit_inactive(self, after: Duration) -> Self {
        self.set_timer_option("OnUnitInactiveSec", format_duration(after))
    }

    /// Delays each start by a random time up to this limit, so that many hosts do not start the service at once.
    pub fn randomized_delay(self, max: Duration) -> Self {
        self.set_timer_option("RandomizedDelaySec", format_duration(max))
    }

    /// Allows systemd to start the service up to this much later than scheduled. Defaults to one minute.
    pub fn accuracy(self, within: Duration) -> Self {
        self.set_timer_option("AccuracySec", format_duration(within))
    }

    /// Starts the service after boot if the host was down at a scheduled time. Applies only to
    /// [`on_calendar`](Self::on_calendar).
    pub fn persistent(self) -> Self {
        self.set_timer_option("Persistent", "true")
    }

    /// Sets the unit that the timer starts. Defaults to the service with the same name as the timer.
    pub fn starts<D>(self, unit: impl Text<D>) -> Self {
        let unit = unit.as_text();
        let unit = full_unit_name(unit);
        self.set_timer_option("Unit", unit)
    }

    /// Ensures that the timer file does not exist. This does not stop a running timer.
    pub fn absent(mut self) -> Self {
        self.file = self.file.absent();
        self
    }

    fn set_timer_option(mut self, key: &str, value: impl AsRef<str>) -> Self {
        self.file = self.file.set("Timer", key, value);
        self
    }
}

/// Formats a duration for systemd.
fn format_duration(duration: Duration) -> String {
    match duration.subsec_millis() {
        0 => format!("{}s", duration.as_secs()),
        _ => format!("{}ms", duration.as_millis()),
    }
}

/// Warns about the schedules that the systemd of `host` ignores. Fails if they leave the timer without a trigger, because
/// systemd refuses to start such a timer.
fn check_schedules(schedules: &[String], file: &UnitFileBuilder, host: &HostView<'_>) -> Result<()> {
    let version = host.os().and_then(|os| os.version.as_deref()?.split('.').next());
    let lacks_ranges = host.family() == Some(Family::RedHat) && matches!(version, Some("7" | "2"));
    let find_error = |times: &String| {
        let expected = "a list such as `Mon,Tue`, because systemd 219 ignores a schedule with `..`";
        let error = validate_schedule(times).err();
        error.or_else(|| {
            (lacks_ranges && times.contains("..")).then(|| invalid_error("timer schedule", times, expected))
        })
    };
    let errors: Vec<Error> = schedules.iter().filter_map(find_error).collect();
    let is_other = |key: &str| key.starts_with("On") && key != "OnCalendar";
    let has_schedule = errors.len() < schedules.len();
    let has_trigger = has_schedule || file.has_setting("Timer", is_other);
    // `OnUnitActiveSec` and `OnUnitInactiveSec` count from an earlier run of the service.
    let hint = match has_schedule || file.has_setting("Timer", |key| is_other(key) && !key.starts_with("OnUnit")) {
        true => "correct the schedule; systemd starts the timer without it",
        false => "correct the schedule; the timer has no other initial trigger, so it never starts its service",
    };
    for error in errors {
        if !has_trigger {
            return Err(error);
        }
        let finding = JOB_MISREAD.finding(error.to_string());
        warn(finding.hint(hint));
    }
    Ok(())
}

impl Declare for TimerBuilder {
    type Out = File;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        self.file.identity()
    }

    fn build(self, host: &HostView<'_>) -> Result<File> {
        self.deferred_error.check()?;
        if self.file.is_present() {
            check_schedules(&self.schedules, &self.file, host)?;
        }
        if self.file.is_present() && !self.file.has_setting("Timer", |key| key.starts_with("On")) {
            return Err(Error::message(format!(
                "incomplete timer {}: a schedule is required, for example `.on_calendar(\"daily\")`",
                self.file.identity()?.key
            )));
        }
        self.file.wanted_by("timers.target").build(host)
    }
}
