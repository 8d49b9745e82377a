//! The status of hosts that pull, from their reports in a store.

mod host;
mod metrics;
mod output;
mod text;

use super::results::FleetResults;
use super::tally::Tally;
use crate::collect::CollectTree as _;
use crate::fleet::verdict::{HostState, Reason};
use crate::pull::format::{Digest, Head, Id, KeyList, ObjectKind, Proposal, PublicKey, Row};
use crate::pull::publisher::{EnrolledPool, Origins, read_origins, read_owners, read_pools};
use crate::pull::reader::Reader;
use crate::pull::reader::reports::{ReadKeys, Received, Reporter};
use crate::pull::reader::scope::{OpenSelection, Scope, member_name};
use crate::pull::site::SiteError;
use crate::pull::store::{StoreError, Traffic, in_parallel};
use crate::words::HostName;
use host::{Assessment, Assessor, PullState, PulledHost};
use serde::Serialize;
use std::collections::{BTreeSet, HashMap, HashSet};

pub(crate) struct PullStatus {
    head: Head,
    origins: Origins,
    /// Numbers of the hosts that have a place in the rollout, and of those whose wave has opened.
    places: usize,
    opened: usize,
    /// The proposal that waits for approvals, and the key list with their rules.
    approvals: Option<(Proposal, KeyList)>,
    hosts: Vec<PulledHost>,
    pools: Vec<PoolStatus>,
    unenrolled: Vec<HostName>,
    /// Hosts and pools of the release that the definition lacks, and that have no state.
    undefined: BTreeSet<HostName>,
    /// True if the release may have selected hosts or pools that only its unreadable manifest names.
    pub(crate) has_unchecked_rows: bool,
    now: u64,
    traffic: Traffic,
    pub(crate) results: FleetResults,
    pub(crate) tally: Tally,
}

#[derive(Serialize)]
struct PoolStatus {
    pool: HostName,
    members: usize,
    at_most: usize,
    /// Number of members of the release that have left or are silent. A frozen store looks the same.
    absent: usize,
    invalid_reports: usize,
    is_overfull: bool,
}

