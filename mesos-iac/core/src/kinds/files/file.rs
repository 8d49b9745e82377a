use super::existing_entry::{
    describe_entry, is_link_a_setting, path_conflict_with_replace_hint, require_lasting_target, require_replaceable,
};
use super::file_attributes::IMMUTABLE;
use super::shared_config::SharedConfig;
use crate::kinds::accounts::access_files::AccessFile;
use crate::kinds::accounts::login::reason_to_keep_lines;
use crate::kinds::edits::DataFormat;
use crate::kinds::packages::dpkg_divert::diverted_entry;
use crate::kinds::prelude::*;
use crate::model::{FileDraft, check_content_length};
use sha2::{Digest as _, Sha256};
use std::sync::Mutex;

/// A file with its content, owner, group and mode; see [`file()`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[expect(clippy::struct_excessive_bools, reason = "each is an option of the builder")]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.file", key = path, version = 2)]
#[resource(keep = "it was declared with `.only_if_missing()` and may have been edited since")]
pub struct File {
    path: AbsPath,
    present: bool,
    content: Option<Content>,
    attributes: PathAttributes,
    verify: Option<CommandLine>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    replace: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    only_if_missing: bool,
    /// Has no effect. Stored bundles and ledgers may have the field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    backups: Option<u16>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    immutable: bool,
    /// True if the definition itself gives a secret the mode 0600, which is otherwise only the default.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    has_exact_mode: bool,
    /// True in the inverse of a file whose content was not declared.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    holds_data: bool,
}

/// Ensures that a file exists with the given content, owner, group and mode.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(file("/etc/motd").content("Managed by mesos-iac\n").mode(0o644));
/// # Ok(())
/// # }
/// ```
///
/// Properties that are not set are left unchanged. A new file is owned by root and has mode 0644, or 0600 if the
/// content contains a secret. An existing file gets mode 0600 with a secret too, unless its mode already excludes
/// other users. The parent directory must exist: declare it, or the package that creates it.
///
/// The file is replaced atomically and keeps its ACL and extended attributes.
///
/// # Links
/// If the path is a symbolic link, the resource manages the file that the link points to, and plans show that file's
/// path. The resource fails unless root or the agent's user owns the link. It also fails if the linked file belongs to
/// a package or is lost at the next boot. For example, `/etc/resolv.conf` is often a link into `/run`. To replace the
/// link with a file, add [`replace_existing`](FileBuilder::replace_existing). Links in `/etc/systemd/system` are always
/// replaced, because following one would overwrite another unit.
#[derive(Debug, Clone, Builder)]
#[expect(clippy::struct_excessive_bools, reason = "each is an option of the builder")]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
#[builder(file, standalone)]
pub struct FileBuilder {
    #[param(argument)]
    path: String,
    #[param(skip, default = by_family())]
    names: ByFamily<String>,
    /// Ensures that the file does not exist.
    #[param(absent)]
    present: bool,
    /// Sets the content: text, bytes, a secret or a template. Unmanaged by default.
    content: Option<ContentSource>,
    #[param(skip)]
    attributes: PathAttributes,
    /// Sets a command that validates the new content before the file is replaced. `{}` is a placeholder for the new
    /// file's path: `.verify(["haproxy", "-c", "-f", "{}"])`. If the command's program is missing on the host, the run
    /// installs the declared packages before it writes the file.
    #[param(method = verify(command))]
    verify: Option<CommandLine>,
    /// Replaces a symbolic link or an empty directory at the path. Without this option, a link is followed, and a
    /// directory is an error.
    #[param(method = replace_existing)]
    replace: bool,
    /// Writes the content only if the file does not exist. Owner, group and mode stay managed. `--prune` keeps the
    /// file, because a user or program may have edited it.
    only_if_missing: bool,
    /// Makes the file immutable, as `chattr +i` does. mesos-iac temporarily clears the flag to change or remove the
    /// file. A run cannot revert changes to an immutable file. Sandboxes ignore this option.
    immutable: bool,
    deferred_error: DeferredError,
}

#[reference]
impl FileBuilder {
    /// Sets the content to a struct or a map, written as YAML. Secrets are escaped.
    pub fn yaml(self, data: impl Serialize) -> Self {
        self.data(DataFormat::Yaml, &data)
    }

