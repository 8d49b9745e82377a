//! Observations of accounts, units, packages and directories. They query the host in the same way as the built-in
//! resources, so the definition needs no distribution-specific commands.

use super::Observation;
use super::reader::Source;
use crate::model::{Effect, Effects, Error, ReadSystem, Result, SystemError, full_unit_name};
use crate::words::{AbsPath, Text, check_account_name, check_package_name, check_rpm_name, check_unit_name};
use regex::Regex;
use serde::{Deserialize, Serialize};
use std::fmt;

/// A property to observe, with the name of the user, group, unit, package or directory that it belongs to.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Query {
    UserExists(String),
    Uid(String),
    PrimaryGid(String),
    Home(String),
    GroupExists(String),
    Gid(String),
    UnitExists(String),
    UnitIsActive(String),
    PackageIsInstalled(String),
    Version(String),
    Paths(AbsPath, String),
}

/// Observes whether a user exists, locally or in a directory service.
pub fn user_exists<D>(user: impl Text<D>) -> Observation<bool> {
    let user = user.as_text();
    observe_account(Query::UserExists, user).parse()
}

/// Observes the numeric ID of a user.
pub fn uid_of<D>(user: impl Text<D>) -> Observation<u32> {
    let user = user.as_text();
    observe_account(Query::Uid, user).parse()
}

/// Observes the numeric ID of a user's primary group.
pub fn primary_gid_of<D>(user: impl Text<D>) -> Observation<u32> {
    let user = user.as_text();
    observe_account(Query::PrimaryGid, user).parse()
}

/// Observes the home directory of a user.
pub fn home_of<D>(user: impl Text<D>) -> Observation<AbsPath> {
    let user = user.as_text();
    observe_account(Query::Home, user).parse()
}

/// Observes whether a group exists, locally or in a directory service.
pub fn group_exists<D>(group: impl Text<D>) -> Observation<bool> {
    let group = group.as_text();
    observe_account(Query::GroupExists, group).parse()
}

/// Observes the numeric ID of a group.
pub fn gid_of<D>(group: impl Text<D>) -> Observation<u32> {
    let group = group.as_text();
    observe_account(Query::Gid, group).parse()
}

/// Observes whether systemd knows a unit. A name without a suffix is a service.
pub fn unit_exists<D>(unit: impl Text<D>) -> Observation<bool> {
    let unit = unit.as_text();
    observe_unit(Query::UnitExists, unit)
}

/// Observes whether a unit is active or reloading, like `systemctl is-active`. A missing unit is not active.
pub fn unit_is_active<D>(unit: impl Text<D>) -> Observation<bool> {
    let unit = unit.as_text();
    observe_unit(Query::UnitIsActive, unit)
}

/// Observes whether a package is completely installed.
pub fn package_is_installed<D>(package: impl Text<D>) -> Observation<bool> {
    let package = package.as_text();
    observe_package(Query::PackageIsInstalled, package).parse()
}

/// Observes the installed version of a package.
pub fn version_of<D>(package: impl Text<D>) -> Observation {
    let package = package.as_text();
    observe_package(Query::Version, package)
}

/// Observes the entries of `directory` whose names match `pattern`, which may contain `*` and `?`. The value lists
/// their paths in sorted order, one per line.
///
/// Subdirectories are not searched. Hidden names match only if the pattern starts with `.`. The value is empty if
/// nothing matches, or if the directory is missing.
pub fn paths_in<D, E>(directory: impl Text<D>, pattern: impl Text<E>) -> Observation {
    let directory = directory.as_text();
    let pattern = pattern.as_text();
    let directory = match pattern.is_empty() || pattern.contains('/') {
        true => Err(Error::message(format!(
            "invalid pattern {pattern:?}: expected a pattern for names, such as `*.conf`"
        ))),
        false => AbsPath::new(directory).map_err(Error::from),
    };
    observe_query(directory.map(|directory| Query::Paths(directory, pattern.to_owned())))
}

fn observe_query(query: Result<Query, impl Into<Error>>) -> Observation {
    Observation::new(query.map(Source::Query).map_err(Into::into))
}

fn observe_account(query: fn(String) -> Query, name: &str) -> Observation {
    observe_query(check_account_name(name).map(|()| query(name.to_owned())))
}

