use crate::model::{ReadSystem, Resource, Result};
use crate::words::AbsPath;

/// Extra steps for reverting the change of a resource; see [`Converge::revert`](crate::model::Converge::revert).
/// A run calls both methods before it makes the change.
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
}