    /// Sets the content to a struct or a map, written as JSON. Secrets are escaped.
    pub fn json(self, data: impl Serialize) -> Self {
        self.data(DataFormat::Json, &data)
    }

    /// Sets the content to a struct or a map, written as TOML. Secrets are escaped, and `None` omits its key.
    pub fn toml(self, data: impl Serialize) -> Self {
        self.data(DataFormat::Toml, &data)
    }

    /// Sets the content to a struct or a map, written as INI. A nested map is a section, and `None` omits its key.
    pub fn ini(self, data: impl Serialize) -> Self {
        self.data(DataFormat::Ini, &data)
    }

    fn data(mut self, format: DataFormat, data: &impl Serialize) -> Self {
        self.content = self.deferred_error.catch(format.write(data)).map(ContentSource::Ready);
        self
    }
}

named_on_method!(FileBuilder);
attribute_methods!(FileBuilder);

impl Declare for FileBuilder {
    type Out = File;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        let path = AbsPath::new(&self.path)?;
        Ok(ResourceId::new("core.file", path.as_str())?)
    }

    fn identity_on(&self, host: &HostView<'_>) -> Result<ResourceId> {
        match self.names.get(host)? {
            Some(path) => Ok(ResourceId::new("core.file", AbsPath::new(path)?.as_str())?),
            None => self.identity(),
        }
    }

    fn build(mut self, host: &HostView<'_>) -> Result<File> {
        self.path = self.names.get(host)?.unwrap_or(self.path);
        self.deferred_error.check()?;
        let content = self.content.map(|source| source.resolve(host)).transpose()?;
        if let Some(content) = &content {
            check_content_length(content.plain_length())
                .map_err(|reason| Error::message(format!("invalid content of {}: {reason}", self.path)))?;
        }
        let mut attributes = self.attributes;
        let is_secret = content.as_ref().is_some_and(Content::is_secret);
        let has_exact_mode = is_secret && attributes.mode == Some(Mode::SECRET);
        if attributes.mode.is_none() && is_secret {
            attributes.mode = Some(Mode::SECRET);
        }
        if !self.present && (content.is_some() || attributes != PathAttributes::default() || self.replace) {
            return Err(Error::message(format!(
                "invalid file {}: `.absent()` cannot be combined with content, owner, group, mode or `.replace_existing()`",
                self.path
            )));
        }
        let problem = if self.present && (self.path.ends_with('/') || self.path.ends_with("/.")) {
            Some("the path names a directory; add the name of the file, or use `directory(…)`")
        } else {
            (self.only_if_missing && content.is_none()).then_some("`.only_if_missing()` requires `.content(…)`")
        };
        if let Some(problem) = problem {
            return Err(Error::message(format!("invalid file {}: {problem}", self.path)));
        }
        Ok(File {
            path: AbsPath::new(&self.path)?,
            present: self.present,
            content,
            attributes,
            verify: self.verify,
            replace: self.replace,
            only_if_missing: self.only_if_missing,
            backups: None,
            immutable: self.immutable,
            has_exact_mode,
            holds_data: false,
        })
    }
}

impl File {
    /// Returns the path.
    #[must_use]
    pub const fn path(&self) -> &AbsPath {
        &self.path
    }

    /// Returns the content, if it is managed.
    #[must_use]
    pub const fn content(&self) -> Option<&Content> {
        self.content.as_ref()
    }

    /// Returns the content as text. In place of each secret, the text shows where the secret comes from. Returns `None`
    /// if the content is unmanaged or binary.
    #[must_use]
    pub fn text(&self) -> Option<String> {
        self.content.as_ref().and_then(Content::redacted)
    }

    /// Returns whether an existing file keeps its content.
    pub(crate) fn keeps_content(&self) -> bool {
        self.only_if_missing || self.content().is_none()
    }

    /// Returns a copy with the content that an edit has produced, and with the `verify` command of that edit.
    pub(in crate::kinds) fn with_edited_content(&self, content: Content, verify: Option<&CommandLine>) -> Result<Self> {
        if verify.is_some() && self.verify.is_some() && verify != self.verify.as_ref() {
            return Err(Error::message("the edit and its file have different `verify` commands"));
        }
        let mut file = self.clone();
        if content.is_secret() {
            file.attributes.mode.get_or_insert(Mode::SECRET);
        }
        file.content = Some(content);
        file.verify = file.verify.or(verify.cloned());
        Ok(file)
    }

