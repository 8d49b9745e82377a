//! Implements a host's side of the work that only the leader of a role does.
//!
//! The work has a condition on the value "this host leads". In a rolling update, the host does not read that value,
//! but gets it from the scheduler.

use super::coordination::{TurnOutcome, TurnResult};
use super::event::{Event, Outcome};
use super::executor::{Run, check};
use crate::collect::CollectTree as _;
use crate::model::run::checks::run_health_check;
use crate::model::run::turns::{Candidacy, DenialReason, LeaderResult, LeaderTask, Moment};
use crate::model::run::updates::RoleUpdate;
use crate::model::{Catalog, Check, Effect, Entry, Error, SystemError, ValueReader};
use crate::system::PlanningSystem;
use crate::words::{HostName, ResourceId, SecretText};
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::time::Duration;

/// Time between two elections.
const ELECTION_PAUSE: Duration = Duration::from_secs(1);

/// The values that wait for the scheduler. Entries are identified by their index in the catalog.
#[derive(Default)]
pub(super) struct LeaderState<'c> {
    questions: BTreeMap<usize, Question<'c>>,
    /// The resources that this host applies as the leader.
    leading: Option<Vec<(usize, &'c Entry)>>,
    /// Entries that have finished without waiting for their dependencies.
    concluded: HashSet<usize>,
    /// Entries of a role that come after its update, and so are no part of it.
    later: HashSet<usize>,
}

struct Question<'c> {
    task: LeaderTask,
    reader: &'c Entry,
    /// The resources with a condition on the value.
    work: Vec<(usize, &'c Entry)>,
    is_ready: bool,
}

impl LeaderState<'_> {
    pub(super) const fn is_leading(&self) -> bool {
        self.leading.is_some()
    }

    pub(super) fn has_concluded(&self, index: usize) -> bool {
        self.concluded.contains(&index)
    }

    pub(super) fn follows_update(&self, index: usize) -> bool {
        self.later.contains(&index)
    }
}

/// Returns the entries that come after `first`, directly or indirectly.
fn find_dependents<'c>(catalog: &'c Catalog, first: &'c Entry) -> Vec<(usize, &'c Entry)> {
    let mut reached = HashSet::from([&first.id]);
    let follows = |(_, entry): &(usize, &'c Entry)| {
        entry.after.iter().any(|edge| reached.contains(&edge.on)) && reached.insert(&entry.id)
    };
    catalog.entries.iter().enumerate().filter(follows).collect()
}

/// Returns the resources that have a condition on a value.
fn find_guarded<'c>(catalog: &'c Catalog, reader: &Entry) -> Vec<(usize, &'c Entry)> {
    let uses_value =
        |entry: &&Entry| entry.id.is_observed_condition() && entry.after.iter().any(|it| it.on == reader.id);
    let conditions: HashSet<_> = catalog
        .entries
        .iter()
        .filter(uses_value)
        .map(|entry| &entry.id)
        .collect();
    let is_guarded = |(_, entry): &(usize, &Entry)| entry.after.iter().any(|edge| conditions.contains(&edge.on));
    catalog.entries.iter().enumerate().filter(is_guarded).collect()
}

/// Returns the moment at which one host applies an entry for all, or `None` if each host applies it.
pub(crate) fn leader_moment(catalog: &Catalog, entry: &Entry) -> Option<Moment> {
    let conditions = entry.after.iter().filter(|edge| edge.on.is_observed_condition());
    let values = conditions.flat_map(|edge| catalog.entry(&edge.on).into_iter().flat_map(|it| &it.after));
    let mut readers = values.filter_map(|edge| catalog.entry(&edge.on)?.as_kind::<ValueReader>());
    readers.find_map(|reader| Some(reader.leader_query()?.moment))
}

