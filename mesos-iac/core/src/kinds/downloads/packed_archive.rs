use crate::kinds::files::file::{File, resolve_location};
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
            Ok(text + self.source()?.file_name())
        }
    }

    /// Writes the archive to `draft`. If the source is a symbolic link, packs its target under the name of the link.
    fn pack(&self, draft: &AbsPath, system: &dyn System) -> Result<()> {
        let (declared, real) = (self.source()?, system.resolve(self.source()?)?);
        let is_directory = |path: &AbsPath| {
            system
                .entry(path)
                .map(|entry| entry.is_some_and(|entry| entry.kind == PathKind::Directory))
        };
        let (name, argument);
        let (words, top) = match self.compression()? {
            "" => {
                // `zip` follows a link to a directory if `/.` comes after it, and reads its input for the name `-`.
                let is_tree = is_directory(&real)?;
                let slash = if is_tree && !is_directory(declared)? { "/." } else { "" };
                name = format!("./{}{slash}", declared.file_name());
                let mut words = vec!["zip", "--quiet", "--recurse-paths", "--no-wild"];
                words.extend(is_tree.then_some("--symlinks"));
                words.extend([draft.as_str(), name.as_str()]);
                (words, declared)
            }
            option => {
                name = declared
                    .file_name()
                    .replace('\\', r"\\")
                    .replace('&', r"\&")
                    .replace(',', r"\,");
                argument = format!("--transform=s,^[^/]*,{name},S");
                let mut words = vec!["tar", "--create", "--force-local", "--no-unquote", option];
                words.extend([argument.as_str(), "--file", draft.as_str(), "--", real.file_name()]);
                (words, &real)
            }
        };
        let invocation = invoke(words.iter().copied())?.directory(top.parent().unwrap_or_else(AbsPath::root));
        stdout_or_error(&words[..1], system.run(&invocation)?).map(drop)
    }

    /// Copies `draft` to the path, and records it as the archive of the source that `described` stands for.
    fn place(&self, draft: &AbsPath, described: &str, system: &dyn System) -> Result<()> {
        let (old, new) = (content_digest(&self.path, system)?, content_digest(draft, system)?);
        // If this run ends early, the path has one of the two archives.
        write_records(self, &[&old, &new], system)?;
        system.copy_file(draft, &self.path, &self.attributes())?;
        write_records(self, &[&new, described], system)
    }
}

fn content_digest(path: &AbsPath, system: &dyn ReadSystem) -> Result<String> {
    Ok(system
        .digest(path)?
        .map(|digest| digest.to_string())
        .unwrap_or_default())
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
        let described = self.describe_source(system)?;
        let is_recorded = |text: &str| has_record(self, text, system).map(|found| found == Some(true));
        match &entry {
            None => diff.push("content", Shown::Absent, self.source()?.as_str()),
            Some(entry) if entry.kind != PathKind::File || !is_recorded(&content_digest(&self.path, system)?)? => {
                return Err(Error::message(format!(
                    "cannot pack {}: no run has written this file, so its content would be lost; move it away",
                    self.path
                )));
            }
            Some(_) if !is_recorded(&described)? => diff.push("content", "outdated", self.source()?.as_str()),
            Some(_) => {}
        }
        if diff.has("content") {
            system.require_changeable(&self.path, PathChange::Write)?;
        }
        compare_attributes(&mut diff, entry.as_ref(), &self.attributes(), system)?;
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        if !diff.has("content") {
            return Ok(system.set_attributes(&self.path, &self.attributes())?);
        }
        // The description comes first, so that the next run notices a change during the packing.
        let described = self.describe_source(system)?;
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
        let placed = self
            .pack(&draft, system)
            .and_then(|()| self.place(&draft, &described, system));
        system.remove(&draft)?;
        placed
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
        match self.compression() {
            Ok("") => vec!["zip"],
            Ok("--no-auto-compress") | Err(_) => vec!["tar"],
            Ok(option) => vec!["tar", option.trim_start_matches('-')],
        }
    }

    fn effects(&self) -> Effects {
        Effects::none()
            .write(Effect::Path(self.path.clone()))
            .read_if(self.from.clone().map(Effect::Path))
            .read_if(self.from.clone().map(Effect::Tree))
            .read_if(self.owner.clone().map(Effect::User))
            .read_if(self.group.clone().map(Effect::Group))
    }

    fn compilation(&self) -> Option<&dyn Compilation> {
        Some(self)
    }
}

impl Compilation for PackedArchive {
    fn mode(&self) -> Option<Mode> {
        Some(self.mode)
    }
}