impl PullStatus {
    pub(crate) fn read(reader: &Reader, keys: &ReadKeys, scope: &Scope) -> Result<Self, SiteError> {
        let head = reader.head()?.head;
        let (rows, open) = match &head.release {
            Some(release) => (
                reader.rows(&reader.decode(release.index, ObjectKind::INDEX)?)?,
                release.open,
            ),
            None => (Vec::new(), 0),
        };
        let proposal = head
            .release
            .as_ref()
            .and_then(|release| release.course.proposal.as_ref());
        let proposal = proposal.map(|proposal| reader.with_approvals(proposal)).transpose()?;
        let approvals = proposal.zip(reader.keys().approvals.is_some().then(|| reader.keys().clone()));
        let assessor = Assessor::new(&head, &rows);
        let mut status = Self {
            head: head.clone(),
            origins: head
                .release
                .as_ref()
                .map(|release| read_origins(reader, keys, release))
                .transpose()?
                .unwrap_or_default(),
            places: rows.iter().filter(|row| row.is_in_rollout()).count(),
            opened: rows
                .iter()
                .filter(|row| row.is_in_rollout() && row.place <= open)
                .count(),
            approvals,
            hosts: Vec::new(),
            pools: Vec::new(),
            unenrolled: scope.unenrolled.clone(),
            undefined: BTreeSet::new(),
            has_unchecked_rows: false,
            now: crate::pull::now(),
            traffic: Traffic::default(),
            results: FleetResults::default(),
            tally: Tally::default(),
        };
        let assess = |(name, key): &(HostName, PublicKey)| {
            let received = reader.report(keys, Reporter { key: *key, pool: None })?;
            let received = match received {
                Received::Valid(key, report) => Received::Valid(key, assessor.condense(report)),
                other => other,
            };
            Ok::<_, StoreError>(assessor.assess(name.clone(), *key, None, received))
        };
        let mut assessed = in_parallel(&scope.hosts, assess)?;

        let known_hosts = scope
            .hosts
            .iter()
            .filter(|(_, key)| assessor.row(*key).is_some())
            .count();
        let mut known_rows = known_hosts;
        let (pools, mut is_manifest_readable) = select_pools(reader, keys, scope, &head, &mut status.undefined)?;
        let mut member_keys = Vec::new();
        for EnrolledPool {
            name: pool,
            key: pool_key,
            at_most,
        } in &pools
        {
            status.unenrolled.retain(|name| name != pool);
            // Reading beyond the limit lets the members of the release take precedence over invented ones.
            let (limit, condense) = (2 * at_most + 1000, |report| assessor.condense(report));
            let mut found = reader.members_with_key(keys, (pool, Some(*pool_key)), limit, &[], condense)?;
            let has_row = |key: &PublicKey| assessor.row(*key).is_some();
            let bundle = assessor.row(*pool_key).map(|row| row.bundle);
            let published = rows
                .iter()
                .filter(|row| Some(row.bundle) == bundle)
                .count()
                .saturating_sub(1);
            let present = found.present.iter().filter(|(key, _)| has_row(key)).count();
            known_rows += present + usize::from(bundle.is_some());
            status.pools.push(PoolStatus {
                pool: pool.clone(),
                members: found.present.len().min(*at_most),
                at_most: *at_most,
                absent: published.saturating_sub(present),
                invalid_reports: found.invalid.len(),
                is_overfull: found.is_overfull || found.present.len() > *at_most,
            });
            found
                .present
                .sort_by_cached_key(|(key, report)| (!has_row(key), report.machine_name.clone()));
            for (key, report) in found.present.into_iter().take(*at_most) {
                member_keys.push(key);
                let name = member_name(pool, report.machine_name.as_ref(), key);
                if scope.includes_member(&name) {
                    assessed.push(assessor.assess(name, key, Some((pool, *pool_key)), Received::Valid(key, report)));
                }
            }
        }

        let may_lack_keys = match scope.is_whole {
            true => known_rows < rows.len(),
            false => {
                known_hosts < scope.hosts.len()
                    || !scope.unenrolled.is_empty()
                    || scope
                        .open_selection
                        .as_ref()
                        .is_some_and(|open| has_undefined_rows(open, &rows))
            }
        };
        if let Some(release) = head.release.as_ref().filter(|_| may_lack_keys) {
            let enrolled = reader.site.hosts()?;
            let owners = read_owners(reader, keys, release)?;
            is_manifest_readable &= owners.is_some();
            let mut owners = owners.unwrap_or_else(|| {
                let published = enrolled.iter().filter(|(_, host)| assessor.row(host.key).is_some());
                published
                    .map(|(name, host)| (name.clone(), Some(host.key)))
                    .collect_tree()
            });

            for ((name, key), one) in scope.hosts.iter().zip(&mut assessed) {
                // The host was enrolled again from another checkout.
                if let Some(newer) = owners.remove(name).flatten().filter(|newer| newer != key) {
                    *one = assess(&(name.clone(), newer))?;
                }
            }
            for pool in &pools {
                owners.remove(&pool.name);
            }
            let unenrolled: HashSet<&HostName> = scope.unenrolled.iter().collect();
            status
                .undefined
                .extend(owners.keys().filter(|name| scope.is_undecided(name)).cloned());
            owners.retain(|name, _| scope.includes_undefined(name) || unenrolled.contains(name));

            // An older checkout lacks newer hosts. A silent host with a key in the checkout is retired.
            let named = owners.iter().filter_map(|(name, key)| Some((name.clone(), (*key)?)));
            let mut checked = HashSet::new();
            for one in in_parallel(&named.collect::<Vec<_>>(), assess)? {
                if one.host.state != PullState::Silent || !enrolled.contains_key(&one.host.host) {
                    checked.insert(one.host.host.clone());
                    assessed.push(one);
                }
            }

            status.unenrolled.retain(|name| !checked.contains(name));
            owners.retain(|name, _| !checked.contains(name) && !unenrolled.contains(name));
            status.undefined.extend(owners.into_keys());
        }
        status.has_unchecked_rows =
            !is_manifest_readable && may_select_unknown_rows(reader, keys, scope, &rows, &member_keys)?;

        let mut drains = HashMap::<HostName, Vec<Reason>>::new();
        for holder in &assessed {
            for host in &holder.drained_hosts {
                drains
                    .entry(host.clone())
                    .or_default()
                    .push(Reason::drained_by(&holder.host.host));
            }
        }
        for mut one in assessed {
            for reason in drains.remove(&one.host.host).unwrap_or_default() {
                one.add_reason(reason);
            }
            status.add(one);
        }
        status.traffic = reader.store.traffic();
        Ok(status)
    }

