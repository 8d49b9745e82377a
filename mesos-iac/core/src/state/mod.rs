//! State that a host keeps between runs: managed resources (the ledger), pending refreshes (the journal), the identity
//! of the host, and the lock that allows one run at a time.
//!
//! All files are in one directory that only root can read. Records are appended to the journal and flushed to disk
//! *before* the change that they describe. At the end of a run, the journal is merged into the ledger, which is
//! replaced atomically.

pub(crate) mod disk;
mod error;
mod fallbacks;
pub(crate) mod history;
mod journal;
mod key;
mod ledger;
mod lock;
mod masked_files;
pub(crate) mod originals;
mod owner;
pub(crate) mod pushes;
mod relations;
mod reports;
mod secret_digests;
mod store;
mod turn_log;
mod turns;
mod undo;

pub use error::{Mismatch, StateError};
pub(crate) use fallbacks::Fallback;
pub(crate) use key::HostDigestKey;
pub use lock::{Hold, Holder};
pub(crate) use masked_files::MaskedFiles;
pub use owner::{HostIdentity, Takeover};
pub use reports::{KeptReport, Reports};
pub(crate) use secret_digests::DigestFile;
pub(crate) use store::take_back_and_record;
pub use store::{STATE_DIRECTORY, Store, take_back};
pub(crate) use turn_log::{TurnAction, TurnRecord};
pub(crate) use turns::UnfinishedRoles;
pub use undo::{Armed, PathBefore, UndoLog, UndoStep, Waiting};
