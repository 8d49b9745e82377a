//! Accounts of people.

use super::hardening::StrictHardening;
use crate::lint::{Level, Lint, LintCx};
use crate::lint_rule;
use crate::prelude::*;

/// Ensures that a user exists, and can log in with exactly the given SSH keys. A host can have many accounts.
///
/// ```
/// use mesos_iac::prelude::*;
/// use mesos_iac::servers::Account;
///
/// let key = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAID9gMHE67wTrY2QD1UN63z41g7tJ0WS8/9WftqZ76QXX anna";
/// let cluster = Cluster::new("lab").role(Account::new("anna").key(key).sudo()).role(Account::new("ben").disabled());
/// ```
///
/// To revoke `sudo`, remove the call. To end all access, use [`Account::disabled`]. Removing the role changes nothing
/// until `apply --prune`, which leaves a user who existed before. Set other properties with `.amend(user("anna"), …)`.
#[derive(Debug, Role, Clone)]
#[role(name = "account", instance = name)]
#[must_use = "a role has no effect until it is passed to `.role(…)`"]
pub struct Account {
    name: String,
    keys: Vec<String>,
    groups: Vec<String>,
    sudo_commands: Vec<String>,
    sudo_hosts: Vec<String>,
    password: Option<Secret>,
    uid: Option<u32>,
    is_disabled: bool,
}

/// Endpoint with the name of a disabled account.
#[derive(Debug, Clone)]
struct Leaver(String);

impl Endpoint for Leaver {}

/// Endpoint with the name of an account that has a key, or that is disabled.
#[derive(Debug, Clone)]
pub(super) struct NeedsNoPassword(pub(super) String);

impl Endpoint for NeedsNoPassword {}

impl Account {
    /// Creates the role for the user with this name.
    pub fn new(name: impl Into<String>) -> Self {
        Self {
            name: name.into(),
            keys: Vec::new(),
            groups: Vec::new(),
            sudo_commands: Vec::new(),
            sudo_hosts: Vec::new(),
            password: None,
            uid: None,
            is_disabled: false,
        }
    }

    /// Adds public keys, as lines of an `authorized_keys` file.
    pub fn key(mut self, key: impl Into<String>) -> Self {
        self.keys.push(key.into());
        self
    }

    /// Calls [`Account::key`] for each item.
    pub fn keys(self, keys: impl IntoIterator<Item = impl Into<String>>) -> Self {
        keys.into_iter().fold(self, Self::key)
    }

    /// Calls [`Account::member_of`] for each item.
    pub fn groups(self, groups: impl IntoIterator<Item = impl Into<String>>) -> Self {
        groups.into_iter().fold(self, Self::member_of)
    }

    /// Adds the user to an existing group. After this call is removed, `apply --prune` ends the membership.
    pub fn member_of(mut self, group: impl Into<String>) -> Self {
        self.groups.push(group.into());
        self
    }

    /// Lets the user run all commands as any user, without a password.
    pub fn sudo(self) -> Self {
        self.sudo_command("ALL")
    }

    /// Like [`Account::sudo`], but sets a password for the user, and lets `sudo` ask for it.
    pub fn sudo_with_password(mut self, password: Secret) -> Self {
        self.password = Some(password);
        self.sudo()
    }

    /// Limits `sudo` to the hosts and pools whose names match a pattern, such as `web-*`. Without another call that grants
    /// `sudo`, it allows all commands there.
    pub fn sudo_on(mut self, pattern: impl Into<String>) -> Self {
        self.sudo_hosts.push(pattern.into());
        self
    }

    /// Sets the numeric ID, so that it is the same on all hosts.
    pub const fn uid(mut self, uid: u32) -> Self {
        self.uid = Some(uid);
        self
    }

    /// Lets the user run a command as root; see [`sudo_rule`]. Only [`Account::sudo_with_password`] makes `sudo` ask for a
    /// password.
    pub fn sudo_command(mut self, command: impl Into<String>) -> Self {
        self.sudo_commands.push(command.into());
        self
    }

    /// Ends all access, whatever other roles and amendments declare: the account expires, loses its keys, password, shell,
    /// groups and this role's `sudo`, and its sessions and jobs end. A note names other rules of sudo. The user stays, so
    /// that no later user gets the same ID, and with it the files. An account with the ID 0 does not expire, and keeps its
    /// processes.
    pub const fn disabled(mut self) -> Self {
        self.is_disabled = true;
        self
    }

