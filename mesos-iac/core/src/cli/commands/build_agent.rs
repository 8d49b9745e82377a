//! The command `build-agent`. Cargo cannot turn off the features of a dependency, so the command generates a crate
//! that depends on the project's libraries without the controller.

use crate::cli::agent_cache::AgentCache;
use crate::cli::args::Format;
use crate::cli::built_agents::{ARCHITECTURES, BuiltAgents, Contents, modification_time, native_architecture};
use crate::cli::environment::Environment;
use crate::cli::error::CliError;
use crate::cli::session::OutputSettings;
use crate::model::registry;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Stdio};

/// The profile of the workspace of mesos-iac, which optimizes for size.
const PROFILE: &str =
    "[profile.agent]\ninherits = \"release\"\nopt-level = \"s\"\nlto = true\ncodegen-units = 1\nstrip = true\n";

/// Flags for a static executable. A fixed address saves the table of relocations, and its work at each start.
const RUST_FLAGS: &str = "-Ctarget-feature=+crt-static\x1f-Crelocation-model=static";

#[derive(Debug, clap::Args)]
pub(in crate::cli) struct BuildAgentArguments {
    /// Architecture of the hosts, as `uname -m` prints it [default: that of this machine]
    #[arg(long, value_parser = ARCHITECTURES.map(|(name, ..)| name))]
    arch: Option<String>,
}

/// The parts of the output of `cargo metadata` that the command uses.
#[derive(Deserialize)]
struct Project {
    packages: Vec<Package>,
    workspace_root: PathBuf,
    target_directory: PathBuf,
}

#[derive(Deserialize)]
struct Package {
    name: String,
    version: String,
    source: Option<String>,
    manifest_path: PathBuf,
    targets: Vec<Target>,
}

#[derive(Deserialize)]
struct Target {
    name: String,
    kind: Vec<String>,
}

impl Package {
    /// Returns a dependency on this package from the same source, so that other libraries share it.
    fn as_dependency(&self) -> toml::Table {
        let mut keys = vec![("package", self.name.clone())];
        let (kind, url) = self
            .source
            .as_deref()
            .and_then(|source| source.split_once('+'))
            .unwrap_or_default();
        match kind {
            "" => keys.push(("path", self.directory().display().to_string())),
            "git" => {
                let url = url.split('#').next().unwrap_or(url);
                let (url, query) = url.split_once('?').unwrap_or((url, ""));
                keys.push(("git", url.to_owned()));
                keys.extend(query.split_once('=').map(|(key, name)| (key, name.replace("%2F", "/"))));
            }
            _ => {
                keys.push(("version", format!("={}", self.version)));
                if !url.ends_with("/rust-lang/crates.io-index") {
                    keys.push((
                        "registry-index",
                        if kind == "sparse" {
                            format!("sparse+{url}")
                        } else {
                            url.to_owned()
                        },
                    ));
                }
            }
        }
        let keys = keys.into_iter().map(|(key, value)| (key.to_owned(), value.into()));
        keys.chain([("default-features".to_owned(), false.into())]).collect()
    }

    fn directory(&self) -> &Path {
        self.manifest_path.parent().unwrap_or(&self.manifest_path)
    }
}

impl Project {
    fn read() -> Result<Self, CliError> {
        let output = output_of(cargo().args(["metadata", "--format-version=1"]))
            .map_err(|error| error.with_hint("run `build-agent` in the Cargo project of this program"))?;
        serde_json::from_slice(&output)
            .map_err(|error| CliError::failed(format!("invalid output of `cargo metadata`: {error}")))
    }

    fn library(&self, name: &str) -> Option<&Package> {
        let is_library = |target: &Target| {
            target.name.replace('-', "_") == name && target.kind.iter().any(|kind| kind.ends_with("lib"))
        };
        self.packages
            .iter()
            .find(|package| package.targets.iter().any(is_library))
    }

    /// Returns the project's `[patch]` tables, with absolute paths.
    fn patches(&self) -> Option<toml::Value> {
        let manifest = fs::read_to_string(self.workspace_root.join("Cargo.toml")).ok()?;
        let mut patches = manifest.parse::<toml::Table>().ok()?.remove("patch")?;
        let sources = patches
            .as_table_mut()?
            .iter_mut()
            .filter_map(|(_, source)| source.as_table_mut());
        for path in sources.flatten().filter_map(|(_, package)| package.get_mut("path")) {
            *path = self.workspace_root.join(path.as_str()?).display().to_string().into();
        }
        Some(patches)
    }

