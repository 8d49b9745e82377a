//! Lints for services, timers and their unit files.

use super::Case;
use mesos_iac::lint;
use mesos_iac::prelude::*;
use std::time::Duration;

/// Declares the units of one case.
#[derive(Role, Clone)]
#[role(name = "units")]
struct Units(&'static str);

impl Declares for Units {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let minute = Duration::from_secs(60);
        match self.0 {
            "enabled" => {
                cx.add(unit_file("a").exec_start(["/bin/a"]));
                cx.add(service("a").enabled());
            }
            "enabled-by-others" => {
                cx.add(unit_file("a").exec_start(["/bin/a"]));
                cx.add(unit_file("a").drop_in("boot").wanted_by("multi-user.target"));
                cx.add(service("a").enabled());
                cx.add(unit_file("b").exec_start(["/bin/b"]).unit("Wants", "c.service"));
                cx.add(unit_file("c").exec_start(["/bin/c"]));
                cx.add(service("c").enabled());
            }
            "one-shot" => {
                cx.add(unit_file("a@").service("Type", "oneshot").exec_start(["/bin/a"]));
                cx.add(service("a@1").running());
            }
            "remains" => {
                let unit = unit_file("a").service("Type", "oneshot").exec_start(["/bin/a"]);
                cx.add(unit.service("RemainAfterExit", "yes"));
                cx.add(service("a").running());
            }
            "reload" => {
                cx.add(unit_file("a").exec_start(["/bin/a"]));
                let config = cx.add(file("/etc/a.conf").content("x\n"));
                cx.add(service("a").running().reload_on(config));
            }
            "reloadable" => {
                let unit = unit_file("a").exec_start(["/bin/a"]);
                cx.add(unit.service("ExecReload", "/bin/kill -HUP $MAINPID"));
                let config = cx.add(file("/etc/a.conf").content("x\n"));
                cx.add(service("a").running().reload_on(config));
            }
            "timer" => {
                cx.add(timer("a").on_unit_active(minute));
            }
            "first-start" => {
                cx.add(timer("a").on_unit_active(minute).on_active(minute));
                // This timer needs no initial trigger, because its service starts at boot.
                cx.add(timer("b").on_unit_inactive(minute));
                cx.add(service("b").enabled());
            }
            unknown => panic!("{unknown} is no case"),
        }
        Ok(())
    }
}

fn with(case: &'static str) -> ClusterBuilder {
    Cluster::new("lab").hosts(host("h").role(Units(case)))
}

pub(super) fn cases() -> Vec<Case> {
    vec![
        Case {
            lint: &lint::ENABLED_WITHOUT_INSTALL,
            bad: || with("enabled"),
            good: || with("enabled-by-others"),
        },
        Case {
            lint: &lint::RUNNING_ONE_SHOT,
            bad: || with("one-shot"),
            good: || with("remains"),
        },
        Case {
            lint: &lint::RELOAD_UNSUPPORTED,
            bad: || with("reload"),
            good: || with("reloadable"),
        },
        Case {
            lint: &lint::TIMER_NEVER_STARTS,
            bad: || with("timer"),
            good: || with("first-start"),
        },
    ]
}
