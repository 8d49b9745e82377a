use super::tree::missing_path_error;
use crate::collect::CollectTree as _;
use crate::kinds::prelude::*;
use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

/// The key of an ACL entry: the kernel's tag for its type, and the ID of its user or group.
type EntryKey = (u16, u32);

/// An access control list, as a map from each entry's key to its permissions. The map sorts the entries in the order
/// that the kernel requires.
type AclEntries = BTreeMap<EntryKey, u16>;

const NO_ID: u32 = u32::MAX;
const OWNER: EntryKey = (0x01, NO_ID);
const USER_TAG: u16 = 0x02;
const OWNING_GROUP: EntryKey = (0x04, NO_ID);
const GROUP_TAG: u16 = 0x08;
const MASK: EntryKey = (0x10, NO_ID);
const OTHERS: EntryKey = (0x20, NO_ID);
const PERMISSION_LETTERS: [(char, u16); 3] = [('r', 4), ('w', 2), ('x', 1)];

/// An entry of a POSIX access control list; see [`acl()`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.acl", key = key)]
pub struct Acl {
    key: String,
    path: AbsPath,
    is_default: bool,
    class: EntryType,
    /// The name of the user or group. `None` if the entry is for the owner, the owning group or all others.
    name: Option<String>,
    /// The permission bits, or `None` if the entry must not exist.
    permissions: Option<u16>,
    /// The bits that runs added to the mask for this entry. Its removal clears them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    added_to_mask: Option<u16>,
    /// In an inverse, the entries that the list had before the change.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    earlier_entries: Vec<EntryKey>,
}

/// The type of an ACL entry, as in `user:`, `group:` and `other:`.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum EntryType {
    User,
    Group,
    Other,
}

/// Ensures that the access control list of a file or directory contains `entry`. Other entries are kept.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(acl("/srv/share", "group:ops:rwx"));
/// cx.add(acl("/srv/share", "default:group:ops:rwx"));
/// cx.add(acl("/srv/share", "user:anna").absent());
/// # Ok(())
/// # }
/// ```
///
/// The entry uses the syntax of `setfacl`, but the host does not need that program. The path must exist. Symbolic links
/// are followed. An entry on a directory does not change the files that are already in it. Files inherit `default:`
/// entries only when they are created, so order those files `.after(…)` this resource. In a sandbox, the result is
/// reported as unknown.
///
/// The permissions are `r`, `w` and `x`. The conditional `X` of `setfacl` is not supported.
///
/// The ACL mask limits the permissions of all named users and groups. Applying an entry adds only that entry's
/// permissions to the mask. The mask is stored in the group bits of the path's mode. `check` therefore rejects a resource
/// that gives this path a mode whose group bits lack the entry's permissions.
///
/// As long as a directory has any default entries, new files in it ignore the umask. So when the last default entry for
/// a named user or group is removed, the remaining default entries are removed too, unless they differ from the
/// directory's mode.
#[derive(Debug, Clone, Builder)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
#[builder(acl, standalone)]
pub struct AclBuilder {
    #[param(argument)]
    path: String,
    #[param(argument)]
    entry: String,
    /// Ensures that the access control list has no entry for the user or group. The permissions may then be omitted, as
    /// in `user:anna`.
    #[param(absent)]
    present: bool,
}

impl AclBuilder {
    fn parse(&self) -> Result<Acl> {
        let invalid = |expected| Error::message(format!("invalid ACL entry {:?}: expected {expected}", self.entry));
        let fields: Vec<&str> = self.entry.split(':').collect();
        let is_default = matches!(fields.first(), Some(&("default" | "d")));
        let (class, name, letters) = match fields[usize::from(is_default)..] {
            [class, name, letters] if !letters.is_empty() => (class, name, letters),
            [class, name] | [class, name, ""] if !self.present => (class, name, ""),
            _ => return Err(invalid("`[default:]TYPE:NAME:PERMISSIONS`, such as `user:anna:rw`")),
        };
        let (class, word) = match class {
            "user" | "u" => (EntryType::User, "user"),
            "group" | "g" => (EntryType::Group, "group"),
            "other" | "o" if name.is_empty() => (EntryType::Other, "other"),
            _ => return Err(invalid("`user:NAME`, `group:NAME` or `other:`")),
        };
        if name.is_empty() && !(is_default && self.present) {
            return Err(Error::message(format!(
                "invalid ACL entry {:?}: expected the name of a user or group; set the permissions of the owner, the \
                 owning group and others with `.mode(…)`",
                self.entry
            )));
        }
        if letters.contains(|c| !"rwx-".contains(c)) {
            return Err(invalid("permissions from `rwx-`"));
        }
        let granted = PERMISSION_LETTERS
            .iter()
            .filter(|(letter, _)| letters.contains(*letter));
        let path = AbsPath::new(&self.path)?;
        Ok(Acl {
            key: format!("{path}: {}{word}:{name}", if is_default { "default:" } else { "" }),
            path,
            is_default,
            class,
            name: (!name.is_empty()).then(|| validate_owner_or_group(name)).transpose()?,
            permissions: self.present.then(|| granted.map(|(_, bit)| bit).sum()),
            added_to_mask: None,
            earlier_entries: Vec::new(),
        })
    }
}

