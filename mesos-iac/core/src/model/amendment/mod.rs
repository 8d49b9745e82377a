//! Amendments: changes that the user of a role makes to the resources of that role.
//!
//! An amendment acts on the builder that the role passes to `cx.add`, before the resource is built. The checks and the
//! derived defaults of the builder therefore apply to the result.

mod apply;
mod methods;
mod unmatched;

pub(super) use apply::included_roles;
pub(crate) use apply::{HostAmendment, edited_part, starting_call};
pub(crate) use methods::Amendment;
pub use methods::{Amendable, Amended, IfAny, Selector};
pub(crate) use unmatched::UnmatchedAmendments;

use crate::words::{Location, ResourceId};
use serde::Serialize;
use std::fmt;

/// A difference between a resource in the catalog and its first declaration: an amendment, a merge or an edit.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) struct Adjustment {
    pub(crate) resource: ResourceId,
    /// The verb for messages: `amended`, `replaced`, `dropped`, `merged` or `edited`.
    pub(crate) action: &'static str,
    /// The scope or role that caused the difference.
    pub(crate) by: String,
    /// The changed properties, or the edit.
    pub(crate) details: Option<String>,
    /// The reason of an amendment. `None` for a declaration of another role.
    pub(crate) reason: Option<String>,
    pub(crate) at: Location,
}

impl Adjustment {
    pub(crate) const fn is_amendment(&self) -> bool {
        self.reason.is_some()
    }
}

impl fmt::Display for Adjustment {
    /// Omits the source location, so that snapshots can use the text.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} by {}", self.action, self.by)?;
        self.details.iter().try_for_each(|details| write!(f, " ({details})"))?;
        self.reason.iter().try_for_each(|reason| write!(f, ": {reason}"))
    }
}