    fn add(
        &mut self,
        Assessment {
            host, plan, messages, ..
        }: Assessment,
    ) {
        let has = |state| messages.iter().any(|message| message.state == Some(state));
        let (before, tally) = (self.tally, &mut self.tally);
        if let Some(plan) = plan {
            tally.count_plan(&plan);
            tally.unchanged += host.unchanged;
            self.results
                .unlisted_unchanged
                .insert(host.host.clone(), host.unchanged);
            self.results.plans.push((host.host.clone(), plan));
        }
        // A host counts once, even if both its plan and a message have the finding.
        tally.hosts += 1;
        tally.hosts_unreachable += usize::from(has(HostState::Unreachable));
        tally.hosts_failed = tally
            .hosts_failed
            .max(before.hosts_failed + usize::from(has(HostState::Failed)));
        tally.hosts_changed = tally
            .hosts_changed
            .max(before.hosts_changed + usize::from(has(HostState::Outdated)));
        let is_unknown = [HostState::Unknown, HostState::Pending, HostState::Unhealthy]
            .into_iter()
            .any(has)
            || tally.hosts_unknown > before.hosts_unknown;
        tally.hosts_unknown =
            before.hosts_unknown + usize::from(is_unknown && tally.hosts_changed == before.hosts_changed);
        self.results
            .messages
            .extend(messages.into_iter().map(|message| (host.host.clone(), message)));
        self.hosts.push(host);
    }

    /// Returns whether a selected host or pool may have failed unseen.
    pub(crate) fn is_incomplete(&self) -> bool {
        self.has_unchecked_rows || !self.unenrolled.is_empty() || !self.undefined.is_empty()
    }

    /// Returns whether the head has expired, the rollout has halted, or a pool exceeds its limit.
    pub(crate) fn has_failure(&self) -> bool {
        let is_halted = self
            .head
            .release
            .as_ref()
            .is_some_and(|release| release.halted.is_some());
        self.head.expires <= self.now || is_halted || self.pools.iter().any(|pool| pool.is_overfull)
    }
}

