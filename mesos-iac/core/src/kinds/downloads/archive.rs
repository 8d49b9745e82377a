use crate::kinds::files::exclusive::reject_shared_archive_directory;
use crate::kinds::files::existing_entry::path_conflict;
use crate::kinds::files::file::resolve_location;
use crate::kinds::prelude::*;
use crate::model::{Unpack, archive_marker};

/// A directory unpacked from an archive; see [`archive()`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.archive", key = path)]
#[resource(keep = "its directory may hold data; remove it with `directory(…).absent().recursive()`")]
pub struct Archive {
    path: AbsPath,
    from: AbsPath,
    /// `None` accepts any content.
    sha256: Option<Sha256Digest>,
    strip: u32,
    attributes: PathAttributes,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    exclusive: bool,
}

/// Ensures that a directory contains the unpacked files of an archive. A new archive replaces the files of the old one.
///
/// The archive is a file on the host. The [`download`](crate::kinds::download()), [`file`](crate::kinds::file()) or
/// package that provides it is applied first.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// # const DIGEST: &str = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";
/// cx.add(
///     archive("/opt/marathon")
///         .from("/var/cache/marathon-1.5.12.tgz")
///         .sha256(DIGEST)
///         .strip(1),
/// );
/// # Ok(())
/// # }
/// ```
///
/// The host's `tar` unpacks the archive into a new directory next to `path`. Root owns all unpacked files. The new
/// directory then replaces the one at `path`, atomically if the file system supports that. Entries that people or programs
/// have added or changed stay, unless the new archive has their path: then they go to the host's `originals`. The resource
/// fails if the existing directory is not empty and was not unpacked from an archive.
/// To unpack into a directory that also holds other files, use
/// [`archive_files`](crate::kinds::archive_files()).
///
/// The file `.mesos-iac-archive` in the directory records the digest of the unpacked archive. As long as that record is
/// up to date, runs do not check the unpacked files, and the archive itself may be deleted. The directory is kept if
/// the resource is removed from the definition. Sandboxes do not unpack archives, and report the result as unknown.
#[derive(Debug, Clone, Builder)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
#[builder(archive, standalone)]
pub struct ArchiveBuilder {
    #[param(argument)]
    path: String,
    /// Sets the path of the archive on the host. All formats that `tar` detects are supported.
    from: Option<AbsPath>,
    /// Sets the SHA-256 digest of the archive, as printed by `sha256sum`.
    #[param(method = sha256(digest), parse = str::parse::<Sha256Digest>)]
    sha256: Option<Sha256Digest>,
    /// Removes this number of leading directories from each path in the archive. Use 1 if all files are in a directory
    /// such as `marathon-1.5.12/`.
    #[param(method = strip(directories))]
    strip: u32,
    /// Accepts any content of the archive file, and unpacks it again whenever it changes.
    #[param(method = without_digest)]
    has_no_digest: bool,
    /// Lets a new archive move all added and changed files to the host's `originals`.
    exclusive: bool,
    #[param(skip)]
    attributes: PathAttributes,
    deferred_error: DeferredError,
}

attribute_methods!(ArchiveBuilder);

impl Declare for ArchiveBuilder {
    type Out = Archive;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        Ok(ResourceId::new("core.archive", AbsPath::new(&self.path)?.as_str())?)
    }

    fn build(self, _: &HostView<'_>) -> Result<Archive> {
        self.deferred_error.check()?;
        let path = AbsPath::new(&self.path)?;
        reject_shared_archive_directory(&path)?;
        let (Some(from), sha256, true) = (
            self.from,
            self.sha256.clone(),
            self.sha256.is_some() || self.has_no_digest,
        ) else {
            return Err(Error::message(format!(
                "incomplete archive {path}: `.from(…)` and `.sha256(…)` are required"
            )));
        };
        reject_digest_conflict(path.as_str(), sha256.as_ref(), self.has_no_digest)?;
        if from.is_within(&path) {
            return Err(Error::message(format!(
                "invalid archive {path}: unpacking replaces this directory, but the archive file {from} is inside it"
            )));
        }
        Ok(Archive {
            path,
            from,
            sha256,
            strip: self.strip,
            attributes: self.attributes,
            exclusive: self.exclusive,
        })
    }
}

impl Archive {
    /// Returns the path of the directory.
    #[must_use]
    pub const fn path(&self) -> &AbsPath {
        &self.path
    }

    fn unpack_parameters<'a>(&'a self, sha256: &'a Sha256Digest) -> Unpack<'a> {
        Unpack {
            archive: &self.from,
            sha256,
            strip: self.strip,
            attributes: &self.attributes,
            is_exclusive: self.exclusive,
        }
    }
}

impl Converge for Archive {
    merge_method!({
        path: equal, from: equal, sha256: equal, strip: equal, attributes: attributes, exclusive: equal,
    });