    /// Returns whether this inverse would delete what a program or a person has written to a file without content.
    pub(crate) fn would_delete_data(&self, system: &dyn ReadSystem) -> bool {
        self.holds_data
            && system
                .digest(&self.path)
                .is_ok_and(|digest| digest.is_some_and(|it| it != Sha256Digest::of(b"")))
    }

    /// Returns whether the file should exist.
    #[must_use]
    pub const fn is_present(&self) -> bool {
        self.present
    }

    /// Returns the managed owner, group and mode.
    #[must_use]
    pub const fn attributes(&self) -> &PathAttributes {
        &self.attributes
    }

    /// Creates a resource that ensures that no file exists at `path`.
    #[doc(hidden)]
    #[must_use]
    pub const fn absent_at(path: AbsPath) -> Self {
        Self {
            path,
            present: false,
            content: None,
            attributes: PathAttributes::UNMANAGED,
            verify: None,
            replace: false,
            only_if_missing: false,
            backups: None,
            immutable: false,
            has_exact_mode: false,
            holds_data: false,
        }
    }

    /// Returns the content, with each secret replaced by its actual value.
    pub(crate) fn reveal_content(&self, system: &dyn ReadSystem) -> Result<Vec<u8>> {
        match &self.content {
            Some(content) => content.reveal_as_file(system),
            None => Ok(Vec::new()),
        }
    }

    const fn write_request<'a>(&'a self, content: &'a [u8]) -> FileWrite<'a> {
        FileWrite {
            content,
            attributes: &self.attributes,
            verify: self.verify.as_ref(),
        }
    }

    /// Returns whether the mode is only the default of a secret.
    fn has_default_mode(&self) -> bool {
        !self.has_exact_mode
            && self.attributes.mode == Some(Mode::SECRET)
            && self.content.as_ref().is_some_and(Content::is_secret)
    }

    fn format_for_diff(&self, bytes: &[u8]) -> Shown {
        if self.content.as_ref().is_some_and(Content::is_secret) {
            Shown::Secret
        } else {
            Shown::content(bytes)
        }
    }
}

impl File {
    /// Returns the directory of a drop-in of systemd, which the resource creates if it is missing.
    pub(crate) fn drop_in_directory(&self) -> Option<AbsPath> {
        let name = self.path.as_str().strip_prefix("/etc/systemd/")?;
        let (unit, file) = name.strip_prefix("system/").unwrap_or(name).split_once(".d/")?;
        self.path
            .parent()
            .filter(|_| self.present && !unit.contains('/') && !file.contains('/'))
    }

    fn create_drop_in_directory(&self, system: &dyn System) -> Result<()> {
        // Two drop-ins of a unit may be written at the same time.
        static LOCK: Mutex<()> = Mutex::new(());
        match self.drop_in_directory().map(|_| LOCK.lock()) {
            Some(_guard) => create_parents(system, &self.path),
            None => Ok(()),
        }
    }

    /// Returns whether a link at the path is replaced, not followed.
    fn replaces_links(&self) -> bool {
        self.replace || is_link_a_setting(&self.path)
    }

    fn check_absent(&self, system: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        match system.entry(&self.path)?.map(|entry| entry.kind) {
            None => {}
            Some(PathKind::File | PathKind::Symlink(_)) => {
                diff.push("exists", true, false);
                self.require_changeable(system, &self.path, PathChange::Remove)?;
            }
            Some(other) => {
                return Err(SystemError::Path {
                    action: "remove the file".to_owned(),
                    path: self.path.clone(),
                    why: format!("it is {other}"),
                }
                .into());
            }
        }
        Ok(diff.into())
    }

