//! Two hosts for the reboot tests. In the test cases `reboot-…`, a host reboots if the test has created a trigger file
//! on it. In `reboot-rolling`, the second host also acts as a load balancer, and drains the first host while that host
//! is updated.

use super::Selection;
use mesos_iac::prelude::*;
use std::time::Duration;

const BOOT_ID_PATH: &str = "/proc/sys/kernel/random/boot_id";

#[derive(Debug, Clone)]
struct InitialBootId(Observed);

impl Endpoint for InitialBootId {}

/// Role that defines the rolling update. The reboot is declared by another role, [`Rebooter`].
#[derive(Role, Clone)]
#[role(name = "member")]
struct RollingMember;

impl Declares for RollingMember {
    fn rolling_update(&self, cx: &Cx<'_>) -> Result<Option<RollingUpdate>> {
        let update = RollingUpdate::one_at_a_time().health_check(HostCheck::unit("cron"));
        Ok((cx.get(Selection::CASE)? == "reboot-rolling").then_some(update))
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        cx.add(service("cron").running());
        Ok(())
    }
}

#[derive(Role, Clone)]
#[role(name = "kernel")]
struct Rebooter;

impl Declares for Rebooter {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        if cx.get(Selection::CASE)? == "reboot-rolling" {
            let boot = cx.observe(content_of(BOOT_ID_PATH).secret().early())?;
            cx.expose(InitialBootId(boot));
        }
        Ok(())
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        if cx.get(Selection::CASE)? == "reboot-rolling" && cx.name().as_str() == "node-2" {
            let state = |text| file("/etc/state-of-node-1").content(text);
            cx.add(state("ready"));
            let first = cx.hosts_with::<RollingMember>().remove(0);
            cx.during_update_of::<RollingMember>(&first, state("drained"))?;
        }
        let step = reboot()
            .if_exists("/run/testbed-reboot")
            .if_exists("/etc/testbed-reboot");
        let rebooted = match cx.get(Selection::CASE)?.as_str() {
            "reboot-rolling" | "reboot-plain" => cx.add(step),
            "reboot-hasty" => cx.add(step.timeout(Duration::from_millis(500))),
            "reboot-watching" => {
                let options = cx.observe(content_of("/etc/testbed-options"))?;
                let config = cx.add(file("/etc/boot-options").content(options));
                cx.add(step.on_change_of(config))
            }
            _ => return Ok(()),
        };
        let mut record = command(["sh", "-c", r#"echo $(cat "$0") "$@" >>/etc/boots"#, BOOT_ID_PATH]);
        for (_, InitialBootId(boot)) in cx.endpoints::<InitialBootId>() {
            record = record.secret_argument_visible_to_all_users(boot);
        }
        cx.add(record.refresh_only().rerun_on(rebooted));
        Ok(())
    }
}

pub(super) fn rebooting_hosts() -> Hosts {
    hosts("node-[1-2]")
        .os(Os::debian("12"))
        .role(RollingMember)
        .role(Rebooter)
}
