//! The values that a release of Marathon adds to an app or drops from it, after `AppDefinition` and `app.raml`.

use super::app::App;
use super::container::Network;
use super::health::HealthProtocol;
use super::version::{Feature, MarathonVersion as _};
use crate::roles::Version;
use serde_json::{Value as Json, json};

impl App {
    pub(super) fn has_default_port(&self) -> bool {
        self.ports.is_none() && self.container.as_ref().is_none_or(|own| own.network == Network::Host)
    }

    /// Returns the values that a new app gets for the optional settings. Each list of checks has one object.
    pub(super) fn defaults(&self, version: Version) -> Json {
        let (minimum, over) = if self.has_persistent_volume() {
            (0.5, 0)
        } else {
            (1.0, 1)
        };
        let mut defaults = json!({
            "cpus": 1, "mem": 128, "disk": 0, "gpus": 0, "backoffSeconds": 1, "backoffFactor": 1.15,
            "maxLaunchDelaySeconds": if version >= Version::new(1, 8, 0) { 300 } else { 3600 },
            "killSelection": "YOUNGEST_FIRST",
            "upgradeStrategy": { "minimumHealthCapacity": minimum },
            "healthChecks": {
                "gracePeriodSeconds": 300, "intervalSeconds": 60, "timeoutSeconds": 20, "maxConsecutiveFailures": 3,
                "delaySeconds": 15,
            },
            "readinessChecks": { "intervalSeconds": 30, "timeoutSeconds": 10 },
        });
        if version >= Version::new(0, 8, 0) {
            defaults["upgradeStrategy"]["maximumOverCapacity"] = over.into();
        }

        let declared = self.to_json(version);
        if self.has_default_port()
            && ["ports", "portDefinitions", "ipAddress"]
                .iter()
                .all(|name| declared[name].is_null())
        {
            let (name, ports) = match (version.major(), version.minor()) {
                (0, ..8) => ("ports", json!([])),
                (0, _) => ("ports", json!([0])),
                (1, ..4) => ("portDefinitions", json!([{ "port": 0, "protocol": "tcp" }])),
                _ => (
                    "portDefinitions",
                    json!([{ "port": 0, "protocol": "tcp", "name": "default" }]),
                ),
            };
            defaults[name] = ports;
        }
        defaults
    }

    /// Returns a setting that the release would accept but not store, and what to do.
    pub(crate) fn find_dropped_setting(&self, version: Version) -> Option<(String, &'static str)> {
        let has_unused_delay = self.health_checks.iter().any(|check| {
            let is_of_marathon = matches!(
                check.protocol,
                HealthProtocol::Http | HealthProtocol::Https | HealthProtocol::Tcp
            );
            // Since 1.5, such a check shows the default.
            is_of_marathon
                && check
                    .delay
                    .is_some_and(|delay| delay != 15 || !version.has_networks_field())
        });

        let (setting, hint) = if has_unused_delay {
            (
                "the delay of a health check that it runs itself",
                "use `.grace_seconds(…)`, or a check that Mesos runs",
            )
        } else if version.lacks(Feature::LABELS) && !self.labels.is_empty() {
            ("labels", "remove them, or use Marathon 0.8 or later")
        } else {
            return None;
        };
        Some((format!("Marathon {version} drops {setting}"), hint))
    }
}
