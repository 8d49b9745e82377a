//! Definitions: settings of the machine.

use super::Case;

pub(super) const CASES: &[Case] = &[];
