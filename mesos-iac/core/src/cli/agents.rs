//! Selects the agents to upload. An agent contains the resource kinds, but no cluster definition.

use super::agent_cache::{AgentCache, AgentExecutable};
use super::built_agents::{ARCHITECTURES, Build, BuiltAgents, default_architecture};
use super::commands::build_and_store_agent;
use super::environment::Environment;
use super::error::CliError;
use super::linked_agent::ProgramBuild;
use super::session::Session;
use crate::fleet::AgentPrograms;
use crate::os::IS_LINUX;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};

static HAS_NO_DEFINITION: AtomicBool = AtomicBool::new(false);

/// Lets this program be its own agent. Only a program without a definition may call this.
pub(super) fn allow_own_upload() {
    HAS_NO_DEFINITION.store(true, Ordering::Relaxed);
}

/// Returns the agents that the command line names, if any. Otherwise, returns agents that support all `kinds`.
pub(super) fn select_agents(
    session: &Session<'_>,
    named: &[PathBuf],
    kinds: &BTreeSet<&str>,
) -> Result<AgentPrograms, CliError> {
    let cache = AgentCache::new(session.terminal.environment.cache_directory());
    let paths = match named {
        [] => find_or_build_agents(session, kinds)?,
        named => named.to_vec(),
    };
    let mut agents: Vec<AgentExecutable> = Vec::new();
    for path in paths {
        tracing::debug!(agent = %path.display(), "selected an agent");
        let agent = cache.open_agent(&path)?;
        if !agent.has_same_sources {
            Environment::print_to_stderr(&format!(
                "warning: the agent {} contains another version of mesos-iac than this program, so it may ignore \
                 settings and lack fixes; build the agent again\n",
                path.display()
            ));
        }
        agents.push(agent);
    }

    let is_new = agents.first().is_some_and(|agent| agent.is_new);
    let programs = AgentPrograms::new(agents.into_iter().map(|agent| agent.program));
    if is_new {
        programs.start_compression();
    }
    Ok(programs)
}

/// Returns the stored agents, and builds those that the hosts still need. The first has the usual architecture.
fn find_or_build_agents(session: &Session<'_>, kinds: &BTreeSet<&str>) -> Result<Vec<PathBuf>, CliError> {
    let (environment, usual) = (session.terminal.environment, default_architecture());
    let built = BuiltAgents::open(environment)?;
    // `--prune` also needs the custom kinds that the definition no longer uses. A linked agent has them all.
    let find = |name| built.find(name, |part| IS_LINUX && name == usual || kinds.contains(part));
    let mut architectures = ARCHITECTURES.map(|(name, ..)| (name, find(name)));
    architectures.sort_by_key(|(name, _)| *name != usual);
    let has_any = architectures.iter().any(|(_, agent)| agent.is_some());
    let is_declared = |name: &str| {
        let mut hosts = session.cluster.hosts_and_pools().iter();
        hosts.any(|host| {
            host.declared_arch()
                .map_or(!has_any && name == usual, |arch| arch.0 == name)
        })
    };

    let (mut agents, project) = (Vec::new(), ProgramBuild::find());
    for (name, stored) in architectures {
        let is_native = IS_LINUX && name == usual;
        match (stored, &project) {
            (Some(agent), _) => agents.push(agent),
            _ if is_native && HAS_NO_DEFINITION.load(Ordering::Relaxed) => agents.push(std::env::current_exe()?),
            (None, Some(project)) if is_native => agents.push(project.link_agent(&built)?),
            // Without `cargo run`, the user expects no long build.
            (None, Some(_)) if Environment::variable("CARGO_MANIFEST_DIR").is_some() && is_declared(name) => {
                match build_quick_agent(environment, name) {
                    Ok(agent) => agents.push(agent),
                    Err(error) if agents.is_empty() => return Err(error),
                    // Only the hosts of this architecture fail.
                    Err(error) => Environment::print_to_stderr(&error.render(environment.stderr_style())),
                }
            }
            (None, _) => {}
        }
    }
    if agents.is_empty() {
        return Err(CliError::usage("missing mesos-iac agent: this program runs outside its Cargo project").with_hint(
            "run this program with `build-agent` in its project; on another machine, copy the file that this prints, \
             and name it with `--agent FILE` or MESOS_IAC_AGENT",
        ));
    }
    Ok(agents)
}

fn build_quick_agent(environment: &Environment, architecture: &str) -> Result<PathBuf, CliError> {
    Environment::print_to_stderr(&format!(
        "note: building the mesos-iac agent for {architecture} hosts; later runs reuse it\n"
    ));
    build_and_store_agent(environment, architecture, Build::Quick)
}

/// Returns an agent for this machine to a test, which has no program to link one from.
#[cfg(feature = "testing")]
pub(super) fn find_or_build_agent(environment: &Environment) -> Result<PathBuf, CliError> {
    let stored = BuiltAgents::open(environment)?.find(default_architecture(), |_| false);
    stored.map_or_else(|| build_quick_agent(environment, default_architecture()), Ok)
}
