//! Turns a definition into a release, and rolls it out in waves.
//!
//! `drafts` digests the definition, `release` and `records` compare it with the `manifest` of the last release, and
//! `bundles` seals what has changed. `stages` and `rollback` take stored bundles instead. `launch` turns the bundles of
//! either into a rollout: it updates the `standing` of each host, checks `decisions`, and makes the `rows`.
//! All of them match on the one value that `states` derives for a host.
//! `rollout` and `waves` decide without I/O, and `driver` connects them to the store.

mod bundles;
mod damage;
mod decisions;
mod drafts;
mod driver;
mod earlier_stages;
mod groups;
mod inquiries;
mod launch;
mod log;
mod manifest;
mod proposals;
mod pruning;
mod recipients;
mod records;
mod release;
mod review;
mod rollback;
mod rollout;
mod rows;
mod stages;
mod standing;
mod states;
mod survey;
#[cfg(test)]
mod tests;
mod waves;
mod windows;

pub(crate) use {
    bundles::store_agent,
    decisions::Decision,
    inquiries::PlannedHost,
    manifest::{EnrolledPool, Origins, Rules, read_origins, read_owners, read_pools, read_resource_names},
};

use super::format::{FormatError, PrivateKey};
use super::reader::{Reader, reports::ReadKeys};
use super::site::SiteError;
use super::store::{Login, StoreError};
use crate::compile::Compiled;
use crate::fleet::AgentPrograms;
use crate::lint::Findings;
use crate::mirror::directory::DirectoryError;
use crate::model::run::exchange::ValueId;
use crate::model::{Catalog, Problems};
use crate::state::history::{Commit, RunOrigin};
use crate::words::{HostName, HumanDuration, SecretSource, SecretText, abridge_names};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

type Secrets = BTreeMap<SecretSource, SecretText>;

/// The services of the command line.
pub(crate) trait Frontend {
    type Error: From<SiteError>
        + From<StoreError>
        + From<FormatError>
        + From<Problems>
        + From<Refusal>
        + From<DirectoryError>
        + From<serde_json::Error>;

    fn check_lints(&mut self, findings: Findings) -> Result<(), Self::Error>;

    /// Reads the secrets of the catalogs that it has not read before, and returns all secrets so far.
    fn load_secrets(&mut self, catalogs: &[&Catalog]) -> Result<&Secrets, Self::Error>;

    fn select_agents(&mut self, kinds: &BTreeSet<&str>) -> Result<AgentPrograms, Self::Error>;

    /// Plans all hosts of `compiled` over SSH, and reads those of `values` that they observe.
    fn plan(
        &mut self,
        compiled: Compiled,
        values: &BTreeSet<ValueId>,
    ) -> Result<BTreeMap<HostName, PlannedHost>, Self::Error>;

    fn origin(&self) -> RunOrigin;

    /// Returns whether `old` is an ancestor of `new`, or the reason why that is unknown.
    fn contains_commit(&self, new: &Commit, old: &Commit) -> Result<bool, String>;

    fn notify(&mut self, event: Event);

    fn sleep(&mut self, time: Duration);

    /// Runs the command of `--gate` for the hosts of a wave. The error says why the rollout must halt.
    fn check_gate(&mut self, release: u64, wave: u32, hosts: &[HostName]) -> Result<(), String>;
}

/// A reason not to write a release.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub(crate) struct Refusal {
    pub(crate) message: String,
    pub(crate) details: Vec<String>,
    pub(crate) hint: String,
}

impl Refusal {
    fn new(message: impl Into<String>, hint: impl Into<String>) -> Self {
        Self {
            message: message.into(),
            details: Vec::new(),
            hint: hint.into(),
        }
    }
}

fn refuse<T, E: From<Refusal>>(message: impl Into<String>, hint: impl Into<String>) -> Result<T, E> {
    Err(Refusal::new(message, hint).into())
}

/// The hosts and pools that a command selects.
#[derive(Debug, Clone, Default)]
pub(crate) struct Stage {
    pub(crate) text: String,
    pub(crate) names: BTreeSet<HostName>,
}

#[derive(Debug, Clone, Default)]
#[expect(clippy::struct_excessive_bools, reason = "the options are independent")]
pub(crate) struct Request {
    /// `None` selects all hosts.
    pub(crate) stage: Option<Stage>,
    pub(crate) prunes: bool,
    /// True if the rollout ignores the freeze and all windows.
    pub(crate) overrides: bool,
    pub(crate) rules: Rules,
    pub(crate) is_plan: bool,
    pub(crate) replaces_pushes: bool,
    /// True if the publisher ends once it has opened a wave.
    pub(crate) opens_one_wave: bool,
    pub(crate) undoes: Vec<Decision>,
    /// The only release that `promote` may roll out.
    pub(crate) expected_release: Option<u64>,
}

impl Request {
    /// Returns whether the command is `promote --continue`.
    fn only_continues(&self) -> bool {
        self.stage.as_ref().is_some_and(|stage| stage.text.is_empty())
    }

    /// Returns whether the health of a host or pool counts for the exit code.
    fn judges(&self, name: &HostName) -> bool {
        self.selects(name) || self.only_continues()
    }

    fn selects(&self, name: &HostName) -> bool {
        self.stage.as_ref().is_none_or(|stage| stage.names.contains(name))
    }
}

