//! Detects whether one resource creates something that another needs. For example, a package creates the directory for
//! a configuration file.

use crate::model::{Diff, Effect, Effects, ReadSystem, Shown, UnitSettings, unit_template};
use crate::words::AbsPath;

/// Returns whether an earlier resource (`first`) provides something that a later resource (`then`) reads or writes.
pub(super) fn provides_prerequisite(first: &Effects, then: &Effects) -> bool {
    // If `then` is a command with `.creates(path)`, it runs only if the path is missing, so the path counts as a
    // prerequisite. Such a command lists the path in `provides` and has no `writes`.
    let created = then.provides.iter().filter(|_| then.writes.is_empty());
    let needed: Vec<&Effect> = then.writes.iter().chain(&then.reads).chain(created).collect();
    first.provides.iter().any(|provided| {
        needed.iter().any(|needed| match (provided, needed) {
            (Effect::Path(above), Effect::Path(path) | Effect::Entries(path)) => path.is_within(above),
            (provided, needed) => provided == *needed,
        })
    })
}

/// Returns whether an earlier resource (`first`) creates the missing unit file of a unit that a later resource (`then`)
/// manages. Until that file exists, systemd's report of the unit's state is unreliable.
pub(super) fn creates_unit_file(first: &Effects, then: &Effects, system: &dyn ReadSystem) -> bool {
    then.writes.iter().any(|effect| match effect {
        Effect::Unit(unit) => first
            .writes
            .iter()
            .any(|written| defines_unit(written, unit) && then.reads.contains(written) && is_missing(written, system)),
        _ => false,
    })
}

/// Returns whether the effect is a unit file, unit template or init script that defines the unit `name`.
pub(super) fn defines_unit(effect: &Effect, name: &str) -> bool {
    let Effect::Path(path) = effect else { return false };
    let file = path.file_name();
    file == name
        || unit_template(name).is_some_and(|template| file == template)
        || path.as_str().strip_prefix("/etc/init.d/") == name.strip_suffix(".service") && name.ends_with(".service")
}

/// Returns whether an earlier resource (`first`) edits the `[Install]` section of a unit that a later resource (`then`)
/// manages. That section determines how the unit is enabled. `diff` is the change of `first`.
pub(super) fn changes_install_section(first: &Effects, diff: &Diff, then: &Effects) -> bool {
    let section = |shown: &Shown| match shown {
        Shown::Text(text) => UnitSettings::parse(text).into_section("Install"),
        _ => Vec::new(),
    };
    let has_unit = then.writes.iter().any(|effect| matches!(effect, Effect::Unit(_)));
    has_unit
        && first.writes.iter().any(|written| reads_object(then, written))
        && diff
            .change("content")
            .is_some_and(|change| section(&change.from) != section(&change.to))
}

/// Returns whether the resource with these `effects` reads `written`, either directly or as part of a directory tree.
pub(super) fn reads_object(effects: &Effects, written: &Effect) -> bool {
    effects.reads.iter().any(|read| match (read, written) {
        (Effect::Tree(directory), Effect::Path(path) | Effect::FilePart(path, _)) => path.is_within(directory),
        (Effect::Path(file), Effect::FilePart(path, _)) => file == path,
        (read, written) => read == written,
    })
}

/// Returns whether a resource is certain to install a program. That is the case if the resource is a package with the
/// program's name, writes the program's file, or provides a directory that contains the program.
pub(super) fn provides_program(first: &Effects, program: &str) -> bool {
    let name = program.rsplit('/').next();
    let path = AbsPath::new(program).ok();
    let is_program = first.writes.iter().any(|effect| match effect {
        Effect::Package(package) => Some(package.as_str()) == name,
        Effect::Path(written) => Some(written) == path.as_ref(),
        _ => false,
    });
    let contains_program = first.provides.iter().any(|effect| match effect {
        Effect::Path(above) => path.as_ref().is_some_and(|path| path == above || path.is_within(above)),
        _ => false,
    });
    !first.removes && (is_program || contains_program)
}

/// Returns whether something that the resource manages is missing on the host.
pub(super) fn has_missing_parts(effects: &Effects, system: &dyn ReadSystem) -> bool {
    effects.writes.iter().any(|effect| is_missing(effect, system))
}

/// Returns whether the resource checks all entries of a directory. The result of that check may change if a package
/// adds a file to the directory.
pub(super) fn reads_directory_entries(effects: &Effects) -> bool {
    effects.reads.iter().any(|effect| matches!(effect, Effect::Entries(_)))
}

