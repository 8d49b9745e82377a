//! Renders the JSON of an app in the format that each Marathon version expects.

use super::app::{App, EnvValue, KillSelection};
use super::container::{Container, Network, Runtime, Volume, VolumeSource};
use super::port::Port;
use super::version::{Feature, MarathonVersion as _};
use crate::model::Problems;
use crate::roles::Version;
use crate::workloads::json::{ObjectBuilder, json_number, string_pairs_to_json};
use serde_json::{Value as Json, json};

impl App {
    /// Returns the JSON of the app for this version of Marathon. Secrets appear as references, not as their values.
    ///
    /// # Errors
    /// This Marathon version would reject the app, or does not support one of the app's settings. See
    /// [`App::problems`].
    pub fn render(&self, version: Version) -> Result<Json, Problems> {
        self.problems(version).into_result(())?;
        Ok(self.to_json(version))
    }

    pub(crate) fn to_json(&self, version: Version) -> Json {
        let mut json = self.to_unpatched_json(version);
        for patch in &self.patches {
            // Ignore an invalid patch here, because `App::problems` reports it.
            let _reported = patch.apply(&mut json);
        }
        json
    }

    fn health_check_to_json(&self, check: &super::HealthCheck, version: Version) -> Json {
        let mut json = check.to_json();
        // Since 1.5, Marathon adds the index to a new app only if that app names its ports.
        let lacks_port = check.command.is_none() && check.port.is_none() && check.port_index.is_none();
        if lacks_port && version.has_networks_field() && self.has_default_port() {
            json["portIndex"] = 0.into();
        }
        json
    }

    pub(super) fn to_unpatched_json(&self, version: Version) -> Json {
        let mut object = ObjectBuilder::new();
        object
            .set("id", self.id.as_str())
            .set_if_some("cmd", self.cmd.as_deref());
        object.set_list("args", self.args.iter().map(|argument| argument.as_str().into()));
        object
            .set_if_some("cpus", self.cpus.map(json_number))
            .set_if_some("mem", self.mem.map(json_number));
        object
            .set_if_some("disk", self.disk.map(json_number))
            .set_if_some("gpus", self.gpus);
        object
            .set_if_some("instances", self.instances)
            .set_if_some("user", self.user.as_deref());
        // Send `env` and `labels` even if they are empty. Otherwise, Marathon would keep entries that were removed from
        // the definition.
        let env = self
            .env
            .iter()
            .map(|(name, value)| (name.clone(), env_value_to_json(value)));
        object.set("env", Json::Object(env.collect()));
        object.set("labels", string_pairs_to_json(&self.labels));
        if version.has(Feature::FETCH) {
            object.set(
                "fetch",
                self.fetch.iter().map(|uri| json!({ "uri": uri })).collect::<Vec<_>>(),
            );
        } else {
            object.set("uris", self.fetch.clone());
        }
        if let Some(ports) = &self.ports {
            if version.has(Feature::PORT_DEFINITIONS) || ports.iter().any(Port::has_extra_settings) {
                object.set("portDefinitions", ports.iter().map(Port::to_json).collect::<Vec<_>>());
            } else {
                object.set("ports", ports.iter().map(|port| port.number).collect::<Vec<_>>());
            }
        }
        let network = self.container.as_ref().map(|container| &container.network);
        let network = network.unwrap_or(&Network::Host);
        // If an app is not on the host network, Marathon 1.5 and later always report `requirePorts: false`. Send
        // `false` for such an app, because `true` would show up as a difference in every plan.
        let is_supported = !version.has_networks_field() || *network == Network::Host;
        object.set("requirePorts", self.require_ports && is_supported);
        object.set_if_some(
            "container",
            self.container.as_ref().map(|container| container.to_json(version)),
        );
        match network {
            Network::Host if version.has_networks_field() => {
                object.set("networks", json!([{ "mode": "host" }]));
            }
            Network::Bridge if version.has_networks_field() => {
                object.set("networks", json!([{ "mode": "container/bridge" }]));
            }
            Network::Named(name) if version.has_networks_field() => {
                object.set("networks", json!([{ "mode": "container", "name": name }]));
            }
            Network::Host | Network::Bridge => {}
            Network::Named(name) => {
                object.set("ipAddress", json!({ "networkName": name }));
            }
        }
        object.set(
            "constraints",
            self.constraints
                .iter()
                .map(super::Constraint::to_json)
                .collect::<Vec<_>>(),
        );
        object.set_if_some("acceptedResourceRoles", self.accepted_roles.clone());
        object.set(
            "healthChecks",
            self.health_checks
                .iter()
                .map(|check| self.health_check_to_json(check, version))
                .collect::<Vec<_>>(),
        );
        if version.has(Feature::READINESS_CHECKS) || !self.readiness_checks.is_empty() {
            object.set(
                "readinessChecks",
                self.readiness_checks
                    .iter()
                    .map(super::ReadinessCheck::to_json)
                    .collect::<Vec<_>>(),
            );
        }
        if self.min_health_capacity.is_some() || self.max_over_capacity.is_some() {
            let mut upgrade = ObjectBuilder::new();
            // Set both capacities even if the app declares only one, because Marathon 1.5 and later require both.
            let default = if self.has_persistent_volume() { 0.0 } else { 1.0 };
            let max_over_capacity = self
                .max_over_capacity
                .or(version.has(Feature::OVER_CAPACITY).then_some(default));
            upgrade.set(
                "minimumHealthCapacity",
                json_number(self.min_health_capacity.unwrap_or(1.0)),
            );
            upgrade.set_if_some("maximumOverCapacity", max_over_capacity.map(json_number));
            object.set("upgradeStrategy", upgrade.build());
        }
        object.set_if_some("backoffSeconds", self.backoff_seconds);
        object.set_if_some("backoffFactor", self.backoff_factor.map(json_number));
        object.set_if_some("maxLaunchDelaySeconds", self.max_launch_delay);
        object.set_if_some("taskKillGracePeriodSeconds", self.kill_grace);
        object.set_if_some(
            "killSelection",
            self.kill_selection.map(|selection| match selection {
                KillSelection::YoungestFirst => "YOUNGEST_FIRST",
                KillSelection::OldestFirst => "OLDEST_FIRST",
            }),
        );
        object.set("dependencies", self.dependencies.clone());
        for (name, value) in &self.fields {
            object.set(name, value.clone());
        }
        object.build()
    }
}