fn observe_unit(query: fn(String) -> Query, name: &str) -> Observation<bool> {
    observe_query(check_unit_name(name).map(|()| query(full_unit_name(name)))).parse()
}

fn observe_package(query: fn(String) -> Query, name: &str) -> Observation {
    let checked = check_package_name(name).or_else(|_| check_rpm_name(name));
    observe_query(checked.map(|()| query(name.to_owned())))
}

impl fmt::Display for Query {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let property = match self {
            Self::UserExists(_) | Self::GroupExists(_) | Self::UnitExists(_) => "existence",
            Self::Uid(_) | Self::Gid(_) => "ID",
            Self::PrimaryGid(_) => "primary group ID",
            Self::Home(_) => "home",
            Self::UnitIsActive(_) => "activity",
            Self::PackageIsInstalled(_) => "installation",
            Self::Version(_) => "version",
            Self::Paths(directory, pattern) => return write!(f, "paths {pattern} in {directory}"),
        };
        write!(f, "{property} of {}", self.queried_object())
    }
}

impl Query {
    pub(super) fn effects(&self) -> Effects {
        let effects = Effects::none().read(self.queried_object());
        match self {
            Self::Paths(directory, _) => effects.read(Effect::Path(directory.clone())),
            Self::UnitExists(name) | Self::UnitIsActive(name) => effects.read_if(
                AbsPath::new(format!("/etc/systemd/system/{name}"))
                    .ok()
                    .map(Effect::Path),
            ),
            _ => effects,
        }
    }

    fn queried_object(&self) -> Effect {
        match self.clone() {
            Self::UserExists(name) | Self::Uid(name) | Self::PrimaryGid(name) | Self::Home(name) => Effect::User(name),
            Self::GroupExists(name) | Self::Gid(name) => Effect::Group(name),
            Self::UnitExists(name) | Self::UnitIsActive(name) => Effect::Unit(name),
            Self::PackageIsInstalled(name) | Self::Version(name) => Effect::Package(name),
            Self::Paths(directory, _) => Effect::Tree(directory),
        }
    }

    pub(super) fn read(&self, system: &dyn ReadSystem, fallback: Option<&String>) -> Result<String> {
        if !system.runs_commands() && !matches!(self, Self::Paths(..)) {
            let (system, what) = ("a sandbox".into(), format!("the {self}"));
            return Err(SystemError::Unknowable { system, what }.into());
        }
        let answer = |is_true: bool| Some(is_true.to_string());
        let value = match self {
            Self::UserExists(name) => answer(system.user(name)?.is_some()),
            Self::Uid(name) => system.user(name)?.map(|user| user.uid.to_string()),
            Self::PrimaryGid(name) => system.user(name)?.map(|user| user.gid.to_string()),
            Self::Home(name) => system.user(name)?.map(|user| user.home),
            Self::GroupExists(name) => answer(system.group(name)?.is_some()),
            Self::Gid(name) => system.group(name)?.map(|group| group.gid.to_string()),
            Self::UnitExists(name) => answer(system.unit(name)?.exists),
            Self::UnitIsActive(name) => answer(matches!(&*system.unit(name)?.active, "active" | "reloading")),
            Self::PackageIsInstalled(name) => answer(system.package(name)?.is_some()),
            Self::Version(name) => system.package(name)?,
            Self::Paths(directory, pattern) => Some(list_matching_paths(directory, pattern, system)?),
        };
        value.or_else(|| fallback.cloned()).ok_or_else(|| {
            Error::message(format!(
                "cannot observe the {self}: {} is missing; wait for it with `.after(…)`, or set a fallback with `.or(…)`",
                self.queried_object()
            ))
        })
    }
}

fn list_matching_paths(directory: &AbsPath, pattern: &str, system: &dyn ReadSystem) -> Result<String> {
    let expression = regex::escape(pattern).replace(r"\*", ".*").replace(r"\?", ".");
    let expression = Regex::new(&format!("^{expression}$")).map_err(|error| Error::message(error.to_string()))?;
    let is_match = |name: &&String| expression.is_match(name) && (pattern.starts_with('.') || !name.starts_with('.'));
    let names = system.list(&system.resolve(directory)?)?.unwrap_or_default();
    let paths = names
        .iter()
        .filter(is_match)
        .map(|name| Ok(directory.join(name)?.to_string()));
    Ok(paths.collect::<Result<Vec<_>>>()?.join("\n"))
}
