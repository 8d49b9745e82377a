//! Finds the non-secret parts of private keys, such as `-----BEGIN …` lines, algorithm names and public keys. These
//! parts also occur in certificates, so they must not be redacted.

use base64::Engine as _;
use base64::engine::GeneralPurpose;
use base64::engine::general_purpose::GeneralPurposeConfig;
use std::ops::Range;

const PEM_BEGIN: &str = "-----BEGIN ";
const PEM_END: &str = "-----END ";
const DASHES: &str = "-----";

/// Returns the non-secret byte ranges of a PEM text, in order. Returns an empty list if the text is not in PEM format.
pub(super) fn find_non_secret_ranges(text: &str) -> Vec<Range<usize>> {
    let holds_key = text.contains("PRIVATE KEY");
    let mut parts = Vec::new();
    let mut position = 0;
    while let Some(block) = PemBlock::find(text, position) {
        position = block.end;
        if block.label.contains("PRIVATE KEY") {
            let secret = block.find_secret_range(text).unwrap_or_else(|| block.body.clone());
            parts.extend([block.start..secret.start, secret.end..block.end]);
        } else if holds_key {
            parts.push(block.start..block.end);
        } else {
            parts.extend([block.start..block.body.start, block.body.end..block.end]);
        }
    }
    parts
}

/// A block between the lines `-----BEGIN LABEL-----` and `-----END LABEL-----`.
struct PemBlock<'t> {
    label: &'t str,
    start: usize,
    body: Range<usize>,
    end: usize,
}

impl<'t> PemBlock<'t> {
    /// Finds the first block in `text` that starts at or after `position`.
    fn find(text: &'t str, position: usize) -> Option<Self> {
        let start = position + text.get(position..)?.find(PEM_BEGIN)?;
        let label_start = start + PEM_BEGIN.len();
        let label = &text[label_start..label_start + text[label_start..].find(DASHES)?];
        let body_start = label_start + label.len() + DASHES.len();
        let body_end = body_start + text[body_start..].find(PEM_END)?;
        let end_label = body_end + PEM_END.len();
        let end = end_label + text[end_label..].find(DASHES)? + DASHES.len();
        Some(Self {
            label,
            start,
            body: body_start..body_end,
            end,
        })
    }

    /// Returns the byte range in `text` that encodes the secret part of the key, or `None` if the key format is
    /// unknown.
    fn find_secret_range(&self, text: &str) -> Option<Range<usize>> {
        let (mut positions, mut encoded) = (Vec::new(), Vec::new());
        let mut characters = text[self.body.clone()].char_indices();
        while let Some((offset, c)) = characters.next() {
            if c == '\\' {
                // Skip an escaped line break, such as `\n` in JSON.
                characters.by_ref().find(|(_, c)| *c != '\\');
            } else if !c.is_whitespace() && c != '=' {
                positions.push(self.body.start + offset);
                encoded.push(u8::try_from(c).ok()?);
            }
        }
        let unpadded =
            GeneralPurposeConfig::new().with_decode_padding_mode(base64::engine::DecodePaddingMode::Indifferent);
        let engine = GeneralPurpose::new(&base64::alphabet::STANDARD, unpadded);
        let key = engine.decode(encoded).ok()?;
        let secret = if key.starts_with(OPENSSH_MAGIC) {
            openssh_key_secret_range(&key)?
        } else {
            der_key_secret_range(&key, 0..key.len())?
        };
        // Convert the secret's byte range in the decoded key to character positions in the base64 text. Each character
        // encodes six bits.
        let first = secret.start * 8 / 6;
        let last = (secret.end * 8).div_ceil(6).checked_sub(1)?;
        Some(*positions.get(first)?..*positions.get(last)? + 1)
    }
}

