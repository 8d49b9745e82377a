//! Tracks which packages were installed only as dependencies. Each package manager stores these marks in its own
//! format. yum and tdnf are not supported.

use super::database::{database_and_log_paths, is_named, open_sqlite};
use super::sqlite::Sqlite;
use super::tool::Tool;
use super::{Result, Rpm};
use crate::collect::CollectTree as _;
use crate::model::FileWrite;
use crate::system::local::convert::path;
use std::collections::{BTreeSet, HashMap};

const DNF4_HISTORY: &str = "/var/lib/dnf/history.sqlite";
const DNF5_PACKAGES: &str = "/usr/lib/sysimage/libdnf5/packages.toml";
const ZYPPER_AUTO_INSTALLED: &str = "/var/lib/zypp/AutoInstalled";

/// The packages that are marked as dependencies. Each entry is `NAME.ARCH`, or just `NAME` with zypper.
pub(super) type Dependencies = BTreeSet<String>;

impl Rpm {
    pub(super) fn is_dependency(&self, name: &str) -> Result<bool> {
        let root = self.files.root();
        let dependencies = match self.tool {
            Some(Tool::Dnf4) => self.dependencies.get(root, &database_and_log_paths(DNF4_HISTORY), || {
                Ok(open_sqlite(root, DNF4_HISTORY)
                    .as_ref()
                    .and_then(read_dnf4_dependencies)
                    .unwrap_or_default())
            }),
            Some(Tool::Dnf5) => self.dependencies.get(root, &[DNF5_PACKAGES], || {
                Ok(parse_dnf5_dependencies(&self.read_text(DNF5_PACKAGES)?))
            }),
            Some(Tool::Zypper) => self.dependencies.get(root, &[ZYPPER_AUTO_INSTALLED], || {
                Ok(self
                    .read_text(ZYPPER_AUTO_INSTALLED)?
                    .lines()
                    .map(str::to_owned)
                    .collect_tree())
            }),
            _ => return Ok(false),
        }?;
        let packages = self.database.packages()?;
        let mut named = packages
            .iter()
            .filter(|package| is_named(&package.name, &package.arch, name));
        Ok(named.any(|package| {
            dependencies.contains(&package.name) || dependencies.contains(&format!("{}.{}", package.name, package.arch))
        }))
    }

    pub(super) fn mark_as_manual(&self, name: &str) -> Result<()> {
        let tool = self.tool()?;
        if tool == Tool::Zypper {
            // zypper has no command to mark a package as manually installed. So remove the package from the file in
            // which zypper lists the automatically installed packages.
            let (text, packages) = (self.read_text(ZYPPER_AUTO_INSTALLED)?, self.database.packages()?);
            let package = packages
                .iter()
                .find(|package| is_named(&package.name, &package.arch, name));
            let is_other = |line: &&str| package.is_none_or(|package| package.name != line.trim());
            let others: String = text.split_inclusive('\n').filter(is_other).collect();
            return self.files.write_file(
                &path(ZYPPER_AUTO_INSTALLED)?,
                &FileWrite::new(others.as_bytes()),
                &|_| Ok(()),
            );
        }
        let arguments = ["mark", if tool == Tool::Dnf5 { "user" } else { "install" }, name].map(str::to_owned);
        let words = [&tool.command("--assumeyes --disablerepo=*")[..], &arguments].concat();
        self.run_checked(words, &arguments)
    }
}

/// Returns the packages that dnf 4's history marks as dependencies. If a package appears in several transactions, its
/// mark comes from the last successful one.
fn read_dnf4_dependencies(history: &Sqlite) -> Option<Dependencies> {
    const STATE_SUCCEEDED: usize = 1;
    const ACTION_REMOVED: usize = 8;
    /// Action codes for a replaced version: downgraded, obsoleted, upgraded and reinstalled.
    const REPLACED_ACTIONS: [usize; 4] = [3, 5, 7, 10];
    /// Codes with which dnf records that a package was installed as a required or weak dependency.
    const DEPENDENCY_REASONS: [usize; 2] = [1, 4];
    let states = history.rows("trans", usize::MAX, |row| Some((row.id, row.number(8)?)))?;
    let names = history.rows("rpm", usize::MAX, |row| {
        Some((row.number(0)?, format!("{}.{}", row.text(1)?, row.text(5)?)))
    })?;
    let items = history.rows("trans_item", usize::MAX, |row| {
        Some((row.number(1)?, row.number(2)?, row.number(4)?, row.number(5)?))
    })?;
    let (states, names): (HashMap<_, _>, HashMap<_, _>) = (states.into_iter().collect(), names.into_iter().collect());
    let mut dependencies = Dependencies::new();
    for (transaction, item, action, reason) in items {
        let is_relevant = states.get(&transaction) == Some(&STATE_SUCCEEDED) && !REPLACED_ACTIONS.contains(&action);
        let Some(name) = names.get(&item).filter(|_| is_relevant) else {
            continue;
        };
        match action != ACTION_REMOVED && DEPENDENCY_REASONS.contains(&reason) {
            true => dependencies.insert(name.clone()),
            false => dependencies.remove(name),
        };
    }
    Some(dependencies)
}

/// Returns the packages that dnf 5 marks as dependencies. Accepts both inline entries, such as
/// `"NAME.ARCH" = {reason = "Dependency"}`, and a separate TOML table for each package.
fn parse_dnf5_dependencies(text: &str) -> Dependencies {
    let strings = text.split('"').skip(1).step_by(2);
    let pairs = strings.clone().zip(strings.skip(1));
    let dependencies = pairs.filter(|(_, reason)| matches!(*reason, "Dependency" | "Weak Dependency"));
    dependencies.map(|(name, _)| name.to_owned()).collect_tree()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_inline_and_separate_dnf5_tables() {
        let text = "version = \"1.0\"\n[packages]\n\"a.noarch\" = {reason=\"User\"}\n\"b.x86_64\" = {reason=\"Dependency\"}\n\
                    [packages.\"c.noarch\"]\nreason = \"Weak Dependency\"\n";
        assert_eq!(Vec::from_iter(parse_dnf5_dependencies(text)), ["b.x86_64", "c.noarch"]);
    }
}
