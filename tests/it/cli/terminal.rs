//! Tests that terminal output escapes control characters, and that write errors are reported.

use crate::support::{Lab, ProgramOutput};
use std::fs::File;
use std::process::Stdio;

/// Text with an escape sequence, a C1 control character, a right-to-left override and a carriage return.
const TEXT_WITH_CONTROLS: &str = "a\u{1b}[2J\u{9b}31m\u{202e}b\rc";
const ESCAPED_TEXT: &str = "a\\u{1b}[2J\\u{9b}31m\\u{202e}b\\u{d}c";

#[track_caller]
fn assert_escaped(ran: &ProgramOutput) {
    assert_no_control_characters(ran);
    assert!(ran.to_string().contains(ESCAPED_TEXT), "{ran}");
}

#[track_caller]
fn assert_no_control_characters(ran: &ProgramOutput) {
    let is_control = |c: &char| c.is_control() && !matches!(c, '\n' | '\t') || *c == '\u{202e}';
    assert_eq!(ran.to_string().chars().find(is_control), None, "{ran}");
}

#[test]
fn control_characters_in_values_are_escaped() {
    let lab = Lab::new("stacki_mesos");
    let set = format!("mesos_cluster_name={TEXT_WITH_CONTROLS}");
    let run = |arguments: &[&str]| lab.run(&[arguments, &["--set", &set]].concat()).expect(0);
    assert_escaped(&run(&["explain", "backend-0-0", "mesos_cluster_name"]));
    assert_escaped(&run(&["render"]));
    assert_escaped(&run(&["plan", "--sandbox", "{lab}/hosts"]));
    assert_escaped(&run(&["apply", "-v", "--sandbox", "{lab}/hosts"]));
    // Control characters are escaped only for display. Rendered files and JSON output must contain the original value.
    run(&["render", "-o", "{lab}/files"]);
    assert_eq!(
        lab.read("files/backend-0-0/etc/mesos-master/cluster"),
        format!("{TEXT_WITH_CONTROLS}\n")
    );
    let json = run(&["explain", "backend-0-0", "mesos_cluster_name", "--format", "json"]);
    let json: serde_json::Value = serde_json::from_str(&json.stdout).unwrap();
    assert_eq!(json["values"][0]["value"], TEXT_WITH_CONTROLS);
}

#[test]
fn control_characters_in_names_are_escaped() {
    let lab = Lab::new("stacki_mesos");
    let rejected = |arguments: &[&str]| lab.run(arguments).expect(1);
    assert_escaped(&rejected(&["check", "--set", &format!("{TEXT_WITH_CONTROLS}=1")]));
    assert_no_control_characters(&rejected(&["check", TEXT_WITH_CONTROLS]));
    assert_escaped(&rejected(&["explain", TEXT_WITH_CONTROLS]));
    assert_escaped(&rejected(&["explain", "backend-0-0", TEXT_WITH_CONTROLS]));
    let quoted = serde_json::to_string(TEXT_WITH_CONTROLS)
        .unwrap()
        .replace('\u{202e}', "\\u202e")
        .replace('\u{9b}', "\\u009b");
    for inputs in [
        format!("[set]\n{quoted} = 1\n"),
        format!("{quoted} = 1\n"),
        format!("[host.backend-0-0]\n{quoted} = 1\n"),
        format!("[host.{quoted}]\nport = 1\n"),
    ] {
        std::fs::write(lab.path("lab.toml"), &inputs).unwrap();
        let ran = rejected(&["check", "--inputs", "{lab}/lab.toml"]);
        assert_no_control_characters(&ran);
    }
}

#[test]
fn line_breaks_in_names_are_escaped() {
    let lab = Lab::new("stacki_mesos");
    for arguments in [
        ["check", "--set", "a\nerror: b\n  hint: c=1"],
        ["explain", "backend-0-0", "a\nerror: b\n  hint: c"],
    ] {
        let ran = lab.run(&arguments).expect(1);
        assert!(ran.stderr.contains("a\\u{a}error: b\\u{a}  hint: c"), "{ran}");
        assert_eq!(ran.stderr.lines().count(), 2, "{ran}");
    }
}

#[test]
fn control_characters_in_files_are_escaped() {
    let lab = Lab::new("stacki_mesos");
    lab.run(&["apply", "--sandbox", "{lab}/hosts"]).expect(0);
    std::fs::write(lab.path("hosts/backend-0-0/etc/mesos/zk"), TEXT_WITH_CONTROLS).unwrap();
    assert_escaped(&lab.run(&["plan", "--sandbox", "{lab}/hosts"]).expect(0));
    // Write the declared content, but with a Windows line ending. The diff must make the carriage return visible.
    std::fs::write(
        lab.path("hosts/backend-0-0/etc/mesos/zk"),
        "zk://10.1.255.254:2181/mesos\r\n",
    )
    .unwrap();
    let plan = lab.run(&["plan", "--sandbox", "{lab}/hosts"]).expect(0);
    assert!(plan.stdout.contains("-zk://10.1.255.254:2181/mesos\\u{d}\n"), "{plan}");
}

const COMMANDS_WITH_OUTPUT: [&[&str]; 8] = [
    &["check"],
    &["list", "resources"],
    &["explain", "backend-0-0"],
    &["render"],
    &["graph"],
    &["plan", "--sandbox", "{lab}/hosts"],
    &["plan", "--sandbox", "{lab}/hosts", "--format", "json"],
    &["--help"],
];

#[test]
fn write_error_is_reported() {
    let lab = Lab::new("stacki_mesos");
    for arguments in COMMANDS_WITH_OUTPUT {
        let full = File::options().write(true).open("/dev/full").unwrap();
        let ran = lab.run_with(arguments, |command| {
            command.stdout(full);
        });
        let ran = ran.expect(4);
        assert!(
            ran.stderr
                .starts_with("error: cannot write the output: No space left on device"),
            "{arguments:?}: {ran}"
        );
        assert_eq!(ran.stderr.matches("error:").count(), 1, "{ran}");
    }
}

#[test]
fn write_error_does_not_interrupt_apply() {
    let lab = Lab::new("stacki_mesos");
    let full = File::options().write(true).open("/dev/full").unwrap();
    let ran = lab.run_with(&["apply", "--sandbox", "{lab}/hosts"], |command| {
        command.stdout(full);
    });
    let ran = ran.expect(4);
    assert!(ran.stderr.contains("hint: the run was completed on all hosts"), "{ran}");
    let again = lab.run(&["apply", "--sandbox", "{lab}/hosts", "--detailed-exitcode"]);
    again.expect(0);
}

#[test]
fn closed_pipe_is_not_an_error() {
    let lab = Lab::new("stacki_mesos");
    for arguments in COMMANDS_WITH_OUTPUT {
        let (reader, writer) = std::io::pipe().unwrap();
        let ran = lab.run_with(arguments, |command| {
            command.stdout(Stdio::from(writer));
            drop(reader);
        });
        assert_eq!(ran.expect(0).stderr, "", "{arguments:?}");
    }
}
