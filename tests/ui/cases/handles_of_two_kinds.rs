use mesos_iac::prelude::*;

fn declare(cx: &mut Cx<'_>) {
    let installed = cx.add(package("nginx"));
    let config = cx.add(file("/etc/nginx/nginx.conf"));
    let inputs: [Handle; 2] = [installed.into(), config];
    cx.add(service("nginx").restart_on(inputs));
}

fn main() {}
