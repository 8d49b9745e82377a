use mesos_iac::prelude::*;

struct Disk;

#[derive(Attributes)]
struct Lab {
    disks: Vec<Disk>,
}

fn main() {}
