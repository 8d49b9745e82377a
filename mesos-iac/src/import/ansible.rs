//! Imports Ansible inventories in INI, YAML or JSON format. [`read`] reads an inventory, and [`convert`] turns it into
//! a Rust program.

pub use mesos_iac_core::import::ansible::*;

use super::code::{Built, built, call, make_unique_name};
use super::passwords::{PASSWORD_PLACEHOLDER, is_secret};
use super::program::{DEFAULT_CLUSTER_NAME, Program, find_build_error, find_check_errors};
use super::site::{AttributeType, SiteFields, append_set_calls, list_expression};
use super::{Conversion, Data, Outcome, Variable, without_zero_fraction};
use crate::model::{Cluster, Hosts, appliance, host};
use crate::words::{HostName, Location};
use mesos_iac_core::__private::CollectTree as _;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

/// Names of Ansible's connection variables, as pairs of synonyms. If a host sets both names of a pair, the first
/// overrides the second. `ansible_connection` has no synonym, so it appears twice.
const CONNECTION_VARIABLES: [[&str; 2]; 4] = [
    ["ansible_ssh_host", "ansible_host"],
    ["ansible_ssh_user", "ansible_user"],
    ["ansible_ssh_port", "ansible_port"],
    ["ansible_connection", "ansible_connection"],
];

/// Converts an Ansible inventory to a Rust program that defines the same hosts.
///
/// Hosts keep their groups. The most specific group of a host also becomes the host's appliance (its host type), and
/// any other group a boolean attribute, such as `group.web`. Each host gets the same variable values as in Ansible.
#[must_use]
pub fn convert(inventory: &Inventory) -> Conversion {
    let mut importer = Importer {
        inventory,
        program: Program::default(),
        site: SiteFields::default(),
        outcomes: BTreeMap::new(),
        secrets: BTreeMap::new(),
    };
    let mut members: Vec<ImportedHost<'_>> = inventory
        .hosts()
        .iter()
        .filter_map(|host| importer.import_host(host))
        .collect();
    importer.declare_attributes(&mut members);
    importer.add_group_attributes(&mut members);
    for arguments in importer.take_common_settings(&mut members.iter_mut().collect::<Vec<_>>()) {
        importer.program.add_cluster_call("set", arguments.join(", "));
    }
    let mut cluster = Cluster::new(DEFAULT_CLUSTER_NAME);
    for name in members
        .iter()
        .filter_map(|member| member.appliance)
        .collect_tree::<BTreeSet<_>>()
    {
        let mut appliance_members: Vec<_> = members
            .iter_mut()
            .filter(|member| member.appliance == Some(name))
            .collect();
        let appliance = built!(appliance(name));
        let code = append_set_calls(appliance.code, importer.take_common_settings(&mut appliance_members));
        importer.program.add_cluster_call("appliance", code);
        cluster = cluster.appliance(appliance.value);
    }
    for mut member in members {
        let values = importer.take_common_settings(&mut [&mut member]);
        importer
            .program
            .add_cluster_call("hosts", append_set_calls(member.host.code, values));
        cluster = cluster.hosts(member.host.value);
    }
    importer
        .finish()
        .finish(DEFAULT_CLUSTER_NAME, &find_check_errors(cluster))
}

/// An inventory variable.
#[derive(Clone)]
struct Setting<'a> {
    name: &'a str,
    variable: &'a Variable,
}

/// Unique key of a setting: its file and line, its `NAME = VALUE` text, and a pointer to its variable. The pointer is
/// needed because one line can contain two settings with the same text.
type SettingId = (Location, String, *const Variable);

impl<'a> Setting<'a> {
    const fn new(variable: &'a Variable) -> Self {
        Self {
            name: variable.name.as_str(),
            variable,
        }
    }

    fn is_secret(&self) -> bool {
        has_secret(self.name, &self.variable.value)
    }

