use super::{ReadSystem, Resource, Result};
use crate::words::AbsPath;

/// The parts of a revert that depend on the host; see [`Converge::revert`](super::Converge::revert). `apply --confirm`
/// calls both methods before the change.
pub trait Revert {
    /// Returns the paths to save, in order of modification and with links resolved.
    ///
    /// # Errors
    /// The host can't be read.
    fn paths(&self, system: &dyn ReadSystem) -> Result<Vec<AbsPath>> {
        let _ = system;
        Ok(Vec::new())
    }

    /// Returns a resource to reload after the paths are restored. Of several resources with the same identity, only the
    /// first is reloaded. A revert during boot reloads nothing.
    ///
    /// # Errors
    /// The host can't be read.
    fn reload(&self, system: &dyn ReadSystem) -> Result<Option<Box<dyn Resource>>> {
        let _ = system;
        Ok(None)
    }
}
