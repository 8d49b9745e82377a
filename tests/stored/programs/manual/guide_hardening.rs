//! docs/guide/hardening.md

mod line_7 {
fn main() {
use mesos_iac::prelude::*;
use mesos_iac::servers::{Fail2banSettings, Firewall, SshSettings, StrictHardening};

let cluster = Cluster::new("shop")
    .role(StrictHardening)
    .role(Firewall)
    .set(Fail2banSettings::IGNORED, ["192.0.2.0/24"])
    .hosts(host("bastion").set_entry(SshSettings::OPTIONS, "AllowTcpForwarding", "yes"));
}
}
