//! Tests that the cases of `test_role!` run on lab hosts, with the image that a user gets.

use crate::builds;
use std::process::Command;

pub(super) fn cases_run_on_lab_hosts() {
    let directory = tempfile::tempdir().unwrap();
    let labs = directory.path().join("labs");

    for (pattern, passes, expected) in [
        ("*-download", true, "package[jq]"),
        ("*-restless", false, "the second run has changed something"),
        ("*-unverified", false, "cat: /missing"),
        ("1", false, "matches no host"),
    ] {
        let mut test = Command::new(builds::clusters());
        test.arg("test-role").current_dir(&directory);
        test.env("INSTA_UPDATE", "always")
            .env("INSTA_WORKSPACE_ROOT", directory.path());
        let output = test
            .env("MESOS_IAC_AGENT", builds::agent())
            .env("MESOS_IAC_LAB_DIR", &labs)
            .env("MESOS_IAC_TEST_LAB", pattern)
            .output()
            .unwrap();

        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(
            output.status.success() == passes && text.contains(expected),
            "{pattern}:\n{text}"
        );
        let left: Vec<_> = labs
            .read_dir()
            .unwrap()
            .map(|entry| entry.unwrap().file_name())
            .collect();
        assert_eq!(left, ["images"]);
    }
}
