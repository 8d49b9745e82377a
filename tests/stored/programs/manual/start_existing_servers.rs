//! docs/start/existing-servers.md

mod line_132 {
fn main() {
use mesos_iac::prelude::*;
use mesos_iac::unmanaged;

let _ =
Cluster::new("shop").ignore(unmanaged::package("htop"), "operators install it as needed")
;
}
}