/// Returns the byte range of the secret part of a key in PKCS #8, PKCS #1 or SEC 1 format.
fn der_key_secret_range(key: &[u8], within: Range<usize>) -> Option<Range<usize>> {
    const INTEGER: u8 = 2;
    const OCTET_STRING: u8 = 4;
    const SEQUENCE: u8 = 0x30;
    let (SEQUENCE, fields) = parse_der_value(key, within.start)? else {
        return None;
    };
    let mut values = Vec::new();
    let mut position = fields.start;
    while position < fields.end {
        let (tag, content) = parse_der_value(key, position)?;
        position = content.end;
        values.push((tag, content));
    }
    let tags: Vec<u8> = values.iter().map(|(tag, _)| *tag).collect();
    match tags.as_slice() {
        // PKCS #8 layout: version, algorithm, nested private key.
        [INTEGER, SEQUENCE, OCTET_STRING, ..] => {
            let inner = values[2].1.clone();
            match parse_der_value(key, inner.start) {
                Some((OCTET_STRING, content)) => Some(content),
                _ => der_key_secret_range(key, inner.clone()).or(Some(inner)),
            }
        }
        // Encrypted PKCS #8 layout: algorithm, encrypted key. SEC 1 layout: version, private key.
        [SEQUENCE | INTEGER, OCTET_STRING, ..] => Some(values[1].1.clone()),
        // RSA layout: version, modulus and public exponent, followed by the secret numbers.
        [INTEGER, INTEGER, INTEGER, INTEGER, ..] => Some(values[3].1.start..fields.end),
        _ => None,
    }
}

/// Returns the tag of the DER value at `position`, and the byte range of its content.
fn parse_der_value(der: &[u8], position: usize) -> Option<(u8, Range<usize>)> {
    let (tag, first) = (*der.get(position)?, usize::from(*der.get(position + 1)?));
    let start = position + 2;
    let (start, length) = if first < 0x80 {
        (start, first)
    } else {
        let bytes = der
            .get(start..start + (first & 0x7f))
            .filter(|bytes| bytes.len() <= 4)?;
        let length = bytes.iter().fold(0, |length, byte| length << 8 | usize::from(*byte));
        (start + bytes.len(), length)
    };
    let end = start.checked_add(length).filter(|end| *end <= der.len())?;
    Some((tag, start..end))
}

const OPENSSH_MAGIC: &[u8] = b"openssh-key-v1\0";

/// Returns the byte range of the secret part of a key in OpenSSH format.
fn openssh_key_secret_range(key: &[u8]) -> Option<Range<usize>> {
    let string = |position: usize| {
        let length = u32::from_be_bytes(key.get(position..position + 4)?.try_into().ok()?);
        let start = position + 4;
        let end = start.checked_add(usize::try_from(length).ok()?)?;
        (end <= key.len()).then_some(start..end)
    };
    let cipher = string(OPENSSH_MAGIC.len())?;
    let derivation = string(cipher.end)?;
    let options = string(derivation.end)?;
    // Skip the four-byte key count, which is always 1.
    let public = string(options.end + 4)?;
    let private = string(public.end)?;
    if &key[cipher] != b"none" {
        return Some(private);
    }
    // Skip the two four-byte check numbers at the start of the private section.
    let algorithm = string(private.start + 8)?;
    let (public_fields, secret_fields) = match &key[algorithm.clone()] {
        b"ssh-ed25519" => (1, 1),
        b"ssh-rsa" => (2, 4),
        name if name.starts_with(b"ecdsa-") => (2, 1),
        _ => return Some(algorithm.end..private.end),
    };
    let skip = |position: usize, fields: usize| (0..fields).try_fold(position, |at, _| Some(string(at)?.end));
    let start = skip(algorithm.end, public_fields)?;
    let end = skip(start, secret_fields)?;
    // An Ed25519 private key ends with a copy of the 32-byte public key, which is not secret.
    let repeated = if key[algorithm] == *b"ssh-ed25519" { 32 } else { 0 };
    Some(start + 4..end.checked_sub(repeated)?)
}
