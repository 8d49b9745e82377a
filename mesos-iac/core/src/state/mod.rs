//! State that a host keeps between runs: managed resources (the ledger), pending refreshes (the journal), the identity
//! of the host, and the lock that allows one run at a time.
//!
//! All files are in one directory that only root can read. Records are appended to the journal and flushed to disk
//! *before* the change that they describe. At the end of a run, the journal is merged into the ledger, which is
//! replaced atomically.

mod checkout;
pub(crate) mod disk;
mod earlier_undo;
mod error;
pub(crate) mod history;
mod journal;
mod key;
mod ledger;
mod lock;
mod masked_files;
pub(crate) mod originals;
mod owner;
pub(crate) mod pulled_release;
pub(crate) mod pushes;
mod relations;
mod reports;
mod secret_digests;
mod store;
mod turns;
mod undo;
mod undo_step;

pub use checkout::Checkout;
#[cfg(feature = "controller")]
pub(crate) use checkout::ListedCommit;
pub use error::{Mismatch, StateError};
pub(crate) use key::HostDigestKey;
pub use lock::{Hold, Holder};
pub(crate) use masked_files::MaskedFiles;
pub use owner::{HostIdentity, Takeover};
pub use reports::{KeptReport, Reports};
pub(crate) use secret_digests::DigestFile;
pub use store::{STATE_DIRECTORY, Store};
pub(crate) use store::{read_current_ledger, take_back};
pub(crate) use turns::UnfinishedRoles;
pub use undo::{Armed, UndoLog, Waiting};
pub(crate) use undo::{UndoAction, UndoRecord};
pub use undo_step::{PathBefore, UndoStep};
