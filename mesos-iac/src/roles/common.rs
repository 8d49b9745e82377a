//! Helpers that several roles use to declare flag files, secrets and Upstart jobs.

use crate::kinds::{FileBuilder, command, directory, file};
use crate::model::{Content, Cx, Declare as _, Dependencies, Dependency, Error, Family, HostView, Problems, Result};
use crate::model::{SafeguardBuilder, safeguard};
use crate::roles::Version;
use crate::roles::flags::{CheckedFlag, EnvironmentLine, FlagText, Flags, Program};
use crate::words::{AbsPath, Secret};

/// Resources that a daemon depends on, such as its package and files. The daemon restarts when any of these resources
/// changes.
#[derive(Clone, Default)]
pub(super) struct RestartTriggers(Vec<Dependency>);

impl RestartTriggers {
    pub(super) fn add(&mut self, handles: impl Dependencies) {
        handles.add_to(&mut self.0);
    }
}

impl Dependencies for RestartTriggers {
    fn add_to(self, dependencies: &mut Vec<Dependency>) {
        dependencies.extend(self.0);
    }
}

/// Returns a safeguard against a new directory that lacks the state of a daemon.
pub(super) fn moved_state_safeguard(daemon: &str, paths: &[&str]) -> SafeguardBuilder {
    let question = safeguard(format!("{daemon}-state")).script(include_str!("moved-state.sh"));
    question.arguments([daemon]).arguments(paths.iter().copied())
}

/// Returns whether a host uses rpm packages. A host of an unknown Linux family is treated as a Debian host.
pub(super) fn uses_rpm(host: &HostView<'_>) -> bool {
    host.family().is_some_and(Family::uses_rpm)
}

/// Returns the distribution ID (`ID` in `os-release`) and the major version of the host's declared operating system.
/// Rebuilds of Red Hat Enterprise Linux, such as CentOS, are reported as `rhel`.
pub(super) fn os_id_and_major_version<'w>(host: &HostView<'w>) -> Option<(&'w str, u32)> {
    let os = host.os()?;
    let id = match os.id.as_str() {
        "centos" | "rocky" | "almalinux" | "ol" | "scientific" => "rhel",
        id => id,
    };
    Some((id, os.version.as_deref()?.split('.').next()?.parse().ok()?))
}

/// Validates the flags against the given version of their program.
///
/// # Errors
/// Returns an error for each missing or invalid flag.
pub(super) fn check_flags<P: Program>(flags: &Flags<P>, version: Version) -> Result<Vec<CheckedFlag>> {
    let mut problems = flags.missing(version);
    let checked = flags.checked(version).unwrap_or_else(|invalid| {
        problems.extend(invalid);
        Vec::new()
    });
    Ok(problems.into_result(checked)?)
}

/// Declares a directory with one file for each flag, and removes all other files from the directory. The directory and
/// its files are applied after the resources in `gate`.
///
/// # Errors
/// Returns an error for each flag whose value cannot be stored in a flag file.
pub(super) fn declare_flag_directory<'a>(
    cx: &mut Cx<'_>,
    path: &str,
    flags: impl IntoIterator<Item = &'a CheckedFlag>,
    gate: &[Dependency],
    changes: &mut RestartTriggers,
) -> Result<()> {
    let mut problems = Problems::new();
    changes.add(cx.add(directory(path).exclusive().after(gate.to_vec())));
    for flag in flags {
        match flag.file() {
            Ok(Some(flag_file)) => {
                let path = format!("{path}/{}", flag_file.name);
                changes.add(cx.add(file(path).content(flag_file.content).after(gate.to_vec())));
            }
            Ok(None) => {}
            Err(problem) => problems.push(problem),
        }
    }
    Ok(problems.into_result(())?)
}

/// Renders flags as environment variables, one per line.
///
/// # Errors
/// Returns an error for each flag whose value cannot be stored in an environment variable.
pub(super) fn render_flag_variables(flags: &[CheckedFlag]) -> Result<Content> {
    let mut problems = Problems::new();
    let mut content = Content::empty();
    for flag in flags {
        match flag.environment() {
            Ok(line) => content = line.iter().map(EnvironmentLine::line).fold(content, Content::and),
            Err(problem) => problems.push(problem),
        }
    }
    Ok(problems.into_result(content)?)
}

