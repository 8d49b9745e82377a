//! Life cycles: Docker and Podman.

use crate::areas::Area;

pub(crate) const AREAS: &[Area] = &[];
