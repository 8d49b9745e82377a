//! Families of Linux distributions, and values that differ between them.

use crate::model::{Code, HostView, Os, Problem, Problems, Result};
use std::collections::BTreeMap;
use std::fmt;

/// A group of Linux distributions that use the same package manager, and mostly the same names for packages, units and
/// paths.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Family {
    /// Debian, Ubuntu and their derivatives. They use apt.
    Debian,
    /// Fedora, Amazon Linux, and Red Hat Enterprise Linux and its rebuilds. They use dnf or yum.
    RedHat,
    /// openSUSE and SUSE Linux Enterprise. They use zypper.
    Suse,
    /// Photon OS, which uses tdnf.
    Photon,
}

impl Family {
    /// All families.
    pub const ALL: &'static [Self] = &[Self::Debian, Self::RedHat, Self::Suse, Self::Photon];

    /// The families that use rpm packages.
    pub const RPM: &'static [Self] = &[Self::RedHat, Self::Suse, Self::Photon];

    /// Returns whether the family uses rpm packages.
    #[must_use]
    pub fn uses_rpm(self) -> bool {
        Self::RPM.contains(&self)
    }
}

// This implementation lets a parameter of type `impl AsRef<[Family]>` accept a single family as well as a list.
impl AsRef<[Self]> for Family {
    fn as_ref(&self) -> &[Self] {
        std::slice::from_ref(self)
    }
}

impl fmt::Display for Family {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Debian => "debian",
            Self::RedHat => "redhat",
            Self::Suse => "suse",
            Self::Photon => "photon",
        })
    }
}

impl Os {
    /// Returns the distribution family, or `None` if `id` is not a known distribution. Roles should use
    /// [`HostView::family`] instead, which also knows the family that a host declares with `.os_like(…)`.
    #[must_use]
    pub fn family(&self) -> Option<Family> {
        match self.id.as_str() {
            "debian" | "ubuntu" | "raspbian" | "linuxmint" => Some(Family::Debian),
            "rhel" | "centos" | "rocky" | "almalinux" | "ol" | "scientific" | "fedora" | "amzn" => Some(Family::RedHat),
            "opensuse" | "opensuse-leap" | "opensuse-tumbleweed" | "sles" | "sles_sap" | "sled" => Some(Family::Suse),
            "photon" => Some(Family::Photon),
            _ => None,
        }
    }
}

/// A value that depends on the distribution family of a host; see [`by_family`].
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use = "pass it to `cx.pick` to get the value for a host"]
pub struct ByFamily<T> {
    values: BTreeMap<Family, T>,
    default: Option<T>,
}

/// Starts building a value that depends on the distribution family of a host. [`HostView::pick`] returns the value for
/// one host.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// let owner = by_family().on(Family::Debian, "www-data").on(Family::RedHat, "apache");
/// cx.add(directory("/srv/www").owner(cx.pick(&owner)?));
/// # Ok(())
/// # }
/// ```
pub const fn by_family<T>() -> ByFamily<T> {
    ByFamily {
        values: BTreeMap::new(),
        default: None,
    }
}

impl<T: Clone> ByFamily<T> {
    /// Sets the value for one family or several. A later call overrides an earlier one.
    pub fn on(mut self, families: impl AsRef<[Family]>, value: T) -> Self {
        let values = families.as_ref().iter().map(|family| (*family, value.clone()));
        self.values.extend(values);
        self
    }

    /// Sets the value for all families that have no value of their own. Without this call, picking a value for such a
    /// family is an error.
    pub fn otherwise(mut self, value: T) -> Self {
        self.default = Some(value);
        self
    }

    /// Returns the value for the host's family, or else the value set with `.otherwise(…)`. Returns `None` if neither
    /// is set.
    ///
    /// # Errors
    /// Values are set for specific families, but the host's family is unknown.
    pub fn get(&self, host: &HostView<'_>) -> Result<Option<T>> {
        let own = match self.values.is_empty() {
            true => None,
            false => self.values.get(&host.require_family()?),
        };
        Ok(own.or(self.default.as_ref()).cloned())
    }
}

impl HostView<'_> {
    /// Returns the family of the declared operating system, or `None` if the host declares no operating system or an
    /// unknown one.
    #[must_use]
    pub fn family(&self) -> Option<Family> {
        self.host().declared_family()
    }

    /// Returns the family of the declared operating system.
    ///
    /// # Errors
    /// The host declares no operating system, or one whose family is unknown.
    pub fn require_family(&self) -> Result<Family> {
        self.family().ok_or_else(|| {
            let problem = match self.os() {
                None => Problem::new(
                    Code::UnknownFamily,
                    "missing operating system: the definition depends on the family of this host",
                )
                .hint("declare it on the host, such as `.os(Os::rocky(\"9\"))` or `.os(Os::any(\"debian\"))`"),
                Some(os) => Problem::new(
                    Code::UnknownFamily,
                    format!("operating system {:?} belongs to no known family", os.id),
                )
                .hint("use the `ID` of /etc/os-release; declare a derivative with `.os_like(Os::new(…), Family::…)`"),
            };
            Problems::from(problem.on(self.label()).at("host declared", self.declared_at().clone())).into()
        })
    }

    /// Returns the value for the family of this host; see [`by_family`].
    ///
    /// # Errors
    /// The family is unknown, or there is no value for it.
    #[track_caller]
    pub fn pick<T: Clone>(&self, values: &ByFamily<T>) -> Result<T> {
        if let Some(value) = values.get(self)? {
            return Ok(value);
        }
        let family = self.require_family()?;
        let problem = Problem::new(Code::UnknownFamily, format!("missing value for the family {family}"))
            .on(self.label())
            .at("used", crate::words::Location::caller())
            .hint(format!("add `.on(Family::{family:?}, …)` or `.otherwise(…)`"));
        Err(Problems::from(problem).into())
    }
}
