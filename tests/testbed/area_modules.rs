//! The modules that each test program with areas needs. A program imports them at its root.

pub(crate) mod areas;
#[expect(dead_code, reason = "other tests of the testbed use the rest")]
pub(crate) mod bed;
#[allow(dead_code, reason = "not every program uses all helpers")]
#[path = "area_host.rs"]
pub(crate) mod host;
#[expect(dead_code, reason = "other tests of the testbed use the rest")]
pub(crate) mod program;
