use super::program::{Dialect, Known};
use super::{Facts, Form};
use crate::model::{Code, Content, Problem, SecretForm};
use crate::roles::Version;
use crate::words::Location;

/// Flag that was validated against a version of a program. It can be rendered as command-line arguments, a flag file or
/// an environment variable.
#[derive(Debug, Clone, PartialEq)]
pub struct CheckedFlag {
    name: String,
    value: FlagText,
    location: Location,
    basis: Basis,
    program: &'static str,
    dialect: Dialect,
    prefix: Option<&'static str>,
    off: Option<&'static str>,
    form: Form,
}

/// Value of a [`CheckedFlag`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FlagText {
    /// Ordinary value, such as `5mins`. Switches and secrets have their own variants.
    Text(String),
    /// Value of a boolean flag: `true` for on, `false` for off.
    Switch(bool),
    /// Text that contains a secret. It may be written to a file or an environment variable, but not to a command line.
    Secret(Content),
}

/// Kind of evidence that a flag exists in a given version of the program.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Basis {
    /// The source code of this version contains the flag.
    Known,
    /// The flag probably exists. The source code of this version was not checked, but the flag appears in this
    /// version's documentation or in the source code of a neighboring version.
    Likely,
    /// No evidence: the flag was set with [`Flags::unchecked`](super::Flags::unchecked), which validates neither the
    /// name nor the value.
    Unchecked,
}

/// File that sets one flag, such as `/etc/mesos-master/quorum`. The daemon's start script turns the file into a
/// command-line argument, such as `--quorum=2`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FlagFile {
    /// File name: `NAME` for a flag with a value, `?NAME` to turn a switch on, `?no-NAME` to turn it off.
    pub name: String,
    /// Value followed by a newline. Empty for switches.
    pub content: Content,
}

/// Environment variable of a daemon.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EnvironmentLine {
    /// Name, such as `MESOS_QUORUM`.
    pub name: String,
    /// Value without quotes.
    pub value: Content,
}

impl CheckedFlag {
    pub(super) fn new(
        known: &Known,
        version: Version,
        facts: Option<&Facts>,
        name: String,
        value: FlagText,
        location: Location,
        basis: Basis,
    ) -> Self {
        Self {
            name,
            value,
            location,
            basis,
            program: known.name,
            dialect: known.dialect,
            prefix: known.prefix,
            off: facts.and_then(|facts| facts.negating_flag_in(version)),
            form: facts.map_or(Form::Text, Facts::form),
        }
    }

    /// Returns the flag's name in the version that it was validated against.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the value.
    #[must_use]
    pub const fn value(&self) -> &FlagText {
        &self.value
    }

    /// Returns the format of the value, which is [`Form::Text`] for unchecked flags.
    #[must_use]
    pub const fn form(&self) -> Form {
        self.form
    }

    /// Returns the source location at which the flag was set.
    #[must_use]
    pub const fn at(&self) -> &Location {
        &self.location
    }

    /// Returns the kind of evidence that the flag exists in the target version of the program.
    #[must_use]
    pub const fn basis(&self) -> Basis {
        self.basis
    }

    /// Returns whether the flag was set without validation.
    #[must_use]
    pub fn is_unchecked(&self) -> bool {
        self.basis == Basis::Unchecked
    }

    /// Renders the flag as command-line arguments. Mesos uses `--name=value`, `--name` and `--no-name`. Marathon and
    /// Chronos use `--name value` and `--name`. Some of their switches have no flag that turns them off. Such a switch
    /// is off by default, so setting it to `false` yields no arguments.
    ///
    /// # Errors
    /// The value is a secret or cannot be expressed as a command-line argument. Secrets are rejected because every user
    /// can see them in the process list.
    pub fn words(&self) -> Result<Vec<String>, Problem> {
        let name = &self.name;
        match (&self.value, self.dialect) {
            (FlagText::Secret(_), dialect) => {
                let hint = match dialect {
                    Dialect::Mesos => {
                        format!("write the value to a file with mode 0400 and set `--{name}=file:///PATH`")
                    }
                    Dialect::Scallop => "set it in an environment file with mode 0400".to_owned(),
                };
                let reason = "secrets are not allowed on a command line, because every user of the host can read it";
                Err(self.problem(reason).hint(hint))
            }
            (FlagText::Switch(_), _) => Ok(self
                .switch_flag_name()
                .map(|switch| format!("--{switch}"))
                .into_iter()
                .collect()),
            (FlagText::Text(text), _) if text.contains('\0') => {
                Err(self.problem("a command-line argument cannot contain a NUL byte"))
            }
            (FlagText::Text(text), Dialect::Mesos) => Ok(vec![format!("--{name}={text}")]),
            (FlagText::Text(text), Dialect::Scallop) if text.is_empty() || text.starts_with('-') => {
                Err(self.problem(&format!(
                    "invalid command-line argument {text:?}: expected a value that is not empty and does not start \
                     with `-`"
                )))
            }
            (FlagText::Text(text), Dialect::Scallop) => Ok(vec![format!("--{name}"), text.clone()]),
        }
    }

