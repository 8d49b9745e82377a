//! Reads the reports of named hosts, and finds the members of pools.

use super::Reader;
use super::scope::member_name;
use crate::collect::CollectTree as _;
use crate::pull::format::{
    Digest, FormatError, Id, ObjectKind, PrivateKey, Progress, PublicKey, REPORT_INTERVAL, Report, SILENCE, Sender,
    names,
};
use crate::pull::site::SiteError;
use crate::pull::store::{Store as _, StoreError, if_intact, in_parallel};
use crate::words::HostName;
use serde::de::DeserializeOwned;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;

/// Seconds by which clocks may differ, or a report may be late, without a remark.
pub(crate) const CLOCK_TOLERANCE: u64 = 10 * 60;

/// The read key, and the replaced ones that are at hand.
#[derive(Debug, Clone)]
pub(crate) struct ReadKeys {
    pub(crate) current: PrivateKey,
    pub(crate) earlier: Vec<PrivateKey>,
}

impl ReadKeys {
    pub(crate) fn open(&self, kind: ObjectKind, sealed: &[u8]) -> Result<Vec<u8>, FormatError> {
        let opened = self.current.open(kind, sealed);
        opened.or_else(|error| {
            self.earlier
                .iter()
                .find_map(|key| key.open(kind, sealed).ok())
                .ok_or(error)
        })
    }
}

/// An object of a host. A bad one concerns only that host, so it is not an error.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Received<T> {
    Missing,
    Invalid(FormatError),
    /// The own key of the sender, and the content.
    Valid(PublicKey, T),
}

/// A named host, or a member of `pool`.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Reporter<'p> {
    pub(crate) key: PublicKey,
    pub(crate) pool: Option<&'p HostName>,
}

#[derive(Debug)]
pub(crate) struct Members<T> {
    /// Members that have not left, the known ones first.
    pub(crate) present: Vec<(PublicKey, T)>,
    /// Report IDs of the recent reports that are invalid, for example after a rotation of the pool key.
    pub(crate) invalid: Vec<Id>,
    /// True if the pool has more members or reports than its limit allows.
    pub(crate) is_overfull: bool,
}

impl Reader {
    /// Reads a report or a run, which one of `senders` must have signed.
    pub(crate) fn receive<T: DeserializeOwned>(
        &self,
        keys: &ReadKeys,
        name: &str,
        kind: ObjectKind,
        senders: &[Sender],
    ) -> Result<Received<T>, StoreError> {
        match self
            .read_from_host(name, kind)
            .and_then(|sealed| Ok(self.open_signed(keys, kind, &sealed, senders)?))
        {
            Ok((key, content)) => Ok(Received::Valid(key, content)),
            Err(StoreError::Missing(_)) => Ok(Received::Missing),
            Err(StoreError::Invalid(error)) => Ok(Received::Invalid(error)),
            Err(error) => Err(error),
        }
    }

    /// Reads an object of a host. A refusal concerns only that host if the login may read beside the object.
    pub(super) fn read_from_host(&self, name: &str, kind: ObjectKind) -> Result<Vec<u8>, StoreError> {
        match self.store.get(name, kind) {
            Err(error @ (StoreError::Denied(_) | StoreError::Other(_))) => {
                match self.store.get(&format!("{name}-absent"), kind) {
                    Err(StoreError::Missing(_)) => Err(kind.error(error).into()),
                    _ => Err(error),
                }
            }
            result => result,
        }
    }

    fn open_signed<T: DeserializeOwned>(
        &self,
        keys: &ReadKeys,
        kind: ObjectKind,
        sealed: &[u8],
        senders: &[Sender],
    ) -> Result<(PublicKey, T), FormatError> {
        let opened = keys.open(kind, sealed)?;
        let mut verified = Err(kind.error("its sender is unknown"));
        for sender in senders {
            verified = verified.or_else(|_| sender.verify(kind, &opened, &self.site.cluster));
        }
        verified
    }

