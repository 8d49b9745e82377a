//! Applies the amendments of a host while its roles declare resources.

use super::Adjustment;
use super::methods::{Action, Amendable, Amendment, AnyBuilder};
use crate::kinds::Edit;
use crate::model::attributes::usage::without_record;
use crate::model::define::declare::Links;
use crate::model::define::member_data::rejecting_member_data;
use crate::model::warnings::capture_warnings;
use crate::model::{
    Add, Anchor, Code, Cx, Draft, Error, HostView, Parts, Problem, Problems, Resource, Result, RoleInstance,
    catch_panic, short_role_name, short_type_name,
};
use crate::words::{AbsPath, Location, ResourceId};
use serde_json::Value;
use std::any::{Any, type_name};
use std::collections::BTreeSet;
use std::sync::Arc;

/// An amendment that covers a host.
#[derive(Clone)]
pub(crate) struct HostAmendment {
    pub(super) amendment: Amendment,
    pub(super) target: ResourceId,
    by: String,
    /// The amending role and the roles that it includes. `None` for an amendment of the definition.
    pub(super) wrapper: Option<(&'static str, BTreeSet<&'static str>)>,
    pub(super) has_matched: bool,
}

impl HostAmendment {
    pub(super) const fn at(&self) -> &Location {
        &self.amendment.at
    }

    pub(super) fn covers_role(&self, role: &str) -> bool {
        let wrapper = self.wrapper.as_ref();
        wrapper.is_none_or(|(_, included)| included.contains(role))
    }

    /// Returns whether two roles made the amendments, and neither includes the other.
    fn is_rival_of(&self, other: &Self) -> bool {
        let wrappers = self.wrapper.as_ref().zip(other.wrapper.as_ref());
        wrappers.is_some_and(|(one, two)| one.0 != two.0 && !one.1.contains(two.0) && !two.1.contains(one.0))
    }

    fn error(&self, message: impl Into<String>, hint: &str) -> Error {
        let problem = Problem::new(Code::InvalidAmendment, message);
        Problems::from(problem.at("amended", self.at().clone()).hint(hint)).into()
    }

    fn adjustment(&self, resource: &ResourceId, details: Option<String>) -> Adjustment {
        Adjustment {
            resource: resource.clone(),
            action: match self.amendment.action {
                Action::Amend(_) => "amended",
                Action::Edit => "edited",
                Action::Replace => "replaced",
                Action::Drop => "dropped",
            },
            by: self.by.clone(),
            details,
            reason: Some(self.amendment.reason.clone()),
            at: self.at().clone(),
        }
    }
}

/// A declaration while amendments are applied to it.
#[derive(Clone)]
enum State {
    /// A declaration of this type, which does not support `amend`.
    Opaque(&'static str),
    Builder(Arc<dyn AnyBuilder>),
    Dropped,
}

impl State {
    /// Applies an amendment. Also returns the dependencies and triggers that the amendment adds.
    fn apply(self, one: &HostAmendment) -> Result<(Self, Links)> {
        let change = match &one.amendment.action {
            Action::Amend(change) => change,
            Action::Edit => return Ok((self, Links::default())),
            Action::Replace => return Ok((Self::Builder(Arc::clone(&one.amendment.builder)), Links::default())),
            Action::Drop => return Ok((Self::Dropped, Links::default())),
        };
        let builder = match &self {
            Self::Builder(builder) => builder,
            Self::Opaque(name) => {
                let message = format!(
                    "cannot amend it: its builder `{}` does not allow that",
                    short_type_name(name)
                );
                return Err(one.error(message, "use `replace`, or add `amendable!();` to the builder"));
            }
            Self::Dropped => {
                let message = "cannot amend a resource that an earlier `without` drops";
                return Err(one.error(message, "use `replace` to declare it again"));
            }
        };
        match catch_panic(|| change(&**builder as &dyn Any)) {
            Ok(Some(changed)) => changed.map(|(builder, links)| (Self::Builder(builder), links)),
            Ok(None) => Err(one.error(
                format!(
                    "cannot amend it: it is declared with `{}`",
                    starting_call(builder.type_name(), None)
                ),
                "select it with that call, or use `replace`",
            )),
            Err(panicked) => Err(one.error(
                format!("the amendment panicked: {}", panicked.message),
                "correct its closure",
            )),
        }
    }

