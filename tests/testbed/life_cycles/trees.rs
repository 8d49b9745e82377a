//! Life cycles: copies, trees and attributes of files.

use crate::areas::Area;

pub(crate) const AREAS: &[Area] = &[];
