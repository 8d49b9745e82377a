//! Reads the state of systemd units over D-Bus, and changes it with `systemctl`.

use super::accounts::missing_error;
use super::bus::Connection;
use super::bus_message::{Argument, MethodCall, Value};
use super::convert::command;
use super::errors::reason;
use super::freshness::RecentAnswers;
use super::process::Call;
use super::root::Root;
use super::trace::{self, Activity};
use super::unit_files::sysv_is_enabled;
use super::unit_jobs::UnitJobs;
use super::unit_sources::UnitFilesDigest;
use super::unit_watch::{Disturbance, Watch, into_text};
use crate::model::{Ended, Output, SystemError, UnitAction, UnitDetails, UnitState};
use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

type Result<T> = std::result::Result<T, SystemError>;
type Replies = Vec<std::result::Result<Value, (String, String)>>;

/// Time limit for a response from systemd. It is long, because systemd doesn't respond while it reloads its units.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);

/// Time limit for starting or stopping a unit. The unit's own timeout, 90 seconds by default, usually expires first.
pub(super) const CONTROL_TIMEOUT: Duration = Duration::from_secs(900);

/// Number of lines from a unit's journal to include in an error message.
pub(super) const JOURNAL_LINES: u8 = 10;

/// Prefixes of the lines in which `systemctl` refers the user to the logs. Errors show the journal entries instead of
/// these lines.
pub(super) const SEE_LOGS_PREFIXES: [&str; 2] = ["See system logs", "See \"systemctl status"];

/// State of a failed service that systemd will start again.
pub(super) const AUTO_RESTART_STATE: &str = "auto-restart";

pub(super) const SYSTEMD_BUS_NAME: &str = "org.freedesktop.systemd1";
const PROPERTIES_INTERFACE: &str = "org.freedesktop.DBus.Properties";
pub(super) const UNIT_INTERFACE: &str = "org.freedesktop.systemd1.Unit";
pub(super) const SERVICE_INTERFACE: &str = "org.freedesktop.systemd1.Service";

/// Client for systemd on the running host. It connects on first use.
#[derive(Debug, Default)]
pub(super) struct Systemd {
    connection: Mutex<Option<Connection>>,
    pub(super) jobs: UnitJobs,
    pub(super) known_details: RecentAnswers<UnitDetails>,
    /// All properties of units that systemd does not keep in memory.
    unloaded_units: RecentAnswers<Option<Arc<Value>>>,
    /// Has an answer if systemd has loaded the current unit files.
    scans: RecentAnswers<()>,
    /// The services that have failed again while a question waited, so that later questions need not wait.
    pub(super) seen_failing: Mutex<BTreeSet<String>>,
    pub(super) began: super::postgres_reload::RunStart,
}

impl Systemd {
    /// Returns the state of the unit with the full name `name`, such as `cron.service`. systemd loads the unit if
    /// necessary.
    pub(super) fn unit_state(&self, root: &Root, name: &str) -> Result<UnitState> {
        check_name(name)?;
        let names = [
            "LoadState",
            "ActiveState",
            "SubState",
            "UnitFileState",
            "NeedDaemonReload",
            "SourcePath",
        ];
        let [load, active, sub_state, file_state, needs_reload, source] = self.required_properties(name, names)?;
        let (load, mut active) = (into_text(load), into_text(active));
        // While systemd waits to restart a failed unit, it reports the unit as "activating", as if it were starting
        // normally. Report `AUTO_RESTART_STATE` instead, so that callers can tell the difference.
        let sub_state = into_text(sub_state);
        if (sub_state == "running" || active == "activating") && self.keeps_failing(name)? {
            AUTO_RESTART_STATE.clone_into(&mut active);
        }
        // A unit keeps running after its file is removed. So a unit without a file counts as missing only if it is not
        // running.
        if load == "not-found" && matches!(active.as_str(), "inactive" | "failed" | "") {
            return Ok(UnitState::default());
        }
        let (source, mut file_state) = (into_text(source), into_text(file_state));
        if file_state.is_empty() {
            file_state = self.unit_file_state(name)?;
        }
        let script = ["/etc/init.d/", "/etc/rc.d/init.d/"]
            .into_iter()
            .find_map(|directory| source.strip_prefix(directory));
        // Check whether systemd generated this unit from a SysV init script. Such a unit has the file state
        // `generated`. Old versions of systemd report `bad` or an empty string instead.
        if let ("generated" | "bad" | "", Some(script)) = (file_state.as_str(), script) {
            // The file state does not show whether the script starts at boot, so check the links in `/etc/rc?.d`.
            let is_enabled = sysv_is_enabled(root, script)?;
            file_state = String::from(if is_enabled { "enabled" } else { "disabled" });
        }
        Ok(UnitState {
            exists: true,
            file_state,
            active,
            needs_reload: needs_reload == Value::Flag(true),
        })
    }

