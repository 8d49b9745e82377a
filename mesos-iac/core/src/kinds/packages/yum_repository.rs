use super::openpgp_key::PublicKey;
use crate::kinds::File;
use crate::kinds::files::multi_file;
use crate::kinds::files::rendered::root_owned_file;
use crate::kinds::prelude::*;
use crate::model::{PackageSource, RPM_CONFIG_DIRECTORIES, RPM_CONFIG_FILES};
use std::fmt::Write as _;

/// A yum repository with its signing key; see [`yum_repository()`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.yum-repository", key = name)]
pub struct YumRepository {
    name: String,
    present: bool,
    definition: File,
    /// File for the signing key. This is `Some` in two cases: the declaration supplies the key's content, or the
    /// repository is declared absent and its key file must be removed.
    key: Option<File>,
}

/// Ensures that dnf, tdnf, yum or zypper uses a repository and trusts its signing key.
///
/// Declares the file `/etc/yum.repos.d/NAME.repo`. If you supply the key's content, also declares
/// `/etc/pki/rpm-gpg/RPM-GPG-KEY-NAME`. Both files are owned by root and readable by all users. `name` may contain
/// letters, digits, `-`, `_` and `.`.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// # const KEY: &str = "-----BEGIN PGP PUBLIC KEY BLOCK-----\n";
/// cx.add(
///     yum_repository("mesosphere")
///         .base_url("http://repos.example.com/el/7/x86_64/")
///         .signed_by(KEY), // include_str!("mesosphere.asc")
/// );
/// # Ok(())
/// # }
/// ```
///
/// `apply` imports the key and downloads the metadata. If that fails, the previous files and keys are restored.
/// Packages are installed after all repositories. On hosts of the SUSE family, the `.repo` file is in
/// `/etc/zypp/repos.d`.
#[derive(Debug, Clone, Builder)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
#[builder(yum_repository, standalone)]
pub struct YumRepositoryBuilder {
    #[param(argument)]
    name: String,
    /// Ensures that the package manager does not use the repository. Installed packages and imported keys are kept.
    #[param(absent)]
    present: bool,
    /// Sets the URL of the repository. The URL may contain yum's variables `$releasever` and `$basearch`. No URL is
    /// needed if [`option`](Self::option) sets `metalink` or `mirrorlist`.
    #[param(method = base_url(url), parse = |url| validate_single_line("repository base URL", url))]
    base_url: Option<String>,
    #[param(skip)]
    key: Option<SigningKey>,
    /// Accepts packages without a signature.
    #[param(method = unsigned)]
    is_unsigned: bool,
    #[param(skip)]
    options: Vec<(String, String)>,
    deferred_error: DeferredError,
}

#[derive(Debug, Clone)]
enum SigningKey {
    Content(ContentSource),
    Url(String),
}

#[reference]
impl YumRepositoryBuilder {
    /// Sets the signing key: an ASCII-armored OpenPGP public key.
    pub fn signed_by(mut self, key: impl IntoContent) -> Self {
        self.key = Some(SigningKey::Content(key.into_content()));
        self
    }

    /// Sets the URL of the signing key: `https://…`, or `file:///…` for a file that another resource provides.
    pub fn signed_by_url<D>(mut self, url: impl Text<D>) -> Self {
        let url = url.as_text();
        let url = self
            .deferred_error
            .catch(validate_single_line("repository key URL", url));
        self.key = url.map(SigningKey::Url);
        self
    }

    /// Adds another setting to the `.repo` file of the repository, such as `.option("priority", "10")`.
    pub fn option<D, E>(mut self, key: impl Text<D>, value: impl Text<E>) -> Self {
        let key = key.as_text();
        let value = value.as_text();
        let is_key = !key.is_empty() && key.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
        let checked = if is_key {
            validate_single_line(&format!("repository setting {key}"), value)
        } else {
            Err(Error::message(format!(
                "invalid repository setting {key:?}: expected letters, digits and `_`"
            )))
        };
        let value = self.deferred_error.catch(checked);
        self.options.extend(value.map(|value| (key.to_owned(), value)));
        self
    }

