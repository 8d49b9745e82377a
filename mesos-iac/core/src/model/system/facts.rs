use serde::{Deserialize, Serialize};
use std::fmt;
use std::net::IpAddr;

/// An operating system, as described by `/etc/os-release`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Os {
    /// The `ID`, such as `debian`.
    pub id: String,
    /// The `VERSION_ID`, such as `12`. `None` means any version.
    pub version: Option<String>,
}

impl Os {
    /// Creates an `Os` that matches any version of the operating system with this `ID`.
    #[must_use]
    pub fn any(id: impl Into<String>) -> Self {
        Self {
            id: id.into(),
            version: None,
        }
    }

    /// Creates an `Os` from the `ID` and `VERSION_ID` in `/etc/os-release`.
    #[must_use]
    pub fn new(id: impl Into<String>, version: impl Into<String>) -> Self {
        Self {
            id: id.into(),
            version: Some(version.into()),
        }
    }

    /// Returns the `Os` for a Debian version, as in `Os::debian("12")`.
    #[must_use]
    pub fn debian(version: impl Into<String>) -> Self {
        Self::new("debian", version)
    }

    /// Returns the `Os` for an Ubuntu version, as in `Os::ubuntu("24.04")`.
    #[must_use]
    pub fn ubuntu(version: impl Into<String>) -> Self {
        Self::new("ubuntu", version)
    }

    /// Returns the `Os` for a Red Hat Enterprise Linux version, as in `Os::rhel("9")`.
    #[must_use]
    pub fn rhel(version: impl Into<String>) -> Self {
        Self::new("rhel", version)
    }

    /// Returns the `Os` for a Rocky Linux version, as in `Os::rocky("9")`.
    #[must_use]
    pub fn rocky(version: impl Into<String>) -> Self {
        Self::new("rocky", version)
    }

    /// Returns the `Os` for an AlmaLinux version, as in `Os::alma("9")`.
    #[must_use]
    pub fn alma(version: impl Into<String>) -> Self {
        Self::new("almalinux", version)
    }

    /// Returns the `Os` for a CentOS or CentOS Stream version, as in `Os::centos("7")`.
    #[must_use]
    pub fn centos(version: impl Into<String>) -> Self {
        Self::new("centos", version)
    }

    /// Returns the `Os` for an Oracle Linux version, as in `Os::oracle("9")`.
    #[must_use]
    pub fn oracle(version: impl Into<String>) -> Self {
        Self::new("ol", version)
    }

    /// Returns the `Os` for a Fedora version, as in `Os::fedora("41")`.
    #[must_use]
    pub fn fedora(version: impl Into<String>) -> Self {
        Self::new("fedora", version)
    }

    /// Returns the `Os` for an Amazon Linux version, as in `Os::amazon("2023")`.
    #[must_use]
    pub fn amazon(version: impl Into<String>) -> Self {
        Self::new("amzn", version)
    }

    /// Returns the `Os` for a Photon OS version, as in `Os::photon("5")`.
    #[must_use]
    pub fn photon(version: impl Into<String>) -> Self {
        Self::new("photon", version)
    }

    /// Returns the `Os` for an openSUSE Leap version, as in `Os::opensuse_leap("15.6")`.
    #[must_use]
    pub fn opensuse_leap(version: impl Into<String>) -> Self {
        Self::new("opensuse-leap", version)
    }

    /// Returns the `Os` for a SUSE Linux Enterprise Server version, as in `Os::sles("15")`.
    #[must_use]
    pub fn sles(version: impl Into<String>) -> Self {
        Self::new("sles", version)
    }

    /// Returns whether `actual` matches this declared operating system. The `ID` must be equal. If a version is
    /// declared, `actual` must have that version or one of its point releases.
    #[must_use]
    pub fn admits(&self, actual: &Self) -> bool {
        let same_version = match (&self.version, &actual.version) {
            (None, _) => true,
            (Some(_), None) => false,
            (Some(declared), Some(actual)) => {
                actual == declared || actual.strip_prefix(declared).is_some_and(|rest| rest.starts_with('.'))
            }
        };
        self.id == actual.id && same_version
    }
}

impl fmt::Display for Os {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.version {
            Some(version) => write!(f, "{} {version}", self.id),
            None => f.write_str(&self.id),
        }
    }
}

/// A processor architecture, as printed by `uname -m`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Arch(pub String);

impl Arch {
    /// Returns the 64-bit x86 architecture.
    #[must_use]
    pub fn x86_64() -> Self {
        Self("x86_64".into())
    }

    /// Returns the 64-bit ARM architecture.
    #[must_use]
    pub fn aarch64() -> Self {
        Self("aarch64".into())
    }
}

impl fmt::Display for Arch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// The facts that the definition declares about a host. A run verifies them when it connects to the host.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DeclaredFacts {
    /// The operating system, if declared.
    pub os: Option<Os>,
    /// The architecture, if declared.
    pub arch: Option<Arch>,
    /// The host's own address, if declared as an IP address.
    pub address: Option<IpAddr>,
}

/// The facts read from a host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Facts {
    /// The host name.
    pub hostname: String,
    /// The operating system.
    pub os: Os,
    /// The architecture.
    pub arch: Arch,
    /// The addresses of all network interfaces.
    pub addresses: Vec<IpAddr>,
    /// The name of process 1, such as `systemd`.
    pub init: String,
}

/// A difference between a declared fact and the actual host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum FactMismatch {
    /// The host runs a different operating system than declared.
    #[error("the definition declares the operating system {declared}, but the host runs {actual}")]
    Os {
        /// The declared operating system.
        declared: Os,
        /// The actual operating system.
        actual: Os,
    },
    /// The host has a different architecture than declared.
    #[error("the definition declares the architecture {declared}, but the host has {actual}")]
    Arch {
        /// The declared architecture.
        declared: Arch,
        /// The actual architecture.
        actual: Arch,
    },
    /// None of the host's network interfaces has the declared address.
    #[error("the definition declares the address {declared}, but no network interface of the host has it")]
    Address {
        /// The declared address.
        declared: IpAddr,
    },
}

impl DeclaredFacts {
    /// Compares the declared facts with those of the host.
    ///
    /// # Errors
    /// A declared fact differs from the host. Only the first difference is returned.
    pub fn verify(&self, facts: &Facts) -> Result<(), FactMismatch> {
        match &self.os {
            Some(declared) if !declared.admits(&facts.os) => {
                return Err(FactMismatch::Os {
                    declared: declared.clone(),
                    actual: facts.os.clone(),
                });
            }
            _ => {}
        }
        match &self.arch {
            Some(declared) if *declared != facts.arch => {
                return Err(FactMismatch::Arch {
                    declared: declared.clone(),
                    actual: facts.arch.clone(),
                });
            }
            _ => {}
        }
        match self.address {
            Some(declared) if !facts.addresses.contains(&declared) => Err(FactMismatch::Address { declared }),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn declared_version_admits_point_releases() {
        let actual = |version: &str| Os::new("debian", version);
        assert!(Os::debian("12").admits(&actual("12")));
        assert!(Os::debian("12").admits(&actual("12.5")));
        assert!(!Os::debian("12").admits(&actual("121")));
        assert!(!Os::debian("12").admits(&actual("13")));
        assert!(!Os::debian("12").admits(&Os::any("debian")));
        assert!(Os::any("debian").admits(&actual("13")));
        assert!(!Os::ubuntu("12").admits(&actual("12")));
    }
}
