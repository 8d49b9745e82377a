//! Compares a user's declared privileges with the privileges that the user has on a PostgreSQL or MySQL server.

use crate::kinds::prelude::*;
use std::collections::{BTreeMap, BTreeSet};

pub(super) const GRANT_OPTION: &str = "GRANT OPTION";
const ALL: &str = "ALL";

/// Alternative names of privileges, as pairs of (alias, reported name). Some servers accept the alias in a statement,
/// but use the second name when they list privileges.
const ALIASES: [(&str, &str); 4] = [
    ("TEMP", "TEMPORARY"),
    ("REPLICATION CLIENT", "BINLOG MONITOR"),
    ("REPLICATION REPLICA", "REPLICATION SLAVE"),
    ("REPLICA MONITOR", "SLAVE MONITOR"),
];

/// The declared privileges of one user on some objects.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "the fields are independent, and are stored"
)]
pub(super) struct Privileges {
    pub(super) grant: BTreeSet<String>,
    pub(super) revoke: BTreeSet<String>,
    pub(super) revoke_others: bool,
    pub(super) grant_option: bool,
    /// `true` if the grant option must be revoked. Only a revocation sets this.
    pub(super) revoke_option: bool,
    /// True if a revocation takes back what a run granted. Privileges from other grants may then stay.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_pruning: bool,
}

/// The privileges that a user has on some objects.
#[derive(Default)]
pub(super) struct HeldPrivileges {
    /// All privileges that the server supports for this type of object.
    pub(super) known: BTreeSet<String>,
    pub(super) objects: u64,
    /// Two counts for each privilege: the number of objects on which the user has the privilege, and the number on
    /// which the user may also grant it to others.
    pub(super) counts: BTreeMap<String, (u64, u64)>,
}

impl HeldPrivileges {
    /// Records a group of objects on which the user has the same `grants`. `objects` is the size of the group. Each
    /// grant is a privilege name and a flag that is `true` if the user may grant the privilege to others. Duplicate
    /// grants count once.
    pub(super) fn add<'g>(&mut self, grants: impl Iterator<Item = (&'g str, bool)>, objects: u64) {
        let mut merged = BTreeMap::<&str, bool>::new();
        for (name, is_grantable) in grants {
            *merged.entry(name).or_default() |= is_grantable;
        }
        for (name, is_grantable) in merged {
            let (held, grantable) = self.counts.entry(name.to_owned()).or_default();
            *held += objects;
            *grantable += if is_grantable { objects } else { 0 };
        }
        self.objects += objects;
    }

    fn counts_of(&self, name: &str) -> (u64, u64) {
        self.counts.get(name).copied().unwrap_or_default()
    }

    fn describe_count(&self, count: u64) -> Shown {
        match count {
            0 => Shown::Absent,
            _ if count == self.objects => "granted".into(),
            _ => format!("granted on {count} of {}", self.objects).into(),
        }
    }

    /// Replaces `ALL` and aliases by the names that the server lists.
    fn resolve_names(&self, names: &BTreeSet<String>) -> Result<BTreeSet<&str>> {
        let mut resolved = BTreeSet::new();
        for name in names {
            match self.known.get(name).or_else(|| self.known.get(resolve_alias(name)?)) {
                Some(known) => resolved.extend([known.as_str()]),
                None if name == ALL => resolved.extend(self.known.iter().map(String::as_str)),
                None => return Err(unknown_privilege_error(name, self.known.iter().map(String::as_str))),
            }
        }
        Ok(resolved)
    }
}

impl Privileges {
    /// Converts privilege names to upper case, and `ALL PRIVILEGES` to `ALL`.
    pub(super) fn normalize_names(names: impl IntoIterator<Item = impl AsRef<str>>) -> impl Iterator<Item = String> {
        names.into_iter().map(|name| match name.as_ref().to_ascii_uppercase() {
            name if name == "ALL PRIVILEGES" => ALL.to_owned(),
            name => name,
        })
    }

    /// Validates the declared privileges. `allowed` lists the valid privilege names, or is `None` if only the server
    /// knows them.
    pub(super) fn validate(&self, allowed: Option<&[&str]>) -> Result<()> {
        for name in self.grant.iter().chain(&self.revoke).filter(|name| *name != ALL) {
            let is_words = name.starts_with(|c: char| c.is_ascii_uppercase())
                && name
                    .chars()
                    .all(|c| c.is_ascii_uppercase() || c.is_ascii_digit() || "_ ".contains(c));
            match allowed {
                _ if name == GRANT_OPTION || name == "GRANT" => {
                    return Err(invalid_error("privilege", name, "`.with_grant_option()` instead"));
                }
                Some(allowed) if !allowed.contains(&resolve_alias(name).unwrap_or(name)) => {
                    return Err(unknown_privilege_error(name, allowed.iter().copied()));
                }
                None if !is_words => return Err(invalid_error("privilege", name, "one name, such as `PROCESS`")),
                _ => {}
            }
        }
        if let Some(name) = self.grant.intersection(&self.revoke).next() {
            return Err(invalid_error(
                "privilege",
                name,
                "it in either `.grant(…)` or `.revoke(…)`, not in both",
            ));
        }
        if self.grant.is_empty() && (self.grant_option || self.revoke.is_empty() && !self.revoke_others) {
            return Err(Error::message(
                "missing privileges: expected `.grant(…)`, `.revoke(…)` or `.revoke_others()`",
            ));
        }
        Ok(())
    }

