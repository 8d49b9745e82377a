//! Rules for managed paths that are already occupied by a link or by an entry of the wrong type.

use crate::kinds::prelude::*;

/// Directories in which the name of a file matters to systemd. A symbolic link in one of them is itself a setting: it
/// defines an alias, masks a unit or selects a default.
const SYSTEMD_DIRECTORIES: [&str; 3] = ["/etc/systemd/network", "/etc/systemd/system", "/etc/systemd/user"];

/// Directories whose files belong to packages. `/usr/local` is an exception.
const PACKAGE_DIRECTORIES: [&str; 7] = ["/bin", "/lib", "/lib32", "/lib64", "/libx32", "/sbin", "/usr"];

/// Directories that are empty after a boot.
const VOLATILE_DIRECTORIES: [&str; 3] = ["/run", "/var/run", "/var/lock"];

/// Mount points of the kernel's virtual file systems.
const KERNEL_DIRECTORIES: [&str; 3] = ["/dev", "/proc", "/sys"];

/// Returns whether `path` is below one of `directories`.
fn is_below_any(path: &AbsPath, directories: &[&str]) -> bool {
    let is_below = |directory: &&str| {
        let rest = path.as_str().strip_prefix(*directory);
        rest.is_some_and(|rest| rest.starts_with('/'))
    };
    directories.iter().any(is_below)
}

/// Returns whether a symbolic link at this path configures the system through its choice of target. Examples are
/// systemd aliases, masked units and `/etc/localtime`. A declared file replaces such a link instead of following it.
pub(super) fn is_link_a_setting(path: &AbsPath) -> bool {
    let is_named = |directory: &AbsPath| SYSTEMD_DIRECTORIES.contains(&directory.as_str());
    let Some(parent) = path.parent() else { return false };
    let is_drop_in = parent.as_str().strip_suffix(".d").is_some() && parent.parent().as_ref().is_some_and(is_named);
    path.as_str() == "/etc/localtime" || is_named(&parent) || is_drop_in
}

/// Fails if the link at `path` points to a `target` where changes would not last: one that belongs to a package or the
/// kernel, or is lost at boot. To change such a target anyway, a definition must declare the target's own path.
/// `hint` is an alternative fix to include in the error message.
pub(in crate::kinds) fn require_lasting_target(path: &AbsPath, target: &AbsPath, hint: &str) -> Result<()> {
    let leads_to = |directories: &[&str]| is_below_any(target, directories) && !is_below_any(path, directories);
    let reason = if leads_to(&PACKAGE_DIRECTORIES) && !is_below_any(target, &["/usr/local"]) {
        "belongs to a package"
    } else if leads_to(&VOLATILE_DIRECTORIES) {
        "is lost at the next boot"
    } else if leads_to(&KERNEL_DIRECTORIES) {
        "belongs to the kernel"
    } else {
        return Ok(());
    };
    Err(SystemError::Path {
        action: "write".to_owned(),
        path: path.clone(),
        why: format!("it leads to {target}, which {reason}; {hint}declare the path {target} if you mean it"),
    }
    .into())
}

/// Fails if the existing entry at `path` cannot be replaced by an entry of another type.
pub(super) fn require_replaceable(system: &dyn ReadSystem, path: &AbsPath, current: &PathKind) -> Result<()> {
    match current {
        PathKind::File | PathKind::Symlink(_) | PathKind::Directory => {
            Ok(system.require_changeable(path, PathChange::Replace)?)
        }
        _ => Err(path_conflict(path, current, "another entry").into()),
    }
}

/// Creates the missing parent directories of a path. New directories get mode 0700 if they are within the directory
/// passed in `private`.
pub(in crate::kinds) fn create_parents(path: &AbsPath, private: &AbsPath, system: &dyn System) -> Result<()> {
    let parents: Vec<AbsPath> = path.ancestors().filter(|parent| parent.parent().is_some()).collect();
    for parent in parents.iter().rev() {
        let attributes = PathAttributes {
            mode: Mode::new(0o700).ok().filter(|_| parent.is_within(private)),
            ..PathAttributes::UNMANAGED
        };
        if system.entry(parent)?.is_none() {
            system.create_directory(parent, &attributes)?;
        }
    }
    Ok(())
}

/// Describes an existing entry for a diff, without its content.
pub(super) fn describe_entry(kind: &PathKind) -> String {
    match kind {
        PathKind::Symlink(target) => format!("a symbolic link to {target}"),
        kind => kind.to_string(),
    }
}

/// Returns the error for a path that is occupied by another type of entry.
pub(in crate::kinds) fn path_conflict(path: &AbsPath, current: &PathKind, desired: &str) -> SystemError {
    conflict_error(path, current, desired, "remove it, or use another path")
}

/// Returns the same error as [`path_conflict`], but suggests `replace_existing`. Use it only for resource kinds that
/// have that option.
pub(super) fn path_conflict_with_replace_hint(path: &AbsPath, current: &PathKind, desired: &str) -> SystemError {
    match current {
        PathKind::File | PathKind::Symlink(_) | PathKind::Directory => {
            conflict_error(path, current, desired, "to replace it, add `.replace_existing()`")
        }
        _ => path_conflict(path, current, desired),
    }
}

fn conflict_error(path: &AbsPath, current: &PathKind, desired: &str, hint: &str) -> SystemError {
    SystemError::Path {
        action: format!("create {desired} at"),
        path: path.clone(),
        why: format!("{current} already exists there; {hint}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn path(text: &str) -> AbsPath {
        AbsPath::new(text).unwrap()
    }

    #[test]
    fn systemd_links_and_localtime_are_settings() {
        for named in [
            "/etc/systemd/system/syslog.service",
            "/etc/systemd/system/ssh.service.d/own.conf",
            "/etc/systemd/network/99-default.link",
            "/etc/localtime",
        ] {
            assert!(is_link_a_setting(&path(named)), "{named}");
        }
        for other in [
            "/etc/resolv.conf",
            "/etc/systemd/system",
            "/etc/systemd/system/a.target.wants/b.service",
            "/",
        ] {
            assert!(!is_link_a_setting(&path(other)), "{other}");
        }
    }

    #[test]
    fn rejects_links_into_system_directories() {
        let result = |from: &str, to: &str| require_lasting_target(&path(from), &path(to), "");
        for (from, to) in [
            ("/etc/resolv.conf", "/run/systemd/resolve/stub-resolv.conf"),
            ("/etc/app.conf", "/usr/share/app/app.conf"),
            ("/etc/sysctl.d/50-default.conf", "/dev/null"),
        ] {
            assert!(result(from, to).unwrap_err().to_string().contains(to), "{from}");
        }
        for (from, to) in [
            ("/etc/app.conf", "/srv/app.conf"),
            ("/etc/app.conf", "/usr/local/etc/app.conf"),
            ("/bin/app", "/usr/bin/app"),
            ("/lib/systemd/system/a.service", "/usr/lib/systemd/system/a.service"),
            ("/var/run/app", "/run/app"),
            ("/var/lib/tomcat9/conf", "/etc/tomcat9"),
        ] {
            assert_eq!(result(from, to).map_err(|error| error.to_string()), Ok(()), "{from}");
        }
    }
}
