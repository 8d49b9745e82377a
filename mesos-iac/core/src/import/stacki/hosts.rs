//! Reads Stacki's host tables, which have one row per network interface.

use super::csv::{self, Row};
use crate::import::mapping::{Mapping, Target, TargetVariables, UnmappedPolicy};
use crate::import::source::{
    MAX_HOSTS, Source, add_problem_within_limit, check_limit, collect_hosts, declare_host, error_at,
};
use crate::import::{Data, Variable};
use crate::model::variables::parse_boolean_word;
use crate::model::{Code, Host, Hosts, Problem, Problems, nearest};
use crate::words::Location;
use std::collections::BTreeMap;
use std::net::IpAddr;

/// Columns that describe a network interface. All other columns describe the host.
const INTERFACE_COLUMNS: [&str; 9] = [
    "interface",
    "interface_hostname",
    "default",
    "ip",
    "mac",
    "network",
    "channel",
    "options",
    "vlan",
];

/// A Stacki host table.
#[derive(Debug, Clone)]
pub struct HostTable {
    hosts: Vec<TableHost>,
    separator: char,
    warnings: Problems,
}

/// A host of a [`HostTable`], merged from the rows of its interfaces.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct TableHost {
    /// Name of the host, in lower case.
    pub name: String,
    /// Location of the host's first row in the table.
    pub at: Location,
    /// Non-blank cells of the host, except those in the columns `NAME` and `DEFAULT`. Each variable is named after its
    /// column in lower case, such as `rack`. Cells of the default network interface get plain names, such as `ip`.
    /// Cells of other interfaces get the interface name as a prefix, such as `eth1.ip`.
    pub variables: Vec<Variable>,
}

impl TableHost {
    /// Returns the name in the host's `APPLIANCE` cell, or `None` if the cell is blank.
    #[must_use]
    pub fn appliance(&self) -> Option<&str> {
        cell_text(&self.variables, "appliance")
    }

    /// Returns the IP address of the default interface, unless it is `auto`.
    #[must_use]
    pub fn address(&self) -> Option<&str> {
        cell_text(&self.variables, "ip").filter(|address| *address != "auto")
    }

    /// Returns the names in the column `GROUPS`.
    pub fn groups(&self) -> impl Iterator<Item = &str> {
        cell_text(&self.variables, "groups")
            .unwrap_or_default()
            .split([',', ' '])
            .filter(|name| !name.is_empty())
    }

    fn declare(&self) -> Result<Host, Problem> {
        let mut host = declare_host(&self.name, &self.at)?;
        host.groups.extend(self.groups().map(str::to_owned));
        if let Some(appliance) = self.appliance() {
            host = host.with_appliance_at(appliance.to_owned(), &self.at);
        }
        if let Some(address) = self.address() {
            host = host.with_address_at(address.to_owned(), &self.at);
        }
        Ok(host)
    }

    fn from_rows(name: String, rows: Vec<Row>) -> Result<Self, Problem> {
        let at = rows[0].at.clone();
        let mut cells = Vec::new();
        let mut interfaces = Vec::new();
        for row in rows {
            let (interface, others): (Vec<_>, Vec<_>) = row
                .cells
                .into_iter()
                .partition(|cell| INTERFACE_COLUMNS.contains(&cell.name.as_str()));
            cells.extend(others);
            if !interface.is_empty() {
                interfaces.push(Row {
                    at: row.at,
                    cells: interface,
                });
            }
        }
        cells.extend(convert_interface_cells(&name, interfaces)?);
        let mut variables = BTreeMap::<String, Variable>::new();
        for cell in cells {
            let first = variables.entry(cell.name.clone()).or_insert_with(|| cell.clone());
            if first.value != cell.value {
                return Err(
                    error_at(&cell.at, format!("host `{name}` has two values for `{}`", cell.name))
                        .at("first value", first.at.clone())
                        .hint("leave one of the cells blank"),
                );
            }
        }
        Ok(Self {
            name,
            at,
            variables: variables.into_values().collect(),
        })
    }
}

