use super::{CommandLine, CommandLineError, ValueRef};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use std::cell::Cell;
use std::fmt;
use std::marker::PhantomData;
use std::str::FromStr;

/// Prefix of the field names that mesos-iac reserves for itself in serialized data, such as `mesos_iac.secret`.
pub const OWN_FIELDS: &str = "mesos_iac.";

/// Field name that marks a serialized [`Secret`]. Searching for this name finds the secrets in any serialized value.
pub const SECRET_FIELD: &str = "mesos_iac.secret";

/// The phrase that precedes the name of an observed value in error messages.
pub(crate) const OBSERVED_VALUE_PREFIX: &str = "the observed value";

/// The source from which a secret is read. A cluster definition contains only this source, never the secret's value.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
#[non_exhaustive]
pub enum SecretSource {
    /// An environment variable of the cluster program.
    Environment(String),
    /// A file that contains the secret, on the machine that runs the cluster program. One trailing newline of a text is removed.
    File(String),
    /// A command that prints the secret. The command runs on the same machine as the cluster program. One trailing
    /// newline is removed.
    Command(CommandLine),
    /// A value that is read on a host during the run. Unlike other secrets, this value is hidden in plans and reports
    /// only if it was declared as secret.
    Observed(ValueRef),
    /// A file that is encrypted with age, as `PATH` or `PATH#KEY`.
    Age(String),
    /// A file that is encrypted with sops, as `PATH` or `PATH#KEY`.
    Sops(String),
    /// A file or a `!vault` value of Ansible Vault, as `PATH` or `PATH#KEY`.
    AnsibleVault(String),
    /// A field in Vault's KV store, as `MOUNT/PATH#KEY`.
    Vault(String),
    /// The hash of a password for `/etc/shadow`. The fields are the name of the user and the source of the password.
    #[doc(hidden)]
    PasswordHash(String, Box<Self>),
    /// All bytes of another source, including a trailing newline.
    Exact(Box<Self>),
    /// A value that a template or a variable computes from other secrets, such as `{{ password | quote }}`.
    #[doc(hidden)]
    Derived {
        /// An expression in Ansible's dialect, in which `secret[0]` is the first source.
        expression: String,
        /// The secrets that the expression reads.
        sources: Vec<Self>,
        /// Cleared if the result is a number or a boolean.
        is_text: bool,
    },
}

impl SecretSource {
    /// Returns the source that holds the value, without the options for reading it.
    #[cfg(feature = "controller")]
    pub(crate) fn innermost(&self) -> &Self {
        match self {
            Self::PasswordHash(_, inner) | Self::Exact(inner) => inner.innermost(),
            _ => self,
        }
    }

    /// Returns the sources that hold the value, or the values from which it is derived.
    #[cfg(feature = "controller")]
    pub(crate) fn origins(&self) -> Vec<&Self> {
        match self.innermost() {
            Self::Derived { sources, .. } => sources.iter().flat_map(Self::origins).collect(),
            source => vec![source],
        }
    }

    pub(crate) const fn as_observed_value(&self) -> Option<&ValueRef> {
        match self {
            Self::Observed(value) => Some(value),
            _ => None,
        }
    }

    /// Returns whether the value from this source must be hidden in all output.
    pub(crate) fn is_secret(&self) -> bool {
        self.as_observed_value().is_none_or(|value| value.is_secret)
    }

    /// Describes this source for use in messages, such as `the secret env:TOKEN`.
    pub(crate) fn describe(&self) -> String {
        match self {
            Self::Observed(value) => format!("{OBSERVED_VALUE_PREFIX}[{}]", value.name),
            _ => format!("the secret {self}"),
        }
    }
}

/// An error in the text or command that specifies the source of a secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SecretSourceError {
    /// The text does not start with a known prefix such as `env:`. The error message omits the text, which may be the
    /// secret itself.
    NoSource,
    /// The name, path or command after the colon is empty or contains a NUL byte.
    Empty(&'static str),
    /// The command is invalid.
    Command(CommandLineError),
}

