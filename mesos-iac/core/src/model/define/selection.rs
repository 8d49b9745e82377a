//! Selects hosts by name, role, environment, appliance and group.

use crate::collect::CollectTree as _;
use crate::model::{Cluster, Code, Host, HostRoles, Problem, RoleInstance, is_role_named, nearest, short_role_name};
use crate::words::{HostName, HostPattern};
use std::cell::OnceCell;
use std::collections::BTreeSet;
use std::fmt;

/// An expression that selects hosts, such as `role=web and not environment=staging, db-1`.
///
/// Commas separate items, and `and` separates the terms of an item. The hosts of all items are added up. An item that
/// has only negated terms, or that starts with `&`, narrows that sum instead.
#[derive(Debug, Clone)]
#[doc(hidden)]
pub struct HostSelection {
    text: String,
    items: Vec<Item>,
}

#[derive(Debug, Clone)]
struct Item {
    terms: Vec<Term>,
    narrows: bool,
}

#[derive(Debug, Clone)]
struct Term {
    test: Test,
    is_negated: bool,
}

#[derive(Debug, Clone)]
enum Test {
    Name(HostPattern),
    Label(Label, String),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Label {
    Role,
    Environment,
    Appliance,
    Group,
}

impl Label {
    const ALL: [Self; 4] = [Self::Role, Self::Environment, Self::Appliance, Self::Group];

    const fn name(self) -> &'static str {
        match self {
            Self::Role => "role",
            Self::Environment => "environment",
            Self::Appliance => "appliance",
            Self::Group => "group",
        }
    }
}

/// The reason why a selection has no result.
#[derive(Debug)]
pub(crate) enum SelectionError {
    /// A host pattern that matches no host.
    UnknownHost(HostPattern),
    Other {
        message: String,
        hint: String,
    },
}

impl SelectionError {
    /// Converts the error to a problem of the definition. The message starts with `origin`.
    pub(in crate::model) fn into_problem(self, origin: &str, hosts: &[Host]) -> Problem {
        match self {
            Self::UnknownHost(pattern) => {
                super::cluster::no_matching_host_problem(&pattern, origin, hosts.iter().map(Host::name))
            }
            Self::Other { message, hint } => Problem::new(Code::NoHostMatches, format!("{origin}{message}")).hint(hint),
        }
    }
}

impl From<HostPattern> for HostSelection {
    fn from(pattern: HostPattern) -> Self {
        let text = pattern.to_string();
        let terms = vec![Term {
            test: Test::Name(pattern),
            is_negated: false,
        }];
        let items = vec![Item { terms, narrows: false }];
        Self { text, items }
    }
}

