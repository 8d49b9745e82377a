//! Optional traits with which a kind takes part in compilation, plans, pruning and simulations.
//!
//! The engine knows only the base kinds: files, directories, links, edits, packages, services, commands and reboots.
//! It asks every other kind through these traits. Implement a trait, and return `Some(self)` from the function of
//! [`Converge`](super::Converge) that has its name. Every function has a default.

use super::{Catalog, Diff, Effect, Ownership, ReadSystem, Resource, Result, RunContext, Sha256Digest};
use crate::words::{AbsPath, Mode, ResourceId};

/// A function that changes another resource of the same host, and returns whether it may have.
pub type Adjuster = Box<dyn Fn(&mut dyn Resource) -> bool>;

/// Rules for order and conflicts that [`Effects`](super::Effects) cannot express.
pub trait Compilation {
    /// Returns the paths that must not exist. The resource comes after the resources that remove them.
    fn absent_paths(&self) -> &[AbsPath] {
        &[]
    }

    /// Returns whether the resource needs no edge to the owner of `effect` if the definition declares that owner first.
    /// Such an edge would change released snapshots, but not the order.
    fn follows_declaration_order(&self, _effect: &Effect) -> bool {
        false
    }

    /// Returns whether the resource comes after the removal of a path that it reads. By default, it comes before.
    fn reads_after_removal(&self) -> bool {
        false
    }

    /// Returns whether the resource writes the content of a file that its effects do not list, such as a file in a
    /// tree. An edit of that file is then a conflict.
    fn overwrites(&self, _file: &AbsPath) -> bool {
        false
    }

    /// Returns the files and trees in which the resource installs programs, although it does not own them. A service that
    /// runs from there follows the resource.
    fn installed_paths(&self) -> Vec<AbsPath> {
        Vec::new()
    }

    /// Returns the mode that the resource gives to its path.
    fn mode(&self) -> Option<Mode> {
        None
    }

    /// Returns the mode that the resource gives to a file or directory among several, such as those of a tree.
    fn mode_in_tree(&self, _path: &AbsPath, _is_directory: bool) -> Option<Mode> {
        None
    }

    /// Returns the path to which the resource copies the content of the file `source`. `check` follows secrets there.
    fn copy_of(&self, _source: &AbsPath) -> Option<AbsPath> {
        None
    }

    /// Returns whether only the host knows if the tree contains `path`.
    #[doc(hidden)]
    fn may_lack(&self, _path: &AbsPath) -> bool {
        false
    }

    /// Returns a path of which the resource changes a part, although another resource may own it.
    fn shared_path(&self) -> Option<&AbsPath> {
        None
    }

    /// Returns whether a change of the mode of the [shared path](Self::shared_path) can undo this resource. A resource
    /// that sets this [mode in a tree](Self::mode_in_tree) then counts as an owner.
    #[doc(hidden)]
    fn depends_on_mode(&self) -> bool {
        false
    }

    /// Returns a message and a hint if `owner`, which owns the [shared path](Self::shared_path), would undo the changes
    /// of this resource.
    fn conflict_with(&self, _owner: &dyn Resource) -> Option<(String, String)> {
        None
    }

    /// Returns a function that is applied to every resource of the host. Ignored if this resource is declared under a
    /// condition on an observed value, because the condition may be false.
    fn adjuster(&self) -> Option<Adjuster> {
        None
    }

    /// Returns the file that `render` shows for the resource.
    #[doc(hidden)]
    fn rendered_file(&self) -> Option<&dyn Resource> {
        None
    }
}

/// Properties of a change that let a plan predict the results of later resources.
pub trait Prediction {
    /// Returns whether the change can install or upgrade packages, and thereby create arbitrary paths.
    fn upgrades_packages(&self) -> bool {
        false
    }

    /// Returns whether the change moves files away, so that the checks of dependent resources may no longer hold.
    fn moves_files(&self) -> bool {
        false
    }

    /// Returns whether the change replaces a whole directory, and thereby deletes the files in it.
    #[doc(hidden)]
    fn replaces_directory(&self) -> bool {
        false
    }
}

/// Rules for `apply --prune`, in addition to [`Converge::inverse`](super::Converge::inverse).
///
/// To tell users why a resource without an inverse stays, write `#[resource(…, keep = "REASON")]`.
pub trait Pruning {
    /// Returns how the ledger records the resource after its first change. By default, pruning ignores a resource that
    /// writes nothing.
    fn ownership(&self, _creates: bool) -> Option<Ownership> {
        None
    }

    /// Returns an inverse that depends on the state of the host before a change. It overrides
    /// [`Converge::inverse`](super::Converge::inverse). `previous` is the inverse that an earlier change stored.
    fn inverse_on(&self, _system: &dyn ReadSystem, _previous: Option<&dyn Resource>) -> Option<Box<dyn Resource>> {
        None
    }

    /// Returns whether the resource needs the object that `inverse` would remove. The orphan then stays.
    fn needs(&self, _inverse: &dyn Resource, _system: &dyn ReadSystem) -> bool {
        false
    }

    /// Returns why this inverse needs no change, although its object still exists.
    #[doc(hidden)]
    fn reason_to_leave(&self, _system: &dyn ReadSystem) -> Option<String> {
        None
    }

