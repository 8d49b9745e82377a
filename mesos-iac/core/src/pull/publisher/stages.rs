//! Promotes the stored release to further hosts. This needs neither its definition nor its secrets.

use super::drafts::Definition;
use super::groups::Topology;
use super::launch::Launch;
use super::manifest::Manifest;
use super::recipients::Recipient;
use super::release::Past;
use super::standing::Phase;
use super::{Frontend, Publisher, abridge_names, refuse};
use crate::collect::CollectTree as _;
use crate::model::Cluster;
use crate::pull::format::Release;
use crate::words::{HostName, visible};
use std::collections::BTreeSet;

impl<F: Frontend> Publisher<'_, F> {
    /// Rolls the release out to the held hosts of the selection. Without such hosts, continues or repeats its rollout.
    pub(crate) fn promote(&mut self, cluster: &Cluster) -> Result<(), F::Error> {
        let past = self.read_past()?;
        let number = self.summary.release;
        let Some(release) = past.release().filter(|_| past.last.outline.topology.is_some()) else {
            return refuse(
                "cannot promote: the store has no intact release that this mesos-iac has written",
                "run `publish`",
            );
        };
        if let Some(expected) = self.request.expected_release.filter(|expected| *expected != number) {
            let message = format!(
                "cannot promote release {expected}: the store has {}",
                past.last.describe(number)
            );
            let commit = past
                .last
                .origins
                .get(&expected)
                .and_then(|origin| origin.commit.as_ref());
            let commit = commit.map_or_else(|| "the commit of the expected one".to_owned(), ToString::to_string);
            let hint = format!("try that release, or stage {commit} again with `publish --to HOSTS --undo commit`");
            return refuse(visible(&message), visible(&hint));
        }
        let outline = &past.last.outline;
        let added = past.last.waiting().filter(|(name, _)| self.request.selects(name));
        let added: Vec<HostName> = added.map(|(name, _)| name.clone()).collect();
        let unselected = self.find_unselected(&past);
        if added.is_empty() && !unselected.is_empty() {
            return refuse(
                format!(
                    "cannot narrow the rollout of release {number}: it includes {}",
                    abridge_names(&unselected)
                ),
                "finish it with `promote --continue`, go back with `rollback`, or run `publish --to` with this selection",
            );
        }
        let pushed: Vec<HostName> = added
            .iter()
            .filter(|name| past.last.wanted(name).is_some_and(|it| it.needs_apply))
            .cloned()
            .collect();
        if !pushed.is_empty() {
            return refuse(
                format!(
                    "cannot promote release {number}: it changes roles that need `apply` on {}",
                    abridge_names(&pushed)
                ),
                "check out the commit of the release, and run `publish --to` with the same selection",
            );
        }
        let recipients = self.stored_recipients(&past)?;
        let reenrolled = self.find_reenrolled(&past, &recipients)?;
        if !reenrolled.is_empty() {
            let hosts = abridge_names(&reenrolled);
            let message = format!("the release has no bundle for the new keys of {hosts}; run `publish` for them");
            self.warn(message);
        }
        let sightings = self.find_targets(&recipients, &past)?;
        self.show_stranded(outline);
        // The hosts of earlier stages stay selected.
        if let Some(stage) = &mut self.request.stage {
            let names = recipients.iter().map(|recipient| &recipient.name);
            stage
                .names
                .extend(names.filter(|name| past.last.state(name).is_reached()).cloned());
        }
        let definition = self.read_definition_for_peers(cluster, &past.last)?;
        if recipients.len() == past.last.records.len() && self.can_resume(&past, &sightings) {
            return self.resume(definition.as_ref(), past, sightings);
        }
        self.refuse_freeze(&past)?;
        if let Some((root, _)) = past.parts.as_ref().filter(|_| !release.is_complete) {
            self.request.rules = self.continue_rules(root.checkpoint.rules.clone())?;
        }
        let continues = self.request.only_continues() && (release.is_complete || outline.continues);
        let records = recipients
            .iter()
            .filter_map(|it| Some((it.name.clone(), past.last.wanted(&it.name)?.clone())));
        let mut manifest = Manifest {
            records: records.collect_tree(),
            tables: past.last.tables.clone(),
            outline: past.last.outline.clone(),
            ..Manifest::default()
        };
        manifest.outline.outside = self.select_outside(&recipients, Some(&past.last));
        manifest.outline.continues = continues;
        manifest.outline.continued_topology = if continues {
            self.read_due_topology(&past)?
        } else {
            None
        };
        // The digest of the definition includes its keys.
        manifest
            .outline
            .survey
            .take_if(|_| recipients.len() != past.last.records.len());
        let mut origin = self.frontend.origin();
        origin.commit.clone_from(&release.origin.commit);
        origin.note = origin.note.or_else(|| release.origin.note.clone());
        let mut launch = Launch::new(&past, manifest, origin, true);
        (launch.is_promotion, launch.needs_approvals_first) = (true, true);
        self.launch(definition.as_ref(), past, launch, sightings)
    }

    /// Returns the limits of the newest interrupted release, or else of the newest one that a held host has.
    fn read_due_topology(&self, past: &Past) -> Result<Option<Topology>, F::Error> {
        let held = (past.last.outline.held.iter()).filter_map(|name| Some(&past.last.records.get(name)?.standing));
        let due = held
            .filter(|it| it.phase != Phase::Withheld)
            .max_by_key(|it| (it.phase != Phase::Complete, it.release));
        Ok(self.read_outline(past, &past.last, due.map(|it| &it.release))?.topology)
    }

    /// Returns the hosts and pools outside of the selection. Within the release `staged`, earlier stages stay inside.
    pub(super) fn select_outside(&self, recipients: &[Recipient], staged: Option<&Manifest>) -> BTreeSet<HostName> {
        let names = recipients.iter().map(|recipient| &recipient.name);
        let is_outside =
            |name: &&HostName| !self.request.selects(name) && staged.is_none_or(|it| !it.state(name).is_reached());
        names.filter(is_outside).cloned().collect_tree()
    }

    /// Returns the hosts that an unfinished rollout includes, and that a new selection leaves out.
    pub(super) fn find_unselected(&self, past: &Past) -> Vec<HostName> {
        let is_new = |release: &Release| {
            let text = self.request.stage.as_ref().map(|stage| &stage.text);
            let is_other = text != release.course.stage.as_ref() || past.last.outline.continues;
            !release.is_complete && text.is_some_and(|text| !text.is_empty()) && is_other
        };
        if !past.release().is_some_and(is_new) {
            return Vec::new();
        }
        let unselected = past.placed().filter(|target| !self.request.selects(target.owner()));
        unselected.map(|target| target.name.clone()).collect()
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
}