    fn to_json(&self, host: &HostView<'_>) -> Option<Value> {
        let Self::Builder(builder) = self else { return None };
        // Only the result of all amendments can cause warnings, or read attributes.
        let (built, _) = capture_warnings(|| without_record(|| builder.build_on(host)));
        serde_json::to_value(built.ok()?).ok()
    }
}

/// The result of all amendments of a declaration.
struct Outcome {
    /// `None` if the resource is dropped.
    resource: Option<Box<dyn Resource>>,
    links: Vec<Links>,
}

impl Cx<'_> {
    /// Collects the amendments of this host, in the order in which they apply: those of roles, innermost first, and
    /// then those of the definition, in the order of precedence.
    pub(crate) fn load_amendments(&mut self, roles: &[RoleInstance], of_roles: Vec<(&'static str, Amendment)>) {
        let of_roles = of_roles.into_iter().map(|(role, amendment)| {
            let by = format!("role {}", short_role_name(role));
            (by, Some((role, included_roles(roles, role))), amendment)
        });
        let of_scopes = self.world.cluster.amendments(self.host.index()).into_iter();
        let of_scopes = of_scopes.map(|(by, amendment)| (by, None, amendment.clone()));
        for (by, wrapper, amendment) in of_roles.chain(of_scopes) {
            match amendment.target_on(&self.host) {
                Ok(target) => self.amendments.push(HostAmendment {
                    amendment,
                    target,
                    by,
                    wrapper,
                    has_matched: false,
                }),
                Err(error) => self.record_amendment_failure(error, &amendment.at),
            }
        }
    }

    fn record_amendment_failure(&mut self, error: Error, at: &Location) {
        self.drafts.has_failed = true;
        let place = |problem: Problem| problem.on(self.host.label()).at("amended", at.clone());
        self.problems.extend(error.into_problems(None).into_iter().map(place));
    }

    /// Marks the amendments of a declaration as matched, and returns them. An amendment also matches by the default
    /// name of a resource that has another name on this family.
    pub(in crate::model) fn match_amendments(&mut self, id: &ResourceId) -> Vec<HostAmendment> {
        let (renamed, mut matched) = (&self.drafts.renamed, Vec::new());
        for one in &mut self.amendments {
            let is_renamed = || renamed.get(&one.target).is_some_and(|own| own.contains(id));
            if (one.target == *id || is_renamed()) && one.covers_role(self.role) {
                one.has_matched = true;
                matched.push(one.clone());
            }
        }
        matched
    }

    /// Builds a declaration with its amendments.
    pub(in crate::model) fn build_amended<A: Add>(&mut self, declaration: A, id: Option<&ResourceId>) -> Result<Parts> {
        let mut all = id.map(|id| self.match_amendments(id)).unwrap_or_default();
        all.retain(|one| !matches!(one.amendment.action, Action::Edit));
        let Some(id) = id.filter(|_| !all.is_empty()) else {
            return declaration.into_parts(&self.host);
        };
        let outcome = self.apply_amendments(declaration.inner_builder_to_amend(), type_name::<A>(), id, &all)?;
        let is_dropped = outcome.resource.is_none();
        // A dropped resource leaves an anchor, so that its dependents still come after its dependencies.
        let resource = outcome
            .resource
            .unwrap_or_else(|| Box::new(Anchor::new(format!("place of {id}"))));
        let mut parts = declaration.into_amended_parts(resource, &self.host)?;
        outcome.links.into_iter().for_each(|links| parts.add_links(links));
        if is_dropped {
            let triggers = std::mem::take(&mut parts.triggers);
            parts.after.extend(triggers.into_iter().map(|trigger| trigger.on));
            parts.retry = None;
            self.drafts.aliases.insert(id.clone(), parts.id.clone());
        }
        Ok(parts)
    }

    fn apply_amendments(
        &mut self,
        builder: Option<Amendable>,
        declared_as: &'static str,
        id: &ResourceId,
        all: &[HostAmendment],
    ) -> Result<Outcome> {
        let blame = |error: Error| {
            let place = |problem: Problem, one: &HostAmendment| match problem
                .places
                .iter()
                .any(|place| place.at == *one.at())
            {
                true => problem,
                false => problem.at("amended", one.at().clone()),
            };
            let mut problems = Problems::new();
            problems.extend(
                error
                    .into_problems(None)
                    .into_iter()
                    .map(|problem| all.iter().fold(problem, place)),
            );
            Error::from(problems)
        };
        let original = builder.map_or(State::Opaque(declared_as), |builder| State::Builder(builder.0));
        let (mut state, mut before, mut all_links) = (original.clone(), original.to_json(&self.host), Vec::new());
        // A replacement or a drop in the definition settles all disagreements between the amendments of roles.
        let is_settled = all
            .iter()
            .any(|one| one.wrapper.is_none() && matches!(one.amendment.action, Action::Replace | Action::Drop));
        for one in all {
            let amends_nothing = matches!((&state, &one.amendment.action), (State::Dropped, Action::Amend(_)));
            if is_settled && one.wrapper.is_some() && amends_nothing {
                continue;
            }
            let (changed, links) = state.apply(one).map_err(blame)?;
            let after = changed.to_json(&self.host);
            self.reject_ignored_settings(one, before.as_ref(), &changed)?;
            let details = before
                .as_ref()
                .zip(after.as_ref())
                .map(|(one, two)| describe_changes(one, two, &links));
            self.record_adjustment(one.adjustment(id, details));
            (state, before) = (changed, after);
            all_links.push(links);
        }
        if !is_settled {
            check_rivals(all, &original, before.as_ref(), &self.host)?;
        }
        let resource = match state {
            State::Builder(builder) => Some(builder.build_on(&self.host).map_err(blame)?),
            State::Opaque(_) | State::Dropped => None,
        };
        if let Some(new_id) = resource
            .as_ref()
            .map(|new| new.id())
            .transpose()?
            .filter(|new| new != id)
        {
            let is_default_name = all
                .iter()
                .any(|one| one.amendment.builder.default_id().is_ok_and(|id| id == new_id));
            return Err(blame(Error::message(match is_default_name {
                true => format!("the replacement is {new_id}, which has another name on this host: add `.named_on(…)`"),
                false => format!("an amendment cannot turn it into {new_id}: use `without`, and declare it in a role"),
            })));
        }
        Ok(Outcome {
            resource,
            links: all_links,
        })
    }

    /// Rejects an amendment whose selector sets a property that the resource lacks. The user expects it to take effect.
    fn reject_ignored_settings(&self, one: &HostAmendment, before: Option<&Value>, after: &State) -> Result<()> {
        let (Action::Amend(_), Some(before), State::Builder(after)) = (&one.amendment.action, before, after) else {
            return Ok(());
        };
        let build = || [&one.amendment.builder, after].map(|builder| builder.build_on(&self.host).ok());
        let (built, _) = capture_warnings(|| without_record(build));
        let [Some(selector), Some(after)] = built else {
            return Ok(());
        };
        if after.behavior().effects().removes {
            return Ok(());
        }
        let [selector, after] = [selector, after].map(|resource| serde_json::to_value(resource).unwrap_or_default());
        match find_only_in("", &selector, [before, &after]) {
            Some(name) => Err(one.error(
                format!("the first argument of `amend` sets `{name}`, but only selects the resource"),
                "move that call into the closure",
            )),
            None => Ok(()),
        }
    }

    /// Records an adjustment once, although several roles may declare its resource.
    fn record_adjustment(&mut self, new: Adjustment) {
        let is_same = |known: &&mut Adjustment| {
            (&known.resource, &known.at, &known.by, &known.reason) == (&new.resource, &new.at, &new.by, &new.reason)
        };
        match self.drafts.adjustments.iter_mut().find(is_same) {
            Some(known) if known.details.as_deref() == Some(NO_CHANGE) => *known = new,
            Some(_) => {}
            None => self.drafts.adjustments.push(new),
        }
    }

    /// Declares the edits of the amendments, each as a resource of the role that declares its file. Call this after all
    /// roles have declared their resources.
    pub(crate) fn declare_amending_edits(&mut self) {
        let edits = self
            .amendments
            .iter()
            .filter(|one| matches!(one.amendment.action, Action::Edit));
        let edits: Vec<HostAmendment> = edits.cloned().collect();
        let id_of = |one: &HostAmendment| one.amendment.builder.id_on(&self.host).ok();
        // A later amendment overrides an earlier one that edits the same part. Two unrelated roles must agree instead.
        let is_overridden = |(index, one): (usize, &HostAmendment)| {
            let mut later = edits[index + 1..].iter();
            later.any(|two| id_of(two) == id_of(one) && !one.is_rival_of(two))
        };
        let overridden: Vec<bool> = edits.iter().enumerate().map(is_overridden).collect();
        for (one, _) in edits.iter().zip(overridden).filter(|(_, is_overridden)| !is_overridden) {
            if let Err(error) = rejecting_member_data(|| self.declare_amending_edit(one)) {
                self.record_amendment_failure(error, one.at());
            }
        }
    }

    fn declare_amending_edit(&mut self, one: &HostAmendment) -> Result<()> {
        let own_names = self.drafts.renamed.get(&one.target);
        let is_target = |id: &ResourceId| *id == one.target || own_names.is_some_and(|own| own.contains(id));
        let is_file = |draft: &&Draft| is_target(&draft.parts.id) && one.covers_role(draft.role);
        // The file may be dropped, or its condition may be false.
        let Some(file) = self.drafts.resources.iter().find(is_file) else {
            return Ok(());
        };
        let mut edit = one.amendment.builder.build_on(&self.host)?;
        if let Some(edit) = (&mut *edit as &mut dyn Any).downcast_mut::<Edit>() {
            edit.move_to(AbsPath::new(&file.parts.id.key)?);
        }
        let id = edit.id()?;
        let adjustment = one.adjustment(&file.parts.id, Some(edited_part(&id, &file.parts.id).to_owned()));
        let draft = Draft {
            stage: file.stage,
            guard: file.guard.clone(),
            ..Draft::new(Parts::new(id, edit), file.role, one.at().clone())
        };
        self.drafts.resources.push(draft);
        self.drafts.adjustments.push(adjustment);
        Ok(())
    }
}

/// Returns the name of a property that `own` sets and that both `others` leave unset.
fn find_only_in<'v>(name: &'v str, own: &'v Value, others: [&Value; 2]) -> Option<&'v str> {
    match own {
        Value::Null => None,
        // A serialized resource has the form `{kind: {field: value}}`.
        Value::Object(fields) if ["", "attributes"].contains(&name) || name.contains('.') => fields
            .iter()
            .find_map(|(name, value)| find_only_in(name, value, others.map(|other| &other[name]))),
        _ => others.iter().all(|other| other.is_null()).then_some(name),
    }
}

/// Returns the call that starts a declaration, such as `unit_file(…)`. `declared_as` is the type of the declaration.
pub(crate) fn starting_call(declared_as: &str, id: Option<&ResourceId>) -> String {
    let mut names = declared_as.split(|c: char| !c.is_alphanumeric());
    let Some(builder) = names.find_map(|name| name.strip_suffix("Builder")) else {
        return format!(
            "{} {{ … }}",
            short_type_name(declared_as.trim_end_matches('>').rsplit('<').next().unwrap_or_default())
        );
    };
    let mut function = String::new();
    for letter in builder.chars() {
        function.extend((letter.is_uppercase() && !function.is_empty()).then_some('_'));
        function.extend(letter.to_lowercase());
    }
    let takes_key = ["file", "directory", "package", "service", "user", "group"].contains(&function.as_str());
    match id.filter(|_| takes_key) {
        Some(id) => format!("{function}({:?})", id.key),
        None => format!("{function}(…)"),
    }
}

/// Returns the part of a file that an edit manages, such as `line ^port`.
pub(crate) fn edited_part<'i>(edit: &'i ResourceId, file: &ResourceId) -> &'i str {
    let part = edit
        .key
        .strip_prefix(&file.key)
        .and_then(|rest| rest.strip_prefix(": "));
    part.unwrap_or(&edit.key)
}

