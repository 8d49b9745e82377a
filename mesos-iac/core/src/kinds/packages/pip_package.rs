use super::package::version_methods;
use crate::kinds::prelude::*;
use sha2::{Digest as _, Sha256};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Maximum number of files to read when following the includes of a requirements file, counting that file itself.
const MAX_REQUIREMENTS_FILES: usize = 100;

/// The installed versions, by normalized package name.
type Versions = BTreeMap<String, String>;

/// Prints `installed NAME` or `missing NAME` for the requirements in its arguments, and for all that those require.
const DEPENDENCIES_SCRIPT: &str = "
import sys
from importlib.metadata import PackageNotFoundError, distribution
from pip._vendor.packaging.requirements import Requirement
queue, seen = [Requirement(text) for text in sys.argv[1:]], set()
for wanted in queue:
    key = wanted.name.lower(), frozenset(wanted.extras)
    if key not in seen:
        seen.add(key)
        try:
            needs = [Requirement(text) for text in distribution(wanted.name).requires or []]
        except PackageNotFoundError:
            print('missing', wanted.name)
            continue
        print('installed', wanted.name)
        for need in needs:
            if not need.marker or any(need.marker.evaluate({'extra': extra}) for extra in wanted.extras or ['']):
                queue.append(need)
";

/// Ensures that a Python package is installed with pip.
///
/// The check reads the metadata of the installed packages, so it needs neither pip nor a network. The exception is
/// `.latest()`, which queries the package index and needs pip 21.2 or newer. `.latest()` ignores pre-releases and never
/// downgrades.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(package("python3-venv"));
/// cx.add(pip_package("gunicorn").version("21.2.0").virtualenv("/opt/shop"));
/// cx.add(pip_package("shop").requirements("/srv/shop/requirements.txt").virtualenv("/opt/shop"));
/// # Ok(())
/// # }
/// ```
///
/// `--prune` uninstalls the package, but keeps its dependencies and the virtual environment. Packages from a
/// requirements file are also kept.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource, Builder)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.pip-package", key = key)]
#[builder(pip_package, fields(tool: ToolOptions), finish)]
pub struct PipPackage {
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
    /// Installs the package with an extra (a set of optional dependencies), such as `redis` in `celery[redis]`.
    #[param(each = extra(name))]
    extras: Vec<String>,
    /// Installs the packages listed in a requirements file on the host. The name passed to `pip_package` then serves
    /// only to identify the resource.
    ///
    /// pip runs again if the requirements file or an included file changes. It also runs again if a listed package is
    /// missing or differs from the version pinned with `==`. This option requires a virtual environment.
    requirements: Option<AbsPath>,
    /// Installs into a virtual environment, which is created if it is missing. By default, the package is installed for
    /// the system's Python.
    #[doc(alias = "venv")]
    virtualenv: Option<AbsPath>,
    /// Sets the interpreter that creates the virtual environment. Without a virtual environment, the package is
    /// installed for this interpreter. Defaults to `python3`.
    #[param(method = python(program), default = "python3")]
    python: String,
    /// Sets the URL of the package index. If the URL contains a password, pass the whole URL as a secret in the
    /// variable `PIP_INDEX_URL` instead.
    #[param(method = index_url(url))]
    index_url: Option<String>,
    /// Also searches a directory on the host, or a web page, for package files.
    #[param(method = find_links(location))]
    find_links: Option<String>,
    /// Ignores the package index, and searches only the location given to `.find_links(…)`.
    no_index: bool,
    #[param(skip)]
    tool: ToolEnvironment,
}

impl PipPackageBuilder {
    fn finish(mut self, host: &HostView<'_>) -> Result<PipPackage> {
        self.resource.tool = self.tool.build(host)?;
        self.resource.validate()?;
        Ok(self.resource)
    }
}

version_methods!(PipPackageBuilder);
tool_methods!(PipPackageBuilder);

