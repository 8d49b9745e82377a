//! Finds stored snapshots: those of format 1, and those of hosts that are no longer in the definition.

use crate::compile::Compiled;
use crate::describe::FORMAT_LINE;
use std::collections::HashSet;
use std::fs;
use std::path::{Path, PathBuf};

/// The place of a snapshot assertion, from which `insta` derives the paths of its files.
#[derive(Debug)]
pub struct AssertionPlace {
    /// The directory of the calling crate.
    pub manifest_directory: &'static str,
    /// The value of `INSTA_WORKSPACE_ROOT` during the build.
    pub workspace_root: Option<&'static str>,
    /// The source file, relative to the workspace.
    pub file: &'static str,
    /// The path of the calling module.
    pub module: &'static str,
    /// The call of `insta` at this place, which takes the name and the text of a snapshot.
    pub compare: fn(&str, &str),
}

impl AssertionPlace {
    /// Returns the name of the file of a snapshot, divided where the name of the snapshot ends.
    fn file_name_parts(&self, name: &str, settings: &insta::Settings) -> (String, String) {
        let module = settings
            .prepend_module_to_snapshot()
            .then(|| format!("{}__", self.module.replace("::", "__")));
        let prefix = format!("{}{}", module.unwrap_or_default(), name.replace(['/', '\\'], "__"));
        (
            prefix,
            settings
                .snapshot_suffix()
                .map(|suffix| format!("@{suffix}"))
                .unwrap_or_default()
                + ".snap",
        )
    }

    /// Returns whether the snapshot is stored in format 1, and the user has not asked to rewrite it.
    pub(super) fn has_format_1(&self, name: &str) -> bool {
        let settings = insta::Settings::clone_current();
        let (prefix, suffix) = self.file_name_parts(name, &settings);
        let is_forced = std::env::var("INSTA_UPDATE").is_ok_and(|mode| mode == "force");

        let path = self
            .snapshot_directory(&settings)
            .map(|directory| directory.join(prefix + &suffix));
        let stored = path.and_then(|path| fs::read_to_string(path).ok());
        !is_forced && stored.is_some_and(|text| text.lines().all(|line| line != FORMAT_LINE))
    }

    /// Returns whether the snapshot is `text`, and `insta` has nothing else to do. `insta` lists the whole
    /// directory for each assertion, so its time grows with the square of the number of hosts.
    pub(super) fn has_snapshot(&self, name: &str, text: &str) -> bool {
        let settings = insta::Settings::clone_current();
        let (prefix, suffix) = self.file_name_parts(name, &settings);
        // With these variables, `insta` also handles matching snapshots. For example, it deletes those that no test
        // names.
        let is_managed = [
            "INSTA_SNAPSHOT_REFERENCES_FILE",
            "INSTA_REQUIRE_FULL_MATCH",
            "INSTA_FORCE_UPDATE",
        ]
        .iter()
        .any(|name| std::env::var_os(name).is_some())
            || std::env::var("INSTA_UPDATE").is_ok_and(|mode| mode == "force");
        self.snapshot_directory(&settings)
            .filter(|_| !is_managed)
            .is_some_and(|directory| {
                let stored = fs::read_to_string(directory.join(format!("{prefix}{suffix}"))).unwrap_or_default();
                stored
                    .split_once("\n---\n")
                    .is_some_and(|(_, body)| body.trim_end() == text.trim_end())
                    && !directory.join(format!("{prefix}{suffix}.new")).exists()
            })
    }

    fn snapshot_directory(&self, settings: &insta::Settings) -> Option<PathBuf> {
        let directory = Path::new(self.file).parent()?.join(settings.snapshot_path());
        if let Some(root) = std::env::var_os("INSTA_WORKSPACE_ROOT").or_else(|| self.workspace_root.map(Into::into)) {
            return Some(Path::new(&root).join(directory));
        }
        let mut roots = Path::new(self.manifest_directory).ancestors();
        Some(roots.find(|root| root.join(self.file).is_file())?.join(directory))
    }
}

/// Returns the files that hold the snapshot `name` of a host that `cluster` no longer has.
fn find_stale_snapshots(name: &str, cluster: &str, compiled: &Compiled, place: &AssertionPlace) -> Vec<PathBuf> {
    let settings = insta::Settings::clone_current();
    let (prefix, suffix) = place.file_name_parts(&format!("{name}__"), &settings);
    let hosts: HashSet<&str> = compiled.hosts_and_pools().map(|host| host.name().as_str()).collect();
    let is_stale = |path: &PathBuf| {
        let file_name = path.file_name().and_then(|name| name.to_str());
        let host = file_name.and_then(|name| name.strip_prefix(&prefix)?.strip_suffix(&suffix));
        // Other snapshots can have such names too, so also require the first line of a host's snapshot.
        let is_of_host = |host| {
            let first_line = format!("\n---\nhost {host} of {cluster}\n");
            fs::read_to_string(path).is_ok_and(|text| {
                text.replace("\r\n", "\n")
                    .replacen(&format!("{FORMAT_LINE}\n"), "", 1)
                    .contains(&first_line)
            })
        };
        host.is_some_and(|host| !hosts.contains(host) && is_of_host(host))
    };
    let entries = place
        .snapshot_directory(&settings)
        .and_then(|directory| fs::read_dir(directory).ok());
    let paths = entries.into_iter().flatten().flatten().map(|entry| entry.path());
    let mut stale: Vec<PathBuf> = paths.filter(is_stale).collect();
    stale.sort();
    stale
}

/// Deletes the snapshots of removed hosts if `INSTA_UPDATE` allows updates in place. Returns an error message if any
/// such snapshot remains.
pub(super) fn remove_stale_snapshots(name: &str, compiled: &Compiled, place: &AssertionPlace) -> Option<String> {
    // `cargo insta test --unreferenced` finds these files itself, but only after the tests have passed.
    if std::env::var_os("INSTA_SNAPSHOT_REFERENCES_FILE").is_some() {
        return None;
    }

    let cluster = &compiled.hosts_and_pools().next()?.catalog.cluster;
    let mut stale = find_stale_snapshots(name, cluster, compiled, place);
    if std::env::var("INSTA_UPDATE").is_ok_and(|mode| ["always", "1", "force"].contains(&mode.as_str())) {
        stale.retain(|path| fs::remove_file(path).is_err());
    }
    let paths: Vec<String> = stale.iter().map(|path| format!("\n  {}", path.display())).collect();
    (!stale.is_empty()).then(|| {
        format!(
            "snapshots of hosts that are no longer in the definition:{}\ndelete them, or run the test with \
             INSTA_UPDATE=always",
            paths.concat()
        )
    })
}