/// Checks that the result does not depend on the order of unrelated roles, because no role outranks another one.
fn check_rivals(all: &[HostAmendment], original: &State, result: Option<&Value>, host: &HostView<'_>) -> Result<()> {
    for (index, one) in all.iter().enumerate() {
        let Some(two) = all[index + 1..].iter().find(|two| one.is_rival_of(two)) else {
            continue;
        };
        // Move the amendments of this role behind those of its rivals, but keep them before all that override them.
        let is_own = |other: &&HostAmendment| other.wrapper == one.wrapper;
        let goes_first = |other: &&HostAmendment| one.is_rival_of(other) || is_included(other, one);
        let first = all.iter().filter(goes_first);
        let last = all.iter().filter(|other| !is_own(other) && !goes_first(other));
        let mut reordered = first.chain(all.iter().filter(is_own)).chain(last);
        let other = reordered.try_fold(original.clone(), |state, one| Ok::<_, Error>(state.apply(one)?.0));
        if other.ok().is_none_or(|other| other.to_json(host).as_ref() != result) {
            let message = format!("{} and {} amend it in different ways", one.by, two.by);
            let problem = Problem::new(Code::TwoWriters, message)
                .at("amended", one.at().clone())
                .at("amended again", two.at().clone())
                .hint("decide with an amendment of the host, appliance, environment or cluster");
            return Err(Problems::from(problem).into());
        }
    }
    Ok(())
}

