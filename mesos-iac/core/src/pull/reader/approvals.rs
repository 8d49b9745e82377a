//! Reads which hosts need approvals, the grants of a proposal, and the signatures of its approvers.

use super::Reader;
use crate::collect::CollectTree as _;
use crate::pull::format::{
    Approval, ApprovalRules, Digest, Grant, Id, Mark, ObjectKind, Proposal, mark, name_id, names,
};
use crate::pull::site::SiteError;
use crate::pull::store::{Store as _, StoreError, if_intact};
use crate::words::HostName;
use std::collections::{BTreeMap, BTreeSet};

/// The hosts and pools that need approvals.
pub(crate) struct Coverage {
    cluster: String,
    rules: Option<Mark>,
    /// Digests of the rules, current or earlier, that share enough approvers with the current ones.
    readable: BTreeSet<Mark>,
    exempt: BTreeSet<Id>,
}

impl Coverage {
    /// Returns whether enough approvers can read a copy that was sealed under these rules.
    pub(crate) fn can_read(&self, rules: Mark) -> bool {
        self.readable.contains(&rules)
    }

    /// Returns a digest of the approvers and their number, if the host needs approvals.
    pub(crate) fn rules_of(&self, host: &HostName) -> Option<Mark> {
        self.rules
            .filter(|_| !self.exempt.contains(&name_id(&self.cluster, host)))
    }
}

impl Reader {
    pub(crate) fn coverage(&self) -> Result<Coverage, SiteError> {
        let rules = self.keys().approvals.as_ref();
        let exempt = rules
            .and_then(|rules| rules.exempt)
            .map(|list| if_intact(self.decode(list, ObjectKind::EXEMPT_HOSTS)));
        let exempt = exempt.transpose()?.map(Option::unwrap_or_default);
        if exempt.as_ref().is_some_and(BTreeSet::is_empty) {
            self.store.warn(
                "all hosts need approvals, because the list of exceptions is damaged; run `store approvals` again",
            );
        }
        let digest = |rules: &ApprovalRules| {
            ObjectKind::KEY_LIST
                .encode(&(rules.needed, &rules.approvers))
                .map(|json| mark(Digest::of(&json)))
        };
        let mut readable = BTreeSet::new();
        for (earlier, current) in self
            .chain
            .newest_first()
            .filter_map(|list| list.keys.approvals.as_ref().zip(rules))
        {
            let shared = current
                .approvers
                .values()
                .filter(|key| earlier.approvers.values().any(|old| old == *key));
            readable.extend((shared.count() >= current.needed).then_some(digest(earlier)?));
        }

        Ok(Coverage {
            cluster: self.site.cluster.clone(),
            rules: rules.map(digest).transpose()?,
            readable,
            exempt: exempt.unwrap_or_default(),
        })
    }

    /// Returns whether a proposal has had enough approvals, also if some of its approvers have left since.
    pub(crate) fn was_approved(&self, proposal: &Proposal) -> bool {
        let since = self.keys().approvals.as_ref().map_or(u32::MAX, |rules| rules.since);
        self.chain
            .newest_first()
            .any(|list| list.keys.number >= since.max(proposal.serial.0) && proposal.is_approved(&list.keys))
    }

    pub(crate) fn grants(&self, proposal: &Proposal) -> Result<BTreeMap<Id, Grant>, StoreError> {
        let all: Vec<Grant> = self.rows_of(&self.decode(proposal.grants, ObjectKind::INDEX)?)?;
        let count = all.len();
        let grants: BTreeMap<_, _> = all.into_iter().map(|grant| (grant.id, grant)).collect_tree();
        match grants.len() == count {
            true => Ok(grants),
            false => Err(ObjectKind::SHARD.error("it has a host twice").into()),
        }
    }

    /// Returns the proposal with the signatures that approvers have stored.
    pub(crate) fn with_approvals(&self, proposal: &Proposal) -> Result<Proposal, StoreError> {
        let (digest, mut approvals) = (proposal.digest(&self.site.cluster), Vec::new());
        for key in self.keys().approvals.iter().flat_map(|rules| rules.approvers.values()) {
            let stored = self.store.get(&names::approval(digest, *key), ObjectKind::APPROVAL);
            let approval = stored.and_then(|json| Ok(ObjectKind::APPROVAL.decode::<Approval>(&json)?));
            approvals.extend(if_intact(approval)?);
        }
        Ok(Proposal {
            approvals,
            ..proposal.clone()
        })
    }
}
