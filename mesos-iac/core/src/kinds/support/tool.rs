//! Helpers for the resource kinds that run an external tool: Git, pip, npm or Compose.

use crate::collect::CollectTree as _;
use crate::kinds::prelude::*;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// Maximum number of output lines in an error message.
const MAX_ERROR_LINES: usize = 10;

/// Environment variables whose templates are not rendered yet.
pub(in crate::kinds) type VariableSources = BTreeMap<String, ContentSource>;

/// The user, environment and time limit for running an external tool such as Git.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(in crate::kinds) struct ToolEnvironment {
    pub(in crate::kinds) user: Option<String>,
    pub(in crate::kinds) variables: BTreeMap<String, Content>,
    pub(in crate::kinds) timeout: HumanDuration,
}

impl Default for ToolEnvironment {
    fn default() -> Self {
        Self {
            user: None,
            variables: BTreeMap::new(),
            timeout: HumanDuration(COMMAND_TIME_OUT),
        }
    }
}

/// The options that a builder collects to create a [`ToolEnvironment`].
#[derive(Debug, Clone, Default)]
pub(in crate::kinds) struct ToolOptions {
    tool: ToolEnvironment,
    pub(in crate::kinds) variables: VariableSources,
    /// Error for the first invalid value that was passed to a builder method.
    pub(in crate::kinds) deferred_error: DeferredError,
}

impl ToolOptions {
    pub(in crate::kinds) fn set_user(&mut self, user: &str) {
        self.tool.user = self.deferred_error.catch(validate_account_name(user));
    }

    pub(in crate::kinds) fn set_timeout(&mut self, timeout: Duration) {
        let timeout = self.deferred_error.catch(validate_time_limit("timeout", timeout));
        self.tool.timeout = timeout.unwrap_or(self.tool.timeout);
    }

    pub(in crate::kinds) fn build(self, host: &HostView<'_>) -> Result<ToolEnvironment> {
        self.deferred_error.check()?;
        let variables = render_variables(self.variables, host)?;
        Ok(ToolEnvironment { variables, ..self.tool })
    }
}

/// Defines the methods `user`, `variable` and `timeout` for a builder that has [`ToolOptions`] in its field `tool`.
macro_rules! tool_methods {
    ($builder:ident) => {
        #[reference]
        impl $builder {
            /// Sets the user who runs the tool. Defaults to root. If the resource creates a directory, this user owns
            /// the directory.
            pub fn user<D>(mut self, user: impl Text<D>) -> Self {
                let user = user.as_text();
                self.tool.set_user(user);
                self
            }

            /// Sets an environment variable of the tool, such as `https_proxy`. The value may contain secrets.
            pub fn variable(mut self, name: impl Into<String>, value: impl IntoContent) -> Self {
                self.tool.variables.insert(name.into(), value.into_content());
                self
            }

            /// Sets the time limit for each command that the resource runs. Defaults to ten minutes.
            pub fn timeout(mut self, timeout: std::time::Duration) -> Self {
                self.tool.set_timeout(timeout);
                self
            }
        }
    };
}
pub(in crate::kinds) use tool_methods;

/// A prepared command of an external tool, with its private data, such as environment variables.
pub(in crate::kinds) struct ToolCall {
    /// Short name of the command in error messages, such as `git fetch`.
    name: String,
    pub(in crate::kinds) invocation: Invocation,
    pub(in crate::kinds) data: PrivateData,
}

impl ToolEnvironment {
    pub(in crate::kinds) fn prepare_call(
        &self,
        system: &dyn ReadSystem,
        name: &str,
        words: &[&str],
    ) -> Result<ToolCall> {
        let mut invocation = invoke(words.iter().copied())?.timeout(self.timeout.0);
        invocation.user.clone_from(&self.user);
        let mut data = PrivateData::default();
        for (name, value) in &self.variables {
            data.variables.insert(name.clone(), value.reveal(system)?);
        }
        Ok(ToolCall {
            name: name.to_owned(),
            invocation,
            data,
        })
    }