    /// Returns the name of a host's report, and who must have signed it.
    fn locate_report(&self, host: Reporter<'_>) -> (String, Option<Sender>) {
        let id = host.key.report_id();
        let sender = match host.pool {
            Some(pool) => member_sender(self.pool_key(pool), id),
            None => Some(Sender::Host(host.key)),
        };
        (names::report(host.pool, id), sender)
    }

    pub(crate) fn pool_key(&self, pool: &HostName) -> Option<PublicKey> {
        self.settings.pools.get(pool).map(|record| record.key)
    }

    pub(crate) fn report(&self, keys: &ReadKeys, host: Reporter<'_>) -> Result<Received<Report>, StoreError> {
        let (name, sender) = self.locate_report(host);
        self.receive_report(keys, &name, sender)
    }

    fn receive_report(
        &self,
        keys: &ReadKeys,
        name: &str,
        sender: Option<Sender>,
    ) -> Result<Received<Report>, StoreError> {
        let mut received = self.receive(keys, name, ObjectKind::REPORT, sender.as_slice())?;
        if let Received::Valid(_, report) = &mut received {
            self.correct_time(name, report)?;
        }
        Ok(received)
    }

    /// Dates the report of an earlier agent by the clock of the store, if the clock of its host looks wrong.
    fn correct_time(&self, name: &str, report: &mut Report) -> Result<(), StoreError> {
        let now = crate::pull::now();
        let usual = now.saturating_sub(REPORT_INTERVAL + CLOCK_TOLERANCE)..=now + CLOCK_TOLERANCE;
        if report.generation == 0
            && !usual.contains(&report.time)
            && let Some(entry) = self
                .store
                .stat(name)?
                .filter(|entry| entry.time.abs_diff(report.time) > CLOCK_TOLERANCE)
        {
            report.clock_offset = entry.time.cast_signed().saturating_sub_unsigned(report.time);
            report.time = entry.time;
        }
        Ok(())
    }

    /// Returns a valid report with the digest of its object, unless that digest is `known`. Opening a report takes far
    /// more processor time than reading it.
    pub(crate) fn changed_report(
        &self,
        keys: &ReadKeys,
        host: Reporter<'_>,
        known: Option<Digest>,
    ) -> Result<Option<(Digest, Report)>, StoreError> {
        let (name, sender) = self.locate_report(host);
        let sealed = if_intact(self.read_from_host(&name, ObjectKind::REPORT))?;
        let mut changed = sealed.and_then(|sealed| {
            let digest = Some(Digest::of(&sealed)).filter(|digest| known != Some(*digest))?;
            let (_, report) = self
                .open_signed(keys, ObjectKind::REPORT, &sealed, sender.as_slice())
                .ok()?;
            Some((digest, report))
        });
        if let Some((_, report)) = &mut changed {
            self.correct_time(&name, report)?;
        }
        Ok(changed)
    }

