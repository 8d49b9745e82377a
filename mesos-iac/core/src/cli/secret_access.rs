//! Connects the stores of secrets to the environment of this process.

use super::environment::Environment;
use crate::fleet::{SecretError, resolve_secrets_in};
use crate::import::ansible::VaultPasswords;
use crate::model::Error;
use crate::secret_stores::{Stores, Variables};
use crate::words::{SecretSource, SecretText};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{LazyLock, Mutex, PoisonError};

pub(super) const VARIABLES: Variables<'static> = Variables(&Environment::variable);

/// Reads secrets. A run reads those of health checks and drains in a second call, which decrypts no file again.
pub(super) fn read_secrets(
    sources: &BTreeSet<SecretSource>,
) -> Result<BTreeMap<SecretSource, SecretText>, Vec<SecretError>> {
    static STORES: LazyLock<Mutex<Stores>> = LazyLock::new(Mutex::default);
    resolve_secrets_in(
        &mut STORES.lock().unwrap_or_else(PoisonError::into_inner),
        sources,
        VARIABLES,
    )
}

impl VaultPasswords {
    /// Reads the password files that `ANSIBLE_VAULT_PASSWORD_FILE` and `ANSIBLE_VAULT_IDENTITY_LIST` name.
    ///
    /// # Errors
    /// Neither variable is set, or a password is unreadable or empty.
    pub fn from_env() -> Result<Self, Error> {
        Self::load(VARIABLES).map_err(Error::message)
    }
}
