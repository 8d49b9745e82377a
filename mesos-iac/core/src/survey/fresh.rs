//! Describes a fresh host, which a survey of another host can subtract.

use super::accounts::Accounts;
use super::disk::{Disk, Kind, MD5_LENGTH, Progress, Stat};
use super::item::{FreshHost, PathState};
use super::names::{is_within, parent};
use super::surveyor::read_database;
use super::timeline::Timeline;
use super::{LIMIT_SECONDS, known};
use crate::system::local::LocalSystem;
use std::time::{Duration, Instant};

/// The argument with which an agent prints a [`FreshHost`] as JSON.
pub(crate) const FRESH_ARGUMENT: &str = "--describe-fresh-host";

pub(super) fn read_path_state(
    disk: &Disk,
    accounts: &Accounts,
    path: &str,
    stat: &Stat,
    is_packaged: bool,
) -> PathState {
    let content = match stat.kind {
        Kind::Link => disk.target(path),
        Kind::File if !is_packaged || is_within("/etc", path) => disk.digest(path, MD5_LENGTH),
        _ => None,
    };
    PathState {
        permissions: accounts.permissions(stat),
        content: content.unwrap_or_default(),
    }
}

/// Describes this machine.
///
/// # Errors
/// The packages cannot be read.
pub(crate) fn describe_fresh_host() -> Result<FreshHost, String> {
    let disk = &Disk::new(Progress::new(), Instant::now() + Duration::from_secs(LIMIT_SECONDS));
    let database = read_database(disk, &LocalSystem::new().map_err(|error| error.to_string())?)?;
    let (accounts, installed) = (Accounts::read(disk), Timeline::read(disk, &database, &[]).installed);
    let mut fresh = FreshHost::default();
    fresh
        .packages
        .extend(database.packages.iter().map(|package| package.name.clone()));
    fresh.users.extend(accounts.users.iter().map(|user| user.name.clone()));
    fresh
        .groups
        .extend(accounts.groups.iter().map(|group| group.name.clone()));
    let mut directories = vec!["/".to_owned()];
    while let Some(directory) = directories.pop() {
        for (path, stat) in disk
            .list(&directory)
            .into_iter()
            .filter(|(path, _)| !known::is_skipped(path))
        {
            let is_packaged = database.paths.contains_key(&path);
            if stat.kind == Kind::Directory && parent(&path) != "/var/lib" && !known::is_generated(&path) {
                directories.push(path.clone());
            }
            let is_setting = is_within("/etc", &path) && !is_within("/etc/ssl/certs /etc/systemd/system", &path);
            if stat.kind == Kind::Link && is_setting && !is_packaged && stat.changed > installed {
                fresh.links.insert(path.clone());
            }
            let look = read_path_state(disk, &accounts, &path, &stat, is_packaged);
            fresh.paths.insert(path, look);
        }
    }
    Ok(fresh)
}
