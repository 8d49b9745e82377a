use crate::collect::CollectTree as _;
use crate::kinds::{Command, Directory, DpkgDivert, File, Mount, Package, SshKeyPair, Swap, Symlink, User};
use crate::lint::{LintCx, LintHost};
use crate::lint_rule;
use crate::model::{DroppedEdge, Effect, Entry, Level, Lint, Reason};
use crate::words::{AbsPath, ResourceId};
use std::any::Any;
use std::collections::BTreeSet;

/// Lint for a file whose parent directory is not created by any resource.
pub static MISSING_DIRECTORY: Lint = Lint {
    name: "missing-directory",
    level: Level::Warning,
    summary: "no resource creates the parent directory of a file",
    page: include_str!("../pages/missing-directory.md"),
};

/// Lint for a directory that is created after the files in it.
pub static DIRECTORY_AFTER_ITS_CONTENT: Lint = Lint {
    name: "directory-after-its-content",
    level: Level::Warning,
    summary: "a directory is created after the files in it",
    page: include_str!("../pages/directory-after-its-content.md"),
};

lint_rule!(check_directories => [&MISSING_DIRECTORY, &DIRECTORY_AFTER_ITS_CONTENT]);

/// Directories that are assumed to exist on a new host. The list has the standard Unix directories and the directories
/// of a minimal Debian installation with systemd and sshd.
const STANDARD_DIRECTORIES: [&str; 116] = [
    "/",
    "/bin",
    "/boot",
    "/dev",
    "/dev/shm",
    "/etc",
    "/etc/apt",
    "/etc/apt/apt.conf.d",
    "/etc/apt/auth.conf.d",
    "/etc/apt/keyrings",
    "/etc/apt/preferences.d",
    "/etc/apt/sources.list.d",
    "/etc/apt/trusted.gpg.d",
    "/etc/binfmt.d",
    "/etc/cron.d",
    "/etc/cron.daily",
    "/etc/cron.hourly",
    "/etc/cron.monthly",
    "/etc/cron.weekly",
    "/etc/default",
    "/etc/dnf",
    "/etc/dnf/plugins",
    "/etc/dnf/protected.d",
    "/etc/dnf/vars",
    "/etc/init",
    "/etc/init.d",
    "/etc/ld.so.conf.d",
    "/etc/logrotate.d",
    "/etc/modprobe.d",
    "/etc/modules-load.d",
    "/etc/network",
    "/etc/network/interfaces.d",
    "/etc/opt",
    "/etc/pam.d",
    "/etc/pki",
    "/etc/pki/ca-trust/source/anchors",
    "/etc/pki/rpm-gpg",
    "/etc/pki/tls/certs",
    "/etc/pki/tls/private",
    "/etc/pki/trust/anchors",
    "/etc/profile.d",
    "/etc/rpm",
    "/etc/rsyslog.d",
    "/etc/security",
    "/etc/security/limits.d",
    "/etc/selinux",
    "/etc/skel",
    "/etc/ssh",
    "/etc/ssh/ssh_config.d",
    "/etc/ssh/sshd_config.d",
    "/etc/ssl",
    "/etc/ssl/certs",
    "/etc/ssl/private",
    "/etc/sudoers.d",
    "/etc/sysconfig",
    "/etc/sysctl.d",
    "/etc/systemd",
    "/etc/systemd/network",
    "/etc/systemd/system",
    "/etc/systemd/user",
    "/etc/tdnf",
    "/etc/tmpfiles.d",
    "/etc/udev",
    "/etc/udev/rules.d",
    "/etc/yum.repos.d",
    "/etc/zypp",
    "/etc/zypp/repos.d",
    "/home",
    "/lib",
    "/lib/systemd/system",
    "/lib64",
    "/media",
    "/mnt",
    "/opt",
    "/root",
    "/run",
    "/run/lock",
    "/run/systemd/system",
    "/sbin",
    "/srv",
    "/tmp",
    "/usr",
    "/usr/bin",
    "/usr/include",
    "/usr/lib",
    "/usr/lib/sysctl.d",
    "/usr/lib/systemd/system",
    "/usr/lib/tmpfiles.d",
    "/usr/lib64",
    "/usr/libexec",
    "/usr/local",
    "/usr/local/bin",
    "/usr/local/etc",
    "/usr/local/include",
    "/usr/local/lib",
    "/usr/local/sbin",
    "/usr/local/share",
    "/usr/local/src",
    "/usr/sbin",
    "/usr/share",
    "/usr/share/doc",
    "/usr/share/keyrings",
    "/usr/src",
    "/var",
    "/var/backups",
    "/var/cache",
    "/var/lib",
    "/var/local",
    "/var/lock",
    "/var/log",
    "/var/mail",
    "/var/opt",
    "/var/run",
    "/var/spool",
    "/var/spool/mail",
    "/var/tmp",
];

