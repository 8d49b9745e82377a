//! Compares two texts line by line.

use similar::DiffOp;
use similar::algorithms::{Capture, Compact, Replace, myers};

/// Returns the ranges of lines that are equal, deleted, inserted or replaced.
///
/// This function calls the Myers algorithm directly to keep programs small. The convenience functions of the `similar`
/// crate would compile in all of its diff algorithms, once for each type that represents a line.
pub(crate) fn diff_lines(old: &[&[u8]], new: &[&[u8]]) -> Vec<DiffOp> {
    let mut changes = Compact::new(Replace::new(Capture::new()), old, new);
    let Ok(()) = myers::diff(&mut changes, old, 0..old.len(), new, 0..new.len());
    changes.into_inner().into_inner().into_ops()
}
