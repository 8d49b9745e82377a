//! Tests `status`, and the options `--as`, `--metrics` and `--without-secrets`.

use super::progress::{installed_lab, run};
use super::report_fleet::{Fleet, PASSWORD};
use crate::support::assert_snapshot;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;

#[track_caller]
fn assert_contains(text: &str, part: &str) {
    assert!(text.contains(part), "missing {part:?} in:\n{text}");
}

fn stop_services(fleet: &Fleet, host: &str) {
    let model = format!("hosts/{host}/.mesos-iac/machine.json");
    fleet.write(&model, fleet.lab.read(&model).replace(": \"active\"", ": \"inactive\""));
}

#[test]
fn status_groups_hosts_and_ends_with_problems() {
    let fleet = Fleet::applied(46);
    fleet.obstruct("web-2");
    fleet.drift("web-7");
    fleet.drift("web-30");
    stop_services(&fleet, "web-9");
    assert_snapshot("reports__status", fleet.run("status --set database_port=1").expect(4));
    assert_contains(&fleet.run("status web-7 -v").expect(0).stdout, "-max_upload = 2G\n");
    fs::remove_dir_all(fleet.lab.path("hosts/web-1")).unwrap();
    assert_contains(
        &fleet.run("status web-1").expect(0).stdout,
        "outdated  1 more; `-v` lists all\n",
    );
}

#[test]
fn drift_exit_code_ignores_a_changed_definition() {
    let fleet = Fleet::applied(2);
    fleet.run("status --set release=42 --detailed-exitcode").expect(2);
    fleet.run("status --set release=42 --drift-exitcode").expect(0);
    fleet.run("status --without-secrets --drift-exitcode").expect(0);
    stop_services(&fleet, "db-1");
    for options in ["--as text", "--as html", "--format json", "--without-secrets"] {
        fleet.run(&format!("status --drift-exitcode {options}")).expect(2);
    }
    fleet.obstruct("web-2");
    fleet.run("status --drift-exitcode").expect(4);
}

#[test]
fn pending_lists_the_restart_of_a_stopped_service() {
    let fleet = Fleet::applied(2);
    fleet.drift("web-1");
    fleet.obstruct("web-1");
    assert_contains(&fleet.run("apply").expect(4).stdout, "pending  restart service[shop]");
    fs::remove_dir_all(fleet.lab.path("hosts/web-1/etc/shop/web-1.id")).unwrap();
    stop_services(&fleet, "web-1");
    assert_contains(&fleet.run("pending").expect(0).stdout, "web-1  restart service[shop]");
    assert_contains(&fleet.run("status").expect(0).stdout, "pending   restart service[shop]");
    // The start replaces the restart.
    assert!(!fleet.run("plan").expect(0).stdout.contains("restart"));
    fleet.run("apply").expect(0);
    assert_contains(&fleet.run("pending").expect(0).stdout, "no pending restarts");
}

#[test]
fn plan_and_show_write_the_same_documents() {
    let lab = installed_lab();
    for language in ["markdown", "html"] {
        let planned = run(&lab, &format!("plan --set release=2 -o plan --as {language}"))
            .expect(0)
            .stdout;
        assert_contains(&planned, "drained by");
        let shown = lab
            .run(&["show", "plan", "--set", "release=2", "--as", language])
            .expect(0);
        assert_eq!(planned, shown.stdout);
    }
    assert_contains(
        &lab.run(&["show", "plan", "--as", "html"]).expect(0).stdout,
        "no resource graph",
    );
    assert_contains(
        &run(&lab, "plan --as markdown -o missing/plan").expect(1).stdout,
        "## Plan",
    );
}

#[test]
fn unreachable_hosts_are_in_every_report() {
    let fleet = Fleet::applied(2);
    let markdown = fleet.run_unreachable("plan web-1 --as markdown").expect(5);
    assert_contains(
        &markdown.stdout,
        "1 could not be checked\n\nAs of {time}, commit unknown\n\n### Problems\n\n- unreachable: ",
    );
    assert_contains(&markdown.stderr, "errors on web-1");
    let status = fleet.run_unreachable("status web-* --metrics m.prom").expect(5);
    assert_contains(&status.stdout, "\nweb-[1-2]  unreachable\nstatus: ");
    let metrics = fleet.lab.read("m.prom");
    assert_contains(&metrics, "host=\"web-2\",state=\"unreachable\"} 1\n");
    assert!(!metrics.contains("mesos_iac_resources{"), "{metrics}");
}

