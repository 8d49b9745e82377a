//! The secrets that a run must hide: its own, and the earlier ones of its host.

use super::{Redactor, SecretDigests};
use crate::collect::CollectTree as _;
use crate::model::SystemError;
use crate::words::{SecretSource, SecretText, ValueRef};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

const HIDDEN_BY_DAMAGE: &str = "(hidden, because the record of earlier secrets is damaged)";

/// The secrets and observed values of a run, and the digests of earlier secrets.
#[doc(hidden)]
#[derive(Debug, Default)]
pub struct KnownSecrets(Mutex<SecretsState>);

#[derive(Debug, Default)]
struct SecretsState {
    values: BTreeMap<SecretSource, SecretText>,
    /// The digests in the stored state of the host.
    recorded: Arc<SecretDigests>,
    is_record_damaged: bool,
    /// Earlier secrets that the stored state may lack. A fake host has only these.
    earlier: SecretDigests,
    unsaved_sources: BTreeSet<SecretSource>,
    unsaved_earlier: Vec<(String, SecretText)>,
    /// Created on first use, because a run without changes and errors may have nothing to redact.
    redactor: Option<Arc<Redactor>>,
}

impl KnownSecrets {
    pub(crate) fn new(values: BTreeMap<SecretSource, SecretText>) -> Self {
        Self(Mutex::new(SecretsState {
            unsaved_sources: values
                .keys()
                .filter(|source| source.is_secret())
                .cloned()
                .collect_tree(),
            values,
            ..SecretsState::default()
        }))
    }

    /// Adds a secret.
    pub(crate) fn with_secret(self, source: SecretSource, value: SecretText) -> Self {
        self.insert(source, value);
        self
    }

    /// Adds an observed value.
    pub(crate) fn add_observed_value(&self, value: &ValueRef, bytes: &SecretText) {
        self.insert(SecretSource::Observed(value.clone()), bytes.clone());
    }

    /// Returns the value of a secret.
    ///
    /// # Errors
    /// The run received no value for the secret.
    pub(crate) fn reveal(&self, secret: &SecretSource) -> Result<SecretText, SystemError> {
        let value = self.lock().values.get(secret).cloned();
        value.ok_or_else(|| SystemError::NoSecret(secret.clone()))
    }

    /// Replaces each secret in `text` with its name. Hides the whole text if the earlier secrets are unknown.
    pub(crate) fn redacted(&self, text: String) -> String {
        match self.recorded() {
            _ if text.is_empty() => text,
            Some(_) => self.redactor().text(text),
            None => HIDDEN_BY_DAMAGE.to_owned(),
        }
    }

    pub(crate) fn redactor(&self) -> Arc<Redactor> {
        let state = &mut *self.lock();
        let create = || Arc::new(Redactor::new(&state.values).with_earlier(&[&state.recorded, &state.earlier]));
        Arc::clone(state.redactor.get_or_insert_with(create))
    }

    /// Returns the current secrets that `text` contains as a whole, without surrounding white space.
    pub(crate) fn find_whole_values(&self, text: &str) -> Vec<String> {
        let state = self.lock();
        let secrets = state.values.iter().filter(|(source, _)| source.is_secret());
        let values = secrets.filter_map(|(_, value)| Some(std::str::from_utf8(value.expose()).ok()?.trim()));
        let found = values.filter(|value| !value.is_empty() && text.contains(value));
        found.map(str::to_owned).collect()
    }

    /// Returns the digests in the stored state, or `None` if they are damaged.
    pub(crate) fn recorded(&self) -> Option<Arc<SecretDigests>> {
        let state = self.lock();
        (!state.is_record_damaged).then(|| Arc::clone(&state.recorded))
    }

    /// Sets the result of [`Self::recorded`].
    pub(crate) fn set_recorded(&self, digests: Option<SecretDigests>) {
        let mut state = self.lock();
        state.is_record_damaged = digests.is_none();
        if let Some(digests) = digests.filter(|digests| *digests != *state.recorded) {
            (state.recorded, state.redactor) = (Arc::new(digests), None);
        }
    }

    /// Adds a value that the host holds, but the run has not received.
    pub(crate) fn add_earlier(&self, name: String, value: SecretText) {
        let mut state = self.lock();
        state.earlier.add(&name, value.expose());
        state.unsaved_earlier.push((name, value));
        state.redactor = None;
    }

    /// Returns the names and values of the secrets that were added since the last call. Omits declared secrets whose
    /// names are not in `declared`.
    pub(crate) fn take_unsaved(&self, declared: &BTreeSet<String>) -> Vec<(String, SecretText)> {
        let mut state = self.lock();
        let mut unsaved = std::mem::take(&mut state.unsaved_earlier);
        for source in std::mem::take(&mut state.unsaved_sources) {
            let name = source.to_string();
            if source.as_observed_value().is_some() || declared.contains(&name) {
                unsaved.extend(state.values.get(&source).map(|value| (name, value.clone())));
            }
        }
        unsaved
    }

    fn insert(&self, source: SecretSource, value: SecretText) {
        let mut state = self.lock();
        let previous = state.values.insert(source.clone(), value);
        if source.is_secret() && previous.as_ref() != state.values.get(&source) {
            if let Some(previous) = previous {
                state.earlier.add(&source.to_string(), previous.expose());
            }
            state.unsaved_sources.insert(source);
            state.redactor = None;
        }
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
