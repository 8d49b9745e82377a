use crate::secret_stores::input::{MAX_SIZE, read_command_output, read_file};
use crate::secret_stores::{Stored, Stores, Variables, hash_password};
use crate::words::{SecretSource, SecretText};
use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;

/// Error for a secret that cannot be read. The error never contains the value.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("cannot read the secret {secret}: {why}")]
pub struct SecretError {
    /// Source of the secret.
    pub secret: SecretSource,
    /// Reason why the secret cannot be read.
    pub why: String,
}

/// Reads each secret once from its source, and strips one trailing newline from text. Each encrypted file is decrypted
/// once.
///
/// The callback `variable` looks up an environment variable by name.
///
/// # Errors
/// One error for each unreadable secret.
pub fn resolve_secrets(
    sources: &BTreeSet<SecretSource>,
    variable: impl Fn(&str) -> Option<Vec<u8>>,
) -> Result<BTreeMap<SecretSource, SecretText>, Vec<SecretError>> {
    resolve_secrets_in(&mut Stores::default(), sources, Variables(&variable))
}

/// Reads secrets, and reuses the files that `stores` has already decrypted.
pub(crate) fn resolve_secrets_in(
    stores: &mut Stores,
    sources: &BTreeSet<SecretSource>,
    variables: Variables<'_>,
) -> Result<BTreeMap<SecretSource, SecretText>, Vec<SecretError>> {
    let mut reader = Reader::new(stores, variables);
    let (mut values, mut errors) = (BTreeMap::new(), Vec::new());
    for source in sources {
        match reader.read_once(source) {
            Ok(value) => drop(values.insert(source.clone(), value)),
            Err(error) => errors.push(error),
        }
    }
    if errors.is_empty() { Ok(values) } else { Err(errors) }
}

/// Reads one secret.
pub(crate) fn resolve(
    source: &SecretSource,
    variable: &impl Fn(&str) -> Option<Vec<u8>>,
) -> Result<SecretText, SecretError> {
    Reader::new(&mut Stores::default(), Variables(variable)).read_once(source)
}

struct Reader<'r> {
    stores: &'r mut Stores,
    variables: Variables<'r>,
    /// Earlier results. A password can be both a secret itself and the source of several hashes.
    results: BTreeMap<SecretSource, Result<SecretText, String>>,
}

impl<'r> Reader<'r> {
    fn new(stores: &'r mut Stores, variables: Variables<'r>) -> Self {
        Self {
            stores,
            variables,
            results: BTreeMap::new(),
        }
    }

    fn read_once(&mut self, source: &SecretSource) -> Result<SecretText, SecretError> {
        let result = self.results.remove(source).unwrap_or_else(|| self.read(source));
        self.results.insert(source.clone(), result.clone());
        result.map_err(|why| SecretError {
            secret: source.clone(),
            why,
        })
    }

    fn fetch(&mut self, source: &SecretSource) -> Result<Stored, String> {
        Ok(Stored::Unmarked(match source {
            SecretSource::Environment(name) => (self.variables.0)(name).ok_or("the environment variable is not set")?,
            SecretSource::File(path) => read_file(path.as_ref()).map_err(|error| error.to_string())?,
            SecretSource::Command(command) => {
                read_command_output(Command::new(command.program()).args(command.arguments()))?
            }
            SecretSource::Observed(_) => return Err("only a host can observe the value".into()),
            SecretSource::PasswordHash(user, password) => hash_password(
                self.read_once(password).map_err(|error| error.why)?.expose(),
                user,
                password,
            )?,
            SecretSource::Age(_) | SecretSource::Sops(_) | SecretSource::AnsibleVault(_) | SecretSource::Vault(_) => {
                return self.stores.read(source, self.variables);
            }
            SecretSource::Derived {
                expression, sources, ..
            } => return self.derive(expression, sources).map(Stored::Exact),
            SecretSource::Exact(inner) => {
                let (Stored::Unmarked(value) | Stored::Exact(value)) = self.fetch(inner)?;
                return Ok(Stored::Exact(value));
            }
        }))
    }

    fn derive(&mut self, expression: &str, sources: &[SecretSource]) -> Result<Vec<u8>, String> {
        let mut texts = Vec::new();
        for source in sources {
            let value = self.read_once(source).map_err(|error| match sources {
                [_] => error.why,
                _ => format!("{source}: {}", error.why),
            })?;
            texts.push(String::from_utf8(value.expose().to_vec()).map_err(|_| "a filter needs UTF-8 text")?);
        }
        let mut context = mesos_iac_jinja::Context::default();
        context.variables.push(("secret".to_owned(), texts.into()));
        let program = mesos_iac_jinja::Program::new(&[("secret", &format!("{{{{ {expression} }}}}"))]);
        // The error of a filter may quote the value.
        let text = program
            .ok()
            .and_then(|program| mesos_iac_jinja::render(&program, context).ok());
        Ok(text.ok_or("a filter rejects the value or its arguments")?.into_bytes())
    }

