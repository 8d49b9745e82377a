//! Predicts the changes that tools such as `usermod` would refuse because a user, group or numeric ID is in use.

use crate::model::{Catalog, Diff, Effect, Effects, Entry, ReadSystem, Work};
use crate::words::AbsPath;
use std::collections::HashSet;

/// State for predicting which users, groups and numeric IDs are still in use after the changes planned so far.
pub(super) struct AccountsInUse {
    /// Users and groups that give up their current ID, because the plan removes or renumbers them. A run applies
    /// removals first, so the set contains all removed accounts from the start.
    freed: HashSet<Effect>,
    /// True if a change planned so far may end processes. A user's running processes then do not block a change to that
    /// user, because they may be gone in time.
    may_end_processes: bool,
}

/// A line of `/etc/passwd` or `/etc/group`. `group` is the ID of a user's primary group.
struct Account {
    name: String,
    id: u32,
    group: Option<u32>,
}

impl AccountsInUse {
    pub(super) fn new(catalog: &Catalog) -> Self {
        let effects = catalog.resources().map(|entry| entry.resource.behavior().effects());
        let removed = effects
            .filter(|effects| effects.removes)
            .flat_map(|effects| effects.writes);
        Self {
            freed: removed.filter(is_account).collect(),
            may_end_processes: false,
        }
    }

    /// Records the effects of a planned change: the accounts that get a new ID, and whether processes may end.
    pub(super) fn record(&mut self, entry: &Entry, diff: &Diff) {
        let behavior = entry.resource.behavior();
        let writes = behavior.effects().writes;
        // The diff is empty if the plan cannot predict the details of the change. In that case, assume that the numeric
        // user or group ID changes.
        let is_renumbered = (assigns_new_id(diff) || diff.changes.is_empty())
            && writes
                .iter()
                .any(|effect| matches!(effect, Effect::Uid(_) | Effect::Gid(_)));
        // Services and commands (`Work::Alone`) may end processes. Account changes are also `Work::Alone`, but end no
        // processes. Package changes may end processes, because package scripts can restart services.
        self.may_end_processes |= match behavior.work(diff) {
            Work::Beside => false,
            Work::Alone => !writes.iter().any(is_account),
            Work::Install(_) | Work::Remove(_) => true,
        };
        if is_renumbered {
            self.freed.extend(writes.into_iter().filter(is_account));
        }
    }

    /// Returns the reason why a tool such as `usermod` would refuse this change of a user or group. Returns `None` if
    /// nothing prevents the change.
    pub(super) fn find_obstacle(&self, effects: &Effects, diff: &Diff, system: &dyn ReadSystem) -> Option<String> {
        if !effects.writes.iter().any(is_account) {
            return None;
        }
        let users = || read_accounts(system, "/etc/passwd");
        let holds = |effect: Effect| !effects.writes.contains(&effect) && !self.freed.contains(&effect);
        let is_moved = effects.removes || diff.has("uid") || diff.has("home");
        effects.writes.iter().find_map(|effect| match effect {
            Effect::Uid(uid) if assigns_new_id(diff) => {
                let mut users = users().into_iter().filter(|user| user.id == *uid);
                let user = users.find(|user| holds(Effect::User(user.name.clone())))?;
                Some(format!(
                    "uid {uid} belongs to user {}: choose another uid, or remove that user",
                    user.name
                ))
            }
            Effect::Gid(gid) if assigns_new_id(diff) => {
                let mut groups = read_accounts(system, "/etc/group")
                    .into_iter()
                    .filter(|group| group.id == *gid);
                let group = groups.find(|group| holds(Effect::Group(group.name.clone())))?;
                Some(format!(
                    "gid {gid} belongs to group {}: choose another gid, or remove that group",
                    group.name
                ))
            }
            Effect::User(name) if is_moved && !self.may_end_processes => {
                let uid = system.user(name).ok()??.uid;
                let process = describe_process_of_user(uid, system)?;
                Some(format!(
                    "user {name} has running processes, such as {process}: stop them first"
                ))
            }
            Effect::Group(name) if effects.removes => {
                let gid = system.group(name).ok()??.gid;
                let mut users = users().into_iter().filter(|user| user.group == Some(gid));
                let user = users.find(|user| holds(Effect::User(user.name.clone())))?;
                Some(format!(
                    "{name} is the primary group of user {}: remove that user, or change its group",
                    user.name
                ))
            }
            _ => None,
        })
    }
}

/// Returns whether the change gives an account a new ID. Only then must the ID be unused: two accounts that already
/// share an ID may keep it.
fn assigns_new_id(diff: &Diff) -> bool {
    diff.has("exists") || diff.has("uid") || diff.has("gid")
}

const fn is_account(effect: &Effect) -> bool {
    matches!(effect, Effect::User(_) | Effect::Group(_))
}

/// Reads the accounts in `path`, which is `/etc/passwd` or `/etc/group`. Returns an empty list if the file is missing
/// or unreadable.
fn read_accounts(system: &dyn ReadSystem, path: &str) -> Vec<Account> {
    let content = AbsPath::new(path)
        .ok()
        .and_then(|path| system.read(&path).ok().flatten());
    let text = String::from_utf8_lossy(&content.unwrap_or_default()).into_owned();
    let account = |line: &str| {
        let fields: Vec<&str> = line.split(':').collect();
        Some(Account {
            name: (*fields.first()?).to_owned(),
            id: fields.get(2)?.parse().ok()?,
            group: fields.get(3).and_then(|gid| gid.parse().ok()),
        })
    };
    text.lines().filter_map(account).collect()
}

/// Describes one process that runs as the user `uid`, in the form `sleep (4711)`.
fn describe_process_of_user(uid: u32, system: &dyn ReadSystem) -> Option<String> {
    let processes = AbsPath::new("/proc").ok()?;
    let names = system.list(&processes).ok()??;
    let mut numbers = names
        .iter()
        .filter(|name| name.bytes().all(|byte| byte.is_ascii_digit()));
    numbers.find_map(|number| {
        let status = system.read(&processes.join(&format!("{number}/status")).ok()?).ok()??;
        let status = String::from_utf8_lossy(&status).into_owned();
        let field = |name: &str| status.lines().find_map(|line| line.strip_prefix(name));
        // The `Uid:` line lists four user IDs: real, effective, saved and file system.
        let mut ids = field("Uid:")?
            .split_whitespace()
            .filter_map(|id| id.parse::<u32>().ok());
        let name = field("Name:")?.trim();
        ids.any(|id| id == uid).then(|| format!("{name} ({number})"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::system::FakeSystem;

    #[test]
    fn process_matches_on_any_of_its_uids() {
        let status = "Name:\tsleep\nUid:\t0\t4000\t0\t0\n";
        let system = FakeSystem::new().with_file(&AbsPath::new("/proc/7/status").unwrap(), status);
        assert_eq!(describe_process_of_user(4000, &system).as_deref(), Some("sleep (7)"));
        assert_eq!(describe_process_of_user(4001, &system), None);
    }
}