    /// Performs an action on a unit and waits for the action to finish. After a start, restart or reload, watches
    /// whether the service fails. If `watch` is set, it determines how long to watch.
    pub(super) fn control(&self, root: &Root, name: &str, action: UnitAction, watch: Option<Duration>) -> Result<()> {
        let state = self.unit_state(root, name)?;
        if !state.exists && action != UnitAction::Mask {
            return Err(missing_error("unit", name));
        }
        let is_start = matches!(action, UnitAction::Start | UnitAction::Restart);
        if is_start || action == UnitAction::Reload {
            self.reload_if_changed(state.needs_reload)?;
        }
        if is_start {
            // systemd refuses to start a service that has failed too often in a short time, even if its configuration
            // is fixed now. So reset the failure count first.
            self.call_manager("ResetFailedUnit", name)?;
        }
        let changes_links = changes_links(action);
        let since = SystemTime::now();
        let disturbance = match state.active.as_str() {
            AUTO_RESTART_STATE | "activating" | "deactivating" if is_start => Some(Disturbance::StartInLoop),
            "failed" if is_start => Some(Disturbance::StartAfterFailure),
            _ if is_start => Some(Disturbance::Start),
            _ => (action == UnitAction::Reload).then_some(Disturbance::Reload),
        };
        let mut watch = disturbance
            .map(|disturbance| Watch::prepare(self, name, disturbance, since, watch))
            .transpose()?;
        let verb = match action {
            // The service has failed, and systemd will restart it after a delay. `start` would wait for that delay, so
            // use `restart`.
            UnitAction::Start if state.active == AUTO_RESTART_STATE => UnitAction::Restart.verb(),
            action => action.verb(),
        };
        let mut words = vec!["systemctl", "--no-ask-password", "--quiet", verb];
        match action {
            UnitAction::QueueStart | UnitAction::QueueStop => words.push("--no-block"),
            UnitAction::Unmask if state.file_state == "masked-runtime" => words.push("--runtime"),
            _ => {}
        }
        if changes_links {
            // `systemctl` would reload systemd after changing the links. Turn that off to avoid reloading twice:
            // `self.reload()` below is needed anyway, because it also records which unit files systemd has loaded.
            words.push("--no-reload");
        }
        words.extend(["--", name]);
        let command = command(words)?;
        let run_alone = || {
            self.disconnect();
            Call::new(&command, CONTROL_TIMEOUT).run()
        };
        let output = match &mut watch {
            // A shared `systemctl` returns only after its slowest job, when this service may have failed again.
            Some(watch) if watch.may_loop() => self.jobs.run_apart(|| {
                let output = run_alone()?;
                watch.excuse_earlier_restart().map(|()| output)
            })?,
            Some(_) if self.jobs.has_tasks() => self.jobs.submit(verb, name, || self.disconnect())?,
            _ => run_alone()?,
        };
        if output.ended == Ended::Exit(0) {
            if changes_links {
                self.reload()?;
            }
            if watch.is_some() {
                self.jobs.begin_watch();
            }
            return watch.map_or(Ok(()), Watch::run);
        }
        let stderr = String::from_utf8_lossy(&output.stderr);
        let is_reference = |line: &&str| SEE_LOGS_PREFIXES.iter().any(|reference| line.starts_with(reference));
        let lines: Vec<&str> = stderr.trim().lines().filter(|line| !is_reference(line)).collect();
        let mut stderr = lines.join("\n");
        if let Some(words) = journal_entries(name, Some(since), JOURNAL_LINES)
            .or_else(|| stderr.is_empty().then(|| status_output(name)).flatten())
        {
            stderr.push('\n');
            stderr.push_str(&words);
        }
        Err(SystemError::Tool {
            command,
            ended: output.ended,
            stderr,
        })
    }

    /// Reloads systemd if any unit file has changed since the last reload. The caller sets `is_outdated` if systemd
    /// itself has reported a changed unit file, which forces the reload.
    pub(super) fn reload_if_changed(&self, is_outdated: bool) -> Result<()> {
        if is_outdated {
            return self.reload();
        }
        self.scans
            .get_or_ask("", || match UnitFilesDigest::current().is_loaded() {
                true => Ok(()),
                false => self.reload(),
            })
    }

