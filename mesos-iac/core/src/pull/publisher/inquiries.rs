//! The questions that only a plan over SSH answers: values, roles that need a controller, and peers that do not pull.

use super::drafts::Definition;
use super::manifest::Manifest;
use super::records::unpushed_roles;
use super::rollout::Rollout;
use super::{Event, Frontend, Publisher, Refusal, abridge_names};
use crate::collect::CollectTree as _;
use crate::model::run::exchange::{Reading, ValueId};
use crate::model::run::turns::{RoleProgress, RoleStatus};
use crate::model::short_role_name;
use crate::pull::format::Report;
use crate::words::{HostName, fold_names};
use std::collections::{BTreeMap, BTreeSet};

const HOSTS_IN_PLAN: usize = 1000;

/// The result of a plan on one host.
#[derive(Debug, Clone, Default)]
pub(crate) struct PlannedHost {
    /// Reason why the host has no plan.
    pub(crate) error: Option<String>,
    /// Roles with rolling updates. Their progress is `Done` if `apply` would not change them.
    pub(crate) roles: BTreeMap<String, RoleStatus>,
    pub(crate) failed_checks: BTreeMap<String, String>,
    pub(crate) values: BTreeMap<String, Reading>,
}

/// Hosts that need `apply` before the release, by reason.
#[derive(Default)]
pub(super) struct Obstacles(BTreeMap<String, Vec<HostName>>);

impl Obstacles {
    fn add(&mut self, host: &HostName, reason: String) {
        self.0.entry(reason).or_default().push(host.clone());
    }

    pub(super) fn check(&self) -> Result<(), Refusal> {
        if self.0.is_empty() {
            return Ok(());
        }
        let hosts = fold_names(self.0.values().flatten());
        let limit = if hosts.contains('[') {
            format!("'{hosts}'")
        } else {
            hosts
        };
        Err(Refusal {
            message: "cannot publish: some hosts need `apply` first".to_owned(),
            details: self
                .0
                .iter()
                .map(|(reason, hosts)| format!("{}: {reason}", abridge_names(hosts)))
                .collect(),
            hint: format!("run `apply --limit {limit}`, and then `publish` again"),
        })
    }
}

