//! The one check for decisions of people that a command would undo.

use super::launch::Launch;
use super::manifest::{Manifest, Record, Tables};
use super::records::compare;
use super::release::Past;
use super::standing::{Phase, TakenBack};
use super::states::State;
use super::{Frontend, Publisher, Refusal, abridge_names};
use crate::collect::CollectTree as _;
use crate::pull::format::Mark;
use crate::state::history::RunOrigin;
use crate::words::{HostName, visible};
use std::collections::{BTreeMap, BTreeSet};

const MAX_DETAILS: usize = 20;
const MAX_REPLACED_SECRETS: usize = 10_000;

/// A value of `--undo`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Decision {
    Halt,
    Stage,
    Commit,
    Rollback,
    Access,
    Secret,
}

impl Decision {
    pub(crate) const ALL: [Self; 6] = [
        Self::Halt,
        Self::Stage,
        Self::Commit,
        Self::Rollback,
        Self::Access,
        Self::Secret,
    ];

    /// Returns the name, and the way to keep the decision.
    pub(crate) const fn describe(self) -> (&'static str, &'static str) {
        match self {
            Self::Halt => ("halt", "`rollback` goes back instead"),
            Self::Stage => (
                "stage",
                "select hosts with `--to`, or finish the earlier release with `promote` first",
            ),
            Self::Commit => ("commit", "publish from a checkout that contains all of that release"),
            Self::Rollback => ("rollback", "make sure that the commit corrects the fault"),
            Self::Access => ("access", "publish a commit that restores no ended access"),
            Self::Secret => ("secret", "publish a commit with the current values of the secrets"),
        }
    }
}

/// The hosts and pools for each decision and its description.
#[derive(Default)]
pub(super) struct Undone(BTreeMap<(Decision, String), Vec<HostName>>);

impl Undone {
    pub(super) fn add(&mut self, decision: Decision, text: String, host: Option<&HostName>) {
        self.0.entry((decision, text)).or_default().extend(host.cloned());
    }
}

impl Tables {
    /// Returns the release that has replaced each earlier value of a secret.
    fn find_replacing_releases(&self) -> BTreeMap<(Mark, Mark), u64> {
        self.replaced_secrets
            .iter()
            .map(|(number, secret)| (*secret, *number))
            .collect_tree()
    }

    /// Returns whether a resource lets someone log in, or gives rights.
    pub(super) fn is_access(&self, id: Mark) -> bool {
        let (kind, key) = self
            .names
            .get(&id)
            .and_then(|name| name.split_once('['))
            .unwrap_or_default();
        ["user", "group-member", "authorized-keys", "privileges"]
            .iter()
            .any(|ending| kind.ends_with(ending))
            || ["/etc/sudoers", "authorized_keys", "htpasswd"]
                .iter()
                .any(|part| key.contains(part))
    }
}

/// Returns the sources of the secrets whose values in `new` differ from those in `old`.
pub(super) fn changed_secrets(old: &Record, new: &Record) -> BTreeSet<Mark> {
    let changed = new.secrets.iter().filter(|secret| !old.secrets.contains(secret));
    changed.map(|(source, _)| *source).collect_tree()
}

/// Returns the parts that the release of `old` has changed, and that `new` has as they were before.
fn find_returning_parts(old: &Record, new: &Record) -> BTreeMap<Mark, char> {
    let Some(previous) = old
        .standing
        .previous()
        .filter(|_| old.standing.phase == Phase::Complete)
    else {
        return BTreeMap::new();
    };

    let others = compare(Some(&previous.fingerprint(old)), &new.fingerprint);
    let mut parts = compare(Some(&old.fingerprint), &new.fingerprint);
    parts.retain(|id, _| !others.contains_key(id));
    parts
}

/// The reason why a new bundle may be older than the one that its host has.
#[derive(Clone, Copy)]
enum Setback<'r> {
    Rollback,
    OlderCommit,
    /// Git has no answer, for this reason.
    UnknownCommit(&'r str),
    UncommittedChanges,
}