/// Normalizes a package name as pip does before it compares names.
fn normalize_name(name: &str) -> String {
    let parts: Vec<&str> = name.split(['-', '_', '.']).filter(|part| !part.is_empty()).collect();
    parts.join("-").to_ascii_lowercase()
}

/// Returns whether an installed version satisfies `==wanted`: `1.0.0+cpu` satisfies `1.0`.
fn matches_version(installed: &str, wanted: &str) -> bool {
    let public = installed.split('+').next().unwrap_or(installed);
    [installed, public]
        .map(normalize_version)
        .contains(&normalize_version(wanted))
}

/// Returns the same text for all spellings of a version that PEP 440 treats as equal.
fn normalize_version(version: &str) -> String {
    let version = version.to_ascii_lowercase();
    let (public, local) = version
        .trim_start_matches('v')
        .split_once('+')
        .unwrap_or((version.trim_start_matches('v'), ""));
    let (epoch, release) = release_numbers(public);
    let mut rest = public.trim_start_matches(|c: char| c.is_ascii_digit() || ".!".contains(c));
    let mut parts = Vec::new();
    while !rest.is_empty() {
        let part = rest.trim_start_matches(['-', '_', '.']);
        let (word, after) = part.split_at(part.find(|c: char| !c.is_alphabetic()).unwrap_or(part.len()));
        let after = after.trim_start_matches(['-', '_', '.']);
        let (number, after) = after.split_at(after.find(|c: char| !c.is_ascii_digit()).unwrap_or(after.len()));
        let word = match word {
            "alpha" => "a",
            "beta" => "b",
            "c" | "pre" | "preview" => "rc",
            "" | "r" | "rev" => "post",
            word => word,
        };
        parts.push(format!("{word}{}", number.trim_start_matches('0')));
        rest = if after.len() < rest.len() { after } else { "" };
    }
    format!(
        "{epoch}!{release:?}{}+{}",
        parts.join("."),
        local.replace(['-', '_'], ".")
    )
}

/// Returns the epoch and the release numbers of a version, without trailing zeros: `1!2.0rc1` gives `(1, [2])`.
fn release_numbers(version: &str) -> (u64, Vec<u64>) {
    let (epoch, rest) = version.split_once('!').unwrap_or(("0", version));
    let release = rest.split(|c: char| !c.is_ascii_digit() && c != '.').next();
    let numbers = release.unwrap_or_default().split('.');
    let mut numbers: Vec<u64> = numbers.map_while(|number| number.parse().ok()).collect();
    while numbers.last() == Some(&0) {
        numbers.pop();
    }
    (epoch.parse().unwrap_or_default(), numbers)
}

/// Returns whether `installed` is a newer version than `release`. If their release numbers are equal, the installed
/// version is newer only if it is a later post-release.
fn is_newer(installed: &str, release: &str) -> bool {
    let order = |version: &str| {
        let post = version.split_once(".post").map(|(_, rest)| release_numbers(rest).1);
        (release_numbers(version), post)
    };
    order(installed) > order(release)
}

/// Extracts the package name and version from the name of a metadata entry, such as `Flask-3.0.0.dist-info`.
fn parse_metadata_name(entry: &str) -> Option<(String, String)> {
    let stem = entry
        .strip_suffix(".dist-info")
        .or_else(|| entry.strip_suffix(".egg-info"))?;
    let mut parts = stem.split('-');
    let name = parts.next().filter(|name| is_word(name, "._"))?;
    Some((normalize_name(name), parts.next().unwrap_or("unknown").to_owned()))
}

