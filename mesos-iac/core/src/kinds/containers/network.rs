use super::engine::{Engine, engine_methods, json_items, json_text, validate_object_name};
use crate::kinds::prelude::*;
use crate::network::parse_subnet;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::net::IpAddr;

const OPTIONS_LABEL: &str = "mesos-iac.options";

/// Ensures that a Docker or Podman network exists.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(container_network("backend").subnet("172.30.0.0/24").internal());
/// # Ok(())
/// # }
/// ```
///
/// An existing network whose settings differ from the declared ones is replaced. The replacement fails while containers
/// use the network.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource, Builder)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.container-network", key = key)]
#[builder(container_network, check = validate)]
pub struct ContainerNetwork {
    #[param(computed = key)]
    key: String,
    #[param(argument)]
    name: String,
    #[param(skip)]
    engine: Engine,
    /// Ensures that the network does not exist.
    #[param(absent)]
    present: bool,
    #[param(skip)]
    settings: Settings,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Settings {
    driver: Option<String>,
    subnets: Vec<String>,
    gateways: Vec<String>,
    is_internal: bool,
    options: BTreeMap<String, String>,
}

#[reference]
impl ContainerNetworkBuilder {
    /// Sets the driver, such as `macvlan`. Defaults to `bridge`.
    pub fn driver(mut self, driver: impl Into<String>) -> Self {
        self.resource.settings.driver = Some(driver.into());
        self
    }

    /// Adds an IPv4 or IPv6 subnet, such as `172.30.0.0/24`. By default, the engine chooses an IPv4 subnet.
    pub fn subnet(mut self, subnet: impl Into<String>) -> Self {
        self.resource.settings.subnets.push(subnet.into());
        self
    }

    /// Makes `address` the gateway of the subnet that contains it. By default, the gateway is the first address of the
    /// subnet.
    pub fn gateway(mut self, address: impl Into<String>) -> Self {
        self.resource.settings.gateways.push(address.into());
        self
    }

    /// Isolates the network, so that it has no route to other networks.
    pub const fn internal(mut self) -> Self {
        self.resource.settings.is_internal = true;
        self
    }

    /// Sets a driver option, such as `parent`.
    pub fn option(mut self, name: impl Into<String>, value: impl Into<String>) -> Self {
        self.resource.settings.options.insert(name.into(), value.into());
        self
    }
}

engine_methods!(ContainerNetworkBuilder, resource);

fn subnet_contains(subnet: &str, address: &str) -> bool {
    parse_subnet(subnet)
        .zip(address.parse::<IpAddr>().ok())
        .is_some_and(|(subnet, address)| subnet.contains(&address))
}

impl ContainerNetwork {
    fn key(&self) -> String {
        self.engine.resource_key(&self.name)
    }

    fn compare_settings(&self, network: &Value, diff: &mut Diff) {
        let settings = &self.settings;
        diff.compare(
            "driver",
            Some(json_text(&network["Driver"])),
            settings.driver.as_deref(),
        );
        diff.compare(
            "internal",
            Some(network["Internal"] == true),
            Some(settings.is_internal),
        );
        let ranges = json_items(&network["IPAM"]["Config"]);
        let mut compare = |property, field: &str, wanted: &[String], is_same: fn(&str, &str) -> bool| {
            let current: Vec<&str> = ranges.iter().map(|range| json_text(&range[field])).collect();
            if !wanted
                .iter()
                .all(|wanted| current.iter().any(|current| is_same(current, wanted)))
            {
                diff.push(property, current.join(" "), wanted.join(" "));
            }
        };
        compare("subnet", "Subnet", &settings.subnets, |a, b| {
            parse_subnet(a) == parse_subnet(b)
        });
        compare("gateway", "Gateway", &settings.gateways, |a, b| {
            a.parse::<IpAddr>() == b.parse()
        });
        // Podman renames or hides some options, so a label records them.
        let is_recorded =
            self.engine.is_podman && network["Labels"][OPTIONS_LABEL] == *json!(settings.options).to_string();
        for (name, value) in settings.options.iter().filter(|_| !is_recorded) {
            diff.compare(
                &format!("option {name}"),
                network["Options"][name].as_str(),
                Some(value),
            );
        }
    }
}

impl Converge for ContainerNetwork {
    fn validate(&self) -> Result<()> {
        validate_object_name("network", &self.name)?;
        let Settings { subnets, gateways, .. } = &self.settings;
        for subnet in subnets {
            let expected = "the first address and a prefix length, such as `172.30.0.0/24`";
            require_valid(parse_subnet(subnet).is_some(), "subnet", subnet, expected)?;
        }
        // A subnet that cannot be parsed here contains a placeholder for an observed value, because the loop above has
        // rejected invalid subnets. The range of such a subnet is not known yet, so assume that it contains the
        // gateway.
        let may_contain = |subnet: &str, gateway| parse_subnet(subnet).is_none() || subnet_contains(subnet, gateway);
        gateways.iter().try_for_each(|gateway| {
            let is_valid = subnets.iter().any(|subnet| may_contain(subnet, gateway));
            require_valid(is_valid, "gateway", gateway, "an address in a `.subnet(…)`")
        })
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        // The API also accepts the start of a network ID, so the name `db` could find a network whose ID starts with
        // `db`. Check the name of the result.
        let network = self.engine.get(system, &format!("/networks/{}", self.name))?;
        match (network.filter(|network| network["Name"] == *self.name), self.present) {
            (None, true) => diff.push("exists", Shown::Absent, true),
            (Some(_), false) => diff.push("exists", true, Shown::Absent),
            (None, false) => {}
            (Some(network), true) => {
                self.compare_settings(&network, &mut diff);
                if let Some(change) = diff.changes.first()
                    && let Some(user) = self
                        .engine
                        .list(system, "/containers/json", "network", &self.name)?
                        .first()
                {
                    return Err(Error::message(format!(
                        "cannot change the {} of the network {}: the container {} uses it; use a new name",
                        change.property,
                        self.key,
                        json_text(&user["Names"][0]).trim_start_matches('/')
                    )));
                }
            }
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        if !self.present || !diff.has("exists") {
            self.engine.delete(system, &format!("/networks/{}", self.name))?;
        }
        if !self.present {
            return Ok(());
        }
        let settings = &self.settings;
        let range = |subnet: &String| {
            let gateway = settings
                .gateways
                .iter()
                .find(|gateway| subnet_contains(subnet, gateway));
            json!({ "Subnet": subnet, "Gateway": gateway })
        };
        let mut body = json!({
            "Name": self.name,
            "CheckDuplicate": true,
            "Driver": settings.driver.as_deref().unwrap_or("bridge"),
            "Internal": settings.is_internal,
            "EnableIPv6": settings.subnets.iter().any(|subnet| subnet.contains(':')),
            "IPAM": { "Driver": "default", "Config": settings.subnets.iter().map(range).collect::<Value>() },
            "Options": settings.options,
        });
        if self.engine.is_podman && !settings.options.is_empty() {
            body["Labels"] = json!({ OPTIONS_LABEL: json!(settings.options).to_string() });
        }
        self.engine.post(system, "/networks/create", Some(&body))
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        let absent = Self {
            present: false,
            ..self.clone()
        };
        self.present.then(|| Box::new(absent) as _)
    }

    fn effects(&self) -> Effects {
        self.engine.effects("network", &self.name, self.present)
    }
}