impl Setback<'_> {
    /// Describes the commit or the uncommitted changes that the host would lose.
    fn describe_lost_commit(self, manifest: &Manifest, last: &Manifest, old: &Record, new: &Record) -> Option<String> {
        let current = last.describe(old.standing.release);
        match self {
            Self::Rollback => None,
            Self::OlderCommit => Some(format!("the definition lacks {current}")),
            Self::UnknownCommit(reason) => Some(format!("the definition may lack {current}: {reason}")),
            Self::UncommittedChanges => {
                let returning = Some(find_returning_parts(old, new)).filter(|parts| !parts.is_empty())?;
                let source = last.describe(old.standing.changed);
                let names = manifest.tables.list(returning.into_keys());
                Some(format!(
                    "the definition may lack uncommitted changes of {source}: {names}"
                ))
            }
        }
    }

    /// Describes the access that returns, and the access of unknown age.
    fn describe_access(self, manifest: &Manifest, last: &Manifest, old: &Record, new: &Record) -> Vec<String> {
        let mut changed = compare(Some(&old.fingerprint), &new.fingerprint);
        let returning = match self {
            Self::Rollback | Self::OlderCommit => changed.clone(),
            Self::UnknownCommit(_) | Self::UncommittedChanges => find_returning_parts(old, new),
        };

        // The store has the state before one release. Without Git's answer, an older state may return too.
        let previous = old.standing.previous().map(|previous| previous.release);
        let lacks_base = matches!(self, Self::UnknownCommit(_))
            || previous.is_some_and(|it| last.find_uncommitted_author(it).is_some());
        changed.retain(|id, _| lacks_base && !returning.contains_key(id));

        let mut texts = Vec::new();
        for (mut parts, verb) in [(returning, "returns"), (changed, "may return")] {
            parts.retain(|id, sign| *sign != '-' && manifest.tables.is_access(*id));
            if !parts.is_empty() {
                let source = last.describe(old.standing.changed);
                let names = manifest.tables.list(parts.into_keys());
                texts.push(format!("access {verb} from before {source}: {names}"));
            }
        }
        texts
    }
}

impl Manifest {
    /// Returns the old and the new record of each host and pool that a launch adds to the stages of its release.
    fn list_added<'m>(
        &'m self,
        last: &'m Self,
        is_same_release: bool,
    ) -> impl Iterator<Item = (&'m HostName, &'m Record, &'m Record)> {
        // A host that has waited only for approvals has had the check.
        let is_added =
            move |name| self.state(name).is_selected() && !(is_same_release && last.state(name).is_selected());
        let added = self.records.iter().filter(move |(name, _)| is_added(*name));
        added.filter_map(|(name, new)| Some((name, last.predecessor(name, new)?, new)))
    }

    /// Returns the person who has published a release with uncommitted changes.
    fn find_uncommitted_author(&self, number: u64) -> Option<&String> {
        let origin = self.origins.get(&number)?;
        origin.commit.as_ref()?.is_dirty.then_some(&origin.person)
    }
}

