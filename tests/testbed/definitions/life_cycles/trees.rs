//! Definitions: copies, trees and attributes of files.

use super::Case;

pub(super) const CASES: &[Case] = &[];
