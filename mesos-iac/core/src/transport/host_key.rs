//! The public keys that identify SSH servers.

use std::fmt;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;

use crate::model::Fingerprint;

/// A public host key: its type, such as `ssh-ed25519`, and its bytes in the wire format of SSH.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct HostKey {
    key_type: String,
    blob: Vec<u8>,
}

impl HostKey {
    /// Parses a key in wire format. Returns `None` if the first field is not a printable type name.
    ///
    /// Only the type name is checked, so unknown key types and malformed keys are accepted. This is safe because a
    /// `HostKey` is never used for cryptography. It is only compared with the key that a server has authenticated with,
    /// and a malformed key cannot equal that key.
    #[must_use]
    pub fn from_blob(blob: &[u8]) -> Option<Self> {
        let (length, rest) = blob.split_first_chunk::<4>()?;
        let name = rest.get(..usize::try_from(u32::from_be_bytes(*length)).ok()?)?;
        let is_printable = !name.is_empty() && name.len() <= 64 && name.iter().all(u8::is_ascii_graphic);
        let key_type = String::from_utf8(name.to_vec()).ok()?;
        is_printable.then(|| Self {
            key_type,
            blob: blob.to_vec(),
        })
    }

    /// Returns the type, such as `ssh-ed25519`.
    #[must_use]
    pub fn key_type(&self) -> &str {
        &self.key_type
    }

    /// Returns the key in wire format.
    #[must_use]
    pub fn blob(&self) -> &[u8] {
        &self.blob
    }

    /// Returns the key in base64, as in a known-hosts file.
    #[must_use]
    pub fn base64(&self) -> String {
        BASE64_STANDARD.encode(&self.blob)
    }

    /// Returns the fingerprint.
    #[must_use]
    pub fn fingerprint(&self) -> Fingerprint {
        Fingerprint::of(&self.blob)
    }
}

/// Prints type and fingerprint: `ssh-ed25519 SHA256:…`.
impl fmt::Display for HostKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.key_type, self.fingerprint())
    }
}

impl fmt::Debug for HostKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    /// Returns a well-formed dummy key for tests. Each `seed` results in a different key.
    pub(in super::super) fn key(key_type: &str, seed: u8) -> HostKey {
        let mut blob = Vec::new();
        for field in [key_type.as_bytes(), &[seed; 32]] {
            blob.extend(u32::try_from(field.len()).unwrap().to_be_bytes());
            blob.extend(field);
        }
        HostKey::from_blob(&blob).unwrap()
    }

    #[test]
    fn key_type_is_read_from_the_blob() {
        let key = key("ssh-ed25519", 7);
        assert_eq!(key.key_type(), "ssh-ed25519");
        assert_eq!(HostKey::from_blob(key.blob()), Some(key));
    }

    #[test]
    fn rejects_malformed_blobs() {
        for blob in [
            &b""[..],
            b"\0\0\0",
            b"\0\0\0\0",
            b"\0\0\0\x05abc",
            b"\xff\xff\xff\xffabc",
            b"\0\0\0\x03a\x1bc",
            b"\0\0\0\x03a b",
            b"\0\0\0\x02\xff\xfe",
        ] {
            assert_eq!(HostKey::from_blob(blob), None, "{blob:?}");
        }
    }
}
