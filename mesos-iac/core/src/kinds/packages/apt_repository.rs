use super::apt_sources;
use super::openpgp_key::PublicKey;
use crate::kinds::File;
use crate::kinds::files::multi_file;
use crate::kinds::files::rendered::root_owned_file;
use crate::kinds::prelude::*;
use crate::model::PackageSource;
use crate::words::url::Url;
use std::fmt::Write as _;

/// Directory in which the signing keys from the definition are installed.
const KEYRING_DIRECTORY: &str = "/etc/apt/keyrings";

/// Name of the diff property for the package lists that apt downloads from the repository.
const LISTS_PROPERTY: &str = "lists";

/// An apt repository with its signing key and package lists; see [`apt_repository()`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.apt-repository", key = name)]
pub struct AptRepository {
    name: String,
    present: bool,
    sources: File,
    /// Key files that this resource manages: one if the definition supplies the key's content, and none otherwise. If
    /// the repository must be absent, both possible files (`.asc` and `.gpg`) are listed for removal.
    keys: Vec<File>,
    /// Path of the signing key, if another resource or a package provides the key file.
    signed_by: Option<AbsPath>,
    /// File name prefixes that apt uses for the repository's package lists.
    lists: Vec<String>,
}

/// Ensures that apt uses a repository, trusts its signing key and has downloaded its package lists.
///
/// Declares the file `/etc/apt/sources.list.d/NAME.sources`. If the key is passed to `.signed_by(…)`, also declares
/// `/etc/apt/keyrings/NAME.asc` (`.gpg` for a binary key). Both files are owned by root and readable by all users. The
/// name may contain only letters, digits, `-`, `_` and `.`.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// # const KEY: &str = "-----BEGIN PGP PUBLIC KEY BLOCK-----\n";
/// cx.add(
///     apt_repository("mesosphere")
///         .uri("http://repos.example.com/debian")
///         .suite("bookworm")
///         .component("main")
///         .signed_by(KEY), // include_str!("mesosphere.asc")
/// );
/// cx.add(package("mesos").version("1.11.0-2.0.1.debian12"));
/// # Ok(())
/// # }
/// ```
///
/// When the repository's files change, apt downloads the package lists of this repository only. If the download fails,
/// the old files are restored, so that the next run tries again. Packages are installed after all repositories are set
/// up. Until then, plans report changes to packages as unknown. apt uses its own proxy settings, or those in
/// `/etc/environment`. Requires apt 1.1 or later (Debian 9).
///
/// apt rejects a repository if another source file configures the same repository with a different key. Some vendors'
/// packages install such a file. Either use the key from that file, or remove the file:
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(file("/etc/apt/sources.list.d/vscode.list").absent());
/// # Ok(())
/// # }
/// ```
#[derive(Debug, Clone, Builder)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
#[builder(apt_repository, standalone)]
pub struct AptRepositoryBuilder {
    #[param(argument)]
    name: String,
    /// Ensures that apt does not use the repository. Packages that were installed from the repository are kept.
    #[param(absent)]
    present: bool,
    /// Adds the address of the repository: `http://…`, `https://…` or `file:/…`.
    #[param(each = uri(word), parse = |word| validate_single_word("repository URI", word))]
    uris: Vec<String>,
    /// Adds a suite, such as `bookworm`. A suite that ends in `/` names a plain directory of packages, and has no
    /// components.
    #[param(each = suite(word), parse = |word| validate_single_word("repository suite", word))]
    suites: Vec<String>,
    /// Adds a component, such as `main`.
    #[param(each = component(word), parse = |word| validate_single_word("repository component", word))]
    components: Vec<String>,
    /// Adds an architecture, such as `amd64`, for which apt can install packages. Defaults to the architectures of
    /// the host.
    #[param(each = architecture(word), parse = |word| validate_single_word("repository architecture", word))]
    architectures: Vec<String>,
    /// Sets the path of a signing key that is installed by another resource, such as a keyring package.
    #[param(method = signed_by_file(path), parse = |path| AbsPath::new(path).map(SigningKey::KeyFile))]
    signed_by: Option<SigningKey>,
    #[param(skip)]
    options: Vec<(String, String)>,
    deferred_error: DeferredError,
}

#[derive(Debug, Clone)]
enum SigningKey {
    Key(ContentSource),
    KeyFile(AbsPath),
    Unsigned,
}