impl HostTable {
    /// Declares all hosts, and assigns each host its appliance and address. The appliances themselves must be declared
    /// separately.
    pub fn all(&self) -> Hosts {
        self.declare_hosts(self.hosts.iter())
    }

    /// Declares the hosts that have `name` in their `APPLIANCE` or `GROUPS` cell.
    #[track_caller]
    pub fn group(&self, name: &str) -> Hosts {
        fn group_and_appliance_names(host: &TableHost) -> impl Iterator<Item = &str> {
            host.groups().chain(host.appliance())
        }
        let mut members = self
            .hosts
            .iter()
            .filter(|host| group_and_appliance_names(host).any(|group| group == name))
            .peekable();
        if members.peek().is_some() {
            return self.declare_hosts(members);
        }
        let hint = nearest(
            name,
            self.hosts.iter().flat_map(group_and_appliance_names),
            "use a name from the column `APPLIANCE` or `GROUPS`",
        );
        let problem = Problem::new(Code::UnknownName, format!("unknown group `{name}` of the host table"));
        collect_hosts([Err(problem.at("used", Location::caller()).hint(hint))])
    }

    /// Returns a builder that maps columns to attributes. The columns `APPLIANCE`, `IP`, `GROUPS` and `COMMENT` need no
    /// mapping.
    pub fn attributes(&self) -> Mapping<'_> {
        self.attribute_mapping(self.hosts.iter())
    }

    fn declare_hosts<'a>(&'a self, hosts: impl Iterator<Item = &'a TableHost> + Clone) -> Hosts {
        self.attribute_mapping(hosts.clone())
            .mark_unapplied(collect_hosts(hosts.map(TableHost::declare)))
    }

    fn attribute_mapping<'a>(&'a self, hosts: impl Iterator<Item = &'a TableHost>) -> Mapping<'a> {
        let sections = hosts.map(|host| TargetVariables {
            target: Target::Host(&host.name),
            at: &host.at,
            variables: host.variables.iter().collect(),
        });
        let usage = |cell: &Variable| match cell.name.as_str() {
            "appliance" | "ip" | "groups" | "comment" => UnmappedPolicy::Builtin,
            _ => UnmappedPolicy::Attribute,
        };
        Mapping::new(sections.collect(), usage, &self.warnings, &[]).of_table(self.separator)
    }

    /// Returns the hosts in the order in which they first appear in the table.
    #[must_use]
    pub fn hosts(&self) -> &[TableHost] {
        &self.hosts
    }

    /// Returns warnings about ignored content.
    #[must_use]
    pub fn warnings(&self) -> &Problems {
        &self.warnings
    }

    pub(super) fn parse(source: &Source) -> Result<Self, Problem> {
        let mut warnings = Problems::new();
        let mut rows = BTreeMap::<String, Vec<Row>>::new();
        let mut addresses = BTreeMap::new();
        let (table, separator) = csv::parse_rows(source, "name", normalize_column_name, &mut warnings)?;
        for mut row in table {
            for cell in &mut row.cells {
                if let ("name" | "interface" | "mac" | "ip", Data::Text(text)) = (cell.name.as_str(), &mut cell.value) {
                    text.make_ascii_lowercase();
                }
            }
            for address in describe_addresses(&row)? {
                if let Some(first) = addresses.insert(address.clone(), row.at.clone()) {
                    return Err(error_at(&row.at, format!("duplicate {address}")).at("first used", first));
                }
            }
            let at = row.at.clone();
            rows.entry(row.take_required_cell("name")?).or_default().push(row);
            check_limit(rows.len(), MAX_HOSTS, "hosts", &at)?;
        }
        let mut hosts = rows
            .into_iter()
            .map(|(name, rows)| TableHost::from_rows(name, rows))
            .collect::<Result<Vec<_>, _>>()?;
        hosts.sort_by_key(|host| host.at.line);
        // If any host has an appliance, require one for every host. Otherwise, a spreadsheet's row of totals, or an
        // interface row with a misspelled host name, would silently become a new host.
        if hosts.iter().any(|host| host.appliance().is_some())
            && let Some(host) = hosts.iter().find(|host| host.appliance().is_none())
        {
            return Err(error_at(&host.at, format!("missing appliance of host `{}`", host.name))
                .hint("fill in the column `APPLIANCE`, or remove the row"));
        }
        let mut spellings = BTreeMap::new();
        for (host, name) in hosts.iter().filter_map(|host| Some((host, host.appliance()?))) {
            let first = *spellings.entry(name.to_lowercase()).or_insert(name);
            if first != name {
                let problem = error_at(
                    &host.at,
                    format!("the appliances `{first}` and `{name}` differ only in letter case"),
                );
                add_problem_within_limit(&mut warnings, problem.hint("use one spelling"));
            }
        }
        Ok(Self {
            hosts,
            separator,
            warnings,
        })
    }
}

