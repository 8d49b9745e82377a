use mesos_iac::prelude::*;

fn declare(cx: &mut Cx<'_>) {
    cx.add(package(["curl", "jq"]));
}

fn main() {}
