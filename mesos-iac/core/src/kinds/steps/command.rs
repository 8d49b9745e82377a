use super::guard::{Argument, CommandInputSources, CommandInputs, Guard, IntoGuard};
use super::verdicts::{MAX_JUDGED_BYTES, Verdicts};
use crate::kinds::prelude::*;
use crate::model::Rerun;
use crate::model::Sha256Digest;
use std::collections::BTreeMap;
use std::marker::PhantomData;
use std::time::Duration;

/// Maximum number of lines that an error message quotes from a command's standard error.
const MAX_ERROR_LINES: usize = 10;

/// Starts a [`script`]. Reading the first line on the host also works for templates, and needs no executable file.
const LAUNCHER: &str = r#"f=$1; shift; IFS= read -r l <"$f"; case $l in '#!'*) set -f; exec ${l#??} "$f" "$@";; esac; exec sh -eu "$f" "$@""#;

/// Returns serialized words without the shell code that starts a script, or `None` if they start no script.
pub(crate) fn without_launcher(words: &serde_json::Value) -> Option<serde_json::Value> {
    let (start, arguments) = words.as_array()?.split_at_checked(5)?;
    let shown = std::iter::once("(script)".into()).chain(arguments.iter().cloned());
    (start[2] == LAUNCHER).then(|| shown.collect())
}

/// A command with the guards that decide whether it runs; see [`command()`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.command", key = name)]
pub struct Command {
    name: String,
    invocation: Invocation,
    creates: Option<AbsPath>,
    unless: Option<Probe>,
    only_if: Option<Probe>,
    refresh_only: bool,
    #[serde(default, skip_serializing_if = "CommandInputs::is_empty")]
    private: CommandInputs,
    #[serde(default, skip_serializing_if = "CommandInputs::is_empty")]
    unless_private: CommandInputs,
    #[serde(default, skip_serializing_if = "CommandInputs::is_empty")]
    only_if_private: CommandInputs,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    every_apply: Option<ReportedResult>,
    #[serde(default, skip_serializing_if = "Verdicts::is_default")]
    verdicts: Verdicts,
}

/// The result that is reported for a command with `.on_every_apply()`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum ReportedResult {
    Changed,
    Unchanged,
}

/// State of a [`CommandBuilder`] that has no guard yet. A guard is a condition for running the command. `cx.add` does
/// not accept a builder in this state.
#[derive(Debug, Clone, Copy)]
pub struct Incomplete;

/// State of a [`CommandBuilder`] with at least one guard.
#[derive(Debug, Clone, Copy)]
pub struct Complete;

/// Builder for a [`Command`]; see [`command()`]. `cx.add` accepts only a `CommandBuilder<Complete>`.
#[derive(Debug, Clone)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
pub struct CommandBuilder<State> {
    words: Vec<String>,
    name: Option<String>,
    directory: Option<AbsPath>,
    user: Option<String>,
    environment: BTreeMap<String, String>,
    time_out: HumanDuration,
    creates: Option<AbsPath>,
    unless: Option<Guard>,
    only_if: Option<Guard>,
    refresh_only: bool,
    runs_on_every_apply: bool,
    is_change: bool,
    verdicts: Verdicts,
    private: CommandInputSources,
    deferred_error: DeferredError,
    state: PhantomData<State>,
}

