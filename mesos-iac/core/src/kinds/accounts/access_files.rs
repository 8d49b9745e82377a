//! Recognizes the files and edits that give access: rules of sudo, and SSH keys.

use super::login::ADMIN_GROUPS;
use super::ssh_key::is_entry;
use crate::kinds::prelude::*;

/// A file whose lines can give access.
#[derive(Clone, Copy, PartialEq)]
pub(in crate::kinds) enum AccessFile {
    Sudoers,
    Keys,
}

impl AccessFile {
    pub(in crate::kinds) fn of(path: &AbsPath) -> Option<Self> {
        let path = path.as_str();
        if path == "/etc/sudoers" || path.starts_with("/etc/sudoers.d/") {
            Some(Self::Sudoers)
        } else {
            (path.ends_with("/authorized_keys") || path.ends_with("/authorized_keys2")).then_some(Self::Keys)
        }
    }

    /// Returns the grant of a file or an edit with the name `key`, unless its text has only settings and denials.
    pub(in crate::kinds) fn grant(self, key: &str, text: &str, revocation: impl Resource) -> Option<Grant> {
        let noun = if self == Self::Sudoers { "sudo rules" } else { "keys" };
        self.gives_access(text)
            .then(|| Grant::new(format!("{noun} in {key}"), revocation))
    }

    /// Returns the lines of a file that must outlast its rules: denials, aliases and settings of sudo.
    pub(in crate::kinds) fn find_restrictions(self, text: &str) -> Option<String> {
        let joined = text.replace("\\\n", " ");
        let rest = joined.split_inclusive('\n').filter(|line| !self.gives_access(line));
        Some(rest.collect::<String>()).filter(|rest| rest.lines().any(is_entry))
    }

    pub(in crate::kinds) fn gives_access(self, text: &str) -> bool {
        let allows_command = |line: &str| {
            let first = line.split_whitespace().next().unwrap_or_default();
            let commands = line
                .split_once('=')
                .map(|(_, rest)| rest.split_once(')').map_or(rest, |(_, rest)| rest));
            // Tags such as `NOPASSWD:` come before the command.
            let is_allowed = |command: &str| {
                !command
                    .split_whitespace()
                    .find(|word| !word.ends_with(':'))
                    .is_some_and(|word| word.starts_with('!') || word.contains(":!"))
            };
            !first.starts_with("Defaults")
                && !first.ends_with("_Alias")
                && commands.is_some_and(|all| all.split(',').any(is_allowed))
        };
        // `#1000` is the ID of a user in a rule.
        let is_rule = |line: &&str| {
            is_entry(line)
                || line
                    .strip_prefix('#')
                    .is_some_and(|rest| rest.starts_with(|c: char| c.is_ascii_digit()))
        };

        match self {
            Self::Keys => text.lines().any(is_entry),
            Self::Sudoers => text.replace("\\\n", " ").lines().filter(is_rule).any(allows_command),
        }
    }
}

/// Returns the rule that distributions ship for the subject of `line`, unless it allows more than `line`.
pub(in crate::kinds) fn find_stock_rule(path: &AbsPath, line: &str) -> Option<String> {
    let subject = find_admin(path, line)?;
    let words = line
        .trim_start()
        .strip_prefix(subject)?
        .replace("NOPASSWD:", "")
        .replace([' ', '\t', '\r', '\n'], "");
    ["ALL=(ALL)ALL", "ALL=(ALL:ALL)ALL"]
        .contains(&&*words)
        .then(|| line.trim_end().replace("NOPASSWD: ", "").replace("NOPASSWD:", ""))
}

/// Returns the subject of a rule in the main file of sudo, if that is root or a group of administrators.
pub(in crate::kinds) fn find_admin<'l>(path: &AbsPath, line: &'l str) -> Option<&'l str> {
    let subject = line
        .split_whitespace()
        .next()
        .filter(|_| path.as_str() == "/etc/sudoers")?;
    let is_admin = subject == "root"
        || subject
            .strip_prefix('%')
            .is_some_and(|group| ADMIN_GROUPS.contains(&group));
    is_admin.then_some(subject)
}

#[cfg(test)]
mod tests {
    use super::AccessFile::Sudoers;

    #[test]
    fn settings_and_denials_give_no_access() {
        for text in [
            "kim ALL=(root) NOPASSWD: ALL",
            "%ops ALL=ALL, !/bin/su",
            "#1000 ALL=/bin/ls",
        ] {
            assert!(Sudoers.gives_access(text), "{text}");
        }
        for text in [
            "Defaults secure_path=/bin",
            "Cmnd_Alias A = /bin/a, \\\n /bin/b --c=d",
            "kim ALL=(ALL, !root) NOPASSWD: !/bin/su, !/bin/sh",
            "# kim ALL=ALL",
        ] {
            assert!(!Sudoers.gives_access(text), "{text}");
        }
    }
}
