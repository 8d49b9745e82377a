//! Asks Cargo about the project of this program.

use super::error::CliError;
use serde::Deserialize;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// The parts of the output of `cargo metadata` that commands use.
#[derive(Deserialize)]
pub(super) struct Project {
    packages: Vec<Package>,
    pub(super) workspace_root: PathBuf,
    pub(super) target_directory: PathBuf,
}

#[derive(Deserialize)]
pub(super) struct Package {
    name: String,
    version: String,
    source: Option<String>,
    manifest_path: PathBuf,
    targets: Vec<Target>,
    dependencies: Vec<Dependency>,
}

#[derive(Deserialize)]
struct Dependency {
    path: Option<PathBuf>,
}

#[derive(Deserialize)]
struct Target {
    name: String,
    kind: Vec<String>,
}

impl Package {
    /// Returns a dependency on this package from the same source, so that other libraries share it.
    pub(super) fn as_dependency(&self) -> toml::Table {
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
    pub(super) fn read() -> Result<Self, CliError> {
        Self::from_metadata(cargo().arg("metadata"))
    }

    /// Reads only the members of the workspace that contains `directory`.
    pub(super) fn read_members(directory: &Path) -> Result<Self, CliError> {
        Self::from_metadata(cargo().args(["metadata", "--no-deps"]).current_dir(directory))
    }

    fn from_metadata(command: &mut Command) -> Result<Self, CliError> {
        let output = output_of(command.arg("--format-version=1"))?;
        serde_json::from_slice(&output)
            .map_err(|error| CliError::failed(format!("invalid output of `cargo metadata`: {error}")))
    }

    pub(super) fn library(&self, name: &str) -> Option<&Package> {
        let is_library = |target: &Target| {
            target.name.replace('-', "_") == name && target.kind.iter().any(|kind| kind.ends_with("lib"))
        };
        self.packages
            .iter()
            .find(|package| package.targets.iter().any(is_library))
    }

    /// Returns the project's `[patch]` tables, with absolute paths.
    pub(super) fn patches(&self) -> Option<toml::Value> {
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

    /// Returns the manifest of the program with this name, and the option of Cargo that selects such a program.
    pub(super) fn program(&self, name: &str) -> Option<(&Path, &'static str)> {
        [("bin", "--bin"), ("example", "--example")]
            .into_iter()
            .find_map(|(kind, option)| {
                let is_program = |target: &Target| target.name == name && target.kind == [kind];
                let package = self
                    .packages
                    .iter()
                    .find(|package| package.targets.iter().any(is_program))?;
                Some((package.manifest_path.as_path(), option))
            })
    }

    pub(super) fn dependency_paths(&self) -> impl Iterator<Item = &Path> {
        let dependencies = self.packages.iter().flat_map(|package| &package.dependencies);
        dependencies.filter_map(|dependency| dependency.path.as_deref())
    }
}

pub(super) fn tool(variable: &str, name: &str) -> Command {
    Command::new(std::env::var_os(variable).unwrap_or_else(|| name.into()))
}

pub(super) fn cargo() -> Command {
    let mut cargo = tool("CARGO", "cargo");
    // `cargo run` sets these variables. Build scripts watch them, so Cargo would build the libraries again.
    for (name, _) in std::env::vars_os() {
        let text = name.to_string_lossy();
        if text.starts_with("CARGO_PKG_") || text.starts_with("CARGO_MANIFEST_") {
            cargo.env_remove(&name);
        }
    }
    cargo
}

/// Runs a program whose messages go to the user, and returns its standard output.
pub(super) fn output_of(command: &mut Command) -> Result<Vec<u8>, CliError> {
    let name = format!(
        "{} {}",
        command.get_program().display(),
        command.get_args().next().unwrap_or_default().display()
    );
    match command.stderr(Stdio::inherit()).output() {
        Ok(output) if output.status.success() => Ok(output.stdout),
        Ok(output) => Err(CliError::failed(format!("`{name}` ended with {}", output.status))),
        Err(error) => Err(CliError::failed(format!("cannot run `{name}`: {error}"))),
    }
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
                dependencies: Vec::new(),
            };
            let expected = format!("package = 'roles'\ndefault-features = false\n{expected}");
            assert_eq!(package.as_dependency(), expected.parse().unwrap());
        }
    }
}
