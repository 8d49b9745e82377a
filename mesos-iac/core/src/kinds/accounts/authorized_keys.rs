use super::access::{find_unreadable, has_expired, login_uid};
use super::ssh_key::{self, fingerprint, is_entry};
use super::sshd::Settings;
use crate::collect::CollectTree as _;
use crate::kinds::prelude::*;
use std::collections::{BTreeMap, BTreeSet};

/// Permission bits that let users other than the owner change a file. `sshd` ignores the keys in such a file.
const WRITABLE_BY_OTHERS: u32 = 0o022;

/// SSH keys of a user; see [`authorized_keys()`] and [`authorized_key()`](crate::kinds::authorized_key()).
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.authorized-keys", key = name)]
pub struct AuthorizedKeys {
    pub(super) name: String,
    user: String,
    path: Option<AbsPath>,
    lines: Vec<String>,
    scope: KeyRequirement,
}

/// The requirement on the key file: it must contain exactly the declared keys, at least those keys, or none of them.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(super) enum KeyRequirement {
    Exact,
    Present,
    Absent,
}

/// Builder for all SSH keys of a user; see [`authorized_keys()`].
#[derive(Debug, Clone)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
pub struct AuthorizedKeysBuilder {
    keys: AuthorizedKeys,
    deferred_error: DeferredError,
}

/// Ensures that a user can log in with exactly these SSH keys.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// let anna = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAID9gMHE67wTrY2QD1UN63z41g7tJ0WS8/9WftqZ76QXX anna";
/// cx.add(authorized_keys("deploy", [anna]));
/// # Ok(())
/// # }
/// ```
///
/// Each item of `keys` holds lines in the `authorized_keys` format, with or without options. All other keys are removed
/// from the key file, so an empty list removes all keys. A blank item is an error, because it may come from a truncated
/// file. Comment lines are kept, and so are keys that [`authorized_key`](crate::kinds::authorized_key()) declares as
/// literal text rather than as observed values. A run reverts a change that locks out the connecting user.
///
/// The home directory must exist. If `~/.ssh` is missing, it is created for the user with mode 0700. If
/// `~/.ssh/authorized_keys` is missing, it is created for the user with mode 0600. An existing file keeps its owner,
/// and all other users lose write permission. A symbolic link in the path is an error, unless root owns the link.
#[reference]
pub fn authorized_keys<K: AsRef<str>>(
    user: impl AsRef<str>,
    keys: impl IntoIterator<Item = K>,
) -> AuthorizedKeysBuilder {
    let user = user.as_ref();
    let mut lines = Vec::new();
    let mut deferred_error = DeferredError::default();
    for text in keys {
        if text.as_ref().trim().is_empty() {
            deferred_error.catch(Err::<(), _>(Error::message(format!(
                "invalid SSH key of {user}: an item is empty; expected a public key, or an empty list to remove all keys"
            ))));
        }
        let entries = text.as_ref().lines().filter(|line| is_entry(line));
        lines.extend(entries.map(|line| line.trim().to_owned()));
    }
    AuthorizedKeysBuilder {
        keys: AuthorizedKeys::new(user, None, lines, KeyRequirement::Exact),
        deferred_error,
    }
}

#[reference]
impl AuthorizedKeysBuilder {
    /// Sets the path of the key file, for hosts whose `sshd` does not read `~/.ssh/authorized_keys`. The directory of
    /// the file must exist. A new file belongs to root and has mode 0644.
    pub fn path<D>(mut self, path: impl Text<D>) -> Self {
        let path = path.as_text();
        let path = self.deferred_error.catch(AbsPath::new(path));
        self.keys = AuthorizedKeys::new(&self.keys.user, path, self.keys.lines, KeyRequirement::Exact);
        self
    }
}

impl Declare for AuthorizedKeysBuilder {
    type Out = AuthorizedKeys;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        Ok(self.keys.id()?)
    }

    fn build(self, _: &HostView<'_>) -> Result<AuthorizedKeys> {
        self.deferred_error.check()?;
        self.keys.validated()
    }
}

/// Groups the entries of a file by fingerprint. One key may have several lines with different options.
fn group_by_fingerprint<'l>(lines: impl Iterator<Item = &'l str>) -> BTreeMap<String, Vec<&'l str>> {
    let mut keys = BTreeMap::<_, Vec<_>>::new();
    for line in lines.filter(|line| is_entry(line)) {
        keys.entry(fingerprint(line)).or_default().push(line.trim());
    }
    keys
}

