//! Removal of unmanaged entries from exclusive directories, with safeguards for system directories.

use super::existing_entry::describe_entry;
use crate::kinds::prelude::*;
use crate::words::glob::matches_glob;

/// Maximum number of entries to remove at once. A directory with more unmanaged entries probably contains data, not a
/// few leftover files.
const MAX_REMOVALS: usize = 10_000;

/// Prefix of the diff properties that list removed entries. The entry's relative path follows the prefix, as in
/// `entry sub/x`.
const REMOVED_ENTRY_PREFIX: &str = "entry ";

/// Directories that, together with all their subdirectories, belong to packages or the kernel.
const SYSTEM_DIRECTORIES: [&str; 10] = [
    "/bin", "/boot", "/dev", "/lib", "/lib64", "/proc", "/run", "/sbin", "/sys", "/usr",
];

/// Directories that many packages share. They cannot be exclusive, but their subdirectories can.
const SHARED_DIRECTORIES: [&str; 51] = [
    "/etc/alternatives",
    "/etc/apt",
    "/etc/default",
    "/etc/dnf",
    "/etc/dpkg",
    "/etc/init.d",
    "/etc/network",
    "/etc/pam.d",
    "/etc/pki",
    "/etc/pki/tls",
    "/etc/rc.d",
    "/etc/rc.d/init.d",
    "/etc/security",
    "/etc/selinux",
    "/etc/ssh",
    "/etc/ssl",
    "/etc/ssl/certs",
    "/etc/ssl/private",
    "/etc/sysconfig",
    "/etc/systemd",
    "/etc/systemd/system",
    "/etc/tdnf",
    "/etc/zypp",
    "/usr/local",
    "/usr/local/bin",
    "/usr/local/etc",
    "/usr/local/games",
    "/usr/local/include",
    "/usr/local/lib",
    "/usr/local/lib64",
    "/usr/local/libexec",
    "/usr/local/man",
    "/usr/local/sbin",
    "/usr/local/share",
    "/usr/local/src",
    "/var/backups",
    "/var/cache",
    "/var/lib",
    "/var/lib/apt",
    "/var/lib/dnf",
    "/var/lib/dpkg",
    "/var/lib/mesos-iac",
    "/var/lib/rpm",
    "/var/lib/systemd",
    "/var/lib/yum",
    "/var/lib/zypp",
    "/var/local",
    "/var/log",
    "/var/mail",
    "/var/opt",
    "/var/spool",
];

/// The rules that select which entries an exclusive directory keeps. All other entries are removed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct KeepRules {
    /// Name patterns of the unmanaged entries to keep.
    keeping: Vec<String>,
    /// Names of managed entries. Known only after the catalog is compiled.
    owned: Vec<String>,
}

impl KeepRules {
    /// Creates the rules for an exclusive directory that keeps its managed entries and all entries that match one of
    /// `patterns`.
    pub(super) fn from_patterns(patterns: Vec<String>) -> Result<Self> {
        for pattern in &patterns {
            if pattern.is_empty() || pattern.contains('/') || pattern.chars().any(char::is_control) {
                return Err(Error::message(format!(
                    "invalid pattern {pattern:?}: expected the name of a directory entry, optionally with `*` and `?`"
                )));
            }
        }
        Ok(Self {
            keeping: patterns,
            owned: Vec::new(),
        })
    }

    /// Returns a copy of these rules that also keeps the managed entries of `directory`.
    pub(super) fn with_managed_entries(&self, directory: &AbsPath, paths: &OwnedPaths) -> Self {
        Self {
            keeping: self.keeping.clone(),
            owned: paths.names_in(directory),
        }
    }

    /// Returns whether an entry with this name is kept.
    pub(super) fn keeps(&self, name: &str) -> bool {
        self.owned.iter().any(|owned| owned == name) || self.keeping.iter().any(|pattern| matches_glob(pattern, name))
    }

    /// Adds every entry that must be removed to `diff`. The contents of subdirectories are included, so that a plan
    /// lists each file that would be deleted.
    pub(super) fn record_removals(&self, diff: &mut Diff, directory: &AbsPath, system: &dyn ReadSystem) -> Result<()> {
        let mut count = 0;
        let mut pending = system.list(directory)?.unwrap_or_default();
        pending.retain(|name| !self.keeps(name));
        pending.reverse();
        while let Some(name) = pending.pop() {
            let path = directory.join(&name)?;
            let Some(entry) = system.entry(&path)? else { continue };
            count += 1;
            if count > MAX_REMOVALS {
                return Err(Error::message(format!(
                    "cannot remove the unmanaged entries of {directory}: there are more than {MAX_REMOVALS}; check them and remove them by hand"
                )));
            }
            push_removal(diff, &name, &entry.kind);
            if entry.kind == PathKind::Directory {
                let children = system.list(&path)?.unwrap_or_default();
                pending.extend(children.into_iter().rev().map(|child| format!("{name}/{child}")));
            }
        }
        Ok(())
    }
}

