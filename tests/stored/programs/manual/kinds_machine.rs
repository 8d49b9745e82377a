//! docs/kinds/machine.md

mod line_35 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(hostname("db-1.example.org"));
Ok(())
}
}

mod line_43 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
let bridge = cx.add(kernel_module("br_netfilter"));
cx.add(sysctl("net.bridge.bridge-nf-call-iptables").value(1).after(bridge));
cx.add(kernel_module("nf_conntrack").option("hashsize", 65536));
cx.add(kernel_module("usb-storage").blacklist());
Ok(())
}
}

mod line_61 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(package("locales"));
cx.add(locale("en_US.UTF-8").system_default());
cx.add(locale("de_DE.UTF-8"));
Ok(())
}
}

mod line_76 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(selinux_boolean("httpd_can_network_connect").value(true));
Ok(())
}
}

mod line_88 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(package("policycoreutils-python-utils"));
cx.add(selinux_context("/srv/www(/.*)?").setype("httpd_sys_content_t"));
Ok(())
}
}

mod line_102 {
fn main() {
use mesos_iac::prelude::*;

let mode = selinux_mode("enforcing");
}
}

mod line_112 {
fn main() {
use mesos_iac::prelude::*;

let port = selinux_port(2222).setype("ssh_port_t");
}
}

mod line_129 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(sysctl("vm.swappiness").value(1));
cx.add(sysctl("net.ipv4.ip_local_port_range").value("32768 57344"));
Ok(())
}
}

mod line_143 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
let zone = cx.add(timezone("Europe/Berlin"));
cx.add(service("cron").restart_on(zone));
Ok(())
}
}
