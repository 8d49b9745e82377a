//! Commands that are judged by their status and output, scripts, and triggers.

use super::Step::{Apply, Define, Lacks, Run, Sh, Unchanged};
use super::{Story, password};
use mesos_iac::prelude::*;

fn declare_restart(cx: &mut Cx<'_>, revision: &str) {
    let fired = cx.add(trigger("leak").revision(revision.to_owned()));
    cx.add(service("cron").running().restart_on(fired));
}

pub(super) const STORIES: &[Story] = &[
    (
        "accepted_status_is_no_failure",
        &[
            define![
                command(["sh", "-c", "touch /run/made; exit 3"])
                    .accept_statuses([3])
                    .creates("/run/made")
            ],
            Apply,
            define![command(["true"]).accept_statuses([3]).on_every_apply()],
            Run("apply", 4, "status 0"),
        ],
    ),
    (
        "output_decides_failure",
        &[
            Sh("echo 'ERROR: no disk' >/run/says"),
            define![
                command(["cat", "/run/says"])
                    .fail_if_output("^ERROR")
                    .fail_unless_output("done$")
                    .on_every_apply()
            ],
            Run("apply", 4, "ERROR: no disk"),
            Sh("echo started >/run/says"),
            Run("apply", 4, "its output lacks"),
            Sh("echo all done >/run/says"),
            Run("apply", 0, "1 changed"),
        ],
    ),
    (
        "output_decides_change_and_rerun",
        &[
            Define(|cx| {
                let made = cx.add(command(["mkdir", "-pv", "/run/one"]).changed_if_output("created"));
                let kept = cx.add(command(["echo", "up to date"]).changed_unless_output("up to date"));
                cx.add(
                    script("log", "echo ran >>/run/reruns")
                        .refresh_only()
                        .rerun_on((made, kept)),
                );
            }),
            Run("plan", 0, "its output decides"),
            Run("apply --detailed-exitcode", 2, ""),
            Run("apply --detailed-exitcode", 0, ""),
            Sh("test $(wc -l </run/reruns) = 1"),
        ],
    ),
    (
        "script_stops_at_first_error_and_hides_secrets",
        &[
            define![script("two lines", "false\ntouch /run/reached\n").creates("/run/reached")],
            Run("apply", 4, "two lines"),
            Sh("not test -e /run/reached"),
            define![
                script(
                    "bash",
                    Content::text("#!/bin/bash\n[[ -n $BASH ]] && echo ")
                        .and(Content::secret(password().source().clone()))
                        .and(Content::text(" >/run/out\n"))
                )
                .user("nobody")
                .directory("/")
                .creates("/run/out")
            ],
            Sh("chmod 777 /run"),
            Run("apply -vv", 0, ""),
            Lacks("hunter2"),
            Sh("chmod 755 /run; grep -x hunter2 /run/out"),
            Unchanged,
        ],
    ),
    (
        "trigger_restarts_once_for_each_revision",
        &[
            Define(|cx| declare_restart(cx, "1")),
            Apply,
            Sh("systemctl show -P MainPID cron >/run/pid"),
            Define(|cx| declare_restart(cx, "2")),
            Apply,
            Sh("systemctl show -P MainPID cron | not cmp -s - /run/pid; systemctl show -P MainPID cron >/run/pid"),
            Define(|cx| {
                let fired = cx.add(trigger("always").on_every_apply());
                cx.add(service("cron").running().restart_on(fired));
            }),
            Run("apply", 0, ""),
            Sh("systemctl show -P MainPID cron | not cmp -s - /run/pid"),
        ],
    ),
    (
        "patterns_match_empty_output",
        &[
            define![command(["true"]).changed_unless_output("^$")],
            Run("apply --detailed-exitcode", 0, ""),
            define![command(["echo", "a"]).changed_unless_output("^$")],
            Run("apply --detailed-exitcode", 2, ""),
            define![command(["true"]).fail_if_output(r"\A\Z").on_every_apply()],
            Run("apply", 4, "its output matches"),
        ],
    ),
    (
        "patterns_search_all_of_a_long_output",
        &[
            define![
                script("long", "echo ERROR; seq 50000")
                    .fail_if_output("^ERROR")
                    .on_every_apply()
            ],
            Run("apply", 4, "its output matches"),
            define![script("huge", "head -c 17M /dev/zero").changed_if_output("a")],
            Run("apply", 4, "at most 16 MiB"),
        ],
    ),
    (
        "reports_name_the_script",
        &[
            define![script("broken", "exit 3").on_every_apply()],
            Run("plan", 0, "script broken"),
            Run("apply", 4, "`script broken`"),
            define![
                script("slow", "sleep 60")
                    .timeout(std::time::Duration::from_secs(1))
                    .on_every_apply()
            ],
            Run("apply", 4, "`script slow`"),
        ],
    ),
];