/// Parses a line of a requirements file into the package name and the version after `==`, if any. Returns `None` for
/// options, paths, URLs and lines with a condition.
fn parse_requirement(line: &str) -> Option<(String, Option<&str>)> {
    let line = line.split(" --").next()?.trim();
    let end = line.find(|c: char| !c.is_ascii_alphanumeric() && !"._-".contains(c));
    let (name, rest) = line.split_at(end.unwrap_or(line.len()));
    let rest = rest.split_once(']').map_or(rest, |(_, rest)| rest).trim();
    let is_file = [".whl", ".gz", ".zip"].iter().any(|suffix| name.ends_with(suffix));
    let has_specifier = rest.is_empty() || rest.starts_with(['=', '<', '>', '~', '!', '@']);
    let version = rest
        .strip_prefix("==")
        .map(str::trim)
        .filter(|version| is_word(version, ".+!-"));
    (is_word(name, "._-") && has_specifier && !is_file && !rest.contains(';')).then(|| (normalize_name(name), version))
}

/// Parses a `-r` or `-c` line of a requirements file. Returns the included path, and whether it names a constraints
/// file (`-c`).
fn parse_include(line: &str) -> Option<(&str, bool)> {
    let options = [
        ("--requirement", false),
        ("--constraint", true),
        ("-r", false),
        ("-c", true),
    ];
    let mut found = options.iter().filter_map(|(option, is_constraint)| {
        Some((
            line.strip_prefix(option)?.trim_start_matches(['=', ' ', '\t']),
            *is_constraint,
        ))
    });
    found.next().filter(|(file, _)| !file.contains("://"))
}

/// The combined digest and package list of a requirements file and its included files.
struct Requirements {
    digest: String,
    packages: Vec<(String, Option<String>)>,
}

impl Requirements {
    /// Reads a requirements file and the files that it includes. Returns `None` if any file is missing.
    fn read(system: &dyn ReadSystem, path: &AbsPath) -> Result<Option<Self>> {
        let (mut digest, mut packages, mut files) = (Sha256::new(), Vec::new(), vec![(path.clone(), false)]);
        for _ in 0..MAX_REQUIREMENTS_FILES {
            let Some((file, has_constraints)) = files.pop() else {
                let digest = hex(&digest.finalize());
                return Ok(Some(Self { digest, packages }));
            };
            let Some(text) = read_text(system, &file)? else {
                return Ok(None);
            };
            digest.update(&text);
            for line in text.replace("\\\n", " ").lines() {
                let line = line.split('#').next().unwrap_or_default().trim();
                if let Some((name, is_constraint)) = parse_include(line) {
                    let start = if name.starts_with('/') { None } else { file.parent() };
                    let path = name
                        .split('/')
                        .try_fold(start.unwrap_or_else(AbsPath::root), |path, part| match part {
                            "" | "." => Ok(path),
                            ".." => Ok(path.parent().unwrap_or(path)),
                            _ => path.join(part),
                        });
                    files.push((path?, is_constraint));
                } else if !has_constraints && let Some((name, version)) = parse_requirement(line) {
                    packages.push((name, version.map(str::to_owned)));
                }
            }
        }
        Err(Error::message(format!(
            "invalid requirements file {path}: it includes itself or more than {MAX_REQUIREMENTS_FILES} files"
        )))
    }
}

impl PipPackage {
    fn key(&self) -> String {
        let name = normalize_name(&self.name);
        match (&self.virtualenv, self.python.as_str()) {
            (Some(path), _) => format!("{name} in {path}"),
            (None, "python3") => name,
            (None, python) => format!("{name} in {python}"),
        }
    }

    fn python_command(&self, system: &dyn ReadSystem, name: &str, arguments: &[&str]) -> Result<ToolCall> {
        let own = self.virtualenv.as_ref().map(|path| format!("{path}/bin/python"));
        let program = own.as_deref().unwrap_or(&self.python);
        self.tool.prepare_call(system, name, &[&[program], arguments].concat())
    }

    /// Returns whether the virtual environment contains pip, or `true` if no virtual environment is declared. Testing
    /// for the directory is not enough: if the system's `venv` package is missing, `python -m venv` creates the
    /// directory but fails before it installs pip.
    fn is_environment_ready(&self, system: &dyn ReadSystem) -> Result<bool> {
        let Some(path) = &self.virtualenv else { return Ok(true) };
        Ok(system.entry(&path.join("bin/pip")?)?.is_some())
    }

