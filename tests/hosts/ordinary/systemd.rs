use crate::host::{Host, Test};
use mesos_iac::lab::Lab;

pub(crate) const TESTS: &[Test] = &[
    ("first_drop_in_takes_effect", first_drop_in_takes_effect),
    (
        "declared_unit_file_overrides_packaged_one",
        declared_unit_file_overrides_packaged_one,
    ),
    ("timer_starts_changed_job", timer_starts_changed_job),
    (
        "required_unit_starts_with_its_new_unit_file",
        required_unit_starts_with_its_new_unit_file,
    ),
    (
        "links_follow_changed_wanted_by_setting",
        links_follow_changed_wanted_by_setting,
    ),
    (
        "enabling_requires_an_install_section",
        enabling_requires_an_install_section,
    ),
    ("linked_unit_is_enabled", linked_unit_is_enabled),
    ("crashing_service_fails_apply", crashing_service_fails_apply),
    ("plan_notices_a_loop_of_restarts", plan_notices_a_loop_of_restarts),
    (
        "restart_before_a_repair_is_no_failure",
        restart_before_a_repair_is_no_failure,
    ),
    ("late_service_crash_fails_apply", late_service_crash_fails_apply),
    ("restart_error_shows_the_real_cause", restart_error_shows_the_real_cause),
    (
        "new_service_causes_one_daemon_reload",
        new_service_causes_one_daemon_reload,
    ),
    (
        "apply_fails_if_service_exits_after_start",
        apply_fails_if_service_exits_after_start,
    ),
    ("unit_can_be_stopped_by_its_alias", unit_can_be_stopped_by_its_alias),
    (
        "socket_of_disabled_service_is_stopped",
        socket_of_disabled_service_is_stopped,
    ),
    (
        "timer_of_disabled_service_is_stopped",
        timer_of_disabled_service_is_stopped,
    ),
    ("socket_listens_on_changed_port", socket_listens_on_changed_port),
    (
        "plan_rejects_oneshot_declared_as_running",
        plan_rejects_oneshot_declared_as_running,
    ),
    ("template_unit_is_planned", template_unit_is_planned),
    ("masked_unit_fails_plan", masked_unit_fails_plan),
    ("unit_file_in_etc_cannot_be_masked", unit_file_in_etc_cannot_be_masked),
    ("impossible_reload_fails_plan", impossible_reload_fails_plan),
    (
        "error_quotes_the_invalid_calendar_event",
        error_quotes_the_invalid_calendar_event,
    ),
    ("units_are_as_declared_after_reboot", units_are_as_declared_after_reboot),
];

pub(crate) const SLOW_LOOP_TESTS: &[Test] = &[
    ("repaired_part_is_no_failure", repaired_part_is_no_failure),
    (
        "old_restart_of_a_part_hides_no_failure",
        old_restart_of_a_part_hides_no_failure,
    ),
    ("loop_with_a_slow_start_is_noticed", loop_with_a_slow_start_is_noticed),
    ("slow_neighbour_hides_no_failure", slow_neighbour_hides_no_failure),
    ("slow_recovery_is_no_loop", slow_recovery_is_no_loop),
];

/// Writes a unit file to `/usr/lib/systemd/system`, as a package would, and reloads systemd.
fn install_packaged_unit(host: &Host<'_>, name: &str, text: &str) {
    host.sh(&format!(
        "mkdir -p /usr/lib/systemd/system; printf '{text}' >/usr/lib/systemd/system/{name}; systemctl daemon-reload"
    ));
}

fn main_process_command_line(host: &Host<'_>, unit: &str) -> String {
    host.sh(&format!(
        "tr '\\0' ' ' </proc/$(systemctl show --property MainPID --value {unit})/cmdline"
    ))
}

fn is_port_open(host: &Host<'_>, port: u16) -> bool {
    host.succeeds(&format!("bash -c 'exec 3<>/dev/tcp/127.0.0.1/{port}'"))
}

fn first_drop_in_takes_effect(host: &Host<'_>) {
    install_packaged_unit(host, "packaged.service", "[Service]\\nExecStart=/bin/sleep 1000\\n");
    host.sh("systemctl start packaged");
    host.apply("first-drop-in");
    host.sh("grep -qz '^A=1$' /proc/$(systemctl show --property MainPID --value packaged)/environ");
}