#[reference]
impl AptRepositoryBuilder {
    /// Sets the signing key: an OpenPGP public key, ASCII-armored or binary.
    pub fn signed_by(mut self, key: impl IntoContent) -> Self {
        self.signed_by = Some(SigningKey::Key(key.into_content()));
        self
    }

    /// Accepts the repository without a signature. Use this only for `file:` repositories: over a network, an attacker
    /// could replace the packages and take over the host.
    pub fn unsigned(mut self) -> Self {
        self.signed_by = Some(SigningKey::Unsigned);
        self
    }

    /// Sets the URI and the component of a personal package archive on Launchpad, such as `deadsnakes/ppa`.
    pub fn ppa<D>(mut self, name: impl Text<D>) -> Self {
        let name = name.as_text().trim_start_matches("ppa:");
        let is_valid = name.split('/').count() == 2 && name.split('/').all(|part| is_word(part, "+-."));
        self.deferred_error.catch(require_valid(
            is_valid,
            "personal package archive",
            name,
            "`OWNER/NAME`",
        ));
        self.uri(format!("https://ppa.launchpadcontent.net/{name}/ubuntu"))
            .component("main")
    }

    /// Adds another field to the `.sources` file of the repository, such as `.option("Check-Valid-Until", "no")` for an
    /// archived repository.
    pub fn option<D, E>(mut self, field: impl Text<D>, value: impl Text<E>) -> Self {
        let field = field.as_text();
        let value = value.as_text();
        let is_field = field.starts_with(|c: char| c.is_ascii_alphabetic())
            && field.chars().all(|c| c.is_ascii_alphanumeric() || c == '-');
        let checked = if is_field {
            validate_single_line(&format!("repository field {field}"), value)
        } else {
            Err(Error::message(format!(
                "invalid repository field {field:?}: expected letters, digits and `-`, starting with a letter"
            )))
        };
        let value = self.deferred_error.catch(checked);
        self.options.extend(value.map(|value| (field.to_owned(), value)));
        self
    }

    fn render_sources(&self, signature: &str) -> String {
        let mut text = String::new();
        let lists = [
            ("URIs", &self.uris),
            ("Suites", &self.suites),
            ("Components", &self.components),
            ("Architectures", &self.architectures),
        ];
        text.push_str("Types: deb\n");
        for (field, words) in lists.into_iter().filter(|(_, words)| !words.is_empty()) {
            let _infallible = writeln!(text, "{field}: {}", words.join(" "));
        }
        text.push_str(signature);
        for (field, value) in &self.options {
            let _infallible = writeln!(text, "{field}: {value}");
        }
        text
    }

    fn validation_error(&self, reason: &str) -> Error {
        Error::message(format!("invalid apt repository {}: {reason}", self.name))
    }

    fn validate(&self) -> Result<()> {
        if self.uris.is_empty() || self.suites.is_empty() {
            return Err(self.validation_error("`.uri(…)` and `.suite(…)` are required"));
        }
        for uri in &self.uris {
            let schemes = ["http://", "https://", "file:/", "ftp://", "copy:/", "mirror+", "cdrom:"];
            if !schemes.iter().any(|scheme| uri.starts_with(scheme)) {
                return Err(self.validation_error(&format!(
                    "expected a URI such as `https://…` or `file:/…`, found {uri:?}"
                )));
            }
        }
        let flat = self.suites.iter().filter(|suite| suite.ends_with('/')).count();
        if flat == 0 && self.components.is_empty() {
            return Err(self.validation_error(
                "`.component(…)` is required, for example `main`; only a directory suite such as `./` needs no component",
            ));
        }
        if flat > 0 && !(flat == self.suites.len() && self.components.is_empty()) {
            return Err(self.validation_error(
                "a directory suite such as `./` cannot be combined with `.component(…)` or other suites; declare \
                 it as a separate repository without components",
            ));
        }
        Ok(())
    }
}

