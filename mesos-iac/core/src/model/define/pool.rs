use crate::model::{
    Arch, AttributeValue, Code, Family, Host, Hosts, IntoValue, Key, Lint, Os, Problem, Problems, Role,
};
use crate::words::{HostName, Location, Text};
use std::collections::BTreeMap;

const MAX_MEMBERS: u32 = 100_000;

/// A set of equal machines that join by themselves, such as the clones of a template. All members pull the same
/// catalog, so their roles cannot use a member's name, address or saved facts.
///
/// ```
/// use mesos_iac::pools::pool;
/// use mesos_iac::prelude::*;
///
/// let cluster = Cluster::new("shop")
///     .appliance(appliance("agent"))
///     .pool(pool("workers").appliance("agent").at_most(5000))
///     .build()?;
/// assert!(cluster.hosts().is_empty());
/// assert!(cluster.compile()?.pool("workers").is_some());
/// # Ok::<(), Error>(())
/// ```
#[derive(Clone)]
#[must_use = "a pool has no effect until it is passed to `Cluster::new(…).pool(…)`"]
#[non_exhaustive]
pub struct Pool(pub(in crate::model) Hosts);

/// Declares a pool. Its name must differ from those of all hosts.
#[track_caller]
pub fn pool<D>(name: impl Text<D>) -> Pool {
    let (name, at) = (name.as_text(), Location::caller());
    let (mut hosts, mut problems) = (Vec::new(), Problems::new());
    match HostName::new(name) {
        Ok(name) => hosts.push(Host::new(name, at)),
        Err(_) => {
            let message = format!("invalid pool name {name:?}: expected letters, digits, `-`, `_` and `.`");
            problems.push(Problem::new(Code::InvalidValue, message).at("declared", at));
        }
    }
    Pool(Hosts { hosts, problems })
}

impl Pool {
    /// Sets the maximum number of members, from 1 to 100,000. Each pool needs this limit, because the key in its join
    /// script can add members.
    pub fn at_most(mut self, members: u32) -> Self {
        for pool in &mut self.0.hosts {
            pool.pool_limit = Some(members);
        }
        self
    }

    /// Declares the operating system of the members; see [`Host::os`].
    pub fn os(self, os: Os) -> Self {
        Self(self.0.os(os))
    }

    /// Declares the operating system with its family; see [`Host::os_like`].
    #[track_caller]
    pub fn os_like(self, os: Os, family: Family) -> Self {
        Self(self.0.os_like(os, family))
    }

    /// Declares the architecture of the members; see [`Host::arch`].
    pub fn arch(self, arch: Arch) -> Self {
        Self(self.0.arch(arch))
    }

    /// Assigns an appliance; see [`Host::appliance`].
    #[track_caller]
    pub fn appliance(self, name: impl Into<String>) -> Self {
        Self(self.0.appliance(name))
    }

    /// Assigns an environment; see [`Host::environment`].
    #[track_caller]
    pub fn environment(self, name: impl Into<String>) -> Self {
        Self(self.0.environment(name))
    }

    /// Adds the pool to a group; see [`Host::in_group`].
    #[track_caller]
    pub fn in_group(self, name: impl Into<String>) -> Self {
        Self(self.0.in_group(name))
    }

    /// Assigns a role; see [`Host::role`].
    #[track_caller]
    pub fn role(self, role: impl Role) -> Self {
        Self(self.0.role(role))
    }

    /// Sets an attribute; see [`Host::set`].
    #[track_caller]
    pub fn set<T: AttributeValue>(self, key: Key<T>, value: impl IntoValue<T>) -> Self {
        Self(self.0.set(key, value))
    }

    /// Sets one entry of a map; see [`Host::set_entry`].
    #[track_caller]
    pub fn set_entry<T: AttributeValue>(
        self,
        key: Key<BTreeMap<String, T>>,
        name: impl Into<String>,
        value: impl IntoValue<T>,
    ) -> Self {
        Self(self.0.set_entry(key, name, value))
    }

    /// Appends an item to a list; see [`Host::add_item`].
    #[track_caller]
    pub fn add_item<T: AttributeValue>(self, key: Key<Vec<T>>, item: impl IntoValue<T>) -> Self {
        Self(self.0.add_item(key, item))
    }

    /// Keeps items of the members out of the report of `unmanaged`; see [`Host::ignore`].
    pub fn ignore(self, items: super::ignore::ItemPattern, reason: impl Into<String>) -> Self {
        Self(self.0.ignore(items, reason))
    }

    /// Disables a lint in this pool; see [`Host::allow`].
    #[track_caller]
    pub fn allow(self, lint: &'static Lint, reason: impl Into<String>) -> Self {
        Self(self.0.allow(lint, reason))
    }

    /// Returns the host that represents all members, or `None` if the pool is invalid.
    pub(super) fn into_host(mut self, problems: &mut Problems) -> Option<Host> {
        problems.extend(self.0.problems);
        let host = self.0.hosts.pop()?;
        let message = match host.pool_limit {
            Some(1..=MAX_MEMBERS) => return Some(host),
            Some(limit) => format!("invalid limit of {limit} members: expected 1-{MAX_MEMBERS}"),
            None => "missing limit of members".to_owned(),
        };
        let problem = Problem::new(Code::InvalidValue, message).on(host.name());
        let hint = "pass the largest size of the pool to `.at_most(…)`";
        problems.push(problem.at("declared", host.declared_at().clone()).hint(hint));
        None
    }
}