    /// Returns the `site-packages` directories of the virtual environment. Returns `None` if the package directories
    /// can be found only by running Python.
    fn site_packages_directories(&self, system: &dyn ReadSystem) -> Result<Option<Vec<AbsPath>>> {
        if let Some(path) = &self.virtualenv {
            let config = read_text(system, &path.join("pyvenv.cfg")?)?.unwrap_or_default();
            let library = path.join("lib")?;
            let versions = system.list(&library)?.unwrap_or_default();
            if let ([version], false) = (&versions[..], config.contains("include-system-site-packages = true")) {
                let python = real_path(system, &format!("{path}/bin/python"));
                let actual = python.rsplit('/').next().unwrap_or_default();
                if self.present && actual.starts_with("python3.") && !actual.starts_with(version.trim_end_matches('t'))
                {
                    return Err(Error::message(format!(
                        "cannot use the environment {path}: it was created for {version}, but \
                         its interpreter is now {actual}; remove the \
                         directory, so that the next run creates it again"
                    )));
                }
                let own = |library| path.join(&format!("{library}/{version}/site-packages"));
                return Ok(Some(vec![own("lib")?, own("lib64")?]));
            }
        }
        Ok(None)
    }

    /// Returns the installed versions by package. Resources that use the same Python environment share one cached
    /// result.
    fn installed_versions(&self, system: &dyn ReadSystem) -> Result<Arc<Versions>> {
        let from_files = system.read_once(&format!("pip {:?}", self.virtualenv), || {
            if !self.is_environment_ready(system)? {
                return Ok(Some(Arc::<Versions>::default()));
            }
            let directories = self.site_packages_directories(system)?;
            let read = |directories| self.read_versions(system, directories).map(Arc::new);
            directories.map(read).transpose()
        })?;
        // With a requirements file, run Python even if `from_files` already has the versions. Another resource may
        // change the requirements file earlier in the run. Running a command makes the planner treat this check's
        // result as unknown whenever a dependency changes.
        if let Some(installed) = &*from_files
            && (self.requirements.is_none() || !self.is_environment_ready(system)?)
        {
            return Ok(Arc::clone(installed));
        }
        let script = "import sys; print('\\n'.join(sys.path))";
        let paths = self.python_command(system, "python", &["-B", "-c", script])?;
        let paths = paths.query_cached(system)?;
        system.read_once(&format!("pip {:?} {paths}", self.virtualenv), || {
            self.read_versions(
                system,
                paths.lines().filter_map(|path| AbsPath::new(path).ok()).collect(),
            )
        })
    }

    /// Reads the versions of the packages in these directories. If several directories contain a package, the first one
    /// wins, as in Python.
    fn read_versions(&self, system: &dyn ReadSystem, directories: Vec<AbsPath>) -> Result<Versions> {
        let mut installed = Versions::new();
        for directory in directories {
            // Skip two kinds of entries in Python's search path: regular files, such as the zip file of the standard
            // library, and a virtual environment's `lib64` if it is only a link to `lib`.
            let is_link = |path: &AbsPath| -> Result<bool> {
                Ok(system
                    .entry(path)?
                    .is_some_and(|entry| matches!(entry.kind, PathKind::Symlink(_))))
            };
            let lib64 = directory.ancestors().find(|path| path.file_name() == "lib64");
            let is_copy = self.virtualenv.is_some() && lib64.as_ref().map(is_link).transpose()? == Some(true);
            if is_copy
                || system
                    .entry(&directory)?
                    .is_some_and(|entry| entry.kind == PathKind::File)
            {
                continue;
            }
            let entries = system.list(&directory)?.unwrap_or_default();
            for (name, version) in entries.iter().filter_map(|entry| parse_metadata_name(entry)) {
                installed.entry(name).or_insert(version);
            }
        }
        Ok(installed)
    }

