//! Life cycles: options of packages, diversions, debconf and alternatives.

use crate::areas::Area;

pub(crate) const AREAS: &[Area] = &[];
