//! docs/guide/rolling-updates.md

mod line_11 {
use mesos_iac::prelude::*;
use std::time::Duration;

#[derive(Role, Clone)]
#[role(name = "app")]
struct App;

impl Declares for App {
    fn rolling_update(&self, _: &Cx<'_>) -> Result<Option<RollingUpdate>> {
        let update = RollingUpdate::one_at_a_time()
            .then(MaxUnavailable::Percent(50))
            .health_check(HostCheck::http(8080, "/health"))
            .timeout(Duration::from_secs(60));
        Ok(Some(update))
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let version = cx.add(file("/etc/app/version").content("2"));
        cx.add(service("app").running().restart_on(version));
        Ok(())
    }
}

/// Takes each app server out of nginx during its update.
#[derive(Role, Clone)]
#[role(name = "balancer")]
struct Balancer;

impl Declares for Balancer {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let mut servers = Vec::new();
        for app in cx.hosts_with::<App>() {
            let (path, address) = (format!("/etc/nginx/{}.server", app.name()), app.addr()?);
            servers.push(cx.add(file(&path).content(format!("server {address}:8080;\n"))));
            cx.during_update_of::<App>(&app, file(&path).content(format!("server {address}:8080 down;\n")))?;
        }
        cx.add(service("nginx").running().reload_on(servers));
        Ok(())
    }
}
}