    /// Returns the file that records the digest of the installed requirements.
    fn digest_path(&self) -> Result<AbsPath> {
        let directory = self.virtualenv.clone().unwrap_or_else(AbsPath::root);
        Ok(directory.join(&format!(".mesos-iac-requirements-{}", normalize_name(&self.name)))?)
    }

    fn compare_requirements(&self, system: &dyn ReadSystem, path: &AbsPath) -> Result<Diff> {
        let mut diff = Diff::new();
        let installed = self.installed_versions(system)?;
        let recorded = read_text(system, &self.digest_path()?)?.filter(|_| !installed.is_empty());
        let Some(requirements) = Requirements::read(system, path)? else {
            diff.push("requirements", recorded, path.as_str());
            return Ok(diff);
        };
        diff.compare("requirements", recorded, Some(requirements.digest));
        for (name, wanted) in requirements.packages {
            compare_version(&mut diff, &name, installed.get(&name), wanted.as_deref());
        }
        Ok(diff)
    }

    /// Returns the options that tell pip where to look for packages.
    fn index_options(&self) -> Vec<&str> {
        let mut words = vec!["--disable-pip-version-check"];
        words.extend(self.index_url.iter().flat_map(|url| ["--index-url", url]));
        words.extend(self.find_links.iter().flat_map(|location| ["--find-links", location]));
        words.extend(self.no_index.then_some("--no-index"));
        words
    }

    /// Asks the package index for the latest release of this package. `pip list --outdated` could check all packages in
    /// one call, but it reports every package as up to date if the index is unreachable.
    fn query_latest_version(&self, system: &dyn ReadSystem) -> Result<String> {
        let mut words = vec!["-B", "-m", "pip", "index", "versions", "--no-cache-dir", &self.name];
        words.extend(self.index_options());
        let listed = self
            .python_command(system, "pip index versions", &words)?
            .query(system)?;
        let mut lines = listed.lines();
        let versions = lines.find_map(|line| line.strip_prefix("Available versions: "));
        let latest = versions.and_then(|versions| versions.split(", ").next());
        latest.map(str::to_owned).ok_or_else(|| {
            Error::message(format!(
                "cannot find the latest version of {}: `pip index versions` lists none; use `.version(…)` instead",
                self.key
            ))
        })
    }

    fn install(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        if let Some(path) = &self.virtualenv
            && !self.is_environment_ready(system)?
        {
            self.tool.create_directory(system, path)?;
            let words = [&self.python, "-m", "venv", path.as_str()];
            self.tool.prepare_call(system, "python -m venv", &words)?.run(system)?;
        }
        // pip takes a package for installed as soon as its metadata exists, but writes `INSTALLER` only at the end.
        // Reinstalling the dependencies instead would upgrade them, against the versions of other resources.
        if diff.has(Diff::UNFINISHED) {
            if let Some(path) = &self.virtualenv {
                let script =
                    r#"for d in "$0"/lib/*/site-packages/*.dist-info; do [ -e "$d/INSTALLER" ] || rm -rf "$d"; done"#;
                self.tool
                    .prepare_call(system, "sh", &["sh", "-c", script, path.as_str()])?
                    .run(system)?;
            }
            if self.virtualenv.is_some() || diff.changes.len() == 1 {
                self.run_pip(system, diff, &["--force-reinstall", "--no-deps"])?;
            }
        }
        self.run_pip(system, diff, &[])
    }

