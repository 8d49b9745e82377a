//! Selects the Java package that a role installs.

use super::common::os_id_and_major_version;
use crate::model::{ByFamily, Error, Family, HostView, Result};

/// Java package to install for each Linux family. `None` means that the host already has Java.
pub(super) type JavaPackages = ByFamily<Option<String>>;

/// Returns the Java package to install if the definition does not set one: the distribution's default Java on Debian,
/// and Java 8 on rpm hosts.
///
/// # Errors
/// The host runs an rpm-based distribution that has no Java 8 package.
pub(super) fn default_package(host: &HostView<'_>) -> Result<String> {
    let name = match (host.family(), os_id_and_major_version(host)) {
        (_, Some(("rhel", 10..) | ("fedora", 42..) | ("photon", 5..))) => {
            return Err(Error::message(format!(
                "missing Java package: {} has no Java 8; set a package with `.java(…)` or `.java_on(…)`, or use \
                 `.java_is_present()`",
                host.os().map(ToString::to_string).unwrap_or_default()
            )));
        }
        (_, Some(("amzn", 2023..))) => "java-1.8.0-amazon-corretto",
        (_, Some(("photon", 1))) => "openjre",
        (Some(Family::RedHat), _) => "java-1.8.0-openjdk-headless",
        (Some(Family::Suse), _) => "java-1_8_0-openjdk-headless",
        (Some(Family::Photon), _) => "openjre8",
        _ => "default-jre-headless",
    };
    Ok(name.to_owned())
}
