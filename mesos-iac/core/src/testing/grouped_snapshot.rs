//! Format 1 of the snapshot of a whole cluster. Stored snapshots depend on each character.

use super::snapshot::{is_default, key_field, show_content, sorted_fields, write_links};
use crate::collect::CollectTree as _;
use crate::compile::{Compiled, CompiledHost};
use crate::kinds::File;
use crate::model::{Entry, RemoteValue, Resource, short_role_name};
use crate::words::{fold_names, visible};
use serde_json::Value;
use std::any::Any;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

/// Formats a cluster in format 1 of snapshots, which lacks connections, rolling updates and workloads.
/// [`TestedHosts::snapshot`](super::TestedHosts::snapshot) returns the complete text.
///
/// The text lists the hosts, and then has a section for each set of hosts that share roles or resources. A new host therefore
/// changes only the headings of its sections, and adds the resources that no other host has.
#[must_use]
pub fn grouped_snapshot_text(compiled: &Compiled) -> String {
    let all: Vec<&CompiledHost> = compiled.hosts_and_pools().collect();
    let names = |hosts: &[usize]| fold_names(hosts.iter().map(|host| all[*host].name()));
    let cluster = all.first().map_or("", |host| &host.catalog.cluster);
    let mut text = format!("cluster {cluster}\n");
    for host in &compiled.hosts {
        let address = host.catalog.declared.address.map(|address| format!(" at {address}"));
        let _infallible = writeln!(text, "host {}{}", host.name(), address.unwrap_or_default());
    }
    for pool in &compiled.pools {
        let _infallible = writeln!(text, "pool {}", pool.name());
    }
    for (Section { hosts, .. }, blocks) in group_by_hosts(compiled) {
        let _infallible = write!(text, "\n======== {} ========\n", names(&hosts));
        for block in blocks {
            match block {
                Block::Property(line) => _ = writeln!(text, "{line}"),
                Block::Resource(lines) => _ = write!(text, "\n{lines}"),
            }
        }
    }
    text
}

/// A part of the description of a host. Properties sort before resources.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Block {
    /// The operating system, the architecture or a role.
    Property(String),
    Resource(String),
}

/// A set of hosts. Sections are sorted by their first host, and a set comes before its subsets.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Section {
    first: usize,
    size: Reverse<usize>,
    hosts: Vec<usize>,
}

/// Returns each distinct block once, in the section of the hosts that have it.
fn group_by_hosts(compiled: &Compiled) -> BTreeMap<Section, Vec<Block>> {
    let mut hosts_by_block = BTreeMap::<Block, Vec<usize>>::new();
    for (index, host) in compiled.hosts_and_pools().enumerate() {
        let resources = describe_resources(compiled, host).into_iter().map(Block::Resource);
        for block in describe_host(host)
            .map(Block::Property)
            .chain(resources)
            .collect_tree::<BTreeSet<_>>()
        {
            hosts_by_block.entry(block).or_default().push(index);
        }
    }
    let mut sections = BTreeMap::<Section, Vec<Block>>::new();
    for (block, hosts) in hosts_by_block {
        let (first, size) = (hosts[0], Reverse(hosts.len()));
        sections.entry(Section { first, size, hosts }).or_default().push(block);
    }
    sections
}

fn describe_host(host: &CompiledHost) -> impl Iterator<Item = String> {
    let declared = &host.catalog.declared;
    let os = declared.os.iter().map(|os| format!("os {os}"));
    let arch = declared.arch.iter().map(|arch| format!("arch {arch}"));
    let roles = host.provenance.roles.iter();
    os.chain(arch)
        .chain(roles.map(|role| format!("role {}", short_role_name(&role.role))))
}

