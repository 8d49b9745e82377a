//! Life cycles: settings of the machine.

use crate::areas::Area;

pub(crate) const AREAS: &[Area] = &[];
