//! Reads known-hosts files and verifies host keys against them.
//!
//! The format is that of OpenSSH (`sshd(8)`, "`SSH_KNOWN_HOSTS` FILE FORMAT"). The parser of libssh2 is not used: it
//! supports no patterns, treats a revoked key as unknown, and rejects a whole file if one line is invalid.
//!
//! **Names.** A line belongs to a host if it lists the host's address, or the host's name in the definition. Names are
//! not resolved. A host with a port other than 22 is listed as `[name]:port`. As in OpenSSH, a line without the port
//! also counts for such a host, but only if the key matches. A different key on that line is not an error, because it
//! may belong to another SSH server on the same machine.
//!
//! **Invalid input.** An unreadable file is an error, because it might revoke the server's key. A line with an invalid
//! key or marker is an error if it names the host being verified, because it might revoke the server's key or hold the
//! true one. Invalid lines about other hosts are ignored, as in OpenSSH, so that one typo does not block all hosts. If
//! a hashed host name is malformed, the line could be about any host. Such a line is an error if its marker is
//! `@revoked` or unknown. Otherwise the line is ignored: at worst, the host is then rejected as unknown.
//!
//! **Certificates.** The client never requests host certificates, so `@cert-authority` lines are not used for
//! verification. If a host is rejected as unknown although such a line matches it, the error's hint mentions the line.

use std::fmt;
use std::fs::File;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use super::error::{HostKeyError, TransportError};
use super::host_key::HostKey;
use super::known_hosts_line::{Line, LineKey, Marker, Match};
use super::target::{SshOptions, Target};
use crate::model::Fingerprint;

/// Maximum size of a file in bytes, enough for more than a million lines. Without a limit, a path such as `/dev/zero`
/// would fill the memory.
const MAX_FILE_SIZE: u64 = 256 * 1024 * 1024;

/// The location of a line in a known-hosts file or an SSH configuration file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Place {
    /// Path of the file.
    pub file: PathBuf,
    /// Line number, starting at 1.
    pub line: usize,
}

/// Prints `FILE:LINE`.
impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.file.display(), self.line)
    }
}

/// An error in reading or writing a known-hosts file.
#[derive(Debug, thiserror::Error)]
pub enum KnownHostsError {
    /// The file exists but cannot be read.
    #[error("cannot read known-hosts file {}: {why}", file.display())]
    Unreadable {
        /// Path of the file.
        file: PathBuf,
        /// Reason why the file cannot be read.
        why: String,
    },
    /// An invalid line applies, or might apply, to the host being looked up.
    #[error("invalid entry for {host} at {place}: {why}")]
    Line {
        /// Name of the host in the definition.
        host: String,
        /// Location of the invalid line.
        place: Place,
        /// Reason why the line is invalid.
        why: &'static str,
    },
    /// A host key could not be added to the file.
    #[error("cannot add a host key to {}: {why}", file.display())]
    Unwritable {
        /// Path of the file.
        file: PathBuf,
        /// Reason why the file cannot be written.
        why: String,
    },
}

/// A host key from a known-hosts file, with the location of its line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Record {
    /// Host key.
    pub key: HostKey,
    /// Location of the line that lists the key.
    pub place: Place,
}

/// The contents of the known-hosts files.
#[derive(Debug, Default)]
pub struct KnownHosts {
    files: Vec<(PathBuf, Vec<u8>)>,
}

/// The known-hosts entries of one host.
#[derive(Debug, Default)]
pub struct HostRecords {
    /// Keys listed for the host's actual port: under `[name]:port`, or under the plain name if the port is 22.
    known: Vec<Record>,
    /// Keys listed under the host's plain name, although the host's port is not 22. A matching key is accepted, but a
    /// mismatch does not cause a "changed key" error.
    known_without_port: Vec<Record>,
    revoked: Vec<Record>,
    authority: Option<Place>,
    /// Host name from the first valid entry that matches the host's name in the definition, but not its address.
    alias: Option<String>,
    has_address_entry: bool,
    searched: Vec<PathBuf>,
}

/// A name under which a known-hosts file may list a host.
struct LookupName {
    text: String,
    is_address: bool,
    with_port: bool,
}

