//! Sends large texts separately from the JSON of a message. The JSON contains only the digests of those texts. A text
//! that many resources share is sent only once.

use super::frame::Frame;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde_json::Value as Json;
use sha2::{Digest as _, Sha256};
use std::collections::{BTreeMap, BTreeSet};

/// Minimum size, in bytes, of a text that is sent separately as a blob.
const MIN_BLOB_BYTES: usize = 32 * 1024;

/// JSON field that replaces a large text. Its value is the digest of the text.
const DIGEST_FIELD: &str = "mesos_iac.blob";

/// Returns whether encoded JSON may contain a string that is large enough to be sent as a blob.
pub(crate) fn may_have_large_text(json: &[u8]) -> bool {
    let mut is_escaped = false;
    let is_quote = |byte: &u8| {
        let is_quote = *byte == b'"' && !is_escaped;
        is_escaped = *byte == b'\\' && !is_escaped;
        is_quote
    };
    json.split(is_quote).any(|part| part.len() >= MIN_BLOB_BYTES)
}

/// Moves the large texts of a message to `blobs`, and leaves their digests in the message.
pub(crate) fn extract_large_texts(json: &mut Json, blobs: &mut BTreeMap<String, Vec<u8>>) {
    match json {
        Json::String(text) if text.len() >= MIN_BLOB_BYTES => {
            let digest = crate::model::hex(&Sha256::digest(text.as_bytes()));
            blobs
                .entry(digest.clone())
                .or_insert_with(|| std::mem::take(text).into_bytes());
            *json = serde_json::json!({ DIGEST_FIELD: digest });
        }
        Json::Array(items) => items.iter_mut().for_each(|item| extract_large_texts(item, blobs)),
        Json::Object(map) => map.values_mut().for_each(|value| extract_large_texts(value, blobs)),
        _ => {}
    }
}

/// Replaces the digests in a message with their texts.
///
/// # Errors
/// The blob for a digest is missing, or is not UTF-8.
pub(crate) fn restore_large_texts(json: &mut Json, blobs: &BTreeMap<String, Vec<u8>>) -> Result<(), String> {
    match json {
        Json::Object(map) => {
            if map.len() == 1
                && let Some(Json::String(digest)) = map.get(DIGEST_FIELD)
            {
                let bytes = blobs
                    .get(digest)
                    .ok_or_else(|| format!("missing content with digest {digest}"))?;
                *json = Json::String(
                    String::from_utf8(bytes.clone())
                        .map_err(|_| format!("the content with digest {digest} is not UTF-8"))?,
                );
                return Ok(());
            }
            map.values_mut().try_for_each(|value| restore_large_texts(value, blobs))
        }
        Json::Array(items) => items.iter_mut().try_for_each(|item| restore_large_texts(item, blobs)),
        _ => Ok(()),
    }
}

/// Adds the missing texts of a message that the file of their resource already has. Collects the digests of the other
/// missing texts in `missing`. `path` is that of the surrounding resource.
pub(super) fn load_from_files(
    json: &Json,
    path: Option<&str>,
    blobs: &mut BTreeMap<String, Vec<u8>>,
    missing: &mut BTreeSet<String>,
) {
    let is_file = |path: &&str| {
        std::fs::metadata(path).is_ok_and(|file| file.is_file() && file.len() <= crate::model::MOST_BYTES)
    };
    match json {
        Json::Object(map) => {
            let Some(Json::String(digest)) = map.get(DIGEST_FIELD) else {
                let path = map.get("path").and_then(Json::as_str).or(path);
                return map
                    .values()
                    .for_each(|value| load_from_files(value, path, blobs, missing));
            };
            if blobs.contains_key(digest) {
                return;
            }

            let content = path.filter(is_file).and_then(|path| std::fs::read(path).ok());
            let text =
                content.map(|bytes| String::from_utf8(bytes).unwrap_or_else(|error| BASE64.encode(error.as_bytes())));
            if let Some(text) = text.filter(|text| crate::model::hex(&Sha256::digest(text)) == *digest) {
                blobs.insert(digest.clone(), text.into_bytes());
                missing.remove(digest);
            } else {
                missing.insert(digest.clone());
            }
        }
        Json::Array(items) => items
            .iter()
            .for_each(|item| load_from_files(item, path, blobs, missing)),
        _ => {}
    }
}

/// Stores a received blob under its digest. Computes the digest instead of trusting a digest from the sender.
pub(crate) fn store_by_digest(bytes: Vec<u8>, blobs: &mut BTreeMap<String, Vec<u8>>) {
    blobs.insert(crate::model::hex(&Sha256::digest(&bytes)), bytes);
}

/// Wraps each blob in a frame.
pub(super) fn into_frames(blobs: BTreeMap<String, Vec<u8>>) -> impl Iterator<Item = Frame> {
    blobs.into_values().map(Frame::Blob)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_text_with_escaped_quotes_is_detected() {
        let is_large = |texts: Vec<String>| may_have_large_text(&serde_json::to_vec(&texts).unwrap());
        assert!(is_large(vec!["\"".repeat(MIN_BLOB_BYTES)]));
        assert!(!is_large(vec!["a\\".to_owned(); MIN_BLOB_BYTES]));
    }

    #[test]
    fn extracted_texts_are_restored() {
        let large = "x".repeat(MIN_BLOB_BYTES);
        let original = serde_json::json!({ "a": [large, "small"], "b": { "c": large } });
        let (mut json, mut blobs) = (original.clone(), BTreeMap::new());
        extract_large_texts(&mut json, &mut blobs);
        assert_eq!(blobs.len(), 1);
        assert!(json.to_string().len() < 300);
        let mut received = BTreeMap::new();
        blobs
            .into_values()
            .for_each(|bytes| store_by_digest(bytes, &mut received));
        restore_large_texts(&mut json, &received).unwrap();
        assert_eq!(json, original);
    }

    #[test]
    fn missing_blob_is_an_error() {
        assert!(DIGEST_FIELD.starts_with(crate::words::secret::OWN_FIELDS));
        let mut json = serde_json::json!({ DIGEST_FIELD: "00" });
        assert!(restore_large_texts(&mut json, &BTreeMap::new()).is_err());
    }
}
