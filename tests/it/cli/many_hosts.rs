//! Tests how commands for several hosts select the hosts, merge identical output, and stop after a failure.

use crate::support::Lab;
use std::net::TcpListener;

#[test]
fn identical_changes_are_reported_in_one_line() {
    let changes = |arguments: &[&str]| {
        let lab = Lab::new("stacki_mesos");
        // The first run prints a summary instead.
        lab.run(&["apply", "--sandbox", "{lab}/hosts", "--set", "zookeeper_ip=192.0.2.1"])
            .expect(0);
        let ran = lab
            .run(&[&["apply", "--sandbox", "{lab}/hosts"], arguments].concat())
            .expect(0);
        let lines = ran
            .stdout
            .lines()
            .filter(|line| line.contains("changed  file[/etc/mesos/zk]"));
        lines.map(ToOwned::to_owned).collect::<Vec<_>>()
    };
    assert_eq!(changes(&[]), ["backend-0-[0-4]  changed  file[/etc/mesos/zk]  content"]);
    let verbose = changes(&["-v"]);
    let changed_lines = verbose.iter().filter(|line| line.contains("changed"));
    assert_eq!(changed_lines.count(), 5, "{verbose:?}");
}

/// Returns a test directory in which `apply` fails on the first host.
fn lab_with_failing_host() -> Lab {
    let lab = Lab::new("stacki_mesos");
    std::fs::create_dir_all(lab.path("hosts/backend-0-0/etc/mesos/zk/directory")).unwrap();
    lab
}

#[test]
fn fail_fast_does_not_start_further_hosts() {
    let apply = ["apply", "--sandbox", "{lab}/hosts"];
    let lab = lab_with_failing_host();
    let ran = lab.run(&[&apply[..], &["--fail-fast"]].concat()).expect(4);
    assert!(
        ran.stdout
            .contains("backend-0-[1-4]  stopped  not started: the run stopped after a failure on backend-0-0"),
        "{ran}"
    );
    assert!(!lab.exists("hosts/backend-0-1/etc/mesos"));

    let lab = lab_with_failing_host();
    lab.run(&apply).expect(4);
    assert!(lab.exists("hosts/backend-0-4/etc/mesos/zk"));
}

#[test]
fn fail_fast_stops_at_unreachable_hosts() {
    // Simulate an unreachable host with a server that closes every connection.
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    std::thread::spawn(move || listener.incoming().for_each(drop));
    let lab = Lab::new("stacki_mesos");
    let inputs = format!("[host.'backend-*']\nport = {port}\nconnect = '127.0.0.1'\n");
    std::fs::write(lab.path("lab.toml"), inputs).unwrap();
    let apply = ["apply", "--inputs", "{lab}/lab.toml", "--parallel", "1"];
    let ran = lab.run(&[&apply[..], &["--fail-fast"]].concat()).expect(5);
    assert_eq!(ran.stdout.matches("UNREACHABLE").count(), 1, "{ran}");
    assert!(ran.stdout.contains("backend-0-[1-4]  stopped  not started"), "{ran}");
    let ran = lab.run(&apply).expect(5);
    assert_eq!(ran.stdout.matches("UNREACHABLE").count(), 5, "{ran}");
}

#[test]
fn host_argument_is_equivalent_to_limit_option() {
    let lab = Lab::new("stacki_mesos");
    for command in [
        &["list", "resources"][..],
        &["render"],
        &["graph"],
        &["plan", "--sandbox", "{lab}/hosts"],
        &["status", "--sandbox", "{lab}/hosts"],
        &["pending", "--sandbox", "{lab}/hosts"],
        &["orphans", "--sandbox", "{lab}/hosts"],
        &["explain"],
    ] {
        let run = |arguments: &[&str]| lab.run(&[command, arguments].concat()).expect(0).stdout;
        let with_argument = run(&["backend-0-1"]);
        assert_eq!(with_argument, run(&["--limit", "backend-0-1"]), "{command:?}");
        assert!(!with_argument.contains("backend-0-2"), "{command:?}: {with_argument}");
        lab.run(&[command, &["--limit", "backend-0-1", "backend-0-2", "x"]].concat())
            .expect(1);
    }
}

#[test]
fn explain_accepts_limit_option_instead_of_host() {
    let lab = Lab::new("stacki_mesos");
    let run = |arguments: &[&str]| lab.run(&[&["explain"], arguments].concat());
    let explained = run(&["backend-0-1", "is_mesos_master"]).expect(0).stdout;
    assert_eq!(
        run(&["--limit", "backend-0-1", "is_mesos_master"]).expect(0).stdout,
        explained
    );
    assert_eq!(run(&["*-1", "is_mesos_master"]).expect(0).stdout, explained);
    let several = run(&["backend-*", "is_mesos_master"]).expect(1).stderr;
    assert!(
        several.contains("`backend-*` matches 5 hosts") && several.contains("choose one of backend-0-[0-4]"),
        "{several}"
    );
}

#[test]
fn explain_hints_at_an_if_statement_in_the_role() {
    let lab = Lab::of_cluster("ordinary");
    let explain = |host: &str, subject: &str| {
        let ran = lab.run(&["explain", host, subject, "--set", "ordinary.case=notice"]);
        ran.expect(i32::from(host != "login"))
    };
    explain("login", "file[/etc/notice]");
    // The role uses a plain Rust `if` to declare this file only on the host `login`. The `explain` command cannot see
    // such a condition, so for the host named `files` it can only suggest looking for an `if`.
    let elsewhere = explain("files", "file[/etc/notice]").stderr;
    for part in [
        "no recorded condition excludes it",
        "role ordinary declares it on login at ",
        "check the role for a Rust `if`",
    ] {
        assert!(elsewhere.contains(part), "{elsewhere}");
    }
    let nowhere = explain("files", "service[nowhere]").stderr;
    assert!(nowhere.contains("check the role for a Rust `if`"), "{nowhere}");
}

#[test]
fn explain_shows_the_edits_of_a_path() {
    let lab = Lab::new("web_shop");
    let path = "/var/lib/pgsql/data/postgresql.conf";
    let explained = lab.run(&["explain", "test", path]).expect(0).stdout;
    assert!(explained.starts_with(&format!("edit[{path}: ")), "{explained}");
    assert!(explained.contains("] is on test"), "{explained}");
    lab.run(&["explain", "test", "/var/lib/pgsql/data/postgresql"])
        .expect(1);
}
