//! A cluster that uses an Ansible inventory, and the subcommand `dump-inventory INVENTORY [PLAYBOOK_DIRECTORY]`.

#[path = "../imported/inventories/listing.rs"]
mod listing;

use mesos_iac::import::{Data, ansible};
use mesos_iac::prelude::*;
use serde_json::{Value, json};
use std::process::ExitCode;

const VERSION: Key<String> = Key::new("version");

pub(crate) fn cluster() -> Result<Cluster> {
    let inventory = ansible::ini("hosts", "[web]\nweb-1\nweb-2 release=1.10\n[web:vars]\nrelease=1.9\n")?;
    let cluster = Cluster::new("lab")
        .set(VERSION, "1.0")
        .hosts(inventory.group("web"))
        .build()?;
    inventory.attributes().named("release", VERSION).apply_to(cluster)
}

fn dump_inventory(path: &str, directories: &[String]) -> Result<Value> {
    let inventory = match std::path::Path::new(path).extension() {
        Some(extension) if extension == "sh" => ansible::script(path)?,
        _ => ansible::read(path)?,
    };
    let inventory = directories
        .iter()
        .try_fold(inventory, ansible::Inventory::with_variables_from)?;
    let mut dump = listing::inventory_to_json(&inventory);
    dump["warnings"] = inventory.warnings().iter().map(ToString::to_string).collect();
    for host in inventory.hosts() {
        for (name, variable) in inventory.variables(host) {
            let data = &variable.value;
            dump["notes"][&host.name][name] = json!({
                "at": variable.at.to_string(),
                "difference": data.difference(),
                "is_special": matches!(data, Data::Special { .. }),
                "is_unsupported": data.unsupported().is_some(),
            });
        }
    }
    Ok(dump)
}

/// Prints an inventory as JSON. The script `compare.py` compares this output with Ansible's.
#[expect(clippy::print_stdout, reason = "`compare.py` reads the output")]
pub(crate) fn dump(path: &str, directories: &[String]) -> ExitCode {
    let dump = dump_inventory(path, directories).unwrap_or_else(|error| json!({ "error": error.to_string() }));
    println!("{dump}");
    ExitCode::SUCCESS
}