    /// Renders the flag as a file for a flag directory, such as `/etc/mesos-master`. Returns `None` if a switch is set
    /// to `false` and the program has no flag to turn it off. Such a switch is off by default, so it needs no file.
    ///
    /// # Errors
    /// The value contains a NUL byte, or ends with a newline that the init scripts would strip when they read the file.
    pub fn file(&self) -> Result<Option<FlagFile>, Problem> {
        let content = match &self.value {
            FlagText::Switch(_) => {
                return Ok(self.switch_flag_name().map(|switch| FlagFile {
                    name: format!("?{switch}"),
                    content: Content::empty(),
                }));
            }
            FlagText::Text(text) if text.ends_with('\n') => {
                return Err(self.problem("the value in a flag file cannot end with a newline, which would be removed"));
            }
            FlagText::Text(text) if text.contains('\0') => {
                return Err(self.problem("the value in a flag file cannot contain a NUL byte"));
            }
            FlagText::Text(text) => Content::text(format!("{text}\n")),
            FlagText::Secret(content) => content.clone().within(SecretForm::Line).and(Content::text("\n")),
        };
        let name = self.name.clone();
        Ok(Some(FlagFile { name, content }))
    }

    /// Renders the flag as an environment variable: `MESOS_<NAME>` or `MARATHON_<NAME>`. Returns `None` if a switch is
    /// set to `false` and the program has no flag to turn it off. Such a switch is off by default, so it needs no
    /// variable.
    ///
    /// # Errors
    /// The program does not read flags from environment variables, or the value cannot be stored in an environment
    /// file.
    pub fn environment(&self) -> Result<Option<EnvironmentLine>, Problem> {
        match self.prefix {
            Some(prefix) => self.environment_as(prefix),
            None => Err(self.problem(&format!("{} reads no flags from its environment", self.program))),
        }
    }

    /// Renders the flag as an environment variable whose name starts with `prefix`. For example, the packages of
    /// Marathon 1.4 use the prefix `MARATHON_CMD_`.
    ///
    /// # Errors
    /// The value contains a line break or a NUL byte, so it cannot be stored in an environment file.
    pub fn environment_as(&self, prefix: &str) -> Result<Option<EnvironmentLine>, Problem> {
        let variable = |name: &str, value| {
            Some(EnvironmentLine {
                name: format!("{prefix}{}", name.to_uppercase().replace('-', "_")),
                value,
            })
        };
        match (&self.value, self.dialect) {
            (FlagText::Switch(on), Dialect::Mesos) => Ok(variable(&self.name, Content::text(on.to_string()))),
            // Give the switch's variable an empty value. Marathon treats an empty variable as a flag without an
            // argument.
            (FlagText::Switch(_), Dialect::Scallop) => Ok(self
                .switch_flag_name()
                .and_then(|switch| variable(&switch, Content::empty()))),
            (FlagText::Text(text), _) if text.contains(['\n', '\r', '\0']) => Err(self
                .problem("the value in an environment file cannot contain a line break or a NUL byte")
                .hint("write the value on one line")),
            (FlagText::Text(text), _) => Ok(variable(&self.name, Content::text(text.as_str()))),
            (FlagText::Secret(content), _) => Ok(variable(&self.name, content.clone())),
        }
    }

    /// Returns the flag name that gives this switch its value, such as `quiet` for `true` or `no-quiet` for `false`.
    /// Returns `None` if the value is `false` and the program has no flag to turn the switch off.
    fn switch_flag_name(&self) -> Option<String> {
        let FlagText::Switch(on) = self.value else { return None };
        match (on, self.dialect) {
            (true, _) => Some(self.name.clone()),
            (false, Dialect::Mesos) => Some(format!("no-{}", self.name)),
            (false, Dialect::Scallop) => self.off.map(ToOwned::to_owned),
        }
    }

    /// Creates an error that names the flag, the program and the location in the definition.
    pub(in crate::roles) fn problem(&self, reason: &str) -> Problem {
        Problem::new(
            Code::InvalidFlag,
            format!("`--{}` of {}: {reason}", self.name, self.program),
        )
        .at("set here", self.location.clone())
    }
}

impl EnvironmentLine {
    /// Renders the variable as a `NAME=value` line that systemd and shells both read in the same way. The value is
    /// quoted if necessary.
    #[must_use]
    pub fn line(&self) -> Content {
        let name = &self.name;
        match self.value.plain_bytes().and_then(|bytes| String::from_utf8(bytes).ok()) {
            Some(text) => Content::text(format!("{name}={}\n", quote(&text))),
            // Always quote a secret, because its value is not known yet and may contain special characters.
            None => Content::text(format!("{name}=\""))
                .and(self.value.clone().within(SecretForm::EnvironmentFile))
                .and(Content::text("\"\n")),
        }
    }
}

/// Quotes a value for systemd and shells, if necessary.
fn quote(text: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "_-./:,=@%+".contains(c);
    if text.chars().all(is_plain) {
        return text.to_owned();
    }
    if !text.contains('\'') {
        return format!("'{text}'");
    }
    format!("\"{}\"", SecretForm::EnvironmentFile.escaped(text))
}
