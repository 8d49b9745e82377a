//! Tests of importing hosts and attributes from Ansible inventories and Stacki tables.

mod dynamic;
#[path = "../../../imported/inventories/listing.rs"]
mod listing;
mod mapping;
mod reading;
mod tables;

use mesos_iac::prelude::*;

/// Returns the values of an attribute as `SCOPE VALUE ORIGIN`, from lowest to highest precedence.
fn attribute_values(cluster: &Cluster, host: &str, key: &str) -> Vec<String> {
    let assignments = cluster.assignments(cluster.host_index(host).unwrap(), key).into_iter();
    assignments
        .map(|(scope, set)| mask_source_locations(&format!("{scope} {} {}", set.value, set.origin)))
        .collect()
}

/// Replaces locations in `tests/it` with `{definition}`, because their line numbers change with every edit.
fn mask_source_locations(text: &str) -> String {
    let lines = text.lines().map(|line| match line.split_once("tests/it/") {
        Some((start, _)) => format!("{start}{{definition}}"),
        None => line.to_owned(),
    });
    lines.collect::<Vec<_>>().join("\n")
}

/// Calls `read` on each input, and panics if a call succeeds. Returns text that shows the first 80 characters of each
/// input, followed by its error.
fn describe_errors<T: std::fmt::Debug, E: std::fmt::Display>(
    inputs: &[&str],
    read: impl Fn(&str) -> Result<T, E>,
) -> String {
    let describe = |input: &&str| format!("> {:.80}\n{}\n", format!("{input:?}"), read(input).expect_err(input));
    mask_source_locations(&inputs.iter().map(describe).collect::<Vec<_>>().join("\n"))
}
