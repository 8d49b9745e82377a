use super::builder::{DeferredError, account_name, time_limit};
use super::tool::{Tool, VariableSources, check_location, is_word, render_variables, require, unknowable};
use crate::model::{
    Check, Converge, Declare, Diff, Effect, Effects, Error, HostView, IntoContent, ReadSystem, Resource, Result, Shown,
    System,
};
use crate::words::{AbsPath, ResourceId};
use mesos_iac_macros::Resource;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::time::Duration;

/// The prefix of global packages. Its directory `bin` is in the search path of all systems.
const PREFIX: &str = "/usr/local";

/// A package of Node.js; see [`npm_package()`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.npm-package", key = key)]
pub struct NpmPackage {
    key: String,
    name: String,
    present: bool,
    version: Option<String>,
    prefix: String,
    is_global: bool,
    source: Option<String>,
    registry: Option<String>,
    ignore_scripts: bool,
    tool: Tool,
}

/// Builder for an [`NpmPackage`]; see [`npm_package()`].
#[derive(Debug, Clone)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
pub struct NpmPackageBuilder {
    package: NpmPackage,
    variables: VariableSources,
    deferred_error: DeferredError,
}

/// Ensures that a package of Node.js is installed with npm.
///
/// By default, the package is global, with its programs in `/usr/local/bin`. The check reads the `package.json` of the
/// installed package, so it needs neither npm nor a network.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(package("npm"));
/// cx.add(npm_package("pm2").version("5.3.1"));
/// cx.add(npm_package("@shop/theme").directory("/srv/shop").user("shop"));
/// # Ok(())
/// # }
/// ```
pub fn npm_package(name: impl Into<String>) -> NpmPackageBuilder {
    NpmPackageBuilder {
        package: NpmPackage {
            key: String::new(),
            name: name.into(),
            present: true,
            version: None,
            prefix: PREFIX.to_owned(),
            is_global: true,
            source: None,
            registry: None,
            ignore_scripts: false,
            tool: Tool::default(),
        },
        variables: VariableSources::new(),
        deferred_error: DeferredError::default(),
    }
}

impl NpmPackageBuilder {
    /// Sets the exact version, and upgrades or downgrades to it. By default, any installed version is accepted.
    pub fn version(mut self, version: impl Into<String>) -> Self {
        self.package.version = Some(version.into());
        self
    }

    /// Installs into the project in this directory, and records the package in its `package.json`.
    pub fn directory(mut self, path: &str) -> Self {
        self = self.prefix(path);
        self.package.is_global = false;
        self
    }

    /// Installs globally below this directory. Defaults to `/usr/local`.
    pub fn prefix(mut self, path: &str) -> Self {
        let path = self.deferred_error.catch(AbsPath::new(path));
        self.package.prefix = path.map_or(self.package.prefix, |path| path.to_string());
        self.package.is_global = true;
        self
    }

    /// Installs from a tar file on the host, or from a URL, instead of the registry.
    pub fn source(mut self, location: impl Into<String>) -> Self {
        self.package.source = Some(location.into());
        self
    }

    /// Sets the URL of the registry. Defaults to the configuration of npm.
    pub fn registry(mut self, url: impl Into<String>) -> Self {
        self.package.registry = Some(url.into());
        self
    }

    /// Does not run the installation scripts of packages.
    pub const fn ignore_scripts(mut self) -> Self {
        self.package.ignore_scripts = true;
        self
    }

    /// Sets the user who runs npm and owns a new directory. Defaults to root.
    pub fn user(mut self, user: &str) -> Self {
        self.package.tool.user = self.deferred_error.catch(account_name(user));
        self
    }

    /// Sets an environment variable of npm, such as `https_proxy` or a token that `.npmrc` names. The value may contain secrets.
    pub fn variable(mut self, name: impl Into<String>, value: impl IntoContent) -> Self {
        self.variables.insert(name.into(), value.into_content());
        self
    }

    /// Sets the time limit of npm. Defaults to ten minutes.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        let timeout = self.deferred_error.catch(time_limit("timeout", timeout));
        self.package.tool.timeout = timeout.unwrap_or(self.package.tool.timeout);
        self
    }

    /// Ensures that the package is not installed.
    pub const fn absent(mut self) -> Self {
        self.package.present = false;
        self
    }
}

impl Declare for NpmPackageBuilder {
    type Out = NpmPackage;

    fn identity(&self) -> Result<ResourceId> {
        let NpmPackage { name, prefix, .. } = &self.package;
        let key = match self.package.is_global {
            true if prefix == PREFIX => name.clone(),
            true => format!("{name} in {prefix}/lib"),
            false => format!("{name} in {prefix}"),
        };
        Ok(ResourceId::new("core.npm-package", key)?)
    }