    /// Returns the commands that the user may run with `sudo` on the current host.
    fn sudo_commands(&self, cx: &Cx<'_>) -> Result<Vec<String>> {
        let (name, mut is_selected) = (cx.pool_name().unwrap_or_else(|| cx.name()), self.sudo_hosts.is_empty());
        for pattern in &self.sudo_hosts {
            let pattern = HostPattern::new(pattern).map_err(|error| Error::message(error.to_string()))?;
            is_selected |= pattern.matches(name);
        }
        Ok(match self.sudo_commands.is_empty() {
            _ if self.is_disabled || !is_selected => Vec::new(),
            true if !self.sudo_hosts.is_empty() => vec!["ALL".to_owned()],
            _ => self.sudo_commands.clone(),
        })
    }
}

impl Declares for Account {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        let mut lines = self.keys.iter().flat_map(|key| key.lines()).map(str::trim);
        let has_key = lines.any(|line| !line.is_empty() && !line.starts_with('#'));
        let name = &self.name;
        if name == cx.login().unwrap_or("root") && (self.is_disabled || !has_key) {
            return Err(Error::message(format!(
                "account {name} would lock out the login of the host: expected a key; add one, or change `.user(…)`"
            )));
        }
        if self.is_disabled {
            cx.expose(Leaver(name.clone()));
        }
        if self.is_disabled || has_key {
            cx.expose(NeedsNoPassword(name.clone()));
        }
        Ok(())
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let name = &self.name;
        let commands = self.sudo_commands(cx)?;
        let has_all = commands.iter().any(|command| command == "ALL");
        if cx.login() == Some(name) && name != "root" && !has_all {
            let finding =
                super::SSH_LOCKOUT.finding(format!("account {name} is the login of the host, but lacks `sudo`"));
            cx.report(finding.hint("add `.sudo()`; if another rule makes the user an administrator, allow this lint"));
        }
        // `sudo` ignores a file with a dot in its name.
        let rule = sudo_rule(format!("account-{}", name.replace('.', "-dot-")));
        if commands.is_empty() {
            cx.add(rule.absent());
        } else {
            let sudo = cx.add(package("sudo"));
            let rule = if has_all { rule.run_as("ALL") } else { rule };
            let rule = commands.iter().fold(rule, crate::SudoRuleBuilder::command).user(name);
            cx.add(
                if self.password.is_some() {
                    rule
                } else {
                    rule.no_password()
                }
                .after(sudo),
            );
        }
        let account = self
            .uid
            .into_iter()
            .fold(user(name), crate::UserBuilder::uid)
            .create_home();
        if self.is_disabled {
            cx.add(account.disabled());
            cx.add(authorized_keys(name, [""; 0]));
            return Ok(());
        }
        let account = self
            .password
            .iter()
            .cloned()
            .fold(account, crate::UserBuilder::password);
        let account = cx.add(account.shell("/bin/bash"));
        cx.add(authorized_keys(name, &self.keys));
        for group in &self.groups {
            cx.add(group_member(group, name));
        }
        if cx.has_role::<StrictHardening>() {
            let find = r#"home=$(getent passwd "$0" | cut -d : -f 6); case $home in /home/*) ;; *) exit ;; esac"#;
            let is_closed = format!(r#"{find}; [ -z "$(find "$home/" -maxdepth 0 -perm /o=rwx)" ]"#);
            let close = command(["sh", "-c", &format!(r#"{find}; chmod o= "$home""#), name]);
            let close = close.name(format!("close the home of {name}"));
            cx.add(
                close
                    .unless(command(["sh", "-c", &is_closed, name]).read_only())
                    .after(account),
            );
        }
        Ok(())
    }
}

/// Lint for a disabled account whose user an amendment replaces or drops.
pub static LEAVER_KEEPS_ACCESS: Lint = Lint {
    name: "leaver-keeps-access",
    level: Level::Error,
    summary: "an amendment undoes `Account::disabled`",
    page: include_str!("pages/leaver-keeps-access.md"),
};

lint_rule!(check_leavers => [&LEAVER_KEEPS_ACCESS]);

fn check_leavers(cx: &LintCx<'_>) {
    for host in cx.hosts() {
        for Leaver(name) in host.endpoints() {
            if !host.get::<User>(name).is_some_and(User::has_no_access) {
                let finding = LEAVER_KEEPS_ACCESS.finding(format!("account {name} is disabled, but its user is not"));
                cx.report(
                    finding
                        .on(host.name())
                        .hint("remove the `.replace(…)` or `.without(…)` of that user"),
                );
            }
        }
    }
}
