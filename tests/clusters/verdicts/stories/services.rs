//! Services that start together, and the output of `-vv`.

use super::Step::{Apply, Define, Lacks, Run, Sh};
use super::{Story, password};
use mesos_iac::kinds::ServiceBuilder;
use mesos_iac::model::Declared;
use mesos_iac::prelude::*;

/// Declares a unit that runs the script `/srv/NAME.pre` before `/srv/NAME.main`, and restarts for a new revision.
fn scripted(cx: &mut Cx<'_>, name: &str, revision: u32, relation: &str) -> Declared<ServiceBuilder> {
    let unit = format!(
        "[Unit]\n{relation}\n[Service]\nExecStartPre=/bin/sh /srv/{name}.pre {name}\nExecStart=/bin/sh /srv/{name}.main\n\
         TimeoutStartSec=30\n[Install]\nWantedBy=multi-user.target\n"
    );
    cx.add(file(format!("/etc/systemd/system/{name}.service")).content(unit));
    let settings = cx.add(file(format!("/srv/{name}.conf")).content(format!("{revision}\n")));
    service(name).enabled().running().restart_on(settings)
}

fn independent(cx: &mut Cx<'_>, names: &str, revision: u32) {
    for name in names.split(' ') {
        let service = scripted(cx, name, revision, "");
        cx.add(service);
    }
}

/// Declares two chains: one through the catalog, by way of a file, and one through a target of systemd.
fn chains(cx: &mut Cx<'_>, revision: u32) {
    let first = scripted(cx, "db", revision, "");
    let first = cx.add(first);
    let between = cx.add(file("/srv/between").content("").after(first));
    let second = scripted(cx, "app", revision, "").after(between);
    cx.add(second);
    for (name, relation) in [
        ("link", "Before=network-pre.target"),
        ("client", "After=network.target"),
    ] {
        let service = scripted(cx, name, revision, relation);
        cx.add(service);
    }
}

const ORDER_IS_KEPT: &str = r#"test "$(grep -e db -e app /run/order | xargs)" = 'db app'
    test "$(grep -e link -e client /run/order | xargs)" = 'link client'; rm /run/order"#;

pub(super) const STORIES: &[Story] = &[
    (
        "independent_services_start_together",
        &[
            // Each unit starts only while the two others start too.
            Sh(
                "scripts 'touch /run/meet/$1; until [ $(ls /run/meet | wc -l) = 3 ]; do sleep 0.1; done' a b c; mkdir /run/meet",
            ),
            Define(|cx| independent(cx, "a b c", 1)),
            Run(
                "apply -vv",
                0,
                "enable --no-reload -- a.service b.service c.service`: exit status 0",
            ),
            Sh("systemctl is-enabled a b c | not grep disabled; rm /run/meet/*"),
            Define(|cx| independent(cx, "a b c", 2)),
            Run(
                "apply -vv",
                0,
                "restart -- a.service b.service c.service`: exit status 0",
            ),
            Lacks("daemon-reload"),
            Sh("test $(ls /run/meet | wc -l) = 3; test $(systemctl is-active a b c | grep -cx active) = 3"),
        ],
    ),
    (
        "failure_stays_with_its_service",
        &[
            Sh("scripts 'echo $1 >>/run/starts' good dying refusing"),
            Define(|cx| independent(cx, "good dying refusing", 1)),
            Apply,
            Sh(
                "echo 'sleep 0.1; echo no licence; exit 1' >/srv/dying.main; echo 'echo bad setting; exit 1' >/srv/refusing.pre; rm /run/starts",
            ),
            Define(|cx| independent(cx, "good dying refusing", 2)),
            Run("apply", 4, "dying.service failed right after its start"),
            Run("plan", 0, "service[refusing]"),
            Lacks("service[good]"),
            Run("apply", 4, "bad setting"),
            Sh("test $(grep -c good /run/starts) = 1; scripts : dying refusing"),
            Apply,
            Sh("test $(systemctl is-active good dying refusing | grep -cx active) = 3"),
        ],
    ),
    (
        "crash_counts_while_another_service_starts",
        &[
            Sh("scripts 'sleep 3' slow; scripts : flaky
                echo 'mkdir /run/crashed && sleep 0.1 && exit 1; exec sleep infinity' >/srv/flaky.main"),
            Define(|cx| {
                independent(cx, "slow", 1);
                let flaky = scripted(cx, "flaky", 1, "[Service]\nRestart=always");
                cx.add(flaky);
                cx.add(file("/etc/systemd/system/bad.timer").content("[Timer]\nOnCalendar=daily\n"));
                cx.add(service("bad.timer").running());
            }),
            Run("apply", 4, "flaky.service failed right after its start"),
            Lacks("FAILED   service[slow]"),
        ],
    ),
    (
        "related_services_keep_their_order",
        &[
            Sh("scripts 'sleep 1; echo $1 >>/run/order' db link; scripts 'echo $1 >>/run/order' app client"),
            Define(|cx| chains(cx, 1)),
            Apply,
            Sh(ORDER_IS_KEPT),
            Define(|cx| chains(cx, 2)),
            Apply,
            Sh(ORDER_IS_KEPT),
        ],
    ),
    (
        "debug_log_shows_commands_without_secrets",
        &[
            define![user("traced"), command(["sh", "-c", "exit 3"]).creates("/srv/never")],
            Run("apply -vv", 4, "judge: `useradd "),
            Run("apply -vv", 4, "`: exit status 3, "),
            Run("plan -vv", 0, "judge: time on the host: "),
            Run("plan -vv", 0, "judge: time: login "),
            define![
                command(["test", "-n"])
                    .secret_argument_visible_to_all_users(password())
                    .name("with secret")
                    .on_every_apply()
            ],
            Run("apply -vv", 0, "judge: `test -n`: exit status 0"),
            Lacks("hunter2"),
            Run("apply -v", 0, "with secret"),
            Lacks("time on the host"),
        ],
    ),
];
