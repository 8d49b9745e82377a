use mesos_iac::prelude::*;

#[derive(Attributes)]
#[attributes(prefix = "site")]
struct Site {
    domain: String,
}

#[derive(Attributes)]
#[attributes(prefix = "mail")]
struct Mail {
    domain: String,
}

fn declare(cx: &mut Cx<'_>) {
    cx.add(file("/etc/mailname").content(template!(source = "{{ domain }}", Site, Mail)));
}

fn main() {}