    /// Returns the privileges to grant and the privileges to revoke. `ALL` excludes the privileges that the opposite
    /// list names: granting `ALL` and revoking `DELETE` grants everything except `DELETE`.
    pub(super) fn resolve_grants_and_revokes<'h>(
        &self,
        held: &'h HeldPrivileges,
    ) -> Result<(BTreeSet<&'h str>, BTreeSet<&'h str>)> {
        let (mut grant, mut revoke) = (held.resolve_names(&self.grant)?, held.resolve_names(&self.revoke)?);
        if self.grant.contains(ALL) {
            grant = &grant - &revoke;
        }
        if self.revoke_others {
            revoke.extend(held.known.iter().map(String::as_str));
        }
        revoke = &revoke - &grant;
        Ok((grant, revoke))
    }

    /// Compares the declared privileges with `held`. The diff has one change for each privilege that differs.
    pub(super) fn compare(&self, held: &HeldPrivileges) -> Result<Diff> {
        let (grant, revoke) = self.resolve_grants_and_revokes(held)?;
        let mut diff = Diff::new();
        let mut compare = |name: &str, count: u64, desired: u64| {
            if count != desired {
                diff.push(name, held.describe_count(count), held.describe_count(desired));
            }
        };
        grant
            .iter()
            .for_each(|name| compare(name, held.counts_of(name).0, held.objects));
        revoke.iter().for_each(|name| compare(name, held.counts_of(name).0, 0));
        if self.grant_option {
            let fewest = grant.iter().map(|name| held.counts_of(name).1).min();
            compare(GRANT_OPTION, fewest.unwrap_or(held.objects), held.objects);
        } else if self.revoke_option || self.revoke_others || self.revoke.contains(ALL) {
            let most = held.counts.values().map(|(_, grantable)| *grantable).max();
            compare(GRANT_OPTION, most.unwrap_or(0), 0);
        }
        Ok(diff)
    }

    /// Returns the `GRANT` and `REVOKE` statements that turn `held` into the declared privileges. `revoke_option` is
    /// the text after `REVOKE` that revokes the grant option, such as `GRANT OPTION FOR ALL`.
    pub(super) fn grant_and_revoke_statements(
        &self,
        held: &HeldPrivileges,
        on: &str,
        user: &str,
        revoke_option: &str,
    ) -> Result<Vec<String>> {
        let mut statements = Vec::new();
        let grant = Vec::from_iter(self.resolve_grants_and_revokes(held)?.0).join(", ");
        if !grant.is_empty() {
            let option = if self.grant_option { " WITH GRANT OPTION" } else { "" };
            statements.push(format!("GRANT {grant} ON {on} TO {user}{option}"));
        }
        for change in self
            .compare(held)?
            .changes
            .iter()
            .filter(|change| change.to == Shown::Absent)
        {
            let name = if change.property == GRANT_OPTION {
                revoke_option
            } else {
                &change.property
            };
            statements.push(format!("REVOKE {name} ON {on} FROM {user}"));
        }
        Ok(statements)
    }

    /// Returns the name of each granted privilege, with the privileges that revoke it.
    pub(super) fn revocations(&self) -> impl Iterator<Item = (&str, Self)> {
        let bare = || Self {
            is_pruning: true,
            ..Self::default()
        };
        let single = self.grant.iter().map(move |name| {
            (
                resolve_alias(name).unwrap_or(name),
                Self {
                    revoke: [name.clone()].into(),
                    ..bare()
                },
            )
        });
        single.chain(self.grant_option.then(|| {
            (
                GRANT_OPTION,
                Self {
                    revoke_option: true,
                    ..bare()
                },
            )
        }))
    }

    /// Returns the part of a revocation that this declaration neither makes nor contradicts.
    pub(super) fn narrow_revocation(&self, revocation: &Self) -> Option<Self> {
        let revokes_all = self.revoke_others || self.revoke.contains(ALL);
        let is_decided = match revocation.revoke.first() {
            Some(name) => self.grant.contains(ALL) || self.revoke.contains(name),
            None => self.revoke_option,
        };
        // `ALL` must spare the privileges that are still declared.
        let spares = revocation.revoke.contains(ALL);
        (!revokes_all && !is_decided).then(|| Self {
            grant: if spares { self.grant.clone() } else { BTreeSet::new() },
            grant_option: spares && self.grant_option,
            ..revocation.clone()
        })
    }

    /// Returns whether all privileges to grant are new to the user.
    pub(super) fn are_all_grants_new(&self, held: &HeldPrivileges) -> Result<bool> {
        let grant = self.resolve_grants_and_revokes(held)?.0;
        Ok(!grant.is_empty() && grant.iter().all(|name| held.counts_of(name).0 == 0))
    }
}

fn resolve_alias(name: &str) -> Option<&'static str> {
    ALIASES
        .iter()
        .find(|(alias, _)| *alias == name)
        .map(|(_, listed)| *listed)
}

fn unknown_privilege_error<'n>(name: &str, known: impl Iterator<Item = &'n str>) -> Error {
    invalid_error(
        "privilege",
        name,
        &format!("ALL or one of {}", known.collect::<Vec<_>>().join(", ")),
    )
}
