//! Finds the agent that `cargo install` has built beside the command `mesos-iac`.

use super::environment::Environment;
use crate::AgentCommand;
use crate::model::registry::{self, is_own_library};
use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt as _;
use std::path::PathBuf;

pub(super) const AGENT_FILE_NAME: &str = "mesos-iac-agent";

/// Size above which an agent is a debug build. A stripped copy of the cluster program is smaller than that.
const MAX_SIZE: u64 = 48 << 20;

/// Returns the installed agents, in order of preference.
pub(super) fn find_installed_agents() -> Vec<PathBuf> {
    find_with(|name| Environment::variable(name).map(OsString::from_vec))
}

fn find_with(variable: impl Fn(&str) -> Option<OsString>) -> Vec<PathBuf> {
    let below = |name, path| variable(name).map(|root| PathBuf::from(root).join(path));
    let of_cargo = [
        below("CARGO_INSTALL_ROOT", "bin"),
        below("CARGO_HOME", "bin").or_else(|| below("HOME", ".cargo/bin")),
    ];
    let path = variable("PATH").unwrap_or_default();
    let mut agents = Vec::new();
    // A relative directory would let any checkout supply a program that runs as root on the hosts.
    for directory in of_cargo.into_iter().flatten().chain(std::env::split_paths(&path)) {
        let agent = directory.join(AGENT_FILE_NAME);
        let is_optimized = agent
            .metadata()
            .is_ok_and(|file| file.is_file() && file.len() <= MAX_SIZE);
        if agent.is_absolute() && is_optimized && !agents.contains(&agent) {
            agents.push(agent);
        }
    }
    agents
}

/// Returns whether this program has code for hosts that an installed agent lacks. Even a kind that the definition no
/// longer uses counts, because `--prune` needs it.
pub(super) fn has_custom_agent_code() -> bool {
    custom_commands().next().is_some() || custom_kinds().next().is_some()
}

pub(super) fn custom_kinds() -> impl Iterator<Item = &'static str> {
    let crates = registry::crates_of_kinds().into_iter();
    crates.filter_map(|(kind, name)| (!is_own_library(name)).then_some(kind))
}

pub(super) fn custom_commands() -> impl Iterator<Item = &'static AgentCommand> {
    inventory::iter::<AgentCommand>().filter(|command| !is_own_library(command.crate_name()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs::{File, create_dir_all};

    #[test]
    fn finds_optimized_agents_of_cargo_and_on_the_path() {
        let top = tempfile::tempdir().unwrap();
        let create = |directory: &str, size| {
            create_dir_all(top.path().join(directory)).unwrap();
            let agent = top.path().join(directory).join(AGENT_FILE_NAME);
            File::create(&agent).unwrap().set_len(size).unwrap();
            agent
        };
        let expected = [create(".cargo/bin", 1), create("tools", MAX_SIZE)];
        create("debug", MAX_SIZE + 1);
        create("relative", 1);
        let depth = std::env::current_dir().unwrap().components().count();
        let (home, up) = (top.path().display(), "../".repeat(depth));
        let found = find_with(|name| match name {
            "HOME" => Some(top.path().into()),
            "PATH" => Some(format!("{up}{home}/relative:{home}/debug:{home}/tools:{home}/.cargo/bin:{home}").into()),
            _ => None,
        });
        assert_eq!(found, expected);
    }
}
