//! Compares two declarations of one resource.
//!
//! Only a kind knows which of its options change a host. So the old declaration is applied to a host in memory, and the
//! new one is checked there. If that is impossible, the declared properties are compared.

use super::definition::Declaration;
use crate::kinds::{Command, Directory, Edit, File, Package, Service};
use crate::model::{Check, Diff, Effect, Entry, Kind as _, RefreshAction, Resource, Result, Shown, hex, registry};
use crate::plan::{Because, Doubt, Planned, PredictedResult, Properties, call_kind_catching_panics};
use crate::system::FakeSystem;
use crate::words::SecretSource;
use serde_json::Value;
use std::collections::BTreeSet;

/// The kinds that a host in memory imitates well enough to prove that nothing changes.
const EXACT_KINDS: [&str; 5] = [File::KIND, Directory::KIND, Package::KIND, Service::KIND, Command::KIND];

/// The options of those kinds that require no state. Any other option may differ from the state of a real host, even if
/// the host in memory happens to match.
const PASSIVE_OPTIONS: [&str; 5] = ["backups", "ports", "timeout", "verify", "watch"];

/// The effect of a new or changed declaration.
#[derive(Debug, Clone)]
pub(super) struct ResourceChange {
    pub(super) planned: Planned,
    /// The effect on the resources that watch this one.
    pub(super) result: PredictedResult,
    /// True if the change itself stops or replaces something that runs.
    pub(super) interrupts: bool,
    /// True if the change deletes something.
    pub(super) removes: bool,
}

/// Returns the kinds that may run on a host in memory. A custom kind might bypass `System`, and change this machine.
pub(super) fn simulated_kinds() -> BTreeSet<&'static str> {
    let kinds = registry::crates_of_kinds().into_iter();
    kinds
        .filter(|(_, name)| registry::is_own_library(name))
        .map(|(kind, _)| kind)
        .collect()
}

type Variants = Vec<(Option<String>, Value)>;

/// Returns the change from `old` to `new`, which is the declaration of `entry`, or `None` if both are equal.
pub(super) fn compare_resource(
    entry: &Entry,
    old: Option<&Declaration>,
    new: &Declaration,
    may_simulate: bool,
) -> Option<ResourceChange> {
    let parse = |declaration: &Declaration| serde_json::from_str::<Variants>(&declaration.variants).unwrap_or_default();
    let (old, new) = (old.map(parse), parse(new));
    if old.as_ref() == Some(&new) {
        return None;
    }
    let (behavior, kind) = (entry.resource.behavior(), entry.id.kind.as_str());
    let is_conditional = old
        .iter()
        .flatten()
        .chain(&new)
        .any(|(condition, _)| condition.is_some());
    let has_state = behavior.step().is_none() && !entry.id.is_observed_value();
    let checked = (may_simulate && has_state && !is_conditional)
        .then(|| simulate(entry, old.as_ref()))
        .flatten();
    let (before, now) = (old.as_ref().map(|old| properties(entry, old)), properties(entry, &new));
    let is_passive =
        EXACT_KINDS.contains(&kind) && before.as_ref().is_some_and(|before| differs_passively(before, &now));
    let (is_certain, result) = match &checked {
        Some(Check::Change(diff)) if !behavior.is_noticed(diff) => (true, PredictedResult::Same),
        Some(Check::Change(_)) => (true, PredictedResult::Changes),
        Some(Check::NoChange) if is_passive => (false, PredictedResult::Same),
        None if has_state && !is_conditional && kind != Command::KIND => (true, PredictedResult::Changes),
        Some(Check::NoChange) | None => (false, PredictedResult::Open),
    };
    let is_simulated = checked.is_some();
    let mut diff = match checked {
        Some(Check::Change(diff)) => diff,
        _ => Diff::new(),
    };
    // The properties name the secrets that the diff only hides. The line numbers of an edit depend on the real file.
    let is_useful = |shown: &Shown| *shown != Shown::Secret && kind != Edit::KIND;
    diff.changes
        .retain(|change| is_useful(&change.from) && is_useful(&change.to));
    now.add_changes(before.as_ref(), &mut diff);
    if diff.is_empty() && old.is_none() {
        diff.push("declared", false, true);
    }
    let stops = diff.change("running").is_some_and(|change| change.to == false.into());
    let replaces = old.is_some() && !is_simulated && behavior.is_refreshed_by_boot(RefreshAction::Restart);
    let becomes_exclusive = kind == Directory::KIND
        && now.has("exclusive", true)
        && before.is_some_and(|before| !before.has("exclusive", true));
    let is_absent = behavior.declares_absence() || now.has("present", false) || now.has("absent", true);
    let removes = is_absent || becomes_exclusive;
    Some(ResourceChange {
        interrupts: stops || replaces || entry.is_reboot(),
        removes: removes && result != PredictedResult::Same,
        planned: match (is_certain, result) {
            (true, _) => Planned::WouldChange(diff),
            (false, PredictedResult::Same) => uncertain("the declaration differs, but no change is expected", diff),
            (false, _) => uncertain("the state of the host decides whether this takes effect", diff),
        },
        result,
    })
}

