//! The data that a host keeps between two ticks.
//!
//! The previous agent must be able to read it. Its types therefore only ever gain fields with defaults, and the types
//! of the engine are dropped if they are unreadable.

use super::job::Findings;
use super::trust::Trust;
use crate::collect::CollectTree as _;
use crate::pull::format::{Digest, Pause, Progress, PublicKey, Row, Version};
use crate::pull::store::Login;
use crate::state::history::RunOrigin;
use crate::words::HumanDuration;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::time::SystemTime;

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct State {
    /// Key of the machine that has written the state. A clone has another one.
    pub(super) owner: PublicKey,
    pub(super) trust: Trust,
    /// Login that overrides that of the enrollment.
    pub(super) login: Option<Login>,
    pub(super) untested_login: Option<Login>,
    pub(super) rows: Option<Rows>,
    pub(super) bundles: Bundles,
    pub(super) outbox: Outbox,
    /// Reason why the latest tick could not do its work.
    pub(super) problem: Option<String>,
    pub(super) pause: Option<Pause>,
    /// Number of ticks in a row that have crashed or hung.
    pub(super) crashes: u32,
    /// Number of ticks that the new agent has finished while the previous one can still return.
    #[serde(default)]
    pub(super) trial_ticks: u32,
    /// Seconds that the clock of the host is behind that of the store.
    #[serde(default)]
    pub(super) clock_offset: i64,
    /// True outside of the change windows of the host.
    #[serde(default)]
    pub(super) is_closed: bool,
    /// The freeze in the head, even if the host lets a release pass.
    #[serde(default)]
    pub(super) freeze: Option<Pause>,
    /// Digests of the logins that the host has replaced.
    #[serde(default)]
    pub(super) former_logins: BTreeSet<Digest>,
}

impl State {
    pub(super) fn new(owner: PublicKey, trust: Trust) -> Self {
        Self {
            owner,
            trust,
            login: None,
            untested_login: None,
            rows: None,
            bundles: Bundles::default(),
            outbox: Outbox::default(),
            problem: None,
            pause: None,
            crashes: 0,
            trial_ticks: 0,
            clock_offset: 0,
            is_closed: false,
            freeze: None,
            former_logins: BTreeSet::new(),
        }
    }
}

/// The rows of the host in the index of the accepted head.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Rows {
    pub(super) index: Digest,
    pub(super) own: Option<Row>,
    pub(super) pool: Option<Row>,
}

/// The bundles of a host, and the results of their runs.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Bundles {
    pub(super) newest: Option<Attempt>,
    /// Predecessor of `newest`, which returns if the rollout halts before the first start.
    pub(super) replaced: Option<Attempt>,
    /// Last attempt before `newest` that has left changes.
    earlier: Option<Attempt>,
    pub(super) findings: Findings,
    /// Accepted head at the time of the latest health checks.
    pub(super) seen: Version,
    /// Time of the latest check for drift, and the stamp of the push log after it.
    pub(super) checked: Option<(u64, [Option<SystemTime>; 2])>,
    /// ID of the boot in which that check has found a due reboot.
    pub(super) outdated_boot: Option<String>,
}

impl Bundles {
    /// Returns the attempt that describes the host: the last one that has run and was not reverted.
    pub(super) fn installed(&self) -> Option<&Attempt> {
        let has_changes = |attempt: &&Attempt| attempt.starts > 0 && !attempt.is_reverted();
        self.newest.as_ref().filter(has_changes).or(self.earlier.as_ref())
    }

    pub(super) fn adopt(&mut self, attempt: Attempt) {
        self.earlier = self.installed().cloned();
        self.replaced = self.newest.replace(attempt);
    }

    /// Returns whether the first run of the newest bundle has begun, and has not ended.
    pub(super) fn is_interrupted(&self) -> bool {
        self.newest
            .as_ref()
            .is_some_and(|attempt| attempt.progress == Progress::Running && attempt.starts > 0)
    }

    /// Ends the first run of the newest bundle, and thereby its right to a turn.
    pub(super) fn conclude(&mut self, progress: Progress) {
        if let Some(attempt) = self.newest.as_mut().filter(|attempt| !attempt.is_reverted()) {
            (attempt.progress, attempt.has_turn, attempt.rebooting_from) = (progress, false, None);
        }
        self.replaced = None;
    }

    pub(super) fn recent_origins(&self) -> Vec<&RunOrigin> {
        self.newest
            .iter()
            .chain(&self.earlier)
            .map(|attempt| &attempt.origin)
            .collect()
    }

    /// Returns the bundles that may still run.
    pub(super) fn in_use(&self) -> BTreeSet<Digest> {
        let is_applied = self
            .newest
            .as_ref()
            .is_some_and(|attempt| attempt.progress == Progress::Applied);
        let older = self.replaced.iter().chain(&self.earlier).filter(|_| !is_applied);
        self.newest
            .iter()
            .chain(older)
            .map(|attempt| attempt.bundle)
            .collect_tree()
    }
}

/// A bundle that has become due in a release.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Attempt {
    pub(super) bundle: Digest,
    pub(super) origin: RunOrigin,
    pub(super) confirm_within: HumanDuration,
    pub(super) replaces_push: Option<String>,
    /// True for the bundle with which a member joins its pool.
    pub(super) is_join: bool,
    /// True while the publisher counts the host as unavailable for this bundle.
    pub(super) has_turn: bool,
    pub(super) progress: Progress,
    /// Number of runs that may have changed the host. A reboot resets it to 1.
    pub(super) starts: u32,
    pub(super) reboots: usize,
    /// ID of the boot that must end before the run continues.
    pub(super) rebooting_from: Option<String>,
    /// Object with the orphans to remove.
    #[serde(default)]
    pub(super) prunes: Option<Digest>,
    /// True from the start of a run outside of the reboot windows, until a run has left nothing for a reboot.
    #[serde(default)]
    pub(super) defers_reboots: bool,
}

impl Attempt {
    pub(super) const fn is_reverted(&self) -> bool {
        matches!(self.progress, Progress::Reverted(_))
    }
}

/// The reports and runs that the store has received.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Outbox {
    pub(super) number: u64,
    pub(super) time: u64,
    pub(super) seen: Version,
    /// Digest of the parts of the latest report whose change is news.
    pub(super) news: Option<Digest>,
    pub(super) runs: u64,
    /// Files of the history that need no upload.
    pub(super) uploaded: BTreeSet<String>,
}
