//! Life cycles: edits of files that others own.

use crate::areas::Area;

pub(crate) const AREAS: &[Area] = &[];
