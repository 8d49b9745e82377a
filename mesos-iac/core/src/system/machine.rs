use crate::model::{
    Account, AccountChange, GroupEntry, PackageRequest, PackageSource, PathAttributes, SystemError, UnitAction,
    UnitState,
};
use crate::words::{AbsPath, CommandLine};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Version of the format in which a `Machine` is serialized.
pub(super) const MACHINE_FORMAT: u32 = 1;

/// Placeholder that is recorded as the version if a package is requested without a version.
const UNSPECIFIED_VERSION: &str = "the repository's candidate";

/// A model of the packages, units, users, groups and file attributes of a machine.
///
/// The model assumes that every requested package and unit exists. It doesn't simulate versions, process IDs or the
/// effects of commands.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Machine {
    /// Version of the serialized format, currently 1.
    pub format: u32,
    /// Installed packages and their versions.
    pub packages: BTreeMap<String, String>,
    /// State of each unit that was changed, by unit name.
    pub units: BTreeMap<String, UnitState>,
    /// User accounts by name.
    pub users: BTreeMap<String, Account>,
    /// Groups by name.
    pub groups: BTreeMap<String, GroupEntry>,
    /// Owner, group and mode of created paths.
    pub attributes: BTreeMap<AbsPath, PathAttributes>,
    /// Number of times that each action was performed on each unit. The keys have the form `restart cron.service`.
    pub actions: BTreeMap<String, u32>,
    /// Executed commands.
    pub commands: Vec<CommandLine>,
    /// Package lists that were downloaded, each identified by the prefix of its file name.
    #[serde(default)]
    pub package_lists: BTreeSet<String>,
}

impl Default for Machine {
    /// Creates a machine that has only the user `root` and the group `root`.
    fn default() -> Self {
        let root = Account {
            uid: 0,
            gid: 0,
            group: "root".into(),
            comment: "root".into(),
            home: "/root".into(),
            shell: "/bin/bash".into(),
            groups: Vec::new(),
        };
        Self {
            format: MACHINE_FORMAT,
            packages: BTreeMap::new(),
            units: BTreeMap::new(),
            users: BTreeMap::from([("root".to_owned(), root)]),
            groups: BTreeMap::from([(
                "root".to_owned(),
                GroupEntry {
                    gid: 0,
                    members: Vec::new(),
                },
            )]),
            attributes: BTreeMap::new(),
            actions: BTreeMap::new(),
            commands: Vec::new(),
            package_lists: BTreeSet::new(),
        }
    }
}

impl Machine {
    pub(super) fn install_packages(&mut self, packages: &[PackageRequest]) {
        for package in packages {
            let version = package
                .version
                .clone()
                .unwrap_or_else(|| UNSPECIFIED_VERSION.to_owned());
            self.packages.insert(package.name.clone(), version);
        }
    }

    pub(super) fn remove_packages(&mut self, names: &[String]) {
        names.iter().for_each(|name| {
            self.packages.remove(name);
        });
    }

    pub(super) fn has_package_lists_of(&self, source: &PackageSource) -> bool {
        source.lists.iter().all(|list| self.package_lists.contains(list))
    }

    pub(super) fn record_package_lists(&mut self, source: &PackageSource) {
        self.package_lists.extend(source.lists.iter().cloned());
    }

    /// Returns the state of a unit. A unit without a recorded state is reported as existing, disabled and stopped.
    pub(super) fn unit_state(&self, name: &str) -> UnitState {
        self.units.get(name).cloned().unwrap_or_else(|| UnitState {
            exists: true,
            file_state: "disabled".into(),
            active: "inactive".into(),
            needs_reload: false,
        })
    }

