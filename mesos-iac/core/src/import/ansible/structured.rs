//! Reads YAML and JSON inventories. They have one of two layouts: nested groups, or the flat list of groups that
//! inventory scripts print.

use super::builder::InventoryBuilder;
use super::vault::with_addresses;
use super::{json, yaml};
use crate::import::source::{Source, error_at};
use crate::import::{Data, Item, Variable};
use crate::model::{Problem, nearest};
use crate::words::Location;
use std::sync::Arc;

const GROUP_KEYS: [&str; 3] = ["hosts", "vars", "children"];
pub(super) const EXPORT_HINT: &str = "run `ansible-inventory -i SOURCE --list --output hosts.json`, and read that file";

pub(super) fn add_yaml(builder: &mut InventoryBuilder, source: &Source) -> Result<(), Problem> {
    let root = with_addresses(yaml::parse(source, &mut builder.warnings)?, source);
    add_nested_inventory(builder, root)
}

pub(super) fn add_json(builder: &mut InventoryBuilder, source: &Source) -> Result<(), Problem> {
    let root = with_addresses(json::parse(source, &mut builder.warnings)?, source);
    let is_list = |entry: &Variable| matches!(entry.value, Data::List(_));
    let is_flat = |group: &Variable| {
        group.name == "_meta" || is_list(group) || GROUP_KEYS.iter().filter_map(|key| group.value.get(key)).any(is_list)
    };
    match root.value {
        Data::Map(groups) if groups.iter().any(is_flat) => add_flat_inventory(builder, groups, &root.at),
        _ => add_nested_inventory(builder, root),
    }
}

/// Returns the entries of `value`, which must be a map. An empty or null value counts as an empty map. `subject`
/// describes the map in error messages.
pub(super) fn require_map_entries(value: Data, subject: &str, at: &Location) -> Result<Vec<Variable>, Problem> {
    let problem = || error_at(at, format!("invalid {subject}: expected a map"));
    match value {
        Data::Map(entries) => Ok(entries),
        Data::Null => Ok(Vec::new()),
        Data::Text(text) if text.is_empty() => Ok(Vec::new()),
        Data::List(items) if items.is_empty() => Ok(Vec::new()),
        Data::List(_) => Err(problem().hint("write each entry as `NAME:` or `NAME: VALUE`, without `-`")),
        _ => Err(problem().hint("write each entry as `NAME: VALUE`, with a space after the colon")),
    }
}

/// Returns whether a document is a list of plays or of tasks.
fn is_playbook(root: &Data) -> bool {
    let keys = [
        "hosts",
        "tasks",
        "roles",
        "import_playbook",
        "ansible.builtin.import_playbook",
        "when",
        "notify",
    ];
    let is_play = |item: &Item| keys.iter().any(|key| item.value.get(key).is_some());
    matches!(root, Data::List(items) if items.iter().any(is_play))
}

fn add_nested_inventory(builder: &mut InventoryBuilder, root: Item) -> Result<(), Problem> {
    if is_playbook(&root.value) {
        return Err(
            error_at(&root.at, "cannot import a playbook: expected an inventory").hint(
                "write plays and tasks as roles in Rust; see \"Coming from Ansible\" in docs/start/from-ansible.md",
            ),
        );
    }
    if let Some(plugin) = root.value.get("plugin").filter(|plugin| plugin.value.text().is_some()) {
        return Err(error_at(&plugin.at, "cannot run an inventory plugin").hint(EXPORT_HINT));
    }
    for group in require_map_entries(root.value, "inventory", &root.at)? {
        if matches!(group.value, Data::Map(_) | Data::Null) {
            add_nested_group(builder, group)?;
        } else {
            builder.warn(error_at(
                &group.at,
                format!(
                    "`{}` is skipped: expected a group with `hosts`, `vars` or `children`",
                    group.name
                ),
            ));
        }
    }
    Ok(())
}

