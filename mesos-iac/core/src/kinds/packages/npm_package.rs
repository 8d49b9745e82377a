use super::package::version_methods;
use crate::kinds::prelude::*;
use serde_json::Value;

/// The installation prefix of global packages. Its `bin` directory is in the `PATH` on all systems.
const DEFAULT_PREFIX: &str = "/usr/local";

/// Ensures that a Node.js package is installed with npm.
///
/// By default, the package is installed globally, with its programs in `/usr/local/bin`. The check reads the
/// `package.json` of the installed package, so it needs neither npm nor a network. With `.latest()`, however, the check
/// asks the registry for the version tagged `latest`.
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
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource, Builder)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.npm-package", key = key)]
#[expect(clippy::struct_excessive_bools, reason = "each is an option of the builder")]
#[builder(npm_package, fields(tool: ToolOptions), finish)]
pub struct NpmPackage {
    #[param(computed = key)]
    key: String,
    #[param(argument)]
    name: String,
    #[param(skip, default = true)]
    present: bool,
    #[param(skip)]
    version: Option<String>,
    #[param(skip)]
    #[serde(default)]
    latest: bool,
    #[param(skip, default = DEFAULT_PREFIX.to_owned())]
    prefix: String,
    #[param(skip, default = true)]
    is_global: bool,
    /// Installs from a tar file on the host, or from a URL, instead of the registry.
    #[param(method = source(location))]
    source: Option<String>,
    /// Sets the URL of the registry. By default, npm uses its configured registry.
    #[param(method = registry(url))]
    registry: Option<String>,
    /// Does not run the installation scripts of packages.
    ignore_scripts: bool,
    #[param(skip)]
    tool: ToolEnvironment,
}

#[reference]
impl NpmPackageBuilder {
    /// Installs the package into the project at `path`, and records the dependency in the project's `package.json`.
    pub fn directory<D>(mut self, path: impl Text<D>) -> Self {
        let path = path.as_text();
        self = self.prefix(path);
        self.resource.is_global = false;
        self
    }

    /// Installs the package globally, with `path` as the prefix. The default prefix is `/usr/local`.
    pub fn prefix<D>(mut self, path: impl Text<D>) -> Self {
        let path = path.as_text();
        let path = self.tool.deferred_error.catch(AbsPath::new(path));
        self.resource.prefix = path.map_or(self.resource.prefix, |path| path.to_string());
        self.resource.is_global = true;
        self
    }

    fn finish(mut self, host: &HostView<'_>) -> Result<NpmPackage> {
        self.resource.tool = self.tool.build(host)?;
        self.resource.validate()?;
        Ok(self.resource)
    }
}

version_methods!(NpmPackageBuilder);
tool_methods!(NpmPackageBuilder);

impl NpmPackage {
    fn key(&self) -> String {
        let Self { name, prefix, .. } = self;
        match self.is_global {
            true if prefix == DEFAULT_PREFIX => name.clone(),
            true => format!("{name} in {prefix}/lib"),
            false => format!("{name} in {prefix}"),
        }
    }

