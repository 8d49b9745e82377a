//! Definitions: memberships, SSH keys, passwords and sudo rules.

use super::Case;

pub(super) const CASES: &[Case] = &[];