/// Ensures that a command has run. Its guards decide whether it has to run.
///
/// Pass the program and its arguments as separate words. No shell interprets them.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(command(["make", "-C", "/usr/src/app", "install"]).creates("/usr/local/bin/app"));
///
/// let defaults = cx.add(file("/etc/default/grub").content("GRUB_TIMEOUT=2\n"));
/// cx.add(command(["update-grub"]).refresh_only().rerun_on(defaults));
/// # Ok(())
/// # }
/// ```
///
/// A command needs either [`on_every_apply`](CommandBuilder::on_every_apply) or at least one guard:
/// [`creates`](CommandBuilder::creates), [`unless`](CommandBuilder::unless), [`only_if`](CommandBuilder::only_if) or
/// [`refresh_only`](CommandBuilder::refresh_only). With several guards, the command runs only if all of them allow it.
/// If a guard ends with an error or times out, the command fails.
///
/// Do not put secrets in the arguments: they appear in reports, and all users of the host can see them in the process
/// list. Use [`input`](CommandBuilder::input), [`private_variable`](CommandBuilder::private_variable) or
/// [`input_file`](CommandBuilder::input_file) instead.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// let password = Secret::from_env("DB_PASSWORD");
/// let config = cx.add(file("/etc/shop/db-password").content(password.clone()));
/// let sql = Content::text("ALTER ROLE shop PASSWORD '").and(SecretForm::Sql.of(&password)).and(Content::text("';\n"));
/// let psql = command(["psql", "--set", "ON_ERROR_STOP=1"]).user("postgres").input(sql);
/// cx.add(psql.refresh_only().rerun_on(config));
/// # Ok(())
/// # }
/// ```
///
/// mesos-iac does not know what a command does, so declare its dependencies with `.after(…)` and `.before(…)`. If a
/// command starts background processes, the run reports them and leaves them running. However, if that run is
/// interrupted, the next run terminates them.
#[reference]
pub fn command<W: Into<String>>(words: impl Words<W>) -> CommandBuilder<Incomplete> {
    CommandBuilder {
        words: words.into_words().map(Into::into).collect(),
        name: None,
        directory: None,
        user: None,
        environment: BTreeMap::new(),
        time_out: HumanDuration(COMMAND_TIME_OUT),
        creates: None,
        unless: None,
        only_if: None,
        refresh_only: false,
        runs_on_every_apply: false,
        is_change: true,
        verdicts: Verdicts::default(),
        private: CommandInputSources::default(),
        deferred_error: DeferredError::default(),
        state: PhantomData,
    }
}

#[reference]
impl<State> CommandBuilder<State> {
    /// Sets the name that identifies the command in reports and references. Defaults to the command line.
    pub fn name(mut self, name: impl Into<String>) -> Self {
        self.name = Some(name.into());
        self
    }

    /// Sets the working directory. Defaults to `/`.
    pub fn directory<D>(mut self, path: impl Text<D>) -> Self {
        let path = path.as_text();
        self.directory = self.deferred_error.catch(AbsPath::new(path));
        self
    }

    /// Sets the user that runs the command. Defaults to root.
    pub fn user<D>(mut self, user: impl Text<D>) -> Self {
        let user = user.as_text();
        self.user = self.deferred_error.catch(validate_account_name(user));
        self
    }

    /// Sets an environment variable. By default, the command gets a minimal environment that omits the host's proxy
    /// settings.
    pub fn variable(mut self, name: impl Into<String>, value: impl Into<String>) -> Self {
        self.environment.insert(name.into(), value.into());
        self
    }

    /// Sets an environment variable whose value may contain secrets and observed values. Reports do not show the value.
    /// On the host, only root and the user who runs the command can read it.
    pub fn private_variable(mut self, name: impl Into<String>, value: impl IntoContent) -> Self {
        self.private.variables.insert(name.into(), value.into_content());
        self
    }

    /// Sets the standard input to text, a secret, an observed value or a template. Empty by default.
    pub fn input(mut self, content: impl IntoContent) -> Self {
        self.private.input = Some(content.into_content());
        self
    }

    /// Passes content, which may contain secrets, to the command in a temporary file. Only the user who runs the
    /// command can read the file. The file's path replaces `{}` in the arguments:
    /// `command(["mysql", "--defaults-extra-file={}"]).input_file(login)`. A script has no such file.
    pub fn input_file(mut self, content: impl IntoContent) -> Self {
        if self.words.iter().any(|word| word == LAUNCHER) {
            let problem =
                "invalid script: `.input_file(…)` would replace its text; use `.input(…)` or `.private_variable(…)`";
            self.deferred_error.catch(Err::<(), _>(Error::message(problem)));
        }
        self.private.file = Some(content.into_content());
        self
    }

    /// Appends an argument that may contain observed values, but no secrets.
    pub fn argument(mut self, value: impl IntoContent) -> Self {
        self.private.arguments.push(Argument {
            source: value.into_content(),
            allows_secrets: false,
        });
        self
    }

    /// Appends an argument that contains a secret. All users of the host can read the secret in the process list.
    /// Plans, reports and errors show where the secret comes from, but not its value.
    pub fn secret_argument_visible_to_all_users(mut self, value: impl IntoContent) -> Self {
        self.private.arguments.push(Argument {
            source: value.into_content(),
            allows_secrets: true,
        });
        self
    }