impl<'c> Run<'c, '_> {
    /// Finds the values that wait for the scheduler.
    pub(super) fn find_leader_work(&mut self, catalog: &'c Catalog) {
        let extras = self.exchange.extras();
        if extras.is_pulled || extras.is_supporting {
            return;
        }

        let updates = self.turns.updates;
        for (index, entry) in catalog.entries.iter().enumerate() {
            let Some(reader) = entry.as_kind::<ValueReader>().filter(|_| self.part.contains(&entry.id)) else {
                continue;
            };
            let (role, moment) = match reader.leader_query() {
                Some(query) if extras.skips_turns && query.moment == Moment::Membership => continue,
                Some(query) => (updates.iter().position(|it| it.role == query.role), query.moment),
                None => (
                    updates.iter().position(|it| self.may_detect_leader(entry, it)),
                    Moment::Observation,
                ),
            };
            let Some(role) = role else { continue };

            if moment == Moment::Observation {
                for (index, entry) in find_dependents(catalog, entry).into_iter().chain([(index, entry)]) {
                    self.turns.gate.exempt(&entry.id);
                    self.turns.leader.later.insert(index);
                }
            }
            let question = Question {
                task: LeaderTask { role, moment },
                reader: entry,
                work: find_guarded(catalog, entry),
                is_ready: moment.is_before_update(),
            };
            self.turns.leader.questions.insert(index, question);
        }
    }

    /// Returns whether a condition depends on a value from a service with a leader, and no update needs its result.
    /// Right after its own turn, each host could find that another one leads.
    fn may_detect_leader(&self, reader: &'c Entry, update: &RoleUpdate) -> bool {
        let catalog = self.values.catalog;
        let is_service_of = |update: &RoleUpdate, entry: &Entry| update.services.iter().any(|(id, _)| *id == entry.id);
        if update.rules.leader_check.is_none()
            || find_guarded(catalog, reader).is_empty()
            || !(catalog.transitive_dependencies(reader, |_| true).iter()).any(|entry| is_service_of(update, entry))
        {
            return false;
        }

        let is_needed = |entry: &Entry| {
            let is_watched = |other: &Entry| other.refresh_on.iter().any(|trigger| trigger.on == entry.id);
            let is_rolling = |other: &Entry| self.turns.updates.iter().any(|update| is_service_of(update, other));
            is_rolling(entry)
                || entry.is_reboot()
                || catalog
                    .entries
                    .iter()
                    .any(|other| is_watched(other) && is_rolling(other))
                || entry.id.is_observed_value() && self.exchange.extras().exports.contains(&entry.id.key)
        };
        !is_needed(reader)
            && !find_dependents(catalog, reader)
                .iter()
                .any(|(_, entry)| is_needed(entry))
    }

    /// Returns whether an entry that has become ready must not be processed now.
    pub(super) fn hold_for_leader(&mut self, index: usize) -> bool {
        let leader = &mut self.turns.leader;
        if let Some(question) = leader.questions.get_mut(&index) {
            question.is_ready = true;
            return true;
        }
        leader.has_concluded(index)
    }

    pub(super) fn open_leader_tasks(&self) -> Vec<(LeaderTask, BTreeSet<ResourceId>)> {
        let mut tasks = BTreeMap::<_, BTreeSet<_>>::new();
        for (index, question) in &self.turns.leader.questions {
            if question.is_ready && !self.schedule.is_finished(*index) {
                let ids = question.work.iter().map(|(_, entry)| entry.id.clone());
                tasks.entry(question.task).or_default().extend(ids);
            }
        }
        tasks.into_iter().collect()
    }

    fn take_questions(&mut self, task: LeaderTask) -> Vec<(usize, Question<'c>)> {
        let all = std::mem::take(&mut self.turns.leader.questions).into_iter();
        let (own, others): (Vec<_>, Vec<_>) = all.partition(|(_, question)| question.task == task && question.is_ready);
        self.turns.leader.questions = others.into_iter().collect_tree();
        own
    }

    pub(super) fn answer_election(&mut self, task: LeaderTask, is_retry: bool) {
        if is_retry {
            self.set_phase(&format!("waiting for a leader of {}", self.turns.role_name(task.role)));
            self.sleep(ELECTION_PAUSE);
        }

        let rules = &self.turns.updates[task.role].rules;
        let result = (rules.checks_for(task.moment).iter()).try_for_each(|check| run_health_check(self.system, check));
        self.turns.status.leader.candidacy = match result {
            Ok(()) => Candidacy::Yes,
            Err(Error::System(SystemError::Unknowable { .. })) => Candidacy::Unknown,
            Err(_) => Candidacy::No,
        };
    }

    /// Starts the work, unless the leader has moved since the election. `missing` is a host that the run leaves out.
    pub(super) fn lead(&mut self, task: LeaderTask, missing: Option<&HostName>) {
        self.answer_election(task, false);
        if self.turns.status.leader.candidacy == Candidacy::No {
            return;
        }

        let mut work = Vec::new();
        for (index, question) in self.take_questions(task) {
            // The missing host would trigger the work again. As a new member, it would not start.
            let needs_all = |entry: &Entry| task.moment == Moment::Membership || !entry.refresh_on.is_empty();
            let refusal = missing.and_then(|host| Some((host, self.find_undone(&question, needs_all)?)));
            let leads = match refusal {
                Some((host, id)) => Err(format!("{id} needs a run that also reaches and selects {host}")),
                None => Ok(true),
            };

            if task.moment.is_before_update() {
                self.detach_from_update(&question);
            }
            self.conclude_question(index, question.reader, leads);
            work.extend(question.work);
        }
        self.turns.leader.leading = Some(work);
    }

    /// Fails a change of members that no scheduler has given to this host, because all members would make it. Returns
    /// whether it did so.
    pub(super) fn reject_unscheduled_members(&mut self, index: usize, entry: &'c Entry) -> bool {
        let is_rejected =
            !self.turns.leader.is_leading() && leader_moment(self.values.catalog, entry) == Some(Moment::Membership);
        if is_rejected {
            let reason = match self.exchange.extras().is_pulled {
                true => "members change only in a rolling update; make this change with `apply`",
                false => "members change only in a rolling update; run `apply` without `--no-rolling`",
            };
            self.finish_resource(index, entry, Outcome::Failed(reason.to_owned()), Duration::ZERO);
        }
        is_rejected
    }

    /// Reports a list of members that a host omits because the host is unhealthy.
    pub(super) fn note_skipped_members(&mut self, entry: &Entry) {
        if !entry.is_anchor() && leader_moment(self.values.catalog, entry) == Some(Moment::Membership) {
            self.note_skipped_work(&format!("{} is not checked, because the host is unhealthy", entry.id));
        }
    }

    /// Reports work that a run without turns omits. Such a run repairs hosts, so it does not fail for that.
    fn note_skipped_work(&mut self, work: &str) {
        if self.exchange.extras().skips_turns || !self.turns.is_active {
            self.emit(Event::Noted(format!(
                "{work}; run `apply` again without `--no-rolling`"
            )));
        }
    }

    /// Lets work go ahead of the role's pending restarts and upgrades. It still waits for a file that it depends on.
    fn detach_from_update(&mut self, question: &Question<'c>) {
        let catalog = self.values.catalog;
        let own = find_dependents(catalog, question.reader).into_iter();
        let own: HashSet<usize> = own.map(|(index, _)| index).collect();
        let is_ignored = |index: usize| {
            let writes = || catalog.entries[index].resource.behavior().effects().writes;
            !own.contains(&index)
                && !writes()
                    .iter()
                    .any(|it| matches!(it, Effect::Path(_) | Effect::FilePart(..)))
        };

        for (index, _) in &question.work {
            self.schedule.release(*index, is_ignored);
        }
    }

    /// Records the result of the work, once the host has nothing else to do. Returns whether it had some.
    pub(super) fn finish_leading(&mut self) -> bool {
        let Some(work) = self.turns.leader.leading.take() else {
            return false;
        };
        for &(index, entry) in &work {
            if !self.schedule.is_finished(index) {
                // By the time that it could run, another host may lead.
                let reason = "this work needs a file, a program or a value that comes only later in the run; declare that in the \
                              same block, or move the work after the update";
                self.turns.gate.deferred.remove(&index);
                self.conclude(index, entry, Outcome::Failed(reason.to_owned()));
            }
        }

        let failure = work.iter().find_map(|(_, entry)| self.failed.get(&entry.id));
        self.turns.status.leader.failure = failure.map(|id| (*id).clone());
        true
    }

    /// Takes over the result of the leader.
    pub(super) fn follow(&mut self, task: LeaderTask, result: &LeaderResult) {
        for (index, question) in self.take_questions(task) {
            let reader = question.reader;
            match result {
                _ if task.moment == Moment::Observation => self.schedule.requeue(index),
                LeaderResult::Done => self.conclude_question(index, reader, Ok(false)),
                LeaderResult::Failed(reason) => self.conclude_question(index, reader, Err(reason.clone())),
                LeaderResult::Unselected(leader) => {
                    let Some(id) = self.find_undone(&question, |_| true) else {
                        self.note_skipped_work(&format!("the work on the leader {leader} may be left"));
                        self.conclude_question(index, reader, Ok(false));
                        continue;
                    };
                    let reason = format!("{id} must change on the leader {leader}; add that host to `--limit`");
                    if task.moment.is_before_update() {
                        self.abandon_role(task.role, TurnOutcome::Failed(reason.clone()));
                    }
                    self.conclude_question(index, reader, Err(reason));
                }
                LeaderResult::Postponed(reason) => self.postpone_question(index, &question, reason),
            }
        }
    }

    /// Returns work that is still to do, as far as a host that follows can tell.
    fn find_undone(&self, question: &Question<'c>, counts: impl Fn(&Entry) -> bool) -> Option<&'c ResourceId> {
        let is_undone = |entry: &&Entry| {
            let checked = || check(entry, &PlanningSystem(self.system), &self.context(entry), false).result;
            // A run without turns repairs hosts that may be unable to tell.
            let is_done = || checked().map_or(self.exchange.extras().skips_turns, |it| matches!(it, Check::NoChange));
            let triggers = || entry.refresh_on.iter().map(|trigger| &trigger.on);
            self.store.ledger().owed.contains_key(&entry.id)
                || triggers().any(|id| self.turns.gate.deferred.values().any(|other| other.id == *id))
                || !entry.is_anchor() && entry.resource.behavior().step().is_none() && !is_done()
        };
        let mut work = question.work.iter().map(|(_, entry)| *entry);
        work.find(|entry| counts(entry) && is_undone(entry))
            .map(|entry| &entry.id)
    }

    /// Leaves the work that still waits to a later run. Returns whether there was any.
    pub(super) fn postpone_leader_work(&mut self) -> bool {
        let questions = std::mem::take(&mut self.turns.leader.questions);
        let reason = DenialReason::Stopped("the run ended before the work on the leader".to_owned());
        for (index, question) in &questions {
            match question.task.moment {
                _ if self.schedule.is_finished(*index) => {}
                Moment::Observation if question.is_ready => self.schedule.requeue(*index),
                Moment::Observation => {}
                _ => self.postpone_question(*index, question, &reason),
            }
        }
        !questions.is_empty()
    }

    fn postpone_question(&mut self, index: usize, question: &Question<'c>, reason: &DenialReason) {
        let outcome = match reason {
            DenialReason::Paused => TurnOutcome::Paused,
            DenialReason::Stopped(reason) | DenialReason::NotDrained(reason) => TurnOutcome::Stopped(reason.clone()),
        };
        let role = self.turns.role_name(question.task.role);
        if !self.turns.is_abandoned(question.task.role) {
            self.emit(Event::TurnFinished(TurnResult::new(role, outcome.clone())));
        }

        self.turns.postponed.insert(&question.reader.id, outcome.clone());
        self.conclude(index, question.reader, Outcome::NotReached);
        for &(index, entry) in &question.work {
            self.turns.postponed.insert(&entry.id, outcome.clone());
            self.conclude(index, entry, Outcome::NotReached);
        }
    }

    fn conclude_question(&mut self, index: usize, reader: &'c Entry, leads: Result<bool, String>) {
        let outcome = match leads {
            Ok(leads) => self.verify_and_record_value(reader, Ok(SecretText::new(leads.to_string().into()))),
            Err(reason) => Outcome::Failed(reason),
        };
        self.conclude(index, reader, outcome);
    }

    /// Finishes an entry whose dependencies may be unfinished.
    fn conclude(&mut self, index: usize, entry: &'c Entry, outcome: Outcome) {
        self.turns.leader.concluded.insert(index);
        self.finish_resource(index, entry, outcome, Duration::ZERO);
    }
}
