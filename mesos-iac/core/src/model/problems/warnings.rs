//! Warnings about declarations whose mistake cannot be read from the resource that they build.
//!
//! `Declare::build` returns only a resource or an error. A builder therefore records its warnings in a thread-local
//! variable, and the enclosing `Cx::add` reports them.

use super::{Finding, Level, Lint};
use crate::words::Mode;
use std::cell::RefCell;

/// Lint for a mode that looks like the decimal spelling of another mode.
#[cfg_attr(
    not(feature = "lint"),
    expect(unreachable_pub, reason = "only the module `lint` exports it")
)]
pub static DECIMAL_MODE: Lint = Lint {
    name: "decimal-mode",
    level: Level::Warning,
    summary: "a mode was probably written without `0o`",
    page: include_str!("pages/decimal-mode.md"),
};

/// Lint for a `cron_job` or `timer` that does not run as declared.
#[cfg_attr(
    not(feature = "lint"),
    expect(unreachable_pub, reason = "only the module `lint` exports it")
)]
pub static JOB_MISREAD: Lint = Lint {
    name: "job-misread",
    level: Level::Warning,
    summary: "cron or systemd changes or ignores a part of a `cron_job` or `timer`",
    page: include_str!("pages/job-misread.md"),
};

/// Lint for a command of a `sudo_rule` that sudo reads as a pattern.
#[cfg_attr(
    not(feature = "lint"),
    expect(unreachable_pub, reason = "only the module `lint` exports it")
)]
pub static SUDO_PATTERN: Lint = Lint {
    name: "sudo-pattern",
    level: Level::Warning,
    summary: "sudo reads a command of a `sudo_rule` as a pattern",
    page: include_str!("pages/sudo-pattern.md"),
};

/// Lint for an amendment that misses a host on which its resource has another version number.
#[cfg_attr(
    not(feature = "lint"),
    expect(unreachable_pub, reason = "only the module `lint` exports it")
)]
pub static AMENDMENT_MISSES_HOST: Lint = Lint {
    name: "amendment-misses-host",
    level: Level::Warning,
    summary: "an amendment misses a host, on which its resource has another number in its name",
    page: include_str!("pages/amendment-misses-host.md"),
};

/// Lint for a use of a deprecated attribute, or of the former name of an attribute.
#[cfg_attr(
    not(feature = "lint"),
    expect(unreachable_pub, reason = "only the module `lint` exports it")
)]
pub static DEPRECATED_ATTRIBUTE: Lint = Lint {
    name: "deprecated-attribute",
    level: Level::Warning,
    summary: "an attribute is renamed or deprecated",
    page: include_str!("pages/deprecated-attribute.md"),
};

/// Warns that a template uses the former name of a field.
pub fn warn_about_former_field(former: &str, field: &str) {
    let finding = DEPRECATED_ATTRIBUTE.finding(format!("a template uses `{former}`, which is renamed to `{field}`"));
    warn(finding.hint(format!(
        "write `{field}` in the template of the resource, or in that of its amendment"
    )));
}

thread_local! {
    /// The warnings in the innermost call of `capture_warnings`. `None` outside of such a call.
    static WARNINGS: RefCell<Option<Vec<Finding>>> = const { RefCell::new(None) };
}

/// Records a warning about the declaration that is being built.
pub(crate) fn warn(finding: Finding) {
    WARNINGS.with_borrow_mut(|warnings| {
        if let Some(warnings) = warnings {
            warnings.push(finding);
        }
    });
}

/// Returns the result of `build` with the warnings that it records.
pub(crate) fn capture_warnings<T>(build: impl FnOnce() -> T) -> (T, Vec<Finding>) {
    let outer = WARNINGS.replace(Some(Vec::new()));
    let result = build();
    (result, WARNINGS.replace(outer).unwrap_or_default())
}

/// Creates the finding for an ambiguous mode of `subject`.
pub(crate) fn decimal_mode_finding(lint: &'static Lint, subject: &str, mode: Mode) -> Finding {
    let number = mode.bits();
    lint.finding(format!("{subject} gets the mode {mode}, which is {number} in decimal"))
        .hint(format!("write the mode as text: `\"0{number}\"` or `\"{mode}\"`"))
}
