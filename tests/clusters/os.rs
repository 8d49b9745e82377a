//! The operating systems of test hosts.

use mesos_iac::prelude::*;

/// Returns the `Os` for a testbed system name, such as `rocky9`.
pub(crate) fn os_of(system: &str) -> Os {
    match system {
        "rocky9" => Os::new("rocky", "9"),
        "centos7" => Os::new("centos", "7"),
        "fedora41" => Os::new("fedora", "41"),
        "photon5" => Os::new("photon", "5"),
        "opensuse15" => Os::new("opensuse-leap", "15"),
        debian => Os::debian(debian.trim_start_matches("debian")),
    }
}
