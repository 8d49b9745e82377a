//! Definitions: nftables, firewalld and ufw.

use super::Case;

pub(super) const CASES: &[Case] = &[];
