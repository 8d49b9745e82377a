use super::curl::without_login;
use crate::kinds::UnverifiedDownloadBuilder;
use crate::kinds::files::existing_entry::{path_conflict, require_lasting_target};
use crate::kinds::prelude::*;
use crate::model::Fetch;
use crate::words::url::Url;

/// A downloaded file; see [`download()`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.download", key = path)]
pub struct Download {
    path: AbsPath,
    url: String,
    sha256: Sha256Digest,
    attributes: PathAttributes,
}

/// Ensures that a file is downloaded from a URL and has the given digest.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// # const DIGEST: &str = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";
/// cx.add(package("curl"));
/// cx.add(
///     download("/var/cache/marathon-1.5.12.tgz")
///         .url("https://downloads.example.com/marathon-1.5.12.tgz")
///         .sha256(DIGEST),
/// );
/// cx.add(archive("/opt/marathon").from("/var/cache/marathon-1.5.12.tgz").sha256(DIGEST).strip(1));
/// # Ok(())
/// # }
/// ```
///
/// The host downloads the file with `curl`, using the host's certificates and the proxy settings in `/etc/environment`
/// (`http_proxy`, `https_proxy` and `no_proxy`). If you declare the package `curl`, it is installed before the
/// download. You need not trust the server, because the digest is verified before the file is replaced. Every later run
/// verifies the digest again. An interrupted download leaves no partial file.
///
/// Properties that are not set are left unchanged. A new file is owned by root and has mode 0644. The file is kept if
/// the run is reverted. A sandbox has no network, so it reports the result as unknown if the file is missing.
#[derive(Debug, Clone, Builder)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
#[builder(download, standalone)]
pub struct DownloadBuilder {
    #[param(argument)]
    path: String,
    /// Sets the URL: `http://…` or `https://…`. A URL with a password is rejected, because all users of the host can
    /// see the URL in the process list.
    #[param(parse = validate_download_url)]
    url: Option<String>,
    /// Sets the SHA-256 digest of the file, as printed by `sha256sum`.
    #[param(method = sha256(digest), parse = str::parse::<Sha256Digest>)]
    sha256: Option<Sha256Digest>,
    #[param(skip)]
    attributes: PathAttributes,
    deferred_error: DeferredError,
}

#[reference]
impl DownloadBuilder {
    /// Trusts the server and downloads the file only once. Add `.update_when_modified()` to download it again whenever
    /// it changes on the server.
    ///
    /// Call this method after `.url(…)`. An existing file counts as downloaded, unless a run took it from another URL.
    pub const fn without_digest(self) -> UnverifiedDownloadBuilder {
        UnverifiedDownloadBuilder::new(self)
    }
}

attribute_methods!(DownloadBuilder);

pub(super) fn validate_download_url(url: &str) -> Result<String> {
    let shown = without_login(url);
    validate_single_line("download URL", &shown)?;

    if Url::parse_http(url).is_none_or(|url| url.server.is_empty() || url.login.is_some())
        || url.contains(|c: char| c.is_whitespace() || c.is_control() || "{}\\".contains(c))
    {
        return Err(Error::message(format!(
            "invalid download URL {shown:?}: expected `http://…` or `https://…`, without spaces, braces or a password"
        )));
    }
    Ok(url.to_owned())
}

impl DownloadBuilder {
    pub(super) fn resource_id(&self, kind: &str) -> Result<ResourceId> {
        Ok(ResourceId::new(kind, AbsPath::new(&self.path)?.as_str())?)
    }

    /// Validates the options, and returns the path, the URL, the digest and the attributes.
    pub(super) fn into_validated_parts(
        self,
    ) -> Result<(AbsPath, Option<String>, Option<Sha256Digest>, PathAttributes)> {
        self.deferred_error.check()?;
        Ok((AbsPath::new(&self.path)?, self.url, self.sha256, self.attributes))
    }
}

impl Declare for DownloadBuilder {
    type Out = Download;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        self.resource_id(Download::KIND)
    }

    fn build(self, _: &HostView<'_>) -> Result<Download> {
        match self.into_validated_parts()? {
            (path, Some(url), Some(sha256), attributes) => Ok(Download {
                path,
                url,
                sha256,
                attributes,
            }),
            (path, ..) => Err(Error::message(format!(
                "incomplete download {path}: `.url(…)` and `.sha256(…)` are required; to trust the server instead, use \
                 `.without_digest()`"
            ))),
        }
    }
}

impl Download {
    /// Returns the path.
    #[must_use]
    pub const fn path(&self) -> &AbsPath {
        &self.path
    }

    /// Returns the URL.
    #[must_use]
    pub fn url(&self) -> &str {
        &self.url
    }

    /// Returns the expected SHA-256 digest of the file.
    #[must_use]
    pub const fn sha256(&self) -> &Sha256Digest {
        &self.sha256
    }
}