impl<F: Frontend> Publisher<'_, F> {
    /// Asks Git which commits of earlier releases the launch contains. Returns the reason for each missing answer.
    pub(super) fn compare_commits(&self, past: &Past, launch: &mut Launch) -> BTreeMap<u64, String> {
        let standings = past.last.records.values().map(|record| &record.standing);
        let numbers = standings.flat_map(|it| {
            let undone = it.taken_back.iter().map(|undone| undone.release);
            it.postponed.values().copied().chain(undone).chain([it.release])
        });
        let numbers: BTreeSet<u64> = numbers
            .chain([past.number()])
            .filter(|_| !launch.course.is_rollback)
            .collect_tree();

        let (known, mut unknown) = (&mut launch.manifest.outline.contains_commit_of, BTreeMap::new());
        for number in numbers {
            let old = past.last.origins.get(&number).and_then(|origin| origin.commit.as_ref());
            let Some(old) = old.filter(|_| !known.contains_key(&number)) else {
                continue;
            };
            let answer = match &launch.origin.commit {
                Some(new) if new.id == old.id => Ok(true),
                Some(new) => self.frontend.contains_commit(new, old),
                None => Err("the definition has no commit".to_owned()),
            };
            match answer {
                Ok(is_contained) => known.extend([(number, is_contained)]),
                Err(reason) => unknown.extend([(number, reason)]),
            }
        }
        unknown
    }

    /// Refuses to undo a decision that `--undo` does not name. `unknown` is the result of [`Self::compare_commits`].
    /// Returns the entry of the history, if decisions end.
    pub(super) fn check_decisions(
        &mut self,
        past: &Past,
        launch: &mut Launch,
        unknown: &BTreeMap<u64, String>,
    ) -> Result<Option<RunOrigin>, Refusal> {
        self.find_halt_and_stage(past, launch);
        launch.find_lost_hosts(past);
        launch.find_returning_content(past, unknown);
        launch.find_returning_secrets(&past.last);
        if !launch.course.is_rollback {
            launch.find_relapses(&past.last);
            launch.forget_answered_rollbacks(&past.last);
        }

        let (mut details, mut refused, mut ended) = (Vec::new(), BTreeSet::new(), Vec::new());
        for ((decision, text), hosts) in std::mem::take(&mut launch.undone.0) {
            let separator = if hosts.is_empty() { "" } else { ": " };
            let text = visible(&format!("{}{separator}{text}", abridge_names(&hosts)));
            let is_implied = decision == Decision::Halt && launch.origin.command == "rollback";
            if is_implied || self.request.undoes.contains(&decision) {
                ended.push(text.clone());
                self.warn(text);
            } else if self.request.is_plan {
                self.warn(format!("{text}; that needs `--undo {}`", decision.describe().0));
            } else if refused.insert(decision) || details.len() < MAX_DETAILS {
                details.push(text);
            }
        }
        if refused.is_empty() {
            return Ok((!ended.is_empty()).then(|| launch.origin.to_decision(&ended.join("\n"))));
        }

        let (names, mut ways): (Vec<_>, Vec<_>) = refused.into_iter().map(Decision::describe).unzip();
        ways.dedup();
        Err(Refusal {
            message: format!("`{}` would undo an earlier decision", launch.origin.command),
            details,
            hint: format!(
                "{}; to go on as it is, add `--undo {}`",
                ways.join("; "),
                names.join(",")
            ),
        })
    }

    fn find_halt_and_stage(&self, past: &Past, launch: &mut Launch) {
        let Some(release) = past.release() else { return };
        // A scheduled `promote` must not repeat a failed rollout, whereas `publish` brings its correction.
        let failure = release.halted.as_ref().filter(|_| launch.origin.command == "promote");
        let by_person = release.halt_by_person(!self.request.overrides).map(str::to_owned);
        if let Some(reason) = by_person.or_else(|| Some(format!("halted: {}", failure?))) {
            let text = format!("the halt of release {} ends; it was {reason}", past.number());
            launch.undone.add(Decision::Halt, text, None);
        }

        if self.request.stage.is_none()
            && !launch.is_promotion
            && !launch.course.is_rollback
            && !release.course.is_rollback
        {
            let waiting = past.last.describe(past.number());
            let text = format!("{waiting} still waits for `promote`, which a release to all hosts would skip");
            for (name, _) in past
                .last
                .waiting()
                .filter(|(_, it)| matches!(it, State::Staged | State::Ahead))
            {
                launch.undone.add(Decision::Stage, text.clone(), Some(name));
            }
        }
    }
}

impl Launch {
    /// Finds the hosts and pools that a newer commit has added, and that the release would drop.
    fn find_lost_hosts(&mut self, past: &Past) {
        let removed = past.removed_rows();
        for (name, old) in &past.last.records {
            let is_lost = !self.manifest.records.contains_key(name) && !removed.contains(&old.id);
            if is_lost && self.manifest.outline.lacks_commit_of(old.standing.release) {
                let source = past.last.describe(old.standing.release);
                let text = format!("the definition lacks {source}, and would leave these without a release");
                self.undone.add(Decision::Commit, text, Some(name));
            }
        }
    }

