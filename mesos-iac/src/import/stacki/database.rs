//! Collects hosts and attribute values from Stacki's tables, and fills in placeholders for missing hosts and values.

use super::cond::{Cond, CondValue, Release};
use super::python::parse_bool;
use super::resource::{Declaration, ResourceSpec, uses_only_boolean_operators};
use super::xml::entity_names;
use super::{AttributeRow, AttributeTable, HostTable};
use crate::import::code::{Built, MethodChain, built, call, make_unique_name, to_identifier};
use crate::import::passwords::{PASSWORD_PLACEHOLDER, is_secret, is_secret_name};
use crate::import::program::Program;
use crate::import::site::{AttributeType, SiteFields, append_set_calls, is_name_available, list_expression};
use crate::import::{Outcome, Variable};
use crate::model::{Hosts, Os, host};
use crate::words::HostName;
use mesos_iac_core::__private::CollectTree as _;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// Attributes whose values are lists.
pub(super) const LIST_ATTRIBUTES: [&str; 2] = ["carts", "pallets"];

/// Host table columns that Stacki treats as attributes.
const ATTRIBUTE_COLUMNS: [&str; 4] = ["rack", "rank", "box", "groups"];

/// Names of the appliances (host types) that Stacki and Rocks predefine. The first name is the default.
const PREDEFINED_APPLIANCES: [&str; 3] = ["backend", "frontend", "compute"];

/// Returns the template variable for a built-in Stacki attribute such as `hostname`, or `None` for any other attribute.
pub(super) fn host_template_variable(name: &str) -> Option<&'static str> {
    match name {
        "hostname" => Some("host.name"),
        "hostaddr" => Some("host.address"),
        "appliance" => Some("host.appliance"),
        _ => None,
    }
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum AttributeTarget {
    Global,
    Appliance(String),
    Host(String),
}

struct StoredValue {
    text: String,
    /// For a secret, a description of where the user can find the value. `None` for any other value.
    secret: Option<String>,
}

pub(super) struct StackiHost {
    name: String,
    address: String,
    appliance: String,
    environment: Option<String>,
}

/// Ways in which the node files use an attribute.
#[derive(Default, Clone, Copy)]
struct AttributeUsage {
    in_file: bool,
    in_condition: bool,
    /// `true` if the attribute appears in a condition that uses more than names, `and`, `or` and `not`, such as
    /// `rack == 1`.
    is_compared: bool,
    /// Value to assume on hosts that do not define the attribute, so that a condition can be evaluated there. Ignored
    /// if the imported tables set a global value for the attribute.
    fallback: Option<&'static str>,
}

/// Hosts, appliances and attribute values of Stacki's database, reconstructed from the imported files.
#[derive(Default)]
pub(super) struct Database {
    pub(super) hosts: Vec<StackiHost>,
    pub(super) site: SiteFields,
    appliances: BTreeSet<String>,
    values: BTreeMap<String, BTreeMap<AttributeTarget, StoredValue>>,
}

impl Database {
    fn set_attribute(&mut self, name: &str, target: AttributeTarget, text: &str, secret: Option<String>) {
        let text = if secret.is_some() { "secret" } else { text }.to_owned();
        self.values
            .entry(name.to_owned())
            .or_default()
            .insert(target, StoredValue { text, secret });
    }

    fn add_host(&mut self, name: &str, address: Option<&str>, appliance: Option<&str>, program: &mut Program) {
        let address = address.map_or_else(|| program.next_placeholder_address(), Into::into);
        let appliance = appliance.unwrap_or(PREDEFINED_APPLIANCES[0]).to_owned();
        self.appliances.insert(appliance.clone());
        self.hosts.push(StackiHost {
            name: name.to_owned(),
            address,
            appliance,
            environment: None,
        });
    }

    pub(super) fn add_hosts(&mut self, table: &HostTable, program: &mut Program) {
        for entry in table.hosts() {
            self.add_host(&entry.name, entry.address(), entry.appliance(), program);
            program.record_item_at(&entry.at, format!("host {}", entry.name), Outcome::Carried);
            let target = AttributeTarget::Host(entry.name.clone());
            for cell in &entry.variables {
                match cell.name.as_str() {
                    "ip" | "appliance" => record_cell_outcome(cell, Outcome::Carried, program),
                    name if ATTRIBUTE_COLUMNS.contains(&name) => {
                        self.set_attribute_from_cell(cell, Ok(target.clone()), program);
                    }
                    _ => record_cell_outcome(
                        cell,
                        Outcome::LeftOver("only the installer of Stacki uses this column".into()),
                        program,
                    ),
                }
            }
            let groups: Vec<&str> = entry.groups().collect();
            for group in &groups {
                self.set_attribute(&format!("group.{group}"), target.clone(), "true", None);
                self.set_attribute("groups", target.clone(), &groups.join(" "), None);
            }
        }
        program.record_warnings(table.warnings());
    }

