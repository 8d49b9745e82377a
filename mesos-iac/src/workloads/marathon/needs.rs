//! Describes what an app needs from a Mesos agent.

use super::app::App;
use super::container::{Network, Runtime, VolumeSource};
use super::group::AppGroup;
use super::health::HealthProtocol;
use crate::model::Cluster;
use crate::workloads::offers::{Containerizer, Demand};
use std::any::Any;

/// Returns the apps of a cluster, including those in groups.
pub(crate) fn declared_apps(cluster: &Cluster) -> Vec<App> {
    let mut apps = Vec::new();
    for workload in cluster.workloads() {
        let any: &dyn Any = workload;
        apps.extend(any.downcast_ref::<App>().cloned());
        apps.extend(any.downcast_ref::<AppGroup>().into_iter().flat_map(AppGroup::apps));
    }
    apps
}

impl App {
    fn uses_host_network(&self) -> bool {
        self.container
            .as_ref()
            .is_none_or(|container| container.network == Network::Host)
    }

    pub(crate) fn has_persistent_volume(&self) -> bool {
        let mut volumes = self.container.iter().flat_map(|container| &container.volumes);
        volumes.any(|volume| matches!(volume.source, VolumeSource::Persistent(_)))
    }

    /// Returns the needs of one instance. Returns `None` if the app has no instances, or if its JSON is edited directly.
    pub(crate) fn demand(&self) -> Option<Demand> {
        let is_edited = |field| self.fields.contains_key(field);
        if self.instances == Some(0)
            || !self.patches.is_empty()
            || is_edited("container")
            || is_edited("acceptedResourceRoles")
        {
            return None;
        }
        let volumes = self.container.iter().flat_map(|container| &container.volumes);
        let volumes = volumes.filter_map(|volume| match volume.source {
            VolumeSource::Persistent(megabytes) => u32::try_from(megabytes).ok().map(f64::from),
            VolumeSource::Host(_) => None,
        });
        let mappings = self.container.iter().flat_map(|container| &container.mappings);
        Some(Demand {
            label: format!("app `{}`", self.id),
            location: self.location.clone(),
            instances: self.instances.unwrap_or(1).into(),
            constraints: self.constraints.clone(),
            containerizer: match &self.container {
                Some(container) if container.runtime == Runtime::Docker => Containerizer::Docker,
                Some(container) if container.image.is_some() => Containerizer::MesosWithImage,
                _ => Containerizer::Mesos,
            },
            accepted_roles: self.accepted_roles.clone(),
            role: self
                .fields
                .get("role")
                .and_then(|role| role.as_str())
                .map(str::to_owned),
            // The fallbacks are the defaults of Marathon.
            amounts: vec![
                ("cpus", self.cpus.unwrap_or(1.0)),
                ("mem", self.mem.unwrap_or(128.0)),
                ("disk", self.disk.unwrap_or(0.0) + volumes.sum::<f64>()),
                ("gpus", self.gpus.map_or(0.0, f64::from)),
            ],
            fixed_ports: self.fixed_host_ports(),
            port_count: match self.container.as_ref().map(|container| &container.network) {
                None | Some(Network::Host) => self.ports.as_ref().map_or(0, Vec::len),
                Some(Network::Bridge) => mappings.count(),
                Some(Network::Named(_)) => mappings.filter(|mapping| mapping.host.is_some()).count(),
            },
        })
    }

    /// Returns a port that the app's image probably listens on, while its health check asks a random port. Marathon
    /// takes the number only as a service port, unless the app requires its ports.
    pub(crate) fn find_port_that_checks_miss(&self) -> Option<u16> {
        let has_image = self
            .container
            .as_ref()
            .is_some_and(|container| container.image.is_some());
        let mut texts = self.cmd.iter().chain(&self.args);
        if !has_image || !self.uses_host_network() || self.require_ports || texts.any(|text| text.contains("PORT")) {
            return None;
        }
        let checks = self.health_checks.iter();
        let mut by_index = checks.filter(|check| check.protocol != HealthProtocol::Command && check.port.is_none());
        // Numbers from 10000 are the usual service ports.
        by_index.find_map(|check| {
            let port = self.ports.as_ref()?.get(check.port_index.unwrap_or(0))?.number;
            (1..10_000).contains(&port).then_some(port)
        })
    }
}
