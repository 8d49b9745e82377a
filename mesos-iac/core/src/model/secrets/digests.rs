//! Recognizes secrets in text without knowing their values.
//!
//! A secret is kept as the lengths and keyed digests of its pieces, such as its lines. Arbitrary fragments get no
//! digests, because overlapping ones would let a reader of the digests recover the value byte by byte.

use super::redactor::recognizable_pieces;
use crate::collect::CollectTree as _;
use hmac::{Hmac, KeyInit as _, Mac as _};
use sha2::{Digest as _, Sha256};
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::fmt;
use std::ops::Range;

const MAX_VALUES: usize = 4096;
const MAX_PIECES: usize = 65_536;

/// Multiplier of the rolling hash. Any large odd number works.
const HASH_BASE: u64 = 0x9e37_79b9_7f4a_7c15;
const FILTER_SIZE: usize = 1 << 16;

/// A shortened HMAC-SHA-256.
pub(crate) type KeyedDigest = [u8; 8];

/// The digests of the secrets that a host has held, oldest first.
#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) struct SecretDigests {
    key: [u8; 32],
    values: Vec<DigestedValue>,
    /// Digest of the ledger entries whose secrets are all included.
    pub(crate) covered_entries: KeyedDigest,
}

#[derive(Clone, PartialEq, Eq)]
struct DigestedValue {
    source: KeyedDigest,
    whole: KeyedDigest,
    pieces: Vec<Piece>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
struct Piece {
    length: u32,
    /// A cheap hash, which spares the scan nearly all computations of `digest`.
    tag: u32,
    digest: KeyedDigest,
}

impl fmt::Debug for SecretDigests {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "digests of {} secrets", self.values.len())
    }
}

impl SecretDigests {
    pub(crate) fn with_key(key: [u8; 32]) -> Self {
        Self { key, ..Self::default() }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.values.is_empty()
    }

    pub(crate) fn digest(&self, bytes: &[u8]) -> KeyedDigest {
        keyed_digest(&self.key, bytes)
    }

    pub(crate) fn contains(&self, value: &[u8]) -> bool {
        let whole = self.digest(value);
        self.values.iter().any(|known| known.whole == whole)
    }

    /// Adds a value of the secret named `source`.
    pub(crate) fn add(&mut self, source: &str, value: &[u8]) {
        if self.contains(value) {
            return;
        }
        let to_piece = |text: &String| {
            Some(Piece {
                length: u32::try_from(text.len()).ok()?,
                tag: tag(seed(&self.key), text.bytes().fold(0, extend_hash)),
                digest: self.digest(text.as_bytes()),
            })
        };
        let texts = recognizable_pieces(&String::from_utf8_lossy(value));
        let pieces = texts.iter().filter_map(to_piece).collect();
        self.values.push(DigestedValue {
            source: self.digest(source.as_bytes()),
            whole: self.digest(value),
            pieces,
        });
        while self.values.len() > MAX_VALUES || self.pieces().count() > MAX_PIECES {
            self.drop_one_value();
        }
    }

    /// Drops the oldest value of the source that takes the most room, so that an hourly token displaces no password.
    fn drop_one_value(&mut self) {
        let mut room = BTreeMap::<KeyedDigest, usize>::new();
        for value in &self.values {
            *room.entry(value.source).or_default() += value.pieces.len() + MAX_PIECES / MAX_VALUES;
        }
        let most = room.values().max();
        let oldest = self.values.iter().position(|value| room.get(&value.source) == most);
        self.values.remove(oldest.unwrap_or_default());
    }

    fn pieces(&self) -> impl Iterator<Item = &Piece> {
        self.values.iter().flat_map(|value| &value.pieces)
    }

    /// Returns all fields in their order, with little-endian numbers, followed by a SHA-256 checksum.
    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        let mut bytes = [&self.key[..], &self.covered_entries].concat();
        for value in &self.values {
            bytes.extend([value.source, value.whole, (value.pieces.len() as u64).to_le_bytes()].as_flattened());
            for piece in &value.pieces {
                bytes.extend([piece.length, piece.tag].map(u32::to_le_bytes).as_flattened());
                bytes.extend(piece.digest);
            }
        }
        let checksum = Sha256::digest(&bytes);
        bytes.extend_from_slice(&checksum);
        bytes
    }

    /// Reads the result of [`Self::to_bytes`]. Returns `None` if the bytes are damaged.
    pub(crate) fn from_bytes(bytes: &[u8]) -> Option<Self> {
        fn take<const N: usize>(rest: &mut &[u8]) -> Option<[u8; N]> {
            rest.split_off(..N)?.try_into().ok()
        }
        let (mut body, checksum) = bytes.split_last_chunk::<32>()?;
        if Sha256::digest(body)[..] != checksum[..] {
            return None;
        }
        let rest = &mut body;
        let mut digests = Self::with_key(take(rest)?);
        digests.covered_entries = take(rest)?;
        while !rest.is_empty() {
            let (source, whole, count) = (take(rest)?, take(rest)?, u64::from_le_bytes(take(rest)?));
            let read_piece = |_| {
                Some(Piece {
                    length: u32::from_le_bytes(take(rest)?),
                    tag: u32::from_le_bytes(take(rest)?),
                    digest: take(rest)?,
                })
            };
            let pieces = (0..count).map(read_piece).collect::<Option<_>>()?;
            digests.values.push(DigestedValue { source, whole, pieces });
        }
        Some(digests)
    }

    pub(crate) fn scanner(&self) -> DigestScanner {
        let mut filter = vec![false; FILTER_SIZE];
        for piece in self.pieces() {
            filter[piece.tag as usize % FILTER_SIZE] = true;
        }
        let lengths: BTreeSet<u32> = self.pieces().map(|piece| piece.length).collect_tree();
        let with_power = |length: u32| (length as usize, HASH_BASE.wrapping_pow(length));
        DigestScanner {
            key: self.key,
            lengths: lengths.into_iter().map(with_power).collect(),
            filter,
            tags: self.pieces().map(|piece| piece.tag).collect(),
            digests: self.pieces().map(|piece| piece.digest).collect(),
        }
    }
}

