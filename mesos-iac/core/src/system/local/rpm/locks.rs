//! Locks packages against upgrades, using dnf's `versionlock` plugin or zypper's locks.

use super::tool::Tool;
use super::{Result, Rpm};
use crate::model::{PackageOptions, SystemError};
use crate::words::check_rpm_name;

impl Rpm {
    pub(super) fn is_locked(&self, name: &str) -> Result<bool> {
        let tool = self.tool()?;
        let text = self.read_text(locked_packages_file(tool)?)?;
        let name = self.without_architecture(name)?;
        Ok(text
            .lines()
            .any(|line| parse_locked_name(tool, line.trim()) == Some(&name)))
    }

    pub(super) fn set_lock(&self, name: &str, is_locked: bool) -> Result<()> {
        check_rpm_name(name).map_err(|error| SystemError::Other(error.to_string()))?;
        let (tool, name) = (self.tool()?, self.without_architecture(name)?);
        let verb = match (tool, is_locked) {
            (Tool::Zypper, true) => "addlock",
            (Tool::Zypper, false) => "removelock",
            (_, true) => "versionlock add",
            (_, false) => "versionlock delete",
        };
        let arguments = format!("{verb} {name}");
        match self.run_checked(tool.command(&arguments), &[verb.to_owned(), name.clone()]) {
            Err(SystemError::Tool { stderr, .. }) if stderr.contains("versionlock") && stderr.contains("command") => {
                Err(SystemError::Unsupported {
                    what: "`dnf versionlock`".into(),
                    why: format!("it is needed to hold {name}; install `python3-dnf-plugin-versionlock` first"),
                })
            }
            result => result,
        }
    }

    /// Returns each package in `names` that is currently locked and whose lock (hold) the definition manages.
    pub(super) fn filter_managed_locks<'n>(
        &self,
        names: impl IntoIterator<Item = &'n String>,
        options: &PackageOptions,
    ) -> Result<Vec<&'n String>> {
        let mut locked = Vec::new();
        for name in names.into_iter().filter(|name| options.holds.contains_key(*name)) {
            locked.extend(self.is_locked(name)?.then_some(name));
        }
        Ok(locked)
    }

    /// Unlocks each package in `names` if its lock (hold) is managed by the definition. This must happen before a
    /// transaction, because the package managers have no option to ignore the lock of a single package.
    pub(super) fn unlock<'n>(
        &self,
        names: impl IntoIterator<Item = &'n String>,
        options: &PackageOptions,
    ) -> Result<()> {
        let locked = self.filter_managed_locks(names, options)?;
        locked.into_iter().try_for_each(|name| self.set_lock(name, false))
    }

    fn without_architecture(&self, name: &str) -> Result<String> {
        let packages = self.database.packages()?;
        let mut packages = packages.iter();
        let installed = packages.find(|package| super::database::is_named(&package.name, &package.arch, name));
        Ok(installed.map_or(name, |package| &package.name).to_owned())
    }
}

fn locked_packages_file(tool: Tool) -> Result<&'static str> {
    match tool {
        Tool::Dnf4 => Ok("/etc/dnf/plugins/versionlock.list"),
        Tool::Dnf5 => Ok("/etc/dnf/versionlock.toml"),
        Tool::Zypper => Ok("/etc/zypp/locks"),
        Tool::Yum | Tool::Tdnf => Err(SystemError::Unsupported {
            what: "holding a package".into(),
            why: "it requires apt, dnf or zypper".into(),
        }),
    }
}

/// Extracts the package name from a line of the file in which `tool` lists the locked packages.
fn parse_locked_name(tool: Tool, line: &str) -> Option<&str> {
    match tool {
        Tool::Zypper => Some(line.strip_prefix("solvable_name:")?.trim()),
        Tool::Dnf5 => line.strip_prefix("name")?.split('"').nth(1),
        // A lock has the form `NAME-EPOCH:VERSION-RELEASE.*`. Skip comments. Also skip lines that start with `!`, which
        // exclude a version instead of locking it.
        _ => line.rsplitn(3, '-').nth(2).filter(|name| !name.starts_with(['#', '!'])),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_package_names_from_lock_files() {
        for (tool, line, name) in [
            (Tool::Dnf4, "httpd-core-0:2.4.57-5.el9.*", Some("httpd-core")),
            (Tool::Dnf4, "!httpd-0:2.4.57-5.el9.*", None),
            (Tool::Dnf4, "# Added lock on 2024-01-02", None),
            (Tool::Dnf5, "name = \"httpd\"", Some("httpd")),
            (Tool::Dnf5, "key = \"evr\"", None),
            (Tool::Zypper, "solvable_name: apache2", Some("apache2")),
        ] {
            assert_eq!(parse_locked_name(tool, line), name, "{line}");
        }
    }
}
