//! The resource type that implements `line`, `block`, `ini_setting`, `replacement` and `hosts_entry`.

use super::block::Block;
use super::document_setting::DocumentSetting;
use super::hosts_entry::HostNames;
use super::ini_setting::Setting;
use super::line::Line;
use super::replacement;
use super::text::{Lines, Pattern};
use crate::kinds::accounts::access_files::{AccessFile, find_admin, find_stock_rule};
use crate::kinds::accounts::login::reason_to_keep_lines;
use crate::kinds::files::existing_entry::require_lasting_target;
use crate::kinds::files::file::{File, path_digest};
use crate::kinds::files::shared_config::SharedConfig;
use crate::kinds::files::symlink::Symlink;
use crate::kinds::prelude::*;
use crate::model::{Catalog, Entry, SecretForm, StandIns, is_public};
use crate::sort::OrderBy as _;
use std::any::Any;
use std::fmt;
use std::sync::{Mutex, PoisonError};

/// A managed part of a file, such as a line or a block; see [`line()`](crate::kinds::line()),
/// [`block()`](crate::kinds::block()), [`ini_setting()`](crate::kinds::ini_setting()),
/// [`replacement()`](crate::kinds::replacement()) and [`hosts_entry()`](crate::kinds::hosts_entry()).
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.edit", key = target)]
pub struct Edit {
    target: Target,
    rule: Rule,
    content: Option<Content>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    absent: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    create: bool,
    /// True if the edited lines may contain a secret and must be hidden in diffs. The flag cannot be derived from
    /// `content`: an edit without content may remove a line that holds a secret.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    secret: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    verify: Option<CommandLine>,
    /// Has no effect. Stored bundles and ledgers may have the field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    backups: Option<u16>,
}

/// The path of a file and the name of the edited part.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct Target(AbsPath, String);

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.0, self.1)
    }
}

/// The rule by which an edit finds and changes its part of a file.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Rule {
    Line(Line),
    Block(Block),
    Setting(Setting),
    Replacement(Pattern),
    Host(HostNames),
    Document(DocumentSetting),
}

/// Options common to all edit builders.
#[derive(Debug, Clone)]
pub(super) struct EditOptions {
    pub(in crate::kinds) path: String,
    pub(in crate::kinds) content: Option<ContentSource>,
    pub(in crate::kinds) absent: bool,
    pub(super) create: bool,
    pub(super) verify: Option<CommandLine>,
    pub(in crate::kinds) deferred_error: DeferredError,
}

impl EditOptions {
    pub(in crate::kinds) fn new(path: String) -> Self {
        Self {
            path,
            content: None,
            absent: false,
            create: false,
            verify: None,
            deferred_error: DeferredError::default(),
        }
    }

    fn target(&self, part: &str) -> Result<Target> {
        Ok(Target(AbsPath::new(&self.path)?, visible(part).replace('\t', "\\t")))
    }

    pub(in crate::kinds) fn identity(&self, part: &str) -> Result<ResourceId> {
        Ok(ResourceId::new(Edit::KIND, self.target(part)?.to_string())?)
    }

    /// Converts `text` to a pattern. An invalid regular expression is reported later, when the edit is built.
    pub(super) fn parse_pattern(&mut self, text: &str) -> Pattern {
        let pattern = Pattern(text.to_owned());
        self.deferred_error.catch(pattern.matcher());
        pattern
    }

    /// Takes the content out of the options and renders it for a host. Fails if the builder received an invalid value.
    pub(super) fn take_content(&mut self, host: &HostView<'_>) -> Result<Option<Content>> {
        std::mem::take(&mut self.deferred_error).check()?;
        self.content.take().map(|source| source.resolve(host)).transpose()
    }

