use mesos_iac::prelude::*;

#[derive(Attributes)]
struct Lab {
    #[attr(default = 1, default_with = |_| Ok(2))]
    size: u8,
}

fn main() {}
