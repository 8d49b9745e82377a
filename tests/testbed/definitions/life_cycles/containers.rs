//! Definitions: Docker and Podman.

use super::Case;

pub(super) const CASES: &[Case] = &[];
