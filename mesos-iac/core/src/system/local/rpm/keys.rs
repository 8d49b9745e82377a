//! Imports, checks and removes the signing keys in rpm's database.

use super::runner::retry_while_locked;
use super::sqlite::read_big_endian;
use super::{Result, Rpm};
use crate::model::{SystemError, hex};
use base64::Engine as _;
use sha1::{Digest as _, Sha1};

/// Name of the pseudo-package in which rpm stores each key. The version of the pseudo-package is the last part of the
/// key's fingerprint.
const KEY_PACKAGE: &str = "gpg-pubkey";

impl Rpm {
    pub(super) fn imported_keys(&self) -> Result<Vec<String>> {
        self.database.versions(KEY_PACKAGE)
    }

    /// Returns whether rpm has imported the keys that `file` contains.
    pub(super) fn has_imported_keys(&self, file: &str) -> Result<bool> {
        let imported = self.imported_keys()?;
        let ids = imported.iter().filter_map(|version| version.split('-').next());
        let is_known = |fingerprint: &String| ids.clone().any(|id| fingerprint.ends_with(id));
        Ok(fingerprints(&self.read_text(file)?).iter().all(is_known))
    }

    /// Imports the keys from a file or URL.
    pub(super) fn import_keys(&self, location: &str) -> Result<()> {
        let is_remote = location.contains("://") && !location.starts_with("file://");
        match retry_while_locked(|| self.database.run_rpm_checked(&["--import", location])) {
            // rpm prints the same message whether the download failed or curl is not installed. So the hint names both
            // causes.
            Err(error) if is_remote && error.to_string().contains("import read failed") => {
                Err(SystemError::Other(format!(
                    "{error}; rpm downloads keys with curl: check the URL, and order `package(\"curl\")` before the \
                 repository with `.before(…)`"
                )))
            }
            result => result.map(drop),
        }
    }

    pub(super) fn remove_keys_except(&self, kept: &[String]) -> Result<()> {
        for version in self.imported_keys()?.iter().filter(|version| !kept.contains(version)) {
            retry_while_locked(|| {
                self.database
                    .run_rpm_checked(&["--erase", &format!("{KEY_PACKAGE}-{version}")])
            })?;
        }
        Ok(())
    }
}

/// Returns the fingerprint of the first key in each ASCII-armored block. Only OpenPGP version 4 keys are supported.
fn fingerprints(text: &str) -> Vec<String> {
    let blocks = text.split("-----BEGIN PGP PUBLIC KEY BLOCK-----").skip(1);
    let fingerprints = blocks.filter_map(|block| {
        let lines = block
            .lines()
            .map(str::trim)
            .take_while(|line| !line.starts_with(['=', '-']));
        let encoded: String = lines.filter(|line| !line.contains(':')).collect();
        let packets = base64::engine::general_purpose::STANDARD.decode(encoded).ok()?;
        let key = parse_first_key(&packets).filter(|key| key.starts_with(&[4]))?;
        let length = u16::try_from(key.len()).ok()?.to_be_bytes();
        Some(hex(&Sha1::digest([&[0x99][..], &length, key].concat())))
    });
    fingerprints.collect()
}

/// Returns the body of the first OpenPGP packet, if that packet is a public key. RFC 4880, section 4.2, defines how
/// packet lengths are encoded.
fn parse_first_key(packets: &[u8]) -> Option<&[u8]> {
    let (start, length) = match packets {
        [0x98, ..] | [0xc6, 0..192, ..] => (2, read_big_endian(packets, 1, 1)?),
        [0x99, ..] => (3, read_big_endian(packets, 1, 2)?),
        [0xc6, 192..224, ..] => (3, read_big_endian(packets, 1, 2)? - (192 << 8) + 192),
        [0xc6, 255, ..] => (6, read_big_endian(packets, 2, 4)?),
        _ => return None,
    };
    packets.get(start..)?.get(..length)
}