fn add_nested_group(builder: &mut InventoryBuilder, group: Variable) -> Result<usize, Problem> {
    let index = builder.find_or_add_group(&group.name, &group.at);
    for section in read_group_sections(builder, group)? {
        let members = match section.value {
            // A section is normally a map, but a single name is also accepted, as in `hosts: web-1`. Reject text with a
            // space, because it is usually several names that lack their trailing colons. YAML joins such lines into
            // one text.
            Data::Text(name) if !name.contains([' ', '=']) => vec![Variable::new(name, Data::Null, &section.at)],
            value => require_map_entries(value, &format!("`{}`", section.name), &section.at)?,
        };
        for member in members {
            let at = member.at.clone();
            match section.name.as_str() {
                "vars" => builder.set_group_variable(index, member)?,
                "children" => {
                    let child = add_nested_group(builder, member)?;
                    builder.add_child(index, child, &at);
                }
                _ => builder.add_hosts_from_pattern(
                    index,
                    &member.name,
                    require_map_entries(member.value, "host variables", &at)?,
                    &at,
                )?,
            }
        }
    }
    Ok(index)
}

/// Returns the `hosts`, `vars` and `children` of a group, and warns about other keys.
fn read_group_sections(builder: &mut InventoryBuilder, group: Variable) -> Result<Vec<Variable>, Problem> {
    let subject = format!("group `{}`", group.name);
    let (known, unknown): (Vec<_>, Vec<_>) = require_map_entries(group.value, &subject, &group.at)?
        .into_iter()
        .partition(|entry| GROUP_KEYS.contains(&entry.name.as_str()));
    for Variable { name, at, .. } in unknown {
        let hint = nearest(
            &name,
            GROUP_KEYS.into_iter(),
            "move it below `hosts`, `vars` or `children`",
        );
        builder.warn(error_at(&at, format!("unknown key `{name}` of {subject} is skipped")).hint(hint));
    }
    Ok(known)
}

pub(super) fn add_flat_inventory(
    builder: &mut InventoryBuilder,
    groups: Vec<Variable>,
    at: &Location,
) -> Result<(), Problem> {
    let mut host_variables = None;
    for group in groups {
        if group.name == "_meta" {
            host_variables = require_map_entries(group.value, "`_meta`", &group.at)?
                .into_iter()
                .find(|entry| entry.name == "hostvars");
        } else {
            add_flat_group(builder, group)?;
        }
    }
    let Some(hosts) = host_variables else {
        builder.warn(
            error_at(
                at,
                "missing `_meta.hostvars`: variables that the script prints for `--host` are not imported",
            )
            .hint(EXPORT_HINT),
        );
        return Ok(());
    };
    for Variable { name, value, at, .. } in require_map_entries(hosts.value, "`hostvars`", &hosts.at)? {
        let variables: Vec<_> = require_map_entries(value, "host variables", &at)?
            .into_iter()
            .map(Arc::new)
            .collect();
        match builder.find_host(&name) {
            Some(host) => builder.set_host_variables(host, &variables)?,
            None => builder
                .warn(error_at(&at, format!("host `{name}` is skipped: no group lists it")).hint("add it to a group")),
        }
    }
    Ok(())
}

pub(super) fn add_flat_group(builder: &mut InventoryBuilder, group: Variable) -> Result<(), Problem> {
    let index = builder.find_or_add_group(&group.name, &group.at);
    let sections = match group.value {
        Data::List(_) => vec![Variable {
            name: "hosts".to_owned(),
            ..group
        }],
        _ if GROUP_KEYS.iter().any(|key| group.value.get(key).is_some()) => read_group_sections(builder, group)?,
        _ => {
            let message = format!(
                "group `{}` has no `hosts`, `vars` or `children`: as in Ansible, it is read as a host",
                group.name
            );
            builder.warn(error_at(&group.at, message).hint("add the key `hosts`"));
            builder.add_host(index, &group.name, &group.at)?;
            vec![Variable {
                name: "vars".to_owned(),
                ..group
            }]
        }
    };
    for Variable {
        name: key, value, at, ..
    } in sections
    {
        if key == "vars" {
            for variable in require_map_entries(value, "`vars`", &at)? {
                builder.set_group_variable(index, variable)?;
            }
            continue;
        }
        let problem = |at| error_at(at, format!("invalid `{key}`: expected a list of names"));
        let Data::List(items) = &value else {
            return Err(problem(&at));
        };
        for Item { value, at, .. } in items {
            let name = value.text().ok_or_else(|| problem(at))?;
            if key == "hosts" {
                builder.add_host(index, name, at)?;
            } else {
                let child = builder.find_or_add_group(name, at);
                builder.add_child(index, child, at);
            }
        }
    }
    Ok(())
}