    /// Adds the values of an attribute table. The `target` column names the host or appliance that a row applies to. If
    /// no host table was imported, an unknown target is added as a new host.
    pub(super) fn add_attributes(&mut self, table: &AttributeTable, has_host_table: bool, program: &mut Program) {
        let (shared, others): (Vec<_>, Vec<_>) = table
            .rows()
            .iter()
            .partition(|row| row.target == "global" && table.environment().is_some());
        for row in others {
            let host = row.target.to_lowercase();
            let is_host = self.hosts.iter().any(|known| known.name == host);
            let target = match (row.target.as_str(), self.find_appliance(&row.target)) {
                ("global", _) => Ok(AttributeTarget::Global),
                (name, Some(appliance)) if name == appliance || !is_host => {
                    self.appliances.insert(appliance.clone());
                    Ok(AttributeTarget::Appliance(appliance))
                }
                _ if is_host => Ok(AttributeTarget::Host(host)),
                _ if !has_host_table && HostName::new(&host).is_ok() => {
                    program.add_todo(
                        "import the host table too; without it, the import treats every attribute target as a host",
                    );
                    self.add_host(&host, None, None, program);
                    Ok(AttributeTarget::Host(host))
                }
                (name, _) => Err(format!("unknown host or appliance `{name}`")),
            };
            for cell in &row.variables {
                if cell.name == "environment"
                    && let Ok(AttributeTarget::Host(name)) = &target
                    && let Some(host) = self.hosts.iter_mut().find(|host| host.name == *name)
                {
                    host.environment = cell.value.text().map(str::to_owned);
                }
                self.set_attribute_from_cell(cell, target.clone(), program);
            }
        }
        for row in shared {
            self.add_environment(table.environment().unwrap_or_default(), row, program);
        }
        program.record_warnings(table.warnings());
    }

    /// Returns the appliance that has this name in any letter case.
    fn find_appliance(&self, name: &str) -> Option<String> {
        let known = self.appliances.get(name).into_iter().chain(&self.appliances);
        let mut names = known.map(String::as_str).chain(PREDEFINED_APPLIANCES);
        names.find(|known| known.eq_ignore_ascii_case(name)).map(str::to_owned)
    }

    fn set_attribute_from_cell(
        &mut self,
        cell: &Variable,
        target: Result<AttributeTarget, String>,
        program: &mut Program,
    ) {
        let Variable { name, at, .. } = cell;
        let text = cell.value.text().unwrap_or_default();
        let outcome = match target {
            Err(reason) => Outcome::LeftOver(reason),
            Ok(_) if host_template_variable(name).is_some() || !is_name_available(name) => {
                Outcome::LeftOver("the name of the attribute is reserved".into())
            }
            Ok(target) => {
                let secret = is_secret(name, text).then(|| format!("the value of {name} at {}:{}", at.file, at.line));
                self.set_attribute(name, target, text, secret);
                Outcome::Carried
            }
        };
        record_cell_outcome(cell, outcome, program);
    }

    /// Declares a secret attribute that replaces a password found in a node file. Returns the name of the attribute.
    pub(super) fn add_secret(&mut self, path: &str, description: String) -> String {
        let name = make_unique_name(&to_identifier(&format!("{path} secret"), "_"), |name| {
            self.values.contains_key(name)
        });
        self.set_attribute(&name, AttributeTarget::Global, "", Some(description));
        name
    }

    /// Chooses the type of each attribute, and supplies the hosts and values that the tables lack.
    pub(super) fn infer_types_and_fill_gaps(&mut self, declarations: &[&mut Declaration], program: &mut Program) {
        if self.hosts.is_empty() {
            program.add_todo("replace the host `backend-0-0`, or import the host table too");
            self.add_host("backend-0-0", None, None, program);
        }
        let mut usages: BTreeMap<String, AttributeUsage> = self
            .values
            .keys()
            .map(|name| (name.clone(), AttributeUsage::default()))
            .collect_tree();
        for declaration in declarations.iter().filter(|declaration| declaration.problem.is_none()) {
            for cond in &declaration.conds {
                for name in cond.attributes() {
                    let fallback = self.choose_fallback_value(&name, cond);
                    let usage = usages.entry(name).or_default();
                    usage.fallback = usage.fallback.or(fallback);
                    usage.in_condition = true;
                    usage.is_compared |= !uses_only_boolean_operators(cond);
                }
            }
            if let ResourceSpec::File(file) = &declaration.spec {
                for name in entity_names(file.content.as_deref().unwrap_or_default()) {
                    usages.entry(name).or_default().in_file = true;
                }
            }
        }
        for (name, usage) in usages
            .into_iter()
            .filter(|(name, _)| host_template_variable(name).is_none())
        {
            if let Some(text) = usage.fallback.filter(|_| !self.has_global_value(&name)) {
                self.set_assumed_value(&name, text, program);
            } else if !self.values.contains_key(&name) {
                self.supply_missing_value(&name, usage, program);
            }
            let of_type = self.choose_type(&name, usage);
            self.site.declare(&name, of_type);
            let has_default = of_type == AttributeType::Flag || self.has_global_value(&name);
            if !has_default && (usage.in_file || usage.in_condition) {
                self.set_attribute(&name, AttributeTarget::Global, "", None);
            }
        }
    }

