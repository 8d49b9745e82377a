//! Lints for variables and keys that have no effect.

use crate::lint::{Finding, Level, Lint, LintCx};
use crate::lint_rule;
use crate::model::variables::{Rank, UNUSED_KEY_NAME, unused_key_problem};
use crate::model::{Cluster, nearest};
use crate::words::Location;
use std::collections::{BTreeMap, BTreeSet};

/// Lint for a key within a variable for which the Rust type has no field.
pub static UNUSED_KEY: Lint = Lint {
    name: UNUSED_KEY_NAME,
    level: Level::Warning,
    summary: "no field takes a nested key of a variable",
    page: include_str!("../pages/unused-key.md"),
};

/// Lint for a variable of an inventory that nothing reads.
pub static UNUSED_VARIABLE: Lint = Lint {
    name: "unused-variable",
    level: Level::Warning,
    summary: "nothing reads a variable of the inventory",
    page: include_str!("../pages/unused-variable.md"),
};

lint_rule!(check_variables => [&UNUSED_KEY, &UNUSED_VARIABLE]);

/// Maximum number of findings of each lint. One mistake in a generated file can repeat on thousands of lines.
const MAX_FINDINGS: usize = 100;

fn check_variables(cx: &LintCx<'_>) {
    let definitions = cx.cluster().variable_definitions();
    let imported = cx
        .cluster()
        .import_warnings()
        .iter()
        .filter(|problem| problem.code.as_str() == UNUSED_KEY_NAME);
    let mut problems: Vec<_> = imported.cloned().collect();
    for definition in &definitions {
        let keys = definition.uses.unused_keys().into_iter();
        problems.extend(keys.map(|key| unused_key_problem(&definition.name, &key, &definition.place_of(&key))));
    }
    problems.sort_by(|one, two| one.places.cmp(&two.places));
    let mut findings = BTreeMap::<String, Finding>::new();
    for problem in problems.into_iter().take(MAX_FINDINGS) {
        let same = findings.entry(problem.message.clone());
        let same = same.and_modify(|finding| finding.problem.places.extend_from_slice(&problem.places));
        same.or_insert(Finding {
            lint: &UNUSED_KEY,
            problem,
        });
    }
    findings.into_values().for_each(|finding| cx.report(finding));
    if !definitions.is_empty() {
        report_unused_variables(cx);
    }
}

/// Returns the names of all variables of the inventory that nothing reads. The cluster must be compiled.
#[cfg(feature = "controller")]
#[must_use]
pub fn find_unused_variables(cluster: &Cluster) -> BTreeSet<String> {
    separate_unused(cluster).0.into_keys().map(str::to_owned).collect()
}

/// Returns the unused variables with their places, and the names of the others.
fn separate_unused(cluster: &Cluster) -> (BTreeMap<&str, &Location>, BTreeSet<&str>) {
    let mut known: BTreeSet<&str> = cluster.attributes().keys().map(String::as_str).collect();
    let mut unused = BTreeMap::new();
    for definition in cluster.variable_definitions() {
        if definition.uses.is_read() || !matches!(definition.rank, Rank::Group | Rank::Host) {
            known.insert(&definition.name);
        } else if !definition.is_untrusted && !definition.name.starts_with("ansible_") {
            let first = unused.entry(definition.name.as_str()).or_insert(&definition.at);
            *first = (*first).min(&definition.at);
        }
    }
    let named = cluster.mentioned_variables(|text| vec![text]);
    unused.retain(|name, _| !known.contains(name) && !named.contains(name));
    (unused, known)
}

fn report_unused_variables(cx: &LintCx<'_>) {
    let (unused, known) = separate_unused(cx.cluster());
    for (name, at) in unused.into_iter().take(MAX_FINDINGS) {
        let hint = nearest(
            name,
            known.iter().copied(),
            &format!("use it, or skip it with `.ignore([{name:?}])`"),
        );
        cx.report(
            UNUSED_VARIABLE
                .finding(format!("nothing reads the variable `{name}`"))
                .at("found", at.clone())
                .hint(hint),
        );
    }
}
