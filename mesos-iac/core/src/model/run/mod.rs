//! The records that runs store, and the messages that coordinate hosts.

pub(crate) mod checks;
mod control;
mod damage;
pub(crate) mod exchange;
pub(crate) mod granted;
mod ledger;
pub(crate) mod relations;
mod safeguards;
pub(crate) mod turns;
pub(crate) mod updates;
pub(crate) mod written;

pub use control::Control;
pub use damage::Damage;
pub use granted::Granted;
pub use ledger::{
    ChangeCause, Inverse, Ledger, LedgerRecord, Orphan, OwedRefresh, OwnedResource, Ownership, RefreshCause,
};
pub(crate) use safeguards::{Objection, Safeguards, Upcoming};
