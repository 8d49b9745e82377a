//! The large texts of a run. All hosts share them, and a host gets one only if it asks.

use crate::agent::{Frame, encode};
use crate::model::Sha256Digest;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

/// The encoded frames of the texts, by their digests. Clones share the texts.
#[derive(Debug, Clone, Default)]
pub(crate) struct LargeTexts(Arc<Mutex<BTreeMap<String, Arc<[u8]>>>>);

impl LargeTexts {
    pub(crate) fn add(&self, text: Vec<u8>) {
        let digest = Sha256Digest::of(&text).to_string();
        let mut frames = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        // The text was a frame before, so it fits into one.
        frames
            .entry(digest)
            .or_insert_with(|| encode(&Frame::Blob(text)).unwrap_or_default().into());
    }

    pub(super) fn frame(&self, digest: &str) -> Option<Arc<[u8]>> {
        self.0
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .get(digest)
            .cloned()
    }
}
