//! Compares results with pinned files. No setting makes these functions write a pin, so a pin never changes by accident.

use crate::support::repository;
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

pub(crate) const ADVICE: &str = "A release promised this result: even a changed comment rewrites a file on users' hosts \
    and restarts its service. Undo the change. If the change corrects a wrong result, update the pin instead, and list \
    the change under \"Upgrading\" in CHANGELOG.md. See tests/released/README.md.";

/// Returns the path of a pin, given its name: its path below `tests/released`.
fn pin_path(pin: &str) -> PathBuf {
    repository().join("tests/released").join(pin)
}

/// Returns the text of a pin. A missing pin is empty.
pub(crate) fn read(pin: &str) -> String {
    fs::read_to_string(pin_path(pin)).unwrap_or_default()
}

/// Saves the current result in the target directory, and returns the path of that file.
pub(crate) fn save_result(pin: &str, text: &str) -> PathBuf {
    let path = Path::new(env!("CARGO_TARGET_TMPDIR")).join("released").join(pin);
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(&path, text).unwrap();
    path
}

/// Asserts that each text equals its pin. Takes pairs of pin and text, and reports all differences at once.
#[track_caller]
pub(crate) fn assert_unchanged(texts: impl IntoIterator<Item = (String, String)>) {
    let mut reports = Vec::new();
    for (pin, text) in texts {
        assert!(!text.is_empty(), "empty result for {pin}");
        if read(&pin) != text {
            let result = save_result(&pin, &text);
            let mut diff = Command::new("diff");
            diff.args(["-uN", "--label=pinned", "--label=now", "--show-function-line=^== "]);
            let diff = diff.arg(pin_path(&pin)).arg(&result).output().expect("cannot run diff");
            let (diff, result) = (String::from_utf8_lossy(&diff.stdout), result.display());
            reports.push(format!("tests/released/{pin} differs from {result}:\n{diff}"));
        }
    }
    assert!(reports.is_empty(), "{}\n{ADVICE}", reports.join("\n"));
}

/// Asserts that `lines` contains each line of a pin. Additional lines are allowed. A pinned line that ends with `: null`
/// accepts any value, because that line shows only that an optional field exists.
#[track_caller]
pub(crate) fn assert_kept(pin: &str, lines: &BTreeSet<String>) {
    let is_kept = |pinned: &str| match pinned.strip_suffix(": null") {
        Some(field) => lines.iter().any(|line| line.starts_with(&format!("{field}: "))),
        None => lines.contains(pinned),
    };
    let pinned = read(pin);
    let missing: Vec<&str> = pinned.lines().filter(|line| !is_kept(line)).collect();
    if pinned.is_empty() || !missing.is_empty() {
        let text: String = lines.iter().flat_map(|line| [line.as_str(), "\n"]).collect();
        let (result, missing) = (save_result(pin, &text), missing.join("\n- "));
        let result = result.display();
        panic!("lines of tests/released/{pin} are missing from {result}:\n- {missing}\n{ADVICE}");
    }
}
