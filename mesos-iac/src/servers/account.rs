//! Accounts of people.

use crate::prelude::*;

/// Ensures that a user exists, and can log in with exactly the given SSH keys. A host can have many accounts.
///
/// ```
/// use mesos_iac::prelude::*;
/// use mesos_iac::servers::Account;
///
/// let key = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAID9gMHE67wTrY2QD1UN63z41g7tJ0WS8/9WftqZ76QXX anna";
/// let cluster = Cluster::new("lab").role(Account::new("anna").key(key).sudo()).role(Account::new("ben").absent());
/// ```
///
/// The account has no password. To revoke `sudo`, remove the call. To remove the account, use [`Account::absent`]:
/// removing the role leaves the account on the hosts. Set other properties with `.amend(user("anna"), …)`.
#[derive(Debug, Role, Clone)]
#[role(name = "account", instance = name)]
#[must_use = "a role has no effect until it is passed to `.role(…)`"]
pub struct Account {
    name: String,
    keys: Vec<String>,
    groups: Vec<String>,
    sudo_commands: Vec<String>,
    is_absent: bool,
}

impl Account {
    /// Creates the role for the user with this name.
    pub fn new(name: impl Into<String>) -> Self {
        Self {
            name: name.into(),
            keys: Vec::new(),
            groups: Vec::new(),
            sudo_commands: Vec::new(),
            is_absent: false,
        }
    }

    /// Adds public keys, as lines of an `authorized_keys` file.
    pub fn key(mut self, key: impl Into<String>) -> Self {
        self.keys.push(key.into());
        self
    }

    /// Adds the user to an existing group.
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

    /// Ensures that the user does not exist. The home directory stays.
    pub const fn absent(mut self) -> Self {
        self.is_absent = true;
        self
    }
}

impl Declares for Account {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let name = &self.name;
        let is_login = *name == cx.login().unwrap_or("root");
        if is_login && (self.is_absent || self.keys.is_empty()) {
            return Err(Error::message(format!(
                "account {name} would lock out the login of the host: expected a key; add one, or change `.user(…)`"
            )));
        }
        // `sudo` ignores a file with a dot in its name.
        let rule = sudo_rule(format!("account-{}", name.replace('.', "_")));
        if self.is_absent || self.sudo_commands.is_empty() {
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
        if self.is_absent {
            cx.add(user(name).absent());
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
