//! Reads the history in a store, newest day first, and finds the runs that it has lost.

use super::Reader;
use super::reports::{ReadKeys, Received, Reporter};
use super::scope::{Scope, member_name};
use crate::pull::format::{DAY, FormatError, Id, ObjectKind, PublicKey, Sender, StoredRun, names};
use crate::pull::site::SiteError;
use crate::pull::store::{StoreError, if_intact, in_parallel};
use crate::state::history::{RunFilter, RunRecord};
use crate::words::{HostName, join_list};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::ControlFlow;

/// Age below which `store clean` deletes no run.
pub(crate) const HISTORY_RETENTION: u64 = 90 * DAY;
/// Number of days that are listed one by one. One further listing finds all other days.
const SINGLE_DAYS: usize = 32;
const MAX_NAMES: usize = 16_000_000;
/// Number of records that are in memory at once.
const BATCH: usize = 512;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct RunName {
    day: u64,
    id: Id,
    number: u64,
    tag: Option<Id>,
}

impl RunName {
    fn parse(name: &str) -> Option<Self> {
        let (day, rest) = name.strip_prefix(names::RUNS)?.split_once('/')?;
        let (id, number) = rest.split_once('-')?;
        let (number, tag) = number
            .split_once('-')
            .map_or((number, None), |(number, tag)| (number, tag.parse().ok()));
        let run = Self {
            tag,
            day: day.parse::<u32>().ok()?.into(),
            id: id.parse().ok()?,
            number: number.parse().ok()?,
        };
        (run.object() == name).then_some(run)
    }

    fn object(self) -> String {
        names::run(self.day * DAY, self.id, self.number, self.tag)
    }
}

/// The owner of a report ID.
#[derive(Clone, Copy)]
enum Owner<'s> {
    Host(&'s HostName, PublicKey),
    Pool(&'s HostName),
    Unselected,
}

/// The numbers of the runs of one host.
struct Sequence<'s> {
    host: HostName,
    reporter: Reporter<'s>,
    /// Lowest and highest number that must exist. Only signed numbers count.
    first: u64,
    last: u64,
    found: BTreeSet<u64>,
}

impl<'s> Sequence<'s> {
    fn new(host: HostName, reporter: Reporter<'s>) -> Self {
        Self {
            host,
            reporter,
            first: u64::MAX,
            last: 0,
            found: BTreeSet::new(),
        }
    }

    fn lacks(&self, number: u64) -> bool {
        (self.first..=self.last).contains(&number) && !self.found.contains(&number)
    }

    /// Returns the missing numbers as texts such as `3` and `5-9`.
    fn gaps(&self) -> Vec<String> {
        let (mut next, mut gaps) = (self.first, Vec::new());
        let found = self
            .found
            .range(self.first..)
            .copied()
            .take_while(|number| *number <= self.last);
        for number in found.chain([self.last.saturating_add(1)]) {
            match number.saturating_sub(next) {
                0 => {}
                1 => gaps.push(next.to_string()),
                _ => gaps.push(format!("{next}-{}", number - 1)),
            }
            next = number.saturating_add(1);
        }
        gaps
    }
}

/// Receives a run, and returns whether it needs no runs of earlier days.
type RunVisitor<'v> = &'v mut dyn FnMut(&HostName, RunRecord) -> bool;

/// Passes the matching runs to `visit`. Returns a message for each host with invalid or lost runs.
pub(crate) fn read_runs(
    reader: &Reader,
    keys: &ReadKeys,
    scope: &Scope,
    filter: &RunFilter,
    visit: RunVisitor<'_>,
) -> Result<Vec<(HostName, String)>, SiteError> {
    let mut search = Search {
        reader,
        keys,
        scope,
        filter,
        owners: find_owners(reader, scope)?,
        sequences: HashMap::new(),
        invalid: BTreeMap::new(),
        strangers: 0,
    };
    let has_ended_early = search.read_days(visit)?;
    let mut problems = search.find_losses(has_ended_early)?;
    problems.extend(search.invalid);
    if search.strangers > 0 && scope.is_whole {
        reader.store.warn(&format!(
            "runs of removed or unknown hosts cannot be verified, and are not listed: {}",
            search.strangers
        ));
    }
    Ok(problems)
}

fn find_owners<'s>(reader: &Reader, scope: &'s Scope) -> Result<HashMap<Id, Owner<'s>>, SiteError> {
    let mut owners = HashMap::new();
    if !scope.pools.is_empty() {
        for pool in reader.settings.pools.keys() {
            let (prefix, selected) = (
                names::reports(Some(pool)),
                scope.pools.iter().find(|(name, _)| name == pool),
            );
            reader.store.list(&prefix, |entry| {
                if let Some(id) = entry.name.strip_prefix(&prefix).and_then(|id| id.parse::<Id>().ok()) {
                    let owner = owners.entry(id).or_insert(Owner::Unselected);
                    *owner = selected.map_or(*owner, |(name, _)| Owner::Pool(name));
                }
                // The list only saves requests, so it may be incomplete.
                stop_if(owners.len() > MAX_NAMES / 16)
            })?;
        }
        owners.extend(
            reader
                .site
                .hosts()?
                .values()
                .map(|host| (host.key.report_id(), Owner::Unselected)),
        );
    }
    owners.extend(
        scope
            .hosts
            .iter()
            .map(|(name, key)| (key.report_id(), Owner::Host(name, *key))),
    );
    Ok(owners)
}

