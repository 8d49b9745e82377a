//! Definitions: edits of files that others own.

use super::Case;

pub(super) const CASES: &[Case] = &[];