/// Returns the path that a resource creates, and whether that path can contain files.
fn created_path(entry: &Entry) -> Option<(&AbsPath, bool)> {
    let resource: &dyn Any = &*entry.resource;
    if let Some(file) = resource.downcast_ref::<File>() {
        return file.is_present().then_some((file.path(), false));
    }
    if let Some(directory) = resource.downcast_ref::<Directory>() {
        return directory.is_present().then_some((directory.path(), true));
    }
    let link = resource.downcast_ref::<Symlink>()?;
    // Assume that a link can contain files (`true`), because it may point to a directory.
    link.target().map(|_| (link.path(), true))
}

/// Returns the directory that must exist for a resource whose key is the path that it writes. Custom kinds may create
/// the directory themselves.
fn required_directory(host: &LintHost<'_>, entry: &Entry) -> Option<AbsPath> {
    if entry.as_kind().and_then(File::drop_in_directory).is_some() {
        return None;
    }
    if let Some((path, _)) = created_path(entry) {
        return path.parent();
    }
    let key = Some(&entry.id.key).filter(|key| key.starts_with('/') && entry.id.kind.as_str().starts_with("core."))?;
    let (path, effects) = (AbsPath::new(key).ok()?, entry.resource.behavior().effects());
    let (resource, parent): (&dyn Any, _) = (&*entry.resource, path.parent()?);
    let needs_none = resource.is::<DpkgDivert>()
        || resource.is::<Mount>()
        || resource.is::<Swap>()
        || resource.is::<SshKeyPair>() && parent.file_name() == ".ssh";
    let is_home = parent
        .as_str()
        .strip_prefix("/home/")
        .is_some_and(|name| host.get::<User>(name).is_some());
    (!needs_none && !is_home && !effects.removes && effects.writes.contains(&Effect::Path(path))).then_some(parent)
}

fn check_directories(cx: &LintCx<'_>) {
    for host in cx.hosts() {
        let missing = find_missing_parents(host);
        let late = find_parents_created_late(host);
        if missing.is_empty() && late.is_empty() {
            continue;
        }
        let provided = std::cell::LazyCell::new(|| provided_paths(host));
        let may_exist = |entry, parent: &AbsPath| {
            depends_on_command_or_package(host, entry)
                || is_in_declared_package(host, parent)
                || provided.iter().any(|path| parent.is_within(path))
        };
        let mut reported = BTreeSet::new();
        for (entry, parent) in missing {
            if !may_exist(entry, &parent) && reported.insert(parent.clone()) {
                let message = format!("nothing creates {parent}, the directory of {}", entry.id);
                let finding = MISSING_DIRECTORY.finding(message).on(host.name()).of(&entry.id);
                cx.report(finding.hint(format!(
                    "declare `directory(\"{parent}\")`, or the package that contains it: `package(…).provides_path(\"{parent}\")`"
                )));
            }
        }
        let mut reported = BTreeSet::new();
        for (entry, parent, dropped) in late {
            if !may_exist(entry, parent) && reported.insert(parent) {
                let message = format!("{} is created after {}, which is inside it", dropped.edge.on, entry.id);
                let finding = DIRECTORY_AFTER_ITS_CONTENT.finding(message);
                cx.report(finding.on(host.name()).of(&dropped.edge.on).hint(format!(
                    "the directory is created too late because of these dependencies; remove one of them: {}",
                    dropped.way_in_words()
                )));
            }
        }
    }
}