/// The search index of [`SecretDigests`].
#[derive(Clone)]
pub(crate) struct DigestScanner {
    key: [u8; 32],
    /// The lengths of the pieces in ascending order, each with that power of [`HASH_BASE`].
    lengths: Vec<(usize, u64)>,
    /// Marks the last bits of each tag.
    filter: Vec<bool>,
    tags: HashSet<u32>,
    digests: HashSet<KeyedDigest>,
}

impl DigestScanner {
    /// Returns the byte range of each piece in `line`.
    pub(crate) fn find(&self, line: &str) -> Vec<Range<usize>> {
        let (bytes, seed) = (line.as_bytes(), seed(&self.key));
        let mut prefixes = vec![0; bytes.len() + 1];
        for (index, byte) in bytes.iter().enumerate() {
            prefixes[index + 1] = extend_hash(prefixes[index], *byte);
        }
        let mut found = Vec::new();
        for &(length, power) in self.lengths.iter().take_while(|(length, _)| *length <= bytes.len()) {
            for (start, (before, after)) in prefixes.iter().zip(&prefixes[length..]).enumerate() {
                let tag = tag(seed, after.wrapping_sub(before.wrapping_mul(power)));
                if self.filter[tag as usize % FILTER_SIZE]
                    && self.tags.contains(&tag)
                    && let Some(text) = line.get(start..start + length)
                    && self.digests.contains(&keyed_digest(&self.key, text.as_bytes()))
                {
                    found.push(start..start + length);
                }
            }
        }
        found
    }
}

fn keyed_digest(key: &[u8; 32], bytes: &[u8]) -> KeyedDigest {
    let mut digest = KeyedDigest::default();
    // HMAC accepts a key of any length.
    if let Ok(mut mac) = Hmac::<Sha256>::new_from_slice(key) {
        mac.update(bytes);
        digest.copy_from_slice(&mac.finalize().into_bytes()[..8]);
    }
    digest
}

fn extend_hash(hash: u64, byte: u8) -> u64 {
    hash.wrapping_mul(HASH_BASE).wrapping_add(u64::from(byte))
}

fn seed(key: &[u8; 32]) -> u64 {
    key[..8].iter().copied().fold(1, extend_hash)
}

/// Scrambles a rolling hash. The hash itself is linear, so it could be solved for some bytes of the secret.
fn tag(seed: u64, hash: u64) -> u32 {
    let product = u128::from(hash ^ seed) * u128::from(hash.rotate_left(32) ^ HASH_BASE);
    u32::try_from(((product >> 64) ^ (product >> 24)) & 0xff_ffff).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frequent_rotation_displaces_no_other_secret() {
        let mut digests = SecretDigests::default();
        digests.add("password", b"hunter2");
        let token = |number| {
            (0..8000)
                .map(|line| format!("{number}-line-{line}"))
                .collect::<Vec<_>>()
                .join("\n")
        };
        for number in 0..10 {
            digests.add("token", token(number).as_bytes());
        }
        assert!(digests.pieces().count() <= MAX_PIECES);
        assert!(digests.contains(b"hunter2") && digests.contains(token(9).as_bytes()));
        assert!(!digests.contains(token(0).as_bytes()));
    }

    #[test]
    fn any_damage_is_detected() {
        let mut digests = SecretDigests::with_key([7; 32]);
        digests.add("password", b"hunter'2");
        let bytes = digests.to_bytes();
        assert_eq!(SecretDigests::from_bytes(&bytes), Some(digests));
        for index in 0..bytes.len() {
            let mut damaged = bytes.clone();
            damaged[index] ^= 1;
            assert_eq!(SecretDigests::from_bytes(&damaged), None);
            assert_eq!(SecretDigests::from_bytes(&bytes[..index]), None);
        }
    }
}
