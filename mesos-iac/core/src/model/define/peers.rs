//! Lookups of other hosts and roles of the cluster.

use crate::model::{
    Cluster, Code, Condition, Consequence, Cx, Endpoint, EndpointInstance, Error, HostView, Problem, Result, Role,
    RoleInstance, instance_of, short_role_name, short_type_name,
};
use crate::words::Location;
use std::any::{Any, TypeId};
use std::collections::{BTreeSet, HashMap};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

/// The state of a cluster's compilation: the roles and endpoints found so far for all hosts.
pub struct World<'w> {
    pub(crate) cluster: &'w Cluster,
    pub(crate) roles: Vec<Vec<RoleInstance>>,
    pub(crate) endpoints: Vec<EndpointInstance>,
    /// The roles whose endpoints are missing because their `expose` method failed.
    pub(crate) failed_exposes: Vec<RoleInstance>,
    /// The hosts that may lack roles because of an error.
    pub(crate) hosts_missing_roles: BTreeSet<usize>,
    /// The hosts that may lack endpoints because of an error.
    pub(crate) hosts_missing_endpoints: BTreeSet<usize>,
    /// One flag per host, set if a role on the host looked up other hosts and the result may be incomplete. That
    /// happens if an earlier error left those hosts without some roles or endpoints.
    incomplete_lookups: Vec<AtomicBool>,
    /// The results of lookups. Without them, each host would search all hosts.
    found: Mutex<HashMap<Lookup, Arc<[usize]>>>,
}

#[derive(PartialEq, Eq, Hash)]
enum Lookup {
    Role(TypeId),
    /// The type of an endpoint, and the number of endpoints at the time of the lookup.
    Endpoint(TypeId, usize),
    Condition(String),
    /// The type of an endpoint, and its key.
    EndpointWithKey(TypeId, String),
}

/// The host that does a lookup.
#[derive(Debug, Clone, Copy)]
pub(super) struct Viewer {
    host: usize,
    sees_all_environments: bool,
}

impl From<HostView<'_>> for Viewer {
    fn from(host: HostView<'_>) -> Self {
        Self {
            host: host.index(),
            sees_all_environments: false,
        }
    }
}

impl<'w> World<'w> {
    pub(crate) fn new(cluster: &'w Cluster) -> Self {
        Self {
            cluster,
            roles: Vec::new(),
            endpoints: Vec::new(),
            failed_exposes: Vec::new(),
            hosts_missing_roles: BTreeSet::new(),
            hosts_missing_endpoints: BTreeSet::new(),
            incomplete_lookups: cluster
                .hosts_and_pools()
                .iter()
                .map(|_| AtomicBool::new(false))
                .collect(),
            found: Mutex::default(),
        }
    }

    /// Returns whether a role on `host` looked up other hosts and the result may be incomplete. That happens if an
    /// earlier error left those hosts without some roles or endpoints.
    pub(crate) fn has_incomplete_lookup(&self, host: usize) -> bool {
        self.incomplete_lookups[host].load(Ordering::Relaxed)
    }

    fn flag_lookup_if_incomplete(&self, from: Viewer, incomplete_hosts: &BTreeSet<usize>) {
        if incomplete_hosts.iter().any(|other| self.is_visible(from, *other)) {
            self.incomplete_lookups[from.host].store(true, Ordering::Relaxed);
        }
    }

    fn is_visible(&self, from: Viewer, other: usize) -> bool {
        match from.sees_all_environments {
            true => other < self.cluster.hosts().len(),
            false => self.cluster.is_visible(from.host, other),
        }
    }

