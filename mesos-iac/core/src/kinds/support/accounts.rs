//! Validates and compares the users and groups that resources name.

use crate::kinds::prelude::*;

/// Validates the name of an existing user or group.
pub(in crate::kinds) fn validate_account_name(name: &str) -> Result<String> {
    check_account_name(name)?;
    Ok(name.to_owned())
}

/// Validates the name of a user or group that a resource creates.
pub(in crate::kinds) fn validate_new_account_name(name: &str) -> Result<()> {
    Ok(check_new_account_name(name)?)
}

/// Returns the error for a missing user. In a sandbox, the error marks the result as unknown instead of failed, because
/// the user may exist on the real host.
pub(in crate::kinds) fn missing_account_error(system: &dyn ReadSystem, user: &str) -> SystemError {
    match system.needs_accounts() {
        true => SystemError::Missing {
            what: "user".to_owned(),
            name: user.to_owned(),
        },
        false => SystemError::Unknowable {
            system: "a sandbox".to_owned(),
            what: format!("the account of user {user}"),
        },
    }
}

/// Validates the owner or group of a path: a name or a numeric ID.
pub(in crate::kinds) fn validate_owner_or_group(name: &str) -> Result<String> {
    if parse_numeric_id(name).is_some() {
        return Ok(name.to_owned());
    }
    validate_account_name(name)
}

/// Validates the owner and the group of a path.
pub(in crate::kinds) fn validate_ownership(attributes: &PathAttributes) -> Result<()> {
    attributes
        .owner
        .iter()
        .chain(&attributes.group)
        .try_for_each(|name| validate_owner_or_group(name).map(drop))
}

/// Returns the user or group ID from `declared`, or else parses it from `observed`. Until the value has been read from
/// a host, `observed` holds a placeholder, which yields `None`.
pub(in crate::kinds) fn account_id(declared: Option<u32>, observed: Option<&str>) -> Option<u32> {
    declared.or_else(|| observed?.parse().ok())
}

/// Rejects a merged account that has both a declared and an observed ID.
pub(in crate::kinds) fn require_one_id(declared: Option<u32>, observed: Option<&str>) -> Result<()> {
    match declared.is_some() && observed.is_some() {
        true => Err(Error::message("the numeric ID")),
        false => Ok(()),
    }
}

fn parse_numeric_id(name: &str) -> Option<u32> {
    let is_number = name.bytes().all(|byte| byte.is_ascii_digit());
    // Reject `u32::MAX`, which `chown` interprets as "leave unchanged".
    name.parse().ok().filter(|id| is_number && *id != u32::MAX)
}

/// Compares the current and desired values of each managed attribute, and adds any difference to the diff. An unknown
/// current value counts as different.
///
/// Two owners or groups are the same if their numeric IDs are equal, because several names can have the same ID.
///
/// # Errors
/// The user or group database cannot be read.
pub(in crate::kinds) fn compare_attributes(
    diff: &mut Diff,
    current: Option<&PathEntry>,
    desired: &PathAttributes,
    system: &dyn ReadSystem,
) -> Result<()> {
    let uid = |name: &str| Ok(system.user(name)?.map(|user| user.uid));
    let gid = |name: &str| group_id(system, name);
    diff.compare("mode", current.and_then(|entry| entry.mode), desired.mode);
    let (owner, group) = (
        current.and_then(|entry| entry.owner.as_deref()),
        current.and_then(|entry| entry.group.as_deref()),
    );
    if !is_same_account(owner, desired.owner.as_deref(), uid)? {
        diff.push("owner", owner.map(ToOwned::to_owned), desired.owner.clone());
    }
    if !is_same_account(group, desired.group.as_deref(), gid)? {
        diff.push("group", group.map(ToOwned::to_owned), desired.group.clone());
    }
    Ok(())
}

/// Returns the ID of a group, or `None` if there is no such group.
pub(in crate::kinds) fn group_id(system: &dyn ReadSystem, name: &str) -> std::result::Result<Option<u32>, SystemError> {
    Ok(system.group(name)?.map(|group| group.gid))
}

/// Returns whether the current account matches the desired name or ID. Returns `true` if `desired` is `None`.
fn is_same_account(
    current: Option<&str>,
    desired: Option<&str>,
    find: impl Fn(&str) -> std::result::Result<Option<u32>, SystemError>,
) -> Result<bool> {
    let (Some(current), Some(desired)) = (current, desired) else {
        return Ok(desired.is_none());
    };
    if current == desired {
        return Ok(true);
    }
    let id = |name: &str| Ok::<_, SystemError>(find(name)?.or_else(|| parse_numeric_id(name)));
    let desired = id(desired)?;
    Ok(desired.is_some() && desired == id(current)?)
}