    /// Sets the time limit after which the command is terminated. Defaults to ten minutes.
    pub const fn timeout(mut self, timeout: Duration) -> Self {
        self.time_out = HumanDuration(timeout);
        self
    }

    /// Runs the command only if this path does not exist. The command fails if it does not create the path.
    pub fn creates<D>(mut self, path: impl Text<D>) -> CommandBuilder<Complete> {
        let path = path.as_text();
        self.creates = self.deferred_error.catch(AbsPath::new(path));
        self.into_complete()
    }

    /// Runs `guard` first, and skips the command if `guard` exits with status 0. With status 1, the command runs. Any
    /// other status is an error.
    pub fn unless(mut self, guard: impl IntoGuard) -> CommandBuilder<Complete> {
        self.unless = self.deferred_error.catch(guard.into_guard());
        self.into_complete()
    }

    /// Runs `guard` first, and runs the command only if `guard` exits with status 0. With status 1, the command is
    /// skipped. Any other status is an error.
    pub fn only_if(mut self, guard: impl IntoGuard) -> CommandBuilder<Complete> {
        self.only_if = self.deferred_error.catch(guard.into_guard());
        self.into_complete()
    }

    /// Runs the command only when a watched resource changes, as in `.refresh_only().rerun_on(config)`.
    pub fn refresh_only(mut self) -> CommandBuilder<Complete> {
        self.refresh_only = true;
        self.into_complete()
    }

    /// Runs the command in every `apply`, and reports a change each time. `.unless(…)` and `.only_if(…)` can still skip
    /// it.
    pub fn on_every_apply(mut self) -> CommandBuilder<Complete> {
        self.runs_on_every_apply = true;
        self.into_complete()
    }

    /// Reports the command as unchanged even when it runs, so that it triggers no restart. Requires
    /// `.on_every_apply()`. If the command depends on a service with a pending restart, that service is restarted
    /// first.
    pub const fn not_a_change(mut self) -> Self {
        self.is_change = false;
        self
    }

    /// Accepts these exit statuses instead of only 0.
    pub fn accept_statuses(mut self, statuses: impl IntoIterator<Item = u8>) -> Self {
        self.verdicts.statuses = Some(statuses.into_iter().collect());
        self
    }

    /// Fails the command if a regular expression matches its output or its error output.
    pub fn fail_if_output(mut self, pattern: impl Into<String>) -> Self {
        self.verdicts.failures.push(pattern.into());
        self
    }

    /// Fails the command unless a regular expression matches its output or its error output.
    pub fn fail_unless_output(mut self, pattern: impl Into<String>) -> Self {
        self.verdicts.requirements.push(pattern.into());
        self
    }

    /// Runs the command in every `apply`, and counts it as a change only if a regular expression matches its output.
    pub fn changed_if_output(mut self, pattern: impl Into<String>) -> CommandBuilder<Complete> {
        self.verdicts.changes.push((pattern.into(), true));
        self.on_every_apply()
    }

    /// Runs the command in every `apply`, and counts it as a change unless a regular expression matches its output.
    pub fn changed_unless_output(mut self, pattern: impl Into<String>) -> CommandBuilder<Complete> {
        self.verdicts.changes.push((pattern.into(), false));
        self.on_every_apply()
    }

    /// Validates the command line and the environment, and returns the invocation. Commands and guards both use this
    /// method.
    fn build_invocation(&self) -> Result<Invocation> {
        self.deferred_error.clone().check()?;
        let command = CommandLine::new(&self.words)?;
        let mut variables = self.environment.keys().chain(self.private.variables.keys());
        if let Some(variable) = variables.find(|name| name.is_empty() || name.contains(['=', '\0'])) {
            return Err(Error::message(format!(
                "invalid environment variable {variable:?} of command {command}: expected a name without `=`"
            )));
        }
        Ok(Invocation {
            command,
            directory: self.directory.clone(),
            user: self.user.clone(),
            environment: self.environment.clone(),
            time_out: self.time_out,
        })
    }

