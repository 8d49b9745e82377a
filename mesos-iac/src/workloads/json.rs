use serde_json::{Map, Value as Json};

/// Builder for a JSON object that omits unset fields.
#[derive(Default)]
pub(super) struct ObjectBuilder(Map<String, Json>);

impl ObjectBuilder {
    pub(super) fn new() -> Self {
        Self::default()
    }

    pub(super) fn set(&mut self, name: &str, value: impl Into<Json>) -> &mut Self {
        self.0.insert(name.to_owned(), value.into());
        self
    }

    /// Sets the field `name` if `value` is `Some`.
    pub(super) fn set_if_some(&mut self, name: &str, value: Option<impl Into<Json>>) -> &mut Self {
        if let Some(value) = value {
            self.set(name, value);
        }
        self
    }

    /// Sets the field `name` to a list of `items`, unless there are no items.
    pub(super) fn set_list(&mut self, name: &str, items: impl IntoIterator<Item = Json>) -> &mut Self {
        let items: Vec<Json> = items.into_iter().collect();
        if !items.is_empty() {
            self.set(name, items);
        }
        self
    }

    pub(super) fn build(self) -> Json {
        Json::Object(self.0)
    }
}

/// Converts a number to JSON, with whole numbers as integers: 128 instead of 128.0.
pub(super) fn json_number(value: f64) -> Json {
    #[expect(clippy::cast_possible_truncation, reason = "the range is checked below")]
    let whole = value as i64;
    #[expect(
        clippy::cast_precision_loss,
        clippy::float_cmp,
        reason = "only a whole number survives the conversion unchanged"
    )]
    if value.abs() < 1e15 && whole as f64 == value {
        return whole.into();
    }
    serde_json::Number::from_f64(value).map_or(Json::Null, Json::Number)
}

/// Converts pairs of names and string values to a JSON object.
pub(super) fn string_pairs_to_json<'a>(pairs: impl IntoIterator<Item = (&'a String, &'a String)>) -> Json {
    let fields = pairs
        .into_iter()
        .map(|(name, value)| (name.clone(), value.as_str().into()));
    Json::Object(fields.collect())
}
