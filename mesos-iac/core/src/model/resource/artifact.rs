use crate::model::{PathAttributes, SystemError};
use crate::words::AbsPath;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use sha2::{Digest as _, Sha256};
use std::fmt;
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::str::FromStr;

/// Name of the marker file that records which archive was unpacked into a directory.
const MARKER_FILE_NAME: &str = ".mesos-iac-archive";

/// A SHA-256 digest: 64 hexadecimal digits.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Sha256Digest(String);

/// The error returned when a text is not a valid SHA-256 digest.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("invalid SHA-256 digest {0:?}: expected 64 hexadecimal digits, as printed by `sha256sum`")]
pub struct Sha256DigestError(String);

impl Sha256Digest {
    /// Computes the digest of `content`.
    #[must_use]
    pub fn of(content: &[u8]) -> Self {
        Self(crate::model::hex(&Sha256::digest(content)))
    }

    /// Checks that a file's digest, `actual`, equals `self`. `source` is the file's path or URL, and appears in the
    /// error message.
    ///
    /// # Errors
    /// The digests differ.
    pub fn require(&self, source: &str, actual: &Self) -> Result<(), SystemError> {
        if self == actual {
            return Ok(());
        }
        Err(SystemError::Other(format!(
            "checksum mismatch of {source}: expected sha256 {self}, got {actual}"
        )))
    }
}

impl From<Sha256> for Sha256Digest {
    fn from(digest: Sha256) -> Self {
        Self(crate::model::hex(&digest.finalize()))
    }
}

impl FromStr for Sha256Digest {
    type Err = Sha256DigestError;

    fn from_str(text: &str) -> Result<Self, Sha256DigestError> {
        if text.len() == 64 && text.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            Ok(Self(text.to_ascii_lowercase()))
        } else {
            Err(Sha256DigestError(text.to_owned()))
        }
    }
}

impl fmt::Display for Sha256Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl Serialize for Sha256Digest {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.0)
    }
}

impl<'de> Deserialize<'de> for Sha256Digest {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(de::Error::custom)
    }
}

/// A file to download.
#[derive(Debug, Clone, Copy)]
pub struct Fetch<'a> {
    /// The URL to download from.
    pub url: &'a str,
    /// The expected digest.
    pub sha256: &'a Sha256Digest,
    /// The owner, group and mode of the file.
    pub attributes: &'a PathAttributes,
}

/// A source of files that a host can request from the cluster program during a run, such as the packages of a mirror.
pub trait Uploads: fmt::Debug + Send + Sync + UnwindSafe + RefUnwindSafe {
    /// Writes the file whose digest is `sha256` to `target`. The caller verifies the content.
    ///
    /// # Errors
    /// The file cannot be read, transferred or written.
    fn copy(&self, sha256: &Sha256Digest, target: &mut dyn std::io::Write) -> std::io::Result<()>;
}

/// An archive to unpack.
#[derive(Debug, Clone, Copy)]
pub struct Unpack<'a> {
    /// The archive, in any format that `tar` supports.
    pub archive: &'a AbsPath,
    /// The expected digest.
    pub sha256: &'a Sha256Digest,
    /// The number of leading path components to strip from the names in the archive.
    pub strip: u32,
    /// The owner, group and mode of the directory that the archive is unpacked into.
    pub attributes: &'a PathAttributes,
    /// True if the entries that no archive has brought go to the host's `originals`, instead of staying in place.
    pub is_exclusive: bool,
}

/// Name of the file that lists the entries that an archive has brought into its directory.
pub(crate) const ARCHIVE_LIST: &str = ".mesos-iac-archive-entries";

impl Unpack<'_> {
    /// Returns the path of the marker file in `directory`. The marker file records which archive was unpacked there.
    ///
    /// # Errors
    /// The path is too long.
    pub fn marker_in(&self, directory: &AbsPath) -> Result<AbsPath, SystemError> {
        archive_marker(directory)
    }

    /// Returns the content of the marker file: the archive's digest and the number of stripped path components.
    #[must_use]
    pub fn marker_text(&self) -> String {
        format!("sha256 {}\nstrip {}\n", self.sha256, self.strip)
    }
}

/// Returns the path of the file that records which archive was unpacked to `directory`.
pub(crate) fn archive_marker(directory: &AbsPath) -> Result<AbsPath, SystemError> {
    directory
        .join(MARKER_FILE_NAME)
        .map_err(|error| SystemError::Other(error.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digest_parsing_ignores_case() {
        let digest = Sha256Digest::of(b"");
        assert_eq!(
            digest.to_string(),
            "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
        );
        assert_eq!(digest.to_string().to_uppercase().parse(), Ok(digest.clone()));
        for text in ["", "e3b0", &"g".repeat(64), &"ä".repeat(32)] {
            assert!(text.parse::<Sha256Digest>().is_err());
        }
        let json = serde_json::to_string(&digest).unwrap();
        assert_eq!(serde_json::from_str::<Sha256Digest>(&json).unwrap(), digest);
        let error = digest.require("x", &Sha256Digest::of(b"x")).unwrap_err().to_string();
        assert!(
            error.starts_with("checksum mismatch of x: expected sha256 e3b0c442"),
            "{error}"
        );
    }
}
