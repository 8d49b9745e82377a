//! docs/kinds/edits.md

mod line_8 {
use mesos_iac::prelude::*;

fn declare(cx: &mut Cx<'_>) -> Result<()> {
    let config = "/etc/ssh/sshd_config";
    cx.add(package("openssh-server").provides_path("/etc/ssh"));
    let edit = cx.add(
        line(config)
            .matching(r"^#?PermitRootLogin\s")
            .content("PermitRootLogin no")
            .insert_before("^Match ")
            .verify(["sshd", "-t", "-f", "{}"]),
    );
    cx.add(service("ssh").running().reload_on(edit));

    let password: Secret = Secret::from_env("DB_PASSWORD");
    cx.add(ini_setting("/root/.my.cnf", "client", "password").value(password).create());
    Ok(())
}
}

mod line_111 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(block("/etc/ssh/sshd_config", "backup").content("Match User backup\n  ForceCommand internal-sftp\n"));
Ok(())
}
}

mod line_130 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(hosts_entry("db.example.org").address("10.0.0.9").aliases(["db"]));
Ok(())
}
}

mod line_145 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(ini_setting("/etc/systemd/journald.conf", "Journal", "SystemMaxUse").value("1G"));
Ok(())
}
}

mod line_162 {
fn main() {
use mesos_iac::prelude::*;
use std::collections::BTreeMap;

let settings = ini_settings("/etc/shop.ini", BTreeMap::from([("http", BTreeMap::from([("port", 8080)]))]));
}
}

mod line_177 {
fn main() {
use mesos_iac::prelude::*;

let restore = json_setting("/etc/docker/daemon.json", "live-restore").value(true).create();
}
}

mod line_195 {
fn main() {
use mesos_iac::prelude::*;
use std::collections::BTreeMap;

let limits = BTreeMap::from([("log-opts", BTreeMap::from([("max-size", "10m"), ("max-file", "3")]))]);
let settings = json_settings("/etc/docker/daemon.json", limits).each(|setting| setting.create());
}
}

mod line_211 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(line("/etc/login.defs").matching(r"^UMASK\s").content("UMASK 027"));
cx.add(line("/etc/securetty").matching("^pts/").absent());
Ok(())
}
}

mod line_233 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(replacement("/etc/fstab", r"^([^#\n].*[ \t]swap[ \t].*)$").with(r"# \1"));
Ok(())
}
}

mod line_246 {
fn main() {
use mesos_iac::prelude::*;

let interval = yaml_setting("/etc/prometheus/prometheus.yml", "global.scrape_interval").value("30s");
}
}

mod line_258 {
fn main() {
use mesos_iac::prelude::*;
use std::collections::BTreeMap;

let settings = yaml_settings("/etc/shop.yml", BTreeMap::from([("http", BTreeMap::from([("port", 8080)]))]));
}
}