/// Returns the file name prefix that apt uses for a suite's package lists in `/var/lib/apt/lists`.
/// The prefix is the URI of the suite without scheme and credentials, with `_` instead of `/`.
fn package_list_prefix(uri: &str, suite: &str) -> String {
    let location = match Url::parse(uri) {
        // apt omits the brackets around an IPv6 address when it names a package list file, so remove them here too.
        Some(url) => &[url.server, url.path].concat().replace(['[', ']'], ""),
        None => uri.split_once(':').map_or(uri, |(_, location)| location),
    };
    let slash = if location.ends_with('/') { "" } else { "/" };
    let path = match suite {
        "/" => format!("{location}{slash}"),
        directory if directory.ends_with('/') => format!("{location}{slash}{directory}"),
        _ => format!("{location}{slash}dists/{suite}/"),
    };
    let mut name = String::with_capacity(path.len());
    for byte in path.bytes() {
        match byte {
            b'/' => name.push('_'),
            byte if byte <= b' ' || byte >= 0x7f || b"\\|{}[]<>\"^~_=!@#$%&*".contains(&byte) => {
                let _infallible = write!(name, "%{byte:02x}");
            }
            byte => name.push(char::from(byte)),
        }
    }
    name
}

fn validate_single_word(label: &str, word: &str) -> Result<String> {
    let word = validate_single_line(label, word)?;
    match word.contains(char::is_whitespace) {
        true => Err(Error::message(format!(
            "invalid {label} {word:?}: expected a single word; call the method once for each word"
        ))),
        false => Ok(word),
    }
}

impl Declare for AptRepositoryBuilder {
    type Out = AptRepository;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        Ok(ResourceId::new("core.apt-repository", &*self.name)?)
    }

    fn build(mut self, host: &HostView<'_>) -> Result<AptRepository> {
        validate_config_file_name("repository", &self.name, "-_.")?;
        std::mem::take(&mut self.deferred_error).check()?;
        let sources = format!("/etc/apt/sources.list.d/{}.sources", self.name);
        let key = |suffix: &str| format!("{KEYRING_DIRECTORY}/{}.{suffix}", self.name);
        if !self.present {
            let absent = |path: String| crate::kinds::file(path).absent().build(host);
            return Ok(AptRepository {
                sources: absent(sources)?,
                keys: vec![absent(key("asc"))?, absent(key("gpg"))?],
                signed_by: None,
                lists: Vec::new(),
                name: self.name,
                present: false,
            });
        }
        self.validate()?;
        let (mut keys, mut signed_by) = (Vec::new(), None);
        let signature = match self.signed_by.take() {
            None => {
                return Err(self.validation_error(
                    "a signing key is required: add `.signed_by(…)`, or `.unsigned()` to accept unsigned packages",
                ));
            }
            Some(SigningKey::Unsigned) => "Trusted: yes\n".to_owned(),
            Some(SigningKey::KeyFile(path)) => format!("Signed-By: {}\n", signed_by.insert(path)),
            Some(SigningKey::Key(source)) => {
                let public = PublicKey::read(source, host, |reason| self.validation_error(reason))?;
                // apt derives the format of a key from the suffix of the file.
                let path = key(if public.is_armored { "asc" } else { "gpg" });
                keys.push(root_owned_file(&path).content(public.content).build(host)?);
                format!("Signed-By: {path}\n")
            }
        };
        let text = self.render_sources(&signature);
        let lists = self
            .uris
            .iter()
            .flat_map(|uri| self.suites.iter().map(move |suite| package_list_prefix(uri, suite)));
        Ok(AptRepository {
            present: true,
            sources: root_owned_file(&sources).content(text).build(host)?,
            keys,
            signed_by,
            lists: lists.collect(),
            name: self.name,
        })
    }
}

impl AptRepository {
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

    /// Returns the repository's `.sources` file in `/etc/apt/sources.list.d`.
    #[must_use]
    pub const fn sources(&self) -> &File {
        &self.sources
    }

    /// Returns the file with the signing key, if the key is part of the definition.
    #[must_use]
    pub fn key(&self) -> Option<&File> {
        self.keys.first().filter(|_| self.present)
    }

    /// Returns all files of the repository, in the order in which they are written. The keys come first, so that apt
    /// never sees a repository without its key.
    fn files(&self) -> impl Iterator<Item = &File> {
        self.keys.iter().chain([&self.sources])
    }

    fn package_source(&self) -> PackageSource {
        PackageSource {
            file: self.sources.path().clone(),
            lists: self.lists.clone(),
        }
    }

