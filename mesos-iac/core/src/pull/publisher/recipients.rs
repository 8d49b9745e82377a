//! Finds the hosts and members that a release concerns, and compares them with what the store remembers.

use super::driver::{condense, valid_report};
use super::manifest::{Manifest, Record, Target};
use super::release::Past;
use super::states::State;
use super::{Event, Frontend, Publisher, Refusal, abridge_names, refuse, timed};
use crate::collect::CollectTree as _;
use crate::pull::format::{Id, PublicKey, Report, Version, Window, name_id};
use crate::pull::reader::{refuse_late_clock, scope::member_name};
use crate::pull::site::SiteError;
use crate::words::HostName;
use std::collections::{BTreeMap, BTreeSet, HashSet};

/// A host or member, and its latest report.
pub(super) type Sighting = (Target, Option<Report>);

/// An enrolled host or pool.
pub(super) struct Recipient {
    pub(super) name: HostName,
    pub(super) key: PublicKey,
    pub(super) pool_limit: Option<u32>,
}

/// Returns the index of a window, which is added unless `windows` has an equal one.
fn add_window(windows: &mut Vec<Window>, window: &Window) -> usize {
    let is_equal = |other: &Window| other.text == window.text && other.is_for_reboots == window.is_for_reboots;
    windows.iter().position(is_equal).unwrap_or_else(|| {
        windows.push(window.clone());
        windows.len() - 1
    })
}

impl Past {
    pub(super) fn removed_rows(&self) -> HashSet<Id> {
        self.removed.iter().map(|removal| removal.row).collect()
    }

    /// Returns the rows of replaced keys that have a pause, each with the row of the new key.
    pub(super) fn moved_pauses(&self, manifest: &Manifest) -> Vec<(Id, Id)> {
        let head = &self.current.head;
        if head.pauses.is_empty() {
            return Vec::new();
        }
        let removed = self.removed.iter().map(|removal| (removal.name, removal.row));
        let earlier = self
            .last
            .records
            .iter()
            .map(|(name, old)| (name_id(&head.cluster, name), old.id));
        let paused: Vec<_> = removed
            .chain(earlier)
            .filter(|(_, row)| head.pauses.contains_key(row))
            .collect();
        let rows: BTreeMap<_, _> = manifest
            .records
            .iter()
            .map(|(name, record)| (name_id(&head.cluster, name), record.id))
            .collect_tree();
        let moved = paused
            .into_iter()
            .filter_map(|(name, old)| Some((old, *rows.get(&name)?)));
        moved.filter(|(old, new)| old != new).collect()
    }
}

