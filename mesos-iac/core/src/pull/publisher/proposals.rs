//! Makes the copies and grants that approvers read, and holds the hosts whose grants lack approvals.

use super::launch::Launch;
use super::manifest::{Manifest, Record, store_index};
use super::pruning::list_digest;
use super::{Frontend, Publisher, abridge_names, refuse};
use crate::collect::CollectTree as _;
use crate::pull::format::{
    ApprovalRules, ApproverCopy, Bytes, Digest, Grant, Id, Index, ObjectKind, Proposal, StoredText,
};
use crate::pull::store::{StoreError, if_intact};
use crate::words::HostName;
use base64::{Engine as _, engine::general_purpose::STANDARD as BASE64};
use std::collections::{BTreeMap, BTreeSet};

type Put<'p> = &'p (dyn Fn(&[u8]) -> Result<Digest, StoreError> + Sync);

pub(super) fn random_digest() -> Result<Digest, StoreError> {
    let failed = |error| StoreError::Other(format!("cannot get random bytes: {error}"));
    Ok(Bytes(crate::random::bytes().map_err(failed)?))
}

/// The secret of the copies of one `publish`. Only approvers keep it, so the publish key opens no copy.
pub(super) struct Envelope {
    secret: Digest,
    object: Digest,
}

impl Envelope {
    pub(super) fn store(rules: &ApprovalRules, put: Put<'_>) -> Result<Self, StoreError> {
        let (secret, mut sealed) = (random_digest()?, Vec::new());
        for key in rules.approvers.values() {
            sealed.push(BASE64.encode(key.seal(ObjectKind::ENVELOPE, &secret.0)?));
        }
        let object = put(&ObjectKind::ENVELOPE.encode(&sealed)?)?;
        Ok(Self { secret, object })
    }

    pub(super) fn store_copy(&self, plain: &[u8], put: Put<'_>) -> Result<ApproverCopy, StoreError> {
        Ok(ApproverCopy {
            content: Digest::of(plain),
            copy: put(&StoredText::encrypt_copy(plain, self.secret)?)?,
            envelope: self.object,
        })
    }
}

fn allows(grants: &BTreeMap<Id, Grant>, record: &Record, push: Option<&String>) -> bool {
    let grant = grants.get(&record.id);
    grant
        .is_some_and(|it| list_digest(&record.prunes).is_ok_and(|prunes| it.allows(record.bundle.digest, prunes, push)))
}

impl<F: Frontend> Publisher<'_, F> {
    /// Takes over the approvals in the store, and proposes the release if they do not cover it. Returns the hosts and
    /// pools that must wait. `step` is that of the next head, and `pushes` has the pushes that the release may undo.
    pub(super) fn find_unapproved(
        &mut self,
        launch: &mut Launch,
        last: &Manifest,
        step: u64,
        pushes: &BTreeMap<HostName, String>,
    ) -> Result<BTreeSet<HostName>, F::Error> {
        let (reader, course) = (self.reader, &mut launch.course);
        let (keys, coverage) = (reader.keys(), reader.coverage()?);
        let pending = course
            .proposal
            .take()
            .map(|proposal| reader.with_approvals(&proposal))
            .transpose()?;
        let read = |proposal: &Option<Proposal>| -> Result<_, StoreError> {
            let valid = proposal.as_ref().filter(|it| it.is_approved(keys));
            Ok(valid
                .map(|it| if_intact(reader.grants(it)))
                .transpose()?
                .flatten()
                .unwrap_or_default())
        };
        let (mut approved, offered) = (read(&course.approved)?, read(&pending)?);
        // New approvals end the earlier ones, which the hosts outside of the stage may still need.
        let takes = |name: &HostName| launch.manifest.state(name).is_reached();
        let mut selected = launch.manifest.records.iter().filter(|(name, _)| takes(name));
        if selected.any(|(name, it)| allows(&offered, it, pushes.get(name)) && !allows(&approved, it, pushes.get(name)))
        {
            course.approved.clone_from(&pending);
            approved = offered;
        }
        course.approved.take_if(|_| keys.approvals.is_none());
        let revoked = last
            .records
            .iter()
            .filter(|(name, old)| coverage.rules_of(name).is_some() && !allows(&approved, old, None));
        launch.revoked = revoked.map(|(name, _)| name.clone()).collect_tree();

        let (mut grants, mut unapproved, mut unreadable) = (BTreeMap::new(), BTreeSet::new(), Vec::new());
        for (name, record) in &launch.manifest.records {
            if coverage.rules_of(name).is_none() {
                continue;
            }
            let Some((review, _)) = record
                .bundle
                .review
                .filter(|(_, sealed_for)| coverage.can_read(*sealed_for))
            else {
                unreadable.extend(takes(name).then(|| name.clone()));
                continue;
            };
            let earlier = approved.get(&record.id);
            let join = record.proven.and_then(|proven| Some(proven.review?.0.content));
            let grant = Grant {
                id: record.id,
                bundle: record.bundle.digest,
                review,
                join: join.filter(|join| earlier.is_some_and(|earlier| earlier.allows_join(*join))),
                prunes: list_digest(&record.prunes)?,
                replaces_push: pushes.get(name).cloned(),
            };
            if !allows(&approved, record, pushes.get(name)) {
                unapproved.insert(name.clone());
            }
            grants.insert(grant.id, grant);
        }
        if !unreadable.is_empty() {
            let message = format!(
                "the approvers cannot read the bundles of {}",
                abridge_names(&unreadable)
            );
            return refuse(message, "the rules of approvals have changed since; run `publish`");
        }
        let waiting: BTreeSet<HostName> = unapproved.iter().filter(|name| takes(name)).cloned().collect_tree();
        if !waiting.is_empty() && launch.needs_approvals_first {
            let needed = keys.approvals.as_ref().map_or(0, |rules| rules.needed);
            let found = pending
                .iter()
                .map(|it| it.approvers(keys).len())
                .find(|found| *found < needed);
            let hosts = abridge_names(&waiting.into_iter().collect::<Vec<_>>());
            let message = format!(
                "release {} has {} of {needed} approvals for {hosts}",
                launch.number,
                found.unwrap_or(0)
            );
            let hint = if found.is_some() {
                "ask an approver to run `approve`"
            } else {
                "run `publish`, and then ask an approver to run `approve`"
            };
            return refuse(message, hint);
        }
        if !unapproved.is_empty() && !self.request.is_plan {
            let mut index = Index {
                shards: Vec::new(),
                contents: Vec::new(),
            };
            let grants = store_index(reader, &mut index, &grants)?;
            // Signatures stay valid as long as the grants do.
            let since = keys.approvals.as_ref().map_or(0, |rules| rules.since);
            let same = pending.filter(|pending| pending.grants == grants && pending.serial.0 >= since);
            let (serial, release) = same.map_or(((keys.number, step), launch.number), |it| (it.serial, it.release));
            course.proposal = Some(Proposal {
                serial,
                release,
                grants,
                approvals: Vec::new(),
            });
        }
        Ok(waiting)
    }
}
