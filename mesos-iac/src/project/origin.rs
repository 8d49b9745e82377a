//! Finds the source from which a new project takes mesos-iac.

use super::ProjectError;
use std::path::{Path, PathBuf};

/// Package of this program: `mesos-iac`, or `mesos-iac-new` in its folder `new`.
const PACKAGE: &str = env!("CARGO_PKG_NAME");
const VERSION: &str = env!("CARGO_PKG_VERSION");
const OPTIONS_HINT: &str = "name the source of mesos-iac with `--git URL`, `--path DIR` or `--registry NAME`";

#[derive(Debug, clap::Args)]
#[group(skip)]
#[command(next_help_heading = "Source of mesos-iac (default: the source of this program)")]
pub struct OriginArguments {
    /// Git repository of mesos-iac
    #[arg(long, value_name = "URL", group = "source", value_parser = parse_url)]
    git: Option<String>,
    /// Branch of that repository
    #[arg(long, value_name = "NAME", group = "reference", requires = "git", value_parser = parse_word)]
    branch: Option<String>,
    /// Tag of that repository
    #[arg(long, value_name = "NAME", group = "reference", requires = "git", value_parser = parse_word)]
    tag: Option<String>,
    /// Commit of that repository
    #[arg(long, value_name = "COMMIT", group = "reference", requires = "git", value_parser = parse_word)]
    rev: Option<String>,
    /// Local copy of the repository or of the crate
    #[arg(long, value_name = "DIR", group = "source", conflicts_with = "reference")]
    path: Option<PathBuf>,
    /// Registry in Cargo's configuration, or `crates-io`
    #[arg(long, value_name = "NAME", group = "source", conflicts_with = "reference", value_parser = parse_word)]
    registry: Option<String>,
}

fn parse_word(text: &str) -> Result<String, &'static str> {
    match text.is_empty() || text.contains(|c: char| c.is_whitespace() || c.is_control()) {
        true => Err("expected one word"),
        false => Ok(text.to_owned()),
    }
}

fn parse_url(text: &str) -> Result<String, &'static str> {
    match text.contains("://") {
        true => parse_word(text),
        false => Err("expected a URL, such as ssh://git@HOST/PATH or file:///PATH"),
    }
}