fn format_for_diff(lines: Option<&Vec<&str>>) -> Shown {
    match lines {
        Some(lines) if !lines.iter().all(|line| ssh_key::has_public_key(line)) => "a line without a valid key".into(),
        lines => lines.map(|lines| lines.join("\n")).into(),
    }
}

fn key_file_id(user: &str, path: Option<&AbsPath>) -> String {
    path.map_or_else(|| user.to_owned(), |path| format!("{user} {path}"))
}

fn key_effect(file: &str, fingerprint: &str) -> Effect {
    Effect::Object("SSH key".to_owned(), format!("{file} {fingerprint}"))
}

/// Returns the effect of a resource that manages all keys in a file. Without `path`, that is the user's usual file.
pub(crate) fn key_list_effect(user: &str, path: Option<&str>) -> Effect {
    let path = path.and_then(|path| AbsPath::new(path).ok());
    Effect::Object("SSH keys of".to_owned(), key_file_id(user, path.as_ref()))
}

/// A key in a file on a host.
pub(crate) struct ListedKey {
    pub(crate) fingerprint: String,
    pub(crate) comment: String,
}

impl ListedKey {
    pub(crate) fn parse(line: &str) -> Option<Self> {
        (is_entry(line) && ssh_key::has_public_key(line)).then(|| Self {
            fingerprint: fingerprint(line),
            comment: ssh_key::comment(line).chars().take(100).collect(),
        })
    }

    /// Returns the effect of a resource that manages this key.
    pub(crate) fn effect(&self, user: &str, path: Option<&str>) -> Effect {
        let path = path.and_then(|path| AbsPath::new(path).ok());
        key_effect(&key_file_id(user, path.as_ref()), &self.fingerprint)
    }
}

impl AuthorizedKeys {
    pub(super) fn new(user: &str, path: Option<AbsPath>, lines: Vec<String>, scope: KeyRequirement) -> Self {
        Self {
            name: key_file_id(user, path.as_ref()),
            user: user.to_owned(),
            path,
            lines,
            scope,
        }
    }

    /// Validates the user name and the literal keys. Skips keys that come from observed values, because those keys are
    /// not known yet.
    pub(super) fn validated(self) -> Result<Self> {
        validate_account_name(&self.user)?;
        let mut literal = self
            .lines
            .iter()
            .filter(|line| find_placeholders(line).next().is_none());
        literal.try_for_each(|line| ssh_key::validate(&self.user, line))?;
        Ok(self)
    }

    /// Makes the keys absent if they are those of `user`, and returns whether they are.
    pub(super) fn revoke_for(&mut self, user: &str) -> bool {
        match self.scope {
            _ if self.user != user => return false,
            KeyRequirement::Exact => self.lines.clear(),
            KeyRequirement::Present | KeyRequirement::Absent => self.scope = KeyRequirement::Absent,
        }
        true
    }

    /// Returns whether the resource stands for the whole list of keys, or is the inverse of such a resource.
    fn is_list(&self) -> bool {
        self.name == key_file_id(&self.user, self.path.as_ref())
    }

    fn effect_for_key(&self, fingerprint: &str) -> Effect {
        key_effect(&key_file_id(&self.user, self.path.as_ref()), fingerprint)
    }

    /// Returns the path of the key file with its links resolved. Returns `None` if no path is declared and the user
    /// does not exist.
    fn key_file_path(&self, system: &dyn ReadSystem) -> Result<Option<AbsPath>> {
        let path = self.unresolved_path(system)?;
        Ok(path.map(|path| system.resolve(&path)).transpose()?)
    }

    /// Returns the path of the key file without resolving links. Returns `None` if no path is declared and the user
    /// does not exist.
    fn unresolved_path(&self, system: &dyn ReadSystem) -> Result<Option<AbsPath>> {
        Ok(match (&self.path, system.user(&self.user)?) {
            (Some(path), _) => Some(path.clone()),
            (None, Some(account)) => Some(AbsPath::new(account.home)?.join(".ssh")?.join("authorized_keys")?),
            (None, None) => None,
        })
    }

    fn desired_keys(&self) -> BTreeMap<String, Vec<&str>> {
        let mut keys = group_by_fingerprint(self.lines.iter().map(String::as_str));
        for lines in keys.values_mut() {
            lines.dedup();
        }
        keys
    }

