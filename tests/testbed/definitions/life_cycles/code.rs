//! Definitions: Git checkouts and packages of Python and npm.

use super::Case;

pub(super) const CASES: &[Case] = &[];