    /// Returns a copy without the variables that contain secrets. Pruning uses this copy to undo the resource, because
    /// secrets are not available during pruning.
    pub(in crate::kinds) fn without_secrets(&self) -> Self {
        let mut tool = self.clone();
        tool.variables.retain(|_, value| value.plain_bytes().is_some());
        tool
    }

    /// Creates the directory `path` if it is missing, and makes the tool's user its owner. The tool itself may lack the
    /// permission to create the directory.
    pub(in crate::kinds) fn create_directory(&self, system: &dyn System, path: &AbsPath) -> Result<()> {
        if system.entry(path)?.is_some() {
            return Ok(());
        }
        let account = self.user.as_deref().map(|user| system.user(user)).transpose()?;
        let attributes = PathAttributes {
            mode: None,
            owner: self.user.clone(),
            group: account.flatten().map(|account| account.group),
        };
        Ok(system.create_directory(path, &attributes)?)
    }

    /// Returns the dependencies of the tool: its user, and the `packages` that may contain the tool.
    pub(in crate::kinds) fn effects(&self, packages: &[&str]) -> Effects {
        let mut effects = Effects::none().read_if(self.user.clone().map(Effect::User));
        let packages = packages.iter().map(|name| Effect::Package((*name).to_owned()));
        effects.reads.extend(packages);
        effects
    }
}

impl ToolCall {
    /// Runs a read-only command, and returns its output even if the command fails.
    pub(in crate::kinds) fn probe(&self, system: &dyn ReadSystem) -> Result<Output> {
        let probe = Probe {
            invocation: self.invocation.clone(),
            read_only: true,
        };
        Ok(system.probe_with(&probe, &self.data)?)
    }

    /// Runs a read-only command that must succeed, and returns its standard output.
    pub(in crate::kinds) fn query(&self, system: &dyn ReadSystem) -> Result<String> {
        self.stdout_or_error(&self.probe(system)?, system)
    }

    /// Like [`ToolCall::query`], but caches the output, so that identical calls from several resources run the command
    /// only once. Calls are identical if both `invocation` and `data` match.
    pub(in crate::kinds) fn query_cached(&self, system: &dyn ReadSystem) -> Result<Arc<String>> {
        let data = &self.data;
        let key = (
            &self.invocation,
            &data.variables,
            &data.input,
            &data.file,
            &data.arguments,
        );
        system.ask_once(&format!("{key:?}"), || self.query(system))
    }

    /// Runs a command that must succeed.
    pub(in crate::kinds) fn run(&self, system: &dyn System) -> Result<()> {
        let output = system.run_with(&self.invocation, &self.data)?;
        self.stdout_or_error(&output, system).map(drop)
    }

    /// Returns the standard output if the command succeeded. Otherwise returns an error with the last lines that the
    /// command printed.
    pub(in crate::kinds) fn stdout_or_error(&self, output: &Output, system: &dyn ReadSystem) -> Result<String> {
        if output.ended == Ended::Exit(0) {
            return Ok(String::from_utf8_lossy(&output.stdout).trim_end().to_owned());
        }
        let reason = if output.stderr.is_empty() {
            &output.stdout
        } else {
            &output.stderr
        };
        let reason = system.redacted(String::from_utf8_lossy(reason).into_owned());
        let lines: Vec<&str> = reason.lines().filter(|line| !line.trim().is_empty()).collect();
        let end = lines[lines.len().saturating_sub(MAX_ERROR_LINES)..].join("\n");
        Err(Error::message(format!(
            "`{}` failed: {}\n{end}",
            self.name, output.ended
        )))
    }
}

/// Renders environment variables and validates their names.
pub(in crate::kinds) fn render_variables(
    sources: VariableSources,
    host: &HostView<'_>,
) -> Result<BTreeMap<String, Content>> {
    let render = |(name, value): (String, ContentSource)| {
        let is_valid = !name.is_empty() && !name.contains(['=', '\0']);
        require_valid(is_valid, "environment variable", &name, "a name without `=`")?;
        Ok((name, value.resolve(host)?))
    };
    sources.into_iter().map(render).collect_tree()
}