    /// Writes the crate of the agent to `directory`.
    fn write_crate(&self, directory: &Path, libraries: &BTreeMap<&str, &Package>) -> Result<(), CliError> {
        let dependencies: toml::Table = libraries
            .iter()
            .map(|(name, package)| ((*name).to_owned(), package.as_dependency().into()))
            .collect();
        let mut tables = toml::Table::from_iter([("dependencies".to_owned(), dependencies.into())]);
        tables.extend(self.patches().map(|patches| ("patch".to_owned(), patches)));
        let imports: Vec<String> = libraries.keys().map(|name| format!("use {name} as _;\n")).collect();
        let manifest =
            format!("[package]\nname = \"static-agent\"\nedition = \"2024\"\n\n[workspace]\n\n{PROFILE}\n{tables}");
        let main = imports.concat() + "\nfn main() -> std::process::ExitCode {\n    mesos_iac_core::agent_main()\n}\n";
        fs::create_dir_all(directory.join("src"))?;
        for (name, text) in [("Cargo.toml", manifest), ("src/main.rs", main)] {
            // Cargo would rebuild after a write, even of the same text.
            if fs::read(directory.join(name)).ok().as_deref() != Some(text.as_bytes()) {
                fs::write(directory.join(name), text)?;
            }
        }
        // The lock file selects the same versions as in the project.
        fs::copy(self.workspace_root.join("Cargo.lock"), directory.join("Cargo.lock"))?;
        Ok(())
    }
}

fn tool(variable: &str, name: &str) -> Command {
    Command::new(std::env::var_os(variable).unwrap_or_else(|| name.into()))
}

fn is_own_library(name: &str) -> bool {
    matches!(name, "mesos_iac" | "mesos_iac_core")
}

fn cargo() -> Command {
    tool("CARGO", "cargo")
}

/// Runs a program whose messages go to the user, and returns its standard output.
fn output_of(command: &mut Command) -> Result<Vec<u8>, CliError> {
    let name = format!(
        "{} {}",
        command.get_program().display(),
        command.get_args().next().unwrap_or_default().display()
    );
    match command.stderr(Stdio::inherit()).output() {
        Ok(output) if output.status.success() => Ok(output.stdout),
        Ok(output) => Err(CliError::failed(format!(
            "cannot build the agent: `{name}` ended with {}",
            output.status
        ))),
        Err(error) => Err(CliError::failed(format!("cannot run `{name}`: {error}"))),
    }
}

/// Makes `build` use the cross compiler of another architecture, and installs Rust's library for that architecture.
fn prepare_cross_build(build: &mut Command, target: &str, toolchain: &str) -> Result<(), CliError> {
    let (variable, linker) = (
        format!("CARGO_TARGET_{}_LINKER", target.to_uppercase().replace('-', "_")),
        format!("{toolchain}-gcc"),
    );
    if Environment::variable(&variable).is_none() {
        if Command::new(&linker).arg("--version").output().is_err() {
            let package = toolchain.replace('_', "-");
            return Err(CliError::usage(format!("missing linker {linker}")).with_hint(format!(
                "install it, on Debian or Ubuntu with `apt-get install --install-recommends gcc-{package}`, or name another one in {variable}"
            )));
        }
        build.env(variable, linker);
    }
    let library = output_of(tool("RUSTC", "rustc").args(["--print", "target-libdir", "--target", target]))?;
    if !Path::new(String::from_utf8_lossy(&library).trim()).is_dir() {
        output_of(Command::new("rustup").args(["target", "add", target]))
            .map_err(|error| error.with_hint(format!("install Rust's standard library for {target}")))?;
    }
    Ok(())
}

/// Returns the files that Cargo lists in the file of dependencies beside an executable.
fn source_files(executable: &Path) -> Result<Vec<PathBuf>, CliError> {
    let rule = fs::read_to_string(executable.with_extension("d"))?.replace("\\ ", "\0");
    Ok(rule
        .split_whitespace()
        .skip(1)
        .map(|path| path.replace('\0', " ").into())
        .collect())
}