impl<F: Frontend> Publisher<'_, F> {
    /// Adds the unselected hosts that a newer commit has enrolled to `recipients`, and their windows to `windows`.
    /// Returns their records, which a release from this checkout keeps.
    pub(super) fn add_newer_hosts(
        &self,
        recipients: &mut Vec<Recipient>,
        windows: &mut Vec<Window>,
        past: &Past,
    ) -> BTreeMap<HostName, Record> {
        let defined: HashSet<HostName> = recipients.iter().map(|recipient| recipient.name.clone()).collect();
        let (removed, own) = (past.removed_rows(), self.frontend.origin().commit);
        let mut answers = BTreeMap::new();
        let mut is_newer = |number: u64| {
            *answers.entry(number).or_insert_with(|| {
                let commit = past.last.origins.get(&number).and_then(|origin| origin.commit.as_ref());
                let commits = own.as_ref().zip(commit).filter(|(own, other)| own.id != other.id);
                commits.is_some_and(|(own, other)| self.frontend.contains_commit(own, other) != Ok(true))
            })
        };

        let mut records = BTreeMap::new();
        for target in past.last.targets.iter().filter(|target| target.pool.is_none()) {
            let name = &target.name;
            let Some(old) = past.last.records.get(name).filter(|_| !defined.contains(name)) else {
                continue;
            };
            if self.request.selects(name) || removed.contains(&old.id) || !is_newer(old.standing.release) {
                continue;
            }

            let published = past.release().map_or(&[][..], |release| &release.course.windows);
            let own_windows = old.windows.iter().filter_map(|index| published.get(*index));
            let record = Record {
                windows: own_windows.map(|window| add_window(windows, window)).collect(),
                ..old.clone()
            };
            records.insert(name.clone(), record);
            recipients.push(Recipient {
                name: name.clone(),
                key: target.key,
                pool_limit: None,
            });
        }
        records
    }

    /// Refuses removed keys, and names the hosts and pools that the release would lose without a removal.
    pub(super) fn check_recipients(&mut self, recipients: &[Recipient], past: &Past) -> Result<(), Refusal> {
        let removed = past.removed_rows();
        let refused = recipients
            .iter()
            .filter(|recipient| removed.contains(&recipient.key.row_id()));
        let refused: Vec<HostName> = refused.map(|recipient| recipient.name.clone()).collect();
        if !refused.is_empty() {
            return refuse(
                format!(
                    "cannot publish: this checkout has removed keys of {}",
                    abridge_names(&refused)
                ),
                format!(
                    "get the current {} from Git; `enroll HOST` admits a host again, with a new key",
                    self.reader.site.directory.display()
                ),
            );
        }
        let names: HashSet<&HostName> = recipients.iter().map(|recipient| &recipient.name).collect();
        let lost = past
            .last
            .records
            .iter()
            .filter(|(name, old)| !names.contains(name) && !removed.contains(&old.id));
        let lost: Vec<HostName> = lost.map(|(name, _)| name.clone()).collect();
        if !lost.is_empty() {
            self.warn(format!(
                "the last release has hosts that this checkout lacks, and that now get no release: {}; \
                     update the checkout, or run `enroll HOST --remove`",
                abridge_names(&lost)
            ));
        }
        Ok(())
    }

    /// Returns the recipients of the last release, without those that were removed since.
    pub(super) fn stored_recipients(&self, past: &Past) -> Result<Vec<Recipient>, Refusal> {
        let (last, removed) = (&past.last, past.removed_rows());
        let named = last.targets.iter().filter(|target| target.pool.is_none());
        let mut recipients: Vec<_> = named
            .map(|target| Recipient {
                name: target.name.clone(),
                key: target.key,
                pool_limit: None,
            })
            .collect();
        for (name, limit) in last.outline.topology.iter().flat_map(|topology| &topology.pools) {
            let Some(record) = last.records.get(name).filter(|record| !removed.contains(&record.id)) else {
                continue;
            };
            let key = self.reader.settings.pools.get(name).map(|pool| pool.key);
            let key = key.filter(|key| key.row_id() == record.id).ok_or_else(|| {
                Refusal::new(
                    format!("this checkout lacks the key that the release has for the pool {name}"),
                    format!(
                        "get the current {} from Git, or run `publish`",
                        self.reader.site.directory.display()
                    ),
                )
            })?;
            recipients.push(Recipient {
                name: name.clone(),
                key,
                pool_limit: Some(*limit),
            });
        }
        recipients.retain(|recipient| !removed.contains(&recipient.key.row_id()));
        Ok(recipients)
    }

    /// Returns the hosts and pools that have a new key, which the last release lacks.
    pub(super) fn find_reenrolled(&self, past: &Past, recipients: &[Recipient]) -> Result<Vec<HostName>, SiteError> {
        let (hosts, pools) = (self.reader.site.hosts()?, &self.reader.settings.pools);
        let names: HashSet<&HostName> = recipients.iter().map(|recipient| &recipient.name).collect();
        let removed = past.removed_rows();
        let replaced: HashSet<Id> = past.removed.iter().map(|removal| removal.name).collect();
        let keys = hosts.iter().map(|(name, host)| (name, host.key));
        let enrolled = keys.chain(pools.iter().map(|(name, pool)| (name, pool.key)));
        let reenrolled = enrolled.filter(|(name, key)| {
            let is_known = past.last.records.contains_key(*name)
                || past.last.state(name) == State::Stranded
                || replaced.contains(&name_id(&past.current.head.cluster, name));
            is_known && !names.contains(name) && !removed.contains(&key.row_id())
        });
        Ok(reenrolled.map(|(name, _)| name.clone()).collect())
    }

    /// Reads the reports of the named hosts, and finds the members of all pools.
    pub(super) fn find_targets(&mut self, recipients: &[Recipient], past: &Past) -> Result<Vec<Sighting>, SiteError> {
        let (reader, keys, seconds) = (self.reader, &self.read_keys, &mut self.summary.cpu.reports);
        let (mut named, mut members) = (Vec::<Target>::new(), Vec::new());
        for recipient in recipients {
            let target = Target {
                name: recipient.name.clone(),
                pool: None,
                key: recipient.key,
                class: 0,
                is_suspect: false,
                reboots: false,
                is_changed: false,
            };
            let Some(limit) = recipient.pool_limit else {
                named.push(target);
                continue;
            };
            let pool = &recipient.name;
            let known = past
                .last
                .targets
                .iter()
                .filter(|target| target.pool.as_ref() == Some(pool));
            let known: Vec<_> = known.map(|target| target.key).collect();
            let found = timed(seconds, || reader.members(keys, pool, limit as usize, &known, condense))?;
            if found.is_overfull {
                let advice = format!("raise `at_most`, or run `store rotate {pool}`");
                let message =
                    format!("the pool {pool} has more than {limit} members, and the others get no change; {advice}");
                self.frontend.notify(Event::Warning { message });
            }
            if let count @ 1.. = found.invalid.len() {
                let message = format!("members of {pool} with an invalid report get no change: {count}");
                self.frontend.notify(Event::Warning { message });
            }
            for (key, report) in found.present {
                let name = member_name(pool, report.machine_name.as_ref(), key);
                members.push((
                    Target {
                        name,
                        pool: Some(pool.clone()),
                        key,
                        ..target
                    },
                    Some(report),
                ));
            }
        }
        if !members.is_empty() {
            // A member chooses its own key, and must not take the row of its pool or of another host.
            let mut taken: BTreeSet<_> = recipients.iter().map(|recipient| recipient.key).collect_tree();
            members.retain(|(member, _)| taken.insert(member.key));
        }
        let reporters: Vec<_> = named.iter().map(Target::reporter).collect();
        let reports = timed(seconds, || reader.reports(keys, &reporters, valid_report))?;
        let sightings: Vec<_> = named.into_iter().zip(reports).chain(members).collect();
        self.refuse_restored_head(&sightings, past.current.head.version)?;

        // The median ignores a few hosts with wrong clocks.
        let mut times: Vec<u64> = sightings
            .iter()
            .filter_map(|(_, report)| Some(report.as_ref()?.time))
            .collect();
        times.sort_unstable();
        refuse_late_clock(times.get(times.len().saturating_sub(1) / 2).copied().unwrap_or(0))?;
        Ok(sightings)
    }

    /// Refuses a head that is older than one that hosts have seen. A fresh checkout has no other way to notice that.
    fn refuse_restored_head(&self, sightings: &[Sighting], version: Version) -> Result<(), SiteError> {
        let ahead_of = |version: Version| {
            let seen = sightings
                .iter()
                .filter_map(|(target, report)| Some((&target.name, report.as_ref()?.seen)));
            seen.filter(move |(_, seen)| *seen > version)
        };
        // Another command may have written a head since.
        if ahead_of(version).next().is_none() {
            return Ok(());
        }
        let version = self.reader.head()?.head.version;
        let (hosts, seen): (Vec<HostName>, Vec<Version>) =
            ahead_of(version).map(|(name, seen)| (name.clone(), seen)).unzip();
        seen.iter().max().map_or(Ok(()), |seen| {
            let message = format!(
                "invalid head in the store: it has {version}, but {} have seen {seen}",
                abridge_names(&hosts)
            );
            let hint = "if the store was restored from a backup, run `store rotate publish` and then `publish`; \
                        if only these hosts are wrong, run `enroll HOST --remove --force` or `store rotate POOL`";
            Err(SiteError::failed(message, hint))
        })
    }
}