impl fmt::Display for SecretSourceError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoSource => f.write_str(
                "invalid source of a secret: expected `env:NAME`, `file:PATH`, `command:PROGRAM ARGUMENT…`, or `PATH#KEY` after `age:`, `sops:`, `ansible-vault:` or `vault:`, never the value itself",
            ),
            Self::Empty(source) => write!(f, "invalid source of a secret: missing or invalid text after `{source}:`"),
            Self::Command(error) => error.fmt(f),
        }
    }
}

impl std::error::Error for SecretSourceError {}

impl fmt::Display for SecretSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Environment(name) => write!(f, "env:{name}"),
            Self::File(path) => write!(f, "file:{path}"),
            Self::Command(command) => write!(f, "command:{command}"),
            Self::Observed(value) => value.fmt(f),
            Self::Age(address) => write!(f, "age:{address}"),
            Self::Sops(address) => write!(f, "sops:{address}"),
            Self::AnsibleVault(address) => write!(f, "ansible-vault:{address}"),
            Self::Vault(address) => write!(f, "vault:{address}"),
            Self::PasswordHash(user, password) => write!(f, "{password} (hashed for {user})"),
            Self::Exact(source) => write!(f, "exact:{source}"),
            Self::Derived {
                expression, sources, ..
            } => {
                let name = |text: String, (index, source): (usize, &Self)| {
                    text.replace(&format!("secret[{index}]"), &source.to_string())
                };
                f.write_str(&sources.iter().enumerate().fold(expression.clone(), name))
            }
        }
    }
}

impl FromStr for SecretSource {
    type Err = SecretSourceError;

    /// Parses a source such as `env:NAME` or `age:PATH#KEY`. Commands are split at white space.
    fn from_str(text: &str) -> Result<Self, SecretSourceError> {
        let checked = |source, rest: &str| {
            if rest.is_empty() || rest.contains('\0') {
                return Err(SecretSourceError::Empty(source));
            }
            Ok(rest.to_owned())
        };
        match text.split_once(':') {
            Some(("env", name)) => Ok(Self::Environment(checked("env", name)?)),
            Some(("file", path)) => Ok(Self::File(checked("file", path)?)),
            Some(("command", words)) => CommandLine::new(checked("command", words)?.split_whitespace())
                .map(Self::Command)
                .map_err(SecretSourceError::Command),
            Some(("age", address)) => checked("age", address).map(Self::Age),
            Some(("sops", address)) => checked("sops", address).map(Self::Sops),
            Some(("ansible-vault", address)) => checked("ansible-vault", address).map(Self::AnsibleVault),
            Some(("vault", address)) => checked("vault", address).map(Self::Vault),
            Some(("exact", source)) if !source.starts_with("exact:") => Ok(Self::Exact(Box::new(source.parse()?))),
            _ => Err(SecretSourceError::NoSource),
        }
    }
}

/// A reference to a secret value.
///
/// `Debug` output and serialized data contain only the secret's source. The value is read when a plan or a run needs
/// it, and is sent only to the hosts that use it. Code on a host must call `ReadSystem::reveal` to get the value.
///
/// ```
/// use mesos_iac::Secret;
/// let password: Secret<String> = Secret::from_env("DB_PASSWORD");
/// assert_eq!(format!("{password:?}"), "Secret(env:DB_PASSWORD)");
/// ```
pub struct Secret<T = String> {
    source: SecretSource,
    value: PhantomData<fn() -> T>,
}

// These constructors exist only for `String`, so that `Secret::from_env("NAME")` needs no type annotation. Other types
// use `from_source`.
impl Secret<String> {
    /// Creates a secret from an environment variable of the cluster program.
    #[must_use]
    pub fn from_env(name: impl Into<String>) -> Self {
        Self::from_source(SecretSource::Environment(name.into()))
    }

