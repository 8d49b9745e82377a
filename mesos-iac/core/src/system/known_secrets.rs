use crate::model::{Redactor, SystemError};
use crate::words::{SecretSource, SecretText, ValueRef};
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// The secrets and observed values of a run.
#[derive(Debug, Default)]
pub(super) struct KnownSecrets(Mutex<SecretsState>);

#[derive(Debug, Default)]
struct SecretsState {
    values: BTreeMap<SecretSource, SecretText>,
    /// Redactor that hides the secrets in `values`. Created on first use, because a run without error messages may have
    /// nothing to redact.
    redactor: Option<Redactor>,
}

impl KnownSecrets {
    pub(super) const fn new(values: BTreeMap<SecretSource, SecretText>) -> Self {
        Self(Mutex::new(SecretsState { values, redactor: None }))
    }

    /// Adds a secret.
    pub(super) fn with_secret(self, source: SecretSource, value: SecretText) -> Self {
        self.insert(source, value);
        self
    }

    /// Adds an observed value.
    pub(super) fn add_observed_value(&self, value: &ValueRef, bytes: &SecretText) {
        self.insert(SecretSource::Observed(value.clone()), bytes.clone());
    }

    /// Returns the value of a secret.
    ///
    /// # Errors
    /// The run received no value for the secret.
    pub(super) fn reveal(&self, secret: &SecretSource) -> Result<SecretText, SystemError> {
        let value = self.lock().values.get(secret).cloned();
        value.ok_or_else(|| SystemError::NoSecret(secret.clone()))
    }

    /// Replaces each secret value in `text` with the name of its secret.
    pub(super) fn redacted(&self, text: String) -> String {
        let SecretsState { values, redactor } = &mut *self.lock();
        redactor.get_or_insert_with(|| Redactor::new(values)).text(text)
    }

    fn insert(&self, source: SecretSource, value: SecretText) {
        let mut known = self.lock();
        known.values.insert(source, value);
        known.redactor = None;
    }

    fn lock(&self) -> MutexGuard<'_, SecretsState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn redacts_secrets_that_were_added_later() {
        let one = |name: &str| SecretSource::Environment(name.into());
        let value = |value: &str| SecretText::new(value.into());
        let secrets = KnownSecrets::default().with_secret(one("A"), value("hunter2"));
        assert_eq!(secrets.redacted("hunter2 secret3".into()), "«env:A» secret3");
        let secrets = secrets.with_secret(one("B"), value("secret3"));
        assert_eq!(secrets.redacted("hunter2 secret3".into()), "«env:A» «env:B»");
    }
}
