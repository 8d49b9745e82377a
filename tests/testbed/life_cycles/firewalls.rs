//! Life cycles: nftables, firewalld and ufw.

use crate::areas::Area;

pub(crate) const AREAS: &[Area] = &[];