    pub(in crate::kinds) fn build(self, part: &str, rule: Rule, content: Option<Content>) -> Result<Edit> {
        // A set of settings applies `.create()` to all of them, also to those that remove a key.
        if self.absent && self.create && !matches!(rule, Rule::Document(_) | Rule::Setting(_)) {
            return Err(Error::message(
                "invalid edit: `.absent()` cannot be combined with `.create()`",
            ));
        }
        // An `.absent()` edit without content removes lines whose text is not known in advance. Hide those lines in
        // diffs, because they may contain a secret from an earlier run.
        let removes_unknown = self.absent && content.is_none() && !matches!(rule, Rule::Host(_));
        let edit = Edit {
            target: self.target(part)?,
            secret: removes_unknown || content.as_ref().is_some_and(Content::is_secret),
            rule,
            content,
            absent: self.absent,
            create: self.create && !self.absent,
            verify: self.verify,
            backups: None,
        };
        // Try the edit with sample values, to report invalid content before any host is contacted.
        let sample = edit.sample_content();
        match &edit.rule {
            Rule::Replacement(pattern) => replacement::validate(pattern, sample.as_deref().unwrap_or_default())?,
            _ => drop(edit.apply_rule(&mut Lines::default(), sample.as_deref())?),
        }
        Ok(edit)
    }
}

/// Returns the bytes of the content, or `None` if it contains secrets or observed values.
pub(in crate::kinds) fn constant_bytes(content: &Content) -> Option<Vec<u8>> {
    let has_placeholders =
        |bytes: &[u8]| str::from_utf8(bytes).is_ok_and(|text| find_placeholders(text).next().is_some());
    content.plain_bytes().filter(|bytes| !has_placeholders(bytes))
}

/// The result of an edit that changes a file.
pub(crate) struct EditResult {
    pub(crate) content: Vec<u8>,
    pub(crate) diff: Diff,
}

impl Edit {
    /// Makes the edit apply to another file.
    pub(crate) fn move_to(&mut self, path: AbsPath) {
        self.target.0 = path;
    }

    /// Returns the path of the edited file.
    #[must_use]
    pub const fn path(&self) -> &AbsPath {
        &self.target.0
    }

    pub(crate) const fn content(&self) -> Option<&Content> {
        self.content.as_ref()
    }

    /// Returns whether the edit writes a secret. If such an edit creates the file, only the file's owner can read it.
    pub(crate) const fn writes_secret(&self) -> bool {
        self.secret && !self.absent && !matches!(self.rule, Rule::Host(_))
    }

    /// Returns whether the edit would create a missing file with read access for all users.
    pub(crate) const fn creates_world_readable_file(&self) -> bool {
        self.create && !self.writes_secret()
    }

    /// Returns whether the new text can contain parts of the old text.
    pub(crate) const fn has_back_references(&self) -> bool {
        match &self.rule {
            Rule::Line(line) => line.backrefs,
            Rule::Replacement(_) => true,
            _ => false,
        }
    }

    /// Returns the content, with each secret replaced by its actual value.
    fn reveal_content(&self, system: &dyn ReadSystem) -> Result<Option<Vec<u8>>> {
        let reveal = |content: &Content| match self.has_back_references() {
            true => content.reveal_with_doubled_backslashes(system),
            false => content.reveal(system),
        };
        self.content.as_ref().map(reveal).transpose()
    }

    /// Returns the content with sample values in place of its secrets and observed values.
    fn sample_content(&self) -> Option<Vec<u8>> {
        let content = self.content.as_ref()?;
        Some(constant_bytes(content).unwrap_or_else(|| match self.rule {
            Rule::Host(_) => b"192.0.2.1".to_vec(),
            _ => with_sample_values(&content.text_with_secrets_replaced("1")).into_bytes(),
        }))
    }

    /// Applies the edit's rule to `lines`, and returns whether they changed.
    fn apply_rule(&self, lines: &mut Lines<'_>, text: Option<&[u8]>) -> Result<bool> {
        let (revision, whole) = (lines.revision, text.unwrap_or_default());
        match (&self.rule, self.absent) {
            (Rule::Line(line), false) => line.set(lines, whole)?,
            (Rule::Line(line), true) => line.remove(lines, text)?,
            (Rule::Block(block), false) => block.insert_or_replace(lines, whole)?,
            (Rule::Block(block), true) => block.remove(lines)?,
            (Rule::Setting(setting), false) => setting.set(lines, text)?,
            (Rule::Setting(setting), true) => setting.remove(lines)?,
            (Rule::Document(setting), _) => setting.change(lines, text)?,
            (Rule::Host(names), false) => names.set(lines, whole)?,
            (Rule::Host(names), true) => names.remove(lines, text)?,
            (Rule::Replacement(pattern), _) => replacement::replace(pattern, lines, whole)?,
        }
        Ok(lines.revision != revision)
    }