    /// Compares the declared keys with the key file. With `KeyRequirement::Exact`, undeclared keys count as differences
    /// too, and keys for which `has_own_resource` returns `true` are skipped, because other resources manage them.
    /// A single key without options keeps those that it has, unless a run has added the key.
    fn compare(
        &self,
        system: &dyn ReadSystem,
        is_created: bool,
        has_own_resource: &dyn Fn(&Effect) -> bool,
    ) -> Result<Check> {
        let file = self.key_file_path(system)?;
        let content = file.as_ref().map(|file| system.read(file)).transpose()?.flatten();
        let text = String::from_utf8_lossy(content.as_deref().unwrap_or_default());
        let desired = self.desired_keys();
        // Unless the scope is `Exact`, decode only the lines that contain the Base64 text of a declared key. That text
        // always starts with `AAAA`. If each key has its own resource, decoding every line for every resource would
        // take quadratic time.
        let words = self.lines.iter().flat_map(|line| line.split_whitespace());
        let encoded = words.filter(|word| word.starts_with("AAAA")).collect::<Vec<_>>();
        let is_exact = self.scope == KeyRequirement::Exact;
        let is_candidate = |line: &&str| is_exact || encoded.is_empty() || encoded.iter().any(|key| line.contains(key));
        let current = group_by_fingerprint(text.lines().filter(is_candidate));
        let fingerprints: BTreeSet<_> = desired.keys().chain(current.keys().filter(|_| is_exact)).collect_tree();
        let mut diff = Diff::new();
        for key in fingerprints {
            let lines = desired.get(key).filter(|_| self.scope != KeyRequirement::Absent);
            let has_options = |lines: &Vec<&str>| lines.iter().any(|line| ssh_key::has_options(line));
            if !is_exact
                && !is_created
                && lines.is_some_and(|lines| !has_options(lines))
                && current.get(key).is_some_and(has_options)
            {
                continue;
            }
            if current.get(key) != lines && !(is_exact && has_own_resource(&self.effect_for_key(key))) {
                diff.push(key, format_for_diff(current.get(key)), format_for_diff(lines));
            }
        }
        let Some(file) = file else { return Ok(diff.into()) };
        if self.scope != KeyRequirement::Absent {
            let mode = system.entry(&file)?.and_then(|entry| entry.mode);
            diff.compare("mode", mode, mode.map(remove_write_access_of_others).transpose()?);
        }
        if !diff.is_empty() && content.is_some() {
            system.require_changeable(&file, PathChange::Write)?;
        }
        Ok(diff.into())
    }

    /// Returns the owner, group and mode with which to write the file. Creates `~/.ssh` if it is missing.
    fn prepare_key_file(&self, system: &dyn System, file: &AbsPath) -> Result<PathAttributes> {
        if let Some(entry) = system.entry(file)? {
            return Ok(PathAttributes {
                mode: entry.mode.map(remove_write_access_of_others).transpose()?,
                owner: entry.owner,
                group: entry.group,
            });
        }
        let Some(account) = system.user(&self.user)?.filter(|_| self.path.is_none()) else {
            return Ok(PathAttributes::default());
        };
        let owned = |mode| PathAttributes {
            mode: Some(mode),
            owner: Some(self.user.clone()),
            group: Some(account.group.clone()),
        };
        if let Some(directory) = file.parent()
            && system.entry(&directory)?.is_none()
        {
            let created = system.create_directory(&directory, &owned(Mode::new(0o700)?));
            if created.is_err() && super::home::is_missing_or_incomplete(system, &account.home)? {
                return Err(Error::message(format!(
                    "cannot write {file}: the home directory {} does not exist; add `.create_home()` to `user({:?})`",
                    account.home, self.user
                )));
            }
            created?;
        }
        Ok(owned(Mode::SECRET))
    }
}

fn remove_write_access_of_others(mode: Mode) -> Result<Mode> {
    Ok(Mode::new(mode.bits() & !WRITABLE_BY_OTHERS)?)
}

impl Converge for AuthorizedKeys {
    fn validate(&self) -> Result<()> {
        validate_account_name(&self.user)?;
        let mut lines = self.lines.iter();
        lines.try_for_each(|line| ssh_key::validate(&self.user, line.trim()))
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        self.compare(system, false, &|_| false)
    }

    fn check_in_run(&self, system: &dyn ReadSystem, run: &RunContext<'_>) -> Result<Check> {
        self.compare(system, run.is_created(), &|key| run.is_managed(key))
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        let file = self
            .key_file_path(system)?
            .ok_or_else(|| missing_account_error(system, &self.user))?;
        let attributes = self.prepare_key_file(system, &file)?;
        let mut missing = self.desired_keys();
        missing.retain(|key, _| diff.has(key) && self.scope != KeyRequirement::Absent);
        let mut content = Vec::new();
        let mut append = |line: &[u8]| content.extend(line.iter().chain(b"\n"));
        // Copy the unchanged lines as bytes, because they may not be valid UTF-8.
        let current = system.read(&file)?.unwrap_or_default();
        for line in current.split_inclusive(|byte| *byte == b'\n') {
            let text = String::from_utf8_lossy(line);
            match is_entry(&text).then(|| fingerprint(&text)).filter(|key| diff.has(key)) {
                Some(key) => {
                    for line in missing.remove(&key).unwrap_or_default() {
                        append(line.as_bytes());
                    }
                }
                None => append(line.strip_suffix(b"\n").unwrap_or(line)),
            }
        }
        for line in missing.into_values().flatten() {
            append(line.as_bytes());
        }
        let write = FileWrite {
            attributes: &attributes,
            ..FileWrite::new(&content)
        };
        Ok(system.write_file(&file, &write)?)
    }

