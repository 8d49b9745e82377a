//! Finds Marathon apps whose first deployment succeeds, but whose later updates can never finish.

use super::app::App;
use super::container::VolumeSource;
use super::needs::declared_apps;
use super::placement::placement;
use super::scheduler::may_offer_port;
use crate::model::Cluster;
use crate::words::Location;
use crate::workloads::agent::AgentView;
use crate::workloads::compile::candidate_agents;

/// An app whose updates can never finish. Its old instances occupy a fixed host port on every eligible Mesos agent, so
/// no new instance can start.
pub(crate) struct StuckApp {
    pub(crate) id: String,
    pub(crate) location: Location,
    pub(crate) port: u16,
    pub(crate) instances: u32,
    /// Value of [`App::minimum_health_capacity`] that would let updates finish. It allows Marathon to stop an old
    /// instance before starting a new one.
    pub(crate) working_capacity: f64,
}

/// Returns the apps whose updates would never finish. Marathon keeps such an app's old instances until the new ones are
/// healthy, but the new ones cannot start while the old ones occupy the host port.
pub(crate) fn find_stuck_apps(cluster: &Cluster, agents: &[AgentView]) -> Vec<StuckApp> {
    let apps = declared_apps(cluster);
    apps.iter().filter_map(|app| to_stuck_app(app, agents)).collect()
}

fn to_stuck_app(app: &App, agents: &[AgentView]) -> Option<StuckApp> {
    let volumes = app.container.iter().flat_map(|container| &container.volumes);
    let has_persistent_volumes = volumes
        .into_iter()
        .any(|volume| matches!(volume.source, VolumeSource::Persistent(_)));
    let default = if has_persistent_volumes { 0.5 } else { 1.0 };
    let instances = app.instances.unwrap_or(1);
    let kept = (app.min_health_capacity.unwrap_or(default) * f64::from(instances)).ceil();
    if instances == 0 || kept < f64::from(instances) {
        return None;
    }
    let placement = placement(&app.constraints, agents);
    let is_occupied = |port: &u16| {
        let hosts = candidate_agents(&placement, agents).filter(|agent| may_offer_port(agent, *port));
        (1..=u64::from(instances)).contains(&hosts.map(AgentView::agent_count).sum::<u64>())
    };
    Some(StuckApp {
        id: app.id.clone(),
        location: app.location.clone(),
        port: app.fixed_host_ports().into_iter().find(is_occupied)?,
        instances,
        working_capacity: if instances == 1 { 0.0 } else { 0.5 },
    })
}