    /// Creates a secret from a file on the machine that runs the cluster program.
    #[must_use]
    pub fn from_file(path: impl Into<String>) -> Self {
        Self::from_source(SecretSource::File(path.into()))
    }

    /// Creates a secret from a file that is encrypted with age. The address is `PATH` or `PATH#KEY`,
    /// such as `secrets.yaml.age#database.password`.
    #[must_use]
    pub fn from_age(address: impl Into<String>) -> Self {
        Self::from_source(SecretSource::Age(address.into()))
    }

    /// Creates a secret from a file that is encrypted with sops. The address is `PATH` or `PATH#KEY`,
    /// such as `secrets.yaml#database.password`.
    #[must_use]
    pub fn from_sops(address: impl Into<String>) -> Self {
        Self::from_source(SecretSource::Sops(address.into()))
    }

    /// Creates a secret from a file or a `!vault` value of Ansible Vault. The address is `PATH` or `PATH#KEY`,
    /// such as `group_vars/all/vault.yml#password`.
    #[must_use]
    pub fn from_ansible_vault(address: impl Into<String>) -> Self {
        Self::from_source(SecretSource::AnsibleVault(address.into()))
    }

    /// Creates a secret from a field in Vault's KV store. The address is `MOUNT/PATH#KEY`,
    /// such as `secret/shop#password`.
    #[must_use]
    pub fn from_vault(address: impl Into<String>) -> Self {
        Self::from_source(SecretSource::Vault(address.into()))
    }

    /// Creates a secret from the output of a command, such as `pass show db`. The command runs on the same machine as
    /// the cluster program.
    ///
    /// # Errors
    /// The command is invalid.
    pub fn from_command<W: Into<String>>(words: impl IntoIterator<Item = W>) -> Result<Self, SecretSourceError> {
        let command = CommandLine::new(words).map_err(SecretSourceError::Command)?;
        Ok(Self::from_source(SecretSource::Command(command)))
    }
}

impl<T> Secret<T> {
    /// Creates a secret from its source.
    #[must_use]
    pub const fn from_source(source: SecretSource) -> Self {
        Self {
            source,
            value: PhantomData,
        }
    }

    /// Keeps all bytes of the value. By default, one newline at the end of a text is removed.
    #[must_use]
    pub fn exact(self) -> Self {
        match self.source {
            SecretSource::Exact(_) | SecretSource::Observed(_) => self,
            source => Self::from_source(SecretSource::Exact(Box::new(source))),
        }
    }

    /// Returns the source of the value.
    #[must_use]
    pub const fn source(&self) -> &SecretSource {
        &self.source
    }
}

impl<T> Clone for Secret<T> {
    fn clone(&self) -> Self {
        Self::from_source(self.source.clone())
    }
}

impl<T> PartialEq for Secret<T> {
    fn eq(&self, other: &Self) -> bool {
        self.source == other.source
    }
}

impl<T> Eq for Secret<T> {}

impl<T> fmt::Debug for Secret<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Secret({})", self.source)
    }
}

impl<T> FromStr for Secret<T> {
    type Err = SecretSourceError;

    fn from_str(text: &str) -> Result<Self, SecretSourceError> {
        text.parse().map(Self::from_source)
    }
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct SerializedSecret {
    #[serde(rename = "mesos_iac.secret")]
    source: SecretSource,
}

impl<T> Serialize for Secret<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        SerializedSecret {
            source: self.source.clone(),
        }
        .serialize(serializer)
    }
}

thread_local! {
    static REFUSES_SOURCES_IN_TEXT: Cell<bool> = const { Cell::new(false) };
}

