use mesos_iac::prelude::*;

const ANNA_KEY: &str =
    "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOm0lBR4QYCtiQWuNuoGhu+DEfNFChyr1XXqNbPaeTDm anna";

#[derive(Role, Clone)]
#[role(name = "accounts")]
pub struct Accounts;

impl Declares for Accounts {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        cx.add(user("anna").uid(1000).create_home().shell("/bin/bash"));
        cx.add(group_member("adm", "anna"));
        cx.add(authorized_key("anna", ANNA_KEY));

        cx.add(
            file("/etc/sudoers.d/anna")
                .content(include_str!("../../files/etc/sudoers.d/anna"))
                .mode(0o440)
                .verify(["visudo", "-c", "-f", "{}"]),
        );
        Ok(())
    }
}
