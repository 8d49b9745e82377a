//! Definitions: HTTP requests, downloads and assertions.

use super::Case;

pub(super) const CASES: &[Case] = &[];
