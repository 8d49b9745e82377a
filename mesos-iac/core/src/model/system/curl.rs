//! Builds command lines and configurations for `curl`, which has the certificates and the proxy settings of its host.

use crate::words::url::Url;
use std::net::IpAddr;

/// Returns the words of a quiet `curl` command for an HTTP or HTTPS URL.
pub(crate) fn curl_words<'w>(url: &'w str, options: &[&'w str]) -> Vec<&'w str> {
    let common = ["--silent", "--show-error", "--globoff", "--proto", "=http,https"];
    // `--disable` works only as the first option.
    let (first, rest) = options.split_at(usize::from(options.first() == Some(&"--disable")));
    [&["curl"], first, &common, rest, &["--url", url]].concat()
}

/// Options in the syntax of `curl --config`, which keeps passwords off the command line.
#[derive(Clone, Default)]
pub(crate) struct CurlConfig(Vec<u8>);

impl CurlConfig {
    pub(crate) fn set(&mut self, option: &str, value: impl AsRef<[u8]>) {
        self.0.extend(format!("{option} = \"").bytes());
        for &byte in value.as_ref() {
            match byte {
                b'"' | b'\\' => self.0.extend([b'\\', byte]),
                b'\n' => self.0.extend(br"\n"),
                b'\r' => self.0.extend(br"\r"),
                _ => self.0.push(byte),
            }
        }
        self.0.extend(b"\"\n");
    }

    /// Adds an option that takes no value.
    #[cfg(feature = "controller")]
    pub(crate) fn enable(&mut self, option: &str) {
        self.0.extend(format!("{option}\n").bytes());
    }

    /// Escapes a path for the option `cert`, in which a colon starts the passphrase.
    pub(crate) fn escape_certificate_path(path: &str) -> String {
        path.replace('\\', r"\\").replace(':', r"\:")
    }

    pub(crate) fn as_bytes(&self) -> &[u8] {
        &self.0
    }
}

/// Returns the host of a URL if it names this machine. A proxy would see the secrets of such a request, and would
/// connect to itself.
pub(crate) fn loopback_host(url: &str) -> Option<&str> {
    let server = Url::parse(url.split(['?', '#']).next()?)?.server;
    let host = match server.strip_prefix('[') {
        Some(rest) => rest.split(']').next()?,
        None => server.split(':').next()?,
    };
    let is_loopback = host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback());
    (is_loopback || host.eq_ignore_ascii_case("localhost")).then_some(host)
}
