//! Refuses a bundle that lacks the approvals which the key list demands.

use super::Result;
use super::directory::SETTINGS;
use super::state::Attempt;
use super::tick::Client;
use crate::pull::format::{ApprovalRules, Bundle, Grant, Id, Index, ObjectKind, Shard, Version, name_id};
use crate::pull::store::StoreError;

impl Client<'_> {
    /// Opens the bundle of an attempt that the host is about to adopt.
    pub(super) fn open_approved_bundle(&self, attempt: &Attempt) -> Result<Bundle> {
        let Some(rules) = self.binding_rules()? else {
            return self.open_bundle(attempt.bundle);
        };
        let refused = |reason: &str| {
            ObjectKind::new("release", 0).error(format!("{reason}; run `approve`, and then `promote '*'`"))
        };
        let trust = &self.state.trust;
        let proposal = trust.release().and_then(|release| release.course.approved.as_ref());
        let Some(proposal) = proposal.filter(|proposal| proposal.is_approved(&trust.keys)) else {
            return Err(refused(&format!(
                "it lacks approvals, of which this host needs {}",
                rules.needed
            ))
            .into());
        };
        if trust.has_superseded(proposal) {
            return Err(refused("its approvals are older than those that this host has seen").into());
        }
        let (store, id) = (
            self.store(),
            self.keys.pool.as_ref().unwrap_or(&self.keys.own).public().row_id(),
        );
        let index: Index = ObjectKind::INDEX.decode(&store.get_object(proposal.grants, ObjectKind::INDEX)?)?;
        let shard: Shard<Grant> =
            ObjectKind::SHARD.decode(&store.get_object(index.shard_for(id)?, ObjectKind::SHARD)?)?;
        let grant = shard.rows.into_iter().find(|grant| {
            grant.id == id
                && (attempt.is_join || grant.allows(attempt.bundle, attempt.prunes, attempt.replaces_push.as_ref()))
        });
        let grant = grant.ok_or_else(|| refused("its approvals do not cover this change of this host"))?;
        let bundle = self.open_bundle(attempt.bundle)?;
        match bundle.content == grant.review.content || attempt.is_join && grant.allows_join(bundle.content) {
            true => Ok(bundle),
            false => Err(refused("the bundle differs from the approved one").into()),
        }
    }

    /// Keeps the previous agent, an earlier join script and a lost state from ending the demand for approvals.
    pub(super) fn pin_rules(&mut self) -> Result<()> {
        self.end_trial()?;
        self.settings.keys = self.state.trust.keys.clone();
        let (floor, accepted) = (self.settings.floor, self.state.trust.version());
        let keys = self.settings.keys.number;
        // The release of the enrollment dates its login. A restored store may have a lower number.
        let release = if accepted.keys == keys {
            floor.release.min(accepted.release)
        } else {
            0
        };
        self.settings.floor = floor.max(Version { keys, release, step: 0 });
        self.directory.save(SETTINGS, &self.settings)
    }

    /// Returns the rules of approvals, unless they exempt this host. A missing list exempts no host.
    pub(super) fn binding_rules(&self) -> Result<Option<&ApprovalRules>> {
        let keys = &self.state.trust.keys;
        let Some(list) = keys.approvals.as_ref().and_then(|rules| rules.exempt) else {
            return Ok(keys.approvals.as_ref());
        };
        let exempt: Vec<Id> = match self.store().get_object(list, ObjectKind::EXEMPT_HOSTS) {
            Ok(json) => ObjectKind::EXEMPT_HOSTS.decode(&json)?,
            Err(error @ StoreError::Unavailable(_)) => return Err(error.into()),
            Err(_) => Vec::new(),
        };
        let is_exempt = exempt.contains(&name_id(&keys.cluster, &self.settings.host));
        Ok(keys.approvals.as_ref().filter(|_| !is_exempt))
    }
}
