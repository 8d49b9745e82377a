//! Changes users and groups with the shadow-utils tools, such as `useradd`. These tools handle locks, shadow files and
//! auditing.

use super::accounts::Accounts;
use super::convert::command;
use super::process::Call;
use crate::model::{AccountChange, SystemError};
use crate::words::check_account_name;
use std::fs::Metadata;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

type Result<T> = std::result::Result<T, SystemError>;

/// Time limit for a tool such as `useradd`. The limit is long, because creating a home directory copies files, and
/// changing a user ID changes the owner of every file in the home directory.
const TOOL_TIMEOUT: Duration = Duration::from_secs(600);

/// Lock that lets only one account tool run at a time. A tool such as `useradd` locks the account files, and a second
/// tool would give up after a short wait.
static ACCOUNT_TOOL_LOCK: Mutex<()> = Mutex::new(());

/// Creates a user. If `change` sets no primary group, the user gets a group that is named after the user.
pub(super) fn create_user(accounts: &Accounts, name: &str, change: &AccountChange) -> Result<()> {
    check_name("user", name)?;
    let mut tool = ToolCommand::new("useradd");
    tool.add_account_options(change)?;
    if change.group.is_none() {
        // `--user-group` creates a group with the user's name, and fails if that group exists. In that case, select the
        // existing group with `--gid`.
        match accounts.group(name)? {
            Some(_) => tool.add_option("--gid", name),
            None => tool.add_flag("--user-group"),
        }
    }
    if change.system {
        tool.add_flag("--system");
    } else {
        let home = change
            .home
            .as_ref()
            .map_or_else(|| format!("/home/{name}"), ToString::to_string);
        avoid_ids_of_removed_users(&mut tool, accounts, Path::new(&home), change.uid);
    }
    tool.add_flag(if change.create_home {
        "--create-home"
    } else {
        "--no-create-home"
    });
    tool.run(name)
}

/// Keeps a new user from owning the home that a removed user has left. A user who returns to `home` gets the old ID.
fn avoid_ids_of_removed_users(tool: &mut ToolCommand, accounts: &Accounts, home: &Path, declared: Option<u32>) {
    let homes = list_other_homes(home);
    let list_owners = |paths| list_unused_ids("UID", paths, Metadata::uid, |uid| accounts.user_name(uid));
    let (taken, own) = (list_owners(&homes), [home.to_owned()]);
    let former = list_owners(&own).pop().filter(|uid| !taken.contains(uid));

    match (declared, former, taken.iter().max()) {
        (None, Some(uid), _) => tool.add_option("--uid", &uid.to_string()),
        (None, None, Some(highest)) => tool.add_option("--key", &format!("UID_MIN={}", highest + 1)),
        _ => {}
    }
    avoid_ids_of_removed_groups(tool, accounts, &homes, declared.or(former));
}

/// Keeps the members of a new group out of the homes that removed users have left. `useradd` takes the ID `preferred` if no
/// group has it.
fn avoid_ids_of_removed_groups(tool: &mut ToolCommand, accounts: &Accounts, homes: &[PathBuf], preferred: Option<u32>) {
    let taken = list_unused_ids("GID", homes, Metadata::gid, |gid| accounts.group_name(gid));
    let is_free =
        |gid: u32| !taken.contains(&gid) && accounts.group_name(gid).is_ok_and(|name| name == gid.to_string());
    if let Some(highest) = taken.iter().max().filter(|_| !preferred.is_some_and(is_free)) {
        tool.add_option("--key", &format!("GID_MIN={}", highest + 1));
    }
}

/// Returns the entries in `/home` and beside `home`.
fn list_other_homes(home: &Path) -> Vec<PathBuf> {
    let parents = home.parent().filter(|parent| *parent != "/home").into_iter();
    let homes = parents
        .chain([Path::new("/home")])
        .flat_map(std::fs::read_dir)
        .flatten()
        .flatten();
    homes.map(|entry| entry.path()).filter(|path| path != home).collect()
}

/// Returns the IDs of `paths` that have no name, and that a new account could get. `sort` is `UID` or `GID`.
fn list_unused_ids(
    sort: &str,
    paths: &[PathBuf],
    read_id: fn(&Metadata) -> u32,
    find_name: impl Fn(u32) -> Result<String>,
) -> Vec<u32> {
    let settings = std::fs::read_to_string("/etc/login.defs").unwrap_or_default();
    let setting = |bound| {
        let mut lines = settings.lines().rev();
        lines.find_map(|line| line.trim().strip_prefix(sort)?.strip_prefix(bound)?.trim().parse().ok())
    };
    let range = setting("_MIN").unwrap_or(1000)..setting("_MAX").unwrap_or(60_000);

    let ids = paths
        .iter()
        .filter_map(|path| Some(read_id(&path.symlink_metadata().ok()?)));
    ids.filter(|id| range.contains(id) && find_name(*id).is_ok_and(|name| name == id.to_string()))
        .collect()
}

/// Changes a user. Doesn't create or move the home directory.
pub(super) fn change_user(name: &str, change: &AccountChange) -> Result<()> {
    check_name("user", name)?;
    let mut tool = ToolCommand::new("usermod");
    tool.add_account_options(change)?;
    if tool.0.len() == 1 { Ok(()) } else { tool.run(name) }
}

