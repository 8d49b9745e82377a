//! Asks a host for the users of an orphan that neither the definition nor the ledger shows.

use crate::kinds::support::query;
use crate::kinds::{File, Package};
use crate::model::hooks::RolePrograms;
use crate::model::{Kind as _, ReadSystem};
use crate::words::{AbsPath, ResourceId};

/// Prints `SOURCE PACKAGE PATH` for each package that has one of the paths as its file, or whose scripts name it.
/// After a local diversion, the package's file has another path.
const FIND_PACKAGES: &str = r#"
if cd /var/lib/dpkg/info && command -v dpkg >/dev/null; then
    diverted=$(awk 'NR % 3 == 1 { path = $0 } $0 == ":" { print path }' ../diversions)
    paths=$(printf '%s\n' "$@" | grep -vxF "$diverted") || exit 0
    grep -sHxF "$paths" *.list | sed 's/^\([^:]*\).*\.list:/file \1 /'
    grep -sHF "$paths" *.postinst *.postrm | grep -v dpkg-maintscript-helper | tr "\"';=" ' ' |
        awk '{ name = $1; sub(/(:[^:]*)?\.post(inst|rm):.*/, "", name); for (i = 2; i <= NF; i++) print "script", name, $i }'
else
    for path; do name=$(rpm -qf --qf '%{NAME}' "$path") && printf 'file %s %s\n' "$name" "$path"; done
fi
exit 0"#;

/// The use of a configuration file by an installed package.
pub(super) struct PackageUse {
    pub(super) path: String,
    pub(super) package: String,
    /// False if only a script of the package names the file.
    pub(super) owns_file: bool,
}

/// Returns the packages that contain a file.
pub(crate) fn find_packages_with(file: &ResourceId, system: &dyn ReadSystem) -> Vec<ResourceId> {
    let owners = find_package_uses([file].into_iter(), system)
        .into_iter()
        .filter(|it| it.owns_file);
    owners
        .filter_map(|it| ResourceId::new(Package::KIND, &it.package).ok())
        .collect()
}

/// Returns the packages that use these files. A package keeps a file that a run has written before its installation.
pub(super) fn find_package_uses<'i>(
    ids: impl Iterator<Item = &'i ResourceId>,
    system: &dyn ReadSystem,
) -> Vec<PackageUse> {
    let paths = ids
        .filter(|id| id.kind.as_str() == File::KIND)
        .map(|id| id.key.as_str());
    let paths: Vec<_> = paths
        .filter(|path| path.starts_with("/etc/") && !path.starts_with("/etc/systemd/system/"))
        .collect();

    let parse = |line: &str| {
        let (source, rest) = line.split_once(' ')?;
        let (package, path) = rest.split_once(' ').filter(|(_, path)| paths.contains(path))?;
        system.package(package).ok()?.map(|_| PackageUse {
            path: path.to_owned(),
            package: package.to_owned(),
            owns_file: source == "file",
        })
    };
    let answers: String = paths
        .chunks(500)
        .map(|paths| ask(FIND_PACKAGES, paths, system))
        .collect();
    answers.lines().filter_map(parse).collect()
}

/// Returns the databases or containers in a running server.
pub(super) fn list_served_objects(unit: &str, system: &dyn ReadSystem) -> Vec<ResourceId> {
    let parse = |line: &str| {
        let (kind, key) = line.split_once(' ')?;
        ResourceId::new(&format!("core.{kind}"), key).ok()
    };
    ask(include_str!("served_objects.sh"), &[unit], system)
        .lines()
        .filter_map(parse)
        .collect()
}

/// Returns the entries of a directory that a rule of the [`RolePrograms`] selects.
pub(crate) fn list_files_of_programs(
    directory: &str,
    rule: fn(&RolePrograms) -> fn(&AbsPath) -> bool,
    system: &dyn ReadSystem,
) -> Vec<AbsPath> {
    let Ok(directory) = AbsPath::new(directory) else {
        return Vec::new();
    };
    let names = system.list(&directory).ok().flatten().unwrap_or_default();
    let is_selected = |path: &AbsPath| {
        inventory::iter::<RolePrograms>
            .into_iter()
            .any(|programs| rule(programs)(path))
    };

    names
        .iter()
        .filter_map(|name| directory.join(name).ok())
        .filter(is_selected)
        .collect()
}

/// Returns some files of a system user. The next such user would get the same ID, and with it these files.
pub(super) fn list_files_of_system_user(name: &str, system: &dyn ReadSystem) -> Vec<AbsPath> {
    let script = r#"id=$(id -u -- "$1") && [ "$id" -lt 1000 ] && timeout 20 find /srv /var/www /opt /var/lib -maxdepth 4 \
        \( -name docker -o -name containers -o -name mesos-iac \) -prune -o -uid "$id" -type f ! -name '.*' -print | head -n 1000"#;
    ask(script, &[name], system)
        .lines()
        .filter_map(|line| AbsPath::new(line).ok())
        .collect()
}

fn ask(script: &str, arguments: &[&str], system: &dyn ReadSystem) -> String {
    if system.is_simulated() {
        return String::new();
    }
    query(system, &[&["sh", "-c", script, "sh"], arguments].concat()).unwrap_or_default()
}
