//! Parses, checks and prints addresses.

use super::Address;
#[cfg(feature = "controller")]
use crate::words::url::Url;
use std::fmt;

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Directory(path) => write!(f, "{}", path.display()),
            Self::Web { url, .. } => f.write_str(url),
            Self::S3 { bucket, prefix, .. } => f.write_str(format!("s3://{bucket}/{prefix}").trim_end_matches('/')),
        }
    }
}

#[cfg(feature = "controller")]
fn split_port(server: &str) -> (&str, Option<&str>) {
    let parts = server.rsplit_once(':').filter(|_| !server.ends_with(']'));
    parts.map_or((server, None), |(host, port)| (host, Some(port)))
}

#[cfg(feature = "controller")]
fn is_valid_server(server: &str) -> bool {
    let (host, port) = split_port(server);
    let is_host = match host.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
        Some(address) => address.parse::<std::net::Ipv6Addr>().is_ok(),
        None => super::is_plain_name(host),
    };
    is_host && port.is_none_or(|port| !port.starts_with('+') && port.parse::<std::num::NonZeroU16>().is_ok())
}

#[cfg(feature = "controller")]
impl Address {
    /// Rejects everything that would need escaping in a request. Errors omit URLs, which may contain a password.
    pub(crate) fn check(&self) -> Result<(), String> {
        use super::is_plain_name;
        let (url, ca, allows_path) = match self {
            Self::Directory(_) => return Ok(()),
            Self::Web { url, ca } => (url, ca, true),
            Self::S3 {
                endpoint,
                region,
                bucket,
                prefix,
                ca,
            } => {
                let is_word = |text: &str| is_plain_name(text) && !text.contains('/');
                let parts = [
                    ("bucket", is_word(bucket)),
                    ("region", is_word(region)),
                    ("prefix", prefix.is_empty() || is_plain_name(prefix)),
                ];
                if let Some((part, _)) = parts.iter().find(|(_, is_valid)| !is_valid) {
                    return Err(format!(
                        "invalid {part} of the store: expected letters, digits, `-`, `_` and `.`"
                    ));
                }
                (endpoint, ca, false)
            }
        };
        let is_valid = Url::parse_http(url).is_some_and(|url| {
            url.login.is_none()
                && is_valid_server(url.server)
                && url
                    .path
                    .strip_prefix('/')
                    .is_none_or(|path| allows_path && is_plain_name(path))
        });
        if !is_valid {
            let path = if allows_path { "[/PATH]" } else { "" };
            return Err(format!(
                "invalid URL of the store: expected `http[s]://HOST[:PORT]{path}` without a login"
            ));
        }
        match ca {
            Some(pem) if pem.contains("PRIVATE KEY") || super::s3::certificates(pem.as_bytes()).is_empty() => {
                Err("invalid certificate authority: expected certificates in PEM format, and no private key".into())
            }
            _ => Ok(()),
        }
    }
}
