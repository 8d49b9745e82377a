//! Looks up users and groups in `/etc/passwd` and `/etc/group`, and in directory services if the host uses any.

use super::account_files::{Group, Groups, NsswitchSources, Passwd, User};
use super::cache::ParsedFileCache;
use super::convert::command;
use super::process::{Call, Login};
use super::root::Root;
use crate::model::{Account, Ended, GroupEntry, SystemError};
use crate::sort::OrderBy as _;
use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

type Result<T> = std::result::Result<T, SystemError>;

/// Time limit for a lookup in a directory service, such as LDAP.
const GETENT_TIMEOUT: Duration = Duration::from_secs(30);

/// Looks up the users and groups of a host or root directory.
///
/// If a name is not in the local files, it is looked up with `getent`, and the answer is cached. This happens only on a
/// running host whose `/etc/nsswitch.conf` lists an external source, such as SSSD or LDAP.
#[derive(Debug)]
pub(super) struct Accounts {
    root: Arc<Root>,
    passwd: ParsedFileCache<Passwd>,
    groups: ParsedFileCache<Groups>,
    sources: ParsedFileCache<NsswitchSources>,
    answers: Mutex<HashMap<(Database, String), Option<String>>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Database {
    Passwd,
    Group,
}

impl Accounts {
    pub(super) fn new(root: Arc<Root>) -> Self {
        Self {
            root,
            passwd: ParsedFileCache::new("/etc/passwd", Passwd::parse),
            groups: ParsedFileCache::new("/etc/group", Groups::parse),
            sources: ParsedFileCache::new("/etc/nsswitch.conf", NsswitchSources::parse),
            answers: Mutex::default(),
        }
    }

    /// Returns the account of a user.
    pub(super) fn user(&self, name: &str) -> Result<Option<Account>> {
        let Some(user) = self.find_user(name)? else {
            return Ok(None);
        };
        let groups = self.groups.get(&self.root)?;
        Ok(Some(Account {
            uid: user.uid,
            gid: user.gid,
            group: self.group_name(user.gid)?,
            groups: groups.names_of_groups_with_member(name),
            comment: user.comment,
            home: user.home,
            shell: user.shell,
        }))
    }

    /// Returns the ID and members of a group, or `None` if the group doesn't exist.
    pub(super) fn group(&self, name: &str) -> Result<Option<GroupEntry>> {
        let group = self.find_group(name)?;
        Ok(group.map(|Group { gid, mut members, .. }| {
            members.order();
            members.dedup();
            GroupEntry { gid, members }
        }))
    }

    /// Returns the IDs and home directory that are needed to run a program as the user `name`.
    ///
    /// # Errors
    /// The user doesn't exist.
    pub(super) fn login_details(&self, name: &str) -> Result<Login> {
        let user = self.find_user(name)?.ok_or_else(|| missing_error("user", name))?;
        Ok(Login {
            name: user.name,
            uid: user.uid,
            gid: user.gid,
            home: user.home,
        })
    }

    /// Returns the ID of a user. If no user has this name and the name is a number, returns that number.
    ///
    /// # Errors
    /// The user doesn't exist.
    pub(super) fn uid(&self, name: &str) -> Result<u32> {
        match self.find_user(name)? {
            Some(user) => Ok(user.uid),
            None => parse_id(name).ok_or_else(|| missing_error("user", name)),
        }
    }

    /// Returns the ID of a group. If no group has this name and the name is a number, returns that number.
    ///
    /// # Errors
    /// The group doesn't exist.
    pub(super) fn gid(&self, name: &str) -> Result<u32> {
        match self.find_group(name)? {
            Some(group) => Ok(group.gid),
            None => parse_id(name).ok_or_else(|| missing_error("group", name)),
        }
    }

    /// Returns the name of a user, or the numeric ID if the user has no name.
    pub(super) fn user_name(&self, uid: u32) -> Result<String> {
        let passwd = self.passwd.get(&self.root)?;
        if let Some(user) = passwd.by_id(uid) {
            return Ok(user.name.clone());
        }
        let answer = self.look_up_externally(Database::Passwd, &uid.to_string())?;
        Ok(answer
            .and_then(|line| User::parse(&line))
            .map_or_else(|| uid.to_string(), |user| user.name))
    }

    /// Returns the name of a group, or the numeric ID if the group has no name.
    pub(super) fn group_name(&self, gid: u32) -> Result<String> {
        let groups = self.groups.get(&self.root)?;
        if let Some(group) = groups.by_id(gid) {
            return Ok(group.name.clone());
        }
        let answer = self.look_up_externally(Database::Group, &gid.to_string())?;
        Ok(answer
            .and_then(|line| Group::parse(&line))
            .map_or_else(|| gid.to_string(), |group| group.name))
    }

    fn find_user(&self, name: &str) -> Result<Option<User>> {
        if let Some(user) = self.passwd.get(&self.root)?.by_name(name) {
            return Ok(Some(user.clone()));
        }
        let answer = self.look_up_externally(Database::Passwd, name)?;
        Ok(answer
            .and_then(|line| User::parse(&line))
            .filter(|user| user.name == name))
    }

    fn find_group(&self, name: &str) -> Result<Option<Group>> {
        if let Some(group) = self.groups.get(&self.root)?.by_name(name) {
            return Ok(Some(group.clone()));
        }
        let answer = self.look_up_externally(Database::Group, name)?;
        Ok(answer
            .and_then(|line| Group::parse(&line))
            .filter(|group| group.name == name))
    }

    /// Looks up an entry with `getent`, and caches the result. Returns `None` without a lookup if the host uses only
    /// local account files, or if the target is only a root directory and not a running host.
    fn look_up_externally(&self, database: Database, key: &str) -> Result<Option<String>> {
        if self.root.place().is_some() || !self.sources.get(&self.root)?.may_have_external_entries(database.name()) {
            return Ok(None);
        }
        let mut answers = self.answers.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(answer) = answers.get(&(database, key.to_owned())) {
            return Ok(answer.clone());
        }
        let answer = getent(database.name(), key)?;
        answers.insert((database, key.to_owned()), answer.clone());
        drop(answers);
        Ok(answer)
    }
}

impl Database {
    const fn name(self) -> &'static str {
        match self {
            Self::Passwd => "passwd",
            Self::Group => "group",
        }
    }
}

fn getent(database: &str, key: &str) -> Result<Option<String>> {
    let command = command(["getent", "--", database, key])?;
    let call = Call::new(&command, GETENT_TIMEOUT);
    let output = call.run()?;
    match output.ended {
        Ended::Exit(0) => Ok(String::from_utf8_lossy(&output.stdout)
            .lines()
            .next()
            .map(str::to_owned)),
        Ended::Exit(2) => Ok(None),
        _ => Err(call.exit_error(&output)),
    }
}

fn parse_id(name: &str) -> Option<u32> {
    // Reject `u32::MAX`, which `chown(2)` interprets as "leave unchanged".
    let is_number = !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_digit());
    is_number
        .then(|| name.parse().ok())
        .flatten()
        .filter(|number| *number != u32::MAX)
}

pub(super) fn missing_error(noun: &str, name: &str) -> SystemError {
    SystemError::Missing {
        what: noun.to_owned(),
        name: name.to_owned(),
    }
}