    fn makes(&self, _: &Diff) -> Option<&AbsPath> {
        self.path.as_ref()
    }

    fn creates(&self, _: &dyn ReadSystem, diff: &Diff, _: bool) -> Result<bool> {
        Ok(diff.changes.iter().any(|change| change.from == Shown::Absent))
    }

    fn revert(&self) -> Option<&dyn Revert> {
        Some(self)
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        let absent = Self {
            scope: KeyRequirement::Absent,
            ..self.clone()
        };
        (self.scope == KeyRequirement::Present).then(|| Box::new(absent) as _)
    }

    fn verification(&self) -> Option<&dyn Verification> {
        Some(self)
    }

    fn access(&self) -> Option<&dyn Access> {
        Some(self)
    }

    fn effects(&self) -> Effects {
        let mut effects = Effects::none()
            .read(Effect::User(self.user.clone()))
            .read_if(self.path.clone().map(Effect::Path))
            .removing(self.scope == KeyRequirement::Absent);
        // Depend on the key file's path, so that any managed directories above the file are created first. Dependencies
        // are computed before the user's home directory can be looked up, so assume `/home/USER`.
        let usual = AbsPath::new(format!("/home/{}/.ssh/authorized_keys", self.user));
        effects = effects.read_if(usual.ok().filter(|_| self.path.is_none()).map(Effect::Path));
        let keys = self.lines.iter().map(|line| self.effect_for_key(&fingerprint(line)));
        if self.is_list() {
            effects
                .provides
                .extend(keys.filter(|_| self.scope == KeyRequirement::Exact));
            return effects.write(key_list_effect(&self.name, None));
        }
        effects.writes.extend(keys);
        effects
    }

    fn pruning(&self) -> Option<&dyn Pruning> {
        Some(self)
    }
}

impl Pruning for AuthorizedKeys {
    fn edited_file(&self, system: &dyn ReadSystem) -> Option<AbsPath> {
        self.unresolved_path(system).ok()?
    }

    /// Returns whether the text contains all keys of this resource, with the same options.
    fn removes_part_of(&self, text: &str) -> bool {
        let entries = || text.lines().filter(|line| is_entry(line));
        self.lines
            .iter()
            .all(|line| entries().any(|entry| ssh_key::grants_same_access(entry, line)))
    }

    fn reason_to_keep(&self, own: &ResourceId, orphan: &ResourceId) -> Option<String> {
        (orphan.kind != own.kind).then(|| format!("check it for other SSH keys, which stay valid; {own} needs it now"))
    }
}

impl Verification for AuthorizedKeys {
    fn warnings(&self, system: &dyn ReadSystem) -> Result<Vec<String>> {
        if !is_real_host(system)?
            || self
                .find_login_problems(&Settings::read(system, None)?, system)?
                .is_empty()
        {
            return Ok(Vec::new());
        }
        // A `Match` block may give this user other settings.
        self.find_login_problems(&Settings::read(system, Some(&self.user))?, system)
    }
}

