use super::{GrammarError, tls_variables};
use crate::model::Content;
use crate::roles::Version;
use crate::roles::flags::EnvironmentLine;
use crate::words::AbsPath;

/// TLS settings for masters, agents and other programs that use libprocess, the networking library of Mesos. The
/// settings are passed as environment variables. They require Mesos 0.23 or later, built with TLS support.
///
/// The private key is a file on the host, and the variables contain only its path. Make the key file readable only for
/// the users that run the daemons.
///
/// ```
/// use mesos_iac::AbsPath;
/// use mesos_iac::roles::Version;
/// use mesos_iac::roles::mesos::Tls;
///
/// let path = |name: &str| AbsPath::new(format!("/etc/mesos/tls/{name}")).unwrap();
/// let tls = Tls::new(path("cert.pem"), path("key.pem")).ca_file(path("ca.pem")).require_client_cert(true);
/// let names = |version| -> Vec<String> {
///     tls.environment(version).unwrap().into_iter().map(|line| line.name).collect()
/// };
/// assert!(names(Version::new(1, 11, 0)).contains(&"LIBPROCESS_SSL_REQUIRE_CLIENT_CERT".to_owned()));
/// assert!(names(Version::new(1, 9, 0)).contains(&"LIBPROCESS_SSL_REQUIRE_CERT".to_owned()));
/// assert!(names(Version::new(0, 28, 3)).contains(&"SSL_REQUIRE_CERT".to_owned()));
/// ```
#[expect(clippy::struct_excessive_bools, reason = "each is a separate variable")]
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Tls {
    cert_file: AbsPath,
    key_file: AbsPath,
    ca_file: Option<AbsPath>,
    ca_dir: Option<AbsPath>,
    pub(super) support_downgrade: bool,
    verify_server_cert: bool,
    require_client_cert: bool,
    verify_ip_address: bool,
    verification_depth: Option<u32>,
    ciphers: Vec<String>,
    curves: Option<String>,
    hostname_validation: Option<HostnameValidation>,
    versions: Vec<(TlsVersion, bool)>,
}

/// Method of comparing the name in a certificate with the host name of the peer. Requires Mesos 1.10.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HostnameValidation {
    /// Mesos' own library, libprocess, compares the names. Versions before 1.10 always use this method.
    Legacy,
    /// OpenSSL compares the names.
    OpenSsl,
}

/// A version of the TLS protocol.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum TlsVersion {
    /// SSL 3, which is insecure.
    Ssl3,
    /// TLS 1.0, which is obsolete.
    Tls1_0,
    /// TLS 1.1, which is obsolete.
    Tls1_1,
    /// TLS 1.2, the only version that is enabled by default.
    Tls1_2,
    /// TLS 1.3. Requires Mesos 1.10.
    Tls1_3,
}

impl TlsVersion {
    const fn variable_name(self) -> &'static str {
        match self {
            Self::Ssl3 => "ENABLE_SSL_V3",
            Self::Tls1_0 => "ENABLE_TLS_V1_0",
            Self::Tls1_1 => "ENABLE_TLS_V1_1",
            Self::Tls1_2 => "ENABLE_TLS_V1_2",
            Self::Tls1_3 => "ENABLE_TLS_V1_3",
        }
    }
}

impl Tls {
    /// Enables TLS with a certificate and its private key.
    #[must_use]
    pub const fn new(cert_file: AbsPath, key_file: AbsPath) -> Self {
        Self {
            cert_file,
            key_file,
            ca_file: None,
            ca_dir: None,
            support_downgrade: false,
            verify_server_cert: false,
            require_client_cert: false,
            verify_ip_address: false,
            verification_depth: None,
            ciphers: Vec::new(),
            curves: None,
            hostname_validation: None,
            versions: Vec::new(),
        }
    }

    /// Trusts the certificate authorities in a file.
    #[must_use]
    pub fn ca_file(mut self, path: AbsPath) -> Self {
        self.ca_file = Some(path);
        self
    }

    /// Trusts the certificate authorities in a directory.
    #[must_use]
    pub fn ca_dir(mut self, path: AbsPath) -> Self {
        self.ca_dir = Some(path);
        self
    }

    /// Sets whether unencrypted connections are still accepted, for instance during a rollout.
    #[must_use]
    pub const fn support_downgrade(mut self, on: bool) -> Self {
        self.support_downgrade = on;
        self
    }

