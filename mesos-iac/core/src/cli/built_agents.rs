//! Stores the agents that this program has built in the user's cache, where later runs find them.

use super::environment::Environment;
use super::error::CliError;
use crate::AgentCommand;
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

/// Returns the kinds and agent commands that other crates add to mesos-iac, each with the name of its crate.
pub(super) fn custom_parts() -> impl Iterator<Item = (&'static str, &'static str)> {
    let commands = inventory::iter::<AgentCommand>().map(|command| (command.name, command.crate_name()));
    let parts = registry::crates_of_kinds().into_iter().chain(commands);
    parts.filter(|(_, library)| !registry::is_own_library(library))
}

/// The way in which an agent is built.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Build {
    /// The small agent of `build-agent`, which takes minutes.
    Optimized,
    /// An agent that a run has built for itself.
    Quick,
}

/// The description of a stored agent.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Contents {
    /// The custom kinds and commands of the program that the agent lacks.
    pub(super) omitted: BTreeSet<String>,
    /// With custom kinds, the files that the build has read, with their modification times. A digest would miss a file
    /// that was restored after the cluster program was built from another version.
    pub(super) sources: BTreeMap<PathBuf, SystemTime>,
}

/// The directory of the agents that fit this program.
pub(super) struct BuiltAgents(PathBuf);

impl BuiltAgents {
    /// Number of quick agents that the cache keeps. Each has about 90 MB.
    const MAX_QUICK: usize = 6;

    pub(super) fn open(environment: &Environment) -> Result<Self, CliError> {
        let missing = || CliError::usage("missing cache directory").with_hint("set HOME or XDG_CACHE_HOME");
        Ok(Self::new(&environment.cache_directory().ok_or_else(missing)?))
    }

    fn new(user_cache: &Path) -> Self {
        let mut libraries = source_digests();
        libraries.sort_unstable();
        // Two projects can have different kinds with equal names, so each program with custom kinds has its own agents.
        let program = custom_parts().next().and_then(|_| std::env::current_exe().ok());
        let key = Sha256Digest::of(format!("{libraries:?}{:?}{program:?}", registry::kinds()).as_bytes());
        Self(user_cache.join(format!("mesos-iac/agents-1/{:.16}", key.to_string())))
    }

    fn path(&self, architecture: &str, build: Build) -> PathBuf {
        match build {
            Build::Optimized => self.0.join(architecture),
            Build::Quick => self.0.join("quick").join(architecture),
        }
    }

    /// Returns the best agent for an architecture that omits nothing that `is_needed`, and whose custom kinds have not
    /// been edited since. Prints a warning for an edited one of `build-agent`.
    pub(super) fn find(&self, architecture: &str, is_needed: impl Fn(&str) -> bool) -> Option<PathBuf> {
        [Build::Optimized, Build::Quick].into_iter().find_map(|build| {
            let agent = self.path(architecture, build);
            let Contents { omitted, sources } =
                serde_json::from_slice(&fs::read(agent.with_extension("json")).ok()?).ok()?;
            let mut edited = sources
                .iter()
                .filter(|(path, time)| modification_time(path) != Some(**time));
            let edited = edited.next();
            if let (Some((path, _)), Build::Optimized) = (edited, build) {
                Environment::print_to_stderr(&format!(
                    "warning: the optimized agent for {architecture} is not used, because {} has changed; \
                     run `build-agent --arch {architecture}` again\n",
                    path.display()
                ));
            }
            (agent.is_file() && edited.is_none() && !omitted.iter().any(|name| is_needed(name))).then_some(agent)
        })
    }

    /// Copies an executable to the directory, and returns the path of the copy.
    pub(super) fn store(
        &self,
        architecture: &str,
        build: Build,
        executable: &Path,
        contents: &Contents,
    ) -> io::Result<PathBuf> {
        let agent = self.path(architecture, build);
        fs::create_dir_all(self.0.join("quick"))?;

        atomic_file::replace_with(&agent, PRIVATE, &|copy| {
            let mut original = fs::File::open(executable)?;
            io::copy(&mut original, copy)?;
            copy.set_permissions(original.metadata()?.permissions())
        })?;
        atomic_file::replace(&agent.with_extension("json"), ORDINARY, &serde_json::to_vec(contents)?)?;
        self.remove_old_quick_agents()?;
        Ok(agent)
    }

    fn remove_old_quick_agents(&self) -> io::Result<()> {
        let directories = fs::read_dir(self.0.parent().unwrap_or(&self.0))?.flatten();
        let mut agents: Vec<(SystemTime, PathBuf)> = directories
            .flat_map(|directory| ARCHITECTURES.map(|(name, ..)| Self(directory.path()).path(name, Build::Quick)))
            .filter_map(|agent| Some((modification_time(&agent)?, agent)))
            .collect();
        agents.sort();
        for (_, agent) in agents.iter().rev().skip(Self::MAX_QUICK) {
            // Another run may have removed it.
            fs::remove_file(agent).ok();
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn optimized_agent_is_preferred_while_it_fits() {
        let cache = tempfile::tempdir().unwrap();
        let (agents, source) = (BuiltAgents::new(cache.path()), cache.path().join("lib.rs"));
        fs::write(&source, "old").unwrap();
        let contents = Contents {
            omitted: ["site.own".to_owned()].into(),
            sources: [(source.clone(), modification_time(&source).unwrap())].into(),
        };
        let optimized = agents.store("aarch64", Build::Optimized, &source, &contents).ok();
        let quick = agents
            .store("aarch64", Build::Quick, &source, &Contents::default())
            .unwrap();
        assert_eq!(agents.find("aarch64", |_| false), optimized);
        assert_eq!(agents.find("aarch64", |kind| kind == "site.own").unwrap(), quick);
        assert_eq!(agents.find("x86_64", |_| false), None);

        let source = fs::File::open(&source).unwrap();
        source.set_modified(SystemTime::UNIX_EPOCH).unwrap();
        assert_eq!(agents.find("aarch64", |_| false).unwrap(), quick);
    }

    #[test]
    fn cache_keeps_few_quick_agents() {
        let cache = tempfile::tempdir().unwrap();
        let store = |number: usize| {
            let agents = BuiltAgents(cache.path().join(number.to_string()));
            agents
                .store("x86_64", Build::Quick, "/bin/true".as_ref(), &Contents::default())
                .unwrap()
        };
        let stored: Vec<PathBuf> = (0..=BuiltAgents::MAX_QUICK).map(store).collect();
        assert!(!stored[0].exists() && stored[1..].iter().all(|agent| agent.exists()));
    }
}
