//! Converts the host pattern of a play to one that `Inventory::group` takes.

use crate::import::ansible::Inventory;
use std::collections::BTreeSet;

/// Replaces each `{{ NAME }}` and `{{ NAME | default('TEXT') }}`. Returns `None` if another template remains.
pub(super) fn substitute(text: &str, mut value_of: impl FnMut(&str) -> Option<String>) -> Option<String> {
    let mut parts = text.split("{{");
    let mut result = parts.next()?.to_owned();
    for part in parts {
        let (expression, rest) = part.split_once("}}")?;
        let (name, default) = match expression.split_once('|') {
            Some((name, filter)) => {
                let argument = ["default(", "d("]
                    .iter()
                    .find_map(|start| filter.trim().strip_prefix(start))?;
                let quoted = argument.strip_suffix(')')?.trim().strip_prefix(['\'', '"'])?;
                (
                    name,
                    Some(
                        quoted
                            .strip_suffix(['\'', '"'])
                            .filter(|text| !text.contains(['\'', '"']))?,
                    ),
                )
            }
            None => (expression, None),
        };
        let name = Some(name.trim()).filter(|name| name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_'))?;
        result.extend([value_of(name).as_deref().or(default)?, rest]);
    }
    (!super::yaml::is_template(&result)).then_some(result)
}

/// Splits a pattern into its operators (`&`, `!` or none) and names.
pub(super) fn split_terms(pattern: &str) -> Vec<(&str, &str)> {
    let (mut is_in_brackets, has_comma) = (false, pattern.contains(','));
    let terms = pattern.split(|c| {
        is_in_brackets = c == '[' || is_in_brackets && c != ']';
        !is_in_brackets && (c == ',' || c == ':' || c == ' ' && !has_comma)
    });
    let terms = terms.map(str::trim).filter(|term| !term.is_empty());
    terms
        .map(|term| term.split_at(usize::from(term.starts_with(['&', '!']))))
        .collect()
}

/// The hosts of a play in one inventory.
pub(super) struct Selection {
    /// Pattern for `Inventory::group`, or `None` if the play can have no hosts.
    pub(super) pattern: Option<String>,
    /// Names that the inventory lacks. Ansible skips them too.
    pub(super) unknown: Vec<String>,
    /// True if the pattern has wildcards or positions, so that the new pattern lists today's hosts.
    pub(super) is_expanded: bool,
}

pub(super) fn select(inventory: &Inventory, pattern: &str) -> Selection {
    let mut terms = split_terms(pattern);
    if !terms.is_empty() && terms.iter().all(|(operator, _)| !operator.is_empty()) {
        terms.push(("", "all"));
    }
    terms.sort_by_key(|(operator, _)| !operator.is_empty());
    let (mut hosts, mut unknown, mut kept) = (BTreeSet::<String>::new(), Vec::new(), Vec::new());
    let (mut is_expanded, mut is_possible) = (false, false);
    for (operator, name) in terms {
        let name = if name == "*" { "all" } else { name };
        let plain = find_plain(inventory, name);
        let is_plain = plain.is_some();
        let found = plain.or_else(|| find_computed(inventory, name));
        match found {
            Some(_) if is_plain => kept.push([operator, name].concat()),
            Some(_) => is_expanded = true,
            None => unknown.push(name.to_owned()),
        }
        match operator {
            "" => is_possible |= found.is_some(),
            "&" => is_possible &= found.is_some(),
            _ => {}
        }
        let found: BTreeSet<&str> = found.into_iter().flatten().collect();
        match operator {
            "" => hosts.extend(found.into_iter().map(str::to_owned)),
            _ => hosts.retain(|host| found.contains(host.as_str()) == (operator == "&")),
        }
    }
    if is_expanded {
        kept = hosts.into_iter().collect();
    }
    Selection {
        pattern: (is_possible && !kept.is_empty()).then(|| kept.join(":")),
        unknown,
        is_expanded,
    }
}

fn find_plain<'i>(inventory: &'i Inventory, name: &str) -> Option<Vec<&'i str>> {
    match inventory.groups().iter().find(|group| group.name == name) {
        Some(group) => Some(inventory.members(group).map(|host| &*host.name).collect()),
        None => Some(vec![&inventory.hosts().iter().find(|host| host.name == name)?.name]),
    }
}

/// Finds the hosts of `web[0]`, `web[1:2]`, `web*` or `~web\d`.
fn find_computed<'i>(inventory: &'i Inventory, name: &str) -> Option<Vec<&'i str>> {
    if let Some((group, range)) = name.strip_suffix(']').and_then(|name| name.rsplit_once('['))
        && let Some(hosts) = find_plain(inventory, group)
    {
        let position = |text: &str, default: usize| match text.strip_prefix('-') {
            _ if text.is_empty() => Some(default),
            Some(number) => hosts.len().checked_sub(number.parse().ok()?),
            None => text.parse().ok(),
        };
        let (first, last) = range.split_once(':').unwrap_or((range, range));
        let range = position(first, 0)?..=position(last, hosts.len())?;
        return Some(
            (0..)
                .zip(&hosts)
                .filter(|(index, _)| range.contains(index))
                .map(|(_, host)| *host)
                .collect(),
        );
    }
    let matches: Box<dyn Fn(&str) -> bool> = match name.strip_prefix('~') {
        Some(expression) => {
            let expression = regex::Regex::new(&format!("^(?:{expression})")).ok()?;
            Box::new(move |name| expression.is_match(name))
        }
        None => {
            let wildcards = glob::Pattern::new(name).ok()?;
            Box::new(move |name| wildcards.matches(name))
        }
    };
    let groups = inventory.groups().iter().filter(|group| matches(&group.name));
    let hosts = inventory.hosts().iter().filter(|host| matches(&host.name));
    let hosts = groups.flat_map(|group| inventory.members(group)).chain(hosts);
    Some(hosts.map(|host| &*host.name).collect::<Vec<_>>()).filter(|hosts| !hosts.is_empty())
}