    fn cannot_edit_error(&self, reason: impl ToString) -> Error {
        Error::System(SystemError::Path {
            action: "edit".to_owned(),
            path: self.path().clone(),
            why: reason.to_string(),
        })
    }

    /// Applies the edit to the declared content of a file. Returns `None` if the file keeps the content on the host, or
    /// if only the host can render the file or the edit.
    pub(crate) fn apply_to_file(&self, file: &File) -> Option<Result<File>> {
        let mut stand_ins = StandIns::default();
        let mut hide = |content: &Content, form| match content.plain_bytes() {
            Some(bytes) => Some(bytes),
            None => stand_ins.hide(content, form).map(String::into_bytes),
        };
        let declared = file.content().filter(|_| !file.keeps_content())?;
        let before = hide(declared, None)?;
        let text = match (&self.content, &self.rule) {
            (None, _) => None,
            (Some(text), Rule::Document(setting)) if text.plain_bytes().is_none() => {
                Some(hide(text, Some(setting.form_of_secrets()?))?)
            }
            (Some(text), Rule::Setting(_)) => Some(hide(text, Some(SecretForm::Ini))?),
            (Some(text), Rule::Line(_)) => Some(hide(text, Some(SecretForm::Line))?),
            (Some(text), _) => Some(hide(text, None)?),
        };

        let mut lines = Lines::parse(&before);
        let edited = self.apply_rule(&mut lines, text.as_deref()).and_then(|_| {
            let is_plain = self
                .content
                .iter()
                .chain([declared])
                .all(|it| it.plain_bytes().is_some());
            match (lines.to_bytes(), is_plain) {
                (after, _) if after == before => Ok(declared.clone()),
                (after, true) => Ok(Content::bytes(&after)),
                (after, false) => String::from_utf8(after)
                    .map(|after| stand_ins.restore(&after))
                    .map_err(|_| Error::message("the edit changes a part of a secret: narrow its pattern")),
            }
        });
        Some(edited.and_then(|content| file.with_edited_content(content, self.verify.as_ref())))
    }

