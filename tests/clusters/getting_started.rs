//! The resources of the project that `mesos-iac new` creates. The page "Getting started" quotes their first run.

use mesos_iac::prelude::*;

#[derive(Role, Clone)]
#[role(name = "getting-started")]
#[resource(package("nginx"))]
#[resource(site = file("/etc/nginx/conf.d/site.conf").content("server { listen 8080; }\n"))]
#[resource(service("nginx").enabled().running().restart_on(site))]
struct WebServer;

pub(crate) fn cluster() -> Result<Cluster> {
    Cluster::new("lab").hosts(hosts("web-[1-2]").role(WebServer)).build()
}
