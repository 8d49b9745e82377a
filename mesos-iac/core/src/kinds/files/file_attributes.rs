use super::tree::missing_path_error;
use crate::collect::CollectTree as _;
use crate::kinds::prelude::*;
use std::collections::BTreeMap;

/// The kernel's flag for an immutable file.
pub(super) const IMMUTABLE: u32 = 0x10;

/// The supported attributes. Each entry has the `chattr` letter, the kernel flag and the name shown in diffs.
const ATTRIBUTES: [(char, u32, &str); 7] = [
    ('a', 0x20, "append only"),
    ('A', 0x80, "no atime updates"),
    ('C', 0x0080_0000, "no copy on write"),
    ('d', 0x40, "no dump"),
    ('D', 0x0001_0000, "synchronous directory updates"),
    ('i', IMMUTABLE, "immutable"),
    ('S', 0x08, "synchronous updates"),
];

/// Ensures that a file or directory has the given `chattr` attributes, such as immutable or append-only.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(file_attributes("/var/log/audit.log").append_only().with("d"));
/// # Ok(())
/// # }
/// ```
///
/// Other attributes are left unchanged. The path must exist. Symbolic links are followed. The host does not need
/// `chattr`. `--prune` clears the attributes that this resource sets, unless the path had any of them before it was
/// managed. Sandboxes report the result as unknown.
///
/// While a path is immutable or append-only, other resources cannot change it. To manage the content of an immutable
/// file, use [`file(…).immutable()`](crate::kinds::FileBuilder::immutable) instead.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource, Builder)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.file-attributes", key = path)]
#[builder(file_attributes, check = check_options)]
pub struct FileAttributes {
    #[param(argument)]
    path: AbsPath,
    /// The managed attributes, keyed by `chattr` letter. `true` sets an attribute and `false` clears it.
    #[param(skip)]
    letters: BTreeMap<char, bool>,
}

#[reference]
impl FileAttributesBuilder {
    /// Prevents all changes, even by root (`chattr +i`).
    pub fn immutable(self) -> Self {
        self.with("i")
    }

    /// Allows only appending (`chattr +a`).
    pub fn append_only(self) -> Self {
        self.with("a")
    }

    /// Sets the attributes with the given `chattr` letters. The supported letters are `aACdDiS`.
    pub fn with<D>(self, letters: impl Text<D>) -> Self {
        let letters = letters.as_text();
        self.set_desired_state(letters, true)
    }

    /// Clears the attributes with the given `chattr` letters. The supported letters are `aACdDiS`.
    pub fn without<D>(self, letters: impl Text<D>) -> Self {
        let letters = letters.as_text();
        self.set_desired_state(letters, false)
    }

    fn set_desired_state(mut self, letters: &str, is_set: bool) -> Self {
        for letter in letters.chars() {
            let problem = if ATTRIBUTES.iter().all(|(known, ..)| *known != letter) {
                "expected one of the letters `aACdDiS`"
            } else if self.resource.letters.insert(letter, is_set) == Some(!is_set) {
                "it is both set and cleared"
            } else {
                continue;
            };
            let error = Error::message(format!("invalid file attribute {letter:?}: {problem}"));
            self.deferred_error.catch(Err::<(), _>(error));
        }
        self
    }
}

impl FileAttributes {
    fn check_options(&self) -> Result<()> {
        if self.letters.is_empty() {
            return Err(Error::message(format!(
                "incomplete file attributes of {}: expected at least one attribute, such as `.immutable()`",
                self.path
            )));
        }
        Ok(())
    }

    /// Returns the kernel flag, the name and the desired state of each managed attribute.
    fn managed_attributes(&self) -> impl Iterator<Item = (u32, &'static str, bool)> {
        let attributes = ATTRIBUTES.into_iter();
        attributes.filter_map(|(letter, flag, name)| Some((flag, name, *self.letters.get(&letter)?)))
    }

    fn sets_any_attribute(&self) -> bool {
        self.letters.values().any(|is_set| *is_set)
    }
}

impl Converge for FileAttributes {
    merge_method!({
        path: equal, letters: entries,
    });

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let flags = match system.entry(&system.resolve(&self.path)?)? {
            Some(_) => system.flags(&self.path)?,
            None if system.is_simulated() && self.sets_any_attribute() => {
                return Err(missing_path_error(&self.path, system));
            }
            None => 0,
        };
        let mut diff = Diff::new();
        for (flag, name, is_set) in self.managed_attributes() {
            diff.compare(name, Some(flags & flag != 0), Some(is_set));
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, _: &Diff) -> Result<()> {
        let current = system.flags(&self.path)?;
        let desired = self
            .managed_attributes()
            .fold(current, |flags, (flag, _, is_set)| match is_set {
                true => flags | flag,
                false => flags & !flag,
            });
        // ext4 refuses to change other flags while a file stays immutable. If the file is immutable both before and
        // after the change, clear that flag temporarily.
        if current & desired & IMMUTABLE != 0 {
            system.set_flags(&self.path, current & !IMMUTABLE)?;
        }
        let result = system.set_flags(&self.path, desired);
        if result.is_err() && current & IMMUTABLE != 0 {
            system.set_flags(&self.path, current)?;
        }
        result?;
        // Read the flags back, because a file system may ignore a change without reporting an error. For example,
        // setting `C` (no copy-on-write) has no effect on a non-empty file.
        let flags = system.flags(&self.path)?;
        match self
            .managed_attributes()
            .find(|(flag, _, is_set)| (flags & flag != 0) != *is_set)
        {
            Some((_, name, _)) => Err(Error::message(format!(
                "cannot change the attribute `{name}` of {}: its file system ignores the change",
                self.path
            ))),
            None => Ok(()),
        }
    }

    fn work(&self, _: &Diff) -> Work {
        Work::Beside
    }

    fn requires(&self, _: &Diff) -> Option<&AbsPath> {
        Some(&self.path)
    }

    fn creates(&self, _: &dyn ReadSystem, diff: &Diff, _: bool) -> Result<bool> {
        Ok(self.sets_any_attribute()
            && self
                .managed_attributes()
                .all(|(_, name, is_set)| !is_set || diff.has(name)))
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        let set = self.letters.iter().filter(|(_, is_set)| **is_set);
        self.sets_any_attribute().then(|| {
            Box::new(Self {
                path: self.path.clone(),
                letters: set.map(|(letter, _)| (*letter, false)).collect_tree(),
            }) as _
        })
    }

    fn effects(&self) -> Effects {
        Effects::none()
            .write(Effect::Flags(self.path.clone()))
            .read(Effect::Path(self.path.clone()))
            .read(Effect::Tree(self.path.clone()))
    }
}