    /// Applies the edit to `current`, the content of the file (`None` if the file is missing). Returns `None` if
    /// nothing changes.
    pub(crate) fn apply_to_content(
        &self,
        current: Option<&[u8]>,
        system: &dyn ReadSystem,
    ) -> Result<Option<EditResult>> {
        if current.is_none() && !self.create && !self.absent {
            return Err(self.missing_file_error(system));
        }
        let bytes = current.unwrap_or_default();
        if bytes.starts_with(b"\xff\xfe") || bytes.starts_with(b"\xfe\xff") {
            return Err(self.cannot_edit_error("it is UTF-16; expected an encoding that extends ASCII, such as UTF-8"));
        }
        if !bytes.contains(&b'\n') && bytes.contains(&b'\r') {
            return Err(
                self.cannot_edit_error("its lines end with CR only; expected LF or CRLF; convert the line endings")
            );
        }
        let text = self.reveal_content(system)?;
        let modify = |lines: &mut Lines<'_>| {
            self.apply_rule(lines, text.as_deref())
                .map_err(|error| self.cannot_edit_error(error))
        };
        let mut lines = Lines::parse(bytes);
        if !modify(&mut lines)? {
            return Ok(None);
        }
        let content = lines.to_bytes();
        if modify(&mut Lines::parse(&content))? {
            return Err(self.cannot_edit_error(NEVER_CONVERGES_MESSAGE));
        }
        if let (Rule::Line(line), Some(text), true) = (&self.rule, &text, self.secret) {
            line.require_pattern_matches_secret_line(text)
                .map_err(|error| self.cannot_edit_error(error))?;
        }
        let mut diff = Lines::parse(bytes).diff(&lines, self.secret);
        if current.is_none() {
            diff.push("exists", false, true);
        }
        Ok(Some(EditResult { content, diff }))
    }

    fn missing_file_error(&self, system: &dyn ReadSystem) -> Error {
        if system.is_simulated() {
            return Error::System(SystemError::Unknowable {
                system: "a simulated host".into(),
                what: format!("the content of {}", self.path()),
            });
        }
        if let Ok(Some(entry)) = system.entry(self.path())
            && let PathKind::Symlink(target) = entry.kind
        {
            return self.cannot_edit_error(format!(
                "it is a dangling symbolic link to {target:?}; create the target first, or correct the link"
            ));
        }
        let hint = if self.has_back_references() {
            ""
        } else {
            ", or add `.create()`"
        };
        self.cannot_edit_error(format!(
            "no such file; name the package that contains it in `.after(…)`{hint}"
        ))
    }

    /// Compares `current`, the content of the file, with the result of this edit.
    pub(crate) fn compare(&self, current: Option<&[u8]>, system: &dyn ReadSystem) -> Result<Check> {
        let Some(EditResult { mut diff, .. }) = self.apply_to_content(current, system)? else {
            return Ok(Check::NoChange);
        };
        let (path, target) = (self.path(), system.resolve(self.path())?);
        if matches!(system.entry(path)?.map(|entry| entry.kind), Some(PathKind::Symlink(_))) {
            require_lasting_target(path, &target, "")?;
            diff.push("real path", path.as_str(), target.as_str());
        }
        system.require_changeable(&target, PathChange::Write)?;
        Ok(diff.into())
    }

    /// Returns the opposite edit, which removes the lines written by this one. The opposite edit contains no secrets or
    /// observed values. Returns `None` if this edit is itself a removal, or uses back references.
    fn removal_edit(&self) -> Option<Self> {
        if self.absent || self.has_back_references() {
            return None;
        }
        let is_needed = matches!(self.rule, Rule::Line(_) | Rule::Host(_));
        let content = self.content.as_ref();
        Some(Self {
            content: content
                .filter(|content| is_needed && constant_bytes(content).is_some())
                .cloned(),
            absent: true,
            create: false,
            ..self.clone()
        })
    }

    /// Returns whether `inverse` undoes the line that this edit would replace.
    pub(crate) fn succeeds(&self, inverse: &dyn Resource, system: &dyn ReadSystem) -> bool {
        let inverse = as_kind::<Self>(inverse).filter(|inverse| inverse.path() == self.path());
        inverse.is_some_and(|inverse| {
            let replaced = self.find_replaced_line(system).unwrap_or_default();
            matches!(inverse.apply_to_content(Some(replaced.as_bytes()), system), Ok(Some(_)))
        })
    }

    /// Returns the line of the host that this edit would replace.
    fn find_replaced_line(&self, system: &dyn ReadSystem) -> Option<String> {
        let before = read_text(system, self.path()).ok()??;
        let after = self.apply_to_content(Some(before.as_bytes()), system).ok()??.content;
        let after = String::from_utf8_lossy(&after);
        let (replaced, _) = before.lines().zip(after.lines()).find(|(old, new)| old != new)?;
        (before.lines().count() == after.lines().count()).then(|| replaced.to_owned())
    }

    /// Returns the edit that changes the declared line of an administrator's rule to `line`. Adds no line.
    fn replace_admin_rule(&self, line: &str) -> Option<Self> {
        let content = AccessFile::of(self.path()).and(self.content.as_ref())?;
        let declared = String::from_utf8(constant_bytes(content)?).ok()?;
        find_admin(self.path(), &declared).filter(|_| matches!(self.rule, Rule::Line(_)))?;
        Some(Self {
            rule: Rule::Replacement(Pattern(format!(
                "^{}$",
                regex::escape(declared.trim_end_matches(['\r', '\n']))
            ))),
            content: Some(Content::bytes(line.replace('\\', r"\\").as_bytes())),
            absent: false,
            ..self.removal_edit()?
        })
    }

    /// Returns whether `content` already has the line, block or setting that this edit manages, even with another
    /// value.
    fn is_present_in(&self, content: &[u8]) -> bool {
        self.removal_edit().is_some_and(|removal| {
            let removed = removal.apply_rule(&mut Lines::parse(content), removal.sample_content().as_deref());
            removed.unwrap_or(true)
        })
    }

    /// Returns whether `owner`, the resource that manages a file, rules out edits by removing the file or setting its
    /// whole content.
    pub(crate) fn owner_prevents_edits(owner: &dyn Resource) -> bool {
        let any: &dyn Any = owner;
        let keeps_content = any.downcast_ref().is_some_and(File::keeps_content)
            || owner
                .behavior()
                .pruning()
                .is_some_and(|owner| owner.is_tree() && owner.writes_only_if_missing());
        owner.behavior().effects().removes || !(keeps_content || any.is::<Symlink>())
    }

    /// Finds an edit in `catalog` that now manages the lines of an orphaned edit. `inverse` is the resource with which
    /// `--prune` would remove these lines.
    pub(crate) fn find_edit_managing_orphaned_lines<'c>(
        inverse: &dyn Resource,
        catalog: &'c Catalog,
        system: &dyn ReadSystem,
    ) -> Option<&'c ResourceId> {
        let any: &dyn Any = inverse;
        let removal = any.downcast_ref::<Self>()?;
        let before = system.read(removal.path()).ok()??;
        let after = removal.apply_to_content(Some(&before), system).ok()??.content;
        let file = system.resolve(removal.path()).ok()?;
        let is_same_file = |path: &AbsPath| system.resolve(path).is_ok_and(|real| real == file);
        let is_successor = |entry: &&Entry| {
            entry.as_kind::<Self>().is_some_and(|edit| {
                is_same_file(edit.path()) && edit.is_present_in(&before) && !edit.is_present_in(&after)
            })
        };
        catalog.resources().find(is_successor).map(|entry| &entry.id)
    }

    /// Applies all `edits` of one file to sample content, to find two that contradict each other. Returns the index of
    /// the earlier edit and the index of the later edit that undoes it.
    pub(crate) fn find_contradiction(edits: &[&Self]) -> Option<(usize, usize)> {
        if Self::have_separate_keys(edits) {
            return None;
        }
        let samples: Vec<_> = edits.iter().map(|edit| edit.sample_content()).collect();
        let changes = |index: usize, lines: &mut Lines<'_>| {
            let changed = edits[index].apply_rule(lines, samples[index].as_deref());
            changed.unwrap_or(true)
        };
        // In an empty file, a replacement would match nothing, so it could never contradict another edit. Therefore
        // start with a file that already contains the new text of each replacement.
        let mut start = Lines::default();
        for (edit, sample) in edits.iter().zip(&samples) {
            if let (Rule::Replacement(_), Some(sample)) = (&edit.rule, sample)
                && !sample.contains(&b'\\')
            {
                start.splice(0..0, &Lines::parse(sample).iter().collect::<Vec<_>>());
            }
        }
        let mut lines = start.clone();
        for index in 0..edits.len() {
            changes(index, &mut lines);
        }
        let undone = (0..edits.len()).find(|index| changes(*index, &mut lines))?;
        let undoing = (0..edits.len()).find(|index| {
            changes(*index, &mut start);
            *index > undone && changes(undone, &mut start.clone())
        })?;
        Some((undone, undoing))
    }

    /// Returns whether all edits change different keys of one format, so that none can undo another.
    fn have_separate_keys(edits: &[&Self]) -> bool {
        let mut keys = Vec::new();
        for edit in edits {
            match (&edit.rule, edits.first().map(|first| &first.rule)) {
                (Rule::Host(names), Some(Rule::Host(_))) => keys.extend(names.keys()),
                (Rule::Document(setting), Some(Rule::Document(first))) => match setting.key_like(first) {
                    Some(key) => keys.push(key),
                    None => return false,
                },
                _ => return false,
            }
        }

        keys.order();
        keys.windows(2).all(|pair| !pair[1].starts_with(&pair[0]))
    }
}