    /// Sets whether clients verify the certificates of servers.
    #[must_use]
    pub const fn verify_server_cert(mut self, on: bool) -> Self {
        self.verify_server_cert = on;
        self
    }

    /// Sets whether servers require certificates from clients.
    #[must_use]
    pub const fn require_client_cert(mut self, on: bool) -> Self {
        self.require_client_cert = on;
        self
    }

    /// Sets whether certificates may also identify the peer by its IP address. Requires Mesos 1.0.
    #[must_use]
    pub const fn verify_ip_address(mut self, on: bool) -> Self {
        self.verify_ip_address = on;
        self
    }

    /// Sets the maximum length of a certificate chain.
    #[must_use]
    pub const fn verification_depth(mut self, depth: u32) -> Self {
        self.verification_depth = Some(depth);
        self
    }

    /// Sets the allowed ciphers by their OpenSSL names.
    #[must_use]
    pub fn ciphers<N: Into<String>>(mut self, ciphers: impl IntoIterator<Item = N>) -> Self {
        self.ciphers = ciphers.into_iter().map(Into::into).collect();
        self
    }

    /// Sets the elliptic curves in OpenSSL's syntax. Requires Mesos 1.4.
    #[must_use]
    pub fn curves(mut self, curves: impl Into<String>) -> Self {
        self.curves = Some(curves.into());
        self
    }

    /// Sets how the name in a certificate is compared with the peer's host name. Requires Mesos 1.10.
    #[must_use]
    pub const fn hostname_validation(mut self, scheme: HostnameValidation) -> Self {
        self.hostname_validation = Some(scheme);
        self
    }

    /// Enables or disables a version of the protocol.
    #[must_use]
    pub fn version(mut self, version: TlsVersion, on: bool) -> Self {
        self.versions.retain(|(other, _)| *other != version);
        self.versions.push((version, on));
        self
    }