#[test]
fn metrics_replace_the_file_and_keep_its_mode() {
    let fleet = Fleet::applied(2);
    fleet.drift("web-1");
    fleet.write("m.prom", "mesos_iac_old 1\n");
    let path = fleet.lab.path("m.prom");
    fs::set_permissions(&path, fs::Permissions::from_mode(0o640)).unwrap();
    let reader = fs::File::open(&path).unwrap();
    fleet.run("status unknown-host --metrics m.prom").expect(1);
    assert_eq!(fleet.lab.read("m.prom"), "mesos_iac_old 1\n");
    fleet.run("status web-1 --set release=42 --metrics m.prom").expect(0);
    assert_eq!(std::io::read_to_string(reader).unwrap(), "mesos_iac_old 1\n");
    assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o640);
    assert_eq!(fs::read_dir(fleet.lab.path("")).unwrap().count(), 2);
    let metrics = fleet.lab.read("m.prom");
    let lines: Vec<_> = metrics
        .lines()
        .filter(|line| !line.starts_with("mesos_iac_status_timestamp"))
        .collect();
    assert_snapshot("reports__metrics", lines.join("\n"));
}

#[test]
fn invalid_options_stop_before_any_connection() {
    let fleet = Fleet::applied(2);
    for (arguments, error) in [
        ("status --metrics missing/m.prom", "cannot write the metrics"),
        ("status --metrics hosts", "not a regular file"),
        ("status --metrics new/", "not a regular file"),
        ("status --drift-exitcode --detailed-exitcode", "cannot be used with"),
        ("plan --without-secrets -o plan", "cannot be used with"),
        ("plan --as html --format json", "cannot use `--as`"),
    ] {
        let ran = fleet.run_unreachable(arguments).expect(1);
        assert_contains(&ran.stderr, error);
        assert_eq!(ran.stdout, "");
    }
}

#[test]
fn resources_with_secrets_are_unknown_without_them() {
    let fleet = Fleet::applied(2);
    assert_snapshot(
        "reports__status_without_secrets",
        fleet.run("status --without-secrets").expect(0),
    );
    assert!(!fleet.run("plan --without-secrets").expect(0).stdout.contains("restart"));
    fleet.drift("web-1");
    fleet.write("hosts/db-1/etc/motd", "welcome\nadded by hand\n");
    assert_snapshot(
        "reports__plan_without_secrets",
        fleet.run("plan --without-secrets --set database_port=1").expect(0),
    );
    fleet.run("plan db-1 --only /etc/motd --without-secrets").expect(0);
    fs::remove_dir_all(fleet.lab.path("hosts")).unwrap();
    fleet.run("plan --without-secrets").expect(0);
}

#[test]
fn no_report_contains_a_secret() {
    let fleet = Fleet::applied(2);
    // The secret is in a plain file, in and next to an edited line, and in an error that another host repeats.
    fleet.write("hosts/db-1/etc/motd", format!("welcome\n{PASSWORD}\n"));
    fleet.write(
        "hosts/db-1/etc/client",
        format!("login {PASSWORD}\nretries {PASSWORD}\n"),
    );
    fleet.write("hosts/db-2/etc/pool", PASSWORD);
    for command in ["plan", "status --metrics m.prom"] {
        for format in ["-v", "--format json", "--as markdown", "--as html"] {
            for options in [
                "database_port=1",
                "has_password=false",
                "database_port=1 --without-secrets",
                "has_password=false --without-secrets",
            ] {
                fleet.write("m.prom", "");
                let ran = fleet.run(&format!("{command} {format} --set {options}")).expect(4);
                assert_contains(&ran.stdout, "/etc/motd");
                let all = ran.to_string() + &fleet.lab.read("m.prom");
                assert!(!all.contains(PASSWORD), "{command} {format} {options}: {all}");
            }
        }
    }
}
