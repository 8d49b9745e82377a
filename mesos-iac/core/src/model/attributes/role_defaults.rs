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
use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError, RwLock};

/// A call of [`IncludeCx::set_default`](crate::IncludeCx::set_default).
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct RoleDefault {
    pub(crate) role: &'static str,
    pub(crate) attribute: &'static str,
    pub(crate) value: Value,
    pub(crate) at: Location,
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

/// The defaults by the index of their host. The first default of an attribute overrides the others.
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
    /// Returns the defaults that the roles of the host give to an attribute. The first overrides the others.
    pub(crate) fn role_defaults_of(&self, attribute: &str) -> Vec<RoleDefault> {
        match self.cluster().role_defaults().get(&self.index()) {
            Some(all) => all.iter().filter(|one| one.attribute == attribute).cloned().collect(),
            None => Vec::new(),
        }
    }

    /// Returns whether a scope or a variable replaces the default of an attribute.
    fn overrides_default(&self, attribute: &str) -> bool {
        let assignments = self.cluster().assignments(self.index(), attribute);
        assignments.iter().any(|(_, one)| !one.value.is_entry()) || self.variable_for(attribute).is_some()
    }
}

/// Sorts the defaults so that those of outer roles come first. Returns an error for each disagreement that neither an
/// outer role nor the definition settles.
pub(in crate::model) fn rank(defaults: &mut [RoleDefault], roles: &[RoleInstance], host: HostView<'_>) -> Problems {
    let includes = |outer, inner| included_roles(roles, outer).contains(inner);
    let all = defaults.to_vec();
    let count_outer = |inner: &RoleDefault| {
        let rivals = all.iter().filter(|other| other.attribute == inner.attribute);
        rivals
            .filter(|other| includes(other.role, inner.role) && !includes(inner.role, other.role))
            .count()
    };
    defaults.sort_by_cached_key(|one| (one.attribute, count_outer(one)));

    let mut problems = Problems::new();
    for rivals in defaults.chunk_by(|one, next| one.attribute == next.attribute) {
        let first = &rivals[0];
        let disagrees = |other: &&RoleDefault| other.value != first.value && count_outer(other) == 0;
        if let Some(other) = rivals[1..].iter().find(disagrees)
            && !host.overrides_default(first.attribute)
        {
            problems.push(describe_disagreement(first, other).on(host.label()));
        }
    }
    problems
}

fn describe_disagreement(first: &RoleDefault, second: &RoleDefault) -> Problem {
    let [one, two] = [first, second].map(|it| format!("{} from role {}", it.value, short_role_name(it.role)));
    let message = format!("attribute `{}` has two defaults: {one}, and {two}", first.attribute);

    Problem::new(Code::ConflictingDefaults, message)
        .at("set", first.at.clone())
        .at("set again", second.at.clone())
        .hint("set the attribute in the definition, or give it a default in a role that includes both")
}