    fn run_pip(&self, system: &dyn System, diff: &Diff, options: &[&str]) -> Result<()> {
        let mut words = vec!["-m", "pip", "install", "--quiet"];
        words.extend(self.index_options());
        words.extend(options);
        let Some(path) = &self.requirements else {
            let extras = if self.extras.is_empty() {
                String::new()
            } else {
                format!("[{}]", self.extras.join(","))
            };
            // When upgrading with `.latest()`, install exactly the version that the check found.
            let version = match diff.change("version").map(|change| (&change.from, &change.to)) {
                Some((Shown::Value(_), Shown::Value(latest))) if self.latest => Some(latest),
                _ => self.version.as_ref(),
            };
            let version = version.map(|version| format!("=={version}"));
            let requirement = format!("{}{extras}{}", self.name, version.unwrap_or_default());
            words.push(&requirement);
            return self.python_command(system, "pip install", &words)?.run(system);
        };
        let requirements = Requirements::read(system, path)?;
        words.extend(["--requirement", path.as_str()]);
        let mut call = self.python_command(system, "pip install", &words)?;
        // Run pip in the directory of the requirements file. The file may list local packages by relative path, and pip
        // resolves those paths from its working directory.
        call.invocation.directory = path.parent();
        call.run(system)?;
        let digest = requirements.map(|requirements| requirements.digest).unwrap_or_default();
        Ok(system.write_file(&self.digest_path()?, &FileWrite::new(digest.as_bytes()))?)
    }
}

fn compare_version(diff: &mut Diff, property: &str, installed: Option<&String>, wanted: Option<&str>) {
    if !installed.is_some_and(|installed| wanted.is_none_or(|wanted| matches_version(installed, wanted))) {
        diff.push(property, installed.cloned(), wanted.unwrap_or("any"));
    }
}

impl Converge for PipPackage {
    merge_method!({
        key: equal, name: equal, present: equal, requirements: equal, virtualenv: equal, python: equal,
        index_url: equal, find_links: equal, no_index: equal, tool: equal, version: either, latest: any,
        extras: union,
    });

    fn validate(&self) -> Result<()> {
        let expected =
            "letters, digits, `.`, `_` and `-`; use `.version(…)`, `.extra(…)` or `.requirements(…)` for more";
        for name in std::iter::once(&self.name).chain(&self.extras) {
            require_valid(is_word(name, "._-"), "Python package", name, expected)?;
        }
        if let Some(version) = &self.version {
            let is_exact = is_word(version, ".+!-") && version.starts_with(|c: char| c.is_ascii_digit());
            let expected = "an exact version such as `1.2.0`; put ranges in a requirements file";
            require_valid(is_exact, "version", version, expected)?;
        }
        for url in self.index_url.iter().chain(&self.find_links) {
            check_url_or_path("package index", url, "`.variable(\"PIP_INDEX_URL\", …)`")?;
        }
        let is_program = is_word(self.python.trim_start_matches('/'), "/._-+@");
        require_valid(is_program, "interpreter", &self.python, "a name or an absolute path")?;
        let is_single = self.version.is_some() || !self.extras.is_empty() || !self.present;
        let problem = match (&self.requirements, &self.virtualenv) {
            (requirements, _) if self.latest && (requirements.is_some() || self.version.is_some() || !self.present) => {
                "`.latest()` contradicts `.version(…)`, `.requirements(…)` and `.absent()`"
            }
            (Some(_), _) if is_single => "`.requirements(…)` contradicts `.version(…)`, `.extra(…)` and `.absent()`",
            (Some(_), None) => "`.requirements(…)` requires `.virtualenv(…)`",
            _ if !self.present && self.version.is_some() => "`.absent()` contradicts `.version(…)`",
            _ => return Ok(()),
        };
        Err(Error::message(format!(
            "invalid Python package {}: {problem}",
            self.key
        )))
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        if !system.runs_commands() {
            return Err(unknowable_error(format!("the Python package {}", self.key)));
        }
        if let Some(path) = &self.requirements {
            return Ok(self.compare_requirements(system, path)?.into());
        }
        let mut diff = Diff::new();
        let installed = self
            .installed_versions(system)?
            .get(&normalize_name(&self.name))
            .cloned();
        if self.latest {
            let latest = installed
                .as_ref()
                .map(|_| self.query_latest_version(system))
                .transpose()?;
            match installed.zip(latest) {
                None => diff.push("version", Shown::Absent, "latest"),
                Some((installed, latest)) if is_newer(&installed, &latest) => {}
                Some((installed, latest)) => compare_version(&mut diff, "version", Some(&installed), Some(&latest)),
            }
        } else if self.present {
            compare_version(&mut diff, "version", installed.as_ref(), self.version.as_deref());
        } else if installed.is_some() {
            diff.push("version", installed, Shown::Absent);
        }
        if self.present && diff.is_empty() && !self.extras.is_empty() {
            // Python before 3.8 cannot run the script.
            let listed = self.list_dependencies(system).unwrap_or_default();
            let missing: Vec<&str> = listed
                .lines()
                .filter_map(|line| line.strip_prefix("missing "))
                .collect();
            if !missing.is_empty() {
                diff.push(
                    "extras",
                    format!("without {}", missing.join(", ")),
                    self.extras.join(", "),
                );
            }
        }
        Ok(diff.into())
    }

