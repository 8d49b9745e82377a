use crate::model::{Redactor, SystemError};
use crate::words::{SecretSource, SecretText};
use std::collections::BTreeMap;
use std::sync::OnceLock;

/// Values of the secrets that a run received.
#[derive(Debug, Default)]
pub(super) struct KnownSecrets {
    values: BTreeMap<SecretSource, SecretText>,
    /// Redactor for the values. Created on first use, because a run without failures may not need it.
    redactor: OnceLock<Redactor>,
}

impl KnownSecrets {
    pub(super) fn new(values: BTreeMap<SecretSource, SecretText>) -> Self {
        Self {
            values,
            redactor: OnceLock::new(),
        }
    }

    /// Adds a secret.
    pub(super) fn with(mut self, source: SecretSource, value: SecretText) -> Self {
        self.values.insert(source, value);
        Self::new(self.values)
    }

    /// Returns the value of a secret.
    ///
    /// # Errors
    /// The run received no value for it.
    pub(super) fn reveal(&self, secret: &SecretSource) -> Result<SecretText, SystemError> {
        let value = self.values.get(secret).cloned();
        value.ok_or_else(|| SystemError::NoSecret(secret.clone()))
    }

    /// Replaces all secret values in a text with their names.
    pub(super) fn redacted(&self, text: String) -> String {
        self.redactor.get_or_init(|| Redactor::new(&self.values)).text(text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn redacts_secrets_that_were_added_later() {
        let one = |name: &str| SecretSource::Environment(name.into());
        let value = |value: &str| SecretText::new(value.into());
        let secrets = KnownSecrets::default().with(one("A"), value("hunter2"));
        assert_eq!(secrets.redacted("hunter2 secret3".into()), "«env:A» secret3");
        let secrets = secrets.with(one("B"), value("secret3"));
        assert_eq!(secrets.redacted("hunter2 secret3".into()), "«env:A» «env:B»");
    }
}
