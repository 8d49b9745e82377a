//! Predicts the effects of a package transaction with apt-get.

use super::apt::{
    as_str_slices, filter_names, install_arguments, install_operands, is_installed, reject_other_changes,
    removal_arguments, simulate,
};
use super::dpkg::Dpkg;
use super::root::Root;
use crate::model::{PackageForecast, PackageOptions, PackageRequest, SystemError};
use crate::words::AbsPath;

type Result<T> = std::result::Result<T, SystemError>;

/// Predicts package changes by simulating one transaction for all removals and one for all installations. If apt-get
/// rejects a transaction, simulates smaller groups of its packages to find those at fault. A real run splits a rejected
/// transaction in the same way, so the forecast reports the same errors as the run.
pub(super) fn forecast(
    root: &Root,
    dpkg: &Dpkg,
    install: &[PackageRequest],
    remove: &[String],
    options: &PackageOptions,
) -> Result<PackageForecast> {
    let mut forecast = PackageForecast {
        has_lists: has_package_lists(root),
        ..PackageForecast::default()
    };
    let present = filter_names(remove, |name| is_installed(dpkg, name))?;
    forecast.add_simulated_changes(&present, |name| (*name).to_owned(), &|names| {
        let arguments = removal_arguments(dpkg, "remove", names, options)?;
        reject_other_changes(names, simulate(&as_str_slices(&arguments))?)
    })?;
    forecast.add_simulated_changes(install, |package| package.name.clone(), &|packages| {
        let operands = install_operands(packages, options)?;
        simulate(&install_arguments(dpkg, packages, &operands, options)?)
    })?;
    Ok(forecast)
}

/// Returns whether apt has downloaded its package lists. Returns `true` if their directory cannot be read.
fn has_package_lists(root: &Root) -> bool {
    let names = AbsPath::new("/var/lib/apt/lists").ok().map(|path| root.list(&path));
    match names {
        Some(Ok(names)) => names.is_some_and(|names| names.iter().any(|name| name.contains("_Packages"))),
        _ => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::PackageChange;
    use crate::words::CommandLine;

    /// Simulates an installation. The package `bad` does not exist, and the packages `left` and `right` conflict.
    fn simulate_changes(names: &[&str]) -> Result<Vec<PackageChange>> {
        if names.contains(&"bad") || names.contains(&"left") && names.contains(&"right") {
            return Err(SystemError::Other(format!("cannot have {}", names.join(" and "))));
        }
        let change = |name: &&str| PackageChange {
            name: (*name).to_owned(),
            from: None,
            to: Some("1".into()),
        };
        Ok(names.iter().map(change).collect())
    }

    fn forecast_of(names: &[&'static str]) -> (Vec<String>, Vec<String>) {
        let mut forecast = PackageForecast::default();
        forecast
            .add_simulated_changes(names, |name| (*name).to_owned(), &simulate_changes)
            .unwrap();
        let changes = forecast.changes.into_iter().map(|change| change.name);
        (
            changes.collect(),
            forecast.refused.into_values().map(|error| error.to_string()).collect(),
        )
    }

    #[test]
    fn finds_the_rejected_packages() {
        let (changes, refused) = forecast_of(&["a", "b", "bad", "c", "d"]);
        assert_eq!(
            (changes.join(" "), refused),
            ("a b c d".into(), vec!["cannot have bad".into()])
        );
        // `left` and `right` conflict. Only `right` is rejected, because a real run would install `left` first.
        let (changes, refused) = forecast_of(&["left", "a", "right"]);
        assert_eq!(
            (changes.join(" "), refused),
            ("left a".into(), vec!["cannot have left and a and right".into()])
        );
        assert_eq!(forecast_of(&["bad"]), (Vec::new(), vec!["cannot have bad".into()]));
        assert_eq!(forecast_of(&[]), (Vec::new(), Vec::new()));
    }

    #[test]
    fn forecast_fails_if_apt_get_cannot_start() {
        let broken = |_: &[&str]| {
            Err(SystemError::Start {
                command: CommandLine::new(["apt-get"]).unwrap(),
                why: "no such file".into(),
            })
        };
        let mut forecast = PackageForecast::default();
        assert!(
            forecast
                .add_simulated_changes(&["a", "b"], |name| (*name).to_owned(), &broken)
                .is_err()
        );
    }
}
