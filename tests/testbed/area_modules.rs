//! Modules shared by the test programs that group their tests into areas (see `areas.rs`). Each program imports these
//! modules at its crate root.

pub(crate) mod areas;
#[expect(dead_code, reason = "other tests of the testbed use the rest")]
pub(crate) mod bed;
#[allow(dead_code, reason = "not every program uses all helpers")]
#[path = "area_host.rs"]
pub(crate) mod host;
#[expect(dead_code, reason = "other tests of the testbed use the rest")]
pub(crate) mod program;