    fn host_view(&self, index: usize) -> HostView<'w> {
        HostView::new(self.cluster, index)
    }

    /// Returns all endpoints of type `E` with their hosts, in host order.
    pub(crate) fn endpoints_of<E: Endpoint>(&self) -> Vec<(HostView<'w>, E)> {
        let of_type = |instance: &EndpointInstance| Some((self.host_view(instance.host), instance.get::<E>()?.clone()));
        let count = self.endpoints.len();
        let found = self.find_once(Lookup::Endpoint(TypeId::of::<E>(), count), count, |index| {
            self.endpoints[index].get::<E>().is_some()
        });
        found
            .iter()
            .filter_map(|index| of_type(&self.endpoints[*index]))
            .collect()
    }

    /// Returns the indexes below `count` that match. Calls `matches` only for the first such lookup.
    fn find_once(&self, lookup: Lookup, count: usize, matches: impl Fn(usize) -> bool) -> Arc<[usize]> {
        let cache = || self.found.lock().unwrap_or_else(PoisonError::into_inner);
        let known = cache().get(&lookup).cloned();
        known.unwrap_or_else(|| {
            let found: Arc<[usize]> = (0..count).filter(|index| matches(*index)).collect();
            cache().insert(lookup, Arc::clone(&found));
            found
        })
    }

    /// Returns the hosts that have the role `R` and are visible to `from`, the host that does the lookup.
    pub(super) fn hosts_with<R: Role>(&self, from: Viewer) -> Vec<HostView<'w>> {
        self.flag_lookup_if_incomplete(from, &self.hosts_missing_roles);
        let found = self.find_once(Lookup::Role(TypeId::of::<R>()), self.roles.len(), |index| {
            self.has_role::<R>(index)
        });
        found
            .iter()
            .copied()
            .filter(|index| self.is_visible(from, *index))
            .map(|index| self.host_view(index))
            .collect()
    }

    pub(super) fn has_role<R: Role>(&self, host: usize) -> bool {
        let roles = self.roles.get(host).map_or(&[][..], Vec::as_slice);
        roles.iter().any(|role| (&*role.role as &dyn Any).is::<R>())
    }

    /// Returns whether `expose` failed for any instance of the role `R` that matches the predicate `is_match`.
    pub(super) fn has_failed_expose<R: Role>(&self, is_match: impl Fn(&R) -> bool) -> bool {
        let mut failed_exposes = self.failed_exposes.iter();
        failed_exposes.any(|instance| {
            let role: &dyn Any = &*instance.role;
            role.downcast_ref().is_some_and(&is_match)
        })
    }

    fn visible_endpoints<E: Endpoint>(&self, from: Viewer) -> Vec<(HostView<'w>, E)> {
        self.flag_lookup_if_incomplete(from, &self.hosts_missing_endpoints);
        let mut endpoints = self.endpoints_of();
        endpoints.retain(|(host, _)| self.is_visible(from, host.index()));
        endpoints
    }

    fn hosts_where(&self, from: Viewer, condition: &Condition) -> Result<Vec<HostView<'w>>> {
        let mut hosts = Vec::new();
        let count = self.cluster.hosts().len();
        // Keep the hosts with an error among the candidates, so that the loop reports it.
        let may_hold = |index| condition.selects(&self.host_view(index)).unwrap_or(true);
        let candidates = condition.cache_key().map_or_else(
            || (0..count).collect(),
            |key| self.find_once(Lookup::Condition(key), count, may_hold),
        );
        for index in candidates.iter().copied().filter(|index| self.is_visible(from, *index)) {
            let host = self.host_view(index);
            if condition.selects(&host)? {
                hosts.push(host);
            }
        }
        Ok(hosts)
    }
}

/// The lookups of [`Cx`] over the hosts of all environments; see [`Cx::all_environments`].
#[derive(Clone, Copy)]
#[must_use]
#[non_exhaustive]
pub struct AllEnvironments<'w> {
    world: &'w World<'w>,
    from: Viewer,
}

impl<'w> AllEnvironments<'w> {
    /// See [`Cx::hosts_with`].
    #[must_use]
    pub fn hosts_with<R: Role>(self) -> Vec<HostView<'w>> {
        self.world.hosts_with::<R>(self.from)
    }

    /// See [`Cx::hosts_where`].
    ///
    /// # Errors
    /// The condition can't be evaluated for a host.
    pub fn hosts_where(self, condition: impl Into<Condition>) -> Result<Vec<HostView<'w>>> {
        self.world.hosts_where(self.from, &condition.into())
    }

    /// See [`Cx::endpoints`].
    #[must_use]
    pub fn endpoints<E: Endpoint>(self) -> Vec<(HostView<'w>, E)> {
        self.world.visible_endpoints(self.from)
    }
}

