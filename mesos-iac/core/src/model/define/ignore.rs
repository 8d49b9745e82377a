//! Rules that keep items out of the report of `unmanaged`.

use super::Endpoint;
use crate::model::{Error, Result};
use crate::words::glob::matches_glob;
use serde::{Deserialize, Serialize};
use std::fmt;

/// The class of items that a pattern selects.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Subject {
    Path,
    User,
    Group,
    Membership,
    Key,
    Crontab,
    Unit,
    Package,
    Mount,
    HostsEntry,
    Alternative,
}

/// A selection of the items that `unmanaged` reports.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[must_use = "a pattern has no effect until it is passed to `.ignore(…)`"]
pub struct ItemPattern {
    subject: Subject,
    pattern: String,
}

macro_rules! patterns {
    ($($(#[$doc:meta])* $function:ident => $subject:ident,)*) => {
        $(
            $(#[$doc])*
            pub fn $function(pattern: impl Into<String>) -> ItemPattern {
                ItemPattern { subject: Subject::$subject, pattern: pattern.into() }
            }
        )*

        impl fmt::Display for ItemPattern {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                let function = match self.subject { $(Subject::$subject => stringify!($function),)* };
                write!(f, "{function}({:?})", self.pattern)
            }
        }
    };
}

patterns! {
    /// Selects files, links and directories, with everything below them. `*` and `?` match within one name, and `**`
    /// matches any number of names. A survey does not enter a selected directory.
    path => Path,
    /// Selects users with their passwords, but without their keys and groups.
    user => User,
    /// Selects groups.
    group => Group,
    /// Selects memberships, which have the name `GROUP/USER`.
    membership => Membership,
    /// Selects SSH keys, which have the names `USER/COMMENT` and `USER/FINGERPRINT`. Anyone can choose a comment.
    key => Key,
    /// Selects the crontabs of users.
    crontab => Crontab,
    /// Selects units that are enabled, disabled or masked, by their full names.
    unit => Unit,
    /// Selects packages and their holds.
    package => Package,
    /// Selects entries of `/etc/fstab` by their mount points.
    mount => Mount,
    /// Selects entries of `/etc/hosts` by their first names.
    hosts_entry => HostsEntry,
    /// Selects alternatives.
    alternative => Alternative,
}

impl ItemPattern {
    /// Adds the reason. A role exposes the result as an endpoint.
    pub fn because(self, reason: impl Into<String>) -> IgnoreRule {
        IgnoreRule {
            items: self,
            reason: reason.into(),
        }
    }

    pub(crate) fn matches(&self, subject: Subject, name: &str) -> bool {
        match subject {
            _ if subject != self.subject => false,
            Subject::Path => covers_path(&self.pattern, name),
            _ => matches_glob(&self.pattern, name),
        }
    }
}

/// Returns whether a pattern matches a path or a directory above it.
pub(crate) fn covers_path(pattern: &str, path: &str) -> bool {
    let literal = pattern.split(['*', '?']).next().unwrap_or_default();
    if !path.starts_with(literal.trim_end_matches('/')) {
        return false;
    }
    let names: Vec<&str> = path.split('/').filter(|name| !name.is_empty()).collect();
    // The numbers of names that the parts so far can match.
    let mut ends = vec![0];
    for part in pattern.split('/').filter(|part| !part.is_empty()) {
        ends = match (part, ends.first()) {
            ("**", Some(first)) => (*first..=names.len()).collect(),
            _ => {
                ends.retain(|end| names.get(*end).is_some_and(|name| matches_glob(part, name)));
                ends.into_iter().map(|end| end + 1).collect()
            }
        };
    }
    !ends.is_empty()
}

/// Items that `unmanaged` does not report, with the reason.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[must_use = "an endpoint has no effect until it is passed to `cx.expose`"]
pub struct IgnoreRule {
    pub(crate) items: ItemPattern,
    pub(crate) reason: String,
}

impl Endpoint for IgnoreRule {}

impl IgnoreRule {
    pub(super) fn validate(&self) -> Result<()> {
        let ItemPattern { subject, pattern } = &self.items;
        let is_absolute = pattern.starts_with('/') && pattern.split('/').all(|name| name != "." && name != "..");
        let expected = if self.reason.trim().is_empty() {
            "a reason"
        } else if pattern.is_empty() {
            "a name"
        } else if *subject == Subject::Path && !is_absolute {
            "an absolute path without `.` and `..`"
        } else {
            return Ok(());
        };
        let items = &self.items;
        Err(Error::message(format!(
            "invalid rule to ignore {items}: expected {expected}"
        )))
    }
}

#[cfg(test)]
mod tests {
    use super::covers_path;

    #[test]
    fn pattern_covers_the_paths_below_its_matches() {
        for (pattern, path, is_covered) in [
            ("/srv/a", "/srv/a", true),
            ("/srv/a", "/srv/a/b", true),
            ("/srv/a", "/srv/ab", false),
            ("/srv/a/", "/srv", false),
            ("/srv/a/**", "/srv/a", true),
            ("/srv/*/log", "/srv/a/log/1", true),
            ("/srv/*/log", "/srv/a/b/log", false),
            ("/srv/**/log", "/srv/a/b/log", true),
            ("/**/*.bak", "/etc/a.bak", true),
            ("/**/*.bak", "/etc/a.bak2", false),
        ] {
            assert_eq!(covers_path(pattern, path), is_covered, "{pattern} {path}");
        }
    }
}