/// The error message for an edit that would change the file again in every run.
pub(super) const NEVER_CONVERGES_MESSAGE: &str = "the pattern matches the result, so every run would change the file again; expected a pattern that excludes the result";

impl Access for Edit {
    fn grants(&self) -> Vec<Grant> {
        let text = self.content.as_ref().and_then(Content::redacted).unwrap_or_default();
        // A host has such a rule from its distribution, unless the inverse in the ledger says otherwise.
        let stock = find_stock_rule(self.path(), &text).and_then(|rule| self.replace_admin_rule(&rule));
        let revocation = stock.or_else(|| self.removal_edit());
        let grant = |(file, removal): (AccessFile, Self)| file.grant(&self.target.to_string(), &text, removal);
        Vec::from_iter(AccessFile::of(self.path()).zip(revocation).and_then(grant))
    }

    fn is_only_access(&self) -> bool {
        !self.grants().is_empty()
    }

    fn narrow_revocation(&self, _: Box<dyn Resource>) -> Option<Box<dyn Resource>> {
        None
    }

    fn reason_to_wait(&self, system: &dyn ReadSystem, _: &RunContext<'_>) -> Option<String> {
        let before = read_text(system, self.path()).ok()??;
        let after = self.apply_to_content(Some(before.as_bytes()), system).ok()??.content;
        let after = String::from_utf8_lossy(&after);
        let removed: Vec<&str> = before
            .lines()
            .filter(|line| !after.lines().any(|kept| kept == *line))
            .collect();
        reason_to_keep_lines(self.path(), &removed.join("\n"), system)
    }
}