impl KnownHosts {
    /// Reads the files. Missing files count as empty.
    ///
    /// This function blocks while it reads from disk. On the SSH thread, call it through `spawn_blocking`.
    ///
    /// # Errors
    /// [`KnownHostsError::Unreadable`] if a file exists but cannot be read.
    pub fn read(files: &[PathBuf]) -> Result<Self, KnownHostsError> {
        let read = |file: &PathBuf| match read_with_size_limit(file) {
            Ok(text) => Ok((file.clone(), text)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok((file.clone(), Vec::new())),
            Err(error) => Err(KnownHostsError::Unreadable {
                file: file.clone(),
                why: error.to_string(),
            }),
        };
        Ok(Self {
            files: files.iter().map(read).collect::<Result<_, _>>()?,
        })
    }

    /// Returns the entries of one host.
    ///
    /// # Errors
    /// [`KnownHostsError::Line`] for an invalid line about this host.
    pub fn lookup(&self, target: &Target) -> Result<HostRecords, KnownHostsError> {
        let names = lookup_names(target);
        let mut records = HostRecords {
            searched: self.files.iter().map(|(file, _)| file.clone()).collect(),
            ..HostRecords::default()
        };
        for (file, text) in &self.files {
            for (index, line) in text.split(|&byte| byte == b'\n').enumerate() {
                let Some(line) = Line::split(line) else { continue };
                let place = || Place {
                    file: file.clone(),
                    line: index + 1,
                };
                records
                    .add_line_if_matching(&line, &names, place)
                    .map_err(|why| KnownHostsError::Line {
                        host: target.host.clone(),
                        place: place(),
                        why,
                    })?;
            }
        }
        Ok(records)
    }
}

impl HostRecords {
    /// Reads the known-hosts entries of `target` on a blocking thread of the runtime.
    pub(super) async fn read(target: &Target, options: &SshOptions) -> Result<Self, TransportError> {
        let (files, target) = (options.known_hosts.clone(), target.clone());
        let host = target.host.clone();
        match tokio::task::spawn_blocking(move || KnownHosts::read(&files)?.lookup(&target)).await {
            Ok(records) => Ok(records?),
            Err(error) => Err(TransportError::Lost {
                host,
                why: format!("reading the known-hosts files was interrupted: {error}"),
            }),
        }
    }

    fn add_line_if_matching(
        &mut self,
        line: &Line<'_>,
        names: &[LookupName],
        place: impl Fn() -> Place,
    ) -> Result<(), &'static str> {
        let matches: Vec<Match> = names.iter().map(|name| line.matches(&name.text)).collect();
        if matches.contains(&Match::Unreadable) {
            return match line.marker {
                Marker::None | Marker::CertAuthority => Ok(()),
                Marker::Revoked | Marker::Unknown => Err("unreadable host names"),
            };
        }
        let matching = || {
            names
                .iter()
                .zip(&matches)
                .filter_map(|(name, result)| (*result == Match::Yes).then_some(name))
        };
        if matching().next().is_none() {
            return Ok(());
        }
        match line.marker {
            Marker::Unknown => return Err("unknown marker: expected @cert-authority or @revoked"),
            Marker::CertAuthority => {
                self.authority.get_or_insert_with(place);
                return Ok(());
            }
            Marker::None if matches.contains(&Match::Excluded) => return Ok(()),
            Marker::None | Marker::Revoked => {}
        }
        let LineKey::Key(key) = line.parse_key()? else {
            return Ok(());
        };
        let record = Record { key, place: place() };
        if line.marker == Marker::Revoked {
            self.revoked.push(record);
            return Ok(());
        }
        if matching().any(|name| name.is_address) {
            self.has_address_entry = true;
        } else if self.alias.is_none() {
            self.alias = matching().next().map(|name| name.text.clone());
        }
        if matching().any(|name| name.with_port) {
            self.known.push(record);
        } else {
            self.known_without_port.push(record);
        }
        Ok(())
    }

