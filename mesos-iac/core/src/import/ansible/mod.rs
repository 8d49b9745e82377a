//! Reads Ansible inventories in INI, YAML or JSON format, including their `group_vars` and `host_vars`.
//!
//! ```
//! use mesos_iac::import::ansible;
//! use mesos_iac::prelude::*;
//!
//! const WORKERS: Key<u16> = Key::new("web.workers");
//!
//! let inventory = ansible::ini("hosts", "[web]\nweb-[1:3] nginx_workers=4\n")?;
//! let cluster = Cluster::new("shop").hosts(inventory.group("web")).build()?;
//! let cluster = inventory.attributes().named("nginx_workers", WORKERS).apply_to(cluster)?;
//! assert_eq!(cluster.assignments(0, "web.workers")[0].1.origin.to_string(), "hosts:2");
//! # Ok::<(), mesos_iac::Error>(())
//! ```

pub(crate) mod any_file;
mod builder;
mod connection;
mod definitions;
pub(crate) mod document;
mod dynamic;
mod files;
mod ini;
mod inventory;
mod json;
mod layers;
mod positions;
mod python;
mod ranges;
mod scalars;
mod step;
mod structured;
mod variable_files;
pub(super) mod vault;
mod yaml;
mod yaml_events;

pub use crate::secret_stores::ansible_vault::VaultPasswords;
pub use dynamic::{command, script};
pub use inventory::{Inventory, InventoryGroup, InventoryHost};
pub use step::Step;
pub use variable_files::VariableFiles;

use super::source::{Source, start_of};
use crate::model::{Problem, Problems};
use builder::InventoryBuilder;
use std::path::Path;

/// Reads an inventory file in any supported format, or a directory of such files. Also reads the inventory's
/// `group_vars` and `host_vars`.
///
/// # Errors
/// A file is unreadable or invalid, or the inventory has no hosts. Inventory scripts and plugin configuration files are
/// also rejected: use [`script`] or [`command`] for them.
pub fn read(path: impl AsRef<Path>) -> Result<Inventory, Problems> {
    read_files(path.as_ref(), None)
}

/// Reads an inventory as [`read`] does, including the files that are encrypted with Ansible Vault. Each value of an
/// encrypted file in `group_vars` or `host_vars` becomes a reference to a secret.
///
/// # Errors
/// [`read`] would fail, or no password decrypts a file.
pub fn read_encrypted(path: impl AsRef<Path>, passwords: &VaultPasswords) -> Result<Inventory, Problems> {
    read_files(path.as_ref(), Some(passwords))
}

fn read_files(path: &Path, passwords: Option<&VaultPasswords>) -> Result<Inventory, Problems> {
    let mut builder = InventoryBuilder::new(&start_of(path));
    files::add_inventory_files(&mut builder, path, passwords)?;
    let mut inventory = builder.finish()?;
    inventory.passwords = passwords.cloned();
    let directory = path.parent().filter(|_| !path.is_dir()).unwrap_or(path);
    inventory.directory = Some(directory.to_owned());
    files::add_variable_directories(&mut inventory, directory)?;
    Ok(inventory)
}

/// Detects the format of an inventory and parses it. `name` is the file name to show in messages.
///
/// # Errors
/// The inventory is invalid or has no hosts.
pub fn parse(name: &str, text: &str) -> Result<Inventory, Problems> {
    parse_with(files::add_inventory_source, name, text)
}

/// Parses an inventory in INI format. `name` is the file name to show in messages.
///
/// # Errors
/// The inventory is invalid or has no hosts.
pub fn ini(name: &str, text: &str) -> Result<Inventory, Problems> {
    parse_with(ini::add_ini, name, text)
}

/// Parses an inventory in YAML format. `name` is the file name to show in messages.
///
/// # Errors
/// The inventory is invalid or has no hosts.
pub fn yaml(name: &str, text: &str) -> Result<Inventory, Problems> {
    parse_with(structured::add_yaml, name, text)
}

/// Parses an inventory in JSON format. Accepts the output of `ansible-inventory --list`, the output of an inventory
/// script, and JSON with the structure of a YAML inventory. `name` is the file name to show in messages.
///
/// # Errors
/// The inventory is invalid or has no hosts.
pub fn json(name: &str, text: &str) -> Result<Inventory, Problems> {
    parse_with(structured::add_json, name, text)
}

fn parse_with(
    add: fn(&mut InventoryBuilder, &Source) -> Result<(), Problem>,
    name: &str,
    text: &str,
) -> Result<Inventory, Problems> {
    let source = Source::new(name, text)?;
    let mut builder = InventoryBuilder::new(&source.at(1));
    add(&mut builder, &source)?;
    Ok(builder.finish()?)
}