fn declared_unit_file_overrides_packaged_one(host: &Host<'_>) {
    let text = "[Service]\\nExecStart=/bin/sleep 1000\\n[Install]\\nWantedBy=multi-user.target\\n";
    install_packaged_unit(host, "shadowed.service", text);
    host.sh("systemctl enable --now shadowed");
    host.apply("shadowed");
    assert_eq!(main_process_command_line(host, "shadowed").trim(), "/bin/sleep 2000");
}

fn timer_starts_changed_job(host: &Host<'_>) {
    host.apply("job-1");
    host.apply("job-2");
    // Start the job directly instead of waiting for the timer. `systemctl start` does not reload unit files, so the new
    // version of the job runs only if `apply` has reloaded systemd.
    host.sh("systemctl start job && test -e /run/job-2 && test ! -e /run/job-1");
}

fn required_unit_starts_with_its_new_unit_file(host: &Host<'_>) {
    host.apply("helper-1");
    host.apply("helper-2");
    host.sh("test -e /run/helper-2");
}

fn links_follow_changed_wanted_by_setting(host: &Host<'_>) {
    let links = || {
        host.sh("cd /etc/systemd/system && ls -d *.wants/moving.service")
            .replace('\n', " ")
    };
    host.apply("wanted-by-a");
    assert_eq!(links(), "a.target.wants/moving.service ");
    let plan = host
        .program("wanted-by-b")
        .run_and_parse_report(&["plan"], 0)
        .planned_resources();
    assert!(plan.contains(&"systemd: service[moving]".to_owned()), "{plan:?}");
    host.apply("wanted-by-b");
    assert_eq!(links(), "b.target.wants/moving.service ");
    host.apply("wanted-by-ab");
    assert_eq!(links(), "a.target.wants/moving.service b.target.wants/moving.service ");
    host.apply("wanted-by-a");
    assert_eq!(links(), "a.target.wants/moving.service ");
}