    pub(super) fn apply_unit_action(&mut self, name: &str, action: UnitAction) -> Result<(), SystemError> {
        let mut state = self.unit_state(name);
        if state.file_state == "masked"
            && matches!(
                action,
                UnitAction::Start | UnitAction::Restart | UnitAction::Enable | UnitAction::Reenable
            )
        {
            return Err(SystemError::Other(format!(
                "cannot {} {name}: the unit is masked",
                action.verb()
            )));
        }
        match action {
            UnitAction::Start | UnitAction::QueueStart | UnitAction::Restart | UnitAction::Reload => {
                state.active = "active".into();
            }
            UnitAction::Stop | UnitAction::QueueStop => state.active = "inactive".into(),
            UnitAction::Enable | UnitAction::Reenable => state.file_state = "enabled".into(),
            UnitAction::Disable | UnitAction::Unmask => state.file_state = "disabled".into(),
            UnitAction::Mask => state.file_state = "masked".into(),
        }
        self.units.insert(name.to_owned(), state);
        *self.actions.entry(format!("{} {name}", action.verb())).or_default() += 1;
        Ok(())
    }

    pub(super) fn create_user(&mut self, name: &str, change: &AccountChange) -> Result<(), SystemError> {
        let group = match &change.group {
            Some(group) => group.clone(),
            None => {
                self.create_group(name, None);
                name.to_owned()
            }
        };
        let uid = change
            .uid
            .unwrap_or_else(|| find_unused_id(self.users.values().map(|user| user.uid), change.system));
        self.users.insert(
            name.to_owned(),
            Account {
                uid,
                gid: self.groups.get(&group).map_or(uid, |entry| entry.gid),
                group,
                comment: String::new(),
                home: format!("/home/{name}"),
                shell: "/bin/sh".into(),
                groups: Vec::new(),
            },
        );
        self.change_user(name, change)
    }

    pub(super) fn change_user(&mut self, name: &str, change: &AccountChange) -> Result<(), SystemError> {
        let gid = change
            .group
            .as_ref()
            .and_then(|group| self.groups.get(group))
            .map(|entry| entry.gid);
        let user = self.users.get_mut(name).ok_or_else(|| missing_error("user", name))?;
        user.uid = change.uid.unwrap_or(user.uid);
        user.gid = gid.unwrap_or(user.gid);
        if let Some(group) = &change.group {
            user.group.clone_from(group);
        }
        if let Some(comment) = &change.comment {
            user.comment.clone_from(comment);
        }
        if let Some(home) = &change.home {
            user.home = home.to_string();
        }
        if let Some(shell) = &change.shell {
            user.shell = shell.to_string();
        }
        if let Some(groups) = &change.groups {
            user.groups.clone_from(groups);
        }
        Ok(())
    }

    pub(super) fn create_group(&mut self, name: &str, gid: Option<u32>) {
        let gid = gid.unwrap_or_else(|| find_unused_id(self.groups.values().map(|group| group.gid), false));
        self.groups.insert(
            name.to_owned(),
            GroupEntry {
                gid,
                members: Vec::new(),
            },
        );
    }

    pub(super) fn change_group(&mut self, name: &str, gid: u32) -> Result<(), SystemError> {
        self.groups
            .get_mut(name)
            .ok_or_else(|| missing_error("group", name))?
            .gid = gid;
        Ok(())
    }

    /// Updates the given attributes of a path and keeps the others.
    pub(super) fn update_attributes(&mut self, path: &AbsPath, given: &PathAttributes) {
        let stored = self.attributes.entry(path.clone()).or_default();
        stored.mode = given.mode.or(stored.mode);
        if given.owner.is_some() {
            stored.owner.clone_from(&given.owner);
        }
        if given.group.is_some() {
            stored.group.clone_from(&given.group);
        }
    }
}

fn missing_error(noun: &str, name: &str) -> SystemError {
    SystemError::Missing {
        what: noun.to_owned(),
        name: name.to_owned(),
    }
}

fn find_unused_id(used: impl Iterator<Item = u32>, system: bool) -> u32 {
    let used: Vec<u32> = used.collect();
    let from = if system { 100 } else { 1000 };
    (from..u32::MAX).find(|number| !used.contains(number)).unwrap_or(from)
}
