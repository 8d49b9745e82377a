//! Services that end where a watch can miss it. systemd judges whether they run.

use super::Step::{Apply, Define, Run, Sh};
use super::{Step, Story};
use mesos_iac::prelude::*;
use std::time::Duration;

/// Starts the unit `app`, which runs `/srv/app`.
const START_APP: Step = Sh(r"echo 'exec sleep infinity' >/srv/app
    printf '[Service]\nExecStart=/bin/sh /srv/app\n[Install]\nWantedBy=multi-user.target\n' >/etc/systemd/system/app.service
    systemctl daemon-reload; systemctl reset-failed; systemctl restart app; rm -f /srv/app.conf");

const KILL_APP: [&str; 4] = ["systemctl", "kill", "--signal=KILL", "app"];

fn pool(cx: &mut Cx<'_>, settings: &str) {
    let settings = cx.add(file("/srv/pool.conf").content(settings));
    cx.add(service("pool.target").running().restart_on(settings));
}

fn workers(cx: &mut Cx<'_>, revision: &str) {
    let settings = cx.add(file("/srv/workers.conf").content(revision));
    for name in (0..10).map(|number| format!("worker-{number}.service")) {
        let unit = unit_file(&name).exec_start(["/bin/sleep", "infinity"]);
        cx.add(unit.service("ExecReload", "/bin/true"));
        let worker = service(name).running().watch_for(Duration::from_secs(4));
        cx.add(worker.reload_on(settings));
    }
}

pub(super) const STORIES: &[Story] = &[
    (
        "failed_part_fails_its_target",
        &[
            Sh(r"cd /etc/systemd/system; printf '[Unit]\nWants=part@1.service part@2.service\n' >pool.target
                printf '[Unit]\nPartOf=pool.target\n[Service]\nExecStart=/bin/sh /srv/pool.conf\n' >part@.service
                systemctl daemon-reload"),
            Define(|cx| pool(cx, "exec sleep infinity")),
            Apply,
            Define(|cx| pool(cx, "echo bad setting; sleep 0.1; exit 1")),
            Run("apply", 4, "part@1.service failed right after its start"),
            Run("apply", 4, "part@1.service failed right after its start"),
            Define(|cx| pool(cx, "exec sleep infinity")),
            // The failed runs have restored the file.
            Step::Unchanged,
            Sh("systemctl kill --signal=KILL part@2; until systemctl is-failed part@2; do sleep 0.1; done"),
            Run("plan", 0, "part@2.service failed: yes → no"),
            Apply,
            Sh("systemctl is-active part@2 && systemctl stop part@1 part@2"),
            Run("plan", 0, "part@1.service stopped: yes → no"),
            Apply,
            Sh(r"systemctl is-active part@1 && systemctl is-active part@2 && cd /etc/systemd/system &&
                printf '[Unit]\nConditionPathExists=/missing\n' >>part@.service &&
                systemctl daemon-reload && systemctl restart pool.target part@1 part@2"),
            Step::Unchanged,
            Sh(r"cd /etc/systemd/system; echo Wants=late.service >>pool.target
                printf '[Unit]\nPartOf=pool.target\n[Service]\nExecStart=/bin/sleep infinity\n' >late.service
                systemctl daemon-reload"),
            Apply,
            Sh("systemctl is-active late"),
        ],
    ),
    (
        "service_that_the_run_does_not_start_must_not_fail",
        &[
            START_APP,
            define![service("app").running(), command(KILL_APP).name("kill").on_every_apply()],
            Run("apply --only command[kill]", 4, "app.service failed during the run"),
            START_APP,
            define![service("app").enabled(), command(KILL_APP).on_every_apply()],
            Run("apply", 4, "app.service failed during the run"),
            START_APP,
            define![
                service("app").enabled(),
                command(["systemctl", "stop", "app"]).on_every_apply()
            ],
            Run("apply", 0, ""),
            START_APP,
            Sh("echo 'exit 0' >/srv/app"),
            Define(|cx| {
                let settings = cx.add(file("/srv/app.conf").content(""));
                cx.add(service("app").restart_on(settings));
            }),
            Run("apply", 4, "it ended right after its start"),
        ],
    ),
    (
        "stop_and_silent_command_are_watched",
        &[
            START_APP,
            Sh("systemd-run --unit=base --property=ExecStopPost='/bin/rm /run/base' sleep infinity; touch /run/base
                echo 'while test -e /run/base; do sleep 0.05; done; sleep 0.2; exit 1' >/srv/app; systemctl restart app"),
            Define(|cx| {
                let app = cx.add(service("app").running());
                cx.add(service("base").stopped().after(app));
            }),
            Run("apply", 4, "app.service failed during the run"),
            Sh("touch /run/base; systemctl restart app"),
            Define(|cx| {
                let app = cx.add(service("app").running());
                let settings = cx.add(file("/srv/app.conf").content("").after(app));
                cx.add(command(["rm", "/run/base"]).on_every_apply().not_a_change().after(settings));
            }),
            Run("apply", 4, "app.service failed during the run"),
        ],
    ),
    (
        "loop_of_restarts_fails_the_run",
        &[
            START_APP,
            Sh(r"systemctl stop app; echo 'sleep 2; exit 1' >/srv/app
                printf '[Service]\nRestart=always\n[Unit]\nStartLimitIntervalSec=0\n' >>/etc/systemd/system/app.service
                systemctl daemon-reload"),
            Define(|cx| {
                let app = cx.add(service("app").running());
                cx.add(command(["sleep", "4"]).on_every_apply().after(app));
            }),
            Run("apply", 4, "app.service failed"),
        ],
    ),
    (
        "ten_reloads_share_one_watch",
        &[
            Define(|cx| workers(cx, "1")),
            Run("apply", 0, ""),
            Define(|cx| workers(cx, "2")),
            Sh("date +%s >/run/began"),
            Run("apply", 0, "10 refreshed"),
            // One watch after the other would take 40 seconds.
            Sh("took=$(($(date +%s) - $(cat /run/began))); test $took -ge 4; test $took -lt 30"),
        ],
    ),
    (
        "service_that_fails_at_boot_fails_the_run",
        &[
            START_APP,
            Sh("touch /run/first-boot; echo 'test -e /run/first-boot && exec sleep infinity' >/srv/app"),
            Define(|cx| {
                let app = cx.add(service("app").enabled().running());
                let settings = cx.add(file("/srv/app.conf").content("").after(app));
                cx.add(reboot().on_change_of(settings));
            }),
            Run("apply", 4, "app.service failed during the run"),
        ],
    ),
];
