use crate::model::{Diff, ReadSystem, Resource, Result};
use crate::words::AbsPath;

/// Extra steps for reverting the change of a resource; see [`Converge::revert`](crate::model::Converge::revert).
/// A run calls the methods before it makes the change.
pub trait Revert {
    /// Returns the paths to save before the change, in order of modification. Links are resolved.
    ///
    /// # Errors
    /// The host can't be read.
    fn paths(&self, system: &dyn ReadSystem) -> Result<Vec<AbsPath>> {
        let _ = system;
        Ok(Vec::new())
    }

    /// Returns a resource to reload after the saved paths are restored. If several changes return a resource with the
    /// same ID, it is reloaded only once. A revert that runs during boot reloads nothing.
    ///
    /// # Errors
    /// The host can't be read.
    fn reload(&self, system: &dyn ReadSystem) -> Result<Option<Box<dyn Resource>>> {
        let _ = system;
        Ok(None)
    }

    /// Returns a resource that brings back the release which a lasting change replaces. A run applies it if a service or a
    /// turn fails with the new release.
    ///
    /// # Errors
    /// The host can't be read.
    fn previous(&self, _system: &dyn ReadSystem, _diff: &Diff) -> Result<Option<Box<dyn Resource>>> {
        Ok(None)
    }

    /// Like [`Revert::previous`], for the files and the directories of archives that the host can keep as they are.
    #[doc(hidden)]
    fn release_paths(&self, _system: &dyn ReadSystem, _diff: &Diff) -> Result<Vec<AbsPath>> {
        Ok(Vec::new())
    }
}