    fn read(&mut self, source: &SecretSource) -> Result<SecretText, String> {
        let mut value = match self.fetch(source)? {
            Stored::Unmarked(value) => {
                // A value that is no text, such as a random key, keeps all its bytes.
                let decoded = crate::text::decode_text(&value).map(String::into_bytes).ok();
                match decoded.filter(|text| is_text(text) && (text.is_ascii() || str::from_utf8(&value).is_ok())) {
                    Some(text) => strip_trailing_newline(text),
                    None if is_text(&value) => strip_trailing_newline(value),
                    None => value,
                }
            }
            Stored::Exact(value) => value,
        };
        if value.is_empty() {
            return Err("the value is empty".into());
        }
        if value.len() as u64 > MAX_SIZE {
            return Err(format!("the value has more than {MAX_SIZE} bytes (16 MiB)"));
        }
        value.shrink_to_fit();
        Ok(SecretText::new(value))
    }
}

/// Returns whether a value is text in UTF-8 or in an encoding such as Latin-1, unlike a random key.
fn is_text(value: &[u8]) -> bool {
    // Text can contain the control characters from bell to carriage return, and escape.
    let has_control = value.iter().any(|byte| matches!(byte, 0..=6 | 14..=26 | 28..=31));
    let is_mostly_ascii = || value.iter().filter(|byte| !byte.is_ascii()).count() * 3 <= value.len();
    !has_control && (str::from_utf8(value).is_ok() || is_mostly_ascii())
}

/// Removes one trailing newline, because editors and `echo` add one.
fn strip_trailing_newline(mut value: Vec<u8>) -> Vec<u8> {
    if value.last() == Some(&b'\n') {
        value.pop();
        if value.last() == Some(&b'\r') {
            value.pop();
        }
    }
    value
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::words::CommandLine;

    fn resolve_one(source: SecretSource) -> Result<Vec<u8>, String> {
        let variable = |name: &str| (name == "TOKEN").then(|| b"hunter2\n".to_vec());
        let values =
            resolve_secrets(&BTreeSet::from([source.clone()]), variable).map_err(|errors| errors[0].to_string())?;
        Ok(values[&source].expose().to_vec())
    }

    #[test]
    fn each_source_is_read_without_trailing_newline() {
        assert_eq!(
            resolve_one(SecretSource::Environment("TOKEN".into())).unwrap(),
            b"hunter2"
        );
        let command = CommandLine::new(["printf", "a\\nb\\n"]).unwrap();
        assert_eq!(resolve_one(SecretSource::Command(command)).unwrap(), b"a\nb");
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("secret");
        std::fs::write(&path, "x\r\n").unwrap();
        assert_eq!(
            resolve_one(SecretSource::File(path.to_string_lossy().into())).unwrap(),
            b"x"
        );
    }

    #[test]
    fn reports_all_unreadable_secrets_at_once() {
        let sources = ["ONE", "TOKEN", "TWO"].map(|name| SecretSource::Environment(name.into()));
        let variable = |name: &str| (name == "TOKEN").then(|| b"hunter2".to_vec());
        let errors = resolve_secrets(&sources.clone().into(), variable).unwrap_err();
        let failed: Vec<_> = errors.into_iter().map(|error| error.secret).collect();
        assert_eq!(failed, [sources[0].clone(), sources[2].clone()]);
    }

    #[test]
    fn error_message_contains_the_secret_source() {
        assert!(
            resolve_one(SecretSource::Environment("NONE".into()))
                .unwrap_err()
                .contains("env:NONE")
        );
        assert!(
            resolve_one(SecretSource::File("/nonexistent".into()))
                .unwrap_err()
                .contains("/nonexistent")
        );
        assert!(
            resolve_one(SecretSource::File("/dev/zero".into()))
                .unwrap_err()
                .contains("more than 16777216 bytes")
        );
        let empty = CommandLine::new(["true"]).unwrap();
        assert!(resolve_one(SecretSource::Command(empty)).unwrap_err().contains("empty"));
        let failing = CommandLine::new(["false"]).unwrap();
        assert!(resolve_one(SecretSource::Command(failing)).is_err());
    }
}
