//! The objects in a store. This module does no I/O.
//!
//! An agent must find its successor in the objects of any later release. Head, key list, index and the header of a
//! bundle therefore only ever gain fields, and their readers ignore unknown fields.

mod approval;
mod bundle;
mod bytes;
mod enrollment;
mod head;
mod index;
mod keys;
pub(crate) mod names;
mod report;
#[cfg(test)]
#[cfg(feature = "controller")]
mod tests;
mod window;

#[cfg(feature = "controller")]
pub(crate) use crate::state::pulled_release::mask_name;
pub(crate) use crate::state::pulled_release::resource_mark;
pub(crate) use {approval::*, bundle::*, bytes::*, enrollment::*, head::*, index::*, keys::*, report::*, window::*};

use serde::Serialize;
use serde::de::DeserializeOwned;

/// Version of all formats. A new field with a default needs no new version.
pub(crate) const FORMAT: u32 = 1;

/// The kind of an object. Signatures and seals include its name, so that no object passes for one of another kind.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ObjectKind {
    pub(crate) name: &'static str,
    /// Size limit, which applies both to the stored and to the unpacked object.
    pub(crate) max_bytes: usize,
}

impl ObjectKind {
    pub(crate) const HEAD: Self = Self::new("head", 256 << 10);
    pub(crate) const KEY_LIST: Self = Self::new("key list", 16 << 10);
    pub(crate) const INDEX: Self = Self::new("index", 1 << 20);
    pub(crate) const SHARD: Self = Self::new("shard of the index", 4 << 20);
    pub(crate) const BUNDLE: Self = Self::new("bundle", 64 << 20);
    pub(crate) const TEXT: Self = Self::new("large text", 64 << 20);
    pub(crate) const AGENT: Self = Self::new("agent", 512 << 20);
    pub(crate) const PACKAGE: Self = Self::new("package", 2 << 30);
    pub(crate) const REPORT: Self = Self::new("report", 256 << 10);
    pub(crate) const APPROVAL: Self = Self::new("approval", 4 << 10);
    #[cfg(feature = "controller")]
    pub(crate) const ENVELOPE: Self = Self::new("envelope for approvers", 16 << 10);
    pub(crate) const EXEMPT_HOSTS: Self = Self::new("list of hosts without approvals", 16 << 20);
    pub(crate) const ORPHANS: Self = Self::new("list of orphans", 1 << 20);
    pub(crate) const RUN: Self = Self::new("record of a run", 1 << 20);

    pub(crate) const fn new(name: &'static str, max_bytes: usize) -> Self {
        Self { name, max_bytes }
    }

    pub(crate) fn error(self, reason: impl ToString) -> FormatError {
        FormatError {
            object: self.name,
            reason: reason.to_string(),
        }
    }

    pub(crate) fn check_size(self, bytes: usize) -> Result<(), FormatError> {
        match bytes <= self.max_bytes {
            true => Ok(()),
            false => Err(self.error(format!("{bytes} bytes exceed the limit of {}", self.max_bytes))),
        }
    }

    pub(crate) fn check_format(self, format: u32) -> Result<(), FormatError> {
        match format {
            FORMAT => Ok(()),
            _ => Err(self.error(format!("unknown format {format}, which needs a newer mesos-iac"))),
        }
    }

    pub(crate) fn encode(self, value: &impl Serialize) -> Result<Vec<u8>, FormatError> {
        let json = serde_json::to_vec(value).map_err(|error| self.error(error))?;
        self.check_size(json.len()).map(|()| json)
    }

    /// Parses JSON. The error omits the content, which may be secret or come from a stranger.
    pub(crate) fn decode<T: DeserializeOwned>(self, json: &[u8]) -> Result<T, FormatError> {
        self.check_size(json.len())?;
        serde_json::from_slice(json).map_err(|error| self.error(format!("unexpected JSON at byte {}", error.column())))
    }

    pub(crate) fn pack(self, plain: &[u8]) -> Result<Vec<u8>, FormatError> {
        self.check_size(plain.len())?;
        Ok(miniz_oxide::deflate::compress_to_vec(plain, 3))
    }

    pub(crate) fn unpack(self, packed: &[u8]) -> Result<Vec<u8>, FormatError> {
        miniz_oxide::inflate::decompress_to_vec_with_limit(packed, self.max_bytes)
            .map_err(|_| self.error(format!("the content is damaged, or exceeds {} bytes", self.max_bytes)))
    }
}

/// An object is damaged, forged or too large.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("invalid {object}: {reason}")]
pub(crate) struct FormatError {
    object: &'static str,
    reason: String,
}

/// Reads a part that another release may have written in another form.
pub(crate) fn default_if_unreadable<'de, D: serde::Deserializer<'de>, T: DeserializeOwned + Default>(
    input: D,
) -> Result<T, D::Error> {
    Ok(serde_json::from_value(serde::Deserialize::deserialize(input)?).unwrap_or_default())
}
