//! Apps and jobs that run on the cluster, and the interface to their schedulers.

use crate::model::{Catalog, Endpoint, Entry, HostView, Problems, Role, World};
use crate::words::{Location, ResourceId};
use dyn_clone::DynClone;
use serde_json::Value as Json;
use std::any::Any;
use std::fmt;

/// An app or job that a scheduler runs on the cluster, such as an app of Marathon or a job of Chronos. Passed to
/// [`ClusterBuilder::workload`](crate::model::ClusterBuilder::workload).
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not a workload",
    label = "not a workload",
    note = "create one with a builder of `mesos_iac::workloads`, such as `app(\"/web\")` or `job(\"report\")`"
)]
pub trait Workload: Any + DynClone + fmt::Debug + Send + Sync {
    /// Returns the scheduler that runs the workload.
    fn scheduler(&self) -> &'static dyn Scheduler;

    /// Returns the location of the workload's declaration.
    fn declared_at(&self) -> &Location;
}

dyn_clone::clone_trait_object!(Workload);

/// A scheduler such as Marathon or Chronos. It compiles all of its workloads in one call.
pub trait Scheduler: Sync {
    /// Returns the name, such as `marathon`.
    fn name(&self) -> &'static str;

    /// Compiles the workloads to resources for each host that can reach the scheduler's API. Does no I/O.
    ///
    /// # Errors
    /// At least one workload is invalid. The error lists all problems.
    fn compile(&self, workloads: &[&dyn Workload], cx: &WorkloadCx<'_>) -> Result<Scheduled, Problems>;
}

/// A scheduler that `deploy --prune` also visits if it has no workloads.
#[doc(hidden)]
pub struct PrunedScheduler(pub &'static dyn Scheduler);

inventory::collect!(PrunedScheduler);

/// The cluster as seen by a scheduler.
pub struct WorkloadCx<'w> {
    world: &'w World<'w>,
    is_forced: bool,
}

impl<'w> WorkloadCx<'w> {
    pub(crate) const fn new(world: &'w World<'w>, is_forced: bool) -> Self {
        Self { world, is_forced }
    }

    /// Returns whether a change may cancel an unfinished deployment.
    #[must_use]
    #[doc(hidden)]
    pub const fn is_forced(&self) -> bool {
        self.is_forced
    }

    /// Returns the name of the cluster.
    #[must_use]
    pub fn cluster_name(&self) -> &'w str {
        self.world.cluster.name()
    }

    /// Returns all endpoints of type `E`, each with its host. The result is in host order.
    #[must_use]
    pub fn endpoints<E: Endpoint>(&self) -> Vec<(HostView<'w>, E)> {
        let mut endpoints = self.endpoints_with_pools::<E>();
        endpoints.retain(|(host, _)| !host.host().is_pool());
        endpoints
    }

    /// Like [`Self::endpoints`], but also returns those of pools. A pool can run workloads, but cannot deploy them.
    #[must_use]
    #[doc(hidden)]
    pub fn endpoints_with_pools<E: Endpoint>(&self) -> Vec<(HostView<'w>, E)> {
        self.world.endpoints_of()
    }

    /// Returns whether a role of type `R` failed to declare its endpoints, because its `expose` method failed. In that
    /// case, a scheduler need not report the missing endpoints as a second error.
    #[must_use]
    pub fn lacks_endpoints_of<R: Role>(&self) -> bool {
        self.world.has_failed_expose(|_: &R| true)
    }
}

/// The compiled workloads of a scheduler.
#[derive(Debug, Default)]
pub struct Scheduled {
    /// The workloads, in order of deployment.
    pub workloads: Vec<DeployedWorkload>,
    /// The hosts that can reach the scheduler's API. A deployment tries them in this order.
    pub hosts: Vec<ScheduledHost>,
}

/// A host from which the workloads can be deployed, with the resources that deploy them.
#[derive(Debug)]
pub struct ScheduledHost {
    /// The index of the host in the cluster.
    pub host: usize,
    /// The resources that deploy the workloads, in dependency order.
    pub entries: Vec<Entry>,
    /// The resource that removes workloads which are no longer defined.
    pub leftovers: Option<Entry>,
}

/// A workload as it is sent to the scheduler.
#[derive(Debug, Clone, PartialEq)]
pub struct DeployedWorkload {
    /// The ID of the resource that deploys the workload.
    pub id: ResourceId,
    /// The workload's name in the scheduler, such as `/shop/web`.
    pub name: String,
    /// The number of instances, if specified.
    pub instances: Option<u32>,
    /// The JSON body that is sent to the scheduler. For a secret, it holds the source instead of the value.
    pub json: Json,
    /// The location of the workload's declaration.
    pub at: Location,
}

/// The compiled workloads of a scheduler, with a catalog for each host.
#[derive(Debug, Clone, PartialEq)]
pub struct Deployment {
    /// The name of the scheduler.
    pub scheduler: String,
    /// The workloads, in order of deployment.
    pub workloads: Vec<DeployedWorkload>,
    /// Alternative catalogs, one for each host that can reach the scheduler's API. A deployment tries the hosts in this
    /// order, and applies only one of the catalogs.
    pub catalogs: Vec<DeploymentCatalog>,
}

/// The catalog that deploys workloads from one host.
#[derive(Debug, Clone, PartialEq)]
pub struct DeploymentCatalog {
    /// The catalog with the resources that deploy the workloads.
    pub catalog: Catalog,
    /// The resource that removes workloads which are no longer defined.
    pub leftovers: Option<Entry>,
}
