//! The command `enroll`, with a fake `ssh` and a fake agent. The area `lab` of the host tests has real ones.

use crate::support::{Lab, write_program};
use std::fs;
use std::os::unix::fs::{MetadataExt as _, symlink};
use std::process::Command;

const SITE: &str = ".machines/enrollment.pull";

/// Answers with the number of the host as its key. A file `web-NUMBER` adds commands.
const FAKE_SSH: &[u8] = br#"#!/bin/sh
case $* in *--pull-client*) ;; *) exit 0 ;; esac
for n in 1 2 3; do case $* in *web-$n*) break ;; esac; done
printf '%s\n' "$*" >"arguments-$n"
cat >"input-$n"
printf 'banner\000mesos-iac started\n'
arch=x86_64
[ ! -e "web-$n" ] || . "./web-$n"
printf '{"key":"%0128d","arch":"%s"}\n' "$n" "$arch"
"#;

fn with_store() -> Lab {
    let lab = Lab::of_cluster("enrollment");
    lab.run(&["store", "init"]).expect(0);
    write_program(&lab.path("ssh"), FAKE_SSH);
    fs::write(
        lab.path("fake-agent"),
        [fs::read("/bin/true").unwrap(), b"--pull-client".to_vec()].concat(),
    )
    .unwrap();
    lab
}

#[track_caller]
fn enroll(lab: &Lab, line: &str, status: i32, text: &str) {
    let words: Vec<_> = ["enroll", "--transport", "openssh"]
        .into_iter()
        .chain(line.split(' '))
        .collect();
    let output = lab.run_with(&words, |command| {
        command
            .env("MESOS_IAC_AGENT", "fake-agent")
            .env("PATH", format!("{}:/usr/bin:/bin", lab.path("").display()));
    });
    let output = output.expect(status);
    let printed = output.stdout + &output.stderr;
    assert!(
        printed.contains(text) && !printed.contains('\u{1b}'),
        "{line}: {printed}"
    );
}

fn recorded(lab: &Lab) -> String {
    let text = lab.read(&format!("{SITE}/hosts"));
    text.lines()
        .skip(1)
        .filter_map(|line| line.split(' ').next())
        .collect::<Vec<_>>()
        .join(" ")
}

#[test]
fn bad_input_reaches_no_host_and_changes_no_file() {
    let lab = with_store();
    let site = lab.read(&format!("{SITE}/site.json"));
    fs::write(lab.path("notes"), "#!/bin/sh\n").unwrap();
    symlink("absent", lab.path("link")).unwrap();
    for (line, text) in [
        ("--machines other", "run `store init`"),
        ("--every 2h", "expected 1s to 1h"),
        ("--drift-every 5ms", "at least 1s"),
        ("--set enrollment.release=harmful", "stops-pulling"),
        ("--agent /bin/true", "earlier release"),
        ("workers", "enroll --pool workers"),
        ("--remove", "missing hosts"),
        ("db --remove --force", "matches no host"),
        ("web-1 -o join.sh", "cannot be used with"),
        ("--pool workers", "-o join.sh"),
        ("--pool web-1 -o join.sh", "choose from workers"),
        ("--pool workers -o notes", "not a join script"),
        ("--pool workers -o -", "the name of a file"),
        ("--pool workers -o absent/", "the name of a file"),
        ("--pool workers -o link", "not a join script"),
        ("--pool workers -o absent/join.sh", "existing directory"),
    ] {
        enroll(&lab, line, 1, text);
    }
    assert_eq!(lab.read(&format!("{SITE}/site.json")), site);
    assert_eq!(lab.read("notes"), "#!/bin/sh\n");
    assert!(!lab.exists("input-1"));
}