    fn validation_error(&self, reason: &str) -> Error {
        Error::message(format!("invalid yum repository {}: {reason}", self.name))
    }

    /// Returns the key file and the URL of the key. The file is `None` unless `signed_by` supplied the key's content.
    fn build_key(&mut self, host: &HostView<'_>) -> Result<(Option<File>, Option<String>)> {
        match (self.key.take(), self.is_unsigned) {
            (Some(_), true) => Err(self.validation_error("`.unsigned()` cannot be combined with a signing key")),
            (None, false) => Err(self.validation_error(
                "a signing key is required: add `.signed_by(…)`, or `.unsigned()` to accept unsigned packages",
            )),
            (None, true) => Ok((None, None)),
            (Some(SigningKey::Url(url)), false) => Ok((None, Some(url))),
            (Some(SigningKey::Content(source)), false) => {
                let public = PublicKey::read(source, host, |reason| {
                    self.validation_error(&format!("{reason}; use `.signed_by_url(…)` for the URL of a key"))
                })?;
                if !public.is_armored {
                    return Err(self.validation_error(
                        "the signing key is binary, but yum requires ASCII armor; export it with `gpg --export --armor`",
                    ));
                }
                let path = key_path(&self.name);
                let file = root_owned_file(&path).content(public.content).build(host)?;
                Ok((Some(file), Some(format!("file://{path}"))))
            }
        }
    }
}

fn key_path(name: &str) -> String {
    format!("/etc/pki/rpm-gpg/RPM-GPG-KEY-{name}")
}

impl Declare for YumRepositoryBuilder {
    type Out = YumRepository;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        Ok(ResourceId::new("core.yum-repository", &*self.name)?)
    }

    fn build(mut self, host: &HostView<'_>) -> Result<YumRepository> {
        validate_config_file_name("repository", &self.name, "-_.")?;
        std::mem::take(&mut self.deferred_error).check()?;
        let uses_zypper = host.family() == Some(Family::Suse);
        let directory = if uses_zypper {
            "/etc/zypp/repos.d"
        } else {
            "/etc/yum.repos.d"
        };
        let path = format!("{directory}/{}.repo", self.name);
        if !self.present {
            let absent = |path: &str| crate::kinds::file(path).absent().build(host);
            return Ok(YumRepository {
                definition: absent(&path)?,
                key: Some(absent(&key_path(&self.name))?),
                name: self.name,
                present: false,
            });
        }
        let (key, key_url) = self.build_key(host)?;
        let has_mirrors = self
            .options
            .iter()
            .any(|(key, _)| key == "metalink" || key == "mirrorlist");
        let address = match &self.base_url {
            Some(url) => format!("baseurl={url}\n"),
            None if has_mirrors => String::new(),
            None => return Err(self.validation_error("`.base_url(…)` is required")),
        };
        let name = &self.name;
        let mut text = format!("[{name}]\nname={name}\n{address}enabled=1\n");
        match key_url {
            Some(key_url) => {
                let _infallible = write!(text, "gpgcheck=1\ngpgkey={key_url}\n");
            }
            None => text.push_str("gpgcheck=0\n"),
        }
        if uses_zypper {
            // Make zypper behave like dnf: refresh the metadata automatically, and check the signatures of the packages
            // instead of the signature of the metadata.
            let checks_packages = if self.is_unsigned { "0" } else { "1" };
            let defaults = [
                ("type", "rpm-md"),
                ("autorefresh", "1"),
                ("repo_gpgcheck", "0"),
                ("pkg_gpgcheck", checks_packages),
            ];
            for (key, value) in defaults {
                if !self.options.iter().any(|(option, _)| option == key) {
                    let _infallible = writeln!(text, "{key}={value}");
                }
            }
        }
        for (key, value) in &self.options {
            let _infallible = writeln!(text, "{key}={value}");
        }
        Ok(YumRepository {
            present: true,
            definition: root_owned_file(&path).content(text).build(host)?,
            key,
            name: self.name,
        })
    }
}

