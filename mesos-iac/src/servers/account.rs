//! Accounts of people.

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
/// The role sets no password. To revoke `sudo`, remove the call. To end all access, use [`Account::disabled`]: removing
/// the role leaves the account on the hosts until `apply --prune`. Set other properties with `.amend(user("anna"), …)`.
#[derive(Debug, Role, Clone)]
#[role(name = "account", instance = name)]
#[must_use = "a role has no effect until it is passed to `.role(…)`"]
pub struct Account {
    name: String,
    keys: Vec<String>,
    groups: Vec<String>,
    sudo_commands: Vec<String>,
    is_disabled: bool,
}

impl Account {
    /// Creates the role for the user with this name.
    pub fn new(name: impl Into<String>) -> Self {
        Self {
            name: name.into(),
            keys: Vec::new(),
            groups: Vec::new(),
            sudo_commands: Vec::new(),
            is_disabled: false,
        }
    }

    /// Adds public keys, as lines of an `authorized_keys` file.
    pub fn key(mut self, key: impl Into<String>) -> Self {
        self.keys.push(key.into());
        self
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

    /// Lets the user run a command as root, without a password; see [`sudo_rule`].
    pub fn sudo_command(mut self, command: impl Into<String>) -> Self {
        self.sudo_commands.push(command.into());
        self
    }

    /// Removes the keys, the shell, the groups and `sudo`, and locks the password. Running processes continue. The user
    /// stays, so that no later user gets the same ID, and with it the files.
    pub const fn disabled(mut self) -> Self {
        self.is_disabled = true;
        self
    }
}

impl Declares for Account {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let name = &self.name;
        let is_login = *name == cx.login().unwrap_or("root");
        let mut lines = self.keys.iter().flat_map(|key| key.lines()).map(str::trim);
        let has_key = lines.any(|line| !line.is_empty() && !line.starts_with('#'));
        if is_login && (self.is_disabled || !has_key) {
            return Err(Error::message(format!(
                "account {name} would lock out the login of the host: expected a key; add one, or change `.user(…)`"
            )));
        }
        if is_login && name != "root" && !self.sudo_commands.iter().any(|command| command == "ALL") {
            let finding =
                super::SSH_LOCKOUT.finding(format!("account {name} is the login of the host, but lacks `sudo`"));
            cx.report(finding.hint("add `.sudo()`; if another rule makes the user an administrator, allow this lint"));
        }
        // `sudo` ignores a file with a dot in its name.
        let rule = sudo_rule(format!("account-{}", name.replace('.', "-dot-")));
        if self.is_disabled || self.sudo_commands.is_empty() {
            cx.add(rule.absent());
        } else {
            let sudo = cx.add(package("sudo"));
            let rule = match self.sudo_commands.iter().any(|command| command == "ALL") {
                true => rule.run_as("ALL"),
                false => rule,
            };
            let rule = self.sudo_commands.iter().fold(rule, crate::SudoRuleBuilder::command);
            cx.add(rule.user(name).no_password().after(sudo));
        }
        if self.is_disabled {
            cx.add(
                user(name)
                    .shell("/usr/sbin/nologin")
                    .create_home()
                    .groups([""; 0])
                    .lock_password(),
            );
            cx.add(authorized_keys(name, [""; 0]));
            return Ok(());
        }
        cx.add(user(name).shell("/bin/bash").create_home());
        cx.add(authorized_keys(name, &self.keys));
        for group in &self.groups {
            cx.add(group_member(group, name));
        }
        Ok(())
    }
}