impl Declare for AclBuilder {
    type Out = Acl;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        Ok(self.parse()?.id()?)
    }

    fn build(self, _: &HostView<'_>) -> Result<Acl> {
        self.parse()
    }
}

fn format_permissions(permissions: Option<u16>) -> Option<String> {
    permissions.map(|bits| {
        let letters = PERMISSION_LETTERS.iter();
        letters
            .map(|(letter, bit)| if bits & bit == 0 { '-' } else { *letter })
            .collect()
    })
}

/// Decodes an ACL from its extended attribute. The bytes hold a version number, followed by the tag, permissions and ID
/// of each entry.
fn decode(bytes: &[u8]) -> AclEntries {
    let entries = bytes.get(4..).unwrap_or_default().chunks_exact(8);
    let entry = |bytes: &[u8]| {
        let short = |at: usize| u16::from_le_bytes([bytes[at], bytes[at + 1]]);
        ((short(0), u32::from(short(4)) | u32::from(short(6)) << 16), short(2))
    };
    entries.map(entry).collect_tree()
}

fn encode(list: &AclEntries) -> Vec<u8> {
    let mut bytes = 2_u32.to_le_bytes().to_vec();
    for ((tag, id), permissions) in list {
        bytes.extend([tag.to_le_bytes(), permissions.to_le_bytes()].concat());
        bytes.extend(id.to_le_bytes());
    }
    bytes
}

/// Sets an entry, or removes it if `permissions` is `None`. If the ACL mask would restrict the new entry, adds the
/// missing permissions to the mask.
fn update_entry(list: &mut AclEntries, qualifier: EntryKey, permissions: Option<u16>) {
    let group = list.get(&OWNING_GROUP).copied().unwrap_or_default();
    let mask = list.get(&MASK).copied();
    if let Some(permissions) = permissions {
        list.insert(qualifier, permissions);
        if qualifier.1 != NO_ID || qualifier == OWNING_GROUP && mask.is_some() {
            list.insert(MASK, mask.unwrap_or(group) | permissions);
        }
    } else if list.remove(&qualifier).is_some() && list.keys().all(|(_, id)| *id == NO_ID) {
        list.remove(&MASK);
        list.insert(OWNING_GROUP, group & mask.unwrap_or(group));
    }
}

impl Acl {
    /// Returns the path of the file or directory that the entry applies to.
    #[must_use]
    pub const fn path(&self) -> &AbsPath {
        &self.path
    }

    /// Returns the mode that the path needs for this entry to take full effect, or `None` if `mode` is sufficient. The
    /// group bits of a mode are the ACL mask, so they must include the entry's permissions.
    fn required_mode(&self, mode: Mode) -> Option<Mode> {
        let bits = mode.bits() | u32::from(self.permissions.filter(|_| !self.is_default)?) << 3;
        Mode::new(bits).ok().filter(|required| *required != mode)
    }

