//! The file with the last working files of services whose restart or reload is pending. It may contain secrets.

use super::disk::{read, remove, replace_atomically};
use super::error::StateError;
use super::undo::UndoStep;
use crate::model::OwnedResource;
use crate::words::ResourceId;
use serde::{Deserialize, Serialize};
use std::path::Path;

/// The number is the version of the format.
const FILE_NAME: &str = "fallbacks-1.json";

/// The state of one trigger of a service at the time when the service last worked.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Fallback {
    pub(crate) service: ResourceId,
    pub(crate) trigger: ResourceId,
    /// The entry of the trigger in the ledger.
    pub(crate) managed: Option<OwnedResource>,
    pub(crate) steps: Vec<UndoStep>,
}

impl Fallback {
    /// Returns no fallbacks if the file is unreadable.
    pub(crate) fn read_all(directory: &Path) -> Vec<Self> {
        let bytes = read(&directory.join(FILE_NAME)).ok().flatten().unwrap_or_default();
        serde_json::from_slice(&bytes).unwrap_or_default()
    }

    pub(crate) fn write_all(all: &[Self], directory: &Path) -> Result<(), StateError> {
        let path = directory.join(FILE_NAME);
        match all.is_empty() {
            true => remove(&path),
            false => replace_atomically(&path, &serde_json::to_vec(all).unwrap_or_default()),
        }
    }
}
