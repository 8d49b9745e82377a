use crate::kinds::files::file::{File, path_digest, resolve_location};
use crate::kinds::files::tree::missing_path_error;
use crate::kinds::prelude::*;
use crate::model::list_tree;
use std::fmt::Write as _;

const WORK_DIRECTORY: &str = "/var/cache/mesos-iac-packing";
const MAX_ENTRIES: usize = 1_000_000;

/// The suffixes of archives, each with the option of `tar` for its compression.
const FORMATS: [(&str, &str); 7] = [
    (".tar", "--no-auto-compress"),
    (".tar.gz", "--gzip"),
    (".tgz", "--gzip"),
    (".tar.bz2", "--bzip2"),
    (".tar.xz", "--xz"),
    (".tar.zst", "--zstd"),
    (".zip", ""),
];

/// Ensures that an archive holds the current content of a file or directory of the host.
///
/// The suffix of the path selects the format: `.tar`, `.tar.gz`, `.tgz`, `.tar.bz2`, `.tar.xz`, `.tar.zst` or `.zip`.
///
/// ```
/// use mesos_iac::prelude::*;
///
/// let archive = packed_archive("/var/backups/pki.tar.gz").from("/etc/pki/shop");
/// ```
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource, Builder)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.packed-archive", key = path)]
#[builder(packed_archive, check = validate)]
pub struct PackedArchive {
    #[param(argument)]
    path: AbsPath,
    /// Sets the file or directory to pack. Its name is the top entry of the archive. Required.
    from: Option<AbsPath>,
    /// Sets the permission bits. The default is 0600, because the archive may hold private files.
    #[param(default = Mode::SECRET)]
    mode: Mode,
    /// Sets the owner, by name or numeric ID. Unmanaged by default.
    #[param(method = owner(user))]
    owner: Option<String>,
    /// Sets the group, by name or numeric ID. Unmanaged by default.
    group: Option<String>,
}

impl PackedArchive {
    fn attributes(&self) -> PathAttributes {
        PathAttributes {
            mode: Some(self.mode),
            owner: self.owner.clone(),
            group: self.group.clone(),
        }
    }

    fn source(&self) -> Result<&AbsPath> {
        self.from
            .as_ref()
            .ok_or_else(|| Error::message(format!("incomplete archive {}: `.from(…)` is required", self.path)))
    }

    fn compression(&self) -> Result<&'static str> {
        let format = FORMATS.iter().find(|(suffix, _)| self.path.as_str().ends_with(suffix));
        let expected = || format!("one of the suffixes {}", FORMATS.map(|(suffix, _)| suffix).join(", "));
        format
            .map(|(_, option)| *option)
            .ok_or_else(|| invalid_error("archive", self.path.as_str(), &expected()))
    }

    /// Returns a text that changes with each name, content, mode and owner in the source.
    fn describe_source(&self, system: &dyn ReadSystem) -> Result<String> {
        let source = system.resolve(self.source()?)?;
        if system.resolve(&self.path)?.is_within(&source) {
            return Err(invalid_error(
                "archive",
                self.path.as_str(),
                "a path outside of its source",
            ));
        }
        let mut text = String::new();
        for found in list_tree(system, &source, &|_| false, MAX_ENTRIES)? {
            let digest = if found.entry.kind == PathKind::File {
                system.digest(&found.path)?
            } else {
                None
            };
            let _infallible = writeln!(text, "{:?} {:?} {digest:?}", found.path, found.entry);
        }
        if text.is_empty() {
            Err(missing_path_error(self.source()?, system))
        } else {
            Ok(text)
        }
    }
}

impl Converge for PackedArchive {
    fn validate(&self) -> Result<()> {
        self.compression()?;
        if self.path.is_within(self.source()?) {
            return Err(invalid_error(
                "archive",
                self.path.as_str(),
                "a path outside of its source",
            ));
        }
        self.owner
            .iter()
            .chain(&self.group)
            .try_for_each(|name| validate_owner_or_group(name).map(drop))
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        if system.is_simulated() {
            return Err(unknowable_error(format!("the archive of {}", self.source()?)));
        }
        let (entry, mut diff) = (system.entry(&self.path)?, Diff::new());
        let state = self.describe_source(system)? + &path_digest(system, &self.path)?;
        match (&entry, has_record(self, &state, system)?) {
            (None, _) => diff.push("content", Shown::Absent, self.source()?.as_str()),
            (Some(entry), is_current) if entry.kind != PathKind::File || is_current.is_none() => {
                return Err(Error::message(format!(
                    "cannot pack {}: no run has written the path, so its content would be lost; move it away",
                    self.path
                )));
            }
            (_, Some(false)) => diff.push("content", "outdated", self.source()?.as_str()),
            _ => {}
        }
        compare_attributes(&mut diff, entry.as_ref(), &self.attributes(), system)?;
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        if !diff.has("content") {
            return Ok(system.set_attributes(&self.path, &self.attributes())?);
        }
        // The description comes first, so that the next run notices a change during the packing.
        let (described, source) = (self.describe_source(system)?, system.resolve(self.source()?)?);
        let directory = AbsPath::new(WORK_DIRECTORY)?;
        if !exists(system, &directory)? {
            system.create_directory(
                &directory,
                &PathAttributes {
                    mode: Some(Mode::new(0o700)?),
                    ..PathAttributes::UNMANAGED
                },
            )?;
        }
        let draft = directory.join(&format!("{}.archive", Sha256Digest::of(self.path.as_str().as_bytes())))?;
        system.remove(&draft)?;
        let name = source.file_name();
        let words = match self.compression()? {
            "" => vec![
                "zip",
                "--quiet",
                "--recurse-paths",
                "--symlinks",
                "--no-wild",
                draft.as_str(),
                "--",
                name,
            ],
            option => vec![
                "tar",
                "--create",
                "--force-local",
                "--no-unquote",
                option,
                "--file",
                draft.as_str(),
                "--",
                name,
            ],
        };
        let output =
            system.run(&invoke(words.iter().copied())?.directory(source.parent().unwrap_or_else(AbsPath::root)))?;
        // The first record marks the path as written by a run, in case this run ends early.
        let placed = stdout_or_error(&words, output)
            .and_then(|_| write_record(self, "", system))
            .and_then(|()| Ok(system.copy_file(&draft, &self.path, &self.attributes())?));
        system.remove(&draft)?;
        placed?;
        write_record(self, &(described + &path_digest(system, &self.path)?), system)
    }

    fn makes(&self, diff: &Diff) -> Option<&AbsPath> {
        diff.has("content").then_some(&self.path)
    }

    fn inspects(&self) -> Option<&AbsPath> {
        self.from.as_ref()
    }

    fn location(&self, system: &dyn ReadSystem) -> Result<Option<AbsPath>> {
        resolve_location(system, &self.path, false)
    }

    fn lasts(&self) -> bool {
        true
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        Some(Box::new(File::absent_at(self.path.clone())))
    }

    fn programs(&self) -> Vec<&str> {
        vec![if self.compression().is_ok_and(str::is_empty) {
            "zip"
        } else {
            "tar"
        }]
    }

    fn effects(&self) -> Effects {
        Effects::none()
            .write(Effect::Path(self.path.clone()))
            .read_if(self.from.clone().map(Effect::Path))
            .read_if(self.from.clone().map(Effect::Tree))
            .read_if(self.owner.clone().map(Effect::User))
            .read_if(self.group.clone().map(Effect::Group))
    }
}
