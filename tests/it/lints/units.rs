//! Tests the lints for services, timers and their unit files.

use super::Case;
use mesos_iac::lint;
use mesos_iac::prelude::*;
use std::time::Duration;

/// Role that declares the systemd units for one test case. The field is the name of the case.
#[derive(Role, Clone)]
#[role(name = "units")]
struct UnitsRole(&'static str);

impl Declares for UnitsRole {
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
                // `on_unit_inactive` only repeats a service that has already run. Timer `b` needs no `on_active` for
                // the first run, because its service is enabled and starts at boot.
                cx.add(timer("b").on_unit_inactive(minute));
                cx.add(service("b").enabled());
            }
            unknown => panic!("unknown case {unknown}"),
        }
        Ok(())
    }
}

fn cluster_for_case(case: &'static str) -> ClusterBuilder {
    Cluster::new("lab").hosts(host("h").role(UnitsRole(case)))
}

pub(super) fn cases() -> Vec<Case> {
    vec![
        Case {
            lint: &lint::ENABLED_WITHOUT_INSTALL,
            bad: || cluster_for_case("enabled"),
            good: || cluster_for_case("enabled-by-others"),
        },
        Case {
            lint: &lint::RUNNING_ONE_SHOT,
            bad: || cluster_for_case("one-shot"),
            good: || cluster_for_case("remains"),
        },
        Case {
            lint: &lint::RELOAD_UNSUPPORTED,
            bad: || cluster_for_case("reload"),
            good: || cluster_for_case("reloadable"),
        },
        Case {
            lint: &lint::TIMER_NEVER_STARTS,
            bad: || cluster_for_case("timer"),
            good: || cluster_for_case("first-start"),
        },
    ]
}
