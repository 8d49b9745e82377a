//! The bundle of a host: everything that `apply` would send, sealed to the key of the host or of its pool.
//!
//! The plain form is a line with the header, followed by the body. Only the agent that the header names reads the body.

use super::{Digest, FormatError, ObjectKind, PrivateKey};
use crate::agent::{Hello, SecretValue};
use crate::model::run::exchange::{Reading, RunExtras, ValueId};
use crate::pull::store::Login;
use crate::words::HostName;
use chacha20poly1305::aead::Aead as _;
use chacha20poly1305::{ChaCha20Poly1305, KeyInit as _, Nonce};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct BundleHeader {
    pub(crate) format: u32,
    pub(crate) cluster: String,
    /// Name of the host or of the pool.
    pub(crate) host: HostName,
    /// Agents by architecture, as `uname -m` prints it.
    pub(crate) agents: BTreeMap<String, StoredAgent>,
    /// Login of the hosts. A host tests it before it replaces the previous one.
    pub(crate) login: Option<Login>,
    /// Random bytes in a bundle whose plain form has a public digest, so that the store cannot confirm a guess.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) salt: Option<Digest>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StoredAgent {
    /// Digest of the executable.
    pub(crate) digest: Digest,
    /// Object with the executable in the format of `gzip`.
    pub(crate) object: Digest,
}

/// The requests of a run. `C` serializes as a catalog in which digests stand for large texts, as in a request.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct BundleBody<C = serde_json::Value> {
    pub(crate) hello: Hello,
    pub(crate) secrets: Vec<SecretValue>,
    pub(crate) extras: RunExtras,
    /// Values of other hosts, as `publish` has read them.
    pub(crate) values: Vec<(ValueId, Reading)>,
    /// Qualified names of the roles whose turns only `apply` may grant.
    pub(crate) controlled_roles: BTreeSet<String>,
    pub(crate) texts: Vec<StoredText>,
    /// Objects that the agent may request during the run.
    pub(crate) packages: BTreeSet<Digest>,
    pub(crate) catalog: C,
}

/// An opened bundle. It has no `Debug`, because the body contains secrets.
pub(crate) struct Bundle {
    pub(crate) header: BundleHeader,
    /// Digest of the plain form.
    pub(crate) content: Digest,
    body: Vec<u8>,
}

impl Bundle {
    /// Returns the plain form, which the caller seals.
    #[cfg(feature = "controller")]
    pub(crate) fn encode(header: &BundleHeader, body: &BundleBody<impl Serialize>) -> Result<Vec<u8>, FormatError> {
        let kind = ObjectKind::BUNDLE;
        let plain = [kind.encode(header)?, kind.encode(body)?].join(&b'\n');
        kind.check_size(plain.len()).map(|()| plain)
    }

    /// Opens a bundle. Anyone can seal one, so the caller must have compared its digest with that in a verified row.
    pub(crate) fn open(sealed: &[u8], key: &PrivateKey) -> Result<Self, FormatError> {
        Self::decode(key.open(ObjectKind::BUNDLE, sealed)?)
    }

    pub(crate) fn decode(mut plain: Vec<u8>) -> Result<Self, FormatError> {
        let (kind, content) = (ObjectKind::BUNDLE, Digest::of(&plain));
        let body = plain.split_off(memchr::memchr(b'\n', &plain).ok_or_else(|| kind.error("it has no body"))?);
        let header: BundleHeader = kind.decode(&plain)?;
        kind.check_format(header.format)
            .map(|()| Self { header, content, body })
    }

    pub(crate) fn body(&self) -> Result<BundleBody, FormatError> {
        ObjectKind::BUNDLE.decode(&self.body)
    }
}

/// A large text, which is stored once for all hosts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StoredText {
    pub(crate) object: Digest,
    key: Digest,
}

impl StoredText {
    /// Returns the reference and the object. The key depends on `secret`, so that the store cannot confirm a guess.
    #[cfg(feature = "controller")]
    pub(crate) fn encrypt(text: &[u8], secret: Digest) -> Result<(Self, Vec<u8>), FormatError> {
        let packed = ObjectKind::TEXT.pack(text)?;
        Self::encrypt_packed(&packed, Digest::keyed(&secret.0, &packed))
    }

    /// Encrypts the copy of a plain bundle for approvers, who know `secret`.
    #[cfg(feature = "controller")]
    pub(crate) fn encrypt_copy(plain: &[u8], secret: Digest) -> Result<Vec<u8>, FormatError> {
        let key = Digest::keyed(&secret.0, &Digest::of(plain).0);
        Ok(Self::encrypt_packed(&ObjectKind::TEXT.pack(plain)?, key)?.1)
    }

    #[cfg(feature = "controller")]
    pub(crate) fn of_copy(review: &super::ApproverCopy, secret: Digest) -> Self {
        Self {
            object: review.copy,
            key: Digest::keyed(&secret.0, &review.content.0),
        }
    }

    #[cfg(feature = "controller")]
    fn encrypt_packed(packed: &[u8], key: Digest) -> Result<(Self, Vec<u8>), FormatError> {
        let kind = ObjectKind::TEXT;
        // Each key encrypts only one message, so the nonce can be fixed.
        let encrypted = ChaCha20Poly1305::new(&key.0.into()).encrypt(&Nonce::default(), packed);
        let encrypted = encrypted.map_err(|error| kind.error(error))?;
        kind.check_size(encrypted.len())?;
        Ok((
            Self {
                object: Digest::of(&encrypted),
                key,
            },
            encrypted,
        ))
    }

    pub(crate) fn decrypt(&self, encrypted: &[u8]) -> Result<Vec<u8>, FormatError> {
        let packed = ChaCha20Poly1305::new(&self.key.0.into()).decrypt(&Nonce::default(), encrypted);
        ObjectKind::TEXT.unpack(&packed.map_err(|_| ObjectKind::TEXT.error("it is damaged"))?)
    }
}