impl AuthorizedKeys {
    /// Returns the reasons why sshd accepts other keys than the declared ones.
    fn find_login_problems(&self, settings: &Settings, system: &dyn ReadSystem) -> Result<Vec<String>> {
        let (Some(own), Some(account)) = (self.key_file_path(system)?, system.user(&self.user)?) else {
            return Ok(Vec::new());
        };
        let expand = |pattern: &str| {
            let path = pattern
                .replace("%h", &account.home)
                .replace("%u", &self.user)
                .replace("%U", &account.uid.to_string());
            real_path(
                system,
                &if path.starts_with('/') {
                    path
                } else {
                    format!("{}/{path}", account.home)
                },
            )
        };
        let files: Vec<String> = settings.values("authorizedkeysfile").map(expand).collect();
        let (is_read, is_absent) = (
            files.iter().any(|file| file == own.as_str()),
            self.scope == KeyRequirement::Absent,
        );
        // Another server may read a file with a path of its own.
        if !is_read && self.path.is_some() {
            return Ok(Vec::new());
        }
        let (declared, mut problems) = (self.desired_keys(), Vec::new());
        for file in files
            .iter()
            .filter(|file| *file != own.as_str() && self.scope != KeyRequirement::Present)
        {
            let text = read_text(system, file)?.unwrap_or_default();
            let keys = group_by_fingerprint(text.lines().filter(|line| ssh_key::has_public_key(line)));
            let unwanted = keys.keys().filter(|key| declared.contains_key(*key) == is_absent);
            problems.extend(unwanted.map(|key| {
format!("the key {key} still logs in, because sshd also reads {file}; manage that file with `.path(…)`, or remove it")
}));
        }
        if is_absent || declared.is_empty() {
            return Ok(problems);
        }
        if let Some(setting) = settings.find_refusal(&self.user, &account) {
            problems.push(format!(
                "the keys do not log in, because `{setting}` of sshd excludes {}",
                self.user
            ));
        }
        if account.shell.starts_with('/') && !exists(system, &account.shell)? {
            problems.push(format!(
                "the keys do not log in, because the shell {} does not exist",
                account.shell
            ));
        }
        if has_expired(&self.user, system) {
            problems.push(format!(
                "the keys do not log in, because the account {} has expired",
                self.user
            ));
        }
        if let Some(path) = find_unreadable(&own, &self.user, &account, system)? {
            problems.push(format!(
                "the keys do not log in, because {} cannot read {path}; correct its mode and owner",
                self.user
            ));
        }
        if !is_read {
            problems.push(format!(
                "sshd does not read {own}; set `.path(…)` to a file of `AuthorizedKeysFile`"
            ));
        } else if settings.values("strictmodes").any(|value| value == "yes") {
            let home = real_path(system, &account.home);
            for path in std::iter::once(own.clone()).chain(own.ancestors()) {
                if system.entry(&path)?.is_some_and(|entry| self.can_others_write(&entry)) {
                    problems.push(format!(
                        "sshd rejects the keys, because other users can write to {path}; correct its mode and owner"
                    ));
                }
                if path.as_str() == home {
                    break;
                }
            }
        }
        Ok(problems)
    }

    /// Returns whether `StrictModes` rejects a path. Debian's sshd lets the user's own group write.
    fn can_others_write(&self, entry: &PathEntry) -> bool {
        let mask = if entry.group.as_ref() == Some(&self.user) {
            0o002
        } else {
            WRITABLE_BY_OTHERS
        };
        entry.mode.is_some_and(|mode| mode.bits() & mask != 0)
            || entry
                .owner
                .as_ref()
                .is_some_and(|owner| owner != "root" && *owner != self.user)
    }
}

impl Revert for AuthorizedKeys {
    fn paths(&self, system: &dyn ReadSystem) -> Result<Vec<AbsPath>> {
        let file = self.key_file_path(system)?;
        let directory = file.as_ref().and_then(AbsPath::parent).filter(|_| self.path.is_none());
        Ok(directory.into_iter().chain(file).collect())
    }
}

impl Access for AuthorizedKeys {
    fn grants(&self) -> Vec<Grant> {
        let lines = self.lines.iter().filter(|_| self.scope != KeyRequirement::Absent);
        let grant = |line: &String| {
            let revocation = Self {
                name: self.name.clone(),
                ..Self::new(
                    &self.user,
                    self.path.clone(),
                    vec![line.clone()],
                    KeyRequirement::Absent,
                )
            };
            Grant::new(
                format!(
                    "key {} of {}",
                    fingerprint(line),
                    key_file_id(&self.user, self.path.as_ref())
                ),
                revocation,
            )
        };
        lines.map(grant).collect()
    }

    fn is_only_access(&self) -> bool {
        true
    }

    fn narrow_revocation(&self, _: Box<dyn Resource>) -> Option<Box<dyn Resource>> {
        None
    }

    /// The list of the login stays, unless a declared key can take its place.
    fn reason_to_wait(&self, system: &dyn ReadSystem, run: &RunContext<'_>) -> Option<String> {
        let is_login =
            self.is_list() && !system.is_simulated() && system.user(&self.user).ok()??.uid == login_uid(system);
        let text = read_text(system, self.key_file_path(system).ok()?.filter(|_| is_login)?).ok()??;
        let is_declared = |key: &String| run.is_managed(&self.effect_for_key(key));
        (!group_by_fingerprint(text.lines()).keys().any(is_declared))
            .then(|| format!("this run logs in as {}, who has no declared key", self.user))
    }
}
