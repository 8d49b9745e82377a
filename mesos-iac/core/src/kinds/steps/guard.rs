//! Guards (commands that answer a yes-or-no question) and command inputs. The values of some inputs, such as secrets,
//! are known only on the host.

use crate::collect::CollectTree as _;
use crate::kinds::prelude::*;
use std::collections::BTreeMap;

/// A command that answers a yes-or-no question. Includes the secrets and observed values that the command uses.
#[derive(Debug, Clone)]
pub struct Guard {
    pub(super) probe: Probe,
    pub(super) private: CommandInputSources,
}

/// A value that can be used as a guard: a command line as an array of words, a [`Probe`], or a
/// [`command`](crate::kinds::command()) without guards of its own. During planning, a guard runs only if it is marked
/// as read-only.
pub trait IntoGuard {
    /// Converts the value to a guard.
    ///
    /// # Errors
    /// The command is invalid.
    fn into_guard(self) -> Result<Guard>;
}

impl IntoGuard for Guard {
    fn into_guard(self) -> Result<Guard> {
        Ok(self)
    }
}

impl<W: Into<String>, const N: usize> IntoGuard for [W; N] {
    fn into_guard(self) -> Result<Guard> {
        probe(self).into_guard()
    }
}

impl IntoGuard for Probe {
    fn into_guard(self) -> Result<Guard> {
        Ok(Guard {
            probe: self,
            private: CommandInputSources::default(),
        })
    }
}

impl<G: IntoGuard, E: Into<Error>> IntoGuard for std::result::Result<G, E> {
    fn into_guard(self) -> Result<Guard> {
        self.map_err(Into::into)?.into_guard()
    }
}

impl Guard {
    /// Renders the templates in the guard's inputs for `host`.
    pub(super) fn render(self, host: &HostView<'_>) -> Result<RenderedGuard> {
        Ok(RenderedGuard {
            private: self.private.render(&self.probe.invocation.command, host)?,
            probe: self.probe,
        })
    }
}

/// A [`Guard`] after its templates have been rendered for a host. Catalogs store guards in this form.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RenderedGuard {
    pub(super) probe: Probe,
    pub(super) private: CommandInputs,
}

impl RenderedGuard {
    /// Returns the command line for reports. Secrets and observed values appear as references, not as their values.
    pub(super) fn describe(&self) -> String {
        self.private.describe(&self.probe.invocation.command)
    }

    pub(super) fn program(&self) -> &str {
        self.probe.invocation.command.program()
    }

    pub(super) fn add_effects(&self, effects: Effects) -> Effects {
        let invocation = &self.probe.invocation;
        effects.run(&invocation.command).surroundings(invocation)
    }
}

/// An argument that is appended to a command. Its value might not be known until the command runs on the host.
#[derive(Debug, Clone)]
pub(super) struct Argument {
    pub(super) source: ContentSource,
    pub(super) allows_secrets: bool,
}

/// The standard input, environment variables, input file and further arguments of a command, as declared. Rendering
/// their templates produces a [`CommandInputs`].
#[derive(Debug, Clone, Default)]
pub(super) struct CommandInputSources {
    pub(super) input: Option<ContentSource>,
    pub(super) variables: BTreeMap<String, ContentSource>,
    pub(in crate::kinds) file: Option<ContentSource>,
    pub(super) arguments: Vec<Argument>,
}

impl CommandInputSources {
    /// Returns the command line for reports. Secrets and observed values appear as references, not as their values.
    pub(super) fn describe(&self, command: &CommandLine) -> String {
        let arguments = self.arguments.iter().map(|argument| match &argument.source {
            ContentSource::Ready(content) => content.to_string(),
            _ => "«template»".to_owned(),
        });
        format_command_line(command, arguments)
    }

    pub(super) fn render(self, command: &CommandLine, host: &HostView<'_>) -> Result<CommandInputs> {
        let invalid = |problem: &str| Error::message(format!("invalid command `{command}`: {problem}"));
        if self.file.is_some() && !command.arguments().iter().any(|word| word.contains("{}")) {
            return Err(invalid(
                "`.input_file(…)` requires `{}` in the arguments, as a placeholder for the file's path",
            ));
        }
        let mut private = CommandInputs {
            input: self.input.map(|input| input.resolve(host)).transpose()?,
            file: self.file.map(|file| file.resolve(host)).transpose()?,
            ..CommandInputs::default()
        };
        for (name, value) in self.variables {
            private.variables.insert(name, value.resolve(host)?);
        }
        for argument in self.arguments {
            let content = argument.source.resolve(host)?;
            if content.is_secret() && !argument.allows_secrets {
                return Err(invalid(
                    "an argument contains a secret, which all users of the host could read; use `.input(…)`, \
                     `.private_variable(…)` or `.input_file(…)`, or accept the risk with \
                     `.secret_argument_visible_to_all_users(…)`",
                ));
            }
            if content.to_string().contains('\0') {
                return Err(invalid("an argument contains a NUL byte"));
            }
            private.arguments.push(content);
        }
        Ok(private)
    }
}

/// The standard input, environment variables, input file and further arguments of a command. Holds references to
/// secrets, not their values.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct CommandInputs {
    input: Option<Content>,
    variables: BTreeMap<String, Content>,
    file: Option<Content>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    arguments: Vec<Content>,
}

impl CommandInputs {
    pub(super) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Returns the command line for reports. Secrets and observed values appear as references, not as their values.
    pub(super) fn describe(&self, command: &CommandLine) -> String {
        format_command_line(command, self.arguments.iter().map(Content::to_string))
    }

    /// Returns the inputs, with each secret replaced by its actual value.
    pub(super) fn reveal(&self, system: &dyn ReadSystem) -> Result<PrivateData> {
        let reveal = |content: &Content| content.reveal(system);
        let as_file = |content: &Content| content.reveal_as_file(system);
        let variables = self.variables.iter();
        Ok(PrivateData {
            input: self.input.as_ref().map(as_file).transpose()?,
            variables: variables
                .map(|(name, value)| Ok((name.clone(), reveal(value)?)))
                .collect_tree::<Result<_>>()?,
            file: self.file.as_ref().map(as_file).transpose()?,
            arguments: self.arguments.iter().map(reveal).collect::<Result<_>>()?,
        })
    }

    /// Runs the guard `probe` with these inputs. Returns `true` for exit status 0 and `false` for status 1. Any other
    /// status is an error.
    pub(super) fn run_guard(&self, probe: &Probe, system: &dyn ReadSystem) -> Result<bool> {
        if self.is_empty() {
            return Ok(system.probe(probe)?);
        }
        let Output { ended, stderr, .. } = system.probe_with(probe, &self.reveal(system)?)?;
        match ended {
            Ended::Exit(0) => Ok(true),
            Ended::Exit(1) => Ok(false),
            ended => Err(Error::System(SystemError::Tool {
                command: probe.invocation.command.clone(),
                ended,
                stderr: system.redacted(String::from_utf8_lossy(&stderr).into_owned()),
            })),
        }
    }
}

fn format_command_line(command: &CommandLine, arguments: impl Iterator<Item = String>) -> String {
    arguments.fold(command.to_string(), |line, argument| line + " " + &visible(&argument))
}

/// Escapes the control characters of a command, so that it can be the name of a resource.
pub(super) fn as_one_line(command: &str) -> String {
    let escape = |c: char| {
        if c.is_control() {
            c.escape_default().to_string()
        } else {
            c.to_string()
        }
    };
    command.chars().map(escape).collect()
}
