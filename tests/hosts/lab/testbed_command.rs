//! Tests the command `cargo testbed`.

use super::traces_of;
use crate::bed::unique_lab_name;
use crate::support::example_program_path;
use crate::testbed::Testbed;
use mesos_iac::lab::Lab;
use std::fs;
use std::process::{Command, Stdio};

/// A lab that only one test uses. It is removed on drop.
struct OwnLab {
    name: String,
    lab: Lab,
}

impl OwnLab {
    fn new() -> Self {
        let name = unique_lab_name();
        let lab = Testbed::open().unwrap().lab(&name).unwrap();
        Self { name, lab }
    }

    /// Runs a shell script in which `testbed` is the command under test. Returns its output.
    #[track_caller]
    fn sh(&self, status: i32, script: &str) -> String {
        let output = Command::new("sh")
            .args(["-ec", &format!("testbed() {{ \"$0\" \"$@\"; }}; exec 2>&1; {script}")])
            .arg(example_program_path("testbed"))
            .env("MESOS_IAC_TESTBED_LAB", &self.name)
            .stdin(Stdio::null())
            .output()
            .unwrap();
        let printed = String::from_utf8(output.stdout).unwrap();
        assert_eq!(output.status.code(), Some(status), "{script}: {printed}");
        printed
    }

    /// Returns name, address and state of each host.
    fn list(&self) -> String {
        self.sh(0, "testbed list | cut -f 1-3 | xargs").trim_end().to_owned()
    }
}

impl Drop for OwnLab {
    fn drop(&mut self) {
        self.lab.destroy().ok();
    }
}

pub(super) fn bad_arguments_are_rejected() {
    let own = OwnLab::new();
    for (script, text) in [
        ("testbed up Self_0", "invalid host name \"Self_0\""),
        ("testbed up self-0 self-0:java", "named twice"),
        (
            "testbed up self-0 self-1:rocky0",
            "unknown system \"rocky0\": expected one of",
        ),
        ("testbed reboot self-0", "has no host self-0"),
        ("setpriv --reuid 65534 /proc/self/fd/3 list 3<\"$0\"", "needs root"),
    ] {
        let printed = own.sh(1, script);
        assert!(
            printed.starts_with("testbed: error: ") && printed.contains(text),
            "{printed}"
        );
    }
    assert_eq!(traces_of(&own.lab), "");
}

pub(super) fn destroy_keeps_other_files() {
    let directory = tempfile::tempdir().unwrap();
    let script = format!(
        "export MESOS_IAC_TESTBED_DIR={}; cd $MESOS_IAC_TESTBED_DIR
         mkdir -p key/controller images/java.0123abcd/root images/java.old labs/thesis
         touch key/controller/id_ed25519 key/own.pem images/java-lock images/java.old/own labs/README labs/thesis/own
         testbed destroy; find . -mindepth 2 | LC_ALL=C sort | xargs",
        directory.path().display()
    );
    assert_eq!(
        OwnLab::new().sh(0, &script),
        "./images/java.old ./images/java.old/own ./key/own.pem ./labs/README ./labs/thesis ./labs/thesis/own\n"
    );
}

pub(super) fn subcommands_operate_hosts() {
    let own = OwnLab::new();
    own.sh(0, "testbed up self-0 self-1");
    assert_eq!(own.list(), "self-0 198.18.0.11 up self-1 198.18.0.12 up");
    let running = own.sh(0, "setsid --wait \"$0\" list");
    assert_eq!(own.sh(0, "testbed up self-1 <&-; testbed list"), running);
    assert!(
        own.sh(1, "testbed up self-0:rocky9")
            .contains("already exists with another")
    );
    own.sh(
        0,
        "eval \"$(testbed env)\"; testbed inputs | grep 198.18.0.12; testbed inputs | cmp - $MESOS_IAC_TESTBED_INPUTS",
    );
    own.sh(7, "testbed exec self-0 -- sh -c 'exit 7' <&-");
    assert_eq!(own.sh(0, "echo hello | testbed exec self-0 cat"), "hello\n");
    let login = "eval \"$(testbed env)\"; testbed controller ssh -F none -o BatchMode=yes -i $MESOS_IAC_TESTBED_KEY \
        -o UserKnownHostsFile=$MESOS_IAC_TESTBED_KNOWN_HOSTS deploy@198.18.0.12 hostname";
    assert_eq!(own.sh(0, login), "self-1\n");

    own.sh(0, "testbed cut self-0; testbed poweroff self-1");
    assert_eq!(own.list(), "self-0 198.18.0.11 cut self-1 198.18.0.12 off");
    own.sh(0, "testbed mend self-0; testbed start self-1");
    assert_eq!(own.list(), "self-0 198.18.0.11 up self-1 198.18.0.12 up");
    own.sh(0, "testbed down self-0");
    assert_eq!(own.list(), "self-1 198.18.0.12 up");
    own.sh(0, "testbed up self-0");
    assert_eq!(own.list(), "self-0 198.18.0.11 up self-1 198.18.0.12 up");
}

pub(super) fn subcommands_renew_different_parts() {
    const PARTS: [(&str, &str); 4] = [
        ("boot", "cat /proc/sys/kernel/random/boot_id"),
        ("files", "ls /root"),
        ("machine", "cat /etc/machine-id"),
        ("keys", "cat /etc/ssh/ssh_host_ed25519_key.pub"),
    ];
    let own = OwnLab::new();
    own.sh(0, "testbed up self-0");
    let read = || PARTS.map(|(_, command)| own.sh(0, &format!("testbed exec self-0 {command}")));
    for (subcommand, expected) in [
        ("rekey", "keys"),
        ("reboot", "boot"),
        ("reset", "boot files"),
        ("reimage", "boot files machine keys"),
    ] {
        own.sh(0, "testbed exec self-0 touch /root/kept");
        let before = read();
        own.sh(0, &format!("testbed {subcommand} self-0"));
        let after = read();
        let changed = (0..PARTS.len()).filter(|part| before[*part] != after[*part]);
        let changed: Vec<&str> = changed.map(|part| PARTS[part].0).collect();
        assert_eq!(changed.join(" "), expected, "{subcommand}");
    }
}

pub(super) fn down_leaves_nothing_after_a_crash() {
    let own = OwnLab::new();
    own.sh(0, "testbed up self-0 self-1");
    // Simulate a crash: corrupt the list of hosts, and make one host look only partly created.
    fs::write(own.lab.directory().join("hosts.json"), "").unwrap();
    fs::remove_file(own.lab.directory().join("hosts/self-1/prepared")).unwrap();
    own.sh(0, "testbed down; testbed down");
    assert_eq!(traces_of(&own.lab), "");
    own.sh(0, "testbed up other-0");
    assert_eq!(own.list(), "other-0 198.18.0.11 up");
}