impl YumRepository {
    /// Returns the name of the repository.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns whether the repository should exist.
    #[must_use]
    pub const fn is_present(&self) -> bool {
        self.present
    }

    /// Returns the `.repo` file.
    #[must_use]
    pub const fn definition(&self) -> &File {
        &self.definition
    }

    /// Returns the file with the signing key, if the declaration supplies the key's content.
    #[must_use]
    pub fn key(&self) -> Option<&File> {
        self.key.as_ref().filter(|_| self.present)
    }

    /// Returns the repository's files in the order in which they are written. The key comes first, so that yum never
    /// sees a repository without its key.
    fn files(&self) -> impl Iterator<Item = &File> {
        self.key.iter().chain([&self.definition])
    }

    /// Returns whether another `.repo` file refers to the key file.
    fn is_key_shared(&self, system: &dyn ReadSystem) -> Result<bool> {
        let (Some(key), Some(directory)) = (&self.key, self.definition.path().parent()) else {
            return Ok(false);
        };
        let names = system.list(&directory)?.unwrap_or_default();
        let files = names
            .iter()
            .filter(|name| name.rsplit('.').next() == Some("repo"))
            .filter_map(|name| directory.join(name).ok());
        let mut others = files
            .filter(|file| file != self.definition.path())
            .filter_map(|file| system.read(&file).ok()?);
        Ok(others.any(|text| {
            String::from_utf8_lossy(&text)
                .split([' ', ',', '\r', '\n'])
                .any(|word| word.ends_with(key.path().as_str()))
        }))
    }

    fn package_source(&self) -> PackageSource {
        PackageSource {
            file: self.definition.path().clone(),
            lists: Vec::new(),
        }
    }
}

impl Converge for YumRepository {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        let keeps_key = !self.present && self.is_key_shared(system)?;
        for file in self.files().skip(usize::from(keeps_key)) {
            multi_file::compare(file, &mut diff, system)?;
        }
        if self.present && !system.knows_package_source(&self.package_source())? && diff.is_empty() {
            diff.push("signing key", "unknown to rpm", "imported");
        }
        Ok(diff.into())
    }

    fn repeats_unfinished(&self) -> bool {
        self.present
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        if !self.present {
            return self
                .files()
                .try_for_each(|file| multi_file::apply(file, diff, system).map(drop));
        }
        multi_file::revert_on_error(self.files(), system, || {
            for file in self.files() {
                create_parents(system, file.path())?;
                multi_file::apply(file, diff, system)?;
            }
            Ok(system.read_package_source(&self.package_source())?)
        })
    }

    fn image(&self, system: &dyn ReadSystem) -> Result<Option<String>> {
        multi_file::digest(self.files(), system).map(Some)
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        let absent = |file: &File| File::absent_at(file.path().clone());
        self.present.then(|| {
            Box::new(Self {
                name: self.name.clone(),
                present: false,
                definition: absent(&self.definition),
                key: self.key.as_ref().map(absent),
            }) as _
        })
    }

    fn effects(&self) -> Effects {
        let mut effects = Effects::none().write(Effect::Repository(self.name.clone()));
        if self.present {
            // Order this repository after the resources that write the package manager's other configuration files.
            // Those files may define a proxy, the signing key, or a repository with the same name.
            let trees = RPM_CONFIG_DIRECTORIES.map(|directory| AbsPath::new(directory).ok().map(Effect::Tree));
            let files = RPM_CONFIG_FILES.map(|file| AbsPath::new(file).ok().map(Effect::Path));
            effects = trees
                .into_iter()
                .chain(files)
                .fold(effects.read(Effect::Repositories), Effects::read_if);
        }
        self.files()
            .fold(effects, |effects, file| {
                effects.write(Effect::Path(file.path().clone()))
            })
            .removing(!self.present)
    }

    fn simulation(&self) -> Option<&dyn Simulation> {
        Some(self)
    }
}

impl Simulation for YumRepository {
    fn downloads(&self) -> bool {
        true
    }
}