/// Returns whether the role that made the amendment `outer` includes the role that made `inner`.
fn is_included(inner: &HostAmendment, outer: &HostAmendment) -> bool {
    let inner = inner.wrapper.as_ref().filter(|_| inner.wrapper != outer.wrapper);
    inner.is_some_and(|(role, _)| outer.covers_role(role))
}

pub(in crate::model) fn included_roles(roles: &[RoleInstance], start: &'static str) -> BTreeSet<&'static str> {
    let (mut found, mut open) = (BTreeSet::new(), vec![start]);
    while let Some(name) = open.pop() {
        let including = roles.iter().filter(|role| role.name() == name);
        let included = including.flat_map(|role| &role.includes);
        open.extend(included.copied().filter(|included| found.insert(*included)));
    }
    found
}

const NO_CHANGE: &str = "changes nothing";

/// Lists the properties in which two serialized resources differ, and the kinds of the added links.
fn describe_changes(one: &Value, two: &Value, links: &Links) -> String {
    fn collect<'v>(name: &'v str, one: &'v Value, two: &'v Value, names: &mut BTreeSet<&'v str>) {
        match (one, two) {
            (Value::Object(first), Value::Object(second)) if !first.contains_key(crate::words::SECRET_FIELD) => {
                for name in first.keys().chain(second.keys()) {
                    collect(name, &one[name], &two[name], names);
                }
            }
            _ if one != two => drop(names.insert(name)),
            _ => {}
        }
    }
    let mut names = BTreeSet::new();
    collect("", one, two, &mut names);
    names.extend((!links.after.is_empty() || !links.before.is_empty()).then_some("dependencies"));
    names.extend((!links.triggers.is_empty()).then_some("triggers"));
    names.extend(links.retry.map(|_| "retries"));
    match names.is_empty() {
        true => NO_CHANGE.to_owned(),
        false => Vec::from_iter(names).join(", "),
    }
}