/// Removes a user, if it exists, and keeps the home directory.
pub(super) fn remove_user(accounts: &Accounts, name: &str) -> Result<()> {
    check_name("user", name)?;
    if accounts.user(name)?.is_none() {
        Ok(())
    } else {
        ToolCommand::new("userdel").run(name)
    }
}

/// Creates a group.
pub(super) fn create_group(accounts: &Accounts, name: &str, gid: Option<u32>, system: bool) -> Result<()> {
    check_name("group", name)?;
    let mut tool = ToolCommand::new("groupadd");
    if let Some(gid) = gid {
        tool.add_option("--gid", &gid.to_string());
    }
    if system {
        tool.add_flag("--system");
    } else if gid.is_none() {
        avoid_ids_of_removed_groups(
            &mut tool,
            accounts,
            &list_other_homes(&Path::new("/home").join(name)),
            None,
        );
    }
    tool.run(name)
}

/// Changes the ID of a group.
pub(super) fn change_group_id(name: &str, gid: u32) -> Result<()> {
    check_name("group", name)?;
    let mut tool = ToolCommand::new("groupmod");
    tool.add_option("--gid", &gid.to_string());
    tool.run(name)
}

/// Removes a group, if it exists.
pub(super) fn remove_group(accounts: &Accounts, name: &str) -> Result<()> {
    check_name("group", name)?;
    if accounts.group(name)?.is_none() {
        Ok(())
    } else {
        ToolCommand::new("groupdel").run(name)
    }
}

/// Command line of an account tool, such as `useradd`.
struct ToolCommand(Vec<String>);

impl ToolCommand {
    fn new(tool: &str) -> Self {
        Self(vec![tool.to_owned()])
    }

    fn add_flag(&mut self, name: &str) {
        self.0.push(name.to_owned());
    }

    fn add_option(&mut self, name: &str, value: &str) {
        // Join name and value into one argument, so that the value can't be mistaken for an option.
        self.0.push(format!("{name}={value}"));
    }

    fn add_account_options(&mut self, change: &AccountChange) -> Result<()> {
        if let Some(uid) = change.uid {
            self.add_option("--uid", &uid.to_string());
        }
        if let Some(group) = &change.group {
            check_name("group", group)?;
            self.add_option("--gid", group);
        }
        if let Some(comment) = &change.comment {
            self.add_option("--comment", check_passwd_field("full name", comment)?);
        }
        if let Some(home) = &change.home {
            self.add_option("--home-dir", check_passwd_field("home directory", home.as_str())?);
        }
        if let Some(shell) = &change.shell {
            self.add_option("--shell", check_passwd_field("login shell", shell.as_str())?);
        }
        if let Some(groups) = &change.groups {
            for group in groups {
                check_name("group", group)?;
            }
            self.add_option("--groups", &groups.join(","));
        }
        Ok(())
    }

    fn run(mut self, name: &str) -> Result<()> {
        // The option `--home-dir` of useradd is called `--home` in usermod.
        if self.0.first().is_some_and(|tool| tool == "usermod") {
            for word in &mut self.0 {
                if let Some(home) = word.strip_prefix("--home-dir=") {
                    *word = format!("--home={home}");
                }
            }
        }
        self.0.extend(["--".to_owned(), name.to_owned()]);
        let command = command(self.0)?;
        let guard = ACCOUNT_TOOL_LOCK.lock().unwrap_or_else(PoisonError::into_inner);
        let result = Call::new(&command, TOOL_TIMEOUT).run_checked().map(drop);
        drop(guard);
        result
    }
}

/// Rejects a user or group name that tools such as `useradd` could mistake for an option or split into several fields.
pub(super) fn check_name(noun: &str, name: &str) -> Result<()> {
    check_account_name(name).map_err(|error| SystemError::Other(format!("invalid {noun} name: {error}")))
}

/// Rejects characters that would start another field or line in `/etc/passwd`.
fn check_passwd_field<'a>(noun: &str, text: &'a str) -> Result<&'a str> {
    if text.contains(':') || text.contains(char::is_control) {
        return Err(SystemError::Other(format!(
            "invalid {noun} {text:?}: colons and control characters aren't allowed"
        )));
    }
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::words::AbsPath;

    #[test]
    fn values_cannot_inject_options_or_fields() {
        let mut tool = ToolCommand::new("useradd");
        let mut change = AccountChange {
            comment: Some("--root=/x, Esq.".into()),
            home: Some(AbsPath::new("/srv/a b").unwrap()),
            groups: Some(vec!["adm".into(), "wheel".into()]),
            ..AccountChange::default()
        };
        tool.add_account_options(&change).unwrap();
        assert_eq!(
            tool.0,
            [
                "useradd",
                "--comment=--root=/x, Esq.",
                "--home-dir=/srv/a b",
                "--groups=adm,wheel"
            ]
        );
        for comment in ["a:b", "a\nroot::0:0:::"] {
            change.comment = Some(comment.into());
            assert!(
                ToolCommand::new("usermod").add_account_options(&change).is_err(),
                "{comment:?}"
            );
        }
        change.comment = None;
        change.groups = Some(vec!["adm,root".into()]);
        assert!(ToolCommand::new("usermod").add_account_options(&change).is_err());
    }
}
