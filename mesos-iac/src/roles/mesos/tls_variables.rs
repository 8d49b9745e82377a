//! Names of the TLS environment variables in each release of Mesos. [`Tls`](super::Tls) uses the names to write the
//! variables, and the lint `tls-variable` uses them to check variables that the user wrote directly.

use crate::roles::Version;

/// Indicates whether a Mesos release reads, deprecates or ignores a TLS environment variable.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::roles) enum TlsVariableSupport {
    /// The release reads the variable.
    Reads,
    /// The release still reads the variable, but its name is deprecated. Contains the name to use instead.
    Deprecated(String),
    /// The release ignores the variable. Contains the name to use instead, if any.
    Ignored(Option<String>),
}

/// First Mesos release that supports TLS.
pub(super) const FIRST_VERSION_WITH_TLS: Version = Version::new(0, 23, 0);

/// Names of the TLS variables before Mesos 1.10, without their prefix. The release that added each variable is unknown,
/// so all of them count as supported in every release with TLS.
const VARIABLE_NAMES_BEFORE_1_10: [&str; 18] = [
    "ENABLED",
    "SUPPORT_DOWNGRADE",
    "CERT_FILE",
    "KEY_FILE",
    "VERIFY_CERT",
    "REQUIRE_CERT",
    "VERIFY_IPADD",
    "VERIFICATION_DEPTH",
    "CA_DIR",
    "CA_FILE",
    "CIPHERS",
    "ECDH_CURVES",
    "HOSTNAME_VALIDATION_SCHEME",
    "ENABLE_SSL_V3",
    "ENABLE_TLS_V1_0",
    "ENABLE_TLS_V1_1",
    "ENABLE_TLS_V1_2",
    "ENABLE_TLS_V1_3",
];

/// TLS variables that were renamed in Mesos 1.10, as pairs of the old and the new name.
const RENAMED_VARIABLES: [(&str, &str); 2] = [
    ("VERIFY_CERT", "VERIFY_SERVER_CERT"),
    ("REQUIRE_CERT", "REQUIRE_CLIENT_CERT"),
];

/// Returns the full name of a TLS variable in Mesos `version`, including the prefix. `name` is the variable's newest
/// name without the prefix.
pub(super) fn full_variable_name(name: &str, version: Version) -> String {
    let prefix = match version >= Version::new(1, 0, 0) {
        true => "LIBPROCESS_SSL_",
        false => "SSL_",
    };
    let older = RENAMED_VARIABLES
        .iter()
        .find(|(_, newer)| *newer == name && version < Version::new(1, 10, 0));
    format!("{prefix}{}", older.map_or(name, |(older, _)| older))
}

/// Returns whether `version` reads, deprecates or ignores a TLS variable. Returns `None` if the variable is not a TLS
/// variable of Mesos.
pub(in crate::roles) fn tls_variable_support(variable_name: &str, version: Version) -> Option<TlsVariableSupport> {
    let libprocess_name = variable_name.strip_prefix("LIBPROCESS_SSL_");
    let name = libprocess_name.or_else(|| variable_name.strip_prefix("SSL_"))?;
    let newest = RENAMED_VARIABLES
        .iter()
        .find(|(older, _)| *older == name)
        .map_or(name, |(_, newer)| newer);
    let is_newer = RENAMED_VARIABLES.iter().any(|(_, newer)| *newer == name);
    let is_known = is_newer
        || VARIABLE_NAMES_BEFORE_1_10.contains(&name)
        || (name == "ENABLE_SSL_V2" && version < Version::new(1, 0, 0));
    // Other programs also use variables that start with `SSL_`. Such a variable may belong to another program if Mesos
    // does not know its name, or if it is `SSL_CERT_FILE`, which OpenSSL reads too.
    let is_foreign = !is_known || name == "CERT_FILE";
    let is_old_prefix = libprocess_name.is_none() && version >= Version::new(1, 0, 0);
    if libprocess_name.is_none() && is_foreign && (is_old_prefix || !is_known || version < FIRST_VERSION_WITH_TLS) {
        return None;
    }
    if version < FIRST_VERSION_WITH_TLS || !is_known {
        return Some(TlsVariableSupport::Ignored(None));
    }
    let expected = full_variable_name(newest, version);
    Some(if expected == variable_name {
        TlsVariableSupport::Reads
    } else if (libprocess_name.is_some() && version < Version::new(1, 0, 0))
        || (is_newer && version < Version::new(1, 10, 0))
    {
        TlsVariableSupport::Ignored(Some(expected))
    } else {
        TlsVariableSupport::Deprecated(expected)
    })
}

#[cfg(test)]
mod tests {
    use super::super::{HostnameValidation, Tls, TlsVersion};
    use super::*;
    use crate::words::AbsPath;

    #[test]
    fn generated_tls_variables_are_all_supported() {
        let path = || AbsPath::new("/x").unwrap();
        let old = Tls::new(path(), path())
            .ca_file(path())
            .ca_dir(path())
            .support_downgrade(true)
            .verify_server_cert(true)
            .require_client_cert(true)
            .verification_depth(2)
            .ciphers(["A"])
            .version(TlsVersion::Tls1_2, true);
        let new = old
            .clone()
            .verify_ip_address(true)
            .curves("auto")
            .hostname_validation(HostnameValidation::OpenSsl)
            .version(TlsVersion::Tls1_3, true);
        for (tls, version) in [
            (&old, Version::new(0, 28, 3)),
            (&old, Version::new(1, 9, 0)),
            (&new, Version::new(1, 11, 0)),
        ] {
            for line in tls.environment(version).unwrap() {
                assert_eq!(
                    tls_variable_support(&line.name, version),
                    Some(TlsVariableSupport::Reads),
                    "{} {version}",
                    line.name
                );
            }
        }
    }

    #[test]
    fn recognizes_ignored_and_deprecated_names() {
        let read = |name: &str, version: &str| tls_variable_support(name, version.parse().unwrap());
        let ignored = |expected: &str| Some(TlsVariableSupport::Ignored(Some(expected.to_owned())));
        let deprecated = |current: &str| Some(TlsVariableSupport::Deprecated(current.to_owned()));
        assert_eq!(read("LIBPROCESS_SSL_ENABLED", "0.28.3"), ignored("SSL_ENABLED"));
        assert_eq!(
            read("LIBPROCESS_SSL_ENABLED", "0.22.1"),
            Some(TlsVariableSupport::Ignored(None))
        );
        assert_eq!(read("SSL_ENABLED", "1.11.0"), deprecated("LIBPROCESS_SSL_ENABLED"));
        assert_eq!(
            read("LIBPROCESS_SSL_VERIFY_CERT", "1.11.0"),
            deprecated("LIBPROCESS_SSL_VERIFY_SERVER_CERT")
        );
        assert_eq!(
            read("LIBPROCESS_SSL_REQUIRE_CLIENT_CERT", "1.9.0"),
            ignored("LIBPROCESS_SSL_REQUIRE_CERT")
        );
        assert_eq!(
            read("LIBPROCESS_SSL_ENABELD", "1.11.0"),
            Some(TlsVariableSupport::Ignored(None))
        );
        for foreign in ["SSL_CERT_FILE", "SSL_CERT_DIR", "LIBPROCESS_IP", "PORT"] {
            assert_eq!(read(foreign, "1.11.0"), None, "{foreign}");
        }
        assert_eq!(read("SSL_CERT_FILE", "0.28.3"), Some(TlsVariableSupport::Reads));
    }
}