/// Source of the dependency on mesos-iac.
#[derive(Debug)]
pub(super) struct Origin {
    /// Keys of the dependency in `Cargo.toml`.
    keys: Vec<(&'static str, String)>,
    /// Git source with its commit, as in `Cargo.lock`. A commit in `Cargo.toml` would give a cluster and its crates of
    /// roles separate copies of mesos-iac.
    locked: Option<String>,
}

impl OriginArguments {
    pub(super) fn resolve(self) -> Result<Origin, ProjectError> {
        if let Some(url) = self.git {
            let keys = [
                ("git", Some(without_credentials(&url))),
                ("branch", self.branch),
                ("tag", self.tag),
                ("rev", self.rev),
            ];
            Ok(Origin::new(
                keys.into_iter().filter_map(|(key, value)| Some((key, value?))),
            ))
        } else if let Some(path) = self.path {
            Origin::in_directory(&path)
        } else if let Some(name) = self.registry {
            Ok(Origin::in_registry((name != "crates-io").then_some(("registry", name))))
        } else {
            Origin::of_this_program()
        }
    }
}

impl Origin {
    fn new(keys: impl IntoIterator<Item = (&'static str, String)>) -> Self {
        Self {
            keys: keys.into_iter().collect(),
            locked: None,
        }
    }

    fn in_registry(registry: Option<(&'static str, String)>) -> Self {
        Self::new([("version", VERSION.to_owned())].into_iter().chain(registry))
    }

    fn in_directory(directory: &Path) -> Result<Self, ProjectError> {
        let find = |directory: PathBuf| {
            let manifest = read_toml(&directory.join("Cargo.toml"))?;
            let is_library = manifest.get("package")?.get("name")?.as_str()? == "mesos-iac";
            directory.canonicalize().ok().filter(|_| is_library)
        };
        let error = |expected| {
            ProjectError::usage(format!("invalid source {}: expected {expected}", directory.display()))
                .hint(OPTIONS_HINT)
        };
        let found = [directory.to_owned(), directory.join("mesos-iac")]
            .into_iter()
            .find_map(find);
        let found = found.ok_or_else(|| error("the crate mesos-iac or its repository"))?;
        let path = found.to_str().ok_or_else(|| error("a path in UTF-8"))?;
        Ok(Self::new([("path", path.to_owned())]))
    }

    fn of_this_program() -> Result<Self, ProjectError> {
        let source = installed_source().unwrap_or_default();
        let package = env!("CARGO_MANIFEST_DIR");
        let built_in = Path::new(
            package
                .strip_suffix("/new")
                .filter(|_| PACKAGE != "mesos-iac")
                .unwrap_or(package),
        );
        // Cargo marks the copies in its cache, which it may delete at any time.
        let is_cached = built_in
            .ancestors()
            .take(2)
            .any(|directory| directory.join(".cargo-ok").exists());
        match source.split_once('+').unwrap_or_default() {
            ("git", url) => Ok(Self::in_git(&without_credentials(url))),
            ("registry", url) if url.ends_with("/rust-lang/crates.io-index") => Ok(Self::in_registry(None)),
            ("registry", url) => Ok(Self::in_registry(Some(("registry-index", without_credentials(url))))),
            ("sparse", _) => Ok(Self::in_registry(Some((
                "registry-index",
                without_credentials(&source),
            )))),
            _ if is_cached || !built_in.exists() => Err(ProjectError::usage(
                "unknown source of mesos-iac: this program or its source was moved",
            )
            .hint(OPTIONS_HINT)),
            _ => Self::in_directory(built_in),
        }
    }

    /// Parses `URL?branch=NAME#COMMIT`.
    fn in_git(source: &str) -> Self {
        let url = source.rsplit_once('#').map_or(source, |(url, _)| url);
        let (url, query) = url.split_once('?').unwrap_or((url, ""));
        let references = form_urlencoded::parse(query.as_bytes()).filter_map(|(key, name)| {
            let key = ["branch", "tag", "rev"].into_iter().find(|known| *known == key)?;
            Some((key, name.into_owned()))
        });
        Self {
            locked: Some(format!("git+{source}")),
            ..Self::new([("git", url.to_owned())].into_iter().chain(references))
        }
    }

    /// Returns the keys for an inline table of `Cargo.toml`.
    pub(super) fn to_toml(&self) -> String {
        let keys = self
            .keys
            .iter()
            .map(|(key, value)| format!("{key} = {}", toml::Value::from(value.as_str())));
        keys.collect::<Vec<_>>().join(", ")
    }

    /// Returns the entry of `Cargo.lock` that selects the commit of this program.
    pub(super) fn lock_entry(&self) -> Option<String> {
        let source = toml::Value::from(self.locked.as_deref()?);
        Some(format!(
            "[[package]]\nname = \"mesos-iac\"\nversion = \"{VERSION}\"\nsource = {source}"
        ))
    }

    /// Returns whether only this machine can reach the source.
    pub(super) fn is_local(&self) -> bool {
        self.keys
            .iter()
            .any(|(key, value)| *key == "path" || value.starts_with("file:"))
    }
}

/// Returns the source that `cargo install` recorded next to the directory of this program.
fn installed_source() -> Option<String> {
    let record = read_toml(&std::env::current_exe().ok()?.parent()?.with_file_name(".crates.toml"))?;
    let packages = record.get("v1")?.as_table()?;
    // The agent may be installed from another source.
    let is_this_program = |programs: &Vec<toml::Value>| programs.contains(&"mesos-iac".into());
    let (package, _) = packages
        .iter()
        .find(|(_, programs)| programs.as_array().is_some_and(is_this_program))?;
    Some(
        package
            .strip_prefix(&format!("{PACKAGE} {VERSION} ("))?
            .strip_suffix(')')?
            .to_owned(),
    )
}

/// Removes a password or token from an HTTP URL, because the files of the project will be committed.
fn without_credentials(url: &str) -> String {
    let (scheme, rest) = url.split_once("://").unwrap_or_default();
    match rest.split('/').next().and_then(|authority| authority.rfind('@')) {
        Some(end) if scheme.contains("http") => format!("{scheme}://{}", &rest[end + 1..]),
        _ => url.to_owned(),
    }
}

pub(super) fn read_toml(path: &Path) -> Option<toml::Table> {
    std::fs::read_to_string(path).ok()?.parse().ok()
}