/// Runs a deserialization in which text such as `command:…` is no secret, if `is_refused`. A deserializer cannot ensure
/// that itself, because serde may buffer the text.
pub(crate) fn refusing_sources_in_text<T>(is_refused: bool, deserialize: impl FnOnce() -> T) -> T {
    let outer = REFUSES_SOURCES_IN_TEXT.replace(is_refused);
    let result = deserialize();
    REFUSES_SOURCES_IN_TEXT.set(outer);
    result
}

impl<'de, T> Deserialize<'de> for Secret<T> {
    /// Accepts a serialized `Secret`, or a [`SecretSource`] as a string such as `env:TOKEN`.
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Visitor;

        impl<'de> de::Visitor<'de> for Visitor {
            type Value = SecretSource;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("the source of a secret, such as `env:NAME`")
            }

            fn visit_str<E: de::Error>(self, text: &str) -> Result<SecretSource, E> {
                let source = text.parse().map_err(E::custom)?;
                match REFUSES_SOURCES_IN_TEXT.get() {
                    true => Err(E::custom(
                        "text that a host or an inventory command may have chosen cannot name the source of a secret",
                    )),
                    false => Ok(source),
                }
            }

            // Reject booleans and numbers with a custom error. serde's default error would quote the value, which may
            // be the secret itself.
            fn visit_bool<E: de::Error>(self, _: bool) -> Result<SecretSource, E> {
                Err(E::custom(SecretSourceError::NoSource))
            }

            fn visit_u64<E: de::Error>(self, _: u64) -> Result<SecretSource, E> {
                Err(E::custom(SecretSourceError::NoSource))
            }

            fn visit_i64<E: de::Error>(self, _: i64) -> Result<SecretSource, E> {
                Err(E::custom(SecretSourceError::NoSource))
            }

            fn visit_f64<E: de::Error>(self, _: f64) -> Result<SecretSource, E> {
                Err(E::custom(SecretSourceError::NoSource))
            }

            fn visit_map<A: de::MapAccess<'de>>(self, map: A) -> Result<SecretSource, A::Error> {
                let reference = SerializedSecret::deserialize(de::value::MapAccessDeserializer::new(map))?;
                Ok(reference.source)
            }
        }

        deserializer.deserialize_any(Visitor).map(Self::from_source)
    }
}

/// The value of a secret. The value is hidden in `Debug` output and cannot be serialized.
#[derive(Clone, PartialEq, Eq)]
pub struct SecretText(Vec<u8>);

impl SecretText {
    /// Wraps the bytes of a secret.
    #[must_use]
    pub const fn new(value: Vec<u8>) -> Self {
        Self(value)
    }

    /// Returns the value. The caller must keep it secret.
    #[must_use]
    pub fn expose(&self) -> &[u8] {
        &self.0
    }
}

impl fmt::Debug for SecretText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SecretText(…)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sources_round_trip() {
        for text in ["env:TOKEN", "file:/run/secrets/token", "command:pass show db"] {
            assert_eq!(text.parse::<SecretSource>().unwrap().to_string(), text);
        }
    }

    #[test]
    fn parse_error_does_not_reveal_the_secret() {
        let error = "hunter2".parse::<Secret>().unwrap_err().to_string();
        assert!(!error.contains("hunter2"), "{error}");
        assert!("env:".parse::<Secret>().is_err());
        assert!("command: ".parse::<Secret>().is_err());
    }

    #[test]
    fn secret_serializes_as_its_source() {
        let secret: Secret = Secret::from_env("TOKEN");
        let json = serde_json::to_string(&secret).unwrap();
        assert_eq!(json, r#"{"mesos_iac.secret":{"environment":"TOKEN"}}"#);
        assert!(SECRET_FIELD.starts_with(OWN_FIELDS));
        assert_eq!(serde_json::from_str::<Secret>(&json).unwrap(), secret);
        assert_eq!(serde_json::from_str::<Secret>(r#""env:TOKEN""#).unwrap(), secret);
        assert_eq!(format!("{:?}", SecretText::new(b"x".to_vec())), "SecretText(…)");
    }
}
