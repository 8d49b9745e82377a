use mesos_iac::prelude::*;
use std::collections::BTreeMap;

struct Disk;

#[derive(Attributes)]
struct Lab {
    disks: BTreeMap<String, Option<Disk>>,
}

fn main() {}