    fn id(&self) -> SettingId {
        let value = &self.variable.value;
        let text = match value.text() {
            // Aliases of YAML can expand a few lines to millions of values, which are too many to search for passwords.
            None if count_values(value) > MAX_SHOWN_VALUES => "(a large value)".to_owned(),
            _ if self.is_secret() => PASSWORD_PLACEHOLDER.to_owned(),
            Some(text) => text.to_owned(),
            None => value.to_json().to_string(),
        };
        (
            self.variable.at.clone(),
            format!("{} = {text}", self.name),
            self.variable,
        )
    }

    fn list_items_as_text(&self) -> Option<Vec<&str>> {
        let Data::List(items) = &self.variable.value else {
            return None;
        };
        items.iter().map(|item| item.value.text()).collect()
    }

    /// Returns the most specific attribute type that can hold the value, or the reason why the value cannot be an
    /// attribute.
    fn narrowest_type(&self) -> Result<AttributeType, &'static str> {
        match &self.variable.value {
            _ if self.name.starts_with("ansible_") => Err(
                "this setting of Ansible has no counterpart in a definition; see `apply --help` for logins and sudo",
            ),
            value if count_values(value) > MAX_VALUES => Err("the value is too large for a program"),
            value if has_template(value) => Err("Jinja templates are not evaluated; `--into` keeps them"),
            Data::List(_) if self.list_items_as_text().is_some() && !self.is_secret() => Ok(AttributeType::List),
            Data::List(_) | Data::Map(_) | Data::Null => Ok(AttributeType::Free),
            _ if self.is_secret() => Ok(AttributeType::Secret),
            Data::Scalar { value, .. } if value.is_boolean() => Ok(AttributeType::Bool),
            Data::Scalar { text, .. } if text.parse::<u32>().is_ok_and(|number| number.to_string() == *text) => {
                Ok(AttributeType::Number)
            }
            _ => Ok(AttributeType::Text),
        }
    }
}

/// A host, with the settings that still have to be written to the generated program.
struct ImportedHost<'a> {
    entry: &'a InventoryHost,
    host: Built<Hosts>,
    appliance: Option<&'a str>,
    settings: BTreeMap<&'a str, Setting<'a>>,
}

struct Importer<'a> {
    inventory: &'a Inventory,
    program: Program,
    site: SiteFields,
    outcomes: BTreeMap<SettingId, Outcome>,
    /// Rust code of each value that may read secrets from the environment. The code is generated once per setting, so
    /// that all hosts with that setting use the same environment variable.
    secrets: BTreeMap<SettingId, String>,
}

