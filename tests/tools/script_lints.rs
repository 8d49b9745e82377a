//! Tests `.ci/lint-scripts.sh` with the real linters.

use crate::support::{has_program, repository};
use std::fs;
use std::process::Command;

const UNQUOTED: &str = "#!/bin/sh\nrm $1\n";
const UNTYPED: &str = "def double(number):\n    return 2 * number\n";

#[test]
fn faults_of_new_scripts_are_found() {
    if !["shellcheck", "ruff", "mypy"].into_iter().all(has_program) {
        return;
    }

    for (file, text, finding) in [
        ("new.sh", UNQUOTED, Some("SC2086")),
        ("bin/without extension", UNQUOTED, Some("SC2086")),
        ("old.sh", UNQUOTED, None),
        ("tests/new.py", "import os\n", Some("F401")),
        ("tool.py", UNTYPED, Some("no-untyped-def")),
        ("tests/untyped.py", UNTYPED, None),
    ] {
        let project = tempfile::tempdir().unwrap();
        for (file, text) in [(".ci/unlinted.txt", "# A comment.\nold.sh\n"), (file, text)] {
            let path = project.path().join(file);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }

        let mut lint = Command::new("sh");
        lint.args(["-c", r#"git init -q && "$0""#])
            .arg(repository().join(".ci/lint-scripts.sh"));
        let output = lint.current_dir(&project).output().unwrap();
        let printed = String::from_utf8_lossy(&output.stdout);
        assert_eq!(output.status.success(), finding.is_none(), "{file}: {output:?}");
        assert!(printed.contains(finding.unwrap_or("linted")), "{file}: {printed}");
    }
}