impl Pruning for Edit {
    fn inverse_on(&self, system: &dyn ReadSystem, previous: Option<&dyn Resource>) -> Option<Box<dyn Resource>> {
        let replaced = match previous.and_then(as_kind::<Self>) {
            Some(previous) => previous
                .content
                .as_ref()
                .filter(|_| !previous.absent)?
                .redacted()?
                .replace(r"\\", r"\"),
            None => self.find_replaced_line(system)?,
        };
        Some(Box::new(self.replace_admin_rule(&replaced)?))
    }
}

impl Verification for Edit {
    fn test_change(&self, system: &dyn ReadSystem, _: &Diff, run: &RunContext<'_>) -> Result<()> {
        // The lint `secret-readable` has judged a declared mode.
        if self.writes_secret() && !run.has_declared_readers(self.path()) && is_public(system, self.path())? {
            return Err(Error::message(format!(
                "cannot write a secret to {0}: all users can read the file; declare who may read it, such as \
                 `file({0:?}).mode(0o640).group(…)`",
                self.path().as_str()
            )));
        }

        // A plan also asks about a file that an earlier change creates.
        let Some(current) = system.read(self.path())?.or_else(|| self.create.then(Vec::new)) else {
            return Ok(());
        };
        match SharedConfig::of(self.path()).zip(self.apply_to_content(Some(&current), system).ok().flatten()) {
            Some((config, edited)) => config.test_content(self.path(), &edited.content, system, run),
            None => Ok(()),
        }
    }

    fn warnings(&self, system: &dyn ReadSystem) -> Result<Vec<String>> {
        let declared = self.content.as_ref().and_then(Content::redacted).unwrap_or_default();
        SharedConfig::of(self.path()).map_or(Ok(Vec::new()), |config| config.warnings(self.path(), &declared, system))
    }

    fn fails_with_warnings(&self) -> bool {
        SharedConfig::of(self.path()).is_some_and(SharedConfig::is_certain)
    }
}

impl Converge for Edit {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        self.compare(system.read(self.path())?.as_deref(), system)
    }

    fn apply(&self, system: &dyn System, _: &Diff) -> Result<()> {
        // Edits of different paths can run in parallel, but two paths may be links to the same file. The lock keeps
        // such edits from overwriting each other.
        static EDIT_LOCK: Mutex<()> = Mutex::new(());
        let _editing = EDIT_LOCK.lock().unwrap_or_else(PoisonError::into_inner);
        let current = system.read(self.path())?;
        let Some(edited) = self.apply_to_content(current.as_deref(), system)? else {
            return Ok(());
        };
        let is_private = current.is_none() && self.writes_secret();
        let write = FileWrite {
            content: &edited.content,
            attributes: &PathAttributes {
                mode: is_private.then_some(Mode::SECRET),
                ..PathAttributes::UNMANAGED
            },
            verify: self.verify.as_ref(),
        };
        Ok(system.write_file(self.path(), &write)?)
    }

