//! Tests what a controller on macOS does differently. `tests/tools/macos/run.sh` selects its code and provides its volume.

use super::sandbox::apply_role;
use crate::support::Lab;
use mesos_iac::prelude::*;
use std::fs;
use std::path::PathBuf;

#[derive(Role, Clone)]
#[role(name = "files-at")]
struct FilesAt(&'static [&'static str]);

impl Declares for FilesAt {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        for path in self.0 {
            cx.add(file(*path).content(*path));
        }
        Ok(())
    }
}

#[test]
#[ignore = "needs the code for macOS"]
fn portable_lab_names_the_alternative() {
    let ran = Lab::new("stacki_mesos").run(&["lab", "up"]).expect(1);
    assert!(
        ran.stderr.contains("the lab needs Linux") && ran.stderr.contains("--sandbox"),
        "{ran}"
    );
}

#[test]
#[ignore = "needs the code for macOS"]
fn portable_program_never_uploads_itself() {
    let ran = Lab::new("stacki_mesos").run_with(&["plan"], |command| {
        command.env_remove("MESOS_IAC_AGENT");
    });
    let ran = ran.expect(1);
    assert!(
        ran.stderr.contains("missing mesos-iac agent") && ran.stderr.contains("build-agent"),
        "{ran}"
    );
}

#[test]
#[ignore = "needs the code for macOS"]
fn portable_machine_is_no_host() {
    let lab = Lab::new("stacki_mesos");
    fs::write(lab.path("inputs.toml"), "[host.backend-0-1]\nconnect = 'local'\n").unwrap();
    let ran = lab.run(&["plan", "backend-0-1", "--inputs", "inputs.toml"]).expect(1);
    assert!(ran.stderr.contains("a host must run Linux"), "{ran}");
}

#[derive(Role, Clone)]
#[role(name = "copy-of")]
struct CopyOf(PathBuf);

impl Declares for CopyOf {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        cx.add(synchronized_directory("/srv/site").from(&self.0));
        Ok(())
    }
}

#[test]
#[ignore = "needs the code for macOS"]
fn portable_program_omits_files_of_the_finder() {
    let lab = Lab::of_cluster("simulated_pull");
    for directory in ["site", "shared"] {
        fs::create_dir(lab.path(directory)).unwrap();
        fs::write(lab.path(directory).join(".DS_Store"), "").unwrap();
    }
    lab.run(&["store", "init", "shared"]).expect(0);
    fs::write(lab.path("site/index.html"), "").unwrap();
    let output = apply_role(&lab.path("hosts"), CopyOf(lab.path("site")));
    let copied = ["index.html", ".DS_Store"].map(|name| lab.path("hosts/a/srv/site").join(name).exists());
    assert_eq!(copied, [true, false], "{output}");
}

#[test]
#[ignore = "needs a TMPDIR that ignores letter case"]
fn caseless_sandbox_rejects_colliding_paths() {
    for paths in [
        &["/etc/motd", "/etc/MOTD"][..],
        &["/etc/App/a", "/etc/app/b"],
        &["/.Mesos-IAC/a"],
    ] {
        let directory = tempfile::tempdir().unwrap();
        let output = apply_role(directory.path(), FilesAt(paths));
        assert!(output.contains("differ only in letter case"), "{output}");
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 0, "{paths:?}");
    }
}

#[test]
#[ignore = "needs a TMPDIR that ignores letter case"]
fn caseless_sandbox_keeps_file_of_an_earlier_run() {
    for renamed in [&["/etc/App/MOTD"], &["/etc/app/motd"]] {
        let directory = tempfile::tempdir().unwrap();
        assert!(!apply_role(directory.path(), FilesAt(&["/etc/App/motd"])).contains("letter case"));
        let output = apply_role(directory.path(), FilesAt(renamed));
        assert!(output.contains("differ only in letter case"), "{output}");
        assert_eq!(
            fs::read(directory.path().join("a/etc/App/motd")).unwrap(),
            b"/etc/App/motd"
        );
    }
}

#[test]
#[ignore = "needs a TMPDIR that ignores letter case"]
fn caseless_sandbox_rejects_directory_of_another_host() {
    let directory = tempfile::tempdir().unwrap();
    fs::create_dir(directory.path().join("A")).unwrap();
    let output = apply_role(directory.path(), FilesAt(&["/etc/motd"]));
    assert!(output.contains("differ only in letter case"), "{output}");
}
