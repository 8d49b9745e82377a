//! Pins of the release at commit cf2cff53.

#[rustfmt::skip]
mod api {
    mod macro_crate;
    mod paths;
    mod signatures;
}
