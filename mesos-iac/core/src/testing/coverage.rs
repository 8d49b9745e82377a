//! Finds the conditions and attributes of a role that the cases of its test leave out.

use crate::compile::Compiled;
use crate::model::Cluster;
use crate::words::visible;
use std::collections::BTreeSet;

/// Returns the last block of the snapshot of a role. Only the roles of its own crate count, so that a new release of an
/// included role adds no line.
pub(super) fn describe_gaps(role: &str, clusters: &[(Cluster, Compiled)]) -> String {
    let (mut conditions, mut read) = (BTreeSet::new(), BTreeSet::new());
    for (_, compiled) in clusters {
        let Some(usage) = &compiled.usage.0 else { continue };
        let roles = &compiled.hosts[0].provenance.roles;
        let is_own =
            |other: &str| other.split('.').next() == role.split('.').next() && roles.iter().any(|it| it.role == other);

        let own = usage.conditions.iter().filter(|(role, ..)| is_own(role));
        // The instances of a role share their code.
        conditions.extend(own.map(|(role, text, holds)| (role.split('[').next(), text, *holds)));
        read.extend(
            usage
                .reads_on(0)
                .iter()
                .filter(|it| is_own(it.role))
                .map(|it| &*it.attribute),
        );
    }

    let mut gaps = BTreeSet::new();
    for &(role, text, holds) in &conditions {
        gaps.extend(
            (!conditions.contains(&(role, text, !holds)))
                .then(|| format!("  never {}: {}\n", !holds, without_lines(text))),
        );
    }
    read.retain(|attribute| {
        clusters
            .iter()
            .all(|(cluster, _)| cluster.assignments(0, attribute).is_empty())
    });
    gaps.extend(read.iter().map(|attribute| format!("  never set: {attribute}\n")));

    match gaps.is_empty() {
        true => String::new(),
        false => format!("\nnot covered\n{}", String::from_iter(gaps)),
    }
}

/// Removes the line numbers by which conditions name a `bool`. They would change the snapshot with each edit above.
fn without_lines(condition: &str) -> String {
    let mut parts = condition.split(".rs:");
    let first = parts.next();
    let others = parts.map(|part| part.trim_start_matches(|c: char| c.is_ascii_digit()));
    visible(&first.into_iter().chain(others).collect::<Vec<_>>().join(".rs"))
}
