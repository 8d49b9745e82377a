//! Life cycles: memberships, SSH keys, passwords and sudo rules.

use crate::areas::Area;

pub(crate) const AREAS: &[Area] = &[];
