//! The cluster of `docs/guide/example-cluster.md`, and the additions that other guides make to it.
//!
//! `tests/it/cli/guides.rs` checks that the examples on the pages are copies of this code.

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

pub(crate) fn cluster() -> Result<Cluster> {
    Cluster::new("shop").hosts(hosts("web-[1-4]").role(Website)).build()
}

#[derive(Role, Clone)]
#[role(name = "reports")]
#[resource(package("jq"))]
#[resource(file("/etc/reports.conf").content("weekly\n"))]
#[resource(file("/etc/motd").content("Reports are in /srv/reports.\n"))]
struct Reports;

/// Returns the cluster at the start of `docs/guide/pruning.md`.
pub(crate) fn with_reports() -> Result<Cluster> {
    let web = hosts("web-[1-4]").role(Website).role(Reports);
    Cluster::new("shop").hosts(web).build()
}

#[derive(Role, Clone)]
#[role(name = "checkout")]
#[resource(password = file("/etc/checkout.password").content(Secret::from_env("CHECKOUT_PASSWORD")))]
#[resource(unit_file("checkout.service").exec_start(["/usr/local/bin/checkout"]))]
#[resource(service("checkout").running().restart_on(password))]
struct Checkout;

/// Returns the cluster of `docs/guide/rotating-secrets.md`.
pub(crate) fn with_checkout() -> Result<Cluster> {
    let web = hosts("web-[1-4]").role(Website).role(Checkout);
    Cluster::new("shop").hosts(web).build()
}

#[derive(Role, Clone)]
#[role(name = "only-admins")]
#[resource(file("/etc/ssh/sshd_config.d/admins.conf").content("AllowGroups admins\n"))]
struct OnlyAdmins;

/// Returns the cluster of `docs/guide/recovery.md`.
pub(crate) fn with_lockout() -> Result<Cluster> {
    let cluster = Cluster::new("shop").hosts(host("web-1").role(Website).role(OnlyAdmins));
    cluster.hosts(hosts("web-[2-4]").role(Website)).build()
}
