//! Life cycles: Git checkouts and packages of Python and npm.

use crate::areas::Area;

pub(crate) const AREAS: &[Area] = &[];
