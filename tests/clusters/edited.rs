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
        if is_edit("options") {
            let report = command(["report"]).variable("time_out", "3").accept_statuses([0, 2]);
            cx.add(report.fail_if_output("error").on_every_apply().not_a_change());
            cx.add(
                command(["count"])
                    .changed_if_output("new")
                    .changed_unless_output("same"),
            );
            cx.add(
                yum_repository("votes")
                    .base_url("https://example.org/el")
                    .signed_by("-----BEGIN PGP PUBLIC KEY BLOCK-----\n"),
            );
        }
        if is_edit("absent") {
            cx.add(file("/etc/motd").absent());
        } else if !is_edit("orphan") {
            cx.add(file("/etc/motd").content("hello\n"));
        }
        if std::env::var_os("EXISTING").is_some() {
            declare_existing(cx);
        }
        Ok(())
    }
}

/// Declares resources whose real state differs from that of an empty host.
fn declare_existing(cx: &mut Cx<'_>) {
    let flags = cx.add(directory("/etc/voter.d").exclusive());
    if !is_edit("flag") {
        cx.add(file("/etc/voter.d/quiet").content("yes\n"));
    }
    let (program, data, token) = (package("counter"), directory("/srv/votes"), file("/etc/token"));
    let program = cx.add(if is_edit("latest") { program.latest() } else { program });
    cx.add(service("counter").running().restart_on((flags, program)));
    cx.add(if is_edit("exclusive") { data.exclusive() } else { data });
    let secret: Secret = Secret::from_env("TOKEN");
    cx.add(if is_edit("public") {
        token.content("none")
    } else {
        token.content(secret)
    });
    let banner = file("/etc/issue").mode(0o644);
    cx.add(if is_edit("unmanaged") {
        banner
    } else {
        banner.content("hello\n")
    });
    if is_edit("adopt") {
        let config = cx.add(file("/etc/cron.allow").content("root\n"));
        cx.add(service("cron").running().restart_on(config));
    } else if is_edit("stop") {
        cx.add(service("cron").stopped());
    } else if is_edit("rule") {
        cx.add(ufw_rule().allow().port("22/tcp").absent());
    } else if is_edit("entry") {
        cx.add(hosts_entry("db.example.org").absent());
    }
}

pub(crate) fn cluster() -> Result<Cluster> {
    let names = if is_edit("shrink") { "voter-1" } else { "voter-[1-3]" };
    Cluster::new("edited").hosts(hosts(names).role(Voter)).build()
}