    /// Renders the environment variables for a version of Mesos, sorted by name. The names start with
    /// `LIBPROCESS_SSL_`, or with `SSL_` before Mesos 1.0.
    ///
    /// # Errors
    /// The name of a cipher or curve is invalid, or this Mesos version lacks support for TLS or for one of the
    /// settings. Unsupported settings are rejected here, because Mesos would silently ignore them.
    pub fn environment(&self, version: Version) -> Result<Vec<EnvironmentLine>, GrammarError> {
        if version < tls_variables::FIRST_VERSION_WITH_TLS {
            return Err(GrammarError::new(format!(
                "unsupported TLS in Mesos {version}: expected 0.23 or later"
            )));
        }
        let require = |is_set: bool, setting: &str, since: Version| match is_set && version < since {
            true => Err(GrammarError::new(format!(
                "unsupported {setting} in Mesos {version}: expected {since} or later"
            ))),
            false => Ok(()),
        };
        require(
            self.verify_ip_address,
            "verification of IP addresses",
            Version::new(1, 0, 0),
        )?;
        require(self.curves.is_some(), "setting of curves", Version::new(1, 4, 0))?;
        require(
            self.hostname_validation.is_some(),
            "host name validation scheme",
            Version::new(1, 10, 0),
        )?;
        let tls_1_3 = self
            .versions
            .iter()
            .any(|(protocol, _)| *protocol == TlsVersion::Tls1_3);
        require(tls_1_3, "TLS 1.3", Version::new(1, 10, 0))?;

        let is_name = |name: &str| !name.is_empty() && !name.contains(|c: char| c.is_whitespace() || c.is_control());
        for (label, name) in self
            .ciphers
            .iter()
            .map(|name| ("cipher", name))
            .chain(self.curves.iter().map(|name| ("curve", name)))
        {
            if !is_name(name) {
                return Err(GrammarError::new(format!(
                    "invalid {label} {name:?}: expected an OpenSSL name without white space or control characters"
                )));
            }
        }

        let mut lines = Vec::new();
        let mut add = |name: &str, value: String| {
            lines.push(EnvironmentLine {
                name: tls_variables::full_variable_name(name, version),
                value: Content::text(value),
            });
        };
        add("ENABLED", "true".to_owned());
        add("CERT_FILE", self.cert_file.to_string());
        add("KEY_FILE", self.key_file.to_string());
        let switches = [
            ("SUPPORT_DOWNGRADE", self.support_downgrade),
            ("VERIFY_SERVER_CERT", self.verify_server_cert),
            ("REQUIRE_CLIENT_CERT", self.require_client_cert),
            ("VERIFY_IPADD", self.verify_ip_address),
        ];
        for (name, on) in switches.into_iter().filter(|(_, on)| *on) {
            add(name, on.to_string());
        }
        let scheme = self.hostname_validation.map(|scheme| match scheme {
            HostnameValidation::Legacy => "legacy",
            HostnameValidation::OpenSsl => "openssl",
        });
        let values = [
            ("CA_FILE", self.ca_file.as_ref().map(ToString::to_string)),
            ("CA_DIR", self.ca_dir.as_ref().map(ToString::to_string)),
            (
                "VERIFICATION_DEPTH",
                self.verification_depth.map(|depth| depth.to_string()),
            ),
            ("CIPHERS", (!self.ciphers.is_empty()).then(|| self.ciphers.join(":"))),
            ("ECDH_CURVES", self.curves.clone()),
            ("HOSTNAME_VALIDATION_SCHEME", scheme.map(ToOwned::to_owned)),
        ];
        for (name, value) in values {
            value.into_iter().for_each(|value| add(name, value));
        }
        for (protocol, on) in &self.versions {
            add(protocol.variable_name(), on.to_string());
        }
        lines.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(lines)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn minimal_tls() -> Tls {
        Tls::new(AbsPath::new("/c").unwrap(), AbsPath::new("/k").unwrap())
    }

    fn environment_lines(tls: &Tls, version: Version) -> Vec<String> {
        let lines = tls.environment(version).unwrap();
        lines
            .iter()
            .map(|line| line.line().to_string().trim_end().to_owned())
            .collect()
    }

    #[test]
    fn rejects_invalid_names_of_ciphers_and_curves() {
        for name in ["", "A\nB", "A\0", "A B"] {
            assert!(
                minimal_tls()
                    .ciphers(["A", name])
                    .environment(Version::new(1, 11, 0))
                    .is_err(),
                "{name:?}"
            );
            assert!(
                minimal_tls().curves(name).environment(Version::new(1, 11, 0)).is_err(),
                "{name:?}"
            );
        }
    }

    #[test]
    fn variable_names_depend_on_mesos_version() {
        let all = minimal_tls()
            .verify_server_cert(true)
            .ciphers(["A", "B"])
            .version(TlsVersion::Tls1_2, false)
            .verification_depth(2);
        assert_eq!(
            environment_lines(&all, Version::new(1, 10, 0)),
            [
                "LIBPROCESS_SSL_CERT_FILE=/c",
                "LIBPROCESS_SSL_CIPHERS=A:B",
                "LIBPROCESS_SSL_ENABLED=true",
                "LIBPROCESS_SSL_ENABLE_TLS_V1_2=false",
                "LIBPROCESS_SSL_KEY_FILE=/k",
                "LIBPROCESS_SSL_VERIFICATION_DEPTH=2",
                "LIBPROCESS_SSL_VERIFY_SERVER_CERT=true",
            ]
        );
        assert!(environment_lines(&all, Version::new(1, 0, 0)).contains(&"LIBPROCESS_SSL_VERIFY_CERT=true".to_owned()));
        assert!(environment_lines(&all, Version::new(0, 23, 0)).contains(&"SSL_VERIFY_CERT=true".to_owned()));
    }

    #[test]
    fn rejects_settings_that_a_version_lacks() {
        assert!(minimal_tls().environment(Version::new(0, 22, 2)).is_err());
        assert!(
            minimal_tls()
                .verify_ip_address(true)
                .environment(Version::new(0, 28, 3))
                .is_err()
        );
        assert!(minimal_tls().curves("auto").environment(Version::new(1, 3, 2)).is_err());
        assert!(
            minimal_tls()
                .version(TlsVersion::Tls1_3, true)
                .environment(Version::new(1, 9, 0))
                .is_err()
        );
        let scheme = minimal_tls().hostname_validation(HostnameValidation::OpenSsl);
        assert!(scheme.environment(Version::new(1, 9, 0)).is_err());
        assert!(scheme.environment(Version::new(1, 11, 0)).is_ok());
    }
}