/// Adds the removal of an entry to a diff. A directory must be added before its content.
pub(super) fn push_removal(diff: &mut Diff, name: &str, kind: &PathKind) {
    diff.push(
        &format!("{REMOVED_ENTRY_PREFIX}{name}"),
        describe_entry(kind),
        Shown::Absent,
    );
}

/// Returns the paths that a diff removes. The contents of a directory are listed before the directory itself.
pub(super) fn removed_paths(directory: &AbsPath, diff: &Diff) -> Vec<AbsPath> {
    let names = diff
        .changes
        .iter()
        .rev()
        .filter_map(|change| change.property.strip_prefix(REMOVED_ENTRY_PREFIX));
    names.filter_map(|name| directory.join(name).ok()).collect()
}

/// Returns the undeclared paths that a change of an exclusive directory or tree deletes.
pub(crate) fn swept_paths(id: &ResourceId, diff: &Diff) -> Vec<AbsPath> {
    let directory = AbsPath::new(&id.key)
        .ok()
        .filter(|_| crate::model::registry::is_built_in(id));
    directory
        .map(|directory| removed_paths(&directory, diff))
        .unwrap_or_default()
}

/// Removes the entries that `diff` lists. Entries that were created after the check are kept.
pub(super) fn remove_listed_entries(directory: &AbsPath, diff: &Diff, system: &dyn System) -> Result<()> {
    for path in removed_paths(directory, diff) {
        system.remove(&path)?;
    }
    Ok(())
}

/// Rejects the target directory of an archive if packages, users or the system may have files in it. As an exception,
/// allows directories at least two levels below `/usr`, `/lib` or `/lib64`, such as `/usr/lib/jvm/jdk-17`, unless they
/// are in `SHARED_DIRECTORIES`. This is safe because unpacking replaces a directory only if it is empty or came from an
/// archive.
pub(in crate::kinds) fn reject_shared_archive_directory(path: &AbsPath) -> Result<()> {
    let depth = path.as_str().split('/').filter(|part| !part.is_empty()).count();
    let is_packaged = ["/lib/", "/lib64/", "/usr/"]
        .iter()
        .any(|top| path.as_str().starts_with(top));
    match is_packaged && depth > 2 && !SHARED_DIRECTORIES.contains(&path.as_str()) {
        true => Ok(()),
        false => reject_shared_directory("archive directory", path),
    }
}

/// Returns an error for directories in which packages, users or the system may have files. `label` names the directory
/// in the message.
pub(super) fn reject_shared_directory(label: &str, path: &AbsPath) -> Result<()> {
    shared_directory_reason(path).map_or(Ok(()), |reason| {
        Err(Error::message(format!(
            "invalid {label} {path}: {reason}, and all unmanaged files in it would be deleted; use a dedicated directory"
        )))
    })
}

/// Fails if the directory is protected from recursive removal.
pub(super) fn reject_protected_removal(path: &AbsPath) -> Result<()> {
    let reason = shared_directory_reason(path).or_else(|| system_state_reason(path));
    reason.map_or(Ok(()), |reason| {
        Err(Error::message(format!(
            "cannot remove {path} with its content: {reason}; declare the paths in it that must be absent"
        )))
    })
}

/// Rejects a recursive change of permissions in a system directory or a shared directory. Accepts home directories,
/// directories that belong to one program, and non-standard top-level directories such as `/data`.
pub(super) fn reject_protected_permission_change(path: &AbsPath) -> Result<()> {
    const STANDARD_TOP_DIRECTORIES: [&str; 12] = [
        "/", "/etc", "/home", "/lib32", "/libx32", "/media", "/mnt", "/opt", "/root", "/srv", "/tmp", "/var",
    ];
    let text = path.as_str();
    let is_allowed = match path.parent().filter(|parent| parent.parent().is_some()) {
        None => !STANDARD_TOP_DIRECTORIES.contains(&text) && !SYSTEM_DIRECTORIES.contains(&text),
        Some(_) => ["/home/", "/run/", "/usr/share/", "/usr/src/"]
            .iter()
            .any(|top| text.starts_with(top)),
    };
    let reason = system_state_reason(path).or_else(|| shared_directory_reason(path).filter(|_| !is_allowed));
    reason.map_or(Ok(()), |reason| {
        Err(Error::message(format!(
            "cannot change the permissions of everything in {path}: {reason}; use a dedicated directory"
        )))
    })
}