/// Normalizes a column name, and converts names from older Stacki releases to the current ones.
fn normalize_column_name(header: &str) -> String {
    match header.trim().to_lowercase().as_str() {
        "subnet" => "network".to_owned(),
        "notes" => "comment".to_owned(),
        "runaction" => "osaction".to_owned(),
        name => name.replace(' ', "_"),
    }
}

fn cell_text<'a>(cells: &'a [Variable], column: &str) -> Option<&'a str> {
    cells.iter().find(|cell| cell.name == column)?.value.text()
}

/// Describes the row's MAC and IP addresses, for example as `IP address 10.1.0.1`. The caller compares these
/// descriptions to detect duplicate addresses.
fn describe_addresses(row: &Row) -> Result<Vec<String>, Problem> {
    let mut addresses = Vec::from_iter(cell_text(&row.cells, "mac").map(|mac| format!("MAC address {mac}")));
    if let Some(ip) = cell_text(&row.cells, "ip").filter(|ip| *ip != "auto") {
        let ip: IpAddr = ip.parse().map_err(|_| {
            error_at(
                &row.at,
                format!("invalid IP address {ip:?}: expected an address such as 10.1.0.1, or `auto`"),
            )
        })?;
        addresses.push(match cell_text(&row.cells, "vlan") {
            Some(vlan) => format!("IP address {ip} in VLAN {vlan}"),
            None => format!("IP address {ip}"),
        });
    }
    Ok(addresses)
}

/// Converts the cells in a host's interface rows to variables. See [`TableHost::variables`] for how the variables are
/// named.
fn convert_interface_cells(host: &str, mut interfaces: Vec<Row>) -> Result<Vec<Variable>, Problem> {
    let mut defaults = Vec::new();
    for (index, row) in interfaces.iter_mut().enumerate() {
        if let Some(flag) = row.take_cell("default")
            && parse_boolean_word(&flag).ok_or_else(|| {
                error_at(
                    &row.at,
                    format!("invalid value {flag:?} in column `default`: expected true or false"),
                )
            })?
        {
            defaults.push(index);
        }
    }
    if defaults.is_empty() {
        // No interface is marked as the default, so use the interface on the network `private`. Stacki 1.0 has no
        // column `DEFAULT`, and takes a host's address from that network.
        defaults.extend(
            (0..interfaces.len()).filter(|index| cell_text(&interfaces[*index].cells, "network") == Some("private")),
        );
    }
    if interfaces.len() > 1 && defaults.len() != 1 {
        return Err(error_at(
            &interfaces[1].at,
            format!("host `{host}` has {} default interfaces: expected one", defaults.len()),
        )
        .hint("set the column `DEFAULT` to true in one row of the host"));
    }
    let default = defaults.first().copied().unwrap_or(0);
    let mut cells = Vec::new();
    for (index, row) in interfaces.into_iter().enumerate() {
        let prefix = match cell_text(&row.cells, "interface") {
            _ if index == default => String::new(),
            Some(interface) => format!("{interface}."),
            None => {
                return Err(
                    error_at(&row.at, "missing value in column `interface`").hint("name each interface of the host")
                );
            }
        };
        cells.extend(row.cells.into_iter().map(|cell| Variable {
            name: format!("{prefix}{}", cell.name),
            ..cell
        }));
    }
    Ok(cells)
}
