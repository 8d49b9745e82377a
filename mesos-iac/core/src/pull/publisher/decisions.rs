//! The one check for decisions of people that a command would undo.

use super::launch::Launch;
use super::manifest::{Manifest, Record, Tables};
use super::records::compare;
use super::release::Past;
use super::standing::Phase;
use super::{Event, Frontend, Publisher, Refusal, abridge_names};
use crate::collect::CollectTree as _;
use crate::pull::format::Mark;
use crate::words::{HostName, visible};
use std::collections::{BTreeMap, BTreeSet};

const MAX_DETAILS: usize = 20;

/// A value of `--undo`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Decision {
    Halt,
    Stage,
    Commit,
    Rollback,
    Access,
    Secret,
    Prune,
    Orphans,
}

impl Decision {
    pub(crate) const ALL: [Self; 8] = [
        Self::Halt,
        Self::Stage,
        Self::Commit,
        Self::Rollback,
        Self::Access,
        Self::Secret,
        Self::Prune,
        Self::Orphans,
    ];

    /// Returns the name, and the way to keep the decision.
    pub(crate) const fn describe(self) -> (&'static str, &'static str) {
        const REVERT: &str = "publish a new commit that reverts only the fault";
        match self {
            Self::Halt => ("halt", "`promote --continue` or `rollback` ends a halt"),
            Self::Stage => (
                "stage",
                "select hosts with `--to`, or finish the earlier release with `promote` first",
            ),
            Self::Commit => ("commit", "publish from a checkout that contains that commit"),
            Self::Rollback => ("rollback", REVERT),
            Self::Access => ("access", REVERT),
            Self::Secret => ("secret", REVERT),
            Self::Prune => ("prune", "a host prunes all its orphans or none, so add `--prune`"),
            Self::Orphans => ("orphans", "a host prunes all its orphans or none, so omit `--prune`"),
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

/// Returns the rollback that has given a host `old`, and whether `new` has every change that it has undone.
fn find_rollback(old: &Record, new: &Record) -> Option<(u64, bool)> {
    let undone = old
        .standing
        .undone()
        .filter(|_| old.standing.release < old.standing.changed)?;
    let bad = undone.fingerprint(old);
    let corrected = compare(Some(&bad), &new.fingerprint);
    Some((
        undone.undone_by?,
        compare(Some(&bad), &old.fingerprint)
            .keys()
            .all(|id| !corrected.contains_key(id)),
    ))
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

impl Manifest {
    fn is_uncommitted(&self, number: u64) -> bool {
        let commit = self.origins.get(&number).and_then(|origin| origin.commit.as_ref());
        commit.is_some_and(|commit| commit.is_dirty)
    }
}

impl<F: Frontend> Publisher<'_, F> {
    /// Asks Git which commits of earlier releases the launch contains. Returns the reason for each missing answer.
    pub(super) fn compare_commits(&self, past: &Past, launch: &mut Launch) -> BTreeMap<u64, String> {
        let standings = past.last.records.values().map(|record| &record.standing);
        let numbers = standings.flat_map(|it| it.postponed.values().copied().chain([it.release]));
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
    pub(super) fn check_decisions(
        &mut self,
        past: &Past,
        launch: &mut Launch,
        unknown: &BTreeMap<u64, String>,
    ) -> Result<(), Refusal> {
        self.find_halt_and_stage(past, launch);
        launch.find_lost_hosts(past);
        launch.find_returning_content(past, unknown);

        let is_strict = self
            .reader
            .settings
            .keeps_decisions
            .unwrap_or(past.last.outline.keeps_decisions);
        launch.manifest.outline.keeps_decisions = is_strict;
        // The manual of 0.1.3 promises the others, and that `promote` continues a halted rollout.
        let is_always_kept = |decision| match decision {
            Decision::Halt => !launch.needs_approvals_first || past.was_complete(),
            _ => decision == Decision::Access,
        };

        let (mut details, mut refused) = (Vec::new(), BTreeSet::new());
        for ((decision, text), hosts) in std::mem::take(&mut launch.undone.0) {
            let text = visible(&if hosts.is_empty() {
                text
            } else {
                format!("{}: {text}", abridge_names(&hosts))
            });
            let message = if self.request.undoes.contains(&decision) {
                text
            } else if !is_strict && !is_always_kept(decision) {
                format!("{text}; `store init --keep-decisions` makes this an error")
            } else if self.request.is_plan {
                format!("{text}; that needs `--undo {}`", decision.describe().0)
            } else {
                let is_first = refused.insert(decision);
                details.extend((is_first || details.len() < MAX_DETAILS).then_some(text));
                continue;
            };
            self.frontend.notify(Event::Warning { message });
        }
        if refused.is_empty() {
            return Ok(());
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

    fn find_halt_and_stage(&mut self, past: &Past, launch: &mut Launch) {
        let Some(release) = past.release() else { return };
        let goes_back = launch.origin.command == "rollback";
        if let Some(reason) = release.halt_by_person(!self.request.overrides) {
            let message = format!("the halt of release {} ends; it was {reason}", past.number());
            match goes_back || self.request.only_continues() {
                true => self.frontend.notify(Event::Warning { message }),
                false => launch.undone.add(Decision::Halt, message, None),
            }
        }

        if self.request.stage.is_none() && !launch.is_promotion && !goes_back && !release.course.is_rollback {
            let text = format!(
                "{} still waits for `promote`, which a release to all hosts would skip",
                past.last.describe(past.number())
            );
            for name in past
                .last
                .staged
                .keys()
                .filter(|name| past.last.outline.outside.contains(*name))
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

    /// Finds the commits, rollbacks, ends of access and new secrets that the selected hosts would lose.
    fn find_returning_content(&mut self, past: &Past, unknown: &BTreeMap<u64, String>) {
        let (manifest, last, mut rollbacks) = (&self.manifest, &past.last, Vec::new());
        let is_committed = self.origin.commit.as_ref().is_some_and(|commit| !commit.is_dirty);
        // A host that has waited only for approvals has had this check.
        let is_added = |name| {
            !manifest.outline.outside.contains(name) && (!self.is_same_release || last.outline.outside.contains(name))
        };

        for (name, new) in manifest.records.iter().filter(|(name, _)| is_added(*name)) {
            let Some(old) = last.predecessor(name, new) else {
                continue;
            };
            rollbacks.extend(
                find_rollback(old, new)
                    .filter(|_| !self.course.is_rollback)
                    .map(|found| (name, found)),
            );
            if old.fingerprint == new.fingerprint {
                continue;
            }

            let (number, mut add) = (old.standing.release, |decision, text| {
                self.undone.add(decision, text, Some(name));
            });
            let is_older = manifest.outline.lacks_commit_of(number);
            if let Some(reason) = unknown.get(&number) {
                add(
                    Decision::Commit,
                    format!("the definition may lack {}: {reason}", last.describe(number)),
                );
            } else if is_older {
                add(
                    Decision::Commit,
                    format!("the definition lacks {}", last.describe(number)),
                );
            }

            let mut access = if is_older || self.course.is_rollback {
                compare(Some(&old.fingerprint), &new.fingerprint)
            } else if unknown.contains_key(&number) {
                find_returning_parts(old, new)
            } else if is_committed && last.is_uncommitted(old.standing.changed) {
                let parts = find_returning_parts(old, new);
                if !parts.is_empty() {
                    let (source, names) = (
                        last.describe(old.standing.changed),
                        manifest.tables.list(parts.keys().copied()),
                    );
                    add(
                        Decision::Commit,
                        format!("the definition may lack uncommitted changes of {source}: {names}"),
                    );
                }
                parts
            } else {
                continue;
            };
            access.retain(|id, sign| *sign != '-' && manifest.tables.is_access(*id));
            // `publish` reads the current values of secrets, also for an old commit.
            let secrets = changed_secrets(old, new)
                .into_iter()
                .filter(|_| self.course.is_rollback);
            for (decision, subject, names) in [
                (
                    Decision::Access,
                    "access returns",
                    manifest.tables.list(access.into_keys()),
                ),
                (Decision::Secret, "secrets return", manifest.tables.list(secrets)),
            ] {
                if !names.is_empty() {
                    add(
                        decision,
                        format!("{subject} from before {}: {names}", last.describe(old.standing.changed)),
                    );
                }
            }
        }

        // A correction on any host may be that of the fault.
        if rollbacks.iter().all(|(_, (_, returns))| *returns) {
            for (name, (number, _)) in rollbacks {
                let text = format!("all changes return that {} has taken back", last.describe(number));
                self.undone.add(Decision::Rollback, text, Some(name));
            }
        }
    }
}