impl fmt::Display for HostSelection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl HostSelection {
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        Ok(Self {
            text: text.to_owned(),
            items: split_items(text)
                .into_iter()
                .map(parse_item)
                .collect::<Result<_, _>>()?,
        })
    }

    /// Returns a term such as `role=web` for each role, environment, appliance and group of the hosts.
    #[cfg(feature = "controller")]
    pub(crate) fn label_terms(cluster: &Cluster) -> BTreeSet<String> {
        let roles = OnceCell::new();
        let labels = Labels {
            cluster,
            hosts: cluster.hosts(),
            roles,
        };
        let mut terms = BTreeSet::new();
        for label in Label::ALL {
            for value in (0..cluster.hosts().len()).flat_map(|host| labels.values_of(label, host)) {
                let value = match label {
                    Label::Role => short_role_name(value).split('[').next().unwrap_or_default(),
                    _ => value,
                };
                terms.insert(format!("{}={value}", label.name()));
            }
        }
        terms
    }

    fn tests(&self) -> impl Iterator<Item = &Test> {
        self.items.iter().flat_map(|item| &item.terms).map(|term| &term.test)
    }

    /// Returns whether the selection has only host patterns, so that it needs no definition.
    pub(crate) fn uses_only_names(&self) -> bool {
        self.tests().all(|test| matches!(test, Test::Name(_)))
    }

    /// Returns whether the selection can match only names for which `is_known` holds.
    #[cfg(feature = "controller")]
    pub(crate) fn is_confined_to(&self, is_known: impl Fn(&HostName) -> bool) -> bool {
        let confines = |term: &Term| match &term.test {
            Test::Name(pattern) if !term.is_negated => pattern.expand().is_ok_and(|names| names.iter().all(&is_known)),
            _ => false,
        };
        let is_confined = |item: &Item| item.terms.iter().any(confines);
        let (narrowing, adding): (Vec<&Item>, Vec<&Item>) = self.items.iter().partition(|item| item.narrows);

        narrowing.into_iter().any(is_confined) || !adding.is_empty() && adding.into_iter().all(is_confined)
    }

    /// Returns whether a host with this name is selected, or `None` if that depends on its labels.
    #[cfg(feature = "controller")]
    pub(crate) fn matches_name(&self, name: &HostName) -> Option<bool> {
        let matches = |labels_hold: bool| {
            let holds = |term: &Term| match &term.test {
                Test::Name(pattern) => pattern.matches(name) != term.is_negated,
                Test::Label(..) => labels_hold,
            };
            let item_holds = |item: &Item| item.terms.iter().all(holds);
            let items = |narrows: bool| self.items.iter().filter(move |item| item.narrows == narrows);

            let is_added = items(false).next().is_none() || items(false).any(item_holds);
            is_added && items(true).all(item_holds)
        };
        let is_certain = matches(false);
        (is_certain == matches(true)).then_some(is_certain)
    }

    /// Returns the selected names. Treats all terms except host patterns as false.
    pub(crate) fn select_names(&self, names: &[&HostName]) -> Result<Vec<usize>, SelectionError> {
        self.select_with(names, |_, _| Ok(vec![false; names.len()]))
    }

    /// Returns the indices of the selected hosts. Each term must be known, so that a misspelled name cannot select the
    /// wrong hosts.
    pub(crate) fn select(&self, cluster: &Cluster) -> Result<Vec<usize>, SelectionError> {
        self.select_among(cluster, cluster.hosts())
    }

    /// Like [`Self::select`], but also selects pools.
    pub(crate) fn select_with_pools(&self, cluster: &Cluster) -> Result<Vec<usize>, SelectionError> {
        self.select_among(cluster, cluster.hosts_and_pools())
    }

    /// Returns a pool that the selection asks for with a pattern that matches no host.
    #[cfg(feature = "controller")]
    pub(crate) fn find_named_pool<'c>(&self, cluster: &'c Cluster) -> Option<&'c Host> {
        let mut terms = self.items.iter().flat_map(|item| &item.terms);
        terms.find_map(|term| match &term.test {
            Test::Name(pattern) if !term.is_negated => {
                let pool = cluster.pools().iter().find(|pool| pattern.matches(pool.name()));
                pool.filter(|_| !cluster.hosts().iter().any(|host| pattern.matches(host.name())))
            }
            _ => None,
        })
    }

    fn select_among(&self, cluster: &Cluster, hosts: &[Host]) -> Result<Vec<usize>, SelectionError> {
        let labels = Labels {
            cluster,
            hosts,
            roles: OnceCell::new(),
        };
        let names: Vec<&HostName> = hosts.iter().map(Host::name).collect();
        self.select_with(&names, |label, value| labels.find(label, value))
    }

    fn select_with(
        &self,
        names: &[&HostName],
        find_label: impl Fn(Label, &str) -> Result<Vec<bool>, SelectionError>,
    ) -> Result<Vec<usize>, SelectionError> {
        let mut added = vec![self.items.iter().all(|item| item.narrows); names.len()];
        let mut kept = vec![true; names.len()];
        for item in &self.items {
            let mut matching = vec![true; names.len()];
            for Term { test, is_negated } in &item.terms {
                let results = match test {
                    Test::Name(pattern) => match names.iter().map(|name| pattern.matches(name)).collect::<Vec<_>>() {
                        results if results.contains(&true) => results,
                        _ => return Err(SelectionError::UnknownHost(pattern.clone())),
                    },
                    Test::Label(label, value) => find_label(*label, value)?,
                };
                matching
                    .iter_mut()
                    .zip(results)
                    .for_each(|(all, one)| *all &= one != *is_negated);
            }
            match item.narrows {
                true => kept.iter_mut().zip(matching).for_each(|(all, one)| *all &= one),
                false => added.iter_mut().zip(matching).for_each(|(all, one)| *all |= one),
            }
        }
        let selected = (0..names.len())
            .filter(|index| added[*index] && kept[*index])
            .collect::<Vec<_>>();
        match selected.is_empty() {
            true => Err(SelectionError::Other {
                message: format!("`{self}` matches no host"),
                hint: "run `list hosts` to see the roles, environments, appliances and groups".to_owned(),
            }),
            false => Ok(selected),
        }
    }
}

/// The roles, environments, appliances and groups of the hosts.
struct Labels<'c> {
    cluster: &'c Cluster,
    hosts: &'c [Host],
    roles: OnceCell<Vec<HostRoles<'c>>>,
}