    /// Enables and disables units, and then reloads systemd once.
    pub(super) fn change_links(&self, changes: &[(String, UnitAction)]) -> Result<()> {
        changes.iter().try_for_each(|(unit, _)| check_name(unit))?;
        self.disconnect();
        // Keep the order, because `Also=` lets one change affect the unit of another.
        for equal in changes.chunk_by(|a, b| a.1 == b.1) {
            let words = [
                "systemctl",
                "--no-ask-password",
                "--quiet",
                equal[0].1.verb(),
                "--no-reload",
                "--",
            ];
            let units = equal.iter().map(|(unit, _)| unit.as_str());
            Call::new(&command(words.into_iter().chain(units))?, CONTROL_TIMEOUT).run_checked()?;
        }
        self.reload()
    }

    /// Closes the connection. Otherwise, systemd would send a signal for each change of a unit.
    fn disconnect(&self) {
        *self.connection.lock().unwrap_or_else(PoisonError::into_inner) = None;
    }

    /// Reloads all unit files.
    pub(super) fn reload(&self) -> Result<()> {
        require_systemd()?;
        self.disconnect();
        let command = command(["systemctl", "--no-ask-password", "--quiet", "daemon-reload"])?;
        let sources = UnitFilesDigest::current();
        Call::new(&command, CONTROL_TIMEOUT).run_checked()?;
        sources.record_as_loaded();
        Ok(())
    }

    fn required_properties<const N: usize>(&self, unit: &str, names: [&str; N]) -> Result<[Value; N]> {
        let mut values = names.map(|_| Value::Other);
        for (value, reply) in values
            .iter_mut()
            .zip(self.request_properties(unit, names.map(|name| (UNIT_INTERFACE, name)))?)
        {
            *value = reply
                .map_err(|(_, text)| SystemError::Other(format!("cannot read the state of the unit {unit}: {text}")))?;
        }
        Ok(values)
    }

    /// Returns the named properties of a unit. Unsupported properties are returned as [`Value::Other`].
    pub(super) fn optional_properties<const N: usize>(
        &self,
        unit: &str,
        names: [(&str, &str); N],
    ) -> Result<[Value; N]> {
        let mut values = names.map(|_| Value::Other);
        for (value, reply) in values.iter_mut().zip(self.request_properties(unit, names)?) {
            *value = reply.unwrap_or(Value::Other);
        }
        Ok(values)
    }

    /// Requests properties of a unit. `names` holds the interface and name of each property.
    fn request_properties<const N: usize>(&self, unit: &str, names: [(&str, &str); N]) -> Result<Replies> {
        let path = &unit_object_path(unit);
        // systemd reads the files of an unused unit again for each call, so ask for all its properties at once.
        if self.call_manager("GetUnit", unit)?.is_none()
            && let Some(all) = self
                .unloaded_units
                .get_or_ask(unit, || self.request_all_properties(path))?
            && let Value::Properties(all) = &*all
        {
            let value = |(interface, name): (&str, &str)| {
                let is_own = interface == UNIT_INTERFACE
                    || interface.rsplit('.').next().map(str::to_lowercase).as_deref() == unit.rsplit('.').next();
                Ok(all.get(name).filter(|_| is_own).cloned().unwrap_or(Value::Other))
            };
            return Ok(names.into_iter().map(value).collect());
        }
        let arguments = names.map(|(interface, name)| [Argument::Text(interface), Argument::Text(name)]);
        let calls = arguments.each_ref().map(|arguments| MethodCall {
            destination: SYSTEMD_BUS_NAME,
            path,
            interface: PROPERTIES_INTERFACE,
            member: "Get",
            arguments,
        });
        self.send_calls(&calls)
    }

    /// Returns the properties of all interfaces of an object, or `None` if they cannot be read in one call.
    fn request_all_properties(&self, path: &str) -> Result<Option<Arc<Value>>> {
        let call = MethodCall {
            destination: SYSTEMD_BUS_NAME,
            path,
            interface: PROPERTIES_INTERFACE,
            member: "GetAll",
            arguments: &[Argument::Text("")],
        };
        let all = self.send_calls(&[call])?.pop().and_then(std::result::Result::ok);
        Ok(all
            .filter(|all| matches!(all, Value::Properties(all) if all.contains_key("LoadState")))
            .map(Arc::new))
    }

    /// Asks systemd for the state of a unit file, such as `enabled`. Reading the `UnitFileState` property is not
    /// enough: older versions of systemd leave it empty for units without their own file.
    fn unit_file_state(&self, name: &str) -> Result<String> {
        match self.call_manager("GetUnitFileState", name)? {
            Some(Value::Text(state)) => Ok(state),
            // Units such as mounts and devices have no file.
            _ => Ok(String::new()),
        }
    }

