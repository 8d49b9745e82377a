//! Hosts that pull their catalogs from an object store.
//!
//! The store is not trusted. One small signed object, the head, names all other objects by their digests, and holds
//! the state of the rollout. `docs/internals/pull.md` has the reasons.
//!
//! `format` has the objects, and `store` their transport. `site` has the files in `.machines`, and `reader` verifies
//! what operators read. `publisher`, `approver` and `upkeep` serve the commands of operators, and `client` those of the
//! agent.

#[cfg(feature = "controller")]
pub(crate) mod approver;
pub(crate) mod client;
pub(crate) mod format;
#[cfg(feature = "controller")]
pub(crate) mod publisher;
#[cfg(feature = "controller")]
pub(crate) mod reader;
#[cfg(feature = "controller")]
pub(crate) mod site;
pub(crate) mod store;
#[cfg(feature = "controller")]
pub(crate) mod upkeep;

/// Returns the current time in seconds since 1970, which is the unit of all times in the store.
pub(crate) fn now() -> u64 {
    crate::state::history::now() / 1000
}
