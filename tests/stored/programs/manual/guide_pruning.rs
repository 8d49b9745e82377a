//! docs/guide/pruning.md

mod line_9 {
use mesos_iac::prelude::*;

#[derive(Role, Clone)]
#[role(name = "reports")]
#[resource(package("jq"))]
#[resource(file("/etc/reports.conf").content("weekly\n"))]
#[resource(file("/etc/motd").content("Reports are in /srv/reports.\n"))]
struct Reports;
}
