use crate::kinds::{AptRepository, YumRepository};
use crate::lint::{LintCx, LintHost};
use crate::lint_rule;
use crate::model::{Family, Level, Lint};
use crate::words::ResourceId;

/// Lint for a repository or file that is meant for a package manager that the host does not have, such as an apt
/// repository on Rocky Linux.
pub static PACKAGE_MANAGER: Lint = Lint {
    name: "package-manager",
    level: Level::Error,
    summary: "a repository or file needs a package manager that the operating system does not have",
    page: include_str!("../pages/package-manager.md"),
};

lint_rule!(check_package_managers => [&PACKAGE_MANAGER]);

/// Configuration directories of package managers. Each tuple has the directory, the package manager and the Linux
/// families that use this package manager.
const PACKAGE_MANAGER_DIRECTORIES: [(&str, &str, &[Family]); 3] = [
    ("/etc/apt/", "apt", &[Family::Debian]),
    ("/etc/yum.repos.d/", "yum", &[Family::RedHat, Family::Photon]),
    ("/etc/zypp/", "zypper", &[Family::Suse]),
];

fn check_package_managers(cx: &LintCx<'_>) {
    for host in cx.hosts() {
        let (Some(os), Some(family)) = (host.view().os(), host.view().family()) else {
            continue;
        };
        let hint = match family.uses_rpm() {
            true => "declare a yum repository instead: `yum_repository(…)`",
            false => "declare an apt repository instead: `apt_repository(…)`",
        };
        for (id, manager) in find_unsupported_resources(host, family) {
            let message = format!("{id} configures {manager}, but {} does not use {manager}", os.id);
            cx.report(PACKAGE_MANAGER.finding(message).on(host.name()).of(&id).hint(hint));
        }
    }
}

/// Returns the repositories and files that need a package manager which `family` lacks. Each entry includes the name of
/// that package manager.
fn find_unsupported_resources(host: &LintHost<'_>, family: Family) -> Vec<(ResourceId, &'static str)> {
    let mut found = Vec::new();
    if family.uses_rpm() {
        let repositories = host
            .catalog()
            .all::<AptRepository>()
            .filter(|(_, repository)| repository.is_present());
        found.extend(
            repositories.filter_map(|(name, _)| Some((ResourceId::new("core.apt-repository", name).ok()?, "apt"))),
        );
    } else {
        let repositories = host
            .catalog()
            .all::<YumRepository>()
            .filter(|(_, repository)| repository.is_present());
        found.extend(
            repositories.filter_map(|(name, _)| Some((ResourceId::new("core.yum-repository", name).ok()?, "yum"))),
        );
    }
    for (directory, manager, families) in PACKAGE_MANAGER_DIRECTORIES {
        if !families.contains(&family) {
            let files = host.files().iter().filter(|file| file.path.starts_with(directory));
            found.extend(files.map(|file| (file.id.clone(), manager)));
        }
    }
    found
}