/// Returns whether an earlier resource (`first`) writes or provides any part of the tree at the path `inspected`.
pub(super) fn modifies_tree(first: &Effects, inspected: &AbsPath) -> bool {
    let is_inside =
        |effect: &Effect| matches!(effect, Effect::Path(path) | Effect::FilePart(path, _) if path.is_within(inspected));
    let is_above = |effect: &Effect| matches!(effect, Effect::Path(path) if inspected.is_within(path));
    first.writes.iter().chain(&first.provides).any(is_inside) || first.provides.iter().any(is_above)
}

/// Returns whether an earlier resource (`first`) replaces an object that a later resource (`then`) reads, or a
/// directory in which `then` manages files. Mounting a file system on a directory counts as replacing the directory.
pub(super) fn replaces_prerequisite(first: &Effects, then: &Effects) -> bool {
    let is_mounted = |provided: &Effect| matches!(provided, Effect::Path(path) if first.writes.contains(&Effect::Mount(path.clone())));
    let is_replaced = |provided: &&Effect| first.writes.contains(provided) || is_mounted(provided);
    let replaced = first.provides.iter().filter(is_replaced);
    replaced.into_iter().any(|replaced| {
        if matches!(replaced, Effect::Object(..)) {
            return then.reads.contains(replaced);
        }
        then.writes.iter().any(|written| match (replaced, written) {
            (Effect::Path(above), Effect::Path(path)) => path.is_within(above),
            _ => false,
        })
    })
}

/// Returns whether the path, unit, user or group in `effect` is missing on the host. Returns `false` if the lookup
/// fails.
pub(super) fn is_missing(effect: &Effect, system: &dyn ReadSystem) -> bool {
    match effect {
        Effect::Path(path) => system.entry(path).is_ok_and(|entry| entry.is_none()),
        Effect::Unit(unit) => system.unit(unit).is_ok_and(|state| !state.exists),
        Effect::User(name) => system.user(name).is_ok_and(|user| user.is_none()),
        Effect::Group(name) => system.group(name).is_ok_and(|group| group.is_none()),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn provided_directory_covers_paths_below_it() {
        let path = |path: &str| Effect::Path(AbsPath::new(path).unwrap());
        let unit = || Effect::Unit("zookeeper.service".into());
        let package = Effects::none().provide(path("/etc/zookeeper")).provide(unit());
        assert!(provides_prerequisite(
            &package,
            &Effects::none().write(path("/etc/zookeeper/conf/zoo.cfg"))
        ));
        assert!(provides_prerequisite(&package, &Effects::none().write(unit())));
        assert!(!provides_prerequisite(
            &package,
            &Effects::none().write(path("/etc/zookeepers"))
        ));
        let command = Effects::none().provide(path("/etc/zookeeper/made"));
        assert!(
            provides_prerequisite(&package, &command),
            "a command checks the file that it creates"
        );
        let other = Effects::none()
            .write(Effect::Package("other".into()))
            .provide(path("/etc/zookeeper"));
        assert!(!provides_prerequisite(&package, &other), "a package does not");
    }

    #[test]
    fn unit_file_matches_by_name_or_template() {
        let path = |path: &str| Effect::Path(AbsPath::new(path).unwrap());
        let template = path("/etc/systemd/system/worker@.service");
        assert!(defines_unit(&template, "worker@a.service") && defines_unit(&template, "worker@.service"));
        assert!(!defines_unit(&template, "worker.service"));
        assert!(defines_unit(&path("/etc/init.d/app"), "app.service"));
        assert!(!defines_unit(&path("/etc/default/app"), "app.service"));
    }

    #[test]
    fn only_install_section_affects_enabling() {
        let file = AbsPath::new("/etc/systemd/system/a.service").unwrap();
        let unit = Effects::none().write(Effect::Path(file.clone()));
        let service = Effects::none()
            .write(Effect::Unit("a.service".into()))
            .read(Effect::Path(file));
        let text = |start: &str, target: &str| {
            Shown::Text(format!("[Service]\nExecStart={start}\n[Install]\nWantedBy={target}\n"))
        };
        let mut diff = Diff::new();
        diff.push("content", text("/bin/a", "a.target"), text("/bin/b", "a.target"));
        assert!(!changes_install_section(&unit, &diff, &service));
        let mut diff = Diff::new();
        diff.push("content", text("/bin/a", "a.target"), text("/bin/a", "b.target"));
        assert!(changes_install_section(&unit, &diff, &service));
    }
}