    fn into_complete(self) -> CommandBuilder<Complete> {
        CommandBuilder {
            words: self.words,
            name: self.name,
            directory: self.directory,
            user: self.user,
            environment: self.environment,
            time_out: self.time_out,
            creates: self.creates,
            unless: self.unless,
            only_if: self.only_if,
            refresh_only: self.refresh_only,
            runs_on_every_apply: self.runs_on_every_apply,
            is_change: self.is_change,
            verdicts: self.verdicts,
            private: self.private,
            deferred_error: self.deferred_error,
            state: PhantomData,
        }
    }
}

#[reference]
impl CommandBuilder<Incomplete> {
    /// Converts the command to a guard and marks it as read-only, so that plans can run it:
    /// `.unless(command(…).read_only())`. Plans do not run other guards.
    ///
    /// # Errors
    /// The command is invalid. You need not handle this error: `.unless(…)` and `.only_if(…)` accept the `Result` and
    /// report it.
    pub fn read_only(self) -> Result<Guard> {
        let mut guard = self.into_guard()?;
        guard.probe.read_only = true;
        Ok(guard)
    }
}

impl IntoGuard for CommandBuilder<Incomplete> {
    fn into_guard(self) -> Result<Guard> {
        if !self.verdicts.is_default() {
            return Err(Error::message(
                "invalid guard: a guard answers with the exit status 0 or 1, so it takes no conditions on statuses or output",
            ));
        }
        Ok(Guard {
            probe: Probe {
                invocation: self.build_invocation()?,
                read_only: false,
            },
            private: self.private,
        })
    }
}

impl crate::model::Selector for CommandBuilder<Incomplete> {
    type Builder = CommandBuilder<Complete>;
    const IS_COMPLETE: bool = false;

    fn into_builder(self) -> Self::Builder {
        self.refresh_only()
    }
}

impl Declare for CommandBuilder<Complete> {
    type Out = Command;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        let name = match &self.name {
            Some(name) => name.clone(),
            None => super::guard::as_one_line(&self.private.describe(&CommandLine::new(&self.words)?)),
        };
        Ok(ResourceId::new("core.command", name)?)
    }

    fn build(self, host: &HostView<'_>) -> Result<Command> {
        let name = self.identity()?.key;
        let invocation = self.build_invocation()?;
        let invalid = |problem: &str| Err(Error::message(format!("invalid command {name}: {problem}")));
        self.verdicts
            .validate()
            .or_else(|problem| invalid(&problem).map(|_: Command| ()))?;
        let every_apply = match (self.runs_on_every_apply, self.is_change) {
            (_, false) if !self.verdicts.changes.is_empty() => {
                return invalid("`.not_a_change()` contradicts a change by output");
            }
            _ if !self.verdicts.changes.is_empty() && (self.refresh_only || self.creates.is_some()) => {
                return invalid(
                    "a change by output runs it in every `apply`, which contradicts `.creates(…)` and `.refresh_only()`",
                );
            }
            (true, _) if self.refresh_only || self.creates.is_some() => {
                return invalid("`.on_every_apply()` contradicts `.creates(…)` and `.refresh_only()`");
            }
            (true, true) => Some(ReportedResult::Changed),
            (true, false) => Some(ReportedResult::Unchanged),
            (false, true) => None,
            (false, false) => return invalid("`.not_a_change()` requires `.on_every_apply()`"),
        };
        // Split each guard, because `Command` stores the guard's command (`probe`) and its private inputs (`private`)
        // in separate fields.
        let build = |guard: Guard| guard.render(host).map(|guard| (guard.probe, guard.private));
        let (unless, unless_private) = self.unless.map(build).transpose()?.unzip();
        let (only_if, only_if_private) = self.only_if.map(build).transpose()?.unzip();
        Ok(Command {
            name,
            private: self.private.render(&invocation.command, host)?,
            invocation,
            creates: self.creates,
            unless,
            only_if,
            refresh_only: self.refresh_only,
            unless_private: unless_private.unwrap_or_default(),
            only_if_private: only_if_private.unwrap_or_default(),
            every_apply,
            verdicts: self.verdicts,
        })
    }
}

impl Rerun for Command {}

impl Command {
    /// Returns the command line with its environment, user and time limit.
    #[must_use]
    pub const fn invocation(&self) -> &Invocation {
        &self.invocation
    }

    /// Returns whether only a file on this host keeps the command from running again.
    pub(crate) const fn has_only_local_guard(&self) -> bool {
        self.creates.is_some() && self.unless.is_none() && self.only_if.is_none()
    }

