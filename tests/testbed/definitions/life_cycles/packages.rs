//! Definitions: options of packages, diversions, debconf and alternatives.

use super::Case;

pub(super) const CASES: &[Case] = &[];
