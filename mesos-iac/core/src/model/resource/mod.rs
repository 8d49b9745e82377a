//! Resources and catalogs: the traits of a kind, and the data that their functions take and return.

mod access;
mod anchor;
mod artifact;
mod catalog;
mod catalog_part;
pub(crate) mod check;
mod content;
mod converge;
mod deferred_error;
mod effect;
mod line_changes;
mod merge;
mod owned_paths;
mod retry;
mod revert;
mod run_context;
mod safeguard;
mod shared;
mod stand_ins;
mod step;

pub use access::{Access, Grant};
pub(crate) use anchor::Anchor;
pub use artifact::{Fetch, Sha256Digest, Sha256DigestError, Unpack, Uploads};
pub(crate) use catalog::observed_value_references;
pub use catalog::{CATALOG_FORMAT, Catalog, Edge, Entry, Reason, RoleShare, Subscription};
pub(crate) use catalog_part::CatalogPart;
pub(crate) use catalog_part::find_unselected_subscribers;
pub use check::{Change, Check, Diff, Shown};
pub(crate) use check::{MAX_SHOWN_BYTES, hex};
pub(crate) use content::{CONTENT_FIELD, check_content_length, tagging_content};
pub use content::{Content, ContentSource, IntoContent};
pub use converge::{
    AfterFailure, Converge, Kind, RefreshAction, Refreshed, Reload, Rerun, Resource, Restart, Timing, Work,
};
pub use deferred_error::DeferredError;
pub use effect::{Effect, Effects};
pub(crate) use line_changes::diff_lines;
pub use merge::Merge;
pub use owned_paths::OwnedPaths;
pub use retry::Retry;
pub use revert::Revert;
pub(crate) use run_context::ManagedObjects;
pub use run_context::RunContext;
pub(crate) use safeguard::Occasion;
pub use safeguard::{Safeguard, SafeguardBuilder, safeguard};
pub(crate) use stand_ins::StandIns;
pub use step::Step;

pub(crate) use artifact::{ARCHIVE_LIST, archive_marker};
