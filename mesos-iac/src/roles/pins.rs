//! Lints that compare a role's expected software version with the pinned version of its packages. The roles report
//! these lints themselves, because only a role knows both versions.

use super::version::{Version, leading_numbers};
use crate::lint_rule;
use crate::model::{Finding, Level, Lint};

/// `unpinned-version`: a role expects a certain software version, but its packages are not pinned, so hosts may install
/// another version.
pub static UNPINNED_VERSION: Lint = Lint {
    name: "unpinned-version",
    level: Level::Warning,
    summary: "a role has a version, but its packages are not pinned, so hosts may install another version",
    page: include_str!("lints/pages/unpinned-version.md"),
};

/// `version-differs`: the version of a role differs from the pinned version of its packages.
pub static VERSION_DIFFERS: Lint = Lint {
    name: "version-differs",
    level: Level::Warning,
    summary: "the version of a role differs from the pinned version of its packages",
    page: include_str!("lints/pages/version-differs.md"),
};

/// `pin-without-packages`: a role pins a package version, but installs no packages.
pub static PIN_WITHOUT_PACKAGES: Lint = Lint {
    name: "pin-without-packages",
    level: Level::Warning,
    summary: "a role pins a package version, but installs no packages",
    page: include_str!("lints/pages/pin-without-packages.md"),
};

lint_rule!([&UNPINNED_VERSION, &PIN_WITHOUT_PACKAGES, &VERSION_DIFFERS]);

/// Returns a lint finding if the packages in `names` are not pinned to `version`. Also returns a finding if `pin` is
/// set but `names` is empty.
pub(super) fn check_pin(names: &[String], pin: Option<&str>, software: &str, version: Version) -> Option<Finding> {
    if names.is_empty() {
        let message = format!(
            "the role pins {software} {version} to `{}`, but installs no packages",
            pin?
        );
        let hint = "remove the pin, or call `.source(Source::packages([\"NAME\"]))` before `.pinned(…)`";
        return Some(PIN_WITHOUT_PACKAGES.finding(message).hint(hint));
    }
    let (packages, are) = match names {
        [name] => (format!("the package `{name}`"), "is"),
        names => (format!("the packages `{}`", names.join("`, `")), "are"),
    };
    let Some(pin) = pin else {
        let message = format!(
            "the role expects {software} {version}, but {packages} {are} not pinned: hosts install whatever the repository \
             currently offers"
        );
        let hint = "pin the packages with `.pinned(\"VERSION\")` of the layout or `.version(\"VERSION\")` of the `Source`, or \
                    allow this lint if the operating system manages the version";
        return Some(UNPINNED_VERSION.finding(message).hint(hint));
    };
    // Compare only as many numbers as the pin has. For example, the pin `0.21.*` has two numbers and matches version
    // 0.21.1. If no numbers can be parsed from the pin, it matches every version.
    let pinned = leading_numbers(pin);
    if pinned == [version.major(), version.minor(), version.patch()].map(u32::from)[..pinned.len()] {
        return None;
    }
    let message = format!("the role expects {software} {version}, but {packages} {are} pinned to `{pin}`");
    Some(
        VERSION_DIFFERS
            .finding(message)
            .hint("use the same version for the role and its packages"),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reported_lint(pin: Option<&str>, version: Version) -> Option<&'static str> {
        check_pin(&["mesos".to_owned()], pin, "Mesos", version).map(|finding| finding.lint.name)
    }

    #[test]
    fn ignores_epoch_and_revision_of_a_pin() {
        let version = Version::new(0, 21, 1);
        assert_eq!(reported_lint(None, version), Some("unpinned-version"));
        for pin in ["0.21.1-1", "1:0.21.1-1.1.debian77", "0.21.1~rc2-1", "0.21.*", "0.21"] {
            assert_eq!(reported_lint(Some(pin), version), None, "{pin}");
        }
        for pin in ["0.22.0-1", "1:0.22.1-1", "0.21.10-1", "1.*", "7"] {
            assert_eq!(reported_lint(Some(pin), version), Some("version-differs"), "{pin}");
        }
    }

    #[test]
    fn reports_a_version_pin_without_packages() {
        let reported_lint = |pin| check_pin(&[], pin, "Docker", Version::new(1, 8, 1)).map(|finding| finding.lint.name);
        assert_eq!(reported_lint(None), None);
        assert_eq!(reported_lint(Some("1.8.1-1")), Some("pin-without-packages"));
    }
}