    /// Returns whether the command has an `unless` or `only_if` guard.
    pub(crate) const fn has_guard_command(&self) -> bool {
        self.unless.is_some() || self.only_if.is_some()
    }

    /// Returns the command line for reports, which name a script instead of its launcher.
    fn shown_command(&self) -> CommandLine {
        let command = &self.invocation.command;
        match CommandLine::new(["script", self.name.as_str()]) {
            Ok(script) if command.arguments().iter().any(|word| word == LAUNCHER) => script,
            _ => command.clone(),
        }
    }

    /// Returns whether all guards allow the command to run.
    fn should_run(&self, system: &dyn ReadSystem) -> Result<bool> {
        if let Some(path) = &self.creates
            && system.entry(path)?.is_some()
        {
            return Ok(false);
        }
        if let Some(guard) = &self.unless
            && self.unless_private.run_guard(guard, system)?
        {
            return Ok(false);
        }
        match &self.only_if {
            Some(guard) => self.only_if_private.run_guard(guard, system),
            None => Ok(true),
        }
    }

    /// Builds the error for a failed command, including the last lines of its standard error.
    fn failure_error(&self, output: &Output, system: &dyn ReadSystem) -> Error {
        let command = self.shown_command();
        let stderr = system.redacted(String::from_utf8_lossy(&output.stderr).into_owned());
        let lines: Vec<&str> = stderr.lines().filter(|line| !line.trim().is_empty()).collect();
        if lines.len() > 1 {
            let end = lines
                .get(lines.len().saturating_sub(MAX_ERROR_LINES)..)
                .unwrap_or_default();
            return Error::message(format!("`{command}` failed: {}\n{}", output.ended, end.join("\n")));
        }
        Error::System(SystemError::Tool {
            command,
            ended: output.ended,
            stderr,
        })
    }

    /// Runs the command, and returns whether that counts as a change.
    fn run(&self, system: &dyn System) -> Result<bool> {
        let data = self.private.reveal(system)?;
        let output = match data.is_empty() {
            _ if self.verdicts.has_patterns() => system.run_and_capture(&self.invocation, &data, MAX_JUDGED_BYTES + 1),
            true => system.run(&self.invocation),
            false => system.run_with(&self.invocation, &data),
        };
        let output = output.map_err(|mut error| {
            if let SystemError::TimedOut { command, .. } | SystemError::Start { command, .. } = &mut error
                && command.arguments().iter().any(|word| word == LAUNCHER)
            {
                *command = self.shown_command();
            }
            error
        })?;
        if !self.verdicts.accepts(output.ended) {
            return Err(self.failure_error(&output, system));
        }
        let is_change = self
            .verdicts
            .judge(&output, system)
            .map_err(|reason| Error::message(format!("`{}` failed: {reason}", self.shown_command())))?;
        if let Some(path) = &self.creates
            && system.entry(path)?.is_none()
        {
            return Err(Error::message(format!(
                "the command succeeded, but did not create {path}, the path in `.creates(…)`"
            )));
        }
        Ok(is_change)
    }
}