    /// Checks the key that `target` presents.
    ///
    /// A key that is revoked for the host is always rejected. If the target has pinned keys, the key must be one of
    /// them. If it has none, the known-hosts files must list the key for the host.
    ///
    /// # Errors
    /// A [`HostKeyError`] if the key is rejected. The error includes the expected keys and the lines that list them, if
    /// any.
    pub fn verify(&self, target: &Target, presented: &HostKey) -> Result<(), HostKeyError> {
        let (host, endpoint) = (target.host.clone(), target.endpoint());
        if let Some(record) = self.revoked.iter().find(|record| record.key == *presented) {
            return Err(HostKeyError::Revoked {
                host,
                endpoint,
                presented: Some(presented.clone()),
                place: Some(record.place.clone()),
            });
        }
        if !target.host_keys.is_empty() {
            if target.host_keys.contains(&presented.fingerprint()) {
                return Ok(());
            }
            return Err(HostKeyError::NotPinned {
                host,
                endpoint,
                presented: vec![presented.clone()],
                pinned: target.host_keys.clone(),
            });
        }
        if self.keys().any(|record| record.key == *presented) {
            Ok(())
        } else if self.known.is_empty() {
            Err(HostKeyError::Unknown {
                host,
                endpoint,
                presented: Some(presented.clone()),
                searched: self.searched.clone(),
                authority: self.authority.clone(),
            })
        } else {
            Err(HostKeyError::Changed {
                host,
                endpoint,
                presented: Some(presented.fingerprint()),
                presented_type: Some(presented.key_type().to_owned()),
                expected: self.known.clone(),
                place: self.known.first().map(|record| record.place.clone()),
            })
        }
    }

    /// Returns the types of the known keys that are accepted for `target`, in order of preference and without
    /// duplicates. The handshake must request these types first. Otherwise, a server with several keys may present one
    /// that the known-hosts files do not list.
    #[must_use]
    pub fn known_types(&self, target: &Target) -> Vec<&str> {
        let mut types = Vec::new();
        for record in self.keys() {
            let usable = target.host_keys.is_empty() || target.host_keys.contains(&record.key.fingerprint());
            if usable && !types.contains(&record.key.key_type()) {
                types.push(record.key.key_type());
            }
        }
        types
    }

    /// Returns the pinned keys of `target` that are not revoked.
    #[must_use]
    pub fn usable_pins(&self, target: &Target) -> Vec<Fingerprint> {
        let revoked: Vec<Fingerprint> = self.revoked.iter().map(|record| record.key.fingerprint()).collect();
        let pins = target.host_keys.iter().copied();
        pins.filter(|pin| !revoked.contains(pin)).collect()
    }

    /// Returns the keys that are revoked under any of the host's names.
    pub(super) fn revoked(&self) -> &[Record] {
        &self.revoked
    }

    /// Returns the host's name if the known-hosts files list the host only by that name. Returns `None` if they list
    /// the host's address, or do not list the host.
    pub(super) fn alias(&self) -> Option<&str> {
        self.alias.as_deref().filter(|_| !self.has_address_entry)
    }

    /// Returns whether `key` is a known key of the host.
    pub(super) fn contains(&self, key: &HostKey) -> bool {
        self.keys().any(|record| record.key == *key)
    }

    /// Returns the known keys of the host.
    pub(super) fn keys(&self) -> impl Iterator<Item = &Record> {
        self.known.iter().chain(&self.known_without_port)
    }
}

/// Returns the names under which a target may be listed, in lower case as in OpenSSH.
fn lookup_names(target: &Target) -> Vec<LookupName> {
    let (address, host) = (target.address.to_ascii_lowercase(), target.host.to_ascii_lowercase());
    let mut names = Vec::new();
    for (text, is_address) in [(&address, true), (&host, false)] {
        if !is_address && address == host {
            continue;
        }
        if target.ssh_port() != 22 {
            names.push(LookupName {
                text: format!("[{text}]:{}", target.ssh_port()),
                is_address,
                with_port: true,
            });
        }
        names.push(LookupName {
            text: text.clone(),
            is_address,
            with_port: target.ssh_port() == 22,
        });
    }
    names
}

/// Returns the name under which the `trust` subcommand lists a new key: the plain address for port 22, otherwise
/// `[address]:port`.
pub(super) fn entry_name(target: &Target) -> String {
    let address = target.address.to_ascii_lowercase();
    if target.ssh_port() == 22 {
        address
    } else {
        format!("[{address}]:{}", target.ssh_port())
    }
}

