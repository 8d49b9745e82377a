//! Rules that Mesos applies to the values of single flags, beyond their format.

use super::{FormError, MesosDuration, json_fields};
use crate::roles::Version;
use crate::roles::mesos::{GrammarError, Resources, RoleName, Value};
use serde_json::Value as Json;
use std::collections::BTreeSet;

/// Checks the value of the flag `name` of a master or an agent. The value already has the format of the flag.
pub(super) fn check_value(name: &str, text: &str, version: Version) -> Result<(), FormError> {
    let is_since = |major, minor| version >= Version::new(major, minor, 0);
    let reject_if = |is_invalid: bool, expected: &str| match is_invalid {
        true => Err(FormError::invalid("value", text, expected)),
        false => Ok(()),
    };
    let count_items = |prefix: &str| {
        let items = text.split(',');
        items
            .filter(|item| item.starts_with(prefix) && *item != "network/ports")
            .count()
    };
    match name {
        "offer_timeout" => reject_if(text.parse::<MesosDuration>()?.get().is_zero(), "more than 0"),
        "authenticators" => reject_if(text.contains(','), "a single authenticator"),
        "advertise_port" => reject_if(text == "0", "1-65535"),
        "ip" | "advertise_ip" => reject_if(text.contains(':'), "an IPv4 address"),
        "ip6" => reject_if(!text.contains(':'), "an IPv6 address"),
        "resources" => text.parse::<Resources>().map_or(Ok(()), |resources| {
            resources
                .check_disk_sources()
                .map_err(|error| FormError::new(error.to_string()))
        }),
        "logbufsecs" | "quorum" | "offer_constraints_re2_max_program_size" => {
            reject_if(text.parse::<i32>().is_err(), "at most 2147483647")
        }
        "recover" => reject_if(
            text == "cleanup",
            "`reconnect`, because the agent exits after a cleanup",
        ),
        "containerizers" if is_since(1, 1) => reject_repeated("item", text.split(',')),
        "isolation" if is_since(1, 0) => {
            reject_repeated("item", text.split(','))?;
            reject_if(
                is_since(1, 5) && count_items("filesystem/") > 1,
                "at most one `filesystem/` isolator",
            )?;
            reject_if(
                is_since(1, 5) && count_items("network/") > 1,
                "at most one `network/` isolator",
            )
        }
        "roles" if is_since(0, 27) => text.split(',').try_for_each(|role| {
            let role = role.parse::<RoleName>();
            role.map(drop)
                .map_err(|error: GrammarError| FormError::new(error.to_string()))
        }),
        "weights" => reject_if(parse_weights(text).is_none(), "`ROLE=WEIGHT,…` with weights above 0"),
        "min_allocatable_resources" => {
            let mut amounts = text.split(['|', ';']).filter(|item| !item.is_empty());
            let is_amount = |item: &str| {
                let value = item.split_once(':').filter(|(name, _)| !name.trim().is_empty());
                let value = value.map(|(_, value)| Value::read(value));
                matches!(value, Some(Ok(Value::Scalar(_))))
            };
            reject_if(!amounts.all(is_amount), "amounts such as `cpus:0.01|mem:32`")
        }
        "volume_gid_range" | "xfs_project_range" | "container_ports_isolated_range" => {
            let is_valid = matches!(Value::read(text), Ok(Value::Ranges(ranges))
                if ranges.iter().all(|(_, last)| u32::try_from(*last).is_ok()));
            reject_if(!is_valid, "ranges such as `[10000-20000]`")
        }
        _ => match serde_json::from_str(text) {
            Ok(json @ Json::Object(_)) => check_json(name, &json, version),
            _ => Ok(()),
        },
    }
}

/// Returns the roles in the value of `--weights`, or `None` if the value is invalid.
pub(super) fn parse_weights(text: &str) -> Option<Vec<&str>> {
    let items = text.split(',').filter(|item| !item.is_empty());
    items
        .map(|item| {
            let (role, weight) = item.split_once('=')?;
            (!role.is_empty() && weight.trim().parse::<f64>().ok()? > 0.0).then_some(role)
        })
        .collect()
}

fn reject_repeated<T: AsRef<str>>(label: &str, items: impl Iterator<Item = T>) -> Result<(), FormError> {
    let mut seen = BTreeSet::new();
    match items
        .map(|item| item.as_ref().to_owned())
        .find(|item| !seen.insert(item.clone()))
    {
        Some(item) => Err(FormError::new(format!("duplicate {label} {item:?}"))),
        None => Ok(()),
    }
}

/// Returns the items of a list in a JSON flag. Mesos reads a single value as a list of one item.
pub(in crate::roles) fn json_items(list: &Json) -> &[Json] {
    match list {
        Json::Array(items) => items,
        Json::Null => &[],
        item => std::slice::from_ref(item),
    }
}

/// Checks the fields of a JSON flag, and returns those that Mesos ignores without harm.
fn check_fields(name: &str, json: &Json, version: Version) -> Result<Vec<FormError>, FormError> {
    let type_name = match name {
        "acls" => "ACLs",
        "agent_features" => "SlaveCapabilities",
        "allowed_devices" => "DeviceWhitelist",
        "bounding_capabilities" | "effective_capabilities" => "CapabilityInfo",
        "default_container_dns" => "ContainerDNSInfo",
        "default_container_info" => "ContainerInfo",
        "domain" => "DomainInfo",
        "firewall_rules" => "Firewall",
        "image_gc_config" => "ImageGcConfig",
        "modules" => "Modules",
        "rate_limits" => "RateLimits",
        _ => return Ok(Vec::new()),
    };
    json_fields::check(json, type_name, version, "")
}