    const fn extended_attribute_name(&self) -> &'static str {
        match self.is_default {
            true => "system.posix_acl_default",
            false => "system.posix_acl_access",
        }
    }

    /// Returns the key of this entry in the list, or `None` if the entry's user or group does not exist.
    fn entry_key(&self, system: &dyn ReadSystem) -> Result<Option<EntryKey>> {
        let (tag, id, name) = match (self.class, &self.name) {
            (EntryType::User, Some(name)) => (USER_TAG, system.user(name)?.map(|user| user.uid), name),
            (EntryType::Group, Some(name)) => (GROUP_TAG, group_id(system, name)?, name),
            (EntryType::User, None) => return Ok(Some(OWNER)),
            (EntryType::Group, None) => return Ok(Some(OWNING_GROUP)),
            (EntryType::Other, _) => return Ok(Some(OTHERS)),
        };
        Ok(id.or_else(|| name.parse().ok()).map(|id| (tag, id)))
    }

    /// Returns the entries of the path's ACL, and whether that ACL exists. If the path has no ACL yet, the entries are
    /// derived from its mode.
    fn read_entries(&self, system: &dyn ReadSystem) -> Result<(AclEntries, bool)> {
        let entry = system.entry(&system.resolve(&self.path)?)?;
        let entry = entry.ok_or_else(|| missing_path_error(&self.path, system))?;
        if self.is_default && entry.kind != PathKind::Directory {
            return Err(Error::message(format!(
                "cannot set a default ACL entry of {}: it is {}; expected a directory",
                self.path, entry.kind
            )));
        }
        if let Some(bytes) = system.extended_attribute(&self.path, self.extended_attribute_name())? {
            return Ok((decode(&bytes), true));
        }
        Ok((self.entries_from_mode(system)?, false))
    }

    /// Converts the mode of the path to three ACL entries: for the owner, for the owning group and for others.
    fn entries_from_mode(&self, system: &dyn ReadSystem) -> Result<AclEntries> {
        let mode = system.entry(&system.resolve(&self.path)?)?.and_then(|entry| entry.mode);
        let bits = |shift: u32| u16::from(mode.map_or(0, |mode| mode.bits() >> shift & 7).to_le_bytes()[0]);
        // If the path has an access ACL, the group bits of the mode hold the ACL mask. In that case, read the owning
        // group's permissions from the ACL and limit them to the mask.
        let access = system.extended_attribute(&self.path, "system.posix_acl_access")?;
        let group = access.and_then(|bytes| decode(&bytes).get(&OWNING_GROUP).copied());
        let base = [
            (OWNER, bits(6)),
            (OWNING_GROUP, group.unwrap_or(7) & bits(3)),
            (OTHERS, bits(0)),
        ];
        Ok(base.into())
    }
}

impl Acl {
    fn update(&self, list: &mut AclEntries, qualifier: EntryKey) {
        if let Some(added) = self.added_to_mask.filter(|_| list.contains_key(&qualifier)) {
            // Entries that were added later keep their rights.
            let later = list
                .iter()
                .filter(|(key, _)| ![qualifier, MASK].contains(key) && !self.earlier_entries.contains(key));
            let needed = later.fold(0, |bits, (_, permissions)| bits | permissions);
            list.entry(MASK).and_modify(|mask| *mask &= !added | needed);
        }
        update_entry(list, qualifier, self.permissions);
    }
}

impl Pruning for Acl {
    fn inverse_on(&self, system: &dyn ReadSystem, previous: Option<&dyn Resource>) -> Option<Box<dyn Resource>> {
        let (list, _) = self.read_entries(system).ok().filter(|_| self.name.is_some())?;
        let previous = previous.and_then(as_kind::<Self>);
        let earlier = previous.and_then(|previous| previous.added_to_mask);
        let added = self.permissions? & !list.get(&MASK).or(list.get(&OWNING_GROUP))? | earlier.unwrap_or(0);
        Some(Box::new(Self {
            permissions: None,
            added_to_mask: Some(added),
            earlier_entries: previous.map_or_else(
                || list.keys().copied().collect(),
                |previous| previous.earlier_entries.clone(),
            ),
            ..self.clone()
        }))
    }
}

impl Converge for Acl {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let (mut diff, target) = (Diff::new(), system.resolve(&self.path)?);
        let exists = system.entry(&target)?.is_some();
        let Some(qualifier) = self.entry_key(system)?.filter(|_| exists) else {
            // Either the path or the entry's user or group does not exist yet. An earlier resource may still create it,
            // so report a change instead of an error. If no resource creates it, the plan fails.
            diff.compare("permissions", None, format_permissions(self.permissions));
            return Ok(diff.into());
        };
        let (current, has_list) = self.read_entries(system)?;
        let permissions = current.get(&qualifier).copied().filter(|_| has_list);
        if permissions != self.permissions {
            diff.push(
                "permissions",
                format_permissions(permissions),
                format_permissions(self.permissions),
            );
        }
        let mut desired = current.clone();
        self.update(&mut desired, qualifier);
        let mask = |list: &AclEntries| format_permissions(list.get(&MASK).copied());
        diff.compare("mask", mask(&current), mask(&desired));
        if !diff.is_empty() {
            system.require_changeable(&target, PathChange::Attributes)?;
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, _: &Diff) -> Result<()> {
        // Each resource reads the path's whole ACL, changes one entry and writes the ACL back. Resources may run in
        // parallel, so without the lock they could overwrite each other's entries.
        static UPDATE_LOCK: Mutex<()> = Mutex::new(());
        let _guard = UPDATE_LOCK.lock().unwrap_or_else(PoisonError::into_inner);
        let (mut list, _) = self.read_entries(system)?;
        let qualifier = self.entry_key(system)?.ok_or_else(|| SystemError::Missing {
            what: if self.class == EntryType::User { "user" } else { "group" }.to_owned(),
            name: self.name.clone().unwrap_or_default(),
        })?;
        self.update(&mut list, qualifier);
        // Delete the default ACL if it only repeats the directory's mode. If it stayed, new files in the directory
        // would still ignore the umask.
        let is_obsolete = self.is_default && self.permissions.is_none() && list == self.entries_from_mode(system)?;
        let value = (!is_obsolete).then(|| encode(&list));
        Ok(system.set_extended_attribute(&self.path, self.extended_attribute_name(), value.as_deref())?)
    }