    fn repeats_unfinished(&self) -> bool {
        true
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        if self.present {
            return self.install(system, diff);
        }
        let words = [
            "-m",
            "pip",
            "uninstall",
            "--yes",
            "--disable-pip-version-check",
            &self.name,
        ];
        self.python_command(system, "pip uninstall", &words)?.run(system)?;
        // Check again, because `pip uninstall` reports success even when it skips a package that belongs to the
        // operating system.
        match self.check(system)? {
            Check::NoChange => Ok(()),
            Check::Change(_) => Err(Error::message(format!(
                "pip did not remove {}: if it belongs to the operating system, use `package(…).absent()`",
                self.key
            ))),
        }
    }

    fn makes(&self, _: &Diff) -> Option<&AbsPath> {
        self.virtualenv.as_ref()
    }

    fn requires(&self, _: &Diff) -> Option<&AbsPath> {
        self.requirements.as_ref()
    }

    fn programs(&self) -> Vec<&str> {
        vec![&self.python]
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        let mut absent = self.clone();
        (absent.present, absent.version) = (false, None);
        (absent.latest, absent.tool) = (false, self.tool.without_secrets());
        (self.present && self.requirements.is_none()).then(|| Box::new(absent) as _)
    }

    fn pruning(&self) -> Option<&dyn Pruning> {
        Some(self)
    }

    fn compilation(&self) -> Option<&dyn Compilation> {
        Some(self)
    }

    fn effects(&self) -> Effects {
        let links = self
            .find_links
            .as_ref()
            .and_then(|location| AbsPath::new(location).ok());
        let programs = self
            .virtualenv
            .as_ref()
            .and_then(|path| path.join(&format!("bin/{}", self.name)).ok());
        let mut effects = self
            .tool
            .effects(&[
                "python3",
                "python3-pip",
                "python3-venv",
                &self.python,
                &format!("{}-venv", self.python),
            ])
            .write(Effect::Object("Python package".to_owned(), self.key.clone()))
            .read_if(self.virtualenv.clone().map(Effect::Path))
            .read_if(self.requirements.clone().map(Effect::Path))
            .read_if(links.clone().map(Effect::Path))
            .read_if(links.map(Effect::Tree))
            .removing(!self.present);
        effects
            .provides
            .extend(programs.filter(|_| self.present).map(Effect::Path));
        effects
    }
}

impl PipPackage {
    /// Returns the output of [`DEPENDENCIES_SCRIPT`] for the declared packages.
    fn list_dependencies(&self, system: &dyn ReadSystem) -> Result<Arc<String>> {
        let roots = match &self.requirements {
            Some(path) => Requirements::read(system, path)?
                .into_iter()
                .flat_map(|file| file.packages)
                .map(|(name, _)| name)
                .collect(),
            None => vec![format!("{}[{}]", self.name, self.extras.join(","))],
        };
        let arguments = ["-B", "-c", DEPENDENCIES_SCRIPT]
            .into_iter()
            .chain(roots.iter().map(String::as_str));
        self.python_command(system, "python", &arguments.collect::<Vec<_>>())?
            .query_cached(system)
    }
}