    /// Compares the file with its desired state, and adds the differences to `diff`. `current` is `None` if the file
    /// does not exist yet.
    fn compare(&self, diff: &mut Diff, current: Option<&PathEntry>, system: &dyn ReadSystem) -> Result<()> {
        let desired = self
            .content
            .as_ref()
            .filter(|_| !self.only_if_missing || current.is_none())
            .map(|content| content.reveal_as_file(system))
            .transpose()?;
        match (current, desired) {
            (Some(_), Some(desired)) => {
                let current = system.read(&self.path)?.unwrap_or_default();
                if current != desired {
                    diff.push(
                        "content",
                        self.format_for_diff(&current),
                        self.format_for_diff(&desired),
                    );
                }
            }
            (Some(_), None) => {}
            (None, desired) => diff.push(
                "content",
                Shown::Absent,
                self.format_for_diff(&desired.unwrap_or_default()),
            ),
        }
        let original = if current.is_none() {
            diverted_entry(system, &self.path)?
        } else {
            None
        };
        // A replacement must not inherit the set-ID bits.
        let plain = |mode: Mode| Mode::new(mode.bits() & 0o777).ok();
        let inherited =
            original.map(|original| self.attributes_or(original.mode.and_then(plain), original.owner, original.group));
        compare_attributes(diff, current, inherited.as_ref().unwrap_or(&self.attributes), system)?;
        if self.manages_immutable_flag(system) && (current.is_none() || system.flags(&self.path)? & IMMUTABLE == 0) {
            diff.push("immutable", current.map(|_| false), true);
        }
        Ok(())
    }

    fn manages_immutable_flag(&self, system: &dyn ReadSystem) -> bool {
        self.immutable && !system.is_simulated()
    }

    /// Returns the current `chattr` flags of the file. If this resource follows a link, returns the flags of the link's
    /// target. Returns `None` if the flags are unmanaged or the file does not exist.
    fn current_flags(&self, system: &dyn ReadSystem) -> Result<Option<u32>> {
        if !self.manages_immutable_flag(system) {
            return Ok(None);
        }
        let Some(path) = self.location(system)? else {
            return Ok(None);
        };
        let is_file = system.entry(&path)?.is_some_and(|entry| entry.kind == PathKind::File);
        Ok(is_file.then(|| system.flags(&path)).transpose()?)
    }

    /// Fails if the path cannot be changed. An immutable path is accepted if this resource manages the immutable flag,
    /// because the resource then clears the flag for the change.
    fn require_changeable(&self, system: &dyn ReadSystem, path: &AbsPath, change: PathChange) -> Result<()> {
        match self.current_flags(system)? {
            Some(flags) if flags & IMMUTABLE != 0 => Ok(()),
            _ => Ok(system.require_changeable(path, change)?),
        }
    }

    fn apply_change(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        if !self.present {
            return Ok(system.remove(&self.path)?);
        }
        if diff.has("type") {
            let content = match diff.has("content") {
                true => self.reveal_content(system)?,
                false => system.read(&self.path)?.unwrap_or_default(),
            };
            return Ok(system.replace_with_file(&self.path, &self.write_request(&content))?);
        }
        if !diff.has("content") {
            return Ok(system.set_attributes(&system.resolve(&self.path)?, &self.attributes_in(diff))?);
        }
        self.create_drop_in_directory(system)?;
        let (content, attributes) = (self.reveal_content(system)?, self.attributes_in(diff));
        Ok(system.write_file(
            &self.path,
            &FileWrite {
                attributes: &attributes,
                ..self.write_request(&content)
            },
        )?)
    }

    /// Checks the file that the symbolic link at this path points to. If that file exists, it must be a regular file.
    /// It must also pass [`require_lasting_target`] if this resource manages its content or has to change it.
    fn check_link_target(&self, system: &dyn ReadSystem) -> Result<Check> {
        let target = system.resolve(&self.path)?;
        let require_own = || {
            let hint = "to replace the link by a file, add `.replace_existing()`; ";
            require_lasting_target(&self.path, &target, hint)
        };
        if self.content.is_some() && !self.only_if_missing {
            require_own()?;
        }
        let entry = system.entry(&target)?;
        if let Some(other) = entry.as_ref().filter(|entry| entry.kind != PathKind::File) {
            return Err(path_conflict_with_replace_hint(&self.path, &other.kind, "a file").into());
        }
        let mut diff = Diff::new();
        self.compare(&mut diff, entry.as_ref(), system)?;
        if !diff.is_empty() {
            require_own()?;
            self.require_changeable(system, &target, required_change(&diff))?;
            diff.push("real path", self.path.as_str(), target.as_str());
        }
        Ok(diff.into())
    }
}

