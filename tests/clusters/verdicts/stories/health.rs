//! Services whose health shows only in how their processes end, or in what they report.

use super::Step::{Apply, Define, Run, Sh, Unchanged};
use super::Story;
use mesos_iac::prelude::*;

fn proxy(cx: &mut Cx<'_>, port: u16) {
    let text = format!("defaults\n timeout client 1s\nfrontend web\n bind 127.0.0.1:{port}\n");
    let config = cx.add(file("/etc/haproxy/haproxy.cfg").content(text));
    cx.add(service("haproxy").running().reload_on(config));
}

pub(super) const STORIES: &[Story] = &[
    (
        "slow_crashes_are_unhealthy",
        &[
            Sh("unit slow 'sleep 8; exit 1' Restart=always; systemctl start slow; await_restarts slow 1"),
            define![service("slow").running()],
            Run("status", 0, "1 would change"),
            Run("apply", 4, "slow.service failed"),
            Run("apply", 4, "slow.service failed"),
            Sh("echo 'sleep 25; exit 1' >/srv/slow.main; systemctl restart slow; await_restarts slow 1"),
            Run("plan", 0, "service[slow]"),
            Sh("echo 'exec sleep infinity' >/srv/slow.main; systemctl restart slow"),
            Unchanged,
        ],
    ),
    (
        "recovered_service_is_left_alone",
        &[
            Sh(
                "unit client 'sleep 1; test -e /run/server && exec sleep infinity' Restart=always RestartSec=2
            systemctl start client; await_restarts client 3; touch /run/server; sleep 3",
            ),
            define![service("client").running()],
            Unchanged,
        ],
    ),
    (
        "clean_exits_are_healthy",
        &[
            Sh("unit worker 'sleep 2' Restart=always RestartSec=1; unit batch true Restart=always RestartSec=20"),
            define![service("worker").running(), service("batch").running()],
            Apply,
            Sh("await_restarts worker 3"),
            Unchanged,
            define![
                service("worker").running(),
                service("batch").running(),
                command(["sleep", "7"]).on_every_apply()
            ],
            Run("apply", 0, "1 changed"),
        ],
    ),
    (
        "reported_failure_of_a_reload_fails",
        &[
            Sh("packages haproxy"),
            Define(|cx| proxy(cx, 8100)),
            Apply,
            Define(|cx| proxy(cx, 22)),
            Run("apply", 4, "reported a failure right after its reload"),
            Run("apply", 4, "reported a failure right after its reload"),
            Define(|cx| proxy(cx, 8101)),
            Apply,
        ],
    ),
];