    /// Returns why the account that this inverse would drop must stay with its rights. Pruning then calls
    /// [`end_login`](Self::end_login) instead.
    #[doc(hidden)]
    fn reason_to_end_only_login(&self, _system: &dyn ReadSystem) -> Result<Option<String>> {
        Ok(None)
    }

    /// Ends the login of the account that this inverse would drop.
    #[doc(hidden)]
    fn end_login(&self, _system: &dyn crate::model::System) -> Result<()> {
        Ok(())
    }

    /// Returns a path that this inverse leaves on the host, such as a home directory. The report names it.
    fn leftover(&self, _system: &dyn ReadSystem) -> Option<AbsPath> {
        None
    }

    /// Returns whether the resource leaves existing content alone, so that it may have been edited. Pruning then
    /// discards the inverse that an earlier declaration stored.
    fn writes_only_if_missing(&self) -> bool {
        false
    }

    /// Returns whether a host has only one object of this kind, such as its time zone. The resource then replaces an
    /// earlier one with another key, which does not become an orphan.
    fn is_one_per_host(&self) -> bool {
        false
    }

    /// Returns whether the resource manages the entries below its path too.
    fn is_tree(&self) -> bool {
        false
    }

    /// Returns whether the [tree](Self::is_tree) has an entry at `path`. An orphan at that path stays.
    fn contains(&self, _path: &AbsPath, _system: &dyn ReadSystem) -> bool {
        false
    }

    /// Returns a file that the resource edits but that its effects do not list, because the path depends on the host.
    /// An orphan at that path stays.
    fn edited_file(&self, _system: &dyn ReadSystem) -> Option<AbsPath> {
        None
    }

    /// Returns whether `text`, the declared content of the [edited file](Self::edited_file), has what this inverse
    /// would remove. The orphan then stays.
    fn removes_part_of(&self, _text: &str) -> bool {
        false
    }

    /// Returns whether orphans stay as long as this resource reads their [objects](super::Effect::Object).
    fn keeps_objects_in_use(&self) -> bool {
        false
    }

    /// Returns the reason that reports give for an orphan that stays because of this resource, whose ID is `own`.
    fn reason_to_keep(&self, _own: &ResourceId, _orphan: &ResourceId) -> Option<String> {
        None
    }
}

/// A check that must pass before `--prune` touches a host that has an orphan of one kind. Register it with
/// `inventory::submit!`. Unlike a check of the inverse, it also covers the orphans that earlier releases recorded.
#[doc(hidden)]
#[derive(Debug)]
pub struct OrphanGuard {
    /// Name of the kind.
    pub kind: &'static str,
    /// Returns an error that says why all orphans must stay.
    pub check: fn(&Catalog, &dyn ReadSystem) -> Result<()>,
}

inventory::collect!(OrphanGuard);

/// Knowledge about the programs of a library of roles, which pruning needs once the roles are gone. Register it with
/// `inventory::submit!`.
#[doc(hidden)]
#[derive(Debug)]
pub struct RolePrograms {
    /// Returns whether a path goes with its directory, because it has only the working state of a program.
    pub is_scratch: fn(&AbsPath) -> bool,
    /// Returns whether a path keeps its directory, because it has the data of a program.
    pub is_data: fn(&AbsPath) -> bool,
    /// Returns whether a resource takes part in the backups of databases.
    pub saves_databases: fn(&ResourceId) -> bool,
}

inventory::collect!(RolePrograms);

/// Questions to the program that uses a resource. They find problems that a comparison with the declaration misses.
pub trait Verification {
    /// Tests a change before it is planned or made.
    ///
    /// # Errors
    /// The change would fail, or would break something else. A plan ignores a
    /// [`SystemError::Path`](super::SystemError::Path) for a path that an earlier change writes.
    fn test_change(&self, _system: &dyn ReadSystem, _diff: &Diff, _run: &RunContext<'_>) -> Result<()> {
        Ok(())
    }

    /// Returns the reasons why the resource is not in force, although it matches its declaration. Plans and runs print
    /// them as notes, after all changes.
    ///
    /// # Errors
    /// The host cannot be read. The error is ignored.
    fn warnings(&self, _system: &dyn ReadSystem) -> Result<Vec<String>> {
        Ok(Vec::new())
    }

    /// Returns whether a [warning](Self::warnings) proves that the resource has no effect. The resource then fails.
    fn fails_with_warnings(&self) -> bool {
        false
    }
}

/// Requirements of a resource on hosts of the lab, and on fake hosts.
pub trait Simulation {
    /// Returns whether the resource downloads from the URLs in its fields. The lab lets its hosts reach those servers.
    fn downloads(&self) -> bool {
        false
    }

    /// Returns the kernel parameter that the resource sets. The lab makes it writable.
    fn kernel_parameter(&self) -> Option<&str> {
        None
    }

    /// Returns a file that the resource unpacks, with its digest. A fake host has the file unless a resource writes it.
    fn archive(&self) -> Option<(&AbsPath, &Sha256Digest)> {
        None
    }

    /// Returns whether a fake host applies the resource although it names users or groups that the host lacks.
    fn accepts_missing_accounts(&self) -> bool {
        false
    }
}
