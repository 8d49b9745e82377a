//! docs/guide/example-cluster.md

mod line_6 {
use mesos_iac::prelude::*;
use std::time::Duration;

#[derive(Attributes)]
#[attributes(prefix = "shop")]
struct Shop {
    #[attr(default = "Welcome")]
    greeting: String,
    #[attr(default = 8080)]
    port: u16,
}

#[derive(Role, Clone)]
#[role(name = "website")]
struct Website;

impl Declares for Website {
    fn rolling_update(&self, _: &Cx<'_>) -> Result<Option<RollingUpdate>> {
        let update = RollingUpdate::one_at_a_time()
            .then(MaxUnavailable::Percent(50))
            .health_check(HostCheck::http(8080, "/"))
            .timeout(Duration::from_secs(10));
        Ok(Some(update))
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let (port, greeting) = (cx.get(Shop::PORT)?, cx.get(Shop::GREETING)?);
        let site = format!("server {{ listen {port}; return 200 '{greeting}'; }}\n");
        cx.add(package("nginx"));
        let site = cx.add(file("/etc/nginx/conf.d/shop.conf").content(site));
        cx.add(service("nginx").enabled().running().restart_on(site));
        Ok(())
    }
}

fn cluster() -> Result<Cluster> {
    Cluster::new("shop").hosts(hosts("web-[1-4]").role(Website)).build()
}

fn main() -> std::process::ExitCode {
    mesos_iac::main(cluster)
}
}