/// Returns tomorrow, because the clock of another machine may be ahead.
fn last_listed_day() -> u64 {
    crate::pull::now() / DAY + 1
}

fn stop_if(is_done: bool) -> ControlFlow<()> {
    if is_done {
        ControlFlow::Break(())
    } else {
        ControlFlow::Continue(())
    }
}

struct Search<'s> {
    reader: &'s Reader,
    keys: &'s ReadKeys,
    scope: &'s Scope,
    filter: &'s RunFilter,
    owners: HashMap<Id, Owner<'s>>,
    sequences: HashMap<Id, Sequence<'s>>,
    /// The first error of each host or pool.
    invalid: BTreeMap<HostName, String>,
    strangers: usize,
}

impl<'s> Search<'s> {
    /// Returns whether `visit` has ended the search.
    fn read_days(&mut self, visit: RunVisitor<'_>) -> Result<bool, SiteError> {
        let [first, last] =
            [self.filter.since.unwrap_or(0), self.filter.until.unwrap_or(u64::MAX)].map(|time| time / 1000 / DAY);
        let mut days = first..=last.min(last_listed_day());
        for day in days.by_ref().rev().take(SINGLE_DAYS) {
            let runs = self.list(&names::runs_of_day(day * DAY), |run| run.day == day)?;
            if self.read_day(&runs, visit)? {
                return Ok(true);
            }
        }
        if !days.is_empty() {
            let runs = self.list(names::RUNS, |run| days.contains(&run.day))?;
            for day in runs.chunk_by(|a, b| a.day == b.day).rev() {
                if self.read_day(day, visit)? {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    /// Returns the sorted names of the wanted runs that may belong to selected hosts.
    fn list(&self, prefix: &str, is_wanted: impl Fn(&RunName) -> bool) -> Result<Vec<RunName>, SiteError> {
        let is_selected = |run: &RunName| match self.owners.get(&run.id) {
            Some(owner) => !matches!(owner, Owner::Unselected),
            None => self.scope.is_whole || !self.scope.pools.is_empty(),
        };
        let mut runs = Vec::new();
        self.reader.store.list(prefix, |entry| {
            runs.extend(RunName::parse(&entry.name).filter(|run| is_wanted(run) && is_selected(run)));
            stop_if(runs.len() > MAX_NAMES)
        })?;
        if runs.len() > MAX_NAMES {
            return Err(SiteError::failed(
                format!("cannot list more than {MAX_NAMES} runs"),
                "select fewer hosts, use `--since`, or run `store clean`",
            ));
        }
        runs.sort_unstable();
        runs.dedup();
        Ok(runs)
    }

    fn read_day(&mut self, runs: &[RunName], visit: RunVisitor<'_>) -> Result<bool, StoreError> {
        let mut is_done = false;
        for batch in runs.chunks(BATCH) {
            let results = in_parallel(batch, |name| match self.read_run(*name) {
                Ok(run) => Ok(Ok(run)),
                Err(StoreError::Invalid(error)) => Ok(Err(error)),
                Err(StoreError::Missing(_)) => Ok(Err(ObjectKind::RUN.error("it is listed, but missing"))),
                Err(error) => Err(error),
            })?;
            for (name, result) in batch.iter().zip(results) {
                match result {
                    Ok((owner, reporter, run)) => is_done |= self.add_run(owner, reporter, run, visit),
                    Err(error) => self.add_error(*name, &error),
                }
            }
        }
        Ok(is_done)
    }

    /// Returns a verified run with the name of its host or pool.
    fn read_run(&self, name: RunName) -> Result<(&'s HostName, Reporter<'s>, StoredRun), StoreError> {
        let (kind, senders) = (ObjectKind::RUN, self.senders(name.id));
        let mut error = kind.error("its sender is unknown");
        if senders.is_empty() {
            return Err(error.into());
        }
        let opened = self
            .keys
            .open(kind, &self.reader.read_from_host(&name.object(), kind)?)?;
        for (owner, sender) in senders {
            match sender.verify::<StoredRun>(kind, &opened, &self.reader.site.cluster) {
                Ok((key, run))
                    if names::run(
                        run.record.origin.time / 1000,
                        name.id,
                        run.number,
                        name.tag.map(|_| run.tag()),
                    ) == name.object() =>
                {
                    let pool = matches!(sender, Sender::Member { .. }).then_some(owner);
                    return Ok((owner, Reporter { key, pool }, run));
                }
                Ok(_) => return Err(kind.error("it belongs to another day or number").into()),
                Err(other) => error = other,
            }
        }
        Err(error.into())
    }

    /// Returns the possible senders. The name of a run does not tell its pool, and a member that has left has no report.
    fn senders(&self, report_id: Id) -> Vec<(&'s HostName, Sender)> {
        if let Some(Owner::Host(name, key)) = self.owners.get(&report_id).copied() {
            return vec![(name, Sender::Host(key))];
        }
        let mut senders = Vec::new();
        for (name, _) in &self.scope.pools {
            if let Some(record) = self.reader.settings.pools.get(name) {
                let keys = std::iter::once(&record.key).chain(&record.earlier_keys);
                senders.extend(keys.map(|pool| (name, Sender::Member { pool: *pool, report_id })));
            }
        }
        senders
    }

    fn add_run(&mut self, owner: &HostName, reporter: Reporter<'s>, mut run: StoredRun, visit: RunVisitor<'_>) -> bool {
        let host = reporter.pool.map_or_else(
            || owner.clone(),
            |pool| member_name(pool, run.machine_name.as_ref(), reporter.key),
        );
        if !self.scope.includes_member(&host) {
            return false;
        }
        // A member records its runs under the name of its pool.
        if run.record.host == *owner {
            run.record.host.clone_from(&host);
        }
        let sequence = self
            .sequences
            .entry(reporter.key.report_id())
            .or_insert_with(|| Sequence::new(host.clone(), reporter));
        (sequence.first, sequence.last) = (sequence.first.min(run.number), sequence.last.max(run.number));
        sequence.found.insert(run.number);
        self.filter
            .select([run.record])
            .pop()
            .is_some_and(|record| visit(&host, record))
    }

    fn add_error(&mut self, name: RunName, error: &FormatError) {
        match self.owners.get(&name.id).copied() {
            Some(Owner::Host(owner, _) | Owner::Pool(owner)) => {
                self.invalid
                    .entry(owner.clone())
                    .or_insert_with(|| format!("run number {}: {error}", name.number));
            }
            _ => self.strangers += 1,
        }
    }

    /// Returns whether the period reaches back to the creation of the store, and no run can have been cleaned.
    fn covers_first_runs(&self) -> Result<bool, StoreError> {
        let start = crate::pull::now()
            .saturating_sub(HISTORY_RETENTION)
            .max(self.filter.since.unwrap_or(0) / 1000);
        Ok(self
            .reader
            .store
            .stat(&names::key_list(1))?
            .is_some_and(|entry| entry.time > start))
    }

    fn find_losses(&mut self, has_ended_early: bool) -> Result<Vec<(HostName, String)>, SiteError> {
        let mut sequences = std::mem::take(&mut self.sequences);
        if !has_ended_early && self.covers_first_runs()? {
            for (host, key) in &self.scope.hosts {
                sequences
                    .entry(key.report_id())
                    .or_insert_with(|| Sequence::new(host.clone(), Reporter { key: *key, pool: None }));
            }
            sequences.values_mut().for_each(|sequence| sequence.first = 1);
        }
        // Only its report reveals that the newest runs of a host are missing.
        if self.filter.until.is_none() {
            let all: Vec<_> = sequences.values_mut().collect();
            let reporters: Vec<_> = all.iter().map(|sequence| sequence.reporter).collect();
            let counts = self.reader.reports(self.keys, &reporters, |received| match received {
                Received::Valid(_, report) => report.runs,
                _ => 0,
            })?;
            all.into_iter()
                .zip(counts)
                .for_each(|(sequence, count)| sequence.last = sequence.last.max(count));
        }
        sequences.retain(|_, sequence| !sequence.gaps().is_empty());
        // A run may have arrived meanwhile, or lie in a day that was not read: a release keeps the day of `publish`.
        if !sequences.is_empty() {
            let runs = self.list(names::RUNS, |run| {
                sequences
                    .get(&run.id)
                    .is_some_and(|sequence| sequence.lacks(run.number))
            })?;
            let verified = in_parallel(&runs, |run| {
                if_intact(self.read_run(*run)).map(|found| found.map(|_| *run))
            })?;
            let (last_day, mut early) = (last_listed_day(), BTreeSet::new());
            for run in verified.into_iter().flatten() {
                if let Some(sequence) = sequences.get_mut(&run.id) {
                    sequence.found.insert(run.number);
                    early.extend((run.day > last_day).then(|| sequence.host.clone()));
                }
            }
            if !early.is_empty() {
                self.reader.store.warn(&format!(
                    "runs with a date after tomorrow are not listed; check the clock here and on {}",
                    join_list(early)
                ));
            }
        }
        let losses = sequences.into_values().filter_map(|sequence| {
            let gaps = sequence.gaps();
            (!gaps.is_empty()).then(|| {
                (
                    sequence.host,
                    format!("lost runs: the store lacks number {}", join_list(gaps)),
                )
            })
        });
        Ok(losses.collect())
    }
}
