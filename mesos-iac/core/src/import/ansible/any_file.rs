//! Parses playbooks and task files for `import ansible --into`.

use super::yaml;
use crate::import::source::{Source, read_error};
use crate::import::{Item, Variable, decode_text};
use crate::model::Problems;

/// Parses a YAML or JSON file of any structure. `name` is the file name of the locations.
///
/// # Errors
/// The file is invalid.
#[doc(hidden)]
pub fn parse_any_file(name: &str, content: &[u8]) -> Result<Item, Problems> {
    let source = Source::new(
        name,
        &decode_text(content).map_err(|error| read_error(name.as_ref(), &error))?,
    )?;
    Ok(yaml::parse(&source, &mut Problems::new())?)
}

impl Variable {
    /// Returns whether the key is text, unlike that of `80: http`.
    #[doc(hidden)]
    #[must_use]
    pub const fn has_text_key(&self) -> bool {
        self.typed_key.is_none()
    }
}