pub(super) fn read_with_size_limit(file: &Path) -> io::Result<Vec<u8>> {
    let mut text = Vec::new();
    File::open(file)?.take(MAX_FILE_SIZE + 1).read_to_end(&mut text)?;
    if text.len() as u64 > MAX_FILE_SIZE {
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, "larger than 256 MiB"));
    }
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::super::host_key::tests::key;
    use super::super::target::tests::target;
    use super::*;
    use crate::damaged_input::check_bytes;
    use crate::system::local::prerequisites::short_or_long;

    impl KnownHosts {
        /// Creates a `KnownHosts` from the text of a single file.
        pub(in super::super) fn from_text(text: impl AsRef<[u8]>) -> Self {
            Self {
                files: vec![(PathBuf::from("/known_hosts"), text.as_ref().to_vec())],
            }
        }
    }

    /// Simulates `target` presenting a fixed Ed25519 test key, and verifies that key against the known-hosts `text`.
    /// Returns a label for the result, such as "ok" or "revoked".
    fn verify_test_key(text: impl AsRef<[u8]>, target: &Target) -> &'static str {
        let presented = key("ssh-ed25519", 1);
        match KnownHosts::from_text(text)
            .lookup(target)
            .map(|records| records.verify(target, &presented))
        {
            Ok(Ok(())) => "ok",
            Ok(Err(HostKeyError::Unknown { .. })) => "unknown",
            Ok(Err(HostKeyError::Changed { .. })) => "changed",
            Ok(Err(HostKeyError::Revoked { .. })) => "revoked",
            Ok(Err(HostKeyError::NotPinned { .. })) => "not pinned",
            Err(_) => "unreadable",
        }
    }

    /// Replaces the placeholders `K1` and `K2` with two Ed25519 keys, and `R1` with an RSA key.
    fn expand_key_placeholders(text: &str) -> String {
        text.replace("K1", &format!("ssh-ed25519 {}", key("ssh-ed25519", 1).base64()))
            .replace("K2", &format!("ssh-ed25519 {}", key("ssh-ed25519", 2).base64()))
            .replace("R1", &format!("ssh-rsa {}", key("ssh-rsa", 1).base64()))
    }

    #[test]
    fn host_at_port_22_is_verified_by_plain_name() {
        let target = target("zk1", "192.0.2.1", 22);
        for (text, expected) in [
            ("", "unknown"),
            ("# zk1 K1", "unknown"),
            ("zk1 K1", "ok"),
            ("192.0.2.1 K1", "ok"),
            ("Zk1 K1", "ok"),
            ("zk1,192.0.2.1 K1", "ok"),
            ("zk2 K1", "unknown"),
            ("zk1 K2", "changed"),
            ("192.0.2.1 K2", "changed"),
            ("zk1 R1", "changed"),
            ("zk1 K2\nzk1 K1", "ok"),
            ("192.0.2.1 K2\nzk1 K1", "ok"),
            ("[zk1]:22 K1", "unknown"),
            ("[zk1]:2222 K1", "unknown"),
            ("zk? K1", "ok"),
            ("192.0.2.* K1", "ok"),
            ("*,!zk1 K1", "unknown"),
            ("*,!192.0.2.1 K1", "unknown"),
            ("*,!zk1 K2\nzk1 K1", "ok"),
            ("zk1 K1 comment", "ok"),
            ("zk1\tK1\r", "ok"),
        ] {
            assert_eq!(
                verify_test_key(expand_key_placeholders(text), &target),
                expected,
                "{text:?}"
            );
        }
    }

    #[test]
    fn nonstandard_port_is_part_of_the_lookup_name() {
        let target = target("zk1", "192.0.2.1", 2222);
        for (text, expected) in [
            ("[zk1]:2222 K1", "ok"),
            ("[192.0.2.1]:2222 K1", "ok"),
            ("[zk1]:2222 K2", "changed"),
            ("[zk1]:2223 K1", "unknown"),
            ("zk1 K1", "ok"),
            ("zk1 K2", "unknown"),
            ("192.0.2.1 K2\n[zk1]:2222 K1", "ok"),
            ("[zk1]:2222 K2\nzk1 K1", "ok"),
            ("* K1", "ok"),
            ("* K2", "changed"),
        ] {
            assert_eq!(
                verify_test_key(expand_key_placeholders(text), &target),
                expected,
                "{text:?}"
            );
        }
    }

    #[test]
    fn revocation_overrides_known_and_pinned_keys() {
        let mut target = target("zk1", "192.0.2.1", 22);
        for (text, expected) in [
            ("zk1 K1\n@revoked zk1 K1", "revoked"),
            ("@revoked * K1\nzk1 K1", "revoked"),
            ("@revoked 192.0.2.1 K1\nzk1 K1", "revoked"),
            ("@revoked zk2 K1\nzk1 K1", "ok"),
            ("@revoked *,!zk2 K1\nzk1 K1", "revoked"),
            ("@revoked zk1 K2\nzk1 K1", "ok"),
            ("@revoked zk1 K2", "unknown"),
        ] {
            assert_eq!(
                verify_test_key(expand_key_placeholders(text), &target),
                expected,
                "{text:?}"
            );
        }
        target.host_keys = vec![key("ssh-ed25519", 1).fingerprint()];
        assert_eq!(
            verify_test_key(expand_key_placeholders("@revoked * K1"), &target),
            "revoked"
        );
    }

    #[test]
    fn pinned_keys_override_known_hosts_files() {
        let mut target = target("zk1", "192.0.2.1", 22);
        target.host_keys = vec![key("ssh-ed25519", 9).fingerprint(), key("ssh-ed25519", 1).fingerprint()];
        for text in ["", "zk1 K1", "zk1 K2"] {
            assert_eq!(
                verify_test_key(expand_key_placeholders(text), &target),
                "ok",
                "{text:?}"
            );
        }
        target.host_keys = vec![key("ssh-ed25519", 2).fingerprint()];
        for text in ["", "zk1 K1", "zk1 K2"] {
            assert_eq!(
                verify_test_key(expand_key_placeholders(text), &target),
                "not pinned",
                "{text:?}"
            );
        }
    }

    #[test]
    fn does_not_trust_certificate_authorities() {
        let target = target("zk1", "192.0.2.1", 22);
        let known = KnownHosts::from_text(expand_key_placeholders(
            "\n@cert-authority * K1\n@cert-authority zk1 K2",
        ));
        let records = known.lookup(&target).unwrap();
        let Err(HostKeyError::Unknown { authority, .. }) = records.verify(&target, &key("ssh-ed25519", 1)) else {
            panic!("the key of a certificate authority is not a host key");
        };
        assert_eq!(authority.unwrap().to_string(), "/known_hosts:2");
        assert_eq!(
            verify_test_key(expand_key_placeholders("@cert-authority * K1\nzk1 K1"), &target),
            "ok"
        );
    }

    #[test]
    fn only_invalid_lines_about_the_host_are_errors() {
        let target = target("zk1", "192.0.2.1", 22);
        for (text, expected) in [
            // An invalid line is ignored if its host name is unreadable or belongs to another host. An invalid key in a
            // `@cert-authority` line is ignored too.
            ("junk\nzk1 K1", "ok"),
            ("zk2 junk\nzk1 K1", "ok"),
            ("zk2\nzk1 K1", "ok"),
            ("@revoked zk2 junk\nzk1 K1", "ok"),
            ("@frobnicate zk2 K1\nzk1 K1", "ok"),
            ("|1|junk K1\nzk1 K1", "ok"),
            ("@cert-authority zk1 junk\nzk1 K1", "ok"),
            ("@revoked\nzk1 K1", "ok"),
            // Keys of SSH protocol 1 are ignored.
            ("zk1 1024 35 1477\nzk1 K1", "ok"),
            // Invalid lines that name this host are errors.
            ("zk1 junk\nzk1 K1", "unreadable"),
            ("zk1\nzk1 K1", "unreadable"),
            ("zk1 ssh-ed25519 !!!!\nzk1 K1", "unreadable"),
            ("zk1 ssh-rsa AAAAC3NzaC1lZDI1NTE5\nzk1 K1", "unreadable"),
            ("zk1 K1\nzk* junk", "unreadable"),
            ("@revoked zk1 junk\nzk1 K1", "unreadable"),
            ("@revoked *\nzk1 K1", "unreadable"),
            ("@frobnicate zk1 K2\nzk1 K1", "unreadable"),
            ("@Revoked zk1 K1\nzk1 K1", "unreadable"),
            // The host name in this `@revoked` line is unreadable. The line might revoke a key of this host, so it is
            // an error.
            ("@revoked |1|junk K1\nzk1 K1", "unreadable"),
        ] {
            assert_eq!(
                verify_test_key(expand_key_placeholders(text), &target),
                expected,
                "{text:?}"
            );
        }
    }

    #[test]
    fn error_includes_file_and_line_number() {
        let target = target("zk1", "192.0.2.1", 22);
        let known = KnownHosts::from_text(expand_key_placeholders("# one\nzk2 K1\nzk1 junk\n"));
        assert_eq!(
            known.lookup(&target).unwrap_err().to_string(),
            "invalid entry for zk1 at /known_hosts:3: missing key"
        );
    }

    #[test]
    fn accepts_files_with_invalid_utf_8() {
        let target = target("zk1", "192.0.2.1", 22);
        let mut text = b"\xff\xfe\x00 \xff \xff\n".to_vec();
        text.extend(expand_key_placeholders("zk1 K1 \u{e9}").into_bytes());
        text.extend(b"\n\xc3\x28,zk3 ssh-ed25519 \xff\n");
        assert_eq!(verify_test_key(text, &target), "ok");
        let mut text = expand_key_placeholders("zk1 K1\n").into_bytes();
        text.extend(b"zk1 ssh-ed25519 \xff\xff\n");
        assert_eq!(verify_test_key(text, &target), "unreadable");
    }

    #[test]
    fn finds_the_key_after_many_lines() {
        let target = target("zk1", "192.0.2.1", 2222);
        let mut text = String::new();
        for number in 0..short_or_long(5_000, 50_000) {
            text += &expand_key_placeholders(&format!("host{number}.example.org K2\n"));
            text += "|1|QmdQjp9gDasY0aH5AeUJ7BcFIyY=|zaQiqatBItcru0UBNwpBCHGGadA= ssh-ed25519 AAAA\n";
        }
        text += &expand_key_placeholders("[zk1]:2222 K1");
        assert_eq!(verify_test_key(text, &target), "ok");
    }

    #[test]
    fn known_types_are_in_order_of_preference() {
        let mut target = target("zk1", "192.0.2.1", 2222);
        let text = expand_key_placeholders("zk1 K2\n[zk1]:2222 R1\n[zk1]:2222 K1\n[zk1]:2222 K2\nzk2 K1");
        let records = KnownHosts::from_text(text).lookup(&target).unwrap();
        assert_eq!(records.known_types(&target), ["ssh-rsa", "ssh-ed25519"]);
        target.host_keys = vec![key("ssh-ed25519", 1).fingerprint()];
        assert_eq!(records.known_types(&target), ["ssh-ed25519"]);
        target.host_keys = vec![key("ssh-ed25519", 7).fingerprint()];
        assert!(records.known_types(&target).is_empty());
    }

    #[test]
    fn only_missing_files_are_treated_as_empty() {
        let missing = PathBuf::from("/nonexistent/known_hosts");
        let records = KnownHosts::read(std::slice::from_ref(&missing))
            .unwrap()
            .lookup(&target("zk1", "192.0.2.1", 22))
            .unwrap();
        assert_eq!(records.searched, [missing]);
        let directory = KnownHosts::read(&[PathBuf::from("/")]);
        assert!(matches!(directory, Err(KnownHostsError::Unreadable { .. })));
        let below_a_file = KnownHosts::read(&[PathBuf::from("/dev/null/known_hosts")]);
        assert!(matches!(below_a_file, Err(KnownHostsError::Unreadable { .. })));
    }

    #[test]
    fn damaged_file_causes_no_panic() {
        let samples = [
            "# größe\n[zk?.*]:2222,!zk2 K1 comment\r\n@revoked * K2\n",
            "|1|QmdQjp9gDasY0aH5AeUJ7BcFIyY=|zaQiqatBItcru0UBNwpBCHGGadA= K1\n@cert-authority *.org R1\n* 1024 35 1477",
        ];
        let target = target("zk1.example.org", "192.0.2.1", 2222);

        check_bytes(&samples.map(expand_key_placeholders), |text| {
            match verify_test_key(text, &target) {
                "ok" => Ok(()),
                refusal => Err(refusal),
            }
        });
    }
}
