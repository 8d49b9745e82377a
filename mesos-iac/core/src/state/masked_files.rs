//! The declared content of the files that hold secrets, as runs last applied it. A secret is stored as its source.

use super::disk::{read, replace_atomically};
use super::error::StateError;
use crate::collect::CollectTree as _;
use crate::model::Content;
use crate::words::ResourceId;
use std::collections::BTreeMap;
use std::path::Path;

/// The number is the version of the format. Without a readable file, plans only hide more lines.
const FILE_NAME: &str = "masked-files-1.json";

#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct MaskedFiles(pub(crate) BTreeMap<ResourceId, Content>);

impl MaskedFiles {
    pub(crate) fn read(directory: &Path) -> Self {
        let bytes = read(&directory.join(FILE_NAME)).ok().flatten().unwrap_or_default();
        let files: Vec<_> = serde_json::from_slice(&bytes).unwrap_or_default();
        Self(files.into_iter().collect_tree())
    }

    pub(crate) fn write(&self, directory: &Path) -> Result<(), StateError> {
        let json = serde_json::to_vec(&Vec::from_iter(&self.0)).unwrap_or_default();
        replace_atomically(&directory.join(FILE_NAME), &json)
    }
}
