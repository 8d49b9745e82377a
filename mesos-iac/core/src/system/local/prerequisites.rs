//! Decides whether a unit test runs, and at which size. With `MESOS_IAC_NO_SKIPS` set, every test must run.

use super::process::SEARCH_PATH;
use std::env::{split_paths, var_os};
use std::ffi::OsStr;

/// Returns `is_met`. A test skips its check if the result is `false`.
///
/// # Panics
/// If the prerequisite is missing and `MESOS_IAC_NO_SKIPS` is set.
#[track_caller]
pub(crate) fn has_prerequisite(name: &str, is_met: bool) -> bool {
    if !is_met {
        assert!(
            var_os("MESOS_IAC_NO_SKIPS").is_none(),
            "missing {name}: with `MESOS_IAC_NO_SKIPS` set, every test must run"
        );
        eprintln!("skipped: missing {name}");
    }
    is_met
}

/// Returns whether both the test and the library find a program. The library ignores `PATH`.
///
/// # Panics
/// If the program is missing and `MESOS_IAC_NO_SKIPS` is set.
#[track_caller]
pub(crate) fn has_program(name: &str) -> bool {
    let is_in = |path: &OsStr| split_paths(path).any(|directory| directory.join(name).is_file());
    let is_found = is_in(SEARCH_PATH.as_ref()) && var_os("PATH").is_some_and(|path| is_in(&path));
    has_prerequisite(&format!("`{name}`"), is_found)
}

/// Returns the size of a test: `long` if `MESOS_IAC_LONG_TESTS` is set, as in `.ci/run full`, and otherwise `short`.
pub(crate) fn short_or_long<T>(short: T, long: T) -> T {
    var_os("MESOS_IAC_LONG_TESTS").map_or(short, |_| long)
}
