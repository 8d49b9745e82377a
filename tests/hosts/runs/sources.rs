//! Compares the files in the digest of the agent's sources with those that the compiler has read for the agent.

#[path = "../../../mesos-iac-macros/src/agent_sources.rs"]
mod agent_sources;

use crate::builds;
use crate::support::repository;
use std::collections::BTreeSet;
use std::fs;

pub(super) fn digest_covers_each_source_of_the_agent() {
    let root = repository().canonicalize().unwrap();
    let rule = fs::read_to_string(builds::agent().with_extension("d")).unwrap();
    let rule = rule.replace("\\ ", "\0");
    let paths = rule.split_whitespace().skip(1);
    let compiled: BTreeSet<_> = paths
        .map(|path| fs::canonicalize(path.replace('\0', " ")).unwrap())
        .collect();

    let crates = ["mesos-iac", "mesos-iac/core", "mesos-iac/jinja", "mesos-iac-macros"];
    let list = |name| agent_sources::list_agent_sources(&root.join(name).join("src")).unwrap();
    let hashed: BTreeSet<_> = crates.into_iter().flat_map(list).collect();

    let without_agent_code = ["mesos-iac/build.rs", "mesos-iac-macros/docs"].map(|name| root.join(name));
    let missed: Vec<_> = compiled
        .difference(&hashed)
        .filter(|path| !without_agent_code.iter().any(|other| path.starts_with(other)))
        .collect();
    assert!(missed.is_empty(), "the digest misses {missed:#?}");

    // Cargo builds the agent again only after an edit of a file in the rule.
    let is_watched = |folder| {
        compiled
            .iter()
            .any(|path| path.starts_with(root.join("mesos-iac").join(folder)))
    };
    assert!(is_watched("core/src/converge") && is_watched("src/kinds"));
    for folder in [
        "core/src/cli",
        "core/src/report",
        "core/src/pull/publisher",
        "src/servers",
    ] {
        assert!(!is_watched(folder), "an edit in {folder} rebuilds the agent");
    }
}