/// Renders environment variables, one per line.
pub(super) fn render_environment(environment: &[EnvironmentLine]) -> Content {
    environment
        .iter()
        .map(EnvironmentLine::line)
        .fold(Content::empty(), Content::and)
}

/// Checks that a path can be used unquoted in shell scripts, systemd units and Upstart jobs.
///
/// # Errors
/// The path is relative, or contains a character other than ASCII letters, digits and `/._+-@,`.
pub(super) fn check_path_needs_no_quoting(label: &str, path: &str) -> Result<()> {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "/._+-@,".contains(c);
    if AbsPath::new(path).is_ok() && path.chars().all(is_plain) {
        return Ok(());
    }
    Err(Error::message(format!(
        "invalid {label} {path:?}: expected an absolute path of letters, digits and `._+-@,`, because the path is \
         used in shell scripts"
    )))
}

/// Checks that the flag `name`, if set, equals the role's `port`. Other roles connect to `port`, so the flag must not
/// make the daemon listen elsewhere.
pub(super) fn check_port_flag(flags: &[CheckedFlag], name: &str, port: u16) -> Result<()> {
    let differs = |flag: &&CheckedFlag| flag.name() == name && *flag.value() != FlagText::Text(port.to_string());
    match flags.iter().find(differs) {
        Some(flag) => {
            let reason = format!("it differs from the role's port {port}, which other roles rely on");
            let problem = flag
                .problem(&reason)
                .hint("set the port by calling `.port(…)` on the role");
            Err(Problems::from(problem).into())
        }
        None => Ok(()),
    }
}

/// Returns a file resource that contains a framework's secret for logging in to Mesos. The file has no trailing
/// newline, because Mesos would read the newline as part of the secret.
pub(super) fn principal_secret_file(path: &str, secret: &Secret<String>) -> FileBuilder {
    file(path).content(Content::secret(secret.source().clone())).mode(0o400)
}

/// Declares an Upstart job that runs the command line in `exec`. The job is started now and at every boot, and is
/// restarted after a change to any resource listed in `changes`.
pub(super) fn declare_upstart_job(
    cx: &mut Cx<'_>,
    name: &str,
    description: &str,
    exec: &str,
    mut changes: RestartTriggers,
) {
    let job = format!("description \"{description}\"\nstart on stopped rc RUNLEVEL=[2345]\nrespawn\nexec {exec}\n");
    changes.add(cx.add(file(format!("/etc/init/{name}.conf")).content(job)));
    let started = cx.add(
        command(["initctl", "start", name])
            .unless(["sh", "-c", &upstart_is_running_command(name)])
            .after(changes.0.clone()),
    );
    // Restart the job with `stop` and `start`, because `initctl restart` does not reload the job file. The exit status
    // of `stop` is ignored, because the job may not be running. If `stop` leaves the job running, `start` reports the
    // failure.
    let script = format!("initctl stop {name}; initctl start {name}");
    let restart = command(["sh", "-c", &script])
        .name(format!("restart {name}"))
        .refresh_only();
    cx.add(restart.rerun_on(changes).after(started));
}

/// Stops an Upstart job, and rewrites its job file so that the job no longer starts at boot.
///
/// Disabling the job with a `.override` file would be simpler, but Upstart 0.6.5 in Enterprise Linux 6 ignores such
/// files.
pub(super) fn declare_disabled_upstart_job(cx: &mut Cx<'_>, name: &str, description: &str, exec: &str) {
    let job = format!(
        "# Only starts manually: this host does not have its role.\ndescription \"{description}\"\nexec {exec}\n"
    );
    let job = cx.add(file(format!("/etc/init/{name}.conf")).content(job));
    let stop = command(["initctl", "stop", name]).only_if(["sh", "-c", &upstart_is_running_command(name)]);
    cx.add(stop.after(job));
}

/// Returns a shell command that succeeds if the Upstart job is running.
fn upstart_is_running_command(name: &str) -> String {
    format!("initctl status {name} | grep -q start/running")
}