impl<'a> Importer<'a> {
    fn import_host(&mut self, entry: &'a InventoryHost) -> Option<ImportedHost<'a>> {
        let mut host = built!(host(super::imported_host_name(&entry.name).as_str()));
        if entry.name.contains(':')
            && !self
                .inventory
                .variables(entry)
                .into_values()
                .any(|variable| CONNECTION_VARIABLES[0].contains(&variable.name.as_str()))
        {
            host = call!(host, connect(entry.name.as_str()));
        }
        let error = find_host_error(&host);
        self.program.record_item_at(
            &entry.at,
            format!("host {}", entry.name),
            error.clone().map_or(Outcome::Carried, Outcome::LeftOver),
        );
        if error.is_some() {
            return None;
        }
        let settings = self.inventory.variables(entry).into_values().map(Setting::new);
        let mut settings: BTreeMap<_, _> = settings.map(|setting| (setting.name, setting)).collect_tree();
        for names in CONNECTION_VARIABLES {
            let [preferred, other] = names.map(|name| settings.remove(name));
            let Some(setting) = preferred.or(other) else { continue };
            let outcome =
                match apply_connection_setting(host.clone(), &setting).filter(|host| find_host_error(host).is_none()) {
                    Some(connected) => {
                        host = connected;
                        Outcome::Carried
                    }
                    None => Outcome::LeftOver("invalid or unsupported connection setting".into()),
                };
            self.outcomes.insert(setting.id(), outcome);
        }
        settings.retain(|_, setting| {
            let is_built_in = setting.variable.is_built_in_setting();
            self.outcomes
                .extend(is_built_in.then(|| (setting.id(), Outcome::Carried)));
            !is_built_in
        });
        let group = self.inventory.groups_of(entry).last().map(|group| group.name.as_str());
        let appliance = group.filter(|name| *name != "ungrouped");
        if let Some(name) = appliance {
            host = call!(host, appliance(name));
        }
        for group in self
            .inventory
            .groups_of(entry)
            .filter(|group| group.name != "ungrouped")
        {
            match HostName::new(&group.name) {
                Ok(_) => host = call!(host, in_group(group.name.as_str())),
                Err(_) => self.program.add_todo(format!(
                    "rename the group {:?}, and add its hosts with `.in_group(…)`",
                    group.name
                )),
            }
        }
        Some(ImportedHost {
            entry,
            host,
            appliance,
            settings,
        })
    }

    /// Declares an attribute for each setting name, with a type that fits the values on all hosts. If a host's value
    /// fits no such type, removes the setting from that host and reports it as not converted.
    fn declare_attributes(&mut self, members: &mut [ImportedHost<'a>]) {
        let mut types = BTreeMap::<&str, AttributeType>::new();
        for member in members {
            member.settings.retain(|name, setting| {
                let common = setting
                    .narrowest_type()
                    .map(|new| match (*types.get(name).unwrap_or(&new), new) {
                        (old, new) if old == new => new,
                        (AttributeType::List | AttributeType::Free, _)
                        | (_, AttributeType::List | AttributeType::Free) => AttributeType::Free,
                        (AttributeType::Secret, _) | (_, AttributeType::Secret) => AttributeType::Secret,
                        _ => AttributeType::Text,
                    });
                types.extend(common.map(|common| (*name, common)));
                self.outcomes.insert(
                    setting.id(),
                    common.map_or_else(|reason| Outcome::LeftOver(reason.into()), |_| Outcome::Carried),
                );
                common.is_ok()
            });
        }
        types
            .iter()
            .for_each(|(name, of_type)| self.site.declare(name, *of_type));
    }

    /// Declares a boolean attribute `group.NAME` for each group, and sets it on the group's hosts. Skips a group if it
    /// has hosts and all of them use it as their appliance, because the appliance already identifies these hosts.
    fn add_group_attributes(&mut self, members: &mut [ImportedHost<'a>]) {
        let hosts = self.inventory.hosts().iter().map(|host| host.name.as_str());
        let positions: BTreeMap<&str, usize> = hosts.zip(0..).collect_tree();
        for group in self
            .inventory
            .groups()
            .iter()
            .filter(|group| !matches!(&*group.name, "all" | "ungrouped"))
        {
            self.program
                .record_item_at(&group.at, format!("group {}", group.name), Outcome::Carried);
            let position = |name: &String| positions.get(name.as_str());
            if !self
                .inventory
                .members(group)
                .map(|host| position(&host.name))
                .is_sorted()
            {
                self.program.add_todo(format!(
                    "review the order of the hosts: `groups` lists those of {} in the order of this program",
                    group.name
                ));
            }
            let names: BTreeSet<&String> = self.inventory.members(group).map(|host| &host.name).collect_tree();
            let in_group: Vec<_> = members
                .iter_mut()
                .filter(|member| names.contains(&member.entry.name))
                .collect();
            if in_group.is_empty() || in_group.iter().any(|member| member.appliance != Some(&group.name)) {
                let name = make_unique_name(&format!("group.{}", group.name), |name| {
                    self.site.type_of(name).is_some()
                });
                self.site.declare(&name, AttributeType::Flag);
                let (own, others): (Vec<_>, Vec<_>) = in_group
                    .iter()
                    .partition(|member| member.appliance == Some(&group.name));
                if !own.is_empty() {
                    let others: Vec<&str> = others.iter().map(|member| member.entry.name.as_str()).collect();
                    self.program.add_todo(format!(
"the appliance {} lacks these hosts of its group, because a host has one appliance: {}; give the group its roles \
 with the attribute {name}", group.name, others.join(", ")));
                }
                for member in in_group {
                    member.host.code = member
                        .host
                        .code
                        .clone()
                        .append_call("set", &[self.site.attribute_key_expression(&name), "true".into()]);
                }
            }
        }
    }

    /// Removes the settings that all `members` share, so that the generated program can set them once for all these
    /// hosts. Returns the Rust code for the arguments of `.set(KEY, VALUE)`, one pair per setting.
    fn take_common_settings(&mut self, members: &mut [&mut ImportedHost<'a>]) -> Vec<[String; 2]> {
        let mut common = members
            .first()
            .map(|member| member.settings.clone())
            .unwrap_or_default();
        for member in &*members {
            common.retain(|name, setting| {
                member
                    .settings
                    .get(name)
                    .is_some_and(|other| other.variable == setting.variable)
            });
        }
        for member in members {
            member.settings.retain(|name, _| !common.contains_key(name));
        }
        common
            .values()
            .map(|setting| {
                [
                    self.site.attribute_key_expression(setting.name),
                    self.generate_value_code(setting),
                ]
            })
            .collect()
    }

    fn generate_value_code(&mut self, setting: &Setting<'_>) -> String {
        let Variable { value, at, .. } = setting.variable;
        let origin = format!("{} at {}:{}", setting.name, at.file, at.line);
        let code = match self.site.type_of(setting.name) {
            Some(AttributeType::Bool | AttributeType::Number) => return value.to_json().to_string(),
            Some(AttributeType::Secret) => {
                let create = || {
                    self.program
                        .add_secret(setting.name, &format!("the value of {origin}"))
                        .code
                        .to_string()
                };
                return self.secrets.entry(setting.id()).or_insert_with(create).clone();
            }
            Some(AttributeType::Free) => {
                let (id, program) = (setting.id(), &mut self.program);
                let create = || {
                    format!(
                        "FreeValue::from_json({})?",
                        raw_string(&to_json(setting.name, value, at, program))
                    )
                };
                return self.secrets.entry(id).or_insert_with(create).clone();
            }
            Some(AttributeType::List) => list_expression(&setting.list_items_as_text().unwrap_or_default()),
            _ => format!("{:?}", value.text().unwrap_or_default()),
        };
        if let Some(difference) = value.difference() {
            self.program
                .add_todo(format!("review {origin}, which keeps its spelling: {difference}"));
        }
        code
    }

    fn finish(mut self) -> Program {
        let inventory = self.inventory;
        let host_variables = inventory.hosts().iter().flat_map(|host| inventory.assignments(host));
        let group_variables = inventory
            .groups()
            .iter()
            .flat_map(|group| inventory.group_variables(group));
        for setting in host_variables.chain(group_variables).map(Setting::new) {
            self.outcomes
                .entry(setting.id())
                .or_insert_with(|| Outcome::LeftOver("the value is overridden, or applies to no imported host".into()));
        }
        for ((at, text, _), outcome) in self.outcomes {
            self.program.record_item_at(&at, text, outcome);
        }
        for at in inventory.encrypted_files() {
            self.program.record_item_at(
                at,
                "the whole file".into(),
                Outcome::LeftOver("encrypted with Ansible Vault".into()),
            );
        }
        self.program.record_warnings(inventory.warnings());
        self.program
            .add_todo("add roles with `.role(…)`, and the addresses that they need with `.addr(…)`");
        self.site.add_to_program(&mut self.program);
        self.program
    }
}

fn find_host_error(host: &Built<Hosts>) -> Option<String> {
    find_build_error(Cluster::new(DEFAULT_CLUSTER_NAME).hosts(host.value.clone()))
}

fn apply_connection_setting(host: Built<Hosts>, setting: &Setting<'_>) -> Option<Built<Hosts>> {
    let text = setting.variable.value.text()?;
    match (
        setting.name.rsplit('_').next()?,
        text.trim_start_matches("ansible.builtin."),
    ) {
        // Use `ansible_host` only for connecting, not as the host's address in the cluster. The value may be a public
        // address that is not assigned to any interface of the host.
        ("host", address) if address != "local" => Some(call!(host, connect(text))),
        ("user", _) => Some(call!(host, user(text))),
        ("port", _) => Some(call!(host, port(without_zero_fraction(text).parse::<u16>().ok()?))),
        ("connection", "local") => Some(call!(host, connect("local"))),
        ("connection", "ssh" | "smart" | "paramiko" | "paramiko_ssh") => Some(host),
        _ => None,
    }
}

fn has_template(data: &Data) -> bool {
    match data {
        Data::List(items) => items.iter().any(|item| has_template(&item.value)),
        Data::Map(entries) => entries.iter().any(|entry| has_template(&entry.value)),
        other => matches!(other, Data::Template(_)),
    }
}

/// Returns the name by which an entry of a map may be a password. In `{name: DB_PASSWORD, value: …}`, that is the
/// value of `name`.
fn entry_name(map_name: &str, entries: &[Variable], entry: &Variable) -> String {
    let label = entries
        .iter()
        .find(|other| entry.name == "value" && matches!(&*other.name, "name" | "key"));
    format!(
        "{map_name}.{}",
        label.and_then(|label| label.value.text()).unwrap_or(&entry.name)
    )
}

fn has_secret(name: &str, data: &Data) -> bool {
    match data {
        Data::List(items) => items.iter().any(|item| has_secret(name, &item.value)),
        Data::Map(entries) => (entries.iter()).any(|entry| has_secret(&entry_name(name, entries, entry), &entry.value)),
        Data::Encrypted => true,
        Data::Template(text) => is_secret(name, text),
        other => is_secret(name, other.text().unwrap_or_default()),
    }
}

/// Writes a value as JSON that keeps the order of keys. Each password becomes a secret from the environment.
fn to_json(name: &str, data: &Data, at: &Location, program: &mut Program) -> String {
    match data {
        Data::List(items) => {
            let items = items.iter().map(|item| to_json(name, &item.value, &item.at, program));
            format!("[{}]", items.collect::<Vec<_>>().join(", "))
        }
        Data::Map(entries) => {
            if !entries.iter().all(Variable::has_text_key) {
                program.add_todo(format!("review {name} at {at}, whose keys are all text now"));
            }
            let pairs = entries.iter().map(|entry| {
                let value = to_json(&entry_name(name, entries, entry), &entry.value, &entry.at, program);
                format!("{}: {value}", json!(entry.name))
            });
            format!("{{{}}}", pairs.collect::<Vec<_>>().join(", "))
        }
        _ if has_secret(name, data) => {
            json!(program.add_secret(name, &format!("the value of {name} at {at}")).value).to_string()
        }
        _ => data.to_json().to_string(),
    }
}

/// Returns a literal for JSON. A raw one is easier to read, but cannot hold every text.
fn raw_string(json: &str) -> String {
    match json.contains("\"#") || !json.chars().all(|c| c.is_ascii_graphic() || c == ' ') {
        true => format!("{json:?}"),
        false => format!("r#\"{json}\"#"),
    }
}

/// Maximum number of values in a variable that becomes code.
const MAX_VALUES: usize = 100_000;
/// Maximum number of values of a list that the first comment of the program repeats.
const MAX_SHOWN_VALUES: usize = 1000;

fn count_values(data: &Data) -> usize {
    match data {
        Data::List(items) => items.iter().map(|item| count_values(&item.value)).sum(),
        Data::Map(entries) => entries.iter().map(|entry| count_values(&entry.value)).sum(),
        _ => 1,
    }
}
