//! Creates missing home directories. `useradd` does that only for new users.

use crate::kinds::prelude::*;
use crate::sort::OrderBy as _;

/// Directory with the initial files of a home directory.
const SKELETON: &str = "/etc/skel";

/// Returns whether a home directory is missing, or is incomplete because its creation was interrupted.
///
/// # Errors
/// The path is invalid or cannot be read.
pub(super) fn is_missing_or_incomplete(system: &dyn ReadSystem, home: &str) -> Result<bool> {
    let home = AbsPath::new(home)?;
    Ok(system.entry(&system.resolve(&home)?)?.is_none() || system.entry(&incomplete_marker_path(&home)?)?.is_some())
}

/// Returns the path of the file that marks a home directory as incomplete. The marker is next to the directory, so that
/// the marker can be created before the directory exists.
fn incomplete_marker_path(home: &AbsPath) -> Result<AbsPath> {
    Ok(AbsPath::new(format!("{home}.mesos-iac-incomplete"))?)
}

/// Creates the missing home directory of a user, and copies the files from `/etc/skel` into it. If an earlier attempt
/// was interrupted, adds the missing files and keeps the existing ones.
///
/// # Errors
/// A directory or file cannot be created.
pub(super) fn create(system: &dyn System, user: &str) -> Result<()> {
    let Some(account) = system.user(user)? else {
        return Ok(());
    };
    if !is_missing_or_incomplete(system, &account.home)? {
        return Ok(());
    }
    let home = AbsPath::new(&account.home)?;
    let mut above: Vec<AbsPath> = home.ancestors().filter(|above| *above != home).collect();
    above.order();
    for directory in above {
        if system.entry(&system.resolve(&directory)?)?.is_none() {
            system.create_directory(&directory, &PathAttributes::default())?;
        }
    }
    let owned = |mode| PathAttributes {
        mode,
        owner: Some(user.to_owned()),
        group: Some(account.group.clone()),
    };
    let marker = incomplete_marker_path(&home)?;
    system.write_file(&marker, &FileWrite::new(b""))?;
    system.sync()?;
    ensure_directory(system, &home, &owned(Some(read_home_mode(system)?)))?;
    let mut directories = vec![(AbsPath::new(SKELETON)?, home)];
    while let Some((from, to)) = directories.pop() {
        for name in system.list(&from)?.unwrap_or_default() {
            let (from, to) = (from.join(&name)?, to.join(&name)?);
            let Some(entry) = system.entry(&from)? else { continue };
            if let Some(existing) = system.entry(&to)?
                && (existing.kind != PathKind::Directory || entry.kind != PathKind::Directory)
            {
                continue;
            }
            let attributes = owned(entry.mode);
            match entry.kind {
                PathKind::File => {
                    let content = system.read(&from)?.unwrap_or_default();
                    let write = FileWrite {
                        attributes: &attributes,
                        ..FileWrite::new(&content)
                    };
                    system.write_file(&to, &write)?;
                }
                PathKind::Directory => {
                    ensure_directory(system, &to, &attributes)?;
                    directories.push((from, to));
                }
                PathKind::Symlink(target) => system.write_symlink(&to, &target)?,
                PathKind::Other => {}
            }
        }
    }
    system.sync()?;
    Ok(system.remove(&marker)?)
}

/// Returns the directory of a file if its name is `.ssh`.
pub(super) fn ssh_directory_of(file: &AbsPath) -> Option<AbsPath> {
    file.parent().filter(|directory| directory.file_name() == ".ssh")
}

/// Creates the missing directory `.ssh` of a file. By default, it belongs to the owner of the home directory.
pub(super) fn create_ssh_directory(system: &dyn System, file: &AbsPath, owner: Option<&str>) -> Result<()> {
    if let Some(directory) = ssh_directory_of(file)
        && system.entry(&directory)?.is_none()
        && let Some(home) = directory.parent()
        && let Some(home) = system.entry(&system.resolve(&home)?)?
    {
        let attributes = PathAttributes {
            mode: Some(Mode::new(0o700)?),
            owner: owner.filter(|owner| *owner != "root").map(str::to_owned).or(home.owner),
            group: home.group,
        };
        system.create_directory(&directory, &attributes)?;
    }
    Ok(())
}

/// Creates a directory. If the directory already exists, sets its owner and mode, because an interrupted run may have
/// left them unset.
fn ensure_directory(system: &dyn System, path: &AbsPath, attributes: &PathAttributes) -> Result<()> {
    match system.entry(path)? {
        Some(entry) if entry.kind == PathKind::Directory => Ok(system.set_attributes(path, attributes)?),
        _ => Ok(system.create_directory(path, attributes)?),
    }
}

/// Returns the mode of new home directories from `/etc/login.defs`. Uses `HOME_MODE` if set, and `UMASK` otherwise.
fn read_home_mode(system: &dyn ReadSystem) -> Result<Mode> {
    let settings = system.read(&AbsPath::new("/etc/login.defs")?)?.unwrap_or_default();
    Ok(parse_home_mode(&String::from_utf8_lossy(&settings)).unwrap_or(Mode::DIRECTORY))
}

pub(crate) fn parse_home_mode(settings: &str) -> Option<Mode> {
    let octal = |name: &str| {
        let mut lines = settings.lines().map(str::split_whitespace);
        let value = lines.find_map(|mut words| (words.next() == Some(name)).then(|| words.next())?);
        u32::from_str_radix(value?, 8).ok()
    };
    let bits = octal("HOME_MODE").or_else(|| octal("UMASK").map(|mask| 0o777 & !mask))?;
    Mode::new(bits).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_mode_of_new_homes() {
        let mode = |settings| parse_home_mode(settings).map(Mode::bits);
        assert_eq!(mode("UMASK\t\t022\nHOME_MODE 0750\n"), Some(0o750));
        assert_eq!(mode("#HOME_MODE 0700\nUMASK 027\n"), Some(0o750));
        assert_eq!(mode("# none\n"), None);
    }
}
