//! Pins of release 0.1.3, the commit 4bb67a21.

mod fleet;
mod names;
mod snapshots;
mod stored_data;

#[deny(deprecated, reason = "a warning fails the programs that deny warnings")]
#[rustfmt::skip]
mod api {
    mod paths;
    mod signatures;
}
