//! A definition for the tests of `diff`. The environment variable `EDIT` selects one edit.

use mesos_iac::prelude::*;

fn is_edit(name: &str) -> bool {
    std::env::var("EDIT").is_ok_and(|edit| edit == name)
}

#[derive(Role, Clone)]
#[role(name = "voter")]
struct Voter;

impl Declares for Voter {
    fn rolling_update(&self, _: &Cx<'_>) -> Result<Option<RollingUpdate>> {
        Ok(Some(RollingUpdate::new(MaxUnavailable::OneWithQuorum)))
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let config = file("/etc/voter.conf").content(if is_edit("content") { "b\n" } else { "a\n" });
        let config = cx.add(if is_edit("backups") { config.backups(3) } else { config });
        cx.add(service("voter").running().restart_on(config));
        if is_edit("user") {
            cx.add(group("admins"));
            cx.add(user("intern").uid(2001).groups(["admins"]).shell("/bin/bash"));
        }
        if is_edit("absent") {
            cx.add(file("/etc/motd").absent());
        } else if !is_edit("orphan") {
            cx.add(file("/etc/motd").content("hello\n"));
        }
        Ok(())
    }
}

pub(crate) fn cluster() -> Result<Cluster> {
    let names = if is_edit("shrink") { "voter-1" } else { "voter-[1-3]" };
    Cluster::new("edited").hosts(hosts(names).role(Voter)).build()
}
