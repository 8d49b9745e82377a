//! Holds equal content once, however many hosts declare it.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError, Weak};

/// Shorter content is not worth the lookup.
const MIN_SHARED_BYTES: usize = 1024;

/// Number of earlier contents of the same length that a new one is compared with. Comparing is much faster than
/// hashing, and the limit keeps the time linear if all hosts differ.
const MAX_CANDIDATES: usize = 8;

/// The contents in use, by length. The most recently used one comes first.
type Pool<T> = Mutex<BTreeMap<usize, Vec<Weak<T>>>>;

/// Text or bytes that share their memory with equal ones.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Shared<T>(pub(super) Arc<T>);

impl<T: AsRef<[u8]>> Shared<T> {
    fn new(value: T, pool: &Pool<T>) -> Self {
        let bytes = value.as_ref();
        if bytes.len() < MIN_SHARED_BYTES {
            return Self(Arc::new(value));
        }
        let mut pool = pool.lock().unwrap_or_else(PoisonError::into_inner);
        let candidates = pool.entry(bytes.len()).or_default();
        let known = candidates
            .iter()
            .filter_map(Weak::upgrade)
            .find(|known| (**known).as_ref() == bytes);
        let shared = known.unwrap_or_else(|| Arc::new(value));
        candidates.retain(|other| other.strong_count() > 0 && other.as_ptr() != Arc::as_ptr(&shared));
        candidates.insert(0, Arc::downgrade(&shared));
        candidates.truncate(MAX_CANDIDATES);
        drop(pool);
        Self(shared)
    }
}

impl From<String> for Shared<String> {
    fn from(text: String) -> Self {
        static POOL: Pool<String> = Mutex::new(BTreeMap::new());
        Self::new(text, &POOL)
    }
}

impl From<Vec<u8>> for Shared<Vec<u8>> {
    fn from(bytes: Vec<u8>) -> Self {
        static POOL: Pool<Vec<u8>> = Mutex::new(BTreeMap::new());
        Self::new(bytes, &POOL)
    }
}

impl<T> std::ops::Deref for Shared<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

impl<T: fmt::Debug> fmt::Debug for Shared<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl Serialize for Shared<String> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self)
    }
}

impl<'de> Deserialize<'de> for Shared<String> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer).map(Self::from)
    }
}

impl Serialize for Shared<Vec<u8>> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&BASE64.encode(&**self))
    }
}

impl<'de> Deserialize<'de> for Shared<Vec<u8>> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let decoded = BASE64.decode(String::deserialize(deserializer)?);
        decoded
            .map(Self::from)
            .map_err(|error| de::Error::custom(format!("cannot decode the content: {error}")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_content_is_held_once() {
        let [one, other, again] = ["a", "b", "a"].map(|letter| Shared::from(letter.repeat(5000)));
        assert!(Arc::ptr_eq(&one.0, &again.0));
        assert_eq!(*other, "b".repeat(5000));
    }
}