fn describe_resources(compiled: &Compiled, host: &CompiledHost) -> Vec<String> {
    let mut amendments = BTreeMap::<_, String>::new();
    for one in compiled
        .adjustments(host.name())
        .iter()
        .filter(|one| one.is_amendment())
    {
        let _infallible = writeln!(amendments.entry(&one.resource).or_default(), "  {one}");
    }
    let mut texts = Vec::new();
    for entry in host.catalog.ordered_entries() {
        let amended = amendments.remove(&entry.id).unwrap_or_default();
        for (condition, resource) in host.catalog.variants(entry) {
            let condition = condition.map(|condition| format!(" if {condition}"));
            let heading = format!("{}{}\n{amended}", entry.id, condition.unwrap_or_default());
            texts.push(heading + &describe_properties(entry, resource));
        }
    }
    // The remaining amendments are those of dropped resources and of applied edits.
    texts.extend(amendments.into_iter().map(|(id, lines)| format!("{id}\n{lines}")));
    texts
}

fn describe_properties(entry: &Entry, resource: &dyn Resource) -> String {
    let (any, mut text): (&dyn Any, _) = (resource, String::new());
    let content = any.downcast_ref::<File>().and_then(File::content);
    if !entry.id.is_observed_condition() && !any.is::<RemoteValue>() {
        for (name, value) in sorted_fields(resource) {
            // Another field, such as the group of a user, may have the value of the key by chance.
            let may_be_key = ["name", "path", "key", "device", "package", "table", "pattern"].contains(&name.as_str());
            let is_key = name == key_field(&entry.id) || may_be_key && value.as_str() == Some(&entry.id.key);
            if !is_key && (content.is_none() || name != "content") {
                write_value(&name, &value, "  ", &mut text);
            }
        }
    }
    write_links(entry, &mut text);
    if let Some(content) = content {
        write_lines(&show_content(content), "  ", &mut text);
    }
    text
}

fn write_value(name: &str, value: &Value, indent: &str, text: &mut String) {
    if is_default(name, value) || value.as_array().is_some_and(Vec::is_empty) && name != "groups" {
        return;
    }
    let inner = format!("{indent}  ");
    match (as_text(value), value) {
        (Some(lines), _) if lines.contains('\n') => {
            let _infallible = writeln!(text, "{indent}{name}");
            write_lines(&lines, &inner, text);
        }
        (Some(word), _) => _ = writeln!(text, "{indent}{name} {}", visible(&word)),
        (None, Value::Array(items)) => match items.iter().map(as_word).collect::<Option<Vec<_>>>() {
            Some(words) => _ = writeln!(text, "{indent}{name} [{}]", words.join(", ")),
            None => items.iter().for_each(|item| write_value(name, item, indent, text)),
        },
        // These fields only group properties, and their names would add nothing.
        (None, Value::Object(fields)) if ["attributes", "invocation", "options", "private"].contains(&name) => {
            write_fields(fields, indent, text);
        }
        (None, Value::Object(fields)) => {
            let _infallible = writeln!(text, "{indent}{name}");
            write_fields(fields, &inner, text);
        }
        (None, other) => _ = writeln!(text, "{indent}{name} {other}"),
    }
}

fn write_fields(fields: &serde_json::Map<String, Value>, indent: &str, text: &mut String) {
    for (name, value) in BTreeMap::from_iter(fields) {
        write_value(&visible(name), value, indent, text);
    }
}

/// Returns the text of a string, a secret or content. A secret is shown as its source.
fn as_text(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        _ => crate::plan::as_content(value).map(|content| show_content(&content)),
    }
}

/// Formats an item of a list that fits on one line.
fn as_word(value: &Value) -> Option<String> {
    match as_text(value) {
        Some(text) => (!text.contains('\n')).then(|| format!("{text:?}")),
        None => (!value.is_array() && !value.is_object()).then(|| value.to_string()),
    }
}

fn write_lines(content: &str, indent: &str, text: &mut String) {
    for line in content.split_terminator('\n') {
        // Show a carriage return, which `insta` would ignore. Keep tabs, which are common in configuration files.
        let parts: Vec<String> = line.split('\t').map(visible).collect();
        let separator = if line.is_empty() { "" } else { " " };
        let _infallible = writeln!(text, "{indent}|{separator}{}", parts.join("\t"));
    }
    match content {
        "" => _ = writeln!(text, "{indent}\\ empty"),
        _ if !content.ends_with('\n') => _ = writeln!(text, "{indent}\\ no newline at the end"),
        _ => {}
    }
}
