use base64::Engine as _;
use base64::alphabet;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use base64::prelude::BASE64_STANDARD_NO_PAD;
use sha2::{Digest as _, Sha256};
use std::fmt;
use std::str::FromStr;

/// A base64 engine that decodes text with and without padding. Known-hosts files use padding, and fingerprints don't.
pub(crate) const BASE64_ANY_PADDING: GeneralPurpose = GeneralPurpose::new(
    &alphabet::STANDARD,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// The SHA-256 fingerprint of an SSH host key. The text format is that of OpenSSH: `SHA256:` followed by unpadded
/// base64.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Fingerprint([u8; 32]);

/// The error returned when a text is not a valid fingerprint.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum FingerprintError {
    /// The text doesn't start with `SHA256:`.
    #[error("invalid fingerprint {text:?}: expected it to start with `SHA256:`")]
    Algorithm {
        /// The invalid text.
        text: String,
    },
    /// The part after `SHA256:` doesn't encode 32 bytes.
    #[error("invalid fingerprint {text:?}: expected 43 base64 characters after `SHA256:`")]
    Digest {
        /// The invalid text.
        text: String,
    },
}

impl Fingerprint {
    /// Computes the fingerprint of a public key. `blob` is the key in SSH wire format.
    #[must_use]
    pub fn of(blob: &[u8]) -> Self {
        Self(Sha256::digest(blob).into())
    }
}

impl FromStr for Fingerprint {
    type Err = FingerprintError;

    fn from_str(text: &str) -> Result<Self, FingerprintError> {
        let Some(digest) = text.strip_prefix("SHA256:") else {
            return Err(FingerprintError::Algorithm { text: text.to_owned() });
        };
        BASE64_ANY_PADDING
            .decode(digest)
            .ok()
            .and_then(|bytes| bytes.try_into().ok())
            .map(Self)
            .ok_or_else(|| FingerprintError::Digest { text: text.to_owned() })
    }
}

impl fmt::Display for Fingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "SHA256:{}", BASE64_STANDARD_NO_PAD.encode(self.0))
    }
}

impl fmt::Debug for Fingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_and_prints_openssh_fingerprints() {
        let text = "SHA256:+DiY3wvvV6TuJJhbpZisF/zLDA0zPMSvHdkr4UvCOqU";
        let fingerprint: Fingerprint = text.parse().unwrap();
        assert_eq!(fingerprint.to_string(), text);
        assert_eq!(format!("{text}=").parse(), Ok(fingerprint));
    }

    #[test]
    fn rejects_invalid_fingerprints() {
        for text in [
            "",
            "SHA256:",
            "MD5:16:27:ac:a5",
            "sha256:+DiY3wvvV6TuJJhbpZisF/zLDA0zPMSvHdkr4UvCOqU",
            "SHA256:+DiY3wvvV6TuJJhbpZisF/zLDA0zPMSvHdkr4UvCOq",
            "SHA256:+DiY3wvvV6TuJJhbpZisF/zLDA0zPMSvHdkr4UvCOqUAA",
            "SHA256:!!!!3wvvV6TuJJhbpZisF/zLDA0zPMSvHdkr4UvCOqU",
            " SHA256:+DiY3wvvV6TuJJhbpZisF/zLDA0zPMSvHdkr4UvCOqU",
        ] {
            assert!(text.parse::<Fingerprint>().is_err(), "{text:?}");
        }
    }
}
