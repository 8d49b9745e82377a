//! Compares two declarations of one resource.
//!
//! Only a kind knows which of its options change a host. So the old declaration is applied to a host in memory, and the
//! new one is checked there. If that is impossible, the declared properties are compared.

use super::consequences::{Harm, Interruption, is_passive, option};
use super::definition::{Declaration, Variants};
use super::differences::{Difference, differences};
use crate::kinds::{Command, Edit};
use crate::model::registry::is_built_in;
use crate::model::{Catalog, Check, Diff, Effect, Entry, Kind as _, Result, Shown, hex};
use crate::plan::{Because, Doubt, Planned, PredictedResult, Properties, call_kind_catching_panics};
use crate::system::FakeSystem;
use crate::words::SecretSource;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde_json::Value;

/// A list whose JSON is longer shows only the items that differ.
const MAX_LIST_BYTES: usize = 80;

/// The effect of a new or changed declaration.
#[derive(Debug, Clone)]
pub(super) struct ResourceChange {
    pub(super) planned: Planned,
    /// The effect on the resources that watch this one.
    pub(super) result: PredictedResult,
    pub(super) harm: Harm,
}

/// Returns the change from `old` to `new`, which is the declaration of `entry`, or `None` if both are equal.
pub(super) fn compare_resource(
    catalog: &Catalog,
    entry: &Entry,
    old: Option<&Declaration>,
    new: &Declaration,
) -> Option<ResourceChange> {
    let (before, now) = (old.map(Declaration::parse), new.parse());
    if before.as_ref() == Some(&now) && !now.is_empty() {
        return None;
    }
    let (behavior, kind) = (entry.resource.behavior(), entry.id.kind.as_str());
    let is_conditional = before
        .iter()
        .flatten()
        .chain(&now)
        .any(|(condition, _)| condition.is_some());
    let has_state = behavior.step().is_none() && !entry.id.is_observed_value();
    // A custom kind might bypass `System`, and change this machine.
    let checked = (is_built_in(&entry.id) && has_state && !is_conditional)
        .then(|| simulate(entry, old))
        .flatten();
    let (found, harm) = judge_variants(catalog, entry, before.as_ref(), &now);
    let active = found.iter().filter(|one| !is_passive(&entry.id, one)).count();
    let (is_certain, result) = match &checked {
        Some(Check::Change(diff)) if behavior.is_noticed(diff) => (true, PredictedResult::Changes),
        // A change that triggers nothing explains one difference. Another one may still matter on a real host.
        Some(Check::Change(_)) if active == 1 => (true, PredictedResult::Same),
        Some(Check::Change(_)) => (true, PredictedResult::Open),
        Some(Check::NoChange) if active == 0 => (false, PredictedResult::Same),
        None if has_state && !is_conditional && kind != Command::KIND => (true, PredictedResult::Changes),
        Some(Check::NoChange) | None => (false, PredictedResult::Open),
    };
    let mut diff = describe(entry, checked, before.clone(), now.clone());
    if old.is_some() {
        add_hidden_differences(&found, &mut diff);
    } else if diff.is_empty() {
        diff.push("declared", false, true);
    }
    Some(ResourceChange {
        harm: if result == PredictedResult::Same {
            Harm::default()
        } else {
            harm
        },
        planned: match (is_certain, result) {
            (true, _) => Planned::WouldChange(diff),
            (false, PredictedResult::Same) => uncertain("the declaration differs, but no change is expected", diff),
            (false, _) => uncertain("the state of the host decides whether this takes effect", diff),
        },
        result,
    })
}

/// Returns the differences and the worst harm. A host may have any old variant, and may get any new one.
pub(super) fn judge_variants<'v>(
    catalog: &Catalog,
    entry: &Entry,
    old: Option<&'v Variants>,
    new: &'v Variants,
) -> (Vec<Difference<'v>>, Harm) {
    let (kind, mut all, mut harm) = (entry.id.kind.as_str(), Vec::new(), Harm::default());
    for ((condition, now), (_, resource)) in new.iter().zip(catalog.variants(entry)) {
        let mut earlier: Vec<&Value> = old.into_iter().flatten().map(|(_, before)| &before[kind]).collect();
        // The host may also have had none of the variants.
        let is_new = !old
            .into_iter()
            .flatten()
            .any(|(before, _)| before.is_none() || before == condition);
        earlier.extend(is_new.then_some(&Value::Null));
        for before in earlier {
            let found = differences(before, &now[kind]);
            harm = harm.worst(Harm::of_edit(&entry.id, resource.behavior(), &found, old.is_none()));
            all.extend(found);
        }
    }
    if entry.is_reboot() {
        harm.interruption = Interruption::Possible;
    }
    (all, harm)
}