/// Defines the methods of `Converge` that depend only on the fields `path`, `url` and `attributes` of a download.
macro_rules! download_methods {
    () => {
        fn validate(&self) -> Result<()> {
            validate_download_url(&self.url)?;
            validate_ownership(&self.attributes)
        }

        fn image(&self, system: &dyn ReadSystem) -> Result<Option<String>> {
            let digest = system.digest(&self.path)?.map(|digest| digest.to_string());
            Ok(Some(digest.unwrap_or_else(|| "absent".to_owned())))
        }

        fn location(&self, system: &dyn ReadSystem) -> Result<Option<AbsPath>> {
            $crate::kinds::files::file::resolve_location(system, &self.path, true)
        }

        fn lasts(&self) -> bool {
            true
        }

        fn revert(&self) -> Option<&dyn Revert> {
            Some(self)
        }

        fn inverse(&self) -> Option<Box<dyn Resource>> {
            Some(Box::new($crate::kinds::File::absent_at(self.path.clone())))
        }

        fn effects(&self) -> Effects {
            Effects::none()
                .write(Effect::Path(self.path.clone()))
                .read(Effect::Package("curl".to_owned()))
                .read_if(self.attributes.owner.clone().map(Effect::User))
                .read_if(self.attributes.group.clone().map(Effect::Group))
        }

        fn simulation(&self) -> Option<&dyn Simulation> {
            Some(self)
        }

        fn compilation(&self) -> Option<&dyn Compilation> {
            Some(self)
        }
    };
}

/// Implements the hooks that `download_methods!` returns.
macro_rules! download_hooks {
    ($kind:ty) => {
        impl Compilation for $kind {
            fn mode(&self) -> Option<Mode> {
                self.attributes.mode
            }
        }

        impl Simulation for $kind {
            fn downloads(&self) -> bool {
                true
            }
        }
    };
}

pub(super) use {download_hooks, download_methods};

impl Converge for Download {
    merge_method!({
        path: equal, url: equal, sha256: equal, attributes: attributes,
    });

    download_methods!();

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        check_file(&self.path, &self.attributes, system, |_| {
            let mut diff = Diff::new();
            let current = system.digest(&self.path)?;
            if current.as_ref() != Some(&self.sha256) {
                let current = current.map_or(Shown::Absent, |digest| digest.to_string().into());
                diff.push("sha256", current, self.sha256.to_string());
            }
            Ok(diff)
        })
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        if !diff.has("sha256") {
            return Ok(system.set_attributes(&system.resolve(&self.path)?, &self.attributes)?);
        }
        let fetch = Fetch {
            url: &self.url,
            sha256: &self.sha256,
            attributes: &self.attributes,
        };
        Ok(system.fetch(&self.path, &fetch)?)
    }

    fn makes(&self, diff: &Diff) -> Option<&AbsPath> {
        diff.has("sha256").then_some(&self.path)
    }
}

download_hooks!(Download);

impl Revert for Download {
    fn release_paths(&self, system: &dyn ReadSystem, diff: &Diff) -> Result<Vec<AbsPath>> {
        Ok(Vec::from_iter(
            self.makes(diff).map(|path| system.resolve(path)).transpose()?,
        ))
    }
}

/// Compares a downloaded file with its desired state. Calls `compare_content` to compare the content, and passes `true`
/// if the file exists.
pub(super) fn check_file(
    path: &AbsPath,
    attributes: &PathAttributes,
    system: &dyn ReadSystem,
    compare_content: impl FnOnce(bool) -> Result<Diff>,
) -> Result<Check> {
    let target = system.resolve(path)?;
    if system.entry(path)?.is_some_and(|entry| entry.kind != PathKind::File) {
        require_lasting_target(path, &target, "")?;
    }
    let entry = system.entry(&target)?;
    if let Some(entry) = entry.as_ref().filter(|entry| entry.kind != PathKind::File) {
        return Err(path_conflict(path, &entry.kind, "a file").into());
    }
    let mut diff = compare_content(entry.is_some())?;
    let change = match diff.is_empty() {
        true => PathChange::Attributes,
        false => PathChange::Write,
    };
    compare_attributes(&mut diff, entry.as_ref(), attributes, system)?;
    if !diff.is_empty() {
        system.require_changeable(&target, change)?;
    }
    Ok(diff.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejects_urls_that_curl_would_interpret() {
        for url in ["http://a/b?c=d&e", "https://a.example.com:8443/b%20c.tgz"] {
            assert_eq!(validate_download_url(url).unwrap(), url);
        }
        for url in [
            "ftp://a/b",
            "https://",
            "https://u:p@a/b",
            "http://a/{b,c}",
            "http://a/b c",
            "-o/etc/passwd",
            "",
        ] {
            assert!(validate_download_url(url).is_err(), "{url}");
        }
    }
}