    fn find_setback<'r>(
        &self,
        last: &Manifest,
        old: &Record,
        unknown: &'r BTreeMap<u64, String>,
    ) -> Option<Setback<'r>> {
        let number = old.standing.release;
        let is_committed = self.origin.commit.as_ref().is_some_and(|commit| !commit.is_dirty);
        let is_foreign = |author: &String| is_committed || *author != self.origin.person;
        // A later release with a commit and the same bundle shows that the edits are committed.
        let may_lack_edits = last.find_uncommitted_author(number).is_some()
            && last
                .find_uncommitted_author(old.standing.changed)
                .is_some_and(is_foreign);

        match unknown.get(&number) {
            Some(reason) => Some(Setback::UnknownCommit(reason)),
            None if self.manifest.outline.lacks_commit_of(number) => Some(Setback::OlderCommit),
            None if self.course.is_rollback => Some(Setback::Rollback),
            None => may_lack_edits.then_some(Setback::UncommittedChanges),
        }
    }

    /// Finds the selected hosts whose new bundle may be older than their current one, and what they would lose.
    fn find_returning_content(&mut self, past: &Past, unknown: &BTreeMap<u64, String>) {
        let (manifest, last) = (&self.manifest, &past.last);
        let added = manifest.list_added(last, self.is_same_release);
        for (name, old, new) in added.filter(|(_, old, new)| old.fingerprint != new.fingerprint) {
            let Some(setback) = self.find_setback(last, old, unknown) else {
                continue;
            };

            if let Some(text) = setback.describe_lost_commit(manifest, last, old, new) {
                self.undone.add(Decision::Commit, text, Some(name));
            }
            for text in setback.describe_access(manifest, last, old, new) {
                self.undone.add(Decision::Access, text, Some(name));
            }
        }
    }

    /// Finds the secrets that would get an earlier value, from an earlier bundle or from an outdated source.
    fn find_returning_secrets(&mut self, last: &Manifest) {
        let replaced = last.tables.find_replacing_releases();
        for (name, old, new) in self.manifest.list_added(last, self.is_same_release) {
            let mut lists = BTreeMap::<u64, Vec<Mark>>::new();
            for secret in new.secrets.iter().filter(|secret| !old.secrets.contains(secret)) {
                let number = replaced.get(secret).copied();
                if let Some(number) = number.or(self.course.is_rollback.then_some(old.standing.changed)) {
                    lists.entry(number).or_default().push(secret.0);
                }
            }

            for (number, sources) in lists {
                let (source, names) = (last.describe(number), self.manifest.tables.list(sources));
                let text = format!("secrets return from before {source}: {names}");
                self.undone.add(Decision::Secret, text, Some(name));
            }
        }
    }

    /// Records the values of secrets that the launch replaces with new ones.
    pub(super) fn note_replaced_secrets(&mut self, last: &Manifest) {
        let known = last.tables.find_replacing_releases();
        let Manifest { records, tables, .. } = &mut self.manifest;
        for (name, new) in records.iter().filter(|_| !self.course.is_rollback) {
            let old = last.predecessor(name, new).filter(|old| old.secrets != new.secrets);
            for secret in old.iter().flat_map(|old| &old.secrets) {
                let is_successor =
                    |other: &(Mark, Mark)| other.0 == secret.0 && other != secret && !known.contains_key(other);
                if !known.contains_key(secret) && new.secrets.iter().any(is_successor) {
                    tables.replaced_secrets.insert((self.number, *secret));
                }
            }
        }

        while tables.replaced_secrets.len() > MAX_REPLACED_SECRETS {
            tables.replaced_secrets.pop_first();
        }
    }

    /// Finds the hosts on which a release changes again what a rollback has restored. Only a person can tell whether
    /// that corrects the fault, unless the commit is a hotfix with other content.
    fn find_relapses(&mut self, last: &Manifest) {
        for (name, old, new) in self.manifest.list_added(last, self.is_same_release) {
            for undone in &old.standing.taken_back {
                let mut parts = list_changed_parts(undone, old, new);
                if self.manifest.outline.lacks_commit_of(undone.release) {
                    parts.retain(|id| undone.parts[id] == new.fingerprint.content_of(*id));
                }
                let names = self.manifest.tables.list(parts);
                if !names.is_empty() {
                    let text = format!("{} has taken back a change of {names}", last.describe(undone.rollback));
                    self.undone.add(Decision::Rollback, text, Some(name));
                }
            }
        }
    }

    /// Ends the memory of a rollback with the first release that builds on the undone one. A hotfix keeps it.
    fn forget_answered_rollbacks(&mut self, last: &Manifest) {
        let Manifest { records, outline, .. } = &mut self.manifest;
        for (name, new) in records
            .iter_mut()
            .filter(|(_, new)| !new.standing.taken_back.is_empty())
        {
            let mut undone = std::mem::take(&mut new.standing.taken_back);
            undone.retain(|undone| match outline.contains_commit_of.get(&undone.release) {
                Some(is_contained) => !is_contained,
                None => last
                    .predecessor(name, new)
                    .is_some_and(|old| list_changed_parts(undone, old, new).is_empty()),
            });
            new.standing.taken_back = undone;
        }
    }
}

/// Returns the parts of an undone change that differ between two records.
fn list_changed_parts(undone: &TakenBack, old: &Record, new: &Record) -> Vec<Mark> {
    let changed = compare(Some(&old.fingerprint), &new.fingerprint).into_keys();
    changed.filter(|id| undone.parts.contains_key(id)).collect()
}
