//! docs/kinds/accounts.md

mod line_40 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
let key = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAID9gMHE67wTrY2QD1UN63z41g7tJ0WS8/9WftqZ76QXX backup";
cx.add(authorized_key("deploy", key).option("restrict").option(r#"from="10.0.0.0/8""#));
Ok(())
}
}

mod line_55 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
let anna = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAID9gMHE67wTrY2QD1UN63z41g7tJ0WS8/9WftqZ76QXX anna";
cx.add(authorized_keys("deploy", [anna]));
Ok(())
}
}

mod line_68 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(group("ops").gid(2000));
Ok(())
}
}

mod line_84 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(group_member("adm", "deploy"));
cx.add(group_member("sudo", "intern").absent());
Ok(())
}
}

mod line_97 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
let key = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAID9gMHE67wTrY2QD1UN63z41g7tJ0WS8/9WftqZ76QXX";
cx.add(known_host("git.example.org").port(2222).key(key));
Ok(())
}
}

mod line_114 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(limits("mesos").both("mesos", "nofile", 65536).soft("@ops", "core", "unlimited"));
Ok(())
}
}

mod line_129 {
fn main() {
use mesos_iac::prelude::*;

let key = ssh_key_pair("/home/backup/.ssh/id_ed25519").owner("backup").comment("backup");
}
}

mod line_147 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(sudo_rule("deploy").user("deploy").command("/usr/bin/systemctl restart app").no_password());
cx.add(sudo_rule("ops").group("ops").run_as("ALL").command("ALL"));
cx.add(sudo_rule("defaults").line("Defaults use_pty"));
Ok(())
}
}

mod line_170 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(user("deploy").groups(["docker"]).home("/home/deploy").create_home().shell("/bin/bash"));
Ok(())
}
}