impl Converge for Command {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        if self.refresh_only || !self.should_run(system)? {
            return Ok(Check::NoChange);
        }
        if !system.runs_commands() {
            return Err(SystemError::Unknowable {
                system: "a system that runs no commands".into(),
                what: format!("the effect of `{}`", self.shown_command()),
            }
            .into());
        }
        let mut diff = Diff::new();
        diff.push("runs", Shown::Absent, self.private.describe(&self.shown_command()));
        if self.every_apply.is_some() {
            diff.push("when", Shown::Absent, "on every apply");
        }
        Ok(diff.into())
    }

    /// The remains of an attempt can satisfy `creates` and `unless`. But `only_if` may forbid the command.
    fn check_in_run(&self, system: &dyn ReadSystem, run: &RunContext<'_>) -> Result<Check> {
        match &self.only_if {
            Some(guard) if run.is_unfinished() && !self.only_if_private.run_guard(guard, system)? => {
                Err(Error::message(
                    "the command failed or was cut off, and `.only_if(…)` now prevents it; finish or undo its work, and run \
                 `forget` for it",
                ))
            }
            _ => self.check(system),
        }
    }

    /// A corrected command often has a new key, but the same guard.
    fn marker(&self) -> Option<String> {
        let guard = self.unless.as_ref().or(self.only_if.as_ref());
        let of_guard = guard.map(|guard| Sha256Digest::of(guard.invocation.command.to_string().as_bytes()).to_string());
        self.creates.as_ref().map(ToString::to_string).or(of_guard)
    }

    fn repeats_unfinished(&self) -> bool {
        self.creates.is_some() || self.has_guard_command()
    }

    fn apply(&self, system: &dyn System, _: &Diff) -> Result<()> {
        self.run(system).map(drop)
    }

    fn apply_and_report(&self, system: &dyn System, _: &Diff) -> Result<bool> {
        self.run(system)
    }

    fn decides_change_when_applied(&self) -> bool {
        !self.verdicts.changes.is_empty()
    }

    fn step(&self) -> Option<Step> {
        let is_change = self.every_apply? == ReportedResult::Changed;
        Some(Step::EveryApply { is_change })
    }

    fn refresh(&self, system: &dyn System, action: RefreshAction) -> Result<Refreshed> {
        if action != RefreshAction::Rerun {
            return Err(Error::message(format!("cannot {action} a command: use `.rerun_on(…)`")));
        }
        // Evaluate the guards just before the rerun, because another resource may have made the command unnecessary
        // after `check` ran.
        if self.has_guard_command() && !self.should_run(system)? {
            return Ok(Refreshed::Needless);
        }
        self.run(system)?;
        Ok(Refreshed::Done)
    }

    fn has_refresh(&self, _: &dyn ReadSystem, _: Option<&Diff>, _: RefreshAction) -> Option<bool> {
        // A plan cannot predict the rerun of a command with an `unless` or `only_if` guard. The guard is evaluated just
        // before the rerun, and its result may have changed by then.
        (!self.has_guard_command()).then_some(true)
    }

    fn satisfies(&self, diff: &Diff, action: RefreshAction) -> bool {
        (diff.has("runs") || diff.has(Diff::UNFINISHED)) && action == RefreshAction::Rerun
    }

    fn programs(&self) -> Vec<&str> {
        let guards = self.unless.iter().chain(&self.only_if).map(|guard| &guard.invocation);
        let invocations = std::iter::once(&self.invocation).chain(guards);
        invocations.map(|invocation| invocation.command.program()).collect()
    }

    /// Counts a rerun as a change, unless the command has `.not_a_change()`. If reruns did not count, a `refresh_only`
    /// command would never count as changed, because it runs only as a rerun.
    fn is_changed_by(&self, _: RefreshAction) -> bool {
        self.every_apply != Some(ReportedResult::Unchanged)
    }

    fn effects(&self) -> Effects {
        let run = |effects: Effects, invocation: &Invocation| effects.run(&invocation.command).surroundings(invocation);
        let mut effects = run(Effects::none(), &self.invocation);
        if let Some(guard) = &self.only_if {
            effects = run(effects, &guard.invocation);
        }
        // For the `unless` guard, depend on its program but not on the paths in its arguments. A guard such as
        // `test -f /a` often tests for a file that the guarded command has yet to create.
        if let Some(Probe { invocation, .. }) = &self.unless {
            effects = effects.program(&invocation.command).surroundings(invocation);
        }
        // If the `.creates(…)` path also appears in the arguments, the code above has made it a dependency. Remove that
        // dependency, because the path is the command's output.
        let created = self.creates.clone().map(Effect::Path);
        effects.reads.retain(|read| Some(read) != created.as_ref());
        match &self.creates {
            Some(path) => effects.provide(Effect::Path(path.clone())),
            None => effects,
        }
    }
}

/// Ensures that a script of several lines has run.
///
/// It runs with `sh -eu`, so the first failing line ends it. A first line such as `#!/bin/bash` selects another
/// interpreter. The script may contain secrets, and is no argument of a process. It has the options of `command`.
///
/// ```
/// use mesos_iac::prelude::*;
///
/// let setup = script("set up the shop", "cd /opt/shop\n./configure\nmake\n").creates("/opt/shop/bin/shop");
/// ```
#[reference]
pub fn script(name: impl Into<String>, text: impl IntoContent) -> CommandBuilder<Incomplete> {
    let mut builder = command(["sh", "-c", LAUNCHER, "script", "{}"]).name(name);
    builder.private.file = Some(text.into_content());
    builder
}