impl Labels<'_> {
    fn roles(&self) -> &[HostRoles<'_>] {
        let collect = |host| HostRoles::collect(self.cluster, host);
        self.roles.get_or_init(|| (0..self.hosts.len()).map(collect).collect())
    }

    fn values_of(&self, label: Label, index: usize) -> Vec<&str> {
        let host = &self.hosts[index];
        match label {
            Label::Role => self.roles()[index].instances.iter().map(RoleInstance::name).collect(),
            Label::Environment => Vec::from_iter(host.environment_name()),
            Label::Appliance => Vec::from_iter(host.appliance_name()),
            Label::Group => host.groups().collect(),
        }
    }

    /// Returns for each host whether it has the label.
    fn find(&self, label: Label, value: &str) -> Result<Vec<bool>, SelectionError> {
        let hosts = 0..self.hosts.len();
        let is_named = |own: &&str| match label {
            Label::Role => is_role_named(own, value),
            _ => *own == value,
        };
        let results = hosts
            .clone()
            .map(|host| self.values_of(label, host).iter().any(is_named))
            .collect::<Vec<_>>();
        // If the roles of a host have an error, the host may lack the role only because of that error.
        let incomplete = (label == Label::Role).then(|| {
            let mut others = self.roles().iter().zip(&results).filter(|(_, has_role)| !**has_role);
            others.find_map(|(roles, _)| roles.problems.iter().next())
        });
        if let Some(problem) = incomplete.flatten() {
            let host = problem.host.as_ref().map(ToString::to_string).unwrap_or_default();
            return Err(SelectionError::Other {
                message: format!(
                    "cannot select `role={value}`: the roles of {host} are unknown: {}",
                    problem.message
                ),
                hint: "correct this error, or select the hosts by name".to_owned(),
            });
        }
        let mut known: BTreeSet<&str> = match label {
            Label::Environment => self.cluster.environments().collect_tree(),
            Label::Appliance => self.cluster.appliances().collect_tree(),
            Label::Role | Label::Group => BTreeSet::new(),
        };
        if results.contains(&true) || known.contains(value) {
            return Ok(results);
        }
        for own in hosts.flat_map(|host| self.values_of(label, host)) {
            known.insert(match label {
                Label::Role if value.contains('[') => short_role_name(own),
                Label::Role => short_role_name(own).split('[').next().unwrap_or_default(),
                _ => own,
            });
        }
        let noun = label.name();
        let fallback = match known.is_empty() {
            true => format!("the definition assigns no {noun}"),
            false => format!("choose from {}", crate::words::join_list(&known)),
        };
        Err(SelectionError::Other {
            message: format!("unknown {noun} `{value}`: no host has it"),
            hint: nearest(value, known.into_iter(), &fallback),
        })
    }
}

fn parse_item(text: &str) -> Result<Item, String> {
    let (text, narrows) = text.strip_prefix('&').map_or((text, false), |rest| (rest, true));
    let words: Vec<&str> = text.split_whitespace().collect();
    let terms = match words[..] {
        // A host can have the name `and` or `not`.
        [] | [_] => vec![parse_term(&[text])?],
        _ => words
            .split(|word| *word == "and")
            .map(parse_term)
            .collect::<Result<_, _>>()?,
    };
    let narrows = narrows || terms.iter().all(|term| term.is_negated);
    Ok(Item { terms, narrows })
}

fn parse_term(words: &[&str]) -> Result<Term, String> {
    let (word, is_negated) = match words {
        ["not", word] => (*word, true),
        [word] => word
            .trim()
            .strip_prefix('!')
            .map_or((word.trim(), false), |rest| (rest, true)),
        [] => return Err("incomplete `and`: expected a term on each side".to_owned()),
        _ => {
            let words = words.join(" ");
            return Err(format!(
                "invalid term {words:?}: expected `and` or a comma between two terms"
            ));
        }
    };
    if word.contains('&') {
        return Err(format!("invalid term {word:?}: expected `and` instead of `&`"));
    }
    let Some((name, value)) = word.split_once('=') else {
        let test = Test::Name(HostPattern::new(word).map_err(|error| error.to_string())?);
        return Ok(Term { test, is_negated });
    };
    match Label::ALL.into_iter().find(|label| label.name() == name) {
        Some(_) if value.is_empty() => Err(format!("missing name after `{word}`")),
        Some(label) => Ok(Term {
            test: Test::Label(label, value.to_owned()),
            is_negated,
        }),
        None => Err(format!(
            "invalid term {word:?}: expected a host pattern, `role=`, `environment=`, `appliance=` or `group=`"
        )),
    }
}

/// Splits a selection at the commas outside of brackets: `a[1,3],b` has two items.
fn split_items(text: &str) -> Vec<&str> {
    let mut parts = Vec::new();
    let (mut start, mut depth) = (0, 0_usize);
    for (index, c) in text.char_indices() {
        match c {
            '[' => depth += 1,
            ']' => depth = depth.saturating_sub(1),
            ',' if depth == 0 => {
                parts.push(text[start..index].trim());
                start = index + 1;
            }
            _ => {}
        }
    }
    parts.push(text[start..].trim());
    parts
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn split_keeps_commas_in_brackets() {
        assert_eq!(split_items("a[1,3],b-*, c"), ["a[1,3]", "b-*", "c"]);
        assert_eq!(split_items("a"), ["a"]);
    }
}
