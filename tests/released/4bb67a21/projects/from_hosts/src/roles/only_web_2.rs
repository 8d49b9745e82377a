use mesos_iac::prelude::*;

#[derive(Role, Clone)]
#[role(name = "only-web-2")]
pub struct OnlyWeb2;

impl Declares for OnlyWeb2 {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        cx.add(file("/etc/issue").content(include_str!("../../files/etc/issue")));
        Ok(())
    }
}
