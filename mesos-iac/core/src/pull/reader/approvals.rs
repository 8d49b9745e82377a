//! Reads which hosts need approvals, the grants of a proposal, and the signatures of its approvers.

use super::Reader;
use crate::collect::CollectTree as _;
use crate::pull::format::{Approval, Digest, Grant, Id, Mark, ObjectKind, Proposal, mark, name_id, names};
use crate::pull::site::SiteError;
use crate::pull::store::{Store as _, StoreError, if_intact};
use crate::words::HostName;
use std::collections::{BTreeMap, BTreeSet};

/// The hosts and pools that need approvals.
pub(crate) struct Coverage {
    cluster: String,
    rules: Option<Mark>,
    exempt: BTreeSet<Id>,
}

impl Coverage {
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
        let json = rules.map(|rules| ObjectKind::KEY_LIST.encode(&(rules.needed, &rules.approvers)));
        Ok(Coverage {
            cluster: self.site.cluster.clone(),
            rules: json.transpose()?.map(|json| mark(Digest::of(&json))),
            exempt: exempt.unwrap_or_default(),
        })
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