    fn apply_files(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        if !self.keys.is_empty() && self.present {
            // apt versions before 2.4 do not ship the keyring directory, so create it if it is missing.
            let keyrings = AbsPath::new(KEYRING_DIRECTORY)?;
            if system.entry(&keyrings)?.is_none() {
                system.create_directory(&keyrings, &PathAttributes::default())?;
            }
        }
        for file in self.files() {
            multi_file::apply(file, diff, system)?;
        }
        Ok(())
    }
}

impl Converge for AptRepository {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        for file in self.files() {
            multi_file::compare(file, &mut diff, system)?;
        }
        if self.present && (!diff.is_empty() || !system.knows_package_source(&self.package_source())?) {
            let is_known = system.entry(self.sources.path())?.is_some();
            let current = if !is_known {
                Shown::Absent
            } else if diff.is_empty() {
                Shown::from("missing")
            } else {
                Shown::from("outdated")
            };
            diff.push(LISTS_PROPERTY, current, "up to date");
        }
        if self.present {
            let text = self.sources.reveal_content(system)?;
            apt_sources::reject_conflicts(system, self.sources.path(), &String::from_utf8_lossy(&text))?;
        }
        Ok(diff.into())
    }

    fn repeats_unfinished(&self) -> bool {
        self.present
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        if !self.present {
            return self.apply_files(system, diff);
        }
        multi_file::revert_on_error(self.files(), system, || {
            self.apply_files(system, diff)?;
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
                sources: absent(&self.sources),
                keys: self.keys.iter().map(absent).collect(),
                signed_by: None,
                lists: Vec::new(),
            }) as _
        })
    }

    fn effects(&self) -> Effects {
        let mut effects = Effects::none().write(Effect::Repository(self.name.clone()));
        for file in self.files() {
            effects = effects.write(Effect::Path(file.path().clone()));
        }
        // Apply the managed files in the directories below first. These files hold the proxy settings, certificates and
        // passwords that apt needs to reach this repository.
        for directory in ["/etc/apt/apt.conf.d", "/etc/apt/auth.conf.d"] {
            effects = effects.read_if(AbsPath::new(directory).ok().map(Effect::Tree));
        }
        if self.present {
            // This resource fails if another source file configures the same repository with a different key. The run
            // may fix or remove that file, so apply the managed source files first.
            effects = effects
                .read(Effect::Repositories)
                .read_if(AbsPath::new("/etc/apt/sources.list").ok().map(Effect::Path))
                .read_if(AbsPath::new("/etc/apt/sources.list.d").ok().map(Effect::Tree));
        }
        effects
            .read_if(self.signed_by.clone().map(Effect::Path))
            .removing(!self.present)
    }

    fn simulation(&self) -> Option<&dyn Simulation> {
        Some(self)
    }
}

impl Simulation for AptRepository {
    fn downloads(&self) -> bool {
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejects_values_that_add_words_or_lines() {
        for invalid in ["", "a b", "a\nTrusted: yes"] {
            assert!(
                validate_single_word("repository suite", invalid).is_err(),
                "{invalid:?}"
            );
        }
        let repository = apt_repository("x").option("Trusted: yes\nX", "y").option("X", "a\nb");
        assert_eq!(repository.options, []);
    }

    #[test]
    fn package_list_prefixes_match_apt() {
        for (uri, suite, prefix) in [
            (
                "http://deb.debian.org/debian",
                "bookworm-updates",
                "deb.debian.org_debian_dists_bookworm-updates_",
            ),
            (
                "http://deb.debian.org/debian/",
                "stable/updates",
                "deb.debian.org_debian_dists_stable_updates_",
            ),
            ("file:/tmp/repo", "./", "_tmp_repo_._"),
            ("file:/tmp/repo", "/", "_tmp_repo_"),
            ("http://h/repo/", "/", "h_repo_"),
            ("http://h/repo//", "/sub/", "h_repo___sub_"),
            ("http://h//a%20b", "sid", "h__a%2520b_dists_sid_"),
            ("http://[::1]:80/repo", "sid", "::1:80_repo_dists_sid_"),
            ("mirror+file:/etc/mirrors.txt", "sid", "_etc_mirrors.txt_dists_sid_"),
            ("file:///tmp/repo", "./", "_tmp_repo_._"),
            (
                "http://u:p@127.0.0.1:9/deb~ian_x",
                "x",
                "127.0.0.1:9_deb%7eian%5fx_dists_x_",
            ),
        ] {
            assert_eq!(package_list_prefix(uri, suite), prefix);
        }
    }
}