fn env_value_to_json(value: &EnvValue) -> Json {
    match value {
        EnvValue::Plain(text) => text.as_str().into(),
        EnvValue::Secret(secret) => serde_json::to_value(secret).unwrap_or_default(),
    }
}

impl Container {
    fn to_json(&self, version: Version) -> Json {
        let mut object = ObjectBuilder::new();
        object.set(
            "type",
            match self.runtime {
                Runtime::Docker => "DOCKER",
                Runtime::Mesos => "MESOS",
            },
        );
        // Unless the container is on the host network, send the list of port mappings even if it is empty. If the list
        // were missing, Marathon would add a default mapping.
        let mappings = || {
            let mappings = self.mappings.iter().map(super::PortMapping::to_json);
            (self.network != Network::Host).then(|| mappings.collect::<Vec<_>>())
        };
        if let Some(image) = &self.image {
            let mut docker = ObjectBuilder::new();
            docker.set("image", image.as_str());
            if !version.has_networks_field() && self.runtime == Runtime::Docker {
                docker.set(
                    "network",
                    match self.network {
                        Network::Host => "HOST",
                        Network::Bridge => "BRIDGE",
                        Network::Named(_) => "USER",
                    },
                );
                docker.set_if_some("portMappings", mappings());
            }
            // Send `privileged`, `forcePullImage` and `parameters` even when they are off or empty, provided that this
            // Marathon version supports them. Otherwise, an update could not turn them off.
            let has_options = version.has(Feature::DOCKER_OPTIONS);
            let is_docker = self.runtime == Runtime::Docker;
            if self.privileged || (has_options && is_docker) {
                docker.set("privileged", self.privileged);
            }
            if self.force_pull || has_options {
                docker.set("forcePullImage", self.force_pull);
            }
            if !self.parameters.is_empty() || (has_options && is_docker) {
                let parameters = self.parameters.iter();
                docker.set(
                    "parameters",
                    parameters
                        .map(|(key, value)| json!({ "key": key, "value": value }))
                        .collect::<Vec<_>>(),
                );
            }
            object.set("docker", docker.build());
        }
        if version.has_networks_field() {
            object.set_if_some("portMappings", mappings());
        }
        object.set("volumes", self.volumes.iter().map(Volume::to_json).collect::<Vec<_>>());
        object.build()
    }
}

impl Volume {
    fn to_json(&self) -> Json {
        let mut object = ObjectBuilder::new();
        object.set("containerPath", self.container_path.as_str());
        match &self.source {
            VolumeSource::Host(path) => object.set("hostPath", path.as_str()),
            VolumeSource::Persistent(megabytes) => object.set("persistent", json!({ "size": megabytes })),
        };
        object.set("mode", if self.read_only { "RO" } else { "RW" });
        object.build()
    }
}
