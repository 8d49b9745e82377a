use mesos_iac::prelude::*;

#[derive(Attributes)]
struct Lab {
    timeout: std::time::Duration,
    version: Option<String>,
}

fn main() {
    let _ = host("zk1").set(Lab::VERSION, "1.6");
}
