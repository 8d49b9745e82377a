//! Tests the options that read or replace a saved definition, a plan, or a similar file.

use crate::support::{Lab, ProgramOutput, example_program_path, has_prerequisite};
use std::fs;
use std::os::unix::fs::{MetadataExt as _, chown};
use std::process::Command;

const WRITERS: [&str; 3] = [
    "plan --sandbox hosts -o",
    "status --sandbox hosts --metrics",
    "diff --save",
];

fn run(lab: &Lab, line: &str, file: &str) -> ProgramOutput {
    super::run(lab, &format!("{line} {file}"), ("EDIT", ""))
}

#[test]
fn output_replaces_only_an_empty_file_or_its_own_sort() {
    let lab = Lab::of_cluster("edited");
    let outputs = WRITERS.map(|line| {
        fs::write(lab.path("out"), "").unwrap();
        run(&lab, line, "out").expect(0);
        run(&lab, line, "out").expect(0);
        lab.read("out")
    });
    let mixed = format!("{}node_load1 3\n", outputs[1]);
    for (line, own) in WRITERS.iter().zip(&outputs) {
        let others = outputs.iter().filter(|other| *other != own).map(String::as_str);
        for content in others.chain(["fn main() {}", "\nnotes", "{\n  \"format\": 1\n}\n", &mixed]) {
            fs::write(lab.path("out"), content).unwrap();
            let ran = run(&lab, line, "out").expect(1);
            assert!(
                ran.stdout.is_empty() && ran.stderr.contains("cannot replace out"),
                "{ran}"
            );
            assert_eq!(lab.read("out"), content);
        }
    }
    run(&lab, WRITERS[0], "/dev/null").expect(0);
}

#[test]
fn replaced_metrics_keep_their_owner_and_group() {
    let lab = Lab::of_cluster("edited");
    fs::write(lab.path("out"), "").unwrap();
    let is_given_away = chown(lab.path("out"), Some(1234), Some(2345)).is_ok();
    if !has_prerequisite("root privileges", is_given_away) {
        return;
    }
    run(&lab, WRITERS[1], "out").expect(0);
    let new = fs::metadata(lab.path("out")).unwrap();
    assert_eq!((new.uid(), new.gid()), (1234, 2345));
}

#[test]
fn large_log_is_rejected_in_little_memory() {
    let lab = Lab::of_cluster("edited");
    for start in ["Dec 29 started\n", "{\"format\":\"log\"}\n", "[1,"] {
        fs::write(lab.path("log"), start.repeat(500_000)).unwrap();
        fs::File::options()
            .write(true)
            .open(lab.path("log"))
            .unwrap()
            .set_len(400 << 20)
            .unwrap();
        let readers = [
            "show",
            "apply --sandbox hosts",
            "diff --against-file",
            "mirror verify . --lock",
        ];
        for line in readers.iter().chain(&WRITERS) {
            let mut shell = Command::new("sh");
            shell
                .args(["-c", &format!("ulimit -d 200000; exec \"$0\" {line} log")])
                .arg(example_program_path("clusters"));
            let output = shell
                .env("CLUSTER", "edited")
                .current_dir(lab.path(""))
                .output()
                .unwrap();
            let ran = ProgramOutput::new(&output, "{lab}").expect(1);
            assert!(
                ran.stderr.contains("log: ") && !ran.stderr.contains("memory"),
                "{line}: {ran}"
            );
        }
    }
}

#[test]
fn large_plan_is_read_and_replaced() {
    let lab = Lab::of_cluster("edited");
    run(&lab, WRITERS[0], "out").expect(0);
    let plan = lab.read("out").replace("hello", &"ä\\n".repeat(200_000));
    assert!(plan.len() > 2 << 20);
    fs::write(lab.path("out"), &plan).unwrap();
    assert_eq!(
        run(&lab, "show --format json", "out").expect(0).stdout.len(),
        plan.len()
    );
    run(&lab, WRITERS[0], "out").expect(0);
}

#[test]
fn render_writes_through_no_link_in_its_directory() {
    for (link, target) in [("out/voter-1/etc/motd", "mine/motd"), ("out/voter-1/etc", "mine")] {
        let lab = Lab::of_cluster("edited");
        fs::create_dir(lab.path("mine")).unwrap();
        fs::write(lab.path("mine/motd"), "notes").unwrap();
        fs::create_dir_all(lab.path(link).parent().unwrap()).unwrap();
        std::os::unix::fs::symlink(lab.path(target), lab.path(link)).unwrap();
        assert!(run(&lab, "render -o", "out").expect(4).stderr.contains("symbolic link"));
        assert_eq!(lab.read("mine/motd"), "notes");
        std::os::unix::fs::symlink("mine", lab.path("linked")).unwrap();
        run(&lab, "render -o", "linked").expect(0);
    }
}