/// If the path holds system state, such as the package database, returns the reason for rejecting the path. Returns
/// `None` otherwise.
fn system_state_reason(path: &AbsPath) -> Option<&'static str> {
    const STATE_DIRECTORIES: [&str; 4] = ["/run/systemd", "/var/lib/dpkg", "/var/lib/mesos-iac", "/var/lib/rpm"];
    let is_state = STATE_DIRECTORIES.iter().any(|state| path.as_path().starts_with(state));
    (is_state || ["/run/lock", "/run/user", "/var/tmp"].contains(&path.as_str())).then_some("it belongs to the system")
}

/// Returns the reason why a directory counts as shared with packages, users or the system. Returns `None` if it is not
/// shared.
fn shared_directory_reason(path: &AbsPath) -> Option<&'static str> {
    let text = path.as_str();
    let depth = text.split('/').filter(|part| !part.is_empty()).count();
    let is_within = |directory: &&str| text.strip_prefix(*directory).is_some_and(|rest| rest.starts_with('/'));
    let is_local = is_within(&"/usr/local") && depth > 2;
    if depth < 2 {
        Some("it is a top-level directory")
    } else if SHARED_DIRECTORIES.contains(&text) {
        Some("many packages have files there")
    } else if !is_local && SYSTEM_DIRECTORIES.iter().any(is_within) {
        Some("it belongs to packages or the system")
    } else if is_within(&"/home") && depth == 2 {
        Some("it is a home directory")
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_match_as_in_a_shell() {
        for (pattern, name, is_match) in [
            ("*", "", true),
            ("*.local", "zk.local", true),
            ("*.local", "zk.local~", false),
            ("?", "ä", true),
            ("?", "", false),
            ("a*b*c", "aXbbYc", true),
            ("a*b*c", "aXc", false),
            ("README", "readme", false),
        ] {
            assert_eq!(matches_glob(pattern, name), is_match, "{pattern} {name}");
        }
        for invalid in ["", "a/b", "a\n"] {
            let error = KeepRules::from_patterns(vec![invalid.to_owned()])
                .unwrap_err()
                .to_string();
            assert!(error.contains("expected the name of a directory entry"), "{error}");
        }
    }

    #[test]
    fn rejects_shared_directories() {
        let is_rejected = |text: &str| reject_shared_directory("x", &AbsPath::new(text).unwrap()).is_err();
        let shared = [
            "/",
            "/etc",
            "/usr",
            "/var",
            "/root",
            "/home",
            "/home/alice",
            "/srv",
            "/opt",
            "/tmp",
            "/usr/share/doc",
            "/usr/local/bin",
            "/lib/systemd",
            "/boot/grub",
            "/var/lib",
            "/var/lib/dpkg",
            "/var/lib/mesos-iac",
            "/etc/apt",
            "/etc/systemd/system",
            "/run/lock",
            "/dev/shm",
        ];
        for path in shared {
            assert!(is_rejected(path), "{path}");
        }
        let dedicated = [
            "/etc/mesos-master",
            "/etc/marathon/conf",
            "/etc/apt/sources.list.d",
            "/opt/marathon",
            "/home/alice/.ssh",
            "/usr/local/etc/mesos",
            "/usr/local/mesos",
            "/etc/systemd/system/mesos-master.service.d",
            "/var/lib/mesos/meta",
        ];
        for path in dedicated {
            assert!(!is_rejected(path), "{path}");
        }
    }

    #[test]
    fn archives_may_be_unpacked_below_usr_lib() {
        let is_rejected = |text: &str| reject_shared_archive_directory(&AbsPath::new(text).unwrap()).is_err();
        for path in [
            "/usr/lib/jvm/jdk-17",
            "/usr/lib/jvm",
            "/usr/share/kibana",
            "/opt/marathon",
            "/usr/local/go",
        ] {
            assert!(!is_rejected(path), "{path}");
        }
        for path in [
            "/usr",
            "/usr/lib",
            "/usr/local/bin",
            "/lib/systemd",
            "/run/app/x",
            "/opt",
            "/var/lib",
        ] {
            assert!(is_rejected(path), "{path}");
        }
    }
}
