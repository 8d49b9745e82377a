//! Patches that override parts of an app's generated JSON.

use serde_json::Value as Json;

/// A value to write into an app's JSON. `pointer` is the place to write it, as a JSON pointer such as `/fetch/0/cache`.
#[derive(Debug, Clone)]
pub(super) struct Patch {
    pointer: String,
    value: Result<Json, String>,
}

impl Patch {
    pub(super) fn new(pointer: String, value: serde_json::Result<Json>) -> Self {
        let value = value.map_err(|error| format!("invalid JSON for {pointer:?}: {error}"));
        Self { pointer, value }
    }

    /// Writes the patch's value into the JSON of `app`. The value `null` removes the field instead.
    pub(super) fn apply(&self, app: &mut Json) -> Result<(), String> {
        let value = self.value.clone()?;
        let invalid = || {
            format!(
                "invalid pointer {:?}: expected a field of an existing object, or an existing list item",
                self.pointer
            )
        };
        let (parent, name) = self.pointer.rsplit_once('/').ok_or_else(invalid)?;
        let name = name.replace("~1", "/").replace("~0", "~");
        match app.pointer_mut(parent) {
            Some(Json::Object(fields)) if value.is_null() => drop(fields.remove(&name)),
            Some(Json::Object(fields)) => drop(fields.insert(name, value)),
            _ => *app.pointer_mut(&self.pointer).ok_or_else(invalid)? = value,
        }
        Ok(())
    }
}
