//! Gives the publisher its secrets, its agents and plans over SSH.

use super::output::Output;
use crate::agent::{Mode, RunOptions};
use crate::cli::agents::select_agents;
use crate::cli::args::TargetArguments;
use crate::cli::error::CliError;
use crate::cli::hooks::run_hook;
use crate::cli::host_run::{HostRun, RunRequest, Secrets, load_additional_secrets};
use crate::cli::plan_file::PlanFileUsage;
use crate::cli::run_origin::{contains_commit, describe_command};
use crate::cli::session::Session;
use crate::collect::CollectTree as _;
use crate::compile::Compiled;
use crate::coordinator::{Inquiry, Participant, RunSettings};
use crate::fleet::{AgentPrograms, FleetEvent, HostResult};
use crate::lint::Findings;
use crate::model::Catalog;
use crate::model::run::exchange::{HostMessage, ValueId};
use crate::model::run::turns::{RoleProgress, RoleStatus};
use crate::plan::{Certainty, Plan, Planned};
use crate::pull::publisher::{Event, Frontend, PlannedHost, Refusal};
use crate::report::View;
use crate::state::history::{Commit, RunOrigin};
use crate::words::{HostName, ResourceId};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

pub(super) struct CommandFrontend<'e> {
    pub(super) command: &'static str,
    /// Its compiled hosts are those of the latest plan.
    pub(super) session: Session<'e>,
    pub(super) target: TargetArguments,
    pub(super) secrets: Secrets,
    pub(super) note: Option<String>,
    pub(super) overrides: bool,
    pub(super) gate: Option<String>,
    pub(super) output: Output<'e>,
}

impl From<Refusal> for CliError {
    fn from(refusal: Refusal) -> Self {
        Self::usage(refusal.message)
            .with_details(&refusal.details.join("\n"))
            .with_hint(refusal.hint)
    }
}

impl Frontend for CommandFrontend<'_> {
    type Error = CliError;

    fn check_lints(&mut self, findings: Findings) -> Result<(), CliError> {
        self.session.findings = findings;
        self.session.check_lints()
    }

    fn load_secrets(&mut self, catalogs: &[&Catalog]) -> Result<&Secrets, CliError> {
        self.secrets = load_additional_secrets(std::mem::take(&mut self.secrets), catalogs)?;
        Ok(&self.secrets)
    }

    fn select_agents(&mut self, kinds: &BTreeSet<&str>) -> Result<AgentPrograms, CliError> {
        select_agents(&self.session, &self.target.agent, kinds)
    }

    fn plan(
        &mut self,
        compiled: Compiled,
        values: &BTreeSet<ValueId>,
    ) -> Result<BTreeMap<HostName, PlannedHost>, CliError> {
        self.session.compiled = compiled;
        let (session, compiled) = (&self.session, &self.session.compiled);
        let hosts: Vec<_> = compiled.hosts.iter().collect();
        let participants: BTreeMap<_, _> = compiled
            .hosts
            .iter()
            .map(|host| {
                (
                    host.name(),
                    Participant::pulling(&host.catalog, compiled.updates_of(host.name())),
                )
            })
            .collect_tree();
        let catalogs: Vec<_> = participants
            .values()
            .map(Participant::catalog_with_update_resources)
            .collect();
        self.secrets = load_additional_secrets(
            std::mem::take(&mut self.secrets),
            &catalogs.iter().map(AsRef::as_ref).collect::<Vec<_>>(),
        )?;
        let (listener, messages) = std::sync::mpsc::channel();
        let request = RunRequest {
            command: "publish",
            mode: Mode::Plan,
            options: RunOptions::default(),
            settings: RunSettings {
                inquiry: Some(Inquiry {
                    values: values.clone(),
                    listener,
                }),
                ..RunSettings::default()
            },
            view: View::Changes,
            plan: PlanFileUsage::None,
            list_irreversible: false,
            only: &[],
        };
        let run = HostRun {
            session,
            target: &self.target,
            hosts: &hosts,
            request: &request,
            secrets: &self.secrets,
        };
        let events = run.run_and_collect_events()?;

        let (mut planned, mut statuses) = (BTreeMap::<HostName, PlannedHost>::new(), BTreeMap::new());
        for (host, message) in messages.try_iter() {
            match message {
                HostMessage::Value { key, reading, .. } => {
                    drop(planned.entry(host).or_default().values.insert(key, reading));
                }
                HostMessage::Turn(status) => drop(statuses.insert(host, status.roles)),
                _ => {}
            }
        }
        for event in events {
            if let FleetEvent::Host {
                host,
                event: crate::converge::Event::Inspected(found),
            } = event
            {
                planned.entry(host).or_default().failed_checks = found.failed_checks;
                continue;
            }
            let FleetEvent::HostFinished { host, result, .. } = event else {
                continue;
            };
            let answer = planned.entry(host.clone()).or_default();
            match result {
                HostResult::Planned(plan) => {
                    let updates = participants.get(&host).and_then(|host| host.extras.turns.as_ref());
                    for (update, status) in updates
                        .into_iter()
                        .flat_map(|updates| &updates.roles)
                        .zip(statuses.remove(&host).unwrap_or_default())
                    {
                        let is_pending = status.is_open || would_change(&plan, &update.resources);
                        let progress = if is_pending {
                            RoleProgress::Pending
                        } else {
                            RoleProgress::Done
                        };
                        answer
                            .roles
                            .insert(update.role.clone(), RoleStatus { progress, ..status });
                    }
                }
                HostResult::Failed(error) => answer.error = Some(error.to_string()),
                HostResult::Converged(_) => {}
            }
        }
        Ok(planned)
    }

    fn origin(&self) -> RunOrigin {
        RunOrigin {
            overrides: self.overrides,
            ..describe_command(
                self.session.terminal.environment,
                self.command,
                self.note.as_deref(),
                &self.secrets,
            )
        }
    }

    fn contains_commit(&self, new: &Commit, old: &Commit) -> Result<bool, String> {
        contains_commit(new, old)
    }

    fn check_gate(&mut self, release: u64, wave: u32, hosts: &[HostName]) -> Result<(), String> {
        let event = serde_json::json!({ "cluster": self.session.cluster.name(), "release": release, "wave": wave, "hosts": hosts });
        let result = self.gate.as_ref().map_or(Ok(()), |command| run_hook(command, &event));
        result.map_err(|reason| format!("the gate {reason} after wave {wave}"))
    }

    fn notify(&mut self, event: Event) {
        self.output.print(&event);
    }

    fn sleep(&mut self, time: Duration) {
        std::thread::sleep(time);
    }
}

/// Returns whether a plan changes, refreshes or fails one of `ids`. Doubts that no `apply` would end do not count,
/// such as a guard that plans do not run.
fn would_change(plan: &Plan, ids: &BTreeSet<ResourceId>) -> bool {
    let changed = plan.resources.iter().filter(|resource| {
        resource.cause.is_some() || matches!(resource.planned, Planned::Failed(_) | Planned::Skipped { .. })
    });
    let changed: BTreeSet<&ResourceId> = changed.map(|resource| &resource.id).collect_tree();
    let refreshes = plan.refreshes.iter().filter(|refresh| {
        refresh.certainty == Certainty::Pending || refresh.because.iter().any(|cause| changed.contains(cause))
    });
    refreshes
        .map(|refresh| &refresh.target)
        .chain(changed.iter().copied())
        .any(|id| ids.contains(id) && !id.is_observed_value())
}
