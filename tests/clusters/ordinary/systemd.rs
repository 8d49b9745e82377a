#![expect(clippy::unnecessary_wraps, reason = "cases return results")]

use crate::Case;
use mesos_iac::prelude::*;

pub(super) const CASES: &[Case] = &[
    ("first-drop-in", declare_first_drop_in),
    ("shadowed", declare_override_of_packaged_unit),
    ("job-1", |cx| declare_job_with_timer(cx, "1")),
    ("job-2", |cx| declare_job_with_timer(cx, "2")),
    ("helper-1", |cx| declare_service_with_helper(cx, "1")),
    ("helper-2", |cx| declare_service_with_helper(cx, "2")),
    ("wanted-by-a", |cx| declare_service_wanted_by(cx, &["a.target"])),
    ("wanted-by-b", |cx| declare_service_wanted_by(cx, &["b.target"])),
    ("wanted-by-ab", |cx| {
        declare_service_wanted_by(cx, &["a.target", "b.target"])
    }),
    ("static", |cx| declare_service(cx, service("static").enabled())),
    ("linked", |cx| declare_service(cx, service("linked").enabled())),
    ("runtime", |cx| declare_service(cx, service("runtime").enabled())),
    ("crash", |cx| declare_crashing_service(cx, "no")),
    ("crash-loop", |cx| declare_crashing_service(cx, "always")),
    ("needs-token", declare_service_that_needs_a_token),
    ("loop-stopped", |cx| declare_service(cx, service("looping").stopped())),
    ("mended", |cx| declare_service(cx, service("mended").running())),
    ("mended-part", |cx| declare_service(cx, service("whole").running())),
    ("slow-loop", |cx| declare_service(cx, service("slow-loop").running())),
    ("loop-beside-slow", |cx| declare_restarts(cx, &["slow-loop", "slow"])),
    ("restarted-whole", |cx| declare_restarts(cx, &["whole"])),
    ("late-crash", declare_service_that_crashes_late),
    ("silent-crash", |cx| declare_service_without_enabling(cx, "/bin/false")),
    ("not-enabled-ends", |cx| {
        declare_service_without_enabling(cx, "/bin/true")
    }),
    ("not-enabled", |cx| {
        declare_service_without_enabling(cx, "/bin/sleep 1000")
    }),
    ("repaired", |cx| {
        declare_service_with_unit(cx, "crash", &["/bin/sleep", "1000"])
    }),
    ("new", |cx| {
        declare_service_with_unit(cx, "new", &["/bin/sleep", "1000"])
    }),
    ("lasts", |cx| {
        declare_service_with_unit(cx, "ends", &["/bin/sleep", "1000"])
    }),
    ("ends", |cx| declare_service_with_unit(cx, "ends", &["/bin/true"])),
    ("alias-off", |cx| {
        declare_service(cx, service("nickname").disabled().stopped())
    }),
    ("triggered-off", |cx| {
        declare_service(cx, service("door").disabled().stopped())
    }),
    ("triggered-on-demand", declare_socket_activated_service),
    ("port-1", |cx| declare_service_port(cx, "7101")),
    ("port-2", |cx| declare_service_port(cx, "7102")),
    ("one-shot", |cx| declare_service(cx, service("packaged-job").running())),
    ("template", declare_template_unit),
    ("masked-enabled", |cx| declare_service(cx, service("hidden").enabled())),
    ("own-masked", |cx| declare_service(cx, service("local").masked())),
    ("reload-1", |cx| declare_reload_on_change(cx, "1")),
    ("reload-2", |cx| declare_reload_on_change(cx, "2")),
    ("reload-as-restart", declare_restart_on_change),
    ("calendar", declare_timer_with_invalid_calendar),
    ("timed-off", |cx| {
        declare_service(cx, service("timed").disabled().stopped())
    }),
    ("boot-rescue", |cx| {
        declare_services_for_reboot_test(cx, "rescue.target")
    }),
    ("boot", |cx| declare_services_for_reboot_test(cx, "multi-user.target")),
];

fn declare_service(cx: &mut Cx<'_>, service: impl Declare) -> Result<()> {
    cx.add(service);
    Ok(())
}

/// Declares a unit file that runs `command`, and enables and starts its service.
fn declare_service_with_unit(cx: &mut Cx<'_>, name: &str, command: &[&str]) -> Result<()> {
    let unit = cx.add(unit_file(name).exec_start(command).wanted_by("multi-user.target"));
    cx.add(service(name).enabled().running().restart_on(unit));
    Ok(())
}

fn declare_service_without_enabling(cx: &mut Cx<'_>, command: &str) -> Result<()> {
    let unit = cx.add(unit_file("loose").service("ExecStart", command));
    cx.add(service("loose").running().restart_on(unit));
    Ok(())
}

/// Declares a service that ends after a second if `/run/token` is missing, and that systemd then restarts at once.
fn declare_service_that_needs_a_token(cx: &mut Cx<'_>) -> Result<()> {
    cx.add(
        unit_file("looping")
            .unit("StartLimitIntervalSec", "0")
            .exec_start(["/bin/sh", "-c", "while sleep 1; do test -e /run/token || exit 1; done"])
            .service("Restart", "always")
            .service("RestartSec", "0"),
    );
    cx.add(service("looping").running());
    Ok(())
}

