//! Definitions: PostgreSQL and MariaDB.

use super::Case;

pub(super) const CASES: &[Case] = &[];