/// Progress of a rollout. Its texts may come from hosts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "event", rename_all = "snake_case")]
pub(crate) enum Event {
    Warning {
        message: String,
    },
    Planning {
        hosts: Vec<HostName>,
    },
    Change {
        hosts: Vec<HostName>,
        resources: Vec<String>,
    },
    Pruning {
        hosts: Vec<HostName>,
        resources: Vec<String>,
    },
    /// A limit of the release that concerns these hosts.
    Note {
        hosts: Vec<HostName>,
        message: String,
    },
    /// An effect that going back leaves on these hosts.
    NotUndone {
        hosts: Vec<HostName>,
        reason: String,
    },
    /// The release that these hosts have before the command, and the one that they get.
    Replacing {
        hosts: Vec<HostName>,
        old: String,
        new: String,
    },
    GoingBack {
        release: u64,
        commit: Option<Commit>,
        hosts: Vec<HostName>,
    },
    WavePlanned {
        wave: usize,
        hosts: Vec<HostName>,
    },
    /// The start of a rollout that gives hosts the earlier releases that are due to them.
    DueReleasesContinued {
        releases: BTreeSet<u64>,
    },
    ReleaseStored {
        release: u64,
    },
    ReleaseContinued {
        release: u64,
    },
    RollCall {
        hosts: usize,
        timeout: HumanDuration,
    },
    /// A roll call of the earlier stages, before a promotion.
    StageRollCall {
        hosts: usize,
        timeout: HumanDuration,
    },
    WaveOpened {
        wave: u32,
        hosts: Vec<HostName>,
    },
    Soaking {
        wave: u32,
        time: HumanDuration,
    },
    Waiting {
        reason: &'static str,
        hosts: Vec<HostName>,
    },
    HostsFailed {
        hosts: Vec<HostName>,
        reason: String,
    },
    HostsBehind {
        hosts: Vec<HostName>,
        reason: String,
    },
}

#[derive(Debug, Clone, Default, Serialize)]
pub(crate) struct Summary {
    pub(crate) release: u64,
    /// Number of hosts and members with a place in the rollout.
    pub(crate) changed: usize,
    /// Number of these that report the release as applied and healthy.
    pub(crate) applied: usize,
    /// Number of unhealthy or failed hosts that the release does not change, beyond those that the options tolerate.
    pub(crate) unrepaired: usize,
    /// Number of new bundles.
    pub(crate) bundles: usize,
    pub(crate) complete: bool,
    pub(crate) halted: Option<String>,
    /// True if `halt` or `freeze` has halted the rollout.
    #[serde(skip)]
    pub(crate) is_halted_by_operator: bool,
    /// The closed window for which the rollout waits.
    pub(crate) closed_window: Option<String>,
    /// Number of hosts and pools that wait for `promote`.
    pub(crate) held: usize,
    /// Number of selected hosts and pools among these that lack approvals.
    pub(crate) unapproved: usize,
    /// Number of hosts and pools that `rollback` cannot take back.
    pub(crate) stranded: usize,
    /// Number of hosts that a push keeps from their bundles.
    pub(crate) pushed: usize,
    /// Number of hosts that prune only with a due reboot.
    pub(crate) unpruned: usize,
    /// The releases that the rollout brings, unless that is only the newest one.
    #[serde(skip)]
    pub(crate) due_releases: BTreeSet<u64>,
    /// True once this command has written a release or continued its rollout.
    #[serde(skip)]
    pub(crate) has_started: bool,
    /// Size of the new bundles, each with its large texts.
    pub(crate) plain_bytes: u64,
    /// Size of the new bundles, texts, index and manifest in the store, without agents and packages.
    pub(crate) stored_bytes: u64,
    pub(crate) cpu: PhaseTimes,
}

impl Summary {
    /// Returns the newest release that a host gets in the rollout.
    pub(crate) fn rolled_out_release(&self) -> u64 {
        self.due_releases.last().copied().unwrap_or(self.release)
    }
}

/// Processor time in seconds. `store` includes sealing.
#[derive(Debug, Clone, Copy, Default, Serialize)]
pub(crate) struct PhaseTimes {
    compile: f64,
    compare: f64,
    store: f64,
    reports: f64,
}

/// One run of `publish`, `promote` or `rollback`.
pub(crate) struct Publisher<'p, F> {
    pub(crate) reader: &'p Reader,
    pub(crate) publish_key: PrivateKey,
    pub(crate) read_keys: ReadKeys,
    pub(crate) host_login: Option<Login>,
    pub(crate) request: Request,
    pub(crate) frontend: &'p mut F,
    pub(crate) summary: Summary,
}

/// Adds the processor time that all threads use during `work` to `seconds`.
fn timed<T>(seconds: &mut f64, work: impl FnOnce() -> T) -> T {
    let read =
        || Duration::try_from(rustix::time::clock_gettime(rustix::time::ClockId::ProcessCPUTime)).unwrap_or_default();
    let (before, result) = (read(), work());
    *seconds += read().saturating_sub(before).as_secs_f64();
    result
}

/// Collects the hosts of each key.
fn group<'h, K: Ord>(pairs: impl IntoIterator<Item = (K, &'h HostName)>) -> BTreeMap<K, Vec<HostName>> {
    let mut lists = BTreeMap::<K, Vec<HostName>>::new();
    (pairs.into_iter()).for_each(|(key, name)| lists.entry(key).or_default().push(name.clone()));
    lists
}