#[test]
fn failing_hosts_cost_no_other_key() {
    let lab = with_store();
    fs::write(lab.path("web-1"), "arch='two words'").unwrap();
    fs::write(lab.path("web-2"), r"printf '\033[2J' >&2; exit 1").unwrap();
    enroll(&lab, "--drift report --read-key file:absent", 4, "1 enrolled, 2 failed");
    assert_eq!(recorded(&lab), "web-3");
    assert!(lab.read("input-3").contains(r#""repairs_drift":false"#));
    assert!(!lab.read("arguments-3").contains("repairs_drift"));
}

#[test]
fn missing_test_report_fails_but_keeps_the_key() {
    let lab = with_store();
    enroll(&lab, "web-1", 4, "it is not in the store");
    assert_eq!(recorded(&lab), "web-1");
}

#[test]
fn interrupt_records_the_running_host() {
    let lab = with_store();
    fs::write(lab.path("web-1"), "kill -TERM $PPID; sleep 2").unwrap();
    enroll(&lab, "--parallel 1 --read-key file:absent", 130, "not started");
    assert_eq!(recorded(&lab), "web-1");
}

#[test]
fn dead_and_undefined_hosts_need_force() {
    let (lab, file) = (with_store(), format!("{SITE}/hosts"));
    enroll(&lab, "--read-key file:absent", 0, "next: commit");
    fs::write(lab.path(&file), lab.read(&file).replace("web-3", "old-3")).unwrap();
    fs::write(
        lab.path("web-2"),
        "echo 'ssh: connect to host web-2 port 22: Connection refused' >&2; exit 255",
    )
    .unwrap();
    enroll(&lab, "web-1,old-* --remove", 1, "add `--force`");
    enroll(&lab, "web-[1-2] --remove", 5, "1 removed, 1 failed");
    assert_eq!(recorded(&lab), "old-3 web-2");
    assert_eq!(lab.read("input-1"), r#"["enrollment","web-1"]"#);
    enroll(&lab, "web-2,old-* --remove --force --format json", 0, r#""removed":2"#);
    assert_eq!(recorded(&lab), "");
}

#[test]
fn join_script_is_private_and_checks_its_pinned_agent() {
    let lab = with_store();
    enroll(&lab, "--pool workers -o join.sh", 0, "new pool key");
    let script = lab.read("join.sh");
    enroll(
        &lab,
        "--pool workers -o join.sh --format json",
        0,
        r#""new_key_file":null"#,
    );
    assert!(lab.read("join.sh") == script && script.len() < 8 << 10);
    assert_eq!(lab.path("join.sh").metadata().unwrap().mode() & 0o777, 0o600);

    let object = fs::read_dir(lab.path(&format!("{SITE}/store/objects")))
        .unwrap()
        .next()
        .unwrap()
        .unwrap()
        .path();
    fs::File::open(&object)
        .unwrap()
        .set_modified(std::time::UNIX_EPOCH)
        .unwrap();
    lab.run(&["store", "clean"]).expect(0);
    let join = || {
        Command::new("sh")
            .arg(lab.path("join.sh"))
            .env("TMPDIR", lab.path("work"))
            .env("MESOS_IAC_JOIN_ATTEMPTS", "1")
            .output()
            .unwrap()
    };
    assert!(join().status.success());
    fs::write(object, "damaged").unwrap();
    let output = join();
    assert!(!output.status.success() && String::from_utf8_lossy(&output.stderr).contains("damaged"));
    assert_eq!(fs::read_dir(lab.path("work")).unwrap().count(), 0);
}

#[test]
fn init_records_only_a_source_with_the_current_pool_key() {
    let lab = with_store();
    enroll(&lab, "--pool workers -o join.sh", 0, "new pool key");
    let rotate = || {
        let output = lab.run(&["store", "rotate", "workers", "--format", "json"]).expect(0);
        let rotated: serde_json::Value = serde_json::from_str(&output.stdout).unwrap();
        format!("--pool-keys=file:{}", rotated["key_file"].as_str().unwrap())
    };
    let (old, current) = (rotate(), rotate());
    let error = lab.run(&["store", "init", old.as_str()]).expect(1).stderr;
    assert!(error.contains("lacks the current key of the pool workers"), "{error}");
    lab.run(&["store", "init", current.as_str()]).expect(0);
}