/// Returns the diff for the report: the result of the check, and the properties that it does not show.
fn describe(entry: &Entry, checked: Option<Check>, mut old: Option<Variants>, mut new: Variants) -> Diff {
    let kind = entry.id.kind.as_str();
    let mut diff = match checked {
        Some(Check::Change(diff)) => diff,
        _ => Diff::new(),
    };
    // The properties name the secrets that the diff only hides. The line numbers of an edit depend on the real file.
    let is_useful = |shown: &Shown| *shown != Shown::Secret && kind != Edit::KIND;
    diff.changes
        .retain(|change| is_useful(&change.from) && is_useful(&change.to));
    if is_built_in(&entry.id) {
        for (_, resource) in old.iter_mut().flatten().chain(&mut new) {
            simplify_tree(resource.get_mut(kind), !diff.is_empty());
        }
        for ((_, before), (_, now)) in old.iter_mut().flatten().zip(&mut new) {
            omit_common_items(before.get_mut(kind), now.get_mut(kind));
        }
    }
    properties(entry, &new).add_changes(old.map(|old| properties(entry, &old)).as_ref(), &mut diff);
    if kind == Edit::KIND && (diff.has("insert_after") || diff.has("insert_before")) {
        // These options replace the default position.
        diff.changes
            .retain(|change| change.property != "position" || ![&change.from, &change.to].contains(&&"end".into()));
    }
    diff
}

/// Decodes the files of a tree, or omits them if the diff already has them.
fn simplify_tree(fields: Option<&mut Value>, is_shown: bool) {
    let Some(Value::Object(entries)) = fields.and_then(|fields| fields.get_mut("entries")) else {
        return;
    };
    if is_shown {
        entries.clear();
    }
    for file in entries
        .values_mut()
        .filter_map(|entry| entry.get_mut("file")?.as_object_mut())
    {
        let bytes = file
            .remove("base64")
            .and_then(|text| BASE64.decode(text.as_str()?).ok());
        let content = match Shown::content(&bytes.unwrap_or_default()) {
            Shown::Text(text) => text,
            digest => digest.to_string(),
        };
        file.insert("content".to_owned(), content.into());
    }
}

/// Reduces each long list of words, such as the keys of an account, to the items that are added or removed.
fn omit_common_items(old: Option<&mut Value>, new: Option<&mut Value>) {
    let (Some(Value::Object(old)), Some(Value::Object(new))) = (old, new) else {
        return;
    };
    for (name, to) in new {
        let Some(from) = old.get_mut(name) else { continue };
        let only_in = |list: &Value, other: &Value| {
            let (list, other) = (list.as_array()?, other.as_array()?);
            let own: Vec<_> = list.iter().filter(|item| !other.contains(item)).cloned().collect();
            list.iter()
                .all(Value::is_string)
                .then(|| Value::from((!own.is_empty()).then_some(own)))
        };
        if let (Some(removed), Some(added)) = (only_in(from, to), only_in(to, from))
            && removed != added
            && from.to_string().len().max(to.to_string().len()) > MAX_LIST_BYTES
        {
            (*from, *to) = (removed, added);
        }
    }
}

/// Names the options that differ although they look the same, for example because a secret has another form.
pub(super) fn add_hidden_differences(found: &[Difference<'_>], diff: &mut Diff) {
    if !diff.is_empty() {
        return;
    }
    let words = |list: &Value| {
        let words: Option<Vec<_>> = list.as_array()?.iter().map(Value::as_str).collect();
        Some(format!("[{}]", words?.join(", ")))
    };
    for difference in found {
        let name = option(difference);
        match words(difference.from).zip(words(difference.to)) {
            _ if diff.has(name) => {}
            Some((from, to)) => diff.push(name, from, to),
            None => diff.push(name, "old form", "new form"),
        }
    }
}

pub(super) fn uncertain(reason: &str, diff: Diff) -> Planned {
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
        let mut own = Diff::new();
        Properties::of(&entry.id, resource).add_changes(None, &mut own);
        for change in own.changes {
            let text = match change.to {
                Shown::Text(text) => text,
                other => other.to_string(),
            };
            properties.insert(&format!("{name}.{}", change.property), &text.into());
        }
    }
    properties
}

/// Checks `new` on a host in memory that matches the `old` declaration. Returns `None` if that host cannot tell.
fn simulate(new: &Entry, old: Option<&Declaration>) -> Option<Check> {
    let old = match old {
        Some(old) => Some(Entry {
            resource: old.resource()?,
            ..new.clone()
        }),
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
