use mesos_iac::prelude::*;

#[derive(Role, Clone)]
#[role(name = "base")]
pub struct Base;

impl Declares for Base {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        cx.add(package("curl").held());

        cx.add(mesos_iac::crontab("root").content(include_str!("../../files/crontabs/root")));
        cx.add(hosts_entry("storage").address("192.0.2.9"));
        Ok(())
    }
}
