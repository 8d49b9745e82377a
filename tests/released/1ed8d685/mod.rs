//! Pins of release 0.1.2, the commit 1ed8d685.

mod catalogs;
pub(crate) mod command_line;
pub(crate) mod stored_data;

#[deny(deprecated, reason = "a warning fails the programs that deny warnings")]
#[rustfmt::skip]
mod api {
    mod macro_crate;
    mod paths;
    mod signatures;
}

#[allow(warnings, clippy::all, reason = "frozen code")]
#[rustfmt::skip]
mod programs {
    pub(crate) mod kinds;
    pub(crate) mod modules;
    pub(crate) mod servers;
}