    fn validate(&self) -> Result<()> {
        validate_ownership(&self.attributes)
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        let sha256 = source_digest(self.sha256.as_ref(), &self.from, &self.path, system)?;
        let desired = sha256.map_or_else(
            || self.from.to_string(),
            |sha256| self.unpack_parameters(&sha256).marker_text(),
        );
        let shown = |text: &str| text.trim_end().replace('\n', ", ");
        let entry = system.entry(&self.path)?;
        match &entry {
            None => diff.push("archive", Shown::Absent, shown(&desired)),
            Some(entry) if entry.kind != PathKind::Directory => {
                return Err(path_conflict(&self.path, &entry.kind, "a directory").into());
            }
            Some(_) => match system.read(&archive_marker(&self.path)?)? {
                Some(marker) if marker == desired.as_bytes() => {}
                Some(marker) => diff.push("archive", shown(&String::from_utf8_lossy(&marker)), shown(&desired)),
                None if system.list(&self.path)?.is_none_or(|names| names.is_empty()) => {
                    diff.push("archive", "an empty directory", shown(&desired));
                }
                None => {
                    return Err(Error::message(format!(
                        "cannot unpack {} to {}: the directory contains other files; move them away, or use another directory",
                        self.from, self.path
                    )));
                }
            },
        }
        compare_attributes(&mut diff, entry.as_ref(), &self.attributes, system)?;
        if !diff.is_empty() {
            let change = match diff.has("archive") {
                true => PathChange::Unpack,
                false => PathChange::Attributes,
            };
            system.require_changeable(&self.path, change)?;
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        if diff.has("archive") {
            let sha256 = require_source_digest(self.sha256.as_ref(), &self.from, system)?;
            system.unpack(&self.path, &self.unpack_parameters(&sha256))?;
        } else {
            system.set_attributes(&self.path, &self.attributes)?;
        }
        Ok(())
    }

    fn makes(&self, diff: &Diff) -> Option<&AbsPath> {
        diff.has("archive").then_some(&self.path)
    }

    fn requires(&self, diff: &Diff) -> Option<&AbsPath> {
        diff.has("archive").then_some(&self.from)
    }

    fn image(&self, system: &dyn ReadSystem) -> Result<Option<String>> {
        let marker = system.read(&archive_marker(&self.path)?)?;
        Ok(Some(marker.map_or_else(
            || "absent".to_owned(),
            |marker| String::from_utf8_lossy(&marker).into_owned(),
        )))
    }

    fn location(&self, system: &dyn ReadSystem) -> Result<Option<AbsPath>> {
        resolve_location(system, &self.path, false)
    }

    fn inspects(&self) -> Option<&AbsPath> {
        self.sha256.is_none().then_some(&self.from)
    }

    fn lasts(&self) -> bool {
        true
    }

    fn revert(&self) -> Option<&dyn Revert> {
        Some(self)
    }

    fn verification(&self) -> Option<&dyn Verification> {
        Some(self)
    }

    fn effects(&self) -> Effects {
        Effects::none()
            .write(Effect::Path(self.path.clone()))
            .provide(Effect::Path(self.path.clone()))
            .read(Effect::Path(self.from.clone()))
            .read(Effect::Package("tar".to_owned()))
            .read_if(unzip_package(&self.from))
            .read_if(self.attributes.owner.clone().map(Effect::User))
            .read_if(self.attributes.group.clone().map(Effect::Group))
    }

    fn simulation(&self) -> Option<&dyn Simulation> {
        Some(self)
    }

    fn compilation(&self) -> Option<&dyn Compilation> {
        Some(self)
    }

    fn prediction(&self) -> Option<&dyn Prediction> {
        Some(self)
    }
}

impl Revert for Archive {
    fn release_paths(&self, _: &dyn ReadSystem, diff: &Diff) -> Result<Vec<AbsPath>> {
        Ok(self.makes(diff).into_iter().cloned().collect())
    }
}

impl Prediction for Archive {
    fn replaces_directory(&self) -> bool {
        true
    }
}

impl Compilation for Archive {
    fn mode(&self) -> Option<Mode> {
        self.attributes.mode
    }
}

impl Simulation for Archive {
    fn archive(&self) -> Option<(&AbsPath, &Sha256Digest)> {
        Some((&self.from, self.sha256.as_ref()?))
    }
}

impl Verification for Archive {
    fn test_change(&self, system: &dyn ReadSystem, diff: &Diff, _: &RunContext<'_>) -> Result<()> {
        if diff.has("archive")
            && !system.is_simulated()
            && let Some(expected) = &self.sha256
            && let Some(actual) = system.digest(&self.from)?.filter(|actual| actual != expected)
        {
            let why = format!("its SHA-256 digest is {actual}; expected {expected}");
            return Err(SystemError::Path {
                action: "unpack".to_owned(),
                path: self.from.clone(),
                why,
            }
            .into());
        }
        Ok(())
    }
}

pub(super) fn reject_digest_conflict(name: &str, sha256: Option<&Sha256Digest>, has_no_digest: bool) -> Result<()> {
    match sha256.is_some() && has_no_digest {
        true => Err(Error::message(format!(
            "invalid archive {name}: `.without_digest()` contradicts `.sha256(…)`"
        ))),
        false => Ok(()),
    }
}

/// Returns the digest that `directory` must come from: the declared one, or that of the archive file. If that file was
/// deleted after unpacking, the directory keeps its content.
pub(super) fn source_digest(
    declared: Option<&Sha256Digest>,
    from: &AbsPath,
    directory: &AbsPath,
    system: &dyn ReadSystem,
) -> Result<Option<Sha256Digest>> {
    if declared.is_some() {
        return Ok(declared.cloned());
    }
    if system.is_simulated() {
        return Err(unknowable_error(format!("the content of {from}")));
    }
    match system.digest(from)? {
        None => Ok(read_text(system, archive_marker(directory)?)?
            .and_then(|marker| marker.split_whitespace().nth(1)?.parse().ok())),
        digest => Ok(digest),
    }
}

pub(super) fn require_source_digest(
    declared: Option<&Sha256Digest>,
    from: &AbsPath,
    system: &dyn ReadSystem,
) -> Result<Sha256Digest> {
    let digest = declared.map_or_else(|| system.digest(from), |declared| Ok(Some(declared.clone())))?;
    digest.ok_or_else(|| missing_error("archive file", from.as_str()))
}

pub(super) fn unzip_package(from: &AbsPath) -> Option<Effect> {
    [".zip", ".jar", ".war"]
        .iter()
        .any(|suffix| from.as_str().ends_with(suffix))
        .then(|| Effect::Package("unzip".to_owned()))
}
