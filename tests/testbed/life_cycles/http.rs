//! Life cycles: HTTP requests, downloads and assertions.

use crate::areas::Area;

pub(crate) const AREAS: &[Area] = &[];
