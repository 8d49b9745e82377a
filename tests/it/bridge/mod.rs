//! Tests the bridge between Marathon and HAProxy.

mod haproxy;
pub(crate) mod marathon;