impl Compilation for PipPackage {
    fn installed_paths(&self) -> Vec<AbsPath> {
        Vec::from_iter(self.virtualenv.clone())
    }
}

impl Pruning for PipPackage {
    fn needs(&self, inverse: &dyn Resource, system: &dyn ReadSystem) -> bool {
        let is_neighbor = |other: &&Self| {
            other.virtualenv == self.virtualenv && (self.virtualenv.is_some() || other.python == self.python)
        };
        as_kind::<Self>(inverse)
            .filter(|_| self.present)
            .filter(is_neighbor)
            .is_some_and(|other| {
                let listed = self.list_dependencies(system).unwrap_or_default();
                let mut names = listed.lines().filter_map(|line| line.strip_prefix("installed "));
                names.any(|name| normalize_name(name) == normalize_name(&other.name))
            })
    }

    fn reason_to_keep(&self, own: &ResourceId, _: &ResourceId) -> Option<String> {
        Some(format!("{own} requires it"))
    }

    fn leftover(&self, _: &dyn ReadSystem) -> Option<AbsPath> {
        self.virtualenv.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_compared_like_pip() {
        for (installed, wanted) in [
            ("1.0.0", "1"),
            ("2.1+cpu", "2.1.0"),
            ("1.0rc1", "1.0-RC1"),
            ("2024.1", "2024.01"),
        ] {
            assert!(matches_version(installed, wanted), "{installed} {wanted}");
        }
        for (installed, wanted) in [
            ("1.10", "1.1"),
            ("1.0rc1", "1.0"),
            ("2.1", "2.1+cpu"),
            ("1.0.1", "1.1"),
            ("0.1", "1"),
        ] {
            assert!(!matches_version(installed, wanted), "{installed} {wanted}");
        }
    }

    #[test]
    fn only_later_releases_are_newer() {
        for (newer, older) in [
            ("1.10", "1.9"),
            ("2.0rc1", "1.9"),
            ("1!0.1", "2024.1"),
            ("1.0.post1", "1.0"),
        ] {
            assert!(is_newer(newer, older) && !is_newer(older, newer), "{newer} {older}");
        }
        assert!(!is_newer("2.0rc1", "2.0") && !is_newer("2.0.0", "2"));
    }

    #[test]
    fn parses_requirement_and_include_lines() {
        let parsed = parse_requirement("Zope.Interface[test] == 6.0  --hash=sha256:00");
        assert_eq!(parsed, Some(("zope-interface".to_owned(), Some("6.0"))));
        for line in ["a", "a>=1,<2", "a==1.*", "a @ https://example.org/a.zip"] {
            assert_eq!(parse_requirement(line), Some(("a".to_owned(), None)), "{line}");
        }
        for line in [
            "",
            "-e .",
            "./a",
            "a/b",
            "a-1-py3-none-any.whl",
            "git+https://a/b",
            "a==1; os_name=='nt'",
        ] {
            assert_eq!(parse_requirement(line), None, "{line}");
        }
        assert_eq!(parse_include("--constraint=../c.txt"), Some(("../c.txt", true)));
        assert_eq!(parse_include("-r base.txt"), Some(("base.txt", false)));
    }

    #[test]
    fn versions_are_compared_as_by_pip() {
        for (installed, wanted) in [
            ("1.0.post1", "1.0-1"),
            ("1.0.post2", "1.0.rev2"),
            ("2.0rc1", "2.0-C.1"),
            ("1.0a0", "1.0alpha"),
            ("1.0.dev0", "1-dev"),
            ("1.2", "0!1.02.0"),
            ("1.0+a.b", "1.0+a-b"),
        ] {
            assert!(matches_version(installed, wanted), "{installed} {wanted}");
        }
        for (installed, wanted) in [
            ("1.0.post1", "1.0.1"),
            ("1.0.post1", "1.0"),
            ("1!1.0", "1.0"),
            ("1.0", "1.0+a"),
        ] {
            assert!(!matches_version(installed, wanted), "{installed} {wanted}");
        }
    }
}
