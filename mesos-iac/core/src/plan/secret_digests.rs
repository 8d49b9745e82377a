//! Computes digests of secrets, so that a plan can detect a changed secret without containing its value.

use super::call_kind::call_kind_catching_panics;
use super::types::{Plan, Planned, PlannedResource};
use crate::model::{Catalog, Diff, Entry, ReadSystem, Result, Shown, hex};
use crate::words::{ResourceId, SecretText, ValueRef};
use hmac::{Hmac, KeyInit as _, Mac as _};
use sha2::Sha256;
use std::collections::HashMap;

impl Plan {
    /// Adds a keyed digest to each change that involves a secret. The digest is computed from the old and the new
    /// value, but reveals neither, because the key stays on the host. A change gets no digest if one of the values
    /// cannot be read.
    pub(crate) fn add_secret_digests(&mut self, catalog: &Catalog, system: &dyn ReadSystem, key: &[u8]) {
        if !self.resources.iter().any(contains_secret) {
            return;
        }
        let entries: HashMap<&ResourceId, &Entry> = catalog.entries.iter().map(|entry| (&entry.id, entry)).collect();
        for resource in self.resources.iter_mut().filter(|resource| contains_secret(resource)) {
            let sealed = entries
                .get(&resource.id)
                .and_then(|entry| call_kind_catching_panics("check", || secret_digest(entry, system, key)).ok());
            resource.seal = sealed.flatten();
        }
    }
}

/// Returns the digest of an observed value. The digest of a secret value requires the host's `key`, so it is `None` if
/// the host has no key yet.
pub(crate) fn observed_value_digest(value: &ValueRef, bytes: &SecretText, key: &[u8]) -> Option<String> {
    if value.is_secret && key.is_empty() {
        return None;
    }
    let mut mac = Hmac::<Sha256>::new_from_slice(if value.is_secret { key } else { &[] }).ok()?;
    mac.update(bytes.expose());
    Some(hex(&mac.finalize().into_bytes()))
}

/// Returns whether the planned change of `resource` contains a secret.
fn contains_secret(resource: &PlannedResource) -> bool {
    let is_masked = |shown: &Shown| matches!(shown, Shown::Text(text) | Shown::Value(text) if text.contains('«'));
    let has_secret = |diff: &Diff| {
        diff.changes
            .iter()
            .any(|change| change.from == Shown::Secret || change.to == Shown::Secret || is_masked(&change.from))
    };
    match &resource.planned {
        Planned::WouldChange(diff) => has_secret(diff),
        Planned::Unknown { as_it_stands, .. } => as_it_stands.as_ref().is_some_and(has_secret),
        _ => false,
    }
}

fn secret_digest(entry: &Entry, system: &dyn ReadSystem, key: &[u8]) -> Result<Option<String>> {
    let (Ok(mut mac), Ok(secrets)) = (Hmac::<Sha256>::new_from_slice(key), entry.secrets()) else {
        return Ok(None);
    };
    let mut update = |bytes: &[u8]| {
        mac.update(&(bytes.len() as u64).to_be_bytes());
        mac.update(bytes);
    };
    let Some(state_digest) = entry.resource.behavior().image(system)? else {
        return Ok(None);
    };
    update(state_digest.as_bytes());
    for source in secrets {
        update(source.to_string().as_bytes());
        update(system.reveal(&source)?.expose());
    }
    Ok(Some(hex(&mac.finalize().into_bytes())))
}