    fn has_global_value(&self, name: &str) -> bool {
        self.values
            .get(name)
            .is_some_and(|values| values.contains_key(&AttributeTarget::Global))
    }

    fn choose_fallback_value(&self, name: &str, cond: &Cond) -> Option<&'static str> {
        match cond.release {
            Release::Rocks if name == "os" => Some("linux"),
            _ if LIST_ATTRIBUTES.contains(&name) || matches!(name, "os" | "arch") => None,
            // In Stacki 5, if at least one host defines the attribute NAME, a condition may use `&NAME;` on every host.
            // The other hosts therefore need no fallback value.
            Release::Stacki5 if self.values.contains_key(name) => None,
            // If the attribute `master` is undefined, the condition `&master;` expands to empty text, which counts as
            // true. So fall back to `False` if `&NAME;` appears as a word of its own.
            _ => cond
                .text
                .split([' ', '(', ')'])
                .any(|word| word == format!("&{name};"))
                .then_some("False"),
        }
    }

    /// Supplies a value for an attribute that no table sets. `os` and `arch` get defaults, and a name that suggests a
    /// password becomes a secret. Any other attribute gets a placeholder. If a condition uses such an attribute, it
    /// stays undefined instead, and a TODO asks the user to set it.
    fn supply_missing_value(&mut self, name: &str, usage: AttributeUsage, program: &mut Program) {
        let is_address = ["_ip", ".ip", "addr", "address"]
            .iter()
            .any(|end| name.to_lowercase().ends_with(end));
        let text = match name {
            "os" => "redhat",
            "arch" => "x86_64",
            _ if is_secret_name(name) => {
                return self.set_attribute(name, AttributeTarget::Global, "", Some(format!("the attribute {name}")));
            }
            // Leave the attribute undefined, because a placeholder value would change the result of the condition.
            _ if usage.in_condition => {
                return program.add_todo(format!("set the attribute {name}, which is undefined on all hosts"));
            }
            _ if is_address => "192.0.2.1",
            _ => "placeholder",
        };
        self.set_assumed_value(name, text, program);
    }

    fn set_assumed_value(&mut self, name: &str, text: &str, program: &mut Program) {
        program.add_todo(format!("set the attribute {name}; the import assumed {text:?}"));
        self.set_attribute(name, AttributeTarget::Global, text, None);
    }

    fn choose_type(&self, name: &str, usage: AttributeUsage) -> AttributeType {
        let values = || self.values.get(name).into_iter().flatten();
        let is_address = |text: &str| text.parse::<IpAddr>().is_ok_and(|address| address.to_string() == text);
        if values().any(|(_, value)| value.secret.is_some()) {
            AttributeType::Secret
        } else if LIST_ATTRIBUTES.contains(&name) {
            AttributeType::List
        } else if !usage.in_file && !usage.is_compared && values().all(|(_, value)| parse_bool(&value.text).is_some()) {
            AttributeType::Flag
        } else if self.has_global_value(name) && values().all(|(_, value)| is_address(&value.text)) {
            AttributeType::Address
        } else {
            AttributeType::Text
        }
    }

    /// Returns the value of the attribute `name` on `host`, or an empty string if the attribute is undefined.
    pub(super) fn attribute_text<'a>(&'a self, host: &'a StackiHost, name: &str) -> &'a str {
        match name {
            "hostname" => &host.name,
            "hostaddr" => &host.address,
            "appliance" => &host.appliance,
            _ => {
                let targets = [
                    AttributeTarget::Host(host.name.clone()),
                    AttributeTarget::Appliance(host.appliance.clone()),
                    AttributeTarget::Global,
                ];
                targets
                    .iter()
                    .find_map(|target| self.values.get(name)?.get(target))
                    .map_or("", |value| &value.text)
            }
        }
    }

    pub(super) fn attribute_value_for_condition(&self, host: &StackiHost, name: &str) -> Option<CondValue> {
        match self.attribute_text(host, name) {
            text if LIST_ATTRIBUTES.contains(&name) => {
                Some(CondValue::List(text.split_whitespace().map(Into::into).collect()))
            }
            "" => None,
            text => Some(text.into()),
        }
    }

    /// Builds the declaration of a host with its name, address and operating system. The caller adds the appliance and
    /// the attributes.
    pub(super) fn build_host_declaration(&self, entry: &StackiHost) -> Built<Hosts> {
        let os = match self.attribute_text(entry, "os") {
            os @ ("sles" | "ubuntu" | "debian") => os,
            _ => "centos",
        };
        call!(
            call!(built!(host(entry.name.as_str())), addr(entry.address.as_str())),
            os(built!(Os::any(os)))
        )
    }

    /// Generates the arguments for `.set(KEY, VALUE)` calls. Returns one pair for each attribute that is set on
    /// `target`.
    fn generate_set_arguments(&self, target: &AttributeTarget, program: &mut Program) -> Vec<[String; 2]> {
        let values = self
            .values
            .iter()
            .filter_map(|(name, values)| Some((name, values.get(target)?)));
        let mut code = |name: &str, value: &StoredValue| match self.site.type_of(name) {
            Some(AttributeType::Secret) => program
                .add_secret(
                    name,
                    &value.secret.clone().unwrap_or_else(|| format!("{:?}", value.text)),
                )
                .code
                .to_string(),
            Some(AttributeType::Flag) => parse_bool(&value.text).unwrap_or_default().to_string(),
            Some(AttributeType::List) => list_expression(&value.text.split_whitespace().collect::<Vec<_>>()),
            _ => format!("{:?}", value.text),
        };
        values
            .map(|(name, value)| [self.site.attribute_key_expression(name), code(name, value)])
            .collect()
    }

    pub(super) fn add_to_program(&self, program: &mut Program) {
        program.add_todo("review the operating system in `.os(…)`");
        for arguments in self.generate_set_arguments(&AttributeTarget::Global, program) {
            program.add_cluster_call("set", arguments.join(", "));
        }
        for name in &self.appliances {
            let settings = self.generate_set_arguments(&AttributeTarget::Appliance(name.clone()), program);
            program.add_cluster_call(
                "appliance",
                append_set_calls(MethodChain::new(format!("appliance({name:?})")), settings),
            );
        }
        for host in &self.hosts {
            let settings = self.generate_set_arguments(&AttributeTarget::Host(host.name.clone()), program);
            program.add_cluster_call(
                "hosts",
                append_set_calls(
                    host.environment.iter().fold(
                        call!(self.build_host_declaration(host), appliance(host.appliance.as_str())).code,
                        |code, name| code.append_call("environment", &[format!("{name:?}")]),
                    ),
                    settings,
                ),
            );
        }
        self.site.add_to_program(program);
    }
}