/// Returns the kind of change that `diff` requires: a write of the file, or only a change of its attributes.
fn required_change(diff: &Diff) -> PathChange {
    match diff.has("content") || diff.has("type") {
        true => PathChange::Write,
        false => PathChange::Attributes,
    }
}

impl File {
    /// Returns the declared attributes, with the given values for those that are not declared.
    fn attributes_or(&self, mode: Option<Mode>, owner: Option<String>, group: Option<String>) -> PathAttributes {
        let own = self.attributes.clone();
        PathAttributes {
            mode: own.mode.or(mode),
            owner: own.owner.or(owner),
            group: own.group.or(group),
        }
    }

    /// Returns the attributes that a change sets. A file that takes the place of a diverted file inherits from it.
    fn attributes_in(&self, diff: &Diff) -> PathAttributes {
        let value = |property| diff.change(property).map(|change| change.to.to_string());
        let mut attributes = self.attributes_or(
            value("mode").and_then(|mode| mode.parse().ok()),
            value("owner"),
            value("group"),
        );
        attributes
            .mode
            .take_if(|_| self.has_default_mode() && !diff.has("mode"));
        attributes
    }
}

impl Converge for File {
    fn merged_with(&self, other: &dyn Resource, host: &HostView<'_>) -> Option<Result<Box<dyn Resource>>> {
        let other: &Self = (other as &dyn std::any::Any).downcast_ref()?;
        let mut merge = crate::model::Merge::default();
        // `only_if_missing` qualifies the content, so the two count as one property.
        let content = |file: &Self| file.content.clone().map(|content| (content, file.only_if_missing));
        let (content, only_if_missing) = merge.either("content", &content(self), &content(other)).unzip();
        let mut attributes = merge.attributes("attributes", &self.attributes, &other.attributes);
        // Only the declaration with the secret decides who may read it.
        for secret in [self, other]
            .into_iter()
            .filter(|file| file.content.as_ref().is_some_and(Content::is_secret))
        {
            merge.equal("access to a secret", &secret.attributes, &attributes);
        }
        if [self, other]
            .iter()
            .all(|file| file.has_default_mode() || file.attributes.mode.is_none())
        {
            attributes.mode = None;
        }
        let builder = FileBuilder {
            path: self.path.to_string(),
            present: merge.equal("present", &self.present, &other.present),
            content: content.map(ContentSource::Ready),
            attributes,
            verify: merge.either("verify", &self.verify, &other.verify),
            replace: merge.equal("replace", &self.replace, &other.replace),
            only_if_missing: only_if_missing.unwrap_or_default(),
            immutable: merge.equal("immutable", &self.immutable, &other.immutable),
            names: by_family(),
            deferred_error: DeferredError::default(),
        };
        Some(merge.finish().and_then(|()| Ok(Box::new(builder.build(host)?) as _)))
    }

    fn validate(&self) -> Result<()> {
        validate_ownership(&self.attributes)
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        if !self.present {
            return self.check_absent(system);
        }
        let entry = system.entry(&self.path)?;
        let mut diff = Diff::new();
        match entry.as_ref().map(|entry| &entry.kind) {
            None | Some(PathKind::File) => self.compare(&mut diff, entry.as_ref(), system)?,
            Some(PathKind::Symlink(_)) if !self.replaces_links() => return self.check_link_target(system),
            Some(kind) if self.replace || matches!(kind, PathKind::Symlink(_)) => {
                require_replaceable(system, &self.path, kind)?;
                diff.push("type", describe_entry(kind), PathKind::File.to_string());
                if self.content.is_some() || *kind == PathKind::Directory {
                    self.compare(&mut diff, None, system)?;
                } else {
                    // No content is declared, so the file that replaces the link gets the content of the link's target.
                    // Read the target now, to fail early if it is unreadable.
                    system.read(&self.path)?;
                    compare_attributes(&mut diff, None, &self.attributes, system)?;
                }
            }
            Some(other) => return Err(path_conflict_with_replace_hint(&self.path, other, "a file").into()),
        }
        if !diff.is_empty() {
            self.require_changeable(system, &self.path, required_change(&diff))?;
        }
        Ok(diff.into())
    }

