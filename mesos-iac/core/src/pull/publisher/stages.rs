//! Promotes the stored release to further hosts. This needs neither its definition nor its secrets.

use super::drafts::Definition;
use super::launch::Launch;
use super::manifest::Manifest;
use super::recipients::{Recipient, Sighting};
use super::release::Past;
use super::{Frontend, Publisher, Refusal, abridge_names};
use crate::collect::CollectTree as _;
use crate::model::Cluster;
use crate::pull::now;
use crate::words::HostName;
use std::collections::BTreeSet;

impl<F: Frontend> Publisher<'_, F> {
    /// Rolls the release out to the held hosts of the selection. Without such hosts, continues or repeats its rollout.
    pub(crate) fn promote(&mut self, cluster: &Cluster) -> Result<(), F::Error> {
        let past = self.read_past()?;
        let number = self.summary.release;
        let Some(release) = past.release().filter(|_| past.last.outline.topology.is_some()) else {
            return Err(Refusal::new(
                "cannot promote: the store has no intact release that this mesos-iac has written",
                "run `publish`",
            )
            .into());
        };
        let added: Vec<HostName> = past
            .last
            .outline
            .held
            .iter()
            .filter(|name| self.request.selects(name))
            .cloned()
            .collect();
        if !added.is_empty() && !release.is_complete {
            let state = if release.halted.is_some() {
                "halted"
            } else {
                "unfinished"
            };
            return Err(Refusal::new(
                format!(
                    "cannot promote release {number} to {}: its rollout is {state}",
                    abridge_names(&added)
                ),
                "finish it with `promote --continue`, or go back with `rollback`",
            )
            .into());
        }
        let pushed: Vec<HostName> = added
            .iter()
            .filter(|name| past.last.wanted(name).is_some_and(|it| it.needs_apply))
            .cloned()
            .collect();
        if !pushed.is_empty() {
            return Err(Refusal::new(
                format!(
                    "cannot promote release {number}: it changes roles that need `apply` on {}",
                    abridge_names(&pushed)
                ),
                "check out the commit of the release, and run `publish --to` with the same selection",
            )
            .into());
        }
        let recipients = self.stored_recipients(&past)?;
        let sightings = self.find_targets(&recipients, &past)?;
        if !added.is_empty() {
            self.require_healthy_stage(&past, &sightings)?;
        }
        // The hosts of earlier stages stay selected.
        if let Some(stage) = &mut self.request.stage {
            let names = recipients.iter().map(|recipient| &recipient.name);
            stage
                .names
                .extend(names.filter(|name| !past.last.outline.held.contains(*name)).cloned());
        }
        let definition = self.read_definition_for_peers(cluster, &past.last)?;
        if recipients.len() == past.last.records.len() && self.can_resume(&past, &sightings) {
            return self.resume(definition.as_ref(), past, sightings);
        }
        self.refuse_freeze(&past)?;
        if let Some((root, _)) = past.parts.as_ref().filter(|_| !release.is_complete) {
            self.request.rules = self.continue_rules(root.checkpoint.rules.clone())?;
        }
        let records = recipients
            .iter()
            .filter_map(|it| Some((it.name.clone(), past.last.wanted(&it.name)?.clone())));
        let mut manifest = Manifest {
            records: records.collect_tree(),
            tables: past.last.tables.clone(),
            outline: past.last.outline.clone(),
            ..Manifest::default()
        };
        manifest.outline.held = self.select_held(&recipients, Some(&past.last));
        // The digest of the definition includes its keys.
        manifest
            .outline
            .survey
            .take_if(|_| recipients.len() != past.last.records.len());
        let mut origin = self.frontend.origin();
        origin.commit.clone_from(&release.origin.commit);
        origin.note = origin.note.or_else(|| release.origin.note.clone());
        let mut launch = Launch::new(&past, manifest, origin, true);
        launch.needs_approvals_first = true;
        self.launch(definition.as_ref(), past, launch, sightings)
    }

    /// Returns the hosts and pools outside of the selection. Within the release `staged`, earlier stages stay inside.
    pub(super) fn select_held(&self, recipients: &[Recipient], staged: Option<&Manifest>) -> BTreeSet<HostName> {
        let names = recipients.iter().map(|recipient| &recipient.name);
        let is_held =
            |name: &&HostName| !self.request.selects(name) && staged.is_none_or(|it| it.outline.held.contains(*name));
        names.filter(is_held).cloned().collect_tree()
    }

    /// Reads the definition if a rollout must check hosts over SSH, because they share a limit and do not pull.
    pub(super) fn read_definition_for_peers<'c>(
        &mut self,
        cluster: &'c Cluster,
        manifest: &Manifest,
    ) -> Result<Option<Definition<'c>>, F::Error> {
        if !manifest.peers().any(|name| cluster.host_index(name.as_str()).is_some()) {
            return Ok(None);
        }
        let survey = self.survey(cluster)?;
        self.read_definition(survey).map(Some)
    }

    /// Refuses to promote a release that has failed since its last rollout.
    fn require_healthy_stage(&self, past: &Past, sightings: &[Sighting]) -> Result<(), Refusal> {
        let reached = sightings
            .iter()
            .filter(|(target, _)| !past.last.outline.held.contains(target.owner()));
        let failures = reached.filter_map(|(target, report)| {
            let report = report.as_ref().filter(|report| !report.is_silent(now()))?;
            Some(format!("{}: {}", target.name, report.describe_failure()?))
        });
        let mut details: Vec<String> = failures.collect();
        if details.len() <= self.request.rules.tolerated_hosts() {
            return Ok(());
        }
        details.truncate(20);
        Err(Refusal {
            message: format!(
                "cannot promote release {}: hosts that have it are unhealthy or have failed",
                self.summary.release
            ),
            details,
            hint: "see `status --from store`; `rollback` goes back, and `--max-failures N` tolerates such hosts"
                .to_owned(),
        })
    }
}
