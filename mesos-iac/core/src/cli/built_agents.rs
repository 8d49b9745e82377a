//! Stores the agents of `build-agent` in the user's cache, where later runs find them.

use super::environment::Environment;
use crate::agent_main::source_digests;
use crate::atomic_file::{self, ORDINARY, PRIVATE};
use crate::model::{Sha256Digest, registry};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::SystemTime;
use std::{fs, io};

/// The architectures as `uname -m` prints them, each with its Rust target and its name in Debian's toolchains.
pub(super) const ARCHITECTURES: [(&str, &str, &str); 4] = [
    ("x86_64", "x86_64-unknown-linux-gnu", "x86_64-linux-gnu"),
    ("aarch64", "aarch64-unknown-linux-gnu", "aarch64-linux-gnu"),
    ("riscv64", "riscv64gc-unknown-linux-gnu", "riscv64-linux-gnu"),
    ("ppc64le", "powerpc64le-unknown-linux-gnu", "powerpc64le-linux-gnu"),
];

/// The architectures for which Rust's musl target needs no C compiler.
pub(super) const MUSL_ARCHITECTURES: [&str; 2] = ["x86_64", "aarch64"];

/// Returns the likely architecture of the hosts. It is unrelated to that of a Mac.
pub(super) fn default_architecture() -> &'static str {
    match std::env::consts::ARCH {
        _ if !crate::os::IS_LINUX => "x86_64",
        "powerpc64" => "ppc64le",
        other => other,
    }
}

pub(super) fn modification_time(path: &Path) -> Option<SystemTime> {
    fs::metadata(path).ok()?.modified().ok()
}

/// The description of a stored agent.
#[derive(Serialize, Deserialize)]
pub(super) struct Contents {
    pub(super) kinds: BTreeSet<String>,
    /// With custom kinds, the files that the build has read, with their modification times. A digest would miss a file
    /// that was restored after the cluster program was built from another version.
    pub(super) sources: BTreeMap<PathBuf, SystemTime>,
}

/// The directory of the agents that fit this program.
pub(super) struct BuiltAgents(PathBuf);

impl BuiltAgents {
    pub(super) fn new(user_cache: &Path) -> Self {
        let mut libraries = source_digests();
        libraries.sort_unstable();
        // Two projects can have different kinds with equal names, so each program with custom kinds has its own agents.
        let has_custom_kinds = crate::agent_main::agent_code_digest().is_none();
        let program = std::env::current_exe().ok().filter(|_| has_custom_kinds);
        let key = Sha256Digest::of(format!("{libraries:?}{:?}{program:?}", registry::kinds()).as_bytes());
        Self(user_cache.join(format!("mesos-iac/agents-1/{:.16}", key.to_string())))
    }

    /// Returns the paths of the agents that have all `kinds`, and whose custom kinds have not been edited since.
    /// Prints a warning for an edited one.
    pub(super) fn find(&self, kinds: &BTreeSet<&str>) -> Vec<PathBuf> {
        let is_usable = |agent: &PathBuf| {
            let description = fs::read(agent.with_extension("json")).unwrap_or_default();
            let Ok(Contents {
                kinds: included,
                sources,
            }) = serde_json::from_slice(&description)
            else {
                return false;
            };
            let edited = sources
                .iter()
                .find(|(path, time)| modification_time(path) != Some(**time));
            if let Some((path, _)) = edited {
                let architecture = agent.file_name().unwrap_or_default().display();
                Environment::print_to_stderr(&format!(
                    "warning: the agent for {architecture} is not used, because {} has changed; \
                     run `build-agent --arch {architecture}` again\n",
                    path.display()
                ));
            }
            edited.is_none() && kinds.iter().all(|kind| included.contains(*kind))
        };
        ARCHITECTURES
            .iter()
            .map(|(name, ..)| self.0.join(name))
            .filter(is_usable)
            .collect()
    }

    /// Copies an executable to the directory, and returns the path of the copy.
    pub(super) fn store(&self, architecture: &str, executable: &Path, contents: &Contents) -> io::Result<PathBuf> {
        let agent = self.0.join(architecture);
        fs::create_dir_all(&self.0)?;

        atomic_file::replace_with(&agent, PRIVATE, &|copy| {
            let mut original = fs::File::open(executable)?;
            io::copy(&mut original, copy)?;
            copy.set_permissions(original.metadata()?.permissions())
        })?;
        atomic_file::replace(&agent.with_extension("json"), ORDINARY, &serde_json::to_vec(contents)?)?;
        Ok(agent)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn agent_needs_all_kinds_and_unchanged_sources() {
        let cache = tempfile::tempdir().unwrap();
        let (agents, source) = (BuiltAgents::new(cache.path()), cache.path().join("lib.rs"));
        fs::write(&source, "old").unwrap();
        let contents = Contents {
            kinds: ["site.own".to_owned()].into(),
            sources: [(source.clone(), modification_time(&source).unwrap())].into(),
        };
        let agent = agents.store("aarch64", &source, &contents).unwrap();
        assert_eq!(agents.find(&["site.own"].into()), [agent]);
        assert!(agents.find(&["site.other"].into()).is_empty());
        fs::File::open(&source)
            .unwrap()
            .set_modified(SystemTime::UNIX_EPOCH)
            .unwrap();
        assert!(agents.find(&["site.own"].into()).is_empty());
    }
}