    fn check_in_run(&self, system: &dyn ReadSystem, run: &RunContext<'_>) -> Result<Check> {
        let Check::Change(mut diff) = self.check(system)? else {
            return Ok(Check::NoChange);
        };
        // A service may read the file through its group.
        if self.has_default_mode() && !run.is_created() {
            let excludes_others = |shown: &Shown| {
                shown
                    .to_string()
                    .parse()
                    .is_ok_and(|mode: Mode| mode.bits().is_multiple_of(0o10))
            };
            diff.changes
                .retain(|change| change.property != "mode" || !excludes_others(&change.from));
            if diff.changes.iter().all(|change| change.property == "real path") {
                return Ok(Check::NoChange);
            }
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        if let Some(flags) = self.current_flags(system)? {
            system.set_flags(&self.path, flags & !IMMUTABLE)?;
        }
        let changed = self.apply_change(system, diff);
        // Set the immutable flag even if the change failed, so that the old file stays protected.
        let protected = match self.current_flags(system)? {
            Some(flags) => system.set_flags(&self.path, flags | IMMUTABLE),
            None => Ok(()),
        };
        changed?;
        Ok(protected?)
    }

    fn work(&self, _: &Diff) -> Work {
        Work::Beside
    }

    fn makes(&self, diff: &Diff) -> Option<&AbsPath> {
        (self.present && diff.has("content") && self.drop_in_directory().is_none()).then_some(&self.path)
    }

    fn draft<'s>(&self, system: &'s dyn System, diff: &Diff) -> Result<Option<Box<dyn FileDraft + 's>>> {
        if !self.present || !diff.has("content") || diff.has("type") || self.immutable {
            return Ok(None);
        }
        self.create_drop_in_directory(system)?;
        let (content, attributes) = (self.reveal_content(system)?, self.attributes_in(diff));
        Ok(system.draft_file(
            &self.path,
            &FileWrite {
                attributes: &attributes,
                ..self.write_request(&content)
            },
        )?)
    }

    fn image(&self, system: &dyn ReadSystem) -> Result<Option<String>> {
        path_digest(system, &self.path).map(Some)
    }

    fn location(&self, system: &dyn ReadSystem) -> Result<Option<AbsPath>> {
        resolve_location(system, &self.path, self.present && !self.replaces_links())
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        (self.present && !self.only_if_missing).then(|| {
            Box::new(Self {
                holds_data: self.content.is_none(),
                immutable: self.immutable,
                ..Self::absent_at(self.path.clone())
            }) as _
        })
    }

    fn lasts(&self) -> bool {
        self.immutable
    }

    fn programs(&self) -> Vec<&str> {
        self.verify.iter().map(CommandLine::program).collect()
    }

    fn effects(&self) -> Effects {
        let mut effects = Effects::none()
            .write(Effect::Path(self.path.clone()))
            .read_if(self.attributes.owner.clone().map(Effect::User))
            .read_if(self.attributes.group.clone().map(Effect::Group))
            .removing(!self.present);
        if self.immutable {
            effects = effects.write(Effect::Flags(self.path.clone()));
        }
        match &self.verify {
            Some(command) => effects.run(command),
            None => effects,
        }
    }

    fn verification(&self) -> Option<&dyn Verification> {
        SharedConfig::of(&self.path).filter(|_| self.present).map(|_| self as _)
    }

    fn access(&self) -> Option<&dyn Access> {
        // Without its main file, sudo allows nothing to anyone.
        AccessFile::of(&self.path)
            .filter(|_| self.path.as_str() != "/etc/sudoers")
            .map(|_| self as _)
    }

    fn pruning(&self) -> Option<&dyn Pruning> {
        Some(self)
    }

    fn compilation(&self) -> Option<&dyn Compilation> {
        Some(self)
    }
}

impl Verification for File {
    fn test_change(&self, system: &dyn ReadSystem, diff: &Diff, run: &RunContext<'_>) -> Result<()> {
        match SharedConfig::of(&self.path).filter(|_| diff.has("content")) {
            Some(config) => config.test_content(&self.path, &self.reveal_content(system)?, system, run),
            None => Ok(()),
        }
    }

    fn warnings(&self, system: &dyn ReadSystem) -> Result<Vec<String>> {
        let declared = self.text().unwrap_or_default();
        SharedConfig::of(&self.path).map_or(Ok(Vec::new()), |config| config.warnings(&self.path, &declared, system))
    }

    fn fails_with_warnings(&self) -> bool {
        SharedConfig::of(&self.path).is_some_and(SharedConfig::is_certain)
    }
}

