use mesos_iac::prelude::*;

fn declare(cx: &mut Cx<'_>) {
    cx.add(command("make install").creates("/usr/local/bin/app"));
    cx.add(file("/etc/app.conf").verify("app --check {}"));
}

fn main() {}
