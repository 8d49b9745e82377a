//! Life cycles: PostgreSQL and MariaDB.

use crate::areas::Area;

pub(crate) const AREAS: &[Area] = &[];
