//! Checks new rules of approvals, and that all hosts would obey them.

use crate::collect::CollectTree as _;
use crate::pull::format::{ApprovalRules, ObjectKind, PublicKey, Release, name_id};
use crate::pull::reader::Reader;
use crate::pull::reader::reports::ReadKeys;
use crate::pull::site::SiteError;
use crate::words::{HostName, abridge_names};
use std::collections::{BTreeMap, BTreeSet};

const MAX_APPROVERS: usize = 32;
const MAX_SELECTION_BYTES: usize = 1000;

pub(crate) struct ApprovalRequest {
    pub(crate) needed: usize,
    pub(crate) approvers: BTreeMap<String, PublicKey>,
    /// The selection, and the hosts and pools outside of it.
    pub(crate) hosts: Option<String>,
    pub(crate) exempt: BTreeSet<HostName>,
}

/// Returns the rules for the next key list, and stores their list of exempt hosts.
pub(crate) fn prepare_approval_rules(
    reader: &Reader,
    keys: &ReadKeys,
    request: ApprovalRequest,
) -> Result<ApprovalRules, SiteError> {
    let ApprovalRequest {
        needed,
        approvers,
        hosts,
        exempt,
    } = request;
    let own = reader
        .chain
        .newest_first()
        .flat_map(|list| [list.keys.root, list.keys.publish, list.keys.read]);
    let mut taken: BTreeSet<PublicKey> = own.collect_tree();
    if !approvers.values().all(|key| taken.insert(*key)) {
        return Err(SiteError::usage(
            "invalid approvers: each needs a key that has no other use",
            "let each approver run `approve --new-key`",
        ));
    }
    if !(1..=approvers.len()).contains(&needed) || approvers.len() > MAX_APPROVERS {
        let message = format!(
            "cannot demand {needed} of {} approvals: expected 1 to {MAX_APPROVERS} approvers, and at least as many as needed",
            approvers.len()
        );
        return Err(SiteError::usage(
            message,
            "repeat `--approver NAME=KEY` for each approver",
        ));
    }
    if hosts.as_ref().is_some_and(|text| text.len() > MAX_SELECTION_BYTES) {
        let message = format!("invalid selection: expected at most {MAX_SELECTION_BYTES} bytes");
        return Err(SiteError::usage(message, "select the hosts by environment or group"));
    }
    if reader.head()?.head.release.as_ref().is_some_and(Release::is_running) {
        return Err(SiteError::usage(
            "cannot demand approvals during a rollout: its hosts would refuse it",
            "finish the rollout, or run `halt`",
        ));
    }
    let outdated = find_outdated_agents(reader, keys)?;
    if !outdated.is_empty() {
        return Err(SiteError::usage(
            format!(
                "cannot demand approvals: no report shows an agent that obeys them on {}",
                abridge_names(&outdated)
            ),
            "run `publish`, which upgrades the agents, until `status --from store` shows these hosts as current; or remove them with `enroll HOST --remove`",
        ));
    }
    let ids: BTreeSet<_> = exempt
        .iter()
        .map(|name| name_id(&reader.site.cluster, name))
        .collect_tree();
    let list = (!ids.is_empty())
        .then(|| ObjectKind::EXEMPT_HOSTS.encode(&ids))
        .transpose()?;
    let current = reader.keys();
    Ok(ApprovalRules {
        needed,
        since: current
            .approvals
            .as_ref()
            .map_or_else(|| current.number.saturating_add(1), |rules| rules.since),
        approvers,
        hosts,
        exempt: list.map(|json| reader.store.put_object(&json)).transpose()?,
    })
}

/// Returns the hosts and members whose agent is too old or unknown. Such an agent refuses the key list, and with it all releases.
fn find_outdated_agents(reader: &Reader, keys: &ReadKeys) -> Result<Vec<HostName>, SiteError> {
    let reports = reader.all_reports(keys, |report| report.generation)?.into_iter();
    let outdated = reports.filter(|(_, generation)| matches!(generation, None | Some(0)));
    Ok(outdated.map(|(name, _)| name).collect())
}
