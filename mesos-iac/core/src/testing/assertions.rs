//! The steps that all assertions share, and the assertions of snapshots.

use super::snapshot::{amended_snapshot_text, assert_each};
use super::stale_snapshots::{AssertionPlace, remove_stale_snapshots};
use super::{grouped_snapshot_text, snapshot_text};
use crate::compile::{Compiled, CompiledHost};
use crate::describe::{SnapshotHost, format_cluster, format_hosts};
use crate::model::{Cluster, FakeFacts};
use std::collections::HashMap;
use std::fmt::Display;
use std::io::Write as _;

/// Returns the value, or fails the test with the error.
#[track_caller]
#[expect(clippy::panic, reason = "an assertion fails by panicking")]
pub(super) fn or_fail<T>(result: Result<T, impl Display>, heading: &str) -> T {
    match result {
        Ok(value) => value,
        Err(error) => panic!("{heading}:\n{error}"),
    }
}

/// Prints a line even if the test passes. The harness would hide the output of `eprintln!`.
pub(super) fn print_note(text: &str) {
    let _closed = writeln!(std::io::stderr(), "{text}");
}

/// Compiles a definition, and rejects it if `apply` would.
pub(super) fn compile_and_lint(cluster: &Cluster) -> Result<Compiled, String> {
    let compiled = cluster.compile().map_err(|problems| problems.to_string())?;
    let errors = crate::lint::find_errors(cluster, &compiled);

    errors.into_result(compiled).map_err(|errors| {
        format!("{errors}\n`apply` rejects this definition; if a finding is intended, accept it with `.allow(…)`")
    })
}

/// Compiles a definition for a snapshot. One of format 1 must pass as it did in its release, which ran no lints.
#[track_caller]
fn compile_for_snapshot(name: &str, cluster: &Cluster, has_format_1: bool, heading: &str) -> Compiled {
    if !has_format_1 {
        return or_fail(compile_and_lint(cluster), heading);
    }

    print_note(&format!(
        "note: the snapshot `{name}` has format 1, which misses rolling updates, workloads and connections; convert it \
         with `INSTA_UPDATE=force cargo test`"
    ));
    // Test hosts had no facts either, and a role may have a fallback for that.
    let mut without_facts = cluster.clone();
    without_facts.facts.fakes = FakeFacts::Never;
    or_fail(without_facts.compile().or_else(|_| cluster.compile()), heading)
}

/// Implements [`assert_grouped_snapshot!`](crate::assert_grouped_snapshot).
#[track_caller]
pub fn assert_cluster_matches(name: &str, cluster: &Cluster, place: &AssertionPlace) {
    let has_format_1 = place.has_format_1(name);
    let compiled = compile_for_snapshot(name, cluster, has_format_1, "invalid definition");

    let text = match has_format_1 {
        true => grouped_snapshot_text(&compiled),
        false => or_fail(format_cluster(cluster, &compiled), "invalid resource"),
    };
    compare_snapshot(name, &text, place);
}

/// Compares a text with its snapshot. The hint of `insta` needs a program that the user may lack.
pub(super) fn compare_snapshot(name: &str, text: &str, place: &AssertionPlace) {
    if let Err(panic) = std::panic::catch_unwind(|| (place.compare)(name, text)) {
        print_note("hint: to accept all changed snapshots, run `INSTA_UPDATE=always cargo test --workspace`");
        std::panic::resume_unwind(panic);
    }
}

/// Implements [`assert_cluster_snapshot!`](crate::assert_cluster_snapshot). `compare_format_1` compares one host.
///
/// # Panics
/// Panics if a host differs from its snapshot, or if the snapshot of a removed host remains.
#[track_caller]
pub fn assert_hosts_match(
    name: &str,
    cluster: &Cluster,
    place: &AssertionPlace,
    compare_format_1: impl Fn(&Compiled, &CompiledHost),
) {
    let mut declared = cluster.hosts_and_pools().iter();
    let has_format_1 = declared.any(|host| place.has_format_1(&format!("{name}__{}", host.name())));
    let compiled = compile_for_snapshot(name, cluster, has_format_1, "the definition is invalid");
    let stale = remove_stale_snapshots(name, &compiled, place);

    let hosts = SnapshotHost::all(cluster, &compiled);
    let by_name: HashMap<_, _> = hosts.iter().map(|one| (one.name, *one)).collect();
    assert_each(&compiled.hosts_and_pools().collect::<Vec<_>>(), |host| {
        let name = format!("{name}__{}", host.name());
        let title = format!("host {} of {}", host.name(), cluster.name());
        let workloads = if host.name() == hosts[0].name {
            &compiled.deployments[..]
        } else {
            &[]
        };
        let text = match has_format_1 {
            true => amended_snapshot_text(&compiled, host).unwrap_or_else(|| snapshot_text(host)),
            false => or_fail(
                format_hosts(&title, &[by_name[host.name()]], workloads),
                "invalid resource",
            ),
        };

        match (place.has_snapshot(&name, &text), has_format_1) {
            (true, _) => {}
            (false, true) => compare_format_1(&compiled, host),
            (false, false) => (place.compare)(&name, &text),
        }
    });
    assert!(stale.is_none(), "{}", stale.unwrap_or_default());
}
