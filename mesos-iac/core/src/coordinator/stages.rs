//! Divides an `apply` into stages, so that an environment changes only after the earlier ones have succeeded.
//!
//! Each stage is a run of its own, like one with `--limit`.

use super::RunSettings;
use crate::agent::Mode;
use crate::collect::CollectTree as _;
use crate::compile::CompiledHost;
use crate::converge::{Event, TurnOutcome};
use crate::model::Cluster;
use crate::words::HostName;
use std::collections::{BTreeMap, BTreeSet};

/// The selected hosts that have not started, and the results of the others.
#[derive(Debug)]
pub(crate) struct Stages<'c> {
    cluster: &'c Cluster,
    environments: BTreeMap<&'c HostName, &'c str>,
    /// The remaining stages, by the number of environments that go before them.
    waiting: BTreeMap<usize, Vec<&'c CompiledHost>>,
    /// A host that has not finished its work, for each environment that has one.
    unfinished: BTreeMap<&'c str, Obstacle>,
    /// The role and the number of each batch of the current stage.
    batches: BTreeSet<(String, usize)>,
    settings: RunSettings,
}

/// The host that keeps later environments from starting.
#[derive(Debug, Clone)]
pub(crate) struct Obstacle {
    pub(crate) host: HostName,
    pub(crate) environment: String,
}

/// The hosts that come next.
pub(crate) struct Stage<'c> {
    pub(crate) hosts: Vec<&'c CompiledHost>,
    /// The hosts that must not start.
    pub(crate) blocked: Vec<(&'c HostName, Obstacle)>,
    pub(crate) settings: RunSettings,
}

impl<'c> Stages<'c> {
    pub(crate) fn new(cluster: &'c Cluster, selected: &[&'c CompiledHost], mode: Mode, settings: RunSettings) -> Self {
        let is_ordered = mode == Mode::Apply && !settings.is_deployment;
        let hosts = if is_ordered { cluster.hosts() } else { &[] };
        let environments: BTreeMap<_, _> = hosts
            .iter()
            .filter_map(|host| Some((host.name(), host.environment_name()?)))
            .collect_tree();
        let depth_of = |host: &HostName| Some(cluster.environments_before(environments.get(host)?).len());

        let mut servers = BTreeMap::new();
        for host in selected {
            if let Some(depth) = depth_of(host.name()).filter(|depth| *depth > 0) {
                for secret in host.accepted_secrets().into_keys() {
                    let latest = servers.entry(secret).or_insert(depth);
                    *latest = depth.max(*latest);
                }
            }
        }

        let mut waiting = BTreeMap::<_, Vec<_>>::new();
        for host in selected {
            // Staging may need a shared host, so that goes first, unless it needs a value or a login of a later stage.
            let latest_source = || {
                let imports = host.catalog.imported_values();
                let sources = imports.iter().filter_map(|value| depth_of(&value.host));
                let logins = servers.iter().filter(|(secret, _)| {
                    let mut resources = host.catalog.resources();
                    resources.any(|entry| entry.stored_secrets().contains(*secret))
                });
                sources.chain(logins.map(|(_, depth)| *depth)).max()
            };
            waiting
                .entry(depth_of(host.name()).or_else(latest_source).unwrap_or(0))
                .or_default()
                .push(*host);
        }
        Self {
            cluster,
            environments,
            waiting,
            unfinished: BTreeMap::new(),
            batches: BTreeSet::new(),
            settings,
        }
    }

    #[cfg(feature = "controller")]
    pub(crate) fn has_several(&self) -> bool {
        self.waiting.len() > 1
    }

    /// Returns the next stage. Call this after all hosts of the previous one have ended.
    pub(crate) fn take_next(&mut self) -> Option<Stage<'c>> {
        let (_, all) = self.waiting.pop_first()?;
        let started = std::mem::take(&mut self.batches).len();
        if let Some(batches) = &mut self.settings.turns.pause_after {
            *batches = batches.saturating_sub(started);
        }

        let mut hosts = Vec::new();
        let mut blocked = Vec::new();
        for host in all {
            let own = self.environments.get(host.name());
            let mut earlier = own.into_iter().flat_map(|own| self.cluster.environments_before(own));
            match earlier.find_map(|earlier| self.unfinished.get(earlier)) {
                Some(obstacle) => blocked.push((host.name(), obstacle.clone())),
                None => hosts.push(host),
            }
        }
        Some(Stage {
            hosts,
            blocked,
            settings: self.settings.clone(),
        })
    }

    /// Records an event of a selected host.
    pub(crate) fn record_event(&mut self, host: &HostName, event: &Event) {
        match event {
            Event::TurnStarted(turn) => drop(self.batches.insert((turn.role.clone(), turn.batch))),
            Event::TurnFinished(result) if result.outcome != TurnOutcome::Healthy => self.record_failure(host),
            Event::RunFinished(summary) if !summary.is_success() => self.record_failure(host),
            _ => {}
        }
    }

    /// Records that the run on a selected host has failed or is incomplete.
    pub(crate) fn record_failure(&mut self, host: &HostName) {
        if let Some(&environment) = self.environments.get(host) {
            self.unfinished.entry(environment).or_insert_with(|| Obstacle {
                host: host.clone(),
                environment: environment.to_owned(),
            });
        }
    }
}
