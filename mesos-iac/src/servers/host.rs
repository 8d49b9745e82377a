//! Questions about the operating system and the roles of a host.

use crate::prelude::*;

/// Returns whether the host belongs to the Debian family. Rejects all families except Debian and Red Hat.
#[track_caller]
pub(super) fn is_debian(host: &HostView<'_>) -> Result<bool> {
    match host.require_family()? {
        Family::Debian => Ok(true),
        Family::RedHat => Ok(false),
        family => Err(Error::message(format!(
            "unsupported family {family}: expected debian or redhat; assign the role only to hosts of these families"
        ))),
    }
}

/// Rejects a host outside the Debian family.
#[track_caller]
pub(super) fn require_debian(host: &HostView<'_>) -> Result<()> {
    match host.require_family()? {
        Family::Debian => Ok(()),
        family => Err(Error::message(format!(
            "unsupported family {family}: expected debian; assign the role only to hosts of this family"
        ))),
    }
}

/// Returns the ID of the operating system and its major version, such as `("debian", "12")`.
pub(super) fn release_of<'w>(host: &HostView<'w>) -> Option<(&'w str, &'w str)> {
    let os = host.os()?;
    let version = os.version.as_deref()?;
    // Ubuntu's interim releases have other packages than the release of the same year.
    let is_interim = os.id == "ubuntu" && !["22.04", "24.04", "26.04"].contains(&version);
    Some((
        &os.id,
        if is_interim {
            version
        } else {
            version.split('.').next()?
        },
    ))
}

pub(super) fn is_amazon_2023(host: &HostView<'_>) -> bool {
    release_of(host) == Some(("amzn", "2023"))
}

/// Returns whether a host has the server role with this name.
pub(super) fn has_role(host: &crate::lint::LintHost<'_>, name: &str) -> bool {
    let mut roles = host.provenance().roles.iter();
    roles.any(|role| role.role.strip_prefix("mesos_iac.") == Some(name))
}