/// Returns the fields and words in the value of the flag `name` that Mesos ignores without harm.
pub(in crate::roles) fn find_ignored_fields(name: &str, text: &str, version: Version) -> Vec<FormError> {
    match serde_json::from_str(text) {
        Ok(json @ Json::Object(_)) => check_fields(name, &json, version).unwrap_or_default(),
        _ => Vec::new(),
    }
}

fn check_json(name: &str, json: &Json, version: Version) -> Result<(), FormError> {
    check_fields(name, json, version)?;
    let require = |is_valid: bool, problem: &str| is_valid.then_some(()).ok_or_else(|| FormError::new(problem));
    match name {
        "acls" => check_endpoints(json, version),
        "agent_features" => check_features(json, version),
        "default_container_dns" => check_dns(json),
        "domain" => require(
            json["fault_domain"].is_object(),
            "missing field `fault_domain`, with a `region` and a `zone`",
        ),
        "executor_environment_variables" => {
            let mut values = json.as_object().into_iter().flat_map(|variables| variables.values());
            require(
                values.all(Json::is_string),
                "invalid variable: expected only strings as values",
            )
        }
        "modules" => json_items(&json["libraries"]).iter().try_for_each(|library| {
            let is_named = |object: &Json| object["name"].is_string();
            require(
                is_named(library) || library["file"].is_string(),
                "missing `name` or `file` of a library",
            )?;
            require(
                json_items(&library["modules"]).iter().all(is_named),
                "missing `name` of a module",
            )
        }),
        "rate_limits" => {
            let limits = json_items(&json["limits"]);
            reject_repeated(
                "principal",
                limits.iter().filter_map(|limit| limit["principal"].as_str()),
            )?;
            let rates = limits
                .iter()
                .map(|limit| &limit["qps"])
                .chain([&json["aggregate_default_qps"]]);
            let mut rates = rates.filter_map(|rate| rate.as_f64().or_else(|| rate.as_str()?.parse().ok()));
            require(rates.all(|rate| rate > 0.0), "invalid `qps`: expected more than 0")
        }
        _ => Ok(()),
    }
}

/// Rejects paths in `get_endpoints` that Mesos does not authorize by their path.
fn check_endpoints(acls: &Json, version: Version) -> Result<(), FormError> {
    const PATHS: [&str; 6] = [
        "/containerizer/debug",
        "/containers",
        "/files/debug",
        "/logging/toggle",
        "/metrics/snapshot",
        "/monitor/statistics",
    ];
    let is_known = |path: &str| {
        let old = path.strip_suffix(".json").filter(|_| version < Version::new(1, 11, 0));
        PATHS.contains(&old.unwrap_or(path))
    };
    let lists = json_items(&acls["get_endpoints"]).iter().map(|rule| &rule["paths"]);
    let lists = lists.filter(|paths| !matches!(paths["type"].as_str(), Some("ANY" | "NONE")));
    let mut paths = lists
        .flat_map(|paths| json_items(&paths["values"]))
        .filter_map(Json::as_str);
    match paths.find(|path| !is_known(path)) {
        Some(path) => Err(FormError::invalid(
            "path in `get_endpoints`",
            path,
            &format!("one of {}", PATHS.join(", ")),
        )),
        None => Ok(()),
    }
}

fn check_features(features: &Json, version: Version) -> Result<(), FormError> {
    /// Features that an agent must have, each with the minor version of Mesos 1 that began to require it.
    const REQUIRED: [(&str, u16); 7] = [
        ("MULTI_ROLE", 5),
        ("HIERARCHICAL_ROLE", 5),
        ("RESERVATION_REFINEMENT", 5),
        ("AGENT_OPERATION_FEEDBACK", 9),
        ("RESOURCE_PROVIDER", 9),
        ("AGENT_DRAINING", 9),
        ("TASK_RESOURCE_LIMITS", 10),
    ];
    let is_listed = |name: &str| {
        json_items(&features["capabilities"])
            .iter()
            .any(|one| one["type"] == name)
    };
    let required = REQUIRED
        .iter()
        .filter(|(_, minor)| version >= Version::new(1, *minor, 0));
    let missing: Vec<&str> = required
        .map(|(name, _)| *name)
        .filter(|name| !is_listed(name))
        .collect();
    match missing.is_empty() {
        true => Ok(()),
        false => Err(FormError::new(format!(
            "missing required features: {}",
            missing.join(", ")
        ))),
    }
}

fn check_dns(dns: &Json) -> Result<(), FormError> {
    for (containerizer, expected) in [("mesos", "`CNI`"), ("docker", "`BRIDGE` or `USER`")] {
        let mut networks = Vec::new();
        for entry in json_items(&dns[containerizer]) {
            let name = entry["network_name"].as_str().unwrap_or_default();
            networks.push(match entry["network_mode"].as_str().unwrap_or_default() {
                mode @ ("" | "HOST") => return Err(FormError::invalid("`network_mode`", mode, expected)),
                "BRIDGE" => "BRIDGE".to_owned(),
                mode => format!("{mode} {name}").trim_end().to_owned(),
            });
        }
        reject_repeated("network", networks.into_iter())?;
    }
    Ok(())
}
