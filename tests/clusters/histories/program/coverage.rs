//! Compares the results of the generators with the registered kinds and roles.

use crate::definition::{Definition, Item, Refresh, VALUES};
use crate::generator;
use mesos_iac::registry;

/// Kinds and roles that `apply` cannot get from a definition, or that have no state on a host.
const EXCEPTIONS: [&str; 4] = [
    // An undo step of `--confirm`.
    "core.firewall",
    // A step of `deploy --prune`.
    "core.marathon-leftovers",
    // The state of a clustered service. `tests/hosts/rolling/database.rs` tests it with etcd.
    "core.members",
    // The role in which `import` validates its results.
    "mesos_iac.imported",
];

/// Returns a message for each invalid generator, and for each kind and role that no generator yields.
pub(crate) fn gaps() -> Vec<String> {
    let mut missing: Vec<_> = registry::kinds().into_keys().chain(registry::roles()).collect();
    missing.retain(|name| {
        !EXCEPTIONS.contains(name) && !name.starts_with("histories.") && !name.starts_with("generated.")
    });
    let mut gaps = Vec::new();
    for (generator, value) in generator::all().flat_map(|it| (0..VALUES).map(move |value| (it, value))) {
        let item = Item {
            generator: generator.name.to_owned(),
            value,
            has_option: value > 0,
            is_secret: value < 2,
            refresh: (generator.name == "copy").then_some(Refresh::Restart),
            ..Item::default()
        };
        let definition = Definition {
            is_for_sandboxes: true,
            items: vec![item],
            ..Definition::default()
        };
        match crate::build(&definition).and_then(|cluster| crate::compile(&cluster)) {
            Ok(compiled) => {
                // Unlike the catalogs, this text also has the workloads and the checks of rolling updates.
                let text = format!("{compiled:?}");
                missing.retain(|name| !['"', '['].iter().any(|end| text.contains(&format!("{name}{end}"))));
            }
            Err(error) => gaps.push(format!(
                "invalid generator {} with the value {value}: {error}",
                generator.name
            )),
        }
    }
    gaps.extend(
        missing
            .iter()
            .map(|name| format!("missing generator for {name}: add one in tests/clusters/histories/program")),
    );
    gaps
}
