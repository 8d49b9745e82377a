//! Finds the values that have no effect, because nothing reads them or no host gets them.

use crate::collect::CollectTree as _;
use crate::compile::{Compiled, usage_without_conditions};
use crate::lint::{Finding, Level, Lint, LintCx};
use crate::lint_rule;
use crate::model::attributes::usage::Usage;
use crate::model::{Cluster, Host, Origin, Scope, short_role_name};
use crate::words::{Location, fold_names, join_list};
use std::collections::{BTreeMap, BTreeSet};

/// Lint for a value of an attribute that has no effect on any of its hosts.
pub static UNREAD_ATTRIBUTE: Lint = Lint {
    name: "unread-attribute",
    level: Level::Warning,
    summary: "nothing reads the value of an attribute",
    page: include_str!("../pages/unread-attribute.md"),
};

lint_rule!(check_groups => [&UNREAD_ATTRIBUTE]);

/// The place that sets a value.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Setter<'c> {
    Code(&'c Location),
    Role(&'c str, &'c Location),
    Input(&'c str),
}

/// Returns a finding for each value that is read on none of its hosts. `usage` has the reads of the other lints.
pub(in crate::lint) fn find_unread_values(cluster: &Cluster, compiled: &Compiled, mut usage: Usage) -> Vec<Finding> {
    let Some(of_roles) = &compiled.usage.0 else {
        return Vec::new();
    };
    let defaults = cluster.role_defaults();
    let mut values = values_of_scopes(cluster);
    for (host, one) in defaults
        .iter()
        .flat_map(|(host, all)| all.iter().map(move |one| (*host, one)))
    {
        values
            .entry((one.attribute, Setter::Role(one.role, &one.at)))
            .or_default()
            .push(host);
    }

    // `launch` reads the attributes of machines.
    values.retain(|(attribute, _), hosts| {
        let is_read = |host: &usize| may_be_read(of_roles, *host, attribute) || usage.is_read(*host, attribute);
        !attribute.starts_with("machine.") && !hosts.iter().any(is_read)
    });

    let is_allowed = cluster.allowed().iter().any(|one| one.lint == &UNREAD_ATTRIBUTE);
    if !is_allowed && !values.is_empty() && !of_roles.hosts_with_false_conditions.is_empty() {
        usage = usage_without_conditions(cluster, &mut of_roles.hosts_with_false_conditions.iter().copied());
        values.retain(|(attribute, _), hosts| !hosts.iter().any(|host| may_be_read(&usage, *host, attribute)));
    }
    let describe = |((attribute, setter), hosts): (_, Vec<_>)| describe_unread(cluster, attribute, &setter, &hosts);
    values.into_iter().map(describe).collect()
}

/// Returns the hosts of each value. Imported values have lints of their own.
fn values_of_scopes(cluster: &Cluster) -> BTreeMap<(&str, Setter<'_>), Vec<usize>> {
    let mut values = BTreeMap::<_, Vec<usize>>::new();
    for host in 0..cluster.hosts_and_pools().len() {
        cluster.visit_assignments(host, &mut |scope, one| {
            let setter = match (&one.origin, scope) {
                (Origin::Source(at), _) => Setter::Code(at),
                (Origin::Input(place), Scope::Input | Scope::HostInput) => Setter::Input(place),
                (Origin::Input(_), _) => return,
            };
            values.entry((one.key.as_str(), setter)).or_default().push(host);
        });
    }
    values
}

/// Returns whether the attribute is read, or has a prefix that a role with unknown reads uses.
fn may_be_read(usage: &Usage, host: usize, attribute: &str) -> bool {
    fn prefix(name: &str) -> Option<&str> {
        Some(name.rsplit_once('.')?.0)
    }

    usage.reads_on(host).iter().any(|read| {
        read.attribute == attribute
            || usage.uncertain_roles.contains(read.role) && prefix(&read.attribute) == prefix(attribute)
    })
}

fn describe_unread(cluster: &Cluster, attribute: &str, setter: &Setter<'_>, hosts: &[usize]) -> Finding {
    let all = cluster.hosts_and_pools();
    let place = match hosts.len() == all.len() {
        true => String::new(),
        false => format!(" on {}", fold_names(hosts.iter().map(|host| all[*host].name()))),
    };
    let finding =
        |subject: &str| UNREAD_ATTRIBUTE.finding(format!("{subject} sets `{attribute}`, but nothing reads it{place}"));

    let finding = match *setter {
        Setter::Code(at) => finding("the definition").at("set", at.clone()),
        Setter::Role(role, at) => finding(&format!("role {}", short_role_name(role))).at("set", at.clone()),
        Setter::Input(origin) => finding(origin),
    };
    finding
        .hint("the value has no effect with these roles and settings; `explain HOST role=NAME` lists what a role reads")
}

/// Reports the groups of values that no host gets.
fn check_groups(cx: &LintCx<'_>) {
    let names = |name_of: fn(&Host) -> Option<&str>| -> BTreeSet<&str> {
        cx.cluster().hosts_and_pools().iter().filter_map(name_of).collect_tree()
    };
    let systems = names(|host| Some(&host.declared_os()?.id));
    let (environments, appliances) = (names(Host::environment_name), names(Host::appliance_name));

    for (scope, name, at) in cx.cluster().groups_with_values() {
        // A misspelled environment or appliance of a host is an error, so one without hosts is a spare.
        let (known, is_spare) = match scope {
            Scope::Os => (&systems, false),
            Scope::Environment => (&environments, !environments.is_empty()),
            _ => (&appliances, !appliances.is_empty()),
        };
        if is_spare || known.contains(name) {
            continue;
        }

        let hint = match known.iter().copied().collect::<Vec<_>>().join(", ").as_str() {
            "" => format!("call `.{scope}(…)` on the hosts"),
            list => format!("name a system without its family or version; the hosts declare: {list}"),
        };
        let finding = UNREAD_ATTRIBUTE.finding(format!(
            "no host has the {scope} `{name}`, so its settings have no effect"
        ));
        cx.report(finding.at("declared", at.clone()).hint(hint));
    }
    check_tested_systems(cx, &systems);
}

/// Reports the conditions that misname a declared system. A role may well test for a system that no host has.
fn check_tested_systems(cx: &LintCx<'_>, declared: &BTreeSet<&str>) {
    for (role, id) in cx.compiled().usage.0.iter().flat_map(|usage| &usage.tested_systems) {
        let name = id.to_lowercase().replace(' ', "");
        let name = name.trim_end_matches(|c: char| !c.is_alphabetic());
        let is_meant = declared.contains(name) || ["redhat", "suse"].contains(&name);
        if is_meant && !declared.contains(id.as_str()) {
            let role = short_role_name(role);
            let finding = UNREAD_ATTRIBUTE.finding(format!(
                "no host has the os `{id}`, so a condition of role {role} never holds"
            ));
            cx.report(finding.hint(format!(
                "name a system without its family or version, or use `Condition::family(…)`; the hosts declare: {}",
                join_list(declared)
            )));
        }
    }
}