/// Returns the selected pools, and whether the manifest was readable. An older checkout may lack a pool of the release,
/// its current key or its higher limit. Adds the pools that may or may not be selected to `undecided`.
fn select_pools(
    reader: &Reader,
    keys: &ReadKeys,
    scope: &Scope,
    head: &Head,
    undecided: &mut BTreeSet<HostName>,
) -> Result<(Vec<EnrolledPool>, bool), SiteError> {
    let enrolled = scope.pools.iter().filter_map(|(name, at_most)| {
        Some(EnrolledPool {
            name: name.clone(),
            key: reader.pool_key(name)?,
            at_most: *at_most,
        })
    });
    let mut pools: Vec<_> = enrolled.collect();

    let may_be_selected =
        |name: &HostName| scope.includes_undefined(name) || scope.is_undecided(name) || scope.unenrolled.contains(name);
    let is_lacking = |other: &EnrolledPool| match pools.iter().find(|pool| pool.name == other.name) {
        Some(pool) => pool.key != other.key || pool.at_most < other.at_most,
        None => may_be_selected(&other.name),
    };
    let published = match &head.release {
        Some(release) => read_pools(reader, keys, release, is_lacking)?,
        None => Some(Vec::new()),
    };
    let is_manifest_readable = published.is_some();

    for other in published.into_iter().flatten() {
        if scope.is_undecided(&other.name) {
            undecided.insert(other.name);
        } else {
            pools.retain(|pool| pool.name != other.name);
            pools.push(other);
        }
    }
    Ok((pools, is_manifest_readable))
}

/// Returns whether the release may have a host or pool that the definition lacks. The answer needs no request.
fn has_undefined_rows(selection: &OpenSelection, rows: &[Row]) -> bool {
    let defined: HashSet<Id> = selection.defined.values().flatten().map(PublicKey::row_id).collect();
    let defined_rows = rows.iter().filter(|row| defined.contains(&row.id));
    let bundles: HashSet<Digest> = defined_rows.map(|row| row.bundle).collect();
    rows.iter().any(|row| !bundles.contains(&row.bundle))
}

/// Returns whether the selection may include rows that the checkout cannot name. The answer needs no manifest.
fn may_select_unknown_rows(
    reader: &Reader,
    keys: &ReadKeys,
    scope: &Scope,
    rows: &[Row],
    member_keys: &[PublicKey],
) -> Result<bool, SiteError> {
    let bundles: HashMap<Id, Digest> = rows.iter().map(|row| (row.id, row.bundle)).collect();
    let pool_keys = scope.pools.iter().filter_map(|(name, _)| reader.pool_key(name));
    let mut known_keys: Vec<PublicKey> = scope.hosts.iter().map(|(_, key)| *key).chain(pool_keys).collect();

    if !scope.is_whole {
        let has_all_keys =
            scope.unenrolled.is_empty() && known_keys.iter().all(|key| bundles.contains_key(&key.row_id()));
        if has_all_keys && scope.open_selection.is_none() {
            return Ok(false);
        }
        for (name, pool) in &reader.settings.pools {
            known_keys.push(pool.key);
            if scope.pools.iter().all(|(selected, _)| selected != name) {
                let limit = 2 * rows.len() + 1000;
                let found = reader.members_with_key(keys, (name, Some(pool.key)), limit, &[], drop)?;
                known_keys.extend(found.present.into_iter().map(|(key, ())| key));
            }
        }
    }
    known_keys.extend(reader.site.hosts()?.values().map(|host| host.key));
    known_keys.extend(member_keys);

    // An absent member has the bundle of its pool, or of the other members after an unfinished rollout.
    let removals = reader.merge_removals(BTreeSet::new(), false)?;
    let known_rows = known_keys
        .iter()
        .map(PublicKey::row_id)
        .chain(removals.iter().map(|removal| removal.row));
    let known_bundles: HashSet<&Digest> = known_rows.filter_map(|id| bundles.get(&id)).collect();
    Ok(rows.iter().any(|row| !known_bundles.contains(&row.bundle)))
}

/// Formats seconds in one rounded-down unit, so that hosts with similar ages share a line.
fn format_age(seconds: u64) -> String {
    if seconds > 999 * 86_400 {
        return "over 999d".to_owned();
    }
    let units = [(86_400, 'd'), (3600, 'h'), (60, 'm')];
    let (length, unit) = units
        .into_iter()
        .find(|(length, _)| seconds >= 2 * length)
        .unwrap_or((1, 's'));
    format!("{}{unit}", seconds / length)
}

fn format_time(seconds: u64) -> String {
    super::history::format_time(seconds.saturating_mul(1000))
}