pub(in crate::cli) fn build_agent(
    terminal: &OutputSettings<'_>,
    arguments: &BuildAgentArguments,
) -> Result<ExitCode, CliError> {
    let architecture = arguments.arch.as_deref().unwrap_or_else(|| native_architecture());
    let Some((_, target, toolchain)) = ARCHITECTURES.into_iter().find(|(name, ..)| *name == architecture) else {
        return Err(CliError::usage(format!("unsupported architecture {architecture}"))
            .with_hint("name that of the hosts with `--arch`"));
    };
    let cache = terminal
        .environment
        .cache_directory()
        .ok_or_else(|| CliError::usage("missing cache directory").with_hint("set HOME or XDG_CACHE_HOME"))?;
    let project = Project::read()?;
    let crates = registry::crates_of_kinds();
    let with_commands =
        inventory::iter::<crate::AgentCommand>().filter_map(|command| command.module.split("::").next());
    let libraries: BTreeMap<&str, &Package> = crates
        .values()
        .copied()
        .chain(with_commands)
        .filter_map(|name| Some((name, project.library(name)?)))
        .collect();
    if !libraries.contains_key("mesos_iac_core") {
        let error = CliError::usage(format!(
            "the project {} does not use mesos-iac",
            project.workspace_root.display()
        ));
        return Err(error.with_hint("run `build-agent` in the Cargo project of this program"));
    }
    let mut build = cargo();
    if architecture != native_architecture() {
        prepare_cross_build(&mut build, target, toolchain)?;
    }
    let directory = project.target_directory.join("mesos-iac-agent");
    project.write_crate(&directory, &libraries)?;
    build
        .args(["build", "--profile", "agent", "--target", target, "--manifest-path"])
        .arg(directory.join("Cargo.toml"));
    output_of(
        build
            .arg("--target-dir")
            .arg(&directory)
            .env("CARGO_ENCODED_RUSTFLAGS", RUST_FLAGS),
    )?;

    let (executable, agents) = (
        directory.join(target).join("agent/static-agent"),
        AgentCache::new(Some(cache.clone())),
    );
    let agent = agents.open_agent(&executable)?;
    if !agent.has_same_sources {
        let error = CliError::usage("the project has another version of mesos-iac than this program");
        return Err(error.with_hint("build this program again, or run `cargo run -- build-agent`"));
    }
    // A stored copy saves the first upload this work.
    agent.program.compressed().map_err(CliError::failed)?;
    let kinds = list_kinds(&executable, &crates, &libraries)?;
    let omitted: Vec<&str> = crates.into_keys().filter(|kind| !kinds.contains(*kind)).collect();
    if !omitted.is_empty() {
        Environment::print_to_stderr(&format!(
            "warning: the agent lacks the kinds {}, so runs that need them do not use it; move them to a library, such as src/lib.rs\n",
            omitted.join(", ")
        ));
    }
    let mut files = Vec::new();
    if !libraries.keys().all(|name| is_own_library(name)) {
        files = source_files(&executable)?;
        files.retain(|file| !file.starts_with(&directory));
        // The lock file changes with the version of a library from a registry.
        files.push(project.workspace_root.join("Cargo.lock"));
    }
    let sources = files
        .into_iter()
        .filter_map(|file| Some((file.clone(), modification_time(&file)?)))
        .collect();
    let path = BuiltAgents::new(&cache).store(architecture, &executable, &Contents { kinds, sources })?;
    match terminal.format {
        Format::Json => writeln!(
            std::io::stdout(),
            "{}",
            serde_json::json!({ "arch": architecture, "agent": path })
        )?,
        Format::Human => writeln!(
            std::io::stdout(),
            "built the agent for {architecture}: {}",
            path.display()
        )?,
    }
    Ok(ExitCode::SUCCESS)
}

/// Returns the kinds of an agent. The agent cannot be asked, because it may be built for another architecture. A
/// program and its library can have the same crate name, so the name of a kind must also occur in the agent.
fn list_kinds(
    executable: &Path,
    crates: &BTreeMap<&str, &str>,
    libraries: &BTreeMap<&str, &Package>,
) -> Result<BTreeSet<String>, CliError> {
    let agent = crate::fleet::AgentProgram::read(executable)?;
    let is_included = |(kind, name): &(&&str, &&str)| {
        libraries.contains_key(**name) && (is_own_library(name) || agent.contains(kind))
    };
    Ok(crates
        .iter()
        .filter(is_included)
        .map(|(kind, _)| (*kind).to_owned())
        .collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dependency_has_the_source_of_the_package() {
        for (source, expected) in [
            (None, r#"path = "/a \"b\"""#),
            (
                Some("git+https://git.example/iac?branch=team%2Fa#0a1b"),
                "git = 'https://git.example/iac'\nbranch = 'team/a'",
            ),
            (
                Some("registry+https://github.com/rust-lang/crates.io-index"),
                "version = '=0.1.0'",
            ),
            (
                Some("sparse+https://crates.example/"),
                "version = '=0.1.0'\nregistry-index = 'sparse+https://crates.example/'",
            ),
        ] {
            let package = Package {
                name: "roles".to_owned(),
                version: "0.1.0".to_owned(),
                source: source.map(str::to_owned),
                manifest_path: "/a \"b\"/Cargo.toml".into(),
                targets: Vec::new(),
            };
            let expected = format!("package = 'roles'\ndefault-features = false\n{expected}");
            assert_eq!(package.as_dependency(), expected.parse().unwrap());
        }
    }
}
