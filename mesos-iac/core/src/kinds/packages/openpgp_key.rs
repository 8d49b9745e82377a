use crate::kinds::prelude::*;

/// An OpenPGP public key that a definition supplies as a signing key.
pub(super) struct PublicKey {
    pub(super) content: Content,
    /// `true` if the key is ASCII-armored text, `false` if it is binary.
    pub(super) is_armored: bool,
}

impl PublicKey {
    /// Resolves and validates a key. If the key is rejected, the closure `invalid` turns the reason into an error.
    pub(super) fn read(source: ContentSource, host: &HostView<'_>, invalid: impl Fn(&str) -> Error) -> Result<Self> {
        let content = source.resolve(host)?;
        let bytes = content.plain_bytes().ok_or_else(|| {
            invalid("the signing key is declared as a `Secret`; expected a public key as plain content")
        })?;
        let is_armored = is_armored(&bytes).ok_or_else(|| invalid("the signing key is not an OpenPGP public key"))?;
        Ok(Self { content, is_armored })
    }
}

/// Returns whether a public key is ASCII-armored, or `None` if it is not a public key.
fn is_armored(key: &[u8]) -> Option<bool> {
    let text = std::str::from_utf8(key).unwrap_or_default();
    if text.trim_start().starts_with("-----BEGIN PGP PUBLIC KEY BLOCK-----") {
        return Some(true);
    }
    // A binary key starts with a public-key packet tag: 0x98-0x9b in the old format, 0xc6 in the new one.
    matches!(key.first(), Some(0x98..=0x9b | 0xc6)).then_some(false)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn detects_public_keys() {
        assert_eq!(is_armored(b"-----BEGIN PGP PUBLIC KEY BLOCK-----\n"), Some(true));
        assert_eq!(is_armored(&[0x99, 0x01, 0x0d]), Some(false));
        assert_eq!(is_armored(&[0xc6, 0x33]), Some(false));
    }

    #[test]
    fn rejects_secret_keys_and_other_data() {
        for invalid in [
            b"".as_slice(),
            b"-----BEGIN PGP PRIVATE KEY BLOCK-----",
            b"<html>",
            &[0x95, 0x01],
            &[0xc5, 0x58],
            "\u{feff}-----BEGIN".as_bytes(),
            "ä".as_bytes(),
        ] {
            assert_eq!(is_armored(invalid), None);
        }
    }
}