    /// Returns the installed version. A damaged package counts as missing, so that it is installed again.
    fn installed_version(&self, system: &dyn ReadSystem) -> Result<Option<String>> {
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

    /// Returns an npm command with the options that select the prefix and the registry.
    fn npm_command(&self, system: &dyn ReadSystem, action: &str, arguments: &[&str]) -> Result<ToolCall> {
        let mut words = vec!["npm", action, "--no-update-notifier", "--prefix", &self.prefix];
        words.extend(self.is_global.then_some("--global"));
        words.extend(self.registry.iter().flat_map(|url| ["--registry", url]));
        words.extend(arguments);
        self.tool.prepare_call(system, &format!("npm {action}"), &words)
    }

    /// Returns the version that the package must have, or `None` if any version is accepted.
    fn wanted_version(&self, system: &dyn ReadSystem) -> Result<Option<String>> {
        if !self.latest {
            return Ok(self.version.clone());
        }
        let arguments = ["--no-json", "--logs-max=0", &format!("{}@latest", self.name), "version"];
        let version = self.npm_command(system, "view", &arguments)?.query(system)?;
        match is_exact_version(&version) {
            true => Ok(Some(version)),
            false => Err(Error::message(format!(
                "invalid latest version {version:?} of {}: expected a version; check the tag `latest` in the registry",
                self.name
            ))),
        }
    }
}

/// Returns whether `version` is an exact version, rather than a range or a tag.
fn is_exact_version(version: &str) -> bool {
    let release = version.split(['-', '+']).take(1);
    let numbers: Vec<&str> = release.flat_map(|part| part.split('.')).collect();
    numbers.len() == 3 && numbers.iter().all(|number| number.parse::<u64>().is_ok()) && is_word(version, ".+-")
}

impl Compilation for NpmPackage {
    fn installed_paths(&self) -> Vec<AbsPath> {
        let (prefix, name) = (&self.prefix, &self.name);
        let paths = match self.is_global {
            true => vec![
                format!("{prefix}/bin/{name}"),
                format!("{prefix}/lib/node_modules/{name}"),
            ],
            false => vec![prefix.clone()],
        };
        paths.iter().filter_map(|path| AbsPath::new(path).ok()).collect()
    }
}

impl Converge for NpmPackage {
    merge_method!({
        key: equal, name: equal, present: equal, prefix: equal, is_global: equal, source: equal, registry: equal,
        ignore_scripts: equal, tool: equal, version: either, latest: any,
    });

    fn validate(&self) -> Result<()> {
        let is_name = match self.name.strip_prefix('@').and_then(|name| name.split_once('/')) {
            Some((scope, name)) => is_word(scope, "._-") && is_word(name, "._-"),
            None => is_word(&self.name, "._-"),
        };
        require_valid(
            is_name,
            "npm package",
            &self.name,
            "`NAME` or `@SCOPE/NAME`, without a version",
        )?;
        if let Some(version) = &self.version {
            require_valid(
                is_exact_version(version),
                "version",
                version,
                "an exact version such as `1.2.0`",
            )?;
            require_valid(self.present, "version", version, "no version with `.absent()`")?;
        }
        if self.latest && (self.version.is_some() || self.source.is_some() || !self.present) {
            return Err(Error::message(format!(
                "invalid npm package {}: `.latest()` contradicts `.version(…)`, `.source(…)` and `.absent()`",
                self.key
            )));
        }
        for location in self.source.iter().chain(&self.registry) {
            check_url_or_path("package source", location, "`.variable(…)`")?;
            let is_absolute = location.starts_with('/') || location.contains(':');
            require_valid(is_absolute, "package source", location, "a URL or an absolute path")?;
        }
        Ok(())
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        if !system.runs_commands() {
            return Err(unknowable_error(format!("the npm package {}", self.key)));
        }
        let mut diff = Diff::new();
        match (self.installed_version(system)?, self.present) {
            (None, true) if self.latest => diff.push("version", Shown::Absent, "latest"),
            (None, true) => diff.push("version", Shown::Absent, self.version.as_deref().unwrap_or("any")),
            (Some(version), true) => diff.compare("version", Some(version), self.wanted_version(system)?),
            (Some(version), false) => diff.push("version", version, Shown::Absent),
            (None, false) => {}
        }
        Ok(diff.into())
    }

    fn repeats_unfinished(&self) -> bool {
        true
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
            None if self.latest => ("install", format!("{}@latest", self.name)),
            None => ("install", self.name.clone()),
        };
        let mut words = vec!["--no-audit", "--no-fund"];
        words.extend((!self.is_global).then_some("--save-exact"));
        words.extend(self.ignore_scripts.then_some("--ignore-scripts"));
        words.push(&wanted);
        self.npm_command(system, action, &words)?.run(system)?;
        let expected = match self.check(system)? {
            Check::NoChange => return Ok(()),
            Check::Change(_) if self.latest => "the latest version",
            Check::Change(_) if self.present => self.version.as_deref().unwrap_or("any version"),
            Check::Change(_) => "its removal; another package may depend on it",
        };
        let installed = Shown::from(self.installed_version(system)?);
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
        (absent.latest, absent.tool) = (false, self.tool.without_secrets());
        self.present.then(|| Box::new(absent) as _)
    }

    fn compilation(&self) -> Option<&dyn Compilation> {
        Some(self)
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
