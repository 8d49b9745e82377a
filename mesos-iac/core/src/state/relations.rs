//! The file with the relations of a host's resources. It is apart from the ledger, which earlier releases must read.

use super::disk::{read, replace_atomically};
use super::error::StateError;
use crate::collect::CollectTree as _;
use crate::model::run::relations::Relations;
use std::path::Path;

/// The number is the version of the format. Without a readable file, a refused removal keeps all orphans.
const FILE_NAME: &str = "relations-1.json";

impl Relations {
    pub(crate) fn read(directory: &Path) -> Self {
        let bytes = read(&directory.join(FILE_NAME)).ok().flatten().unwrap_or_default();
        let all: Vec<_> = serde_json::from_slice(&bytes).unwrap_or_default();
        Self(all.into_iter().collect_tree())
    }

    pub(super) fn exist_in(directory: &Path) -> bool {
        directory.join(FILE_NAME).exists()
    }

    pub(super) fn write(&self, directory: &Path) -> Result<(), StateError> {
        let json = serde_json::to_vec(&Vec::from_iter(&self.0)).unwrap_or_default();
        replace_atomically(&directory.join(FILE_NAME), &json)
    }
}