impl<F: Frontend> Publisher<'_, F> {
    /// Plans hosts together with all hosts whose values they use. Without hosts, it connects nowhere.
    fn plan_hosts(
        &mut self,
        definition: &Definition<'_>,
        hosts: &[HostName],
        values: &BTreeSet<ValueId>,
    ) -> Result<BTreeMap<HostName, PlannedHost>, F::Error> {
        let mut planned = BTreeMap::new();
        for chunk in hosts.chunks(HOSTS_IN_PLAN) {
            self.frontend.notify(Event::Planning { hosts: chunk.to_vec() });
            let (mut indices, mut open) = (BTreeSet::new(), chunk.iter().collect::<Vec<_>>());
            while let Some(name) = open.pop() {
                if let Some(&index) = definition.indices.get(name)
                    && indices.insert(index)
                {
                    open.extend(definition.drafts[index].imports.iter().map(|id| &id.host));
                }
            }
            planned.extend(self.frontend.plan(definition.compiler.compile(&indices)?, values)?);
        }
        Ok(planned)
    }

    pub(super) fn read_values(&mut self, definition: &Definition<'_>) -> Result<BTreeMap<ValueId, Reading>, F::Error> {
        let enrolled = definition.drafts.iter().filter(|draft| draft.key.is_some());
        let wanted: BTreeSet<ValueId> = enrolled.flat_map(|draft| &draft.imports).cloned().collect_tree();
        let mut hosts: Vec<HostName> = wanted.iter().map(|id| id.host.clone()).collect();
        hosts.dedup();
        let mut planned = self.plan_hosts(definition, &hosts, &wanted)?;
        let (mut values, mut obstacles) = (BTreeMap::new(), Obstacles::default());
        for id in wanted {
            let host = planned.entry(id.host.clone()).or_default();
            match host
                .values
                .remove(&id.key)
                .or_else(|| host.error.clone().map(Reading::Failed))
            {
                Some(reading @ Reading::Value(_)) => drop(values.insert(id, reading)),
                Some(Reading::Failed(error)) => {
                    obstacles.add(&id.host, format!("cannot read the value {}: {error}", id.key));
                }
                _ => obstacles.add(&id.host, format!("the value {} is known only after apply", id.key)),
            }
        }
        obstacles.check()?;
        Ok(values)
    }

    /// Finds the roles that need a controller, and that differ both from the last release and from their hosts.
    pub(super) fn check_controlled_roles(
        &mut self,
        definition: &Definition<'_>,
        last: &Manifest,
        held: &BTreeSet<HostName>,
    ) -> Result<Obstacles, F::Error> {
        let mut changed = Vec::new();
        for draft in definition.drafts.iter().filter(|draft| !held.contains(&draft.name)) {
            let unpushed = unpushed_roles(&draft.fingerprint, last.records.get(&draft.name));
            let roles = draft.controlled.iter().filter(|(role, ..)| unpushed.contains(&role));
            changed.extend(roles.map(|(role, need, _)| (&draft.name, role, need)));
        }
        let mut hosts: Vec<HostName> = changed.iter().map(|&(name, ..)| name.clone()).collect();
        hosts.dedup();
        let (mut planned, mut obstacles) = (
            self.plan_hosts(definition, &hosts, &BTreeSet::new())?,
            Obstacles::default(),
        );
        for (name, role, need) in changed {
            let host = planned.entry(name.clone()).or_default();
            if host
                .roles
                .get(role)
                .is_none_or(|status| status.progress != RoleProgress::Done)
            {
                let error = host
                    .error
                    .as_ref()
                    .map(|error| format!("; cannot plan the host: {error}"))
                    .unwrap_or_default();
                obstacles.add(
                    name,
                    format!(
                        "a change of {} needs a push, because {need}{error}",
                        short_role_name(role)
                    ),
                );
            }
        }
        Ok(obstacles)
    }

    /// Plans the hosts that do not pull, if a host with a closed place shares their limit or must follow them.
    pub(super) fn plan_peers(
        &mut self,
        definition: Option<&Definition<'_>>,
        rollout: &mut Rollout,
        obstacles: &mut Obstacles,
    ) -> Result<(), F::Error> {
        let Some(definition) = definition else { return Ok(()) };
        let (mut limited, mut earlier) = (BTreeSet::<usize>::new(), BTreeSet::<usize>::new());
        for node in rollout.nodes.iter().filter(|node| node.place > rollout.open) {
            limited.extend(&node.membership.turns);
            earlier.extend(node.membership.predecessors(&rollout.groups));
        }
        // A peer that only goes first needs no second plan.
        let peers = rollout.select(|node| {
            node.bundle.is_none()
                && node
                    .membership
                    .groups
                    .iter()
                    .any(|group| limited.contains(group) || earlier.contains(group) && node.report.is_none())
        });
        let mut planned = self.plan_hosts(definition, &rollout.names(&peers), &BTreeSet::new())?;
        for peer in peers {
            let node = &mut rollout.nodes[peer];
            let PlannedHost {
                error,
                roles,
                failed_checks,
                ..
            } = planned.remove(&node.name).unwrap_or_default();
            for group in node.membership.groups.iter().filter(|group| earlier.contains(*group)) {
                let role = &rollout.groups[*group].role;
                if roles
                    .get(role)
                    .is_some_and(|status| status.progress != RoleProgress::Done)
                {
                    obstacles.add(
                        &node.name,
                        format!(
                            "the update of {} goes first, and the host is not enrolled",
                            short_role_name(role)
                        ),
                    );
                }
            }
            node.report = (!roles.is_empty()).then(|| Report {
                roles,
                failed_checks,
                time: crate::pull::now(),
                ..Report::default()
            });
            if let Some(error) = error {
                self.warn(format!("{} counts as unavailable: {error}", node.name));
            }
        }
        Ok(())
    }
}
