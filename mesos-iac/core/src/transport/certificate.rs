//! Parses SSH user certificates. `ssh-keygen -s` writes a certificate next to its key, as `KEY-cert.pub`.
//!
//! By default, `ssh-keygen` creates certificates that never expire, and the ssh-key crate rejects such certificates.
//! This module therefore parses the few necessary fields itself. The format is described in OpenSSH's
//! `PROTOCOL.certkeys`.

use std::time::{SystemTime, UNIX_EPOCH};

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;

/// Suffix of certificate type names, as in `ssh-ed25519-cert-v01@openssh.com`.
const CERTIFICATE_SUFFIX: &[u8] = b"-cert-v01@openssh.com";

/// An OpenSSH certificate for a user's login key.
pub(super) struct Certificate {
    /// Text of the certificate file.
    pub(super) text: String,
    /// Expiration time of the certificate, in seconds since 1970.
    valid_before: u64,
}

impl Certificate {
    /// Parses the text of a certificate file. Returns `None` if the text is not a certificate for `public`, a public
    /// key in wire format.
    pub(super) fn parse(text: &str, public: &[u8]) -> Option<Self> {
        let text = text.trim();
        let blob = BASE64_STANDARD.decode(text.split_ascii_whitespace().nth(1)?).ok()?;
        let mut rest = fields_after_key(&blob, public)?;
        let _serial = read_u64(&mut rest)?;
        let _type = rest.split_off(..4)?;
        let _id = read_string(&mut rest)?;
        let _principals = read_string(&mut rest)?;
        let _valid_after = read_u64(&mut rest)?;
        Some(Self {
            text: text.to_owned(),
            valid_before: read_u64(&mut rest)?,
        })
    }

    pub(super) fn has_expired(&self) -> bool {
        let now = SystemTime::now().duration_since(UNIX_EPOCH);
        now.is_ok_and(|now| now.as_secs() >= self.valid_before)
    }
}

/// Returns whether `blob` is a certificate for the public key in `public`. Both arguments are in wire format.
pub(super) fn is_certificate_for(blob: &[u8], public: &[u8]) -> bool {
    fields_after_key(blob, public).is_some()
}

/// Returns the certificate fields that follow the public key, or `None` if `blob` is not a certificate for the key
/// `public`. A certificate starts with its type, a nonce, and the fields of the public key.
fn fields_after_key<'b>(mut blob: &'b [u8], mut public: &[u8]) -> Option<&'b [u8]> {
    let certificate_type = read_string(&mut blob)?;
    let _nonce = read_string(&mut blob)?;
    let key_type = read_string(&mut public)?;
    // The certificate type must be the key type plus `CERTIFICATE_SUFFIX`. For hardware keys, strip `@openssh.com`
    // first: the key type `sk-ssh-ed25519@openssh.com` has the certificate type `sk-ssh-ed25519-cert-v01@openssh.com`.
    let key_type = key_type.strip_suffix(b"@openssh.com").unwrap_or(key_type);
    if certificate_type.strip_suffix(CERTIFICATE_SUFFIX)? != key_type {
        return None;
    }
    blob.strip_prefix(public)
}

fn read_string<'b>(bytes: &mut &'b [u8]) -> Option<&'b [u8]> {
    let (length, rest) = bytes.split_first_chunk::<4>()?;
    let (text, rest) = rest.split_at_checked(usize::try_from(u32::from_be_bytes(*length)).ok()?)?;
    *bytes = rest;
    Some(text)
}

fn read_u64(bytes: &mut &[u8]) -> Option<u64> {
    let (number, rest) = bytes.split_first_chunk::<8>()?;
    *bytes = rest;
    Some(u64::from_be_bytes(*number))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn wire_string(text: &[u8]) -> Vec<u8> {
        let length = u32::try_from(text.len()).unwrap().to_be_bytes();
        [&length, text].concat()
    }

    fn public_key_blob(key_type: &str, key: &[u8]) -> Vec<u8> {
        [wire_string(key_type.as_bytes()), wire_string(key)].concat()
    }

    fn certificate_blob(certificate_type: &str, key: &[u8], valid_before: u64) -> Vec<u8> {
        [
            wire_string(certificate_type.as_bytes()),
            wire_string(b"nonce"),
            wire_string(key),
            vec![0; 8],
            vec![0, 0, 0, 1],
            wire_string(b"anna"),
            wire_string(&wire_string(b"root")),
            vec![0; 8],
            valid_before.to_be_bytes().to_vec(),
        ]
        .concat()
    }

    #[test]
    fn certificates_match_their_own_key_only() {
        for (key_type, certificate_type) in [
            ("ssh-ed25519", "ssh-ed25519-cert-v01@openssh.com"),
            ("sk-ssh-ed25519@openssh.com", "sk-ssh-ed25519-cert-v01@openssh.com"),
        ] {
            let blob = certificate_blob(certificate_type, b"one", 1);
            assert!(is_certificate_for(&blob, &public_key_blob(key_type, b"one")));
            assert!(!is_certificate_for(&blob, &public_key_blob(key_type, b"two")));
            assert!(!is_certificate_for(&blob, &public_key_blob("ssh-rsa", b"one")));
            assert!(!is_certificate_for(
                &public_key_blob(key_type, b"one"),
                &public_key_blob(key_type, b"one")
            ));
        }
        assert!(!is_certificate_for(b"", b""));
    }

    #[test]
    fn certificate_expires_at_valid_before() {
        let key = public_key_blob("ssh-ed25519", b"one");
        for (valid_before, has_expired) in [(1, true), (u64::MAX, false)] {
            let blob = certificate_blob("ssh-ed25519-cert-v01@openssh.com", b"one", valid_before);
            let text = format!(
                "ssh-ed25519-cert-v01@openssh.com {} anna\n",
                BASE64_STANDARD.encode(blob)
            );
            assert_eq!(Certificate::parse(&text, &key).unwrap().has_expired(), has_expired);
        }
        assert!(Certificate::parse("ssh-ed25519-cert-v01@openssh.com AAAA", &key).is_none());
    }
}
