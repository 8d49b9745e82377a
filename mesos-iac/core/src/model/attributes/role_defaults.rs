//! The defaults that roles give to attributes.
//!
//! The roles of a host decide its defaults, and the defaults decide which roles are included. [`HostRoles`] therefore
//! collects the roles with assumed defaults, until the roles give the same ones.

use super::usage::without_record;
use crate::model::amendment::included_roles;
use crate::model::{
    Assignment, Cluster, Code, HostRoles, HostView, Origin, Problem, Problems, RoleInstance, Value, short_role_name,
};
use crate::words::Location;
use std::cell::RefCell;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError, RwLock};

/// A default that a role gives, or an entry that it adds to a map or a list.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct RoleDefault {
    pub(crate) role: &'static str,
    pub(crate) attribute: &'static str,
    pub(crate) part: Part,
    pub(crate) value: Value,
    pub(crate) at: Location,
    /// True for an entry of a whole map that only repeats the attribute's own default. The role may have copied it, so
    /// it overrides nothing.
    pub(crate) is_repetition: bool,
    /// True if another default of the same part takes effect.
    pub(crate) is_overridden: bool,
}

/// The part of a value that a default sets.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Part {
    Item,
    Entry(String),
    Whole,
}

impl RoleDefault {
    pub(crate) fn into_assignment(self) -> Assignment {
        Assignment {
            key: self.attribute.to_owned(),
            value: self.value,
            origin: Origin::Source(self.at),
        }
    }
}

/// The defaults by the index of their host. Those of an attribute are adjacent, in the reverse order of their use.
pub(crate) type DefaultsByHost = BTreeMap<usize, Vec<RoleDefault>>;

/// The defaults of a cluster, which a compilation or their first use finds.
#[derive(Debug, Default)]
pub(crate) struct KnownDefaults(RwLock<Option<Arc<DefaultsByHost>>>);

impl KnownDefaults {
    pub(crate) fn store(&self, mut defaults: DefaultsByHost) -> Arc<DefaultsByHost> {
        defaults.retain(|_, of_host| !of_host.is_empty());
        if !defaults.is_empty() {
            crate::model::variables::forget_results();
        }

        let mut known = self.0.write().unwrap_or_else(PoisonError::into_inner);
        Arc::clone(known.insert(Arc::new(defaults)))
    }
}

thread_local! {
    /// The defaults with which the roles of a host are being collected.
    static ASSUMED: RefCell<Option<Arc<DefaultsByHost>>> = const { RefCell::new(None) };
}

/// Runs `collect` as if the roles of the host gave these defaults.
pub(in crate::model) fn assuming<T>(host: usize, defaults: &[RoleDefault], collect: impl FnOnce() -> T) -> T {
    // The result of an expression in a variable may depend on a default.
    let forget_results = || (!defaults.is_empty()).then(crate::model::variables::forget_results);

    let outer = ASSUMED.replace(Some(Arc::new([(host, defaults.to_vec())].into())));
    forget_results();
    let result = collect();
    forget_results();
    ASSUMED.set(outer);
    result
}

impl Cluster {
    pub(crate) fn role_defaults(&self) -> Arc<DefaultsByHost> {
        let cache = &self.inventory.role_defaults;
        let stored = || cache.0.read().unwrap_or_else(PoisonError::into_inner).clone();

        ASSUMED.with_borrow(Clone::clone).or_else(stored).unwrap_or_else(|| {
            let mut defaults = DefaultsByHost::new();
            for host in 0..self.hosts_and_pools().len() {
                defaults.insert(host, without_record(|| HostRoles::collect(self, host)).defaults);
            }
            cache.store(defaults)
        })
    }
}

impl HostView<'_> {
    /// Returns the defaults that the roles of the host give to an attribute, in the reverse order of their use.
    pub(crate) fn role_defaults_of(&self, attribute: &str) -> Vec<RoleDefault> {
        match self.cluster().role_defaults().get(&self.index()) {
            Some(all) => all.iter().filter(|one| one.attribute == attribute).cloned().collect(),
            None => Vec::new(),
        }
    }

    /// Returns whether a scope or a variable replaces a default.
    fn overrides_default(&self, default: &RoleDefault) -> bool {
        let replaces = |value: &Value| match &default.part {
            Part::Entry(name) if value.is_entry() => value.to_json().is_ok_and(|map| map.get(name).is_some()),
            _ => !value.is_entry(),
        };
        let assignments = self.cluster().assignments(self.index(), default.attribute);
        assignments.iter().any(|(_, one)| replaces(&one.value)) || self.variable_for(default.attribute).is_some()
    }
}

/// Sorts the defaults so that those of outer roles come first, and marks the overridden ones. The result does not
/// depend on the order of the roles. Returns an error for each disagreement that neither an outer role nor the
/// definition settles.
pub(in crate::model) fn rank(defaults: &mut [RoleDefault], roles: &[RoleInstance], host: HostView<'_>) -> Problems {
    let mut included = BTreeMap::new();
    for one in &*defaults {
        included
            .entry(one.role)
            .or_insert_with(|| included_roles(roles, one.role));
    }
    let includes = |outer: &RoleDefault, inner: &RoleDefault| included[outer.role].contains(inner.role);
    let overrides = |outer: &RoleDefault, inner: &RoleDefault| {
        !outer.is_repetition && includes(outer, inner) && !includes(inner, outer)
    };

    // A role includes more roles than each role that it includes. The later call of a role comes first.
    defaults.reverse();
    defaults.sort_by_cached_key(|one| {
        let depth = Reverse((included[one.role].len(), one.role));
        (one.attribute, one.part.clone(), one.is_repetition, depth)
    });

    let mut problems = Problems::new();
    let are_rivals = |one: &RoleDefault, next: &RoleDefault| {
        (one.attribute, &one.part) == (next.attribute, &next.part) && one.part != Part::Item
    };
    for rivals in defaults.chunk_by_mut(are_rivals) {
        let first = &rivals[0];
        let disagrees = |(index, other): &(usize, &RoleDefault)| {
            let is_settled = |earlier: &RoleDefault| earlier.role == other.role || overrides(earlier, other);
            other.value != first.value && !rivals[..*index].iter().any(is_settled)
        };
        if let Some((_, other)) = rivals.iter().enumerate().find(disagrees)
            && !host.overrides_default(first)
        {
            problems.push(describe_disagreement(first, other).on(host.label()));
        }
        rivals[1..].iter_mut().for_each(|other| other.is_overridden = true);
    }
    problems
}

fn describe_disagreement(first: &RoleDefault, second: &RoleDefault) -> Problem {
    // The message names the roles in alphabetical order.
    let pair = if first.role < second.role {
        [first, second]
    } else {
        [second, first]
    };
    let [one, two] = pair.map(|it| format!("{} from role {}", it.value, short_role_name(it.role)));
    let message = format!("attribute `{}` has two defaults: {one}, and {two}", first.attribute);

    Problem::new(Code::ConflictingDefaults, message)
        .at("set", pair[0].at.clone())
        .at("set again", pair[1].at.clone())
        .hint(match second.part {
            _ if second.is_repetition => "set only the entries that a role needs, with `KEY += (NAME, VALUE)`",
            Part::Entry(_) => "set the entry in the definition with `.set_entry(…)`, or in a role that includes both",
            _ => "set the attribute in the definition, or give it a default in a role that includes both",
        })
}
