//! docs/kinds/services.md

mod line_87 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
let cron = cx.add(package("cron"));
cx.add(
    cron_job("haproxy-bridge")
        .schedule("*/1 * * * *")
        .user("root")
        .env("MAILTO", "")
        .command("/usr/local/bin/haproxy-marathon-bridge refresh_system_haproxy")
        .after(cron),
);
Ok(())
}
}

mod line_111 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(mesos_iac::crontab("root").content("MAILTO=ops\n15 3 * * * /usr/local/bin/backup\n"));
Ok(())
}
}

mod line_124 {
use mesos_iac::prelude::*;
use mesos_iac::installed_agent;

fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(installed_agent("/usr/local/bin/mesos-iac-agent"));
Ok(())
}
}

mod line_134 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(package("logrotate"));
cx.add(
    logrotate("app")
        .path("/var/log/app/*.log")
        .frequency("daily")
        .rotate(14)
        .compress()
        .postrotate("systemctl kill --signal HUP app.service"),
);
Ok(())
}
}

mod line_167 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(package("zookeeperd"));
let config = cx.add(file("/etc/zookeeper/conf/zoo.cfg").content("tickTime=2000\n"));
cx.add(service("zookeeper").enabled().running().restart_on(config));
Ok(())
}
}

mod line_189 {
use mesos_iac::prelude::*;
use std::time::Duration;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
let unit = cx.add(unit_file("bridge.service").service("Type", "oneshot").exec_start(["/usr/local/bin/bridge"]));
let timer = cx.add(timer("bridge").on_boot(Duration::from_secs(30)).on_unit_active(Duration::from_secs(60)));
cx.add(service("bridge.timer").enabled().running().restart_on((unit, timer)));
Ok(())
}
}

mod line_212 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(tmpfiles("app").entry("d /run/app 0750 app app").entry("d /var/tmp/app 0700 app app 10d"));
Ok(())
}
}

mod line_225 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
let unit = cx.add(
    unit_file("mesos-master.service")
        .unit("Description", "Mesos master")
        .unit("After", "network-online.target")
        .exec_start(["/usr/sbin/mesos-master", "--work_dir=/var/lib/mesos"])
        .service("Restart", "always")
        .wanted_by("multi-user.target"),
);
cx.add(service("mesos-master").enabled().running().restart_on(unit));
Ok(())
}
}