fn declare_restarts(cx: &mut Cx<'_>, services: &[&str]) -> Result<()> {
    let settings = cx.add(file("/etc/neighbours.conf").content(services.join(" ")));
    for name in services {
        cx.add(service(*name).running().restart_on(settings));
    }
    Ok(())
}

fn declare_service_that_crashes_late(cx: &mut Cx<'_>) -> Result<()> {
    let unit =
        cx.add(unit_file("late").exec_start(["/bin/sh", "-c", "echo loading; sleep 2; echo no license; exit 1"]));
    cx.add(
        service("late")
            .running()
            .watch_for(std::time::Duration::from_secs(60))
            .restart_on(unit),
    );
    Ok(())
}

fn declare_first_drop_in(cx: &mut Cx<'_>) -> Result<()> {
    cx.add(directory("/etc/systemd/system/packaged.service.d"));
    let drop_in = cx.add(unit_file("packaged").drop_in("x").service("Environment", "A=1"));
    cx.add(service("packaged").running().restart_on(drop_in));
    Ok(())
}

fn declare_override_of_packaged_unit(cx: &mut Cx<'_>) -> Result<()> {
    declare_service_with_unit(cx, "shadowed", &["/bin/sleep", "2000"])
}

fn declare_job_with_timer(cx: &mut Cx<'_>, word: &str) -> Result<()> {
    cx.add(
        unit_file("job")
            .service("Type", "oneshot")
            .exec_start(["/bin/touch", &format!("/run/job-{word}")]),
    );
    cx.add(
        timer("often")
            .on_active(std::time::Duration::from_secs(3600))
            .starts("job"),
    );
    cx.add(service("often.timer").enabled().running());
    Ok(())
}

/// Declares a service, and a helper unit that runs before each start of the service.
fn declare_service_with_helper(cx: &mut Cx<'_>, word: &str) -> Result<()> {
    cx.add(
        unit_file("helper")
            .service("Type", "oneshot")
            .exec_start(["/bin/touch", &format!("/run/helper-{word}")]),
    );
    cx.add(
        unit_file("helped")
            .unit("Requires", "helper.service")
            .unit("After", "helper.service")
            .exec_start(["/bin/sleep", "3000"]),
    );
    let flags = cx.add(file("/etc/default/helped").content(format!("{word}\n")));
    cx.add(service("helped").running().restart_on(flags));
    Ok(())
}

fn declare_service_wanted_by(cx: &mut Cx<'_>, targets: &[&str]) -> Result<()> {
    let unit = unit_file("moving").exec_start(["/bin/sleep", "4000"]);
    cx.add(targets.iter().fold(unit, mesos_iac::UnitFileBuilder::wanted_by));
    cx.add(service("moving").enabled());
    Ok(())
}

fn declare_crashing_service(cx: &mut Cx<'_>, restart: &str) -> Result<()> {
    cx.add(
        unit_file("crash")
            .exec_start(["/bin/sh", "-c", "echo no database >&2; exit 1"])
            .service("Restart", restart)
            .service("RestartSec", "5")
            .wanted_by("multi-user.target"),
    );
    cx.add(service("crash").running());
    Ok(())
}

/// Declares a socket-activated service.
fn declare_socket_activated_service(cx: &mut Cx<'_>) -> Result<()> {
    cx.add(service("door").disabled().stopped());
    cx.add(service("door.socket").enabled().running());
    Ok(())
}

fn declare_service_port(cx: &mut Cx<'_>, port: &str) -> Result<()> {
    let config = cx.add(file("/etc/ported.conf").content(format!("Port {port}\n")));
    cx.add(service("ported").restart_on(config));
    Ok(())
}

fn declare_template_unit(cx: &mut Cx<'_>) -> Result<()> {
    let unit = cx.add(
        unit_file("worker@")
            .service("ExecStart", "/bin/sleep 5000")
            .wanted_by("multi-user.target"),
    );
    cx.add(service("worker@a").enabled().running().restart_on(unit));
    Ok(())
}

fn declare_reload_on_change(cx: &mut Cx<'_>, text: &str) -> Result<()> {
    let config = cx.add(file("/etc/stubborn.conf").content(format!("{text}\n")));
    cx.add(service("stubborn").running().reload_on(config));
    Ok(())
}

fn declare_restart_on_change(cx: &mut Cx<'_>) -> Result<()> {
    let config = cx.add(file("/etc/stubborn.conf").content("2\n"));
    cx.add(service("stubborn").running().restart_on(config));
    Ok(())
}

fn declare_timer_with_invalid_calendar(cx: &mut Cx<'_>) -> Result<()> {
    cx.add(unit_file("wrong").service("Type", "oneshot").exec_start(["/bin/true"]));
    cx.add(
        unit_file("wrong.timer")
            .set("Timer", "OnCalendar", "every monday")
            .wanted_by("timers.target"),
    );
    cx.add(service("wrong.timer").enabled().running());
    Ok(())
}

fn declare_services_for_reboot_test(cx: &mut Cx<'_>, target: &str) -> Result<()> {
    cx.add(
        unit_file("boot-moved")
            .exec_start(["/bin/sleep", "1000"])
            .wanted_by(target),
    );
    for name in ["boot-moved", "boot-linked", "boot-runtime"] {
        cx.add(service(name).enabled().running());
    }
    declare_service(cx, service("boot-timed").disabled().stopped())
}
