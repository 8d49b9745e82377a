use mesos_iac::prelude::*;

fn web() -> Hosts {
    host("web").amend(file("/etc/motd"), |_| symlink("/etc/motd", "/run/motd"), "generated")
}

fn main() {}
