//! docs/reference/import.md

mod line_77 {
fn main() {
use mesos_iac::import::stacki::{Cond, Release, cond};
use mesos_iac::prelude::*;

const RACK: Key<String> = Key::new("rack");
let condition: Condition = cond("rack in ('0', '1')", Release::Stacki5).with(RACK).build();

let parsed = Cond::parse("os.version == '7.x' and not undefined", Release::Stacki5).unwrap();
assert_eq!(parsed.evaluate(|name| (name == "os.version").then(|| "7.x".into())), Ok(true));
}
}
