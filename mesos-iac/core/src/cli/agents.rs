//! Selection of the agent executable to upload.
//!
//! The standalone program `mesos-iac-agent` is called a kinds-only agent: it contains the resource kinds, but no
//! cluster definition.

use super::agent_cache::{AgentCache, AgentExecutable};
use super::built_agents::{BuiltAgents, MUSL_ARCHITECTURES, default_architecture};
use super::commands::build_and_store_agent;
use super::environment::Environment;
use super::error::CliError;
use super::installed_agents::{
    AGENT_FILE_NAME, custom_commands, custom_kinds, find_installed_agents, has_custom_agent_code,
};
use super::session::Session;
use crate::agent_main::agent_code_digest;
use crate::fleet::{AgentProgram, AgentPrograms, Elf};
use crate::model::registry;
use std::collections::hash_map::DefaultHasher;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{Hash as _, Hasher as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

/// Marker in the file name `PROGRAM.agent-new-PID`. A stripped copy of this program has that name while `strip` is
/// still writing it.
const UNFINISHED_COPY_MARKER: &str = "new-";

/// Age after which an unfinished copy is assumed to have been left behind by a killed process.
const ABANDONED_AFTER: Duration = Duration::from_secs(3600);

/// Returns the agent executables to upload: those named on the command line, if any. Otherwise, looks for standalone
/// agents that support all `kinds` and were built from the same sources as this program. Without such an agent for the
/// architecture of this machine, a program on Linux uploads itself. A program on macOS builds the missing agents.
pub(super) fn select_agents(
    session: &Session<'_>,
    named: &[PathBuf],
    kinds: &BTreeSet<&str>,
) -> Result<AgentPrograms, CliError> {
    let user_cache = session.terminal.environment.cache_directory();
    let cache = AgentCache::new(user_cache.clone());
    let mut agents: Vec<AgentExecutable> = Vec::new();
    if named.is_empty() {
        let find_built = || {
            let paths = user_cache
                .iter()
                .flat_map(|directory| BuiltAgents::new(directory).find(kinds));
            let built = paths.filter_map(|path| cache.open_agent(&path).ok());
            built.filter(|agent| agent.has_same_sources).collect()
        };
        agents = find_built();
        if !crate::os::IS_LINUX && build_missing_agents(session, &agents)? {
            agents = find_built();
        }
        for agent in &agents {
            tracing::debug!(agent = %agent.program.path().display(), "found an agent of `build-agent`");
        }
        let usual = default_architecture();
        let is_usual = |agent: &AgentExecutable| agent.program.elf().arch.0 == usual;
        if crate::os::IS_LINUX && !agents.iter().any(is_usual) {
            agents.push(native_agent(session, &cache, kinds)?);
        }
        if agents.is_empty() {
            let error = CliError::usage("missing mesos-iac agent: this program does not run on Linux hosts");
            return Err(error.with_hint(match has_custom_agent_code() {
                true => {
                    "put the custom kinds in a crate of `mesos-iac new DIR --role`, and run `cargo run -- build-agent`"
                }
                false => "run `cargo run -- build-agent` in its project, or use `--agent FILE`",
            }));
        }
        agents.sort_by_key(|agent| !is_usual(agent));
    }
    for path in named {
        let agent = cache.open_agent(path)?;
        if !agent.has_same_sources {
            warn_about_source_mismatch(&agent.program, "it may ignore settings and lack fixes");
        }
        agents.push(agent);
    }
    let is_new = agents.first().is_some_and(|agent| agent.is_new);
    for agent in &mut agents {
        agent.program.on_slow_compression = Some(explain_slow_compression);
    }
    let programs = AgentPrograms::new(agents.into_iter().map(|agent| agent.program));
    if is_new {
        programs.start_compression();
    }
    Ok(programs)
}

/// Builds an agent for each declared architecture that `built` lacks, and returns whether it has built any. Hosts that
/// declare none get the usual architecture, unless the user has chosen one with `build-agent`.
///
/// Builds only if `cargo run` has started this program. Otherwise, the user expects no build, and the project may be
/// elsewhere.
fn build_missing_agents(session: &Session<'_>, built: &[AgentExecutable]) -> Result<bool, CliError> {
    if Environment::variable("CARGO_MANIFEST_DIR").is_none() {
        return Ok(false);
    }
    let is_wanted = |architecture: &str| {
        let mut hosts = session.cluster.hosts_and_pools().iter();
        hosts.any(|host| match host.declared_arch() {
            Some(declared) => declared.0 == architecture,
            None => built.is_empty() && architecture == default_architecture(),
        })
    };
    let mut has_built = false;
    for architecture in MUSL_ARCHITECTURES {
        if is_wanted(architecture) && !built.iter().any(|agent| agent.program.elf().arch.0 == architecture) {
            Environment::print_to_stderr(&format!(
                "note: building the mesos-iac agent for {architecture} hosts; later runs reuse it\n"
            ));
            build_and_store_agent(session.terminal.environment, architecture)?;
            has_built = true;
        }
    }
    Ok(has_built)
}

/// Returns an agent for the architecture of this machine: a standalone one if possible, or else this program.
fn native_agent(
    session: &Session<'_>,
    cache: &AgentCache,
    kinds: &BTreeSet<&str>,
) -> Result<AgentExecutable, CliError> {
    let own_path = std::env::current_exe()?;
    if let Some(agent) = find_standalone_agent(&own_path, cache, kinds)? {
        return Ok(agent);
    }

    // Use a stripped copy of this program as the agent. Fall back to the unstripped program if the copy cannot be
    // opened, for example because another build has just removed it.
    let copy = ensure_stripped_copy(&own_path, session.cluster.name()).and_then(|copy| cache.open_agent(&copy).ok());
    let mut agent = copy.map_or_else(|| cache.open_agent(&own_path), Ok)?;
    agent.program.on_first_upload = Some(explain_own_upload);
    tracing::debug!(agent = %agent.program.path().display(), "using this program as the agent");
    Ok(agent)
}

fn find_standalone_agent(
    own_path: &Path,
    cache: &AgentCache,
    kinds: &BTreeSet<&str>,
) -> Result<Option<AgentExecutable>, CliError> {
    // `--prune` also needs the custom kinds that the definition no longer uses.
    let mut kinds = kinds.clone();
    for kind in custom_kinds() {
        kinds.insert(kind);
    }
    for path in find_agents_with_kinds(own_path, &kinds).filter(|path| has_custom_commands(path)) {
        let agent = cache.open_agent(&path)?;
        if is_up_to_date(&agent, own_path) {
            tracing::debug!(agent = %path.display(), "found a kinds-only agent");
            return Ok(Some(agent));
        }
    }
    if !has_custom_agent_code() {
        let mut installed = find_installed_agents()
            .into_iter()
            .filter_map(|path| cache.open_agent(&path).ok());
        // A static program runs on hosts whose C library is too old for a dynamic agent.
        let fits =
            |elf: &Elf| elf.arch.0 == default_architecture() && (elf.is_static || !cfg!(target_feature = "crt-static"));
        if let Some(agent) = installed.find(|agent| agent.has_same_sources && fits(agent.program.elf())) {
            tracing::debug!(agent = %agent.program.path().display(), "found an installed agent");
            return Ok(Some(agent));
        }
    }
    Ok(None)
}

/// Returns an agent for this machine other than this program, and builds it if there is none.
#[cfg(feature = "testing")]
pub(super) fn find_or_build_agent(environment: &Environment) -> Result<PathBuf, CliError> {
    let (directory, architecture) = (environment.cache_directory(), default_architecture());
    let built = directory
        .iter()
        .flat_map(|directory| BuiltAgents::new(directory).find(&BTreeSet::new()));
    if let Some(path) = built.into_iter().find(|path| path.ends_with(architecture)) {
        return Ok(path);
    }
    if let Some(agent) =
        find_standalone_agent(&std::env::current_exe()?, &AgentCache::new(directory), &BTreeSet::new())?
    {
        return Ok(agent.program.path().to_owned());
    }

    Environment::print_to_stderr("note: building the mesos-iac agent; later tests reuse it\n");
    build_and_store_agent(environment, architecture)
}

/// Prints the size of this program as an agent, and how to get a smaller one.
fn explain_own_upload(size: usize) {
    let reason = match find_installed_agents().first() {
        _ if has_custom_agent_code() => "it has custom kinds or agent commands".to_owned(),
        Some(agent) => format!("{} does not match it", agent.display()),
        None => format!("no optimized {AGENT_FILE_NAME} is built or installed"),
    };
    let remedy = match has_custom_agent_code() {
        true => "put them in a library, and run `cargo run -- build-agent`",
        false => {
            "run `cargo run -- build-agent` in a project, or install `mesos-iac-agent` as the manual's page on agents shows"
        }
    };
    let tenths = size.div_ceil(100_000);
    Environment::print_to_stderr(&format!(
        "note: each host without an agent receives this program ({}.{} MB), with the strings of its definition, because \
         {reason}\nhint: for a small agent, {remedy}\n",
        tenths / 10,
        tenths % 10
    ));
}

fn explain_slow_compression() {
    Environment::print_to_stderr("note: compressing the mesos-iac agent with xz; later runs reuse the result\n");
}

/// Returns whether the executable `agent` names each agent command that this program adds to those of mesos-iac.
fn has_custom_commands(agent: &Path) -> bool {
    let mut commands = custom_commands().peekable();
    commands.peek().is_none()
        || AgentProgram::read(agent)
            .is_ok_and(|agent| commands.all(|command| agent.contains(command.name) && agent.contains(command.module)))
}

/// Returns whether `agent` was built from the same sources as this program (`own_path`). If not, prints a warning, but
/// only for an agent in this program's directory. An agent built by `cargo agent` is ignored silently, because every
/// edit of the library makes it outdated.
fn is_up_to_date(agent: &AgentExecutable, own_path: &Path) -> bool {
    if agent.has_same_sources {
        return true;
    }
    let agent = &agent.program;
    match agent.path().parent() == own_path.parent() {
        true => warn_about_source_mismatch(agent, "it is not used"),
        false => tracing::debug!(agent = %agent.path().display(), "ignoring an agent with other sources"),
    }
    false
}

fn warn_about_source_mismatch(agent: &AgentProgram, consequence: &str) {
    Environment::print_to_stderr(&format!(
        "warning: the agent {} contains another version of mesos-iac than this program, so {consequence}; build the \
         agent again\n",
        agent.path().display()
    ));
}

/// Finds the kinds-only agents that support all required resource kinds, in order of preference.
fn find_agents_with_kinds(own_path: &Path, kinds: &BTreeSet<&str>) -> impl Iterator<Item = PathBuf> {
    let agents = candidate_agent_paths(own_path).into_iter();
    agents.filter(|agent| agent.is_file() && supports_all_kinds(agent, kinds))
}

/// Returns the possible paths of a kinds-only agent: a path next to this program, and the output path of `cargo agent`.
fn candidate_agent_paths(own_path: &Path) -> Vec<PathBuf> {
    let mut paths: Vec<PathBuf> = own_path
        .parent()
        .map(|directory| directory.join(AGENT_FILE_NAME))
        .into_iter()
        .collect();
    if let Some(target) = target_directory(own_path) {
        let triple = format!("{}-unknown-linux-gnu", std::env::consts::ARCH);
        paths.push(target.join(triple).join("agent").join(AGENT_FILE_NAME));
    }
    paths
}

/// Runs an agent to check whether it supports all required kinds. Returns `false` for an agent that cannot run on this
/// machine's architecture.
fn supports_all_kinds(agent: &Path, kinds: &BTreeSet<&str>) -> bool {
    let Ok(output) = Command::new(agent).arg("kinds").output() else {
        return false;
    };
    let Ok(agent_kinds) = serde_json::from_slice::<BTreeMap<String, u32>>(&output.stdout) else {
        return false;
    };
    let own_kinds = registry::kinds();
    let is_supported = |kind: &&str| {
        agent_kinds
            .get(*kind)
            .is_some_and(|version| own_kinds.get(kind) == Some(version))
    };
    kinds.iter().all(is_supported)
}

/// Creates a copy of this program without debugging symbols, which would add fifty megabytes to each upload. Returns
/// the copy's path, or `None` if the copy cannot be made, for example because `strip` is not installed.
///
/// An existing copy is reused until the agent's code changes, so editing only the cluster definition causes no new
/// upload. Each program and cluster gets its own copy, because the copy contains a definition that the hosts of other
/// clusters must not receive.
fn ensure_stripped_copy(own_path: &Path, cluster: &str) -> Option<PathBuf> {
    let stem = format!("{}.agent-", own_path.file_name()?.to_str()?);
    let code = match agent_code_digest() {
        Some(code) => {
            let mut hasher = DefaultHasher::new();
            (code, cluster, read_cargo_lock(own_path)).hash(&mut hasher);
            format!("{:x}", hasher.finish())
        }
        None => build_identifier(own_path)?,
    };
    let copy = own_path.with_file_name(format!("{stem}{code}"));
    if copy.is_file() {
        return Some(copy);
    }
    // Write to a temporary file first. Its name includes the process ID, because several instances of this program may
    // run `strip` at the same time.
    let fresh = own_path.with_file_name(format!("{stem}{UNFINISHED_COPY_MARKER}{}", std::process::id()));
    let is_stripped = Command::new("strip")
        .arg("-o")
        .args([&fresh, own_path])
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .status()
        .is_ok_and(|status| status.success());
    remove_old_stripped_copies(own_path, &stem, &copy);
    if is_stripped && std::fs::rename(&fresh, &copy).is_ok() {
        return Some(copy);
    }
    // Ignore errors: the file may not exist, and a leftover file does no harm.
    let _left_over = std::fs::remove_file(&fresh);
    None
}

/// Returns an identifier for this build: the executable's size and modification time. The stripped copy is named after
/// this identifier, so that only the same build reuses it. Reusing any copy that is newer than the program would be
/// wrong: after an old program is restored from a build cache, a newer copy may belong to another build.
fn build_identifier(own_path: &Path) -> Option<String> {
    let metadata = std::fs::metadata(own_path).ok()?;
    let built = metadata.modified().ok()?.duration_since(std::time::UNIX_EPOCH).ok()?;
    Some(format!("{:x}-{:x}", metadata.len(), built.as_nanos()))
}

/// Reads the `Cargo.lock` next to the `target` directory. That file identifies the versions of the program's
/// dependencies.
fn read_cargo_lock(own_path: &Path) -> Option<Vec<u8>> {
    std::fs::read(target_directory(own_path)?.with_file_name("Cargo.lock")).ok()
}

/// Returns the directory `target` in which Cargo has built this program.
fn target_directory(own_path: &Path) -> Option<&Path> {
    own_path
        .ancestors()
        .find(|directory| directory.file_name().is_some_and(|name| name == "target"))
}

/// Removes the stripped copies of earlier builds. Keeps the copies that other processes are still writing.
fn remove_old_stripped_copies(own_path: &Path, stem: &str, current: &Path) {
    let entries = own_path
        .parent()
        .and_then(|directory| std::fs::read_dir(directory).ok());
    for path in entries.into_iter().flatten().flatten().map(|entry| entry.path()) {
        let code = path.file_name().and_then(|name| name.to_str()?.strip_prefix(stem));
        let age = || path.metadata().ok()?.modified().ok()?.elapsed().ok();
        let is_unused =
            code.is_some_and(|code| !code.starts_with(UNFINISHED_COPY_MARKER) || age() > Some(ABANDONED_AFTER));
        if is_unused && path != current {
            // Ignore errors: another program may already have removed the copy.
            let _gone = std::fs::remove_file(&path);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Creates a fake agent that prints `kinds`. A shell writes the file. If this process wrote it, a child process of
    /// a concurrent test could inherit the open descriptor, and running the agent would fail with "text file busy".
    fn create_agent(path: &Path, kinds: &str) {
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        let script = "printf '#!/bin/sh\\ncat <<END\\n%s\\nEND\\n' \"$1\" >\"$0\" && chmod 755 \"$0\"";
        let status = Command::new("sh").args(["-c", script]).arg(path).arg(kinds).status();
        assert!(status.unwrap().success());
    }

    #[test]
    fn programs_and_clusters_do_not_share_copies() {
        let directory = tempfile::tempdir().unwrap();
        let copy = |source: &str, name: &str, cluster: &str| {
            let own_path = directory.path().join(name);
            std::fs::copy(source, &own_path).unwrap();
            std::fs::read(ensure_stripped_copy(&own_path, cluster).unwrap()).unwrap()
        };
        let first = copy("/bin/true", "shop", "production");
        assert!(copy("/bin/cat", "lab", "production") != first, "another program");
        assert!(copy("/bin/cat", "shop", "staging") != first, "another cluster");
    }

    #[test]
    fn cleanup_keeps_stripped_copies_still_in_use() {
        let directory = tempfile::tempdir().unwrap();
        let path = |name: &str| directory.path().join(name);
        let names = ["a.agent-1", "a.agent-new-7", "a.agent-new-8", "a.agent-2", "b.agent-1"];
        let files = names.map(|name| std::fs::File::create(path(name)).unwrap());
        files[1].set_modified(std::time::UNIX_EPOCH).unwrap();
        remove_old_stripped_copies(&path("a"), "a.agent-", &path("a.agent-2"));
        assert_eq!(names.map(|name| path(name).exists()), [false, false, true, true, true]);
    }

    #[test]
    fn selects_agent_with_all_required_kinds() {
        let directory = tempfile::tempdir().unwrap();
        let own_path = directory.path().join("target/debug/examples/lab");
        let built = candidate_agent_paths(&own_path).pop().unwrap();
        assert!(
            built.starts_with(directory.path().join("target")),
            "{}",
            built.display()
        );
        let needed = BTreeSet::from(["core.file", "core.package"]);
        assert_eq!(
            find_agents_with_kinds(&own_path, &needed).next(),
            None,
            "no agent exists"
        );

        let own_kinds: BTreeMap<&str, u32> = needed.iter().map(|kind| (*kind, registry::kinds()[kind])).collect();
        create_agent(&built, &serde_json::to_string(&own_kinds).unwrap());
        assert_eq!(find_agents_with_kinds(&own_path, &needed).next(), Some(built.clone()));
        let with_custom_kind = BTreeSet::from(["core.file", "site.own"]);
        assert_eq!(
            find_agents_with_kinds(&own_path, &with_custom_kind).next(),
            None,
            "a kind that only this program has"
        );

        let mut later = own_kinds.clone();
        later.insert("core.file", own_kinds["core.file"] + 1);
        for output in [serde_json::to_string(&later).unwrap(), "no kinds".to_owned()] {
            create_agent(&built, &output);
            assert_eq!(find_agents_with_kinds(&own_path, &needed).next(), None, "{output}");
        }

        // An agent that is installed next to the program takes precedence over the one in the build directory.
        let installed = own_path.with_file_name("mesos-iac-agent");
        create_agent(&installed, &serde_json::to_string(&own_kinds).unwrap());
        assert_eq!(find_agents_with_kinds(&own_path, &needed).next(), Some(installed));
    }
}
