//! docs/guide/haproxy.md

mod line_6 {
use mesos_iac::kinds::haproxy_server;
use mesos_iac::prelude::*;

fn declare_on_balancer<App: Role>(cx: &mut Cx<'_>) -> Result<()> {
    for app in cx.hosts_with::<App>() {
        let server = || haproxy_server("app", app.name()).state_file("/var/lib/haproxy/server-state");
        cx.add(server().ready());
        cx.during_update_of::<App>(&app, server().drained())?;
    }
    Ok(())
}
}
