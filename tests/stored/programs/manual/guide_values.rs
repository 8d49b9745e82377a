//! docs/guide/values.md

mod line_6 {
use mesos_iac::prelude::*;

#[derive(Template)]
#[template(source = "worker_processes {{ cores }};\n")]
struct Workers {
    cores: Observed<u16>,
}

fn declare(cx: &mut Cx<'_>) -> Result<()> {
    let cores = cx.observe(output_of(["nproc"]).parse::<u16>())?;
    let workers = cx.add(file("/etc/nginx/modules-enabled/workers.conf").content(Workers { cores }));
    cx.add(service("nginx").running().reload_on(workers));
    Ok(())
}
}

mod line_63 {
use mesos_iac::prelude::*;

fn declare(cx: &mut Cx<'_>) -> Result<()> {
    let login = http_request("http://localhost:8200/login").method("POST").read_only();
    let token = cx.observe(response_of(login).secret().field("auth.token"))?;
    cx.add(file("/etc/shop/token").content(token));

    let memory = content_of("/proc/meminfo").capture(r"^MemTotal: *(\d+)").parse::<u64>();
    let quarter = cx.observe(memory.divided_by(4 * 1024).at_least(128))?;
    cx.add(ini_setting("/etc/shop.ini", "cache", "size_mib").value(quarter));
    Ok(())
}
}

mod line_119 {
use mesos_iac::prelude::*;

fn declare(cx: &mut Cx<'_>) -> Result<()> {
    let release = cx.observe(content_of("/etc/shop/release"))?;
    let uid = cx.observe(output_of(["stat", "--format=%u", "/mnt/shop"]).parse::<u32>())?;
    cx.add(package("shop").version(&release));
    cx.add(symlink("/opt/shop/current", format!("/opt/shop/{release}")));
    cx.add(user("shop").observed_uid(&uid));
    cx.add(directory("/var/cache/shop").owner(&uid.to_string()));
    Ok(())
}
}

mod line_155 {
use mesos_iac::prelude::*;

fn declare(cx: &mut Cx<'_>) -> Result<()> {
    let hypervisor = cx.observe(output_of(["systemd-detect-virt"]).or("none"))?;
    let config = || file("/etc/chrony/conf.d/step.conf");
    cx.when_observed(hypervisor.is("none"), |cx| cx.add(config().content("makestep 1 3\n")));
    cx.when_observed(hypervisor.is_not("none"), |cx| cx.add(config().content("makestep 1 -1\n")));
    Ok(())
}
}

mod line_187 {
use mesos_iac::prelude::*;

#[derive(Debug, Clone)]
struct JoinToken(Observed);

impl Endpoint for JoinToken {}

fn expose_on_server(cx: &mut ExposeCx<'_>) -> Result<()> {
    let token = cx.observe(content_of("/var/lib/rancher/k3s/server/node-token").secret())?;
    cx.expose(JoinToken(token));
    Ok(())
}

fn declare_on_agent(cx: &mut Cx<'_>) -> Result<()> {
    let (_, JoinToken(token)) = cx.endpoints().pop().ok_or_else(|| Error::message("missing k3s server"))?;
    cx.add(file("/etc/rancher/k3s/token").content(token));
    Ok(())
}
}
