//! The steps that all assertions share, and the assertions of snapshots.

use crate::compile::Compiled;
use crate::describe::{FORMAT_LINE, format_cluster};
use crate::model::Cluster;
use std::fmt::Display;
use std::io::Write as _;
use std::path::Path;

/// The place of a snapshot assertion, from which `insta` derives the paths of its files.
#[derive(Debug)]
pub struct AssertionPlace {
    /// The directory of the calling crate.
    pub manifest_directory: &'static str,
    /// The source file, relative to the workspace.
    pub file: &'static str,
    /// The path of the calling module.
    pub module: &'static str,
    /// The call of `insta` at this place, which takes the name and the text of a snapshot.
    pub compare: fn(&str, &str),
}

impl AssertionPlace {
    /// Returns the text of a stored snapshot, if its file has the default name.
    fn read_snapshot(&self, name: &str) -> Option<String> {
        let mut roots = Path::new(self.manifest_directory).ancestors();
        let source = roots.find_map(|root| Some(root.join(self.file)).filter(|path| path.is_file()))?;
        let directory = source.with_file_name(insta::Settings::clone_current().snapshot_path());
        std::fs::read_to_string(directory.join(format!("{}__{name}.snap", self.module.replace("::", "__")))).ok()
    }
}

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

/// Implements [`assert_grouped_snapshot!`](crate::assert_grouped_snapshot).
#[track_caller]
pub fn assert_cluster_matches(name: &str, cluster: &Cluster, place: &AssertionPlace) {
    let compiled = or_fail(compile_and_lint(cluster), "invalid definition");
    let text = or_fail(format_cluster(cluster, &compiled), "invalid resource");
    compare_snapshot(name, &text, place);
}

/// Compares a text with its snapshot. The hint of `insta` needs a program that the user may lack.
pub(super) fn compare_snapshot(name: &str, text: &str, place: &AssertionPlace) {
    const COMMAND: &str = "`INSTA_UPDATE=always cargo test --workspace`";
    let Err(panic) = std::panic::catch_unwind(|| (place.compare)(name, text)) else {
        return;
    };

    // In the difference between two formats, a reviewer would miss a change of the definition.
    print_note(&match place.read_snapshot(name) {
        Some(stored) if !stored.contains(FORMAT_LINE) => format!(
            "hint: the snapshot `{name}` has an older format; convert it with {COMMAND}, in a commit that changes no definition"
        ),
        _ => format!("hint: to accept all changed snapshots, run {COMMAND}"),
    });
    std::panic::resume_unwind(panic);
}