    /// Calls the method `member` of the systemd manager, with the unit `name` as the only argument. Returns `None` if
    /// systemd responds with an error.
    pub(super) fn call_manager(&self, member: &str, name: &str) -> Result<Option<Value>> {
        let call = MethodCall {
            destination: SYSTEMD_BUS_NAME,
            path: "/org/freedesktop/systemd1",
            interface: "org.freedesktop.systemd1.Manager",
            member,
            arguments: &[Argument::Text(name)],
        };
        Ok(self.send_calls(&[call])?.pop().and_then(std::result::Result::ok))
    }

    pub(super) fn send_calls(&self, calls: &[MethodCall<'_>]) -> Result<Replies> {
        trace::measure(Activity::SystemdQuery, || self.connect_and_call(calls))
    }

    fn connect_and_call(&self, calls: &[MethodCall<'_>]) -> Result<Replies> {
        let failed = |error: io::Error| SystemError::Other(format!("cannot query systemd: {}", reason(&error)));
        let mut held = self.connection.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(connection) = held.as_mut() {
            match connection.call_methods(calls, RESPONSE_TIMEOUT) {
                Ok(replies) => return Ok(replies),
                // systemd closes its connections when it is upgraded. Reconnect below and send the calls again. Every
                // call is safe to repeat.
                Err(error) if was_closed(&error) => {}
                Err(error) => {
                    // Drop the connection, so that a late response is not mistaken for the response to the next
                    // request.
                    *held = None;
                    return Err(failed(error));
                }
            }
        }
        *held = None;
        let mut connection = connect()?;
        let replies = connection.call_methods(calls, RESPONSE_TIMEOUT).map_err(failed)?;
        *held = Some(connection);
        drop(held);
        Ok(replies)
    }
}

pub(super) const fn changes_links(action: UnitAction) -> bool {
    matches!(
        action,
        UnitAction::Enable | UnitAction::Reenable | UnitAction::Disable | UnitAction::Mask | UnitAction::Unmask
    )
}

fn was_closed(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::UnexpectedEof
            | io::ErrorKind::BrokenPipe
            | io::ErrorKind::ConnectionReset
            | io::ErrorKind::NotConnected
    )
}

/// Returns whether systemd manages this host.
pub(super) fn is_running() -> bool {
    Path::new("/run/systemd/system").is_dir()
}

fn require_systemd() -> Result<()> {
    if is_running() {
        return Ok(());
    }
    Err(SystemError::Unsupported {
        what: "systemd".into(),
        why: "services require a running systemd".into(),
    })
}

/// Connects to systemd's private socket, or to the system bus if that fails. The private socket is preferred because it
/// keeps working while the bus restarts, but only root can use it.
fn connect() -> Result<Connection> {
    require_systemd()?;
    Connection::connect_to_peer(Path::new("/run/systemd/private"), RESPONSE_TIMEOUT)
        .or_else(|_| Connection::connect_to_bus(Path::new("/run/dbus/system_bus_socket"), RESPONSE_TIMEOUT))
        .map_err(|error| SystemError::Other(format!("cannot connect to systemd: {}", reason(&error))))
}

pub(super) fn since_option(time: SystemTime) -> String {
    let since = time.duration_since(UNIX_EPOCH).unwrap_or_default();
    format!("--since=@{}.{:06}", since.as_secs(), since.subsec_micros())
}

/// Returns the last journal entries that the unit wrote, and the entry that states the cause of a failure. If there are
/// none, returns systemd's own entries about the unit.
pub(super) fn journal_entries(name: &str, since: Option<SystemTime>, lines: u8) -> Option<String> {
    let since = since.map(since_option);
    // Sync the journal first, so that it contains the unit's latest output.
    run_diagnostic(["journalctl", "--sync"]);
    // Pass only one of `--since` and `--lines`. With both, some versions of `journalctl` print the first lines instead
    // of the last.
    let range = since.unwrap_or_else(|| format!("--lines={lines}"));
    let journal =
        |filter: &str| run_diagnostic(["journalctl", &range, "--no-pager", "--quiet", "--output=cat", filter]);
    let of_all = journal(&format!("--unit={name}"))?;
    let Some(of_processes) = journal(&format!("_SYSTEMD_UNIT={name}")) else {
        return Some(select_cause_and_last_lines(&of_all, lines.into()));
    };

    // If systemd cannot start the new process, the unit's own entries show only how the old one stopped.
    let (mut text, prefix) = (
        select_cause_and_last_lines(&of_processes, lines.into()),
        format!("{name}: Failed to "),
    );
    for line in of_all.lines().filter(|line| line.starts_with(&prefix)) {
        if !text.contains(line) {
            text.extend(["\n", line]);
        }
    }
    Some(text)
}

/// Returns the last `count` lines of a log, after the line that states why the program ended. Many programs print
/// advice or a stack trace after that line.
fn select_cause_and_last_lines(log: &str, count: usize) -> String {
    const FATAL_WORDS: [&str; 5] = ["exit with status", "check failed", "fatal", "panic", "exception"];
    let lines: Vec<&str> = log.lines().filter(|line| !line.trim().is_empty()).collect();
    let older = lines.len().saturating_sub(count);
    let find_last = |word: &str| lines.iter().rposition(|line| line.to_lowercase().contains(word));
    let cause = FATAL_WORDS.into_iter().chain(["error"]).find_map(find_last);
    let mut selected = Vec::new();
    if let Some(cause) = cause.filter(|cause| *cause < older) {
        selected.push(lines[cause]);
        selected.extend((cause + 1 < older).then_some("…"));
    }
    selected.extend(&lines[older..]);
    selected.join("\n")
}

/// Returns the output of `systemctl status`, for hosts without a journal.
fn status_output(name: &str) -> Option<String> {
    run_diagnostic([
        "systemctl",
        "status",
        "--no-pager",
        "--full",
        &format!("--lines={JOURNAL_LINES}"),
        "--",
        name,
    ])
}

/// Runs a command that collects details for an error message. Returns the output, or `None` if the command prints
/// nothing. A failure of the command is ignored, because the details are optional.
pub(super) fn run_diagnostic<'w>(words: impl IntoIterator<Item = &'w str>) -> Option<String> {
    let Output { stdout, .. } = Call::new(&command(words).ok()?, RESPONSE_TIMEOUT).run().ok()?;
    let text = String::from_utf8_lossy(&stdout).trim_end().to_owned();
    (!text.is_empty()).then_some(text)
}