    fn build(mut self, host: &HostView<'_>) -> Result<NpmPackage> {
        self.package.key = self.identity()?.key;
        self.deferred_error.check()?;
        self.package.tool.variables = render_variables(self.variables, host)?;
        self.package.validate()?;
        Ok(self.package)
    }
}

impl NpmPackage {
    /// Returns the installed version. A damaged package counts as missing, so that it is installed again.
    fn installed(&self, system: &dyn ReadSystem) -> Result<Option<String>> {
        let library = if self.is_global { "/lib" } else { "" };
        let path = AbsPath::new(format!(
            "{}{library}/node_modules/{}/package.json",
            self.prefix, self.name
        ))?;
        let manifest = system
            .read(&path)?
            .and_then(|bytes| serde_json::from_slice::<Value>(&bytes).ok());
        Ok(manifest.map(|manifest| manifest["version"].as_str().unwrap_or("unknown").to_owned()))
    }
}

impl Converge for NpmPackage {
    fn validate(&self) -> Result<()> {
        let is_name = match self.name.strip_prefix('@').and_then(|name| name.split_once('/')) {
            Some((scope, name)) => is_word(scope, "._-") && is_word(name, "._-"),
            None => is_word(&self.name, "._-"),
        };
        require(
            is_name,
            "npm package",
            &self.name,
            "`NAME` or `@SCOPE/NAME`, without a version",
        )?;
        if let Some(version) = &self.version {
            let numbers: Vec<&str> = version
                .split(['-', '+'])
                .take(1)
                .flat_map(|part| part.split('.'))
                .collect();
            let is_exact = numbers.len() == 3 && numbers.iter().all(|number| number.parse::<u64>().is_ok());
            require(
                is_exact && is_word(version, ".+-"),
                "version",
                version,
                "an exact version such as `1.2.0`",
            )?;
            require(self.present, "version", version, "no version with `.absent()`")?;
        }
        for location in self.source.iter().chain(&self.registry) {
            check_location("package source", location, "`.variable(…)`")?;
            let is_absolute = location.starts_with('/') || location.contains(':');
            require(is_absolute, "package source", location, "a URL or an absolute path")?;
        }
        Ok(())
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        if !system.runs_commands() {
            return Err(unknowable(format!("the npm package {}", self.key)));
        }
        let mut diff = Diff::new();
        match (self.installed(system)?, self.present) {
            (None, true) => diff.push("version", Shown::Absent, self.version.as_deref().unwrap_or("any")),
            (Some(version), true) => diff.compare("version", Some(version), self.version.clone()),
            (Some(version), false) => diff.push("version", version, Shown::Absent),
            (None, false) => {}
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, _: &Diff) -> Result<()> {
        let prefix = AbsPath::new(&self.prefix)?;
        self.tool.create_directory(system, &prefix)?;
        if self.is_global {
            self.tool.create_directory(system, &prefix.join("lib")?)?;
        }
        let (action, wanted) = match self.source.as_ref().or(self.version.as_ref()) {
            _ if !self.present => ("uninstall", self.name.clone()),
            Some(wanted) => ("install", format!("{}@{wanted}", self.name)),
            None => ("install", self.name.clone()),
        };
        let mut words = vec![
            "npm",
            action,
            "--no-audit",
            "--no-fund",
            "--no-update-notifier",
            "--prefix",
            &self.prefix,
        ];
        words.push(if self.is_global { "--global" } else { "--save-exact" });
        words.extend(self.registry.iter().flat_map(|url| ["--registry", url]));
        words.extend(self.ignore_scripts.then_some("--ignore-scripts"));
        words.push(&wanted);
        self.tool.call(system, &format!("npm {action}"), &words)?.run(system)?;
        let expected = match self.check(system)? {
            Check::NoChange => return Ok(()),
            Check::Change(_) if self.present => self.version.as_deref().unwrap_or("any version"),
            Check::Change(_) => "its removal; another package may depend on it",
        };
        let installed = Shown::from(self.installed(system)?);
        Err(Error::message(format!(
            "{} is {installed} after `npm {action}`: expected {expected}",
            self.key
        )))
    }

    fn programs(&self) -> Vec<&str> {
        vec!["npm"]
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        let mut absent = self.clone();
        (absent.present, absent.version, absent.source) = (false, None, None);
        // Pruning has no values for secrets.
        absent.tool.variables.retain(|_, value| value.plain_bytes().is_some());
        self.present.then(|| Box::new(absent) as _)
    }

    fn effects(&self) -> Effects {
        let path = |path: &str| AbsPath::new(path).ok().map(Effect::Path);
        self.tool
            .effects(&["npm", "nodejs"])
            .write(Effect::Object("npm package".to_owned(), self.key.clone()))
            .read_if(path(&self.prefix))
            .read_if(path(&format!("{}/.npmrc", self.prefix)))
            .read_if(self.source.as_deref().and_then(path))
            .removing(!self.present)
    }
}
