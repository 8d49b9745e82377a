//! Uses the new kinds and options. A snapshot of each host also shows an amendment and a pool.

use mesos_iac::pools::pool;
use mesos_iac::prelude::*;
use mesos_iac::{crontab, unmanaged};
use std::time::Duration;

#[derive(Role, Clone)]
#[role(name = "frozen-kinds")]
struct Kinds;

impl Declares for Kinds {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        cx.add(crontab("root").content("MAILTO=ops\n15 3 * * * /usr/local/bin/backup\n"));
        cx.add(user("app").initial_home("/var/lib/app"));
        cx.add(crontab("app").absent());
        cx.add(user("leaver").disabled());
        cx.add(sudo_rule("app").user("app").exact_command("/usr/bin/ls /srv/*,[a]?").command_pattern("/usr/bin/cat /var/log/*"));
        cx.add(file("/etc/exact").content(Secret::from_env("PASSWORD").exact()));

        let config = cx.add(file("/etc/cache.conf").content(Content::text("password ").and(Secret::from_env("PASSWORD")).and("\n")));
        let cache = cx.add(service("cache").running().restart_on(config));
        cx.add(command(["cache-warm"]).refresh_only().after(cache).timeout(Duration::from_secs(90)).rerun_on(config));
        cx.add(safeguard("socket").script("test ! -e \"$1\"").arguments(["/run/cache"]).only_on_takeover().before(config));
        cx.add(safeguard("answers").command(["cache-ping"]).only_warns().after(cache));
        cx.add(safeguard("files").keeps_dependencies().before(cache));
        cx.add(safeguard("waived").command(["false"]).before(config));
        Ok(())
    }
}

#[derive(Role, Clone)]
#[role(name = "frozen-motd")]
#[resource(file("/etc/motd").content(template!(source = "{{ item }}\n", item = "welcome")))]
#[expose(unmanaged::path("/etc/motd.d/**").because("packages add these"))]
struct Motd;

pub fn cluster() -> Result<Cluster> {
    Cluster::new("kinds").role(Motd)
        .hosts(host("all").os(Os::debian("12")).role(Kinds).without(safeguard("waived"), "accepted"))
        .hosts(host("amended").amend(file("/etc/motd"), |it| it.mode(0o640), "only for staff"))
        .pool(pool("workers").os(Os::debian("12")).at_most(10))
        .build()
}