/// Returns each resource whose parent directory is never created, together with that directory.
fn find_missing_parents<'c>(host: &LintHost<'c>) -> Vec<(&'c Entry, AbsPath)> {
    let entries = || host.catalog().resources();
    let created: BTreeSet<&str> = entries()
        .filter_map(created_path)
        .filter(|(_, can_contain_files)| *can_contain_files)
        .map(|(path, _)| path.as_str())
        .collect_tree();
    let missing = entries().filter_map(|entry| {
        let parent = required_directory(host, entry)?;
        let exists = is_standard_directory(&parent) || created.contains(parent.as_str());
        (!exists).then_some((entry, parent))
    });
    missing.collect()
}

/// Returns the resources that are applied before their parent directory is created, because an explicit dependency
/// forces that order.
fn find_parents_created_late<'c>(host: &LintHost<'c>) -> Vec<(&'c Entry, &'c AbsPath, &'c DroppedEdge)> {
    let directories = host.provenance().dropped.iter();
    let directories = directories.filter(|dropped| dropped.edge.because == Reason::Directory);
    let find = |id: &ResourceId| host.catalog().resources().find(|entry| entry.id == *id);
    let late = directories.filter_map(|dropped| {
        let (entry, directory) = (find(&dropped.of)?, find(&dropped.edge.on)?);
        let (parent, _) = created_path(directory)?;
        (creates_path_inside(entry, parent) && !is_standard_directory(parent)).then_some((entry, parent, dropped))
    });
    late.collect()
}

/// Returns whether the resource creates a path in this directory, and therefore needs the directory to exist.
fn creates_path_inside(entry: &Entry, directory: &AbsPath) -> bool {
    let effects = entry.resource.behavior().effects();
    let below = |effect: &Effect| matches!(effect, Effect::Path(path) if path.is_within(directory));
    !effects.removes && effects.writes.iter().any(below)
}

fn is_standard_directory(path: &AbsPath) -> bool {
    STANDARD_DIRECTORIES.binary_search(&path.as_str()).is_ok()
}

/// Returns the paths that resources create but do not own, such as the directories of a package.
fn provided_paths(host: &LintHost<'_>) -> Vec<AbsPath> {
    let mut paths = Vec::new();
    for entry in host.catalog().resources() {
        paths.extend(
            entry
                .resource
                .behavior()
                .effects()
                .provides
                .into_iter()
                .filter_map(|effect| match effect {
                    Effect::Path(path) => Some(path),
                    _ => None,
                }),
        );
    }
    paths
}

/// Directories that a well-known package contains. Register them with `inventory::submit!`.
#[derive(Debug)]
pub struct PackageDirectories {
    /// Names of the package.
    pub packages: &'static [&'static str],
    /// Paths of the directories.
    pub directories: &'static [&'static str],
}

inventory::collect!(PackageDirectories);

inventory::submit! {
    PackageDirectories { packages: &["apache2", "httpd"], directories: &["/var/www", "/var/www/html"] }
}

fn is_in_declared_package(host: &LintHost<'_>, directory: &AbsPath) -> bool {
    let is_declared = |name: &&str| host.get::<Package>(name).is_some_and(Package::is_present);
    let mut known = inventory::iter::<PackageDirectories>();
    known.any(|known| known.directories.contains(&directory.as_str()) && known.packages.iter().any(is_declared))
}

/// Returns whether the resource depends on a command or a package. Commands and packages may create directories without
/// declaring them.
fn depends_on_command_or_package(host: &LintHost<'_>, entry: &Entry) -> bool {
    entry.after.iter().any(|edge| {
        let first = host.catalog().resources().find(|first| first.id == edge.on);
        first.is_some_and(|first| {
            let first: &dyn Any = &*first.resource;
            first.is::<Package>() || first.is::<Command>()
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn standard_directories_are_sorted() {
        assert!(STANDARD_DIRECTORIES.is_sorted());
    }
}
