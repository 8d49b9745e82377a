//! The decisions about releases that a push to a host that pulls must not undo. They come from the latest tick.

use super::history::Commit;
use super::pushes::{PULL_DIRECTORY, PULL_STATE_FILE};
use super::{Checkout, StateError};
use crate::model::{Catalog, Ledger};
use crate::words::{HostName, ResourceId};
use serde_json::Value;
use sha2::{Digest as _, Sha256};
use std::path::Path;

/// The state of a host that pulls. It is read loosely, because the agent of another release may have written it.
pub(crate) struct PulledRelease(Value);

impl PulledRelease {
    pub(crate) fn read(state: &Path) -> Option<Self> {
        let json = std::fs::read(state.join(PULL_DIRECTORY).join(PULL_STATE_FILE)).ok()?;
        serde_json::from_slice(&json).ok().map(Self)
    }

    fn row(&self) -> &Value {
        &self.0["rows"]["own"]
    }

    /// Returns the last attempt that has run and was not reverted.
    fn installed(&self) -> &Value {
        let newest = &self.0["bundles"]["newest"];
        match newest["starts"].as_u64() > Some(0) && newest["progress"]["Reverted"].is_null() {
            true => newest,
            false => &self.0["bundles"]["earlier"],
        }
    }

    fn has_bundle_of_row(&self) -> bool {
        self.installed()["bundle"].as_str() == self.row()["bundle"].as_str()
    }

    /// Returns whether the host runs a commit. A later release may have kept its bundle, and a rollback has no commit.
    fn runs(&self, commit: &Commit) -> bool {
        self.installed()["origin"]["commit"]["id"].as_str() == Some(&commit.id)
            || self.row()["releases"]["commit"].as_str() == Some(commit.short_id())
    }

    /// Compares a checkout with the release that the host runs. `pushed` is the commit of the checkout.
    ///
    /// # Errors
    /// The checkout lacks the work of that release.
    pub(crate) fn require_work(&self, checkout: &Checkout, pushed: Option<&Commit>) -> Result<(), StateError> {
        let origin = &self.installed()["origin"];
        let id = (origin["commit"]["id"].as_str()).or_else(|| self.row()["releases"]["commit"].as_str());
        let Some((id, time)) = id.zip(origin["time"].as_u64()) else {
            return Ok(());
        };
        let has_edits = origin["commit"]["is_dirty"].as_bool() == Some(true);

        let lacks = match pushed.filter(|pushed| pushed.id == id) {
            Some(same) if has_edits && !same.is_dirty => "the uncommitted changes".to_owned(),
            None if checkout.lacks_commit(id, time / 1000) => format!("commit {id:.10}"),
            _ => return Ok(()),
        };
        Err(StateError::OlderCheckout {
            own: checkout.name(),
            lacks,
        })
    }

    /// Describes the release that is kept from the host, unless the push has the commit of the host. Any later commit
    /// may have a part of that release.
    pub(crate) fn describe_held_release(&self, pushed: Option<&Commit>) -> Option<String> {
        let head = &self.0["trust"]["head"];
        let (release, number) = (&head["release"], head["version"]["release"].as_u64()?);
        let is_staged = self.row()["is_staged"].as_bool() == Some(true);
        let lacks_release = is_staged || !self.row().is_null() && !self.has_bundle_of_row();

        let is_held = release["origin"]["commit"]["id"].as_str() == pushed.map(|it| it.id.as_str());
        let is_own = !is_held && pushed.is_some_and(|it| self.runs(it));
        if !lacks_release || is_own || release["course"]["is_rollback"].as_bool() == Some(true) {
            return None;
        }
        match release["halted"].as_str() {
            Some(reason) => Some(format!("release {number} has stopped before it: {reason}")),
            None if is_held && self.row()["releases"]["needs_apply"].as_bool() == Some(true) => None,
            None => is_staged.then(|| format!("release {number} still waits for `promote` there")),
        }
    }

    /// Names a resource that a rollback has restored, and that a push would change. `is_kept` returns whether the push
    /// leaves a resource as the ledger has it.
    pub(crate) fn describe_relapse(
        &self,
        pushed: Option<&Commit>,
        catalog: &Catalog,
        ledger: &Ledger,
        is_kept: &dyn Fn(&ResourceId) -> bool,
    ) -> Option<String> {
        let releases = &self.row()["releases"];
        let restored = releases["restored"].as_array()?;
        // The push finishes the rollback.
        let is_back = self.has_bundle_of_row() && self.installed()["progress"].as_str() == Some("Applied");
        if !is_back && pushed.is_some_and(|it| releases["commit"].as_str() == Some(it.short_id())) {
            return None;
        }

        let returns = |id: &&ResourceId| {
            let mark = resource_mark(id, &catalog.host);
            restored.iter().any(|other| other.as_u64() == Some(mark)) && !is_kept(id)
        };
        let mut all = catalog.resources().map(|entry| &entry.id).chain(ledger.owned.keys());
        all.find(returns)
            .map(|id| format!("a rollback has taken back a change of {id}"))
    }
}

/// Returns the mark of the name of a resource, which is equal on hosts that differ only in their names.
pub(crate) fn resource_mark(id: &ResourceId, host: &HostName) -> u64 {
    let digest = Sha256::digest(mask_name(&id.to_string(), host.as_str()));
    u64::from_be_bytes(std::array::from_fn(|index| digest[index]))
}

/// Replaces the name of the host, unless it is only a part of a longer word.
pub(crate) fn mask_name(text: &str, name: &str) -> String {
    let (mut masked, mut copied) = (String::new(), 0);
    for (start, _) in text.match_indices(name) {
        let end = start + name.len();
        if !text[..start].ends_with(char::is_alphanumeric) && !text[end..].starts_with(char::is_alphanumeric) {
            masked.extend([&text[copied..start], "HOST"]);
            copied = end;
        }
    }
    masked + &text[copied..]
}