    fn work(&self, _: &Diff) -> Work {
        Work::Beside
    }

    fn requires(&self, _: &Diff) -> Option<&AbsPath> {
        Some(&self.path)
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        let absent = Self {
            permissions: None,
            ..self.clone()
        };
        (self.permissions.is_some() && self.name.is_some()).then(|| Box::new(absent) as _)
    }

    fn pruning(&self) -> Option<&dyn Pruning> {
        Some(self)
    }

    fn access(&self) -> Option<&dyn Access> {
        Some(self)
    }

    fn effects(&self) -> Effects {
        let account = self.name.clone().map(match self.class {
            EntryType::User => Effect::User,
            _ => Effect::Group,
        });
        Effects::none()
            .write(Effect::Object("ACL entry of".to_owned(), self.key.clone()))
            .read(Effect::Path(self.path.clone()))
            .read_if(account)
            .removing(self.permissions.is_none())
    }

    fn compilation(&self) -> Option<&dyn Compilation> {
        Some(self)
    }
}

impl Compilation for Acl {
    fn shared_path(&self) -> Option<&AbsPath> {
        Some(&self.path)
    }

    fn depends_on_mode(&self) -> bool {
        true
    }

    fn conflict_with(&self, owner: &dyn Resource) -> Option<(String, String)> {
        let rules = owner.behavior().compilation()?;
        // The definition does not name the type of the path. An entry for a directory needs `x` to be of use.
        let is_directory = self.permissions.is_some_and(|permissions| permissions & 1 != 0);
        let required = self.required_mode(rules.mode().or_else(|| rules.mode_in_tree(&self.path, is_directory))?)?;
        // A file whose mode has `x` can be meant too.
        if rules.mode().is_none()
            && is_directory
            && let Some(mode) = rules.mode_in_tree(&self.path, false)
        {
            self.required_mode(mode)?;
        }
        Some((
            format!("needs permissions that the mode of {} removes", owner.id().ok()?),
            format!("set the mode {required}, because its group bits limit all ACL entries"),
        ))
    }
}

impl Access for Acl {
    /// An entry without permissions denies.
    fn grants(&self) -> Vec<Grant> {
        let revocation = Self {
            permissions: None,
            ..self.clone()
        };
        Vec::from_iter(
            self.is_only_access()
                .then(|| Grant::new(format!("ACL entry {}", self.key), revocation)),
        )
    }

    fn is_only_access(&self) -> bool {
        self.name.is_some() && self.permissions.is_some_and(|bits| bits != 0)
    }

    fn serves_programs(&self) -> bool {
        true
    }

    fn concerns_person(&self, system: &dyn ReadSystem) -> bool {
        let is_person = |name: &str| crate::kinds::accounts::login::is_person(name, system);
        matches!(self.class, EntryType::User) && self.name.as_deref().is_some_and(is_person)
    }

    /// The ledger of 0.1 cannot tell a denial from a grant.
    fn is_needless(&self, system: &dyn ReadSystem) -> bool {
        let key = self.entry_key(system).ok().flatten();
        key.zip(self.read_entries(system).ok())
            .is_some_and(|(key, (list, _))| list.get(&key) == Some(&0))
    }

    fn narrow_revocation(&self, _: Box<dyn Resource>) -> Option<Box<dyn Resource>> {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mask_gains_only_the_needed_permissions() {
        let (anna, ben) = ((USER_TAG, 70_000), (USER_TAG, 1001));
        let mut list = AclEntries::from([(OWNER, 6), (anna, 7), (OWNING_GROUP, 7), (MASK, 0), (OTHERS, 0)]);
        assert_eq!(decode(&encode(&list)), list);
        update_entry(&mut list, ben, Some(4));
        assert_eq!((list[&anna], list[&ben], list[&MASK]), (7, 4, 4));
        update_entry(&mut list, ben, None);
        assert_eq!(list[&MASK], 4);
        update_entry(&mut list, anna, None);
        assert_eq!(list, AclEntries::from([(OWNER, 6), (OWNING_GROUP, 4), (OTHERS, 0)]));
    }
}