    /// Reads many reports, in the order of `hosts`. `condense` can drop the plans, which would fill the memory.
    pub(crate) fn reports<T: Send>(
        &self,
        keys: &ReadKeys,
        hosts: &[Reporter<'_>],
        condense: impl Fn(Received<Report>) -> T + Sync,
    ) -> Result<Vec<T>, StoreError> {
        in_parallel(hosts, |host| self.report(keys, *host).map(&condense))
    }

    /// Returns a part of the report of each enrolled host and present member, or `None` without a valid report.
    pub(crate) fn all_reports<T: Send>(
        &self,
        keys: &ReadKeys,
        condense: impl Fn(&Report) -> T + Sync,
    ) -> Result<Vec<(HostName, Option<T>)>, SiteError> {
        let hosts = self.site.hosts()?;
        let reporters: Vec<_> = hosts
            .values()
            .map(|host| Reporter {
                key: host.key,
                pool: None,
            })
            .collect();
        let reports = self.reports(keys, &reporters, |received| match received {
            Received::Valid(_, report) => Some(condense(&report)),
            Received::Missing | Received::Invalid(_) => None,
        })?;
        let mut all: Vec<_> = hosts.into_keys().zip(reports).collect();
        for pool in self.settings.pools.keys() {
            let members = self.members(keys, pool, 100_000, &[], |report| {
                (condense(&report), report.machine_name)
            })?;
            for (key, (part, machine)) in members.present {
                all.push((member_name(pool, machine.as_ref(), key), Some(part)));
            }
        }
        Ok(all)
    }

    /// Returns up to `at_most` members. A flood of reports costs bounded work, and displaces none of `known`.
    pub(crate) fn members<T: Send>(
        &self,
        keys: &ReadKeys,
        pool: &HostName,
        at_most: usize,
        known: &[PublicKey],
        condense: impl Fn(Report) -> T + Sync,
    ) -> Result<Members<T>, StoreError> {
        self.members_with_key(keys, (pool, self.pool_key(pool)), at_most, known, condense)
    }

    /// Returns [`Self::members`] for a key of the pool that the checkout may lack.
    pub(crate) fn members_with_key<T: Send>(
        &self,
        keys: &ReadKeys,
        (pool, pool_key): (&HostName, Option<PublicKey>),
        at_most: usize,
        known: &[PublicKey],
        condense: impl Fn(Report) -> T + Sync,
    ) -> Result<Members<T>, StoreError> {
        // Members that have left keep their reports until `store clean`.
        let max_listed = at_most.saturating_mul(20).saturating_add(100_000);
        let max_unknown = at_most.saturating_mul(2).saturating_add(1000);
        let (prefix, oldest) = (names::reports(Some(pool)), crate::pull::now().saturating_sub(SILENCE));
        let (mut times, mut listed) = (BTreeMap::<Id, u64>::new(), 0);
        self.store.list(&prefix, |entry| {
            let id = entry.name.strip_prefix(&prefix).and_then(|id| id.parse::<Id>().ok());
            times.extend(id.map(|id| (id, entry.time)));
            listed += 1;
            if listed > max_listed {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            }
        })?;

        let mut known: BTreeSet<Id> = known.iter().map(PublicKey::report_id).collect_tree();
        known.retain(|id| times.remove(id).is_none_or(|time| time > oldest));
        times.retain(|_, time| *time > oldest);
        let is_overfull = listed > max_listed || times.len() > max_unknown;
        let ids: Vec<Id> = known.into_iter().chain(times.into_keys().take(max_unknown)).collect();
        let reports = in_parallel(&ids, |id| {
            let received = self.receive_report(keys, &names::report(Some(pool), *id), member_sender(pool_key, *id));
            received.map(|received| match received {
                Received::Valid(key, report) if !has_left(&report) => Some(Ok((key, condense(report)))),
                Received::Invalid(_) => Some(Err(*id)),
                _ => None,
            })
        })?;
        let mut members = Members {
            present: Vec::new(),
            invalid: Vec::new(),
            is_overfull,
        };
        for report in reports.into_iter().flatten() {
            match report {
                Ok(member) if members.present.len() < at_most => members.present.push(member),
                Ok(_) => members.is_overfull = true,
                Err(id) => members.invalid.push(id),
            }
        }
        Ok(members)
    }
}

fn member_sender(pool: Option<PublicKey>, report_id: Id) -> Option<Sender> {
    pool.map(|pool| Sender::Member { pool, report_id })
}

/// Returns whether a member has left. A farewell in a turn does not count, because the release may have caused it.
pub(crate) fn has_left(report: &Report) -> bool {
    let is_in_turn = report.progress == Progress::Running || report.roles.values().any(|role| role.is_open);
    report.is_farewell && !is_in_turn || crate::pull::now().saturating_sub(report.time) >= SILENCE
}