fn record_cell_outcome(cell: &Variable, outcome: Outcome, program: &mut Program) {
    let text = cell
        .value
        .text()
        .filter(|text| !is_secret(&cell.name, text))
        .unwrap_or(PASSWORD_PLACEHOLDER);
    program.record_item_at(&cell.at, format!("{} = {text}", cell.name), outcome);
}

impl Database {
    /// Gives the values of an environment to its hosts, unless a host has its own.
    fn add_environment(&mut self, name: &str, row: &AttributeRow, program: &mut Program) {
        let members = self
            .hosts
            .iter()
            .filter(|host| host.environment.as_deref() == Some(name));
        let members: Vec<_> = members.map(|host| AttributeTarget::Host(host.name.clone())).collect();
        let outcome = match members.is_empty() {
            true => Outcome::LeftOver("the tables do not list the hosts of an environment".into()),
            false => Outcome::Carried,
        };
        program.record_item_at(&row.at, format!("environment = {name}"), outcome.clone());
        for cell in &row.variables {
            let is_usable = host_template_variable(&cell.name).is_none() && is_name_available(&cell.name);
            let text = cell.value.text().unwrap_or_default();
            let secret = is_secret(&cell.name, text)
                .then(|| format!("the value of {} at {}:{}", cell.name, cell.at.file, cell.at.line));
            for target in members.iter().filter(|_| is_usable) {
                if !self
                    .values
                    .get(&cell.name)
                    .is_some_and(|values| values.contains_key(target))
                {
                    self.set_attribute(&cell.name, target.clone(), text, secret.clone());
                }
            }
            let reserved = Outcome::LeftOver("the name of the attribute is reserved".into());
            record_cell_outcome(cell, if is_usable { outcome.clone() } else { reserved }, program);
        }
    }
}