    fn verification(&self) -> Option<&dyn Verification> {
        (self.writes_secret() || !self.absent && SharedConfig::of(self.path()).is_some()).then_some(self)
    }

    fn work(&self, _: &Diff) -> Work {
        Work::Beside
    }

    fn makes(&self, diff: &Diff) -> Option<&AbsPath> {
        diff.has("exists").then(|| self.path())
    }

    fn image(&self, system: &dyn ReadSystem) -> Result<Option<String>> {
        path_digest(system, self.path()).map(Some)
    }

    fn creates(&self, system: &dyn ReadSystem, diff: &Diff, _: bool) -> Result<bool> {
        // The inverse puts the earlier rule back.
        if self.pruning().is_some() {
            return Ok(true);
        }

        let mut lines = diff.changes.iter().filter(|change| change.property.starts_with("line"));
        // A new key in JSON also changes the line before it, which gets a comma.
        Ok(
            (matches!(self.rule, Rule::Document(_)) || lines.all(|change| change.from == Shown::Absent))
                && !self.is_present_in(&system.read(self.path())?.unwrap_or_default()),
        )
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        self.removal_edit().map(|removal| Box::new(removal) as _)
    }

    fn access(&self) -> Option<&dyn Access> {
        AccessFile::of(self.path()).map(|_| self as _)
    }

    fn pruning(&self) -> Option<&dyn Pruning> {
        self.replace_admin_rule("").map(|_| self as _)
    }

    fn programs(&self) -> Vec<&str> {
        self.verify.iter().map(CommandLine::program).collect()
    }

    fn effects(&self) -> Effects {
        let Target(path, part) = self.target.clone();
        let effects = Effects::none()
            .read(Effect::Path(path.clone()))
            .write(Effect::FilePart(path, part));
        match &self.verify {
            Some(command) => effects.run(command),
            None => effects,
        }
    }
}

/// Defines the method `verify` for the builder of a file edit. The builder needs the field `options`.
macro_rules! verify_method {
    ($builder:ident) => {
        #[reference]
        impl $builder {
            /// Sets a command that validates the edited file before the old file is replaced. `{}` is the path of the
            /// new file: `.verify(["visudo", "-cf", "{}"])`.
            pub fn verify<W: Into<String>>(mut self, command: impl Words<W>) -> Self {
                let command = CommandLine::new(command.into_words());
                self.options.verify = self.options.deferred_error.catch(command);
                self
            }
        }
    };
}
pub(super) use verify_method;

/// Defines the method `create` for the builder of a file edit. The builder needs the field `options`.
macro_rules! create_method {
    ($builder:ident) => {
        #[reference]
        impl $builder {
            /// Creates the file if it is missing. The new file belongs to root and has mode 0644, or 0600 if this edit
            /// contains a secret.
            pub const fn create(mut self) -> Self {
                self.options.create = true;
                self
            }
        }
    };
}
pub(super) use create_method;

/// Defines the methods that choose where an edit inserts new lines. The builder needs the fields `options` and `rule`.
macro_rules! position_methods {
    ($builder:ident) => {
        #[reference]
        impl $builder {
            /// Adds new lines after the last line that matches a regular expression. If no line matches, adds them at
            /// the end of the file.
            pub fn insert_after<D>(mut self, pattern: impl Text<D>) -> Self {
                let pattern = pattern.as_text();
                self.rule.position = crate::kinds::edits::text::Position::After(self.options.parse_pattern(pattern));
                self
            }

            /// Adds new lines before the first line that matches a regular expression. If no line matches, adds them at
            /// the end of the file.
            pub fn insert_before<D>(mut self, pattern: impl Text<D>) -> Self {
                let pattern = pattern.as_text();
                self.rule.position = crate::kinds::edits::text::Position::Before(self.options.parse_pattern(pattern));
                self
            }

            /// Adds new lines at the start of the file instead of the end.
            pub fn insert_at_start(mut self) -> Self {
                self.rule.position = crate::kinds::edits::text::Position::Start;
                self
            }
        }
    };
}
pub(super) use position_methods;