fn differs_passively(old: &Properties, new: &Properties) -> bool {
    let mut diff = Diff::new();
    new.add_changes(Some(old), &mut diff);
    diff.changes
        .iter()
        .all(|change| PASSIVE_OPTIONS.contains(&change.property.as_str()))
}

fn uncertain(reason: &str, diff: Diff) -> Planned {
    Planned::Unknown {
        doubt: Doubt::Whether,
        because: Because::Unknowable(reason.to_owned()),
        as_it_stands: (!diff.is_empty()).then_some(diff),
    }
}

fn properties(entry: &Entry, variants: &Variants) -> Properties {
    let Some(((condition, first), others)) = variants.split_first() else {
        return Properties::default();
    };
    let mut properties = Properties::of(&entry.id, first);
    properties.insert("if", &condition.clone().into());
    for (condition, resource) in others {
        let name = format!("if {}", condition.as_deref().unwrap_or_default());
        properties.insert(&name, &resource[entry.id.kind.as_str()]);
    }
    properties
}

/// Checks `new` on a host in memory that matches the `old` declaration. Returns `None` if that host cannot tell.
fn simulate(new: &Entry, old: Option<&Variants>) -> Option<Check> {
    let old = match old {
        Some(variants) => {
            let resource: Box<dyn Resource> = serde_json::from_value(variants.first()?.1.clone()).ok()?;
            // A damaged file could name another kind, which must not run.
            (resource.id().ok()? == new.id).then_some(())?;
            Some(Entry {
                resource,
                ..new.clone()
            })
        }
        None => None,
    };
    let system = old
        .iter()
        .chain([new])
        .fold(FakeSystem::new().with_successful_downloads(), add_prerequisites);
    let check = || -> Result<Check> {
        if let Some(old) = old.as_ref().map(|old| old.resource.behavior())
            && let Check::Change(diff) = old.check(&system)?
        {
            old.apply(&system, &diff)?;
        }
        new.resource.behavior().check(&system)
    };
    let mut checked = call_kind_catching_panics("check", check).ok()?;
    if let (Check::Change(diff), Some(old)) = (&mut checked, &old) {
        // A declaration without the old secret takes its stand-in for ordinary text.
        for secret in old.secrets().unwrap_or_default() {
            let value = stand_in(&secret);
            for change in &mut diff.changes {
                if matches!(&change.from, Shown::Value(text) | Shown::Text(text) if text.contains(&value)) {
                    change.from = Shown::Secret;
                }
            }
        }
    }
    Some(checked)
}

/// Returns the value of a secret on a host in memory.
fn stand_in(secret: &SecretSource) -> String {
    hex(secret.to_string().as_bytes())
}

/// Gives a host the directories, accounts and secrets that a resource needs.
fn add_prerequisites(mut system: FakeSystem, entry: &Entry) -> FakeSystem {
    for secret in entry.secrets().unwrap_or_default() {
        let value = stand_in(&secret);
        system = system.with_secret(secret, &value);
    }
    let effects = entry.resource.behavior().effects();
    for effect in effects.reads.iter().chain(&effects.writes) {
        system = match (effect, effects.writes.contains(effect)) {
            (Effect::Path(path), true) => system.with_directories_of([path]),
            (Effect::FilePart(path, _), true) => system.with_file(path, ""),
            (Effect::User(name), false) => system.with_user(name),
            (Effect::Group(name), false) => system.with_group(name),
            _ => system,
        };
    }
    system
}
