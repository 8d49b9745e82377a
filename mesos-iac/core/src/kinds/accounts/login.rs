//! Keeps revocations and pruning from taking away the login of the run, or its right to become root.

use super::access::login_uid;
use super::access_files::AccessFile;
use super::ssh_key::is_entry;
use crate::kinds::prelude::*;

pub(super) const ADMIN_GROUPS: [&str; 3] = ["admin", "sudo", "wheel"];

fn is_login(user: &str, system: &dyn ReadSystem) -> bool {
    let account = system.user(user).ok().flatten().filter(|_| !system.is_simulated());
    account.is_some_and(|account| account.uid != 0 && account.uid == login_uid(system))
}

/// Returns whether an account is missing, or has an ID of the range for people.
pub(in crate::kinds) fn is_person(user: &str, system: &dyn ReadSystem) -> bool {
    system
        .user(user)
        .ok()
        .flatten()
        .is_none_or(|account| (1000..65_534).contains(&account.uid))
}

pub(super) fn reason_to_keep_user(user: &str, system: &dyn ReadSystem) -> Option<String> {
    is_login(user, system).then(|| format!("this run logs in as {user}"))
}

pub(super) fn reason_to_keep_member(group: &str, user: &str, system: &dyn ReadSystem) -> Option<String> {
    reason_to_keep_user(user, system).filter(|_| ADMIN_GROUPS.contains(&group))
}

/// Returns a reason if the removal of `text` from a file would take away the keys of the login, or its right to run all
/// commands.
pub(in crate::kinds) fn reason_to_keep_lines(path: &AbsPath, text: &str, system: &dyn ReadSystem) -> Option<String> {
    if AccessFile::of(path)? == AccessFile::Keys {
        let (owner, all) = (
            system.entry(&path.parent()?).ok()??.owner?,
            read_text(system, path.as_str()).ok()??,
        );
        let is_own = !system.is_simulated() && system.user(&owner).ok()??.uid == login_uid(system);
        let is_last = all
            .lines()
            .filter(|line| is_entry(line))
            .all(|line| text.contains(line));
        return (is_own && is_last).then(|| format!("this run logs in as {owner}"));
    }
    let rules = text.lines().filter(|line| line.trim_end().ends_with("ALL"));
    let mut users = rules.flat_map(|rule| rule.split('=').next().unwrap_or_default().split([' ', '\t', ',']));
    let login = users.find(|user| !user.is_empty() && is_login(user, system))?;
    Some(format!("this run logs in as {login}"))
}
