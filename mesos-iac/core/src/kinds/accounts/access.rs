//! Finds out which access a user has.

use crate::kinds::prelude::*;
use crate::kinds::{
    Acl, AuthorizedKeys, GroupMember, MysqlPrivileges, MysqlUser, PostgresPrivileges, PostgresUser, User,
};
use crate::model::Account;

/// Returns the access that stays if pruning leaves a resource of this kind on the host.
pub(crate) fn describe_lasting_access(kind: &str) -> Option<&'static str> {
    Some(match kind {
        User::KIND => "the user keeps the groups and the password that runs have set",
        GroupMember::KIND => "the user stays in the group",
        AuthorizedKeys::KIND => "its keys still log in",
        MysqlUser::KIND | PostgresUser::KIND => "the user keeps the rights and the password that runs have set",
        Acl::KIND | MysqlPrivileges::KIND | PostgresPrivileges::KIND => "the rights that runs have granted stay",
        _ => return None,
    })
}

/// Returns a failure if `orphan` is a user who stays because of `holder`, and who can still log in.
pub(crate) fn describe_open_login(
    orphan: &ResourceId,
    holder: &ResourceId,
    counts_keys: bool,
    system: &dyn ReadSystem,
) -> Option<String> {
    let name = (orphan.kind.as_str() == User::KIND).then_some(orphan.key.as_str())?;
    let account = system.user(name).ok()??;
    let has_line = |path: &str, is_match: &dyn Fn(&str) -> bool| {
        read_text(system, path)
            .ok()
            .flatten()
            .is_some_and(|text| text.lines().any(is_match))
    };

    let has_password = has_line("/etc/shadow", &|line| {
        line.split_once(':')
            .is_some_and(|(user, hash)| user == name && !hash.starts_with(['!', '*']))
    });
    let has_key = counts_keys
        && ["authorized_keys", "authorized_keys2"].iter().any(|file| {
            has_line(&format!("{}/.ssh/{file}", account.home), &|line| {
                !line.trim().is_empty() && !line.starts_with('#')
            })
        });
    // sshd may also get keys from elsewhere.
    let pattern = r"^\s*((TrustedUserCAKeys|AuthorizedKeysCommand)\s+|AuthorizedKeysFile.*\s)/";
    let has_other_keys = !account.shell.ends_with("/nologin")
        && !account.shell.ends_with("/false")
        && query(
            system,
            &[
                "grep",
                "-rqiE",
                pattern,
                "/etc/ssh/sshd_config",
                "/etc/ssh/sshd_config.d",
            ],
        )
        .is_ok();

    ((has_password || has_key || has_other_keys) && !has_expired(name, system)).then(|| {
        format!("the user can still log in, because {holder} needs the account; declare the user with `.disabled()`")
    })
}

/// Returns the ID of the user who logged in for this run: the nearest ancestor process that does not belong to root.
pub(super) fn login_uid(system: &dyn ReadSystem) -> u32 {
    let field = |status: &str, name: &str| -> Option<u32> {
        let values = status.lines().find_map(|line| line.strip_prefix(name))?;
        values.split_whitespace().next()?.parse().ok()
    };
    let read = |process: u32| read_text(system, format!("/proc/{process}/status")).ok()?;
    let processes = std::iter::successors(read(std::process::id()), |status| read(field(status, "PPid:")?));
    processes
        .filter_map(|status| field(&status, "Uid:"))
        .find(|uid| *uid != 0)
        .unwrap_or(0)
}

/// Returns the day on which the account of a user expires, counted from 1970.
pub(super) fn expiry_day(user: &str, system: &dyn ReadSystem) -> Option<u64> {
    let shadow = read_text(system, "/etc/shadow").ok().flatten().unwrap_or_default();
    let fields = shadow
        .lines()
        .find_map(|line| line.strip_prefix(user)?.strip_prefix(':'));
    fields?.split(':').nth(6)?.parse().ok()
}

/// Returns whether the account of a user has expired, which ends logins with keys too.
pub(super) fn has_expired(user: &str, system: &dyn ReadSystem) -> bool {
    let today = std::time::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs() / 86_400;
    expiry_day(user, system).is_some_and(|day| day <= today)
}

/// Returns the path whose mode keeps a user from reading `file`. A path with an ACL counts as readable.
pub(super) fn find_unreadable(
    file: &AbsPath,
    user: &str,
    account: &Account,
    system: &dyn ReadSystem,
) -> Result<Option<AbsPath>> {
    if account.uid == 0 {
        return Ok(None);
    }
    for path in std::iter::once(file.clone()).chain(file.ancestors()) {
        let Some(PathEntry {
            mode: Some(mode),
            owner: Some(owner),
            group: Some(group),
            ..
        }) = system.entry(&path)?
        else {
            continue;
        };
        let shift = if owner == user {
            6
        } else if group == account.group || account.groups.contains(&group) {
            3
        } else {
            0
        };
        let needed = if path == *file { 4 } else { 1 };
        if (mode.bits() >> shift) & needed == 0
            && !matches!(system.extended_attribute(&path, "system.posix_acl_access"), Ok(Some(_)))
        {
            return Ok(Some(path));
        }
    }
    Ok(None)
}
