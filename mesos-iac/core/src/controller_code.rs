//! Lets the linker remove registered code from an agent that never calls it.
//!
//! `cargo install` builds `mesos-iac-agent` with all features, and `inventory` keeps each registered function alive.
//! So a lint or a command first asks [`is_in_use`], and its caller first calls [`mark_in_use`]. An agent contains no
//! such caller. Link-time optimization then finds the flag to be always false, and drops the guarded code.

use std::sync::atomic::{AtomicBool, Ordering};

static IS_IN_USE: AtomicBool = AtomicBool::new(false);

/// Must precede each call of a registered function that asks [`is_in_use`].
pub(crate) fn mark_in_use() {
    IS_IN_USE.store(true, Ordering::Relaxed);
}

/// Returns `true` in each registered function that is really called.
#[inline]
pub fn is_in_use() -> bool {
    IS_IN_USE.load(Ordering::Relaxed)
}
