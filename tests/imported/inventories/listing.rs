//! Converts an inventory to JSON, so that tests can compare it with Ansible's view of the same inventory.

use mesos_iac::import::ansible::Inventory;
use serde_json::{Value, json};

/// Returns JSON that lists the variables of each host and the hosts of each non-empty group.
pub(crate) fn inventory_to_json(inventory: &Inventory) -> Value {
    let mut listing = json!({ "hosts": {}, "groups": {} });
    for host in inventory.hosts() {
        let variables = inventory.variables(host).into_iter();
        listing["hosts"][&host.name] = variables
            .map(|(name, variable)| (name, variable.value.to_json()))
            .collect();
    }
    for group in inventory.groups() {
        let mut names: Vec<&str> = inventory.members(group).map(|host| host.name.as_str()).collect();
        names.sort_unstable();
        if !names.is_empty() {
            listing["groups"][&group.name] = names.into();
        }
    }
    listing
}