/// Rejects invalid or incomplete unit names.
pub(super) fn check_name(name: &str) -> Result<()> {
    let is_valid = name.len() <= 255
        && !name.starts_with(['-', '.', '@'])
        && name.contains('.')
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b":-_.\\@".contains(&byte));
    if is_valid {
        Ok(())
    } else {
        Err(SystemError::Other(format!(
            "invalid unit name {name:?}: expected a full name such as `cron.service`"
        )))
    }
}

/// Returns the D-Bus path of a unit.
pub(super) fn unit_object_path(name: &str) -> String {
    format!("/org/freedesktop/systemd1/unit/{}", escape_name(name))
}

/// Escapes a unit name for use in a D-Bus path. Letters and digits are kept, except for a leading digit. Every other
/// byte becomes `_` and two hexadecimal digits.
fn escape_name(name: &str) -> String {
    let mut text = String::with_capacity(name.len() * 2);
    for (index, byte) in name.bytes().enumerate() {
        if byte.is_ascii_alphabetic() || (index > 0 && byte.is_ascii_digit()) {
            text.push(char::from(byte));
        } else {
            // Writing to a String can't fail.
            let _infallible = write!(text, "_{byte:02x}");
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn log_excerpt_starts_with_the_cause() {
        let log = "error in a module\nEXIT with status 1: changed\nTo remedy this:\n\nstep 1\nstep 2\nrestart";
        let excerpt = |log| select_cause_and_last_lines(log, 2);
        assert_eq!(excerpt(log), "EXIT with status 1: changed\n…\nstep 2\nrestart");
        assert_eq!(
            excerpt("Check failed: x\n@ main\n@ start"),
            "Check failed: x\n@ main\n@ start"
        );
        assert_eq!(excerpt("one\ntwo\nfatal: three"), "two\nfatal: three");
    }

    #[test]
    fn escapes_names_like_systemd() {
        assert_eq!(escape_name("zookeeper.service"), "zookeeper_2eservice");
        assert_eq!(escape_name("3proxy@a-b.service"), "_33proxy_40a_2db_2eservice");
    }

    #[test]
    fn requires_full_unit_names() {
        for name in ["zookeeper.service", "a@b.service", "dev-sda.swap", "a\\x2db.mount"] {
            assert!(check_name(name).is_ok(), "{name}");
        }
        for name in [
            "",
            "zookeeper",
            "-.mount",
            "a b.service",
            "a/b.service",
            ".service",
            "ä.service",
        ] {
            assert!(check_name(name).is_err(), "{name}");
        }
    }
}