impl<'w> Cx<'w> {
    /// Returns the hosts that have the role `R`, in order of declaration. `--limit` has no effect on the result.
    ///
    /// Like all lookups, it finds the hosts of this host's environment and those without an environment. A host without
    /// an environment finds all hosts.
    #[must_use]
    pub fn hosts_with<R: Role>(&self) -> Vec<HostView<'w>> {
        self.world.hosts_with::<R>(self.host.into())
    }

    /// Returns whether this host has the role `R`.
    #[must_use]
    pub fn has_role<R: Role>(&self) -> bool {
        self.world.has_role::<R>(self.host.index())
    }

    /// Returns the hosts for which a condition holds, in order of declaration.
    ///
    /// # Errors
    /// The condition can't be evaluated for a host.
    pub fn hosts_where(&self, condition: impl Into<Condition>) -> Result<Vec<HostView<'w>>> {
        self.world.hosts_where(self.host.into(), &condition.into())
    }

    /// Returns all endpoints of type `E` with their hosts, in host order.
    #[must_use]
    pub fn endpoints<E: Endpoint>(&self) -> Vec<(HostView<'w>, E)> {
        self.world.visible_endpoints(self.host.into())
    }

    /// Returns the same endpoints as [`Cx::endpoints`], without their hosts. Those of this host are among them.
    #[must_use]
    pub fn peers<E: Endpoint>(&self) -> Vec<E> {
        self.endpoints().into_iter().map(|(_, endpoint)| endpoint).collect()
    }

    /// Returns lookups that also find the hosts of other environments.
    pub const fn all_environments(&self) -> AllEnvironments<'w> {
        AllEnvironments {
            world: self.world,
            from: Viewer {
                host: self.host.index(),
                sees_all_environments: true,
            },
        }
    }

    /// Returns the endpoints that have this key, without visiting the others. A type must always use the same `key_of`.
    #[doc(hidden)]
    #[must_use]
    pub fn endpoints_with_key<E: Endpoint>(&self, key: &str, key_of: fn(&E) -> &str) -> Vec<(HostView<'w>, &'w E)> {
        let (world, own) = (self.world, self.host.index());
        world.flag_lookup_if_incomplete(self.host.into(), &world.hosts_missing_endpoints);

        let lookup = Lookup::EndpointWithKey(TypeId::of::<E>(), key.to_owned());
        let found = world.find_once(lookup, world.endpoints.len(), |index| {
            world.endpoints[index].get().map(key_of) == Some(key)
        });
        found
            .iter()
            .map(|index| &world.endpoints[*index])
            .filter(|one| world.cluster.is_visible(own, one.host))
            .filter_map(|one| Some((world.host_view(one.host), one.get()?)))
            .collect()
    }

    /// Returns the error to report when no endpoint of the role `R` is found.
    ///
    /// `is_match` selects the instances of `R` that could have exposed the endpoint. If the `expose` method of such an
    /// instance failed, that failure is already reported, so `error` is hidden.
    ///
    /// ```
    /// # use mesos_iac::prelude::*;
    /// # #[derive(Debug, Clone)]
    /// # struct BrokerAt { address: String }
    /// # impl Endpoint for BrokerAt {}
    /// # #[derive(Role, Clone)]
    /// # #[role(name = "broker")]
    /// # #[resource(package("broker"))]
    /// # struct Broker { name: String }
    /// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
    /// let Some((_, broker)) = cx.endpoints::<BrokerAt>().into_iter().next() else {
    ///     let error = Error::message("missing broker `orders`: no host exposes it");
    ///     return Err(cx.no_endpoint_of(|broker: &Broker| broker.name == "orders", error));
    /// };
    /// # let _ = broker.address;
    /// # Ok(())
    /// # }
    /// ```
    #[must_use = "return this error; otherwise, the role continues without the endpoint"]
    pub fn no_endpoint_of<R: Role>(&self, is_match: impl Fn(&R) -> bool, error: impl Into<Error>) -> Error {
        match self.world.has_failed_expose(is_match) {
            true => Error::Follows(Consequence(Box::new(error.into()))),
            false => error.into(),
        }
    }

    /// Returns the endpoint of type `E` on this host. If several roles expose one, returns the endpoint of the first
    /// role. But that is an error if one of these roles is an instance; see [`Cx::endpoints_here`].
    ///
    /// Use this method for optional features. For example, configure monitoring for a daemon only if the daemon runs on
    /// this host:
    ///
    /// ```
    /// # use mesos_iac::prelude::*;
    /// # #[derive(Debug, Clone)]
    /// # struct Broker { port: u16 }
    /// # impl Endpoint for Broker {}
    /// # fn declare(cx: &mut Cx<'_>) {
    /// if let Some(broker) = cx.endpoint_here::<Broker>() {
    ///     cx.add(file("/etc/exporter.conf").content(format!("target=127.0.0.1:{}\n", broker.port)));
    /// }
    /// # }
    /// ```
    #[must_use]
    #[track_caller]
    pub fn endpoint_here<E: Endpoint>(&self) -> Option<E> {
        let mut found = self.local_endpoints().iter().filter(|one| one.get::<E>().is_some());
        let first = found.next()?;
        let is_instance = |one: &EndpointInstance| instance_of(one.role).is_some();
        if let Some(second) = found.find(|other| other.role != first.role && (is_instance(first) || is_instance(other)))
        {
            let message = format!(
                "ambiguous endpoint {}: roles {} and {} both expose it",
                short_type_name(std::any::type_name::<E>()),
                short_role_name(first.role),
                short_role_name(second.role)
            );
            let problem = Problem::new(Code::FailedDeclaration, message).on(self.host.label());
            let roles = self.world.roles[self.host.index()].iter();
            let exposing = roles.filter(|role| [first.role, second.role].contains(&role.name()));
            let problem = problem.at("used", Location::caller());
            let problem = exposing.fold(problem, |problem, role| problem.at("assigned", role.at.clone()));
            if let Ok(mut problems) = self.lookup_problems.lock() {
                problems.push(problem.hint("use `cx.endpoints_here()`, which returns all of them"));
            }
        }
        first.get().cloned()
    }

    /// Returns all endpoints of type `E` on this host, in the order of the roles.
    #[must_use]
    pub fn endpoints_here<E: Endpoint>(&self) -> Vec<E> {
        self.local_endpoints()
            .iter()
            .filter_map(EndpointInstance::get)
            .cloned()
            .collect()
    }

    pub(crate) fn local_endpoints(&self) -> &[EndpointInstance] {
        // The endpoints are sorted by host.
        let (all, host) = (&self.world.endpoints, self.host.index());
        &all[all.partition_point(|one| one.host < host)..all.partition_point(|one| one.host <= host)]
    }
}