fn enabling_requires_an_install_section(host: &Host<'_>) {
    install_packaged_unit(host, "static.service", "[Service]\\nExecStart=/bin/sleep 1000\\n");
    host.assert_plan_fails("static", "has no [Install] section");
    // A unit without `[Install]` counts as enabled if a boot target already depends on it.
    host.sh("mkdir -p /usr/lib/systemd/system/multi-user.target.wants
        ln -s ../static.service /usr/lib/systemd/system/multi-user.target.wants; systemctl daemon-reload");
    host.assert_converged("static");
}

fn linked_unit_is_enabled(host: &Host<'_>) {
    host.sh(
        "printf '[Service]\\nExecStart=/bin/sleep 1000\\n[Install]\\nWantedBy=multi-user.target\\n' \
             | tee /opt/linked.service >/usr/lib/systemd/system/runtime.service
        systemctl link /opt/linked.service; systemctl enable --runtime runtime",
    );
    for name in ["linked", "runtime"] {
        host.apply(name);
        host.sh(&format!(
            "test -e /etc/systemd/system/multi-user.target.wants/{name}.service"
        ));
    }
}

fn crashing_service_fails_apply(host: &Host<'_>) {
    for case in ["crash", "crash-loop"] {
        host.assert_apply_fails(case, "no database");
        host.assert_apply_fails(case, "no database");
    }
    // Restart the unit until it hits systemd's start limit. systemd then refuses to start the unit, so `apply` must
    // first reset its failed state.
    host.sh("for start in 1 2 3 4 5 6; do systemctl restart crash || break; done 2>/dev/null");
    host.apply("repaired");
}

fn plan_notices_a_loop_of_restarts(host: &Host<'_>) {
    host.sh("touch /run/token");
    host.apply("needs-token");
    host.sh("rm /run/token; until test $(systemctl show -P NRestarts looping) -gt 0; do sleep 0.1; done");
    let plan = host.program("needs-token").run_and_parse_report(&["plan"], 0);
    assert_eq!(plan.planned_resources(), ["systemd: service[looping]"]);
    host.assert_apply_fails("needs-token", "failed right after its start");
    // One automatic restart is no loop.
    host.sh(
        "touch /run/token; systemctl restart looping; systemctl kill --signal=KILL looping
        until test $(systemctl show -P NRestarts looping) -gt 0 && systemctl is-active looping; do sleep 0.1; done",
    );
    host.assert_converged("needs-token");
    // Nor is a service stopped while it waits for its restart.
    host.sh(
        "sed -i s/RestartSec=0/RestartSec=600/ /etc/systemd/system/looping.service; systemctl daemon-reload
        rm /run/token; until test $(systemctl show -P SubState looping) = auto-restart; do sleep 0.1; done",
    );
    host.apply("loop-stopped");
    assert_ne!(host.sh("systemctl show -P SubState looping"), "auto-restart\n");
}

fn late_service_crash_fails_apply(host: &Host<'_>) {
    host.assert_apply_fails("late-crash", "  no license\n")
        .assert_output_contains("  loading\n")
        .assert_output_contains("pending  restart service[late]");
    host.program("late-crash")
        .run(&["pending"], 0)
        .assert_output_contains("restart service[late]");
}

fn restart_error_shows_the_real_cause(host: &Host<'_>) {
    host.apply("not-enabled");
    host.assert_apply_fails("not-enabled-ends", "ended right after its start");
    host.assert_converged("not-enabled");
    host.assert_apply_fails("silent-crash", "status=1/FAILURE");
    host.assert_converged("not-enabled");
}

fn new_service_causes_one_daemon_reload(host: &Host<'_>) {
    // Install a generator that counts the reloads of systemd. This works because each reload runs all generators.
    host.sh("mkdir -p /run/systemd/system-generators /usr/local/lib; cd /usr/local/lib
        printf '#!/bin/sh\\necho reload >>/run/reloads\\n' >count; chmod +x count; ln -s $PWD/count /run/systemd/system-generators/");
    host.apply("new");
    let reloads = host.sh("rm /run/systemd/system-generators/count; cat /run/reloads");
    assert_eq!(reloads.lines().count(), 1);
}

fn apply_fails_if_service_exits_after_start(host: &Host<'_>) {
    host.assert_apply_fails("ends", "ended right after its start");
    host.apply("lasts");
    host.assert_apply_fails("ends", "cannot restart ends.service: it ended right after its start");
    host.assert_converged("lasts");
}

fn unit_can_be_stopped_by_its_alias(host: &Host<'_>) {
    let text =
        "[Service]\\nExecStart=/bin/sleep 1000\\n[Install]\\nWantedBy=multi-user.target\\nAlias=nickname.service\\n";
    install_packaged_unit(host, "formal.service", text);
    host.sh("systemctl enable --now formal");
    host.apply("alias-off");
    assert!(!host.succeeds("systemctl is-active formal || systemctl is-enabled formal"));
}

fn socket_of_disabled_service_is_stopped(host: &Host<'_>) {
    install_packaged_unit(
        host,
        "door.service",
        "[Service]\\nExecStart=/bin/sleep 1000\\n[Install]\\nWantedBy=multi-user.target\\n",
    );
    install_packaged_unit(
        host,
        "door.socket",
        "[Socket]\\nListenStream=7100\\n[Install]\\nWantedBy=sockets.target\\n",
    );
    host.sh("systemctl enable --now door.socket door.service");
    host.apply("triggered-on-demand");
    host.sh("systemctl is-active door.socket");
    host.apply("triggered-off");
    assert!(!host.succeeds("systemctl is-active door.socket || systemctl is-enabled door.socket"));
    assert!(!is_port_open(host, 7100));
}

/// Installs a service, and enables a timer that starts the service immediately.
fn install_service_with_timer(host: &Host<'_>, name: &str) {
    install_packaged_unit(
        host,
        &format!("{name}.service"),
        "[Service]\\nExecStart=/bin/sleep 1000\\n",
    );
    let timer = "[Timer]\\nOnActiveSec=0\\nAccuracySec=1ms\\n[Install]\\nWantedBy=timers.target\\n";
    install_packaged_unit(host, &format!("{name}.timer"), timer);
    host.sh(&format!(
        "systemctl enable --now {name}.timer && systemctl start {name}"
    ));
}

fn timer_of_disabled_service_is_stopped(host: &Host<'_>) {
    install_service_with_timer(host, "timed");
    host.apply("timed-off");
    assert!(!host.succeeds("systemctl is-active timed timed.timer || systemctl is-enabled timed.timer"));
}

/// This test imitates Ubuntu, where a systemd generator derives the port of `ssh.socket` from `sshd_config`.
fn socket_listens_on_changed_port(host: &Host<'_>) {
    install_packaged_unit(host, "ported.service", "[Service]\\nExecStart=/bin/sleep 1000\\n");
    install_packaged_unit(host, "ported.socket", "[Socket]\\nListenStream=7100\\n");
    host.sh(r#"mkdir -p /etc/systemd/system-generators
        cat >/etc/systemd/system-generators/ported <<'END'
#!/bin/sh
mkdir "$1/ported.socket.d"
port=$(sed -n 's/^Port //p' /etc/ported.conf)
printf '[Socket]\nListenStream=\nListenStream=%s\n' "${port:-7103}" >"$1/ported.socket.d/port.conf"
END
        chmod +x /etc/systemd/system-generators/ported
        systemctl daemon-reload; systemctl start ported.socket ported.service"#);
    host.apply("port-1");
    assert!(is_port_open(host, 7101) && !is_port_open(host, 7103));
    host.sh("systemctl is-active ported.service && systemctl stop ported.service");
    host.apply("port-2");
    assert!(is_port_open(host, 7102) && !is_port_open(host, 7101));
}

fn plan_rejects_oneshot_declared_as_running(host: &Host<'_>) {
    install_packaged_unit(
        host,
        "packaged-job.service",
        "[Service]\\nType=oneshot\\nExecStart=/bin/true\\n",
    );
    host.assert_plan_fails("one-shot", "RemainAfterExit");
}

fn template_unit_is_planned(host: &Host<'_>) {
    host.program("template").run(&["plan"], 0);
    host.apply("template");
    host.sh("systemctl is-active worker@a && systemctl is-enabled worker@a");
}

fn masked_unit_fails_plan(host: &Host<'_>) {
    install_packaged_unit(
        host,
        "hidden.service",
        "[Service]\\nExecStart=/bin/sleep 1\\n[Install]\\nWantedBy=multi-user.target\\n",
    );
    host.sh("systemctl mask hidden");
    host.assert_plan_fails("masked-enabled", "unmasked()");
}

fn unit_file_in_etc_cannot_be_masked(host: &Host<'_>) {
    host.sh("printf '[Service]\\nExecStart=/bin/sleep 1\\n' >/etc/systemd/system/local.service");
    host.assert_plan_fails("own-masked", "/etc/systemd/system/local.service");
}

fn impossible_reload_fails_plan(host: &Host<'_>) {
    install_packaged_unit(host, "stubborn.service", "[Service]\\nExecStart=/bin/sleep 1000\\n");
    host.apply("reload-1");
    host.assert_plan_fails("reload-2", "restart_on");
    host.assert_apply_fails("reload-2", "restart_on");
    host.apply("reload-as-restart");
}

fn error_quotes_the_invalid_calendar_event(host: &Host<'_>) {
    host.assert_apply_fails("calendar", "every monday");
}

fn units_are_as_declared_after_reboot(host: &Host<'_>) {
    install_service_with_timer(host, "boot-timed");
    let text = "[Service]\\nExecStart=/bin/sleep 1000\\n[Install]\\nWantedBy=multi-user.target\\n";
    install_packaged_unit(host, "boot-runtime.service", text);
    host.sh(&format!(
        "printf '{text}' >/opt/boot-linked.service &&
         systemctl link /opt/boot-linked.service && systemctl enable --runtime boot-runtime"
    ));
    host.apply("boot-rescue");
    host.apply("boot");
    host.bed.operate(Lab::reboot, &[host.name]);
    let states = host.sh("systemctl is-active boot-moved boot-linked boot-runtime boot-timed || true");
    assert_eq!(states, "active\nactive\nactive\ninactive\n");
    host.assert_converged("boot");
}

fn restart_before_a_repair_is_no_failure(host: &Host<'_>) {
    // The wrapper delays the run's restart until systemd has made one of its own.
    host.sh(r#"set -e
cat >/etc/systemd/system/mended.service <<'END'
[Unit]
StartLimitIntervalSec=0
[Service]
ExecStart=/bin/sh -c 'test -e /run/mended && exec sleep infinity'
Restart=always
RestartSec=4
END
cat >/usr/local/sbin/systemctl <<'END'
#!/bin/sh
case "$*" in *start*mended.service)
    for _ in $(seq 100); do
        [ "$(/bin/systemctl show -P NRestarts mended)" = 0 ] || break
        sleep 0.1
    done
    sleep 0.3
    touch /run/mended
esac
exec /bin/systemctl "$@"
END
chmod +x /usr/local/sbin/systemctl
systemctl daemon-reload
systemctl start mended
timeout 30 sh -c 'until systemctl show -P NRestarts mended | grep -qvx 0; do sleep 0.1; done'"#);
    host.apply("mended");
    host.sh("rm /usr/local/sbin/systemctl && systemctl is-active mended && systemctl stop mended");
}

fn repaired_part_is_no_failure(host: &Host<'_>) {
    install_packaged_unit(
        host,
        "whole.service",
        "[Unit]\nWants=part.service\n[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/true\n",
    );
    install_packaged_unit(
        host,
        "part.service",
        "[Unit]\nPartOf=whole.service\nBefore=whole.service\n\
         [Service]\nExecStart=/bin/sh /run/part\nRestart=on-failure\nRestartSec=15\n",
    );
    host.sh("systemctl start part
        until test $(systemctl show -P SubState part) = auto-restart; do sleep 0.1; done
        echo 'exec sleep infinity' >/run/part");
    host.apply("mended-part");
    host.sh("systemctl is-active part");
}

/// Starts a service whose start outlasts a watch, and waits for its first automatic restart. Its program is
/// `/run/slow-loop`.
fn start_slow_loop(host: &Host<'_>) {
    install_packaged_unit(
        host,
        "slow-loop.service",
        "[Unit]\nStartLimitIntervalSec=0\n\
         [Service]\nExecStartPre=/bin/sleep 12\nExecStart=/bin/sh /run/slow-loop\nRestart=on-failure\nRestartSec=0\n",
    );
    host.sh("systemctl stop slow-loop; systemctl start slow-loop
        until test $(systemctl show -P NRestarts slow-loop) -gt 0; do sleep 0.1; done");
}

fn loop_with_a_slow_start_is_noticed(host: &Host<'_>) {
    start_slow_loop(host);
    let plan = host.program("slow-loop").run_and_parse_report(&["plan"], 0);
    assert_eq!(plan.planned_resources(), ["systemd: service[slow-loop]"]);
    host.assert_apply_fails("slow-loop", "slow-loop.service failed right after its start");
}

fn slow_neighbour_hides_no_failure(host: &Host<'_>) {
    install_packaged_unit(
        host,
        "slow.service",
        "[Service]\nExecStartPre=/bin/sleep 14\nExecStart=/bin/sleep infinity\n",
    );
    host.sh("systemctl start --no-block slow");
    start_slow_loop(host);
    host.assert_apply_fails("loop-beside-slow", "slow-loop.service failed right after its start");
    host.sh("systemctl is-active slow");
}

fn slow_recovery_is_no_loop(host: &Host<'_>) {
    host.sh("echo 'exec sleep infinity' >/run/slow-loop
        systemctl stop slow-loop; systemctl start slow-loop; sleep 4; systemctl kill --signal=KILL slow-loop
        until test $(systemctl show -P NRestarts slow-loop) -gt 0; do sleep 0.1; done");
    let plan = host.program("slow-loop").run_and_parse_report(&["plan"], 0);
    assert!(plan.planned_resources().is_empty(), "{:?}", plan.planned_resources());
}

fn old_restart_of_a_part_hides_no_failure(host: &Host<'_>) {
    install_packaged_unit(
        host,
        "part.service",
        "[Unit]\nPartOf=whole.service\nBefore=whole.service\nStartLimitIntervalSec=0\n\
         [Service]\nExecStartPre=/bin/sleep 12\nExecStart=/bin/false\nRestart=on-failure\nRestartSec=0\n",
    );
    host.sh("systemctl stop whole part; systemctl start whole
        until test $(systemctl show -P NRestarts part) -gt 0; do sleep 0.1; done");
    host.assert_apply_fails("restarted-whole", "part.service failed right after its start");
    host.sh("systemctl stop whole part");
}