impl Compilation for File {
    fn mode(&self) -> Option<Mode> {
        self.attributes.mode
    }
}

impl Access for File {
    fn grants(&self) -> Vec<Grant> {
        let text = self.text().filter(|_| !self.keeps_content()).unwrap_or_default();
        let revocation = Self {
            immutable: self.immutable,
            ..Self::absent_at(self.path.clone())
        };
        Vec::from_iter(AccessFile::of(&self.path).and_then(|file| file.grant(self.path.as_str(), &text, revocation)))
    }

    fn is_only_access(&self) -> bool {
        let restrictions = AccessFile::of(&self.path).and_then(|file| file.find_restrictions(&self.text()?));
        !self.grants().is_empty() && restrictions.is_none()
    }

    fn narrow_on_host(&self, system: &dyn ReadSystem) -> Option<Box<dyn Resource>> {
        let restrictions = AccessFile::of(&self.path)?.find_restrictions(&read_text(system, &self.path).ok()??)?;
        Some(Box::new(Self {
            present: true,
            content: Some(Content::bytes(restrictions.as_bytes())),
            ..self.clone()
        }))
    }

    fn narrow_revocation(&self, _: Box<dyn Resource>) -> Option<Box<dyn Resource>> {
        None
    }

    fn reason_to_wait(&self, system: &dyn ReadSystem, _: &RunContext<'_>) -> Option<String> {
        reason_to_keep_lines(&self.path, &read_text(system, &self.path).ok()??, system)
    }

    fn is_needless(&self, system: &dyn ReadSystem) -> bool {
        let text = read_text(system, &self.path).map(Option::unwrap_or_default);
        text.is_ok_and(|text| !AccessFile::of(&self.path).is_some_and(|file| file.gives_access(&text)))
    }
}

impl Pruning for File {
    fn writes_only_if_missing(&self) -> bool {
        self.only_if_missing
    }
}

/// Returns a digest of the kind, owner, group, mode and content at a path. Links are followed.
///
/// The digest is stored on the host. Only root may read it, because another user could use it to guess a weak secret in
/// the content.
pub(in crate::kinds) fn path_digest(system: &dyn ReadSystem, path: &AbsPath) -> Result<String> {
    let resolved = system.resolve(path)?;
    let Some(entry) = system.entry(&resolved)? else {
        return Ok("absent".to_owned());
    };
    let mut digest = Sha256::new();
    digest.update(format!(
        "{:?} {:?} {:?} {:?}\n",
        entry.kind, entry.mode, entry.owner, entry.group
    ));
    if entry.kind == PathKind::File {
        digest.update(system.read(&resolved)?.unwrap_or_default());
    }
    Ok(hex(&digest.finalize()))
}

/// Returns the path with the links in its parent directories resolved. If `follows_link` is set, a link in the last
/// component is resolved too.
pub(in crate::kinds) fn resolve_location(
    system: &dyn ReadSystem,
    path: &AbsPath,
    follows_link: bool,
) -> Result<Option<AbsPath>> {
    if follows_link {
        return Ok(Some(system.resolve(path)?));
    }
    let Some(parent) = path.parent() else {
        return Ok(Some(path.clone()));
    };
    Ok(Some(system.resolve(&parent)?.join(path.file_name())?))
}

/// Defines the builder methods `mode`, `owner` and `group`. They forward to the `FileBuilder` in the builder's field
/// `file`.
macro_rules! file_methods {
    ($builder:ident) => {
        #[reference]
        impl $builder {
            /// Sets the permission bits, such as `0o640`.
            pub fn mode<M: TryInto<Mode, Error: Into<Error>>>(mut self, mode: M) -> Self {
                self.file = self.file.mode(mode);
                self
            }

            /// Sets the owner, by name or numeric ID. Unmanaged by default.
            pub fn owner<D>(mut self, user: impl Text<D>) -> Self {
                let user = user.as_text();
                self.file = self.file.owner(user);
                self
            }

            /// Sets the group, by name or numeric ID. Unmanaged by default.
            pub fn group<D>(mut self, group: impl Text<D>) -> Self {
                let group = group.as_text();
                self.file = self.file.group(group);
                self
            }
        }
    };
}
pub(in crate::kinds) use file_methods;
