use super::document::Format;
use super::edit::{Edit, EditOptions, Rule, create_method, verify_method};
use super::text::Lines;
use crate::kinds::prelude::*;
use crate::model::SecretForm;
use crate::words::SECRET_FIELD;
use minijinja::value::{Serde, Value, ValueKind};
use serde_json::Value as Json;

/// Builder for one key of a JSON or YAML file.
#[derive(Debug, Clone)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
pub struct DocumentSettingBuilder {
    options: EditOptions,
    rule: DocumentSetting,
}

/// Ensures that a key of a JSON file has a value.
///
/// The rest of the text stays. Dots separate nested keys, as in `log-opts.max-size`. For keys with dots, use a JSON
/// pointer such as `/labels/app.name`.
///
/// ```
/// use mesos_iac::prelude::*;
///
/// let restore = json_setting("/etc/docker/daemon.json", "live-restore").value(true).create();
/// ```
#[reference]
pub fn json_setting<D>(path: impl Into<String>, key: impl Text<D>) -> DocumentSettingBuilder {
    DocumentSettingBuilder::new(Format::Json, path.into(), split_key(key.as_text()))
}

/// Ensures that a key of a YAML file has a value.
///
/// The rest of the text stays, with its comments. The key is written as for `json_setting`.
///
/// ```
/// use mesos_iac::prelude::*;
///
/// let interval = yaml_setting("/etc/prometheus/prometheus.yml", "global.scrape_interval").value("30s");
/// ```
#[reference]
pub fn yaml_setting<D>(path: impl Into<String>, key: impl Text<D>) -> DocumentSettingBuilder {
    DocumentSettingBuilder::new(Format::Yaml, path.into(), split_key(key.as_text()))
}

/// Splits a JSON pointer, or else names with dots between them.
pub(crate) fn split_key(key: &str) -> Vec<String> {
    match key.strip_prefix('/') {
        Some(pointer) => pointer
            .split('/')
            .map(|part| part.replace("~1", "/").replace("~0", "~"))
            .collect(),
        None => key.split('.').map(ToOwned::to_owned).collect(),
    }
}

/// Converts a value to JSON. Rejects the numbers that JSON lacks, which would become `null`.
pub(super) fn serialize_setting(value: &impl Serialize) -> Result<Json> {
    fn is_finite(value: &Value) -> bool {
        let items = || value.try_iter().into_iter().flatten();
        match value.kind() {
            ValueKind::Number => f64::try_from(value.clone()).ok().is_none_or(f64::is_finite),
            ValueKind::Map => items()
                .filter_map(|key| value.get_item(&key).ok())
                .all(|item| is_finite(&item)),
            ValueKind::Seq => items().all(|item| is_finite(&item)),
            _ => true,
        }
    }
    let json = crate::model::typed_value("value", value)?;
    match is_finite(&Value::from(Serde(value))) {
        true => Ok(json),
        false => Err(Error::message(
            "invalid setting: a number is NaN or infinite; expected a finite number",
        )),
    }
}

/// Returns the secret or observed value that `json` stands for.
pub(super) fn as_reference(json: &Json) -> Option<Content> {
    json.get(SECRET_FIELD)?;
    Some(Content::secret(
        serde_json::from_value::<Secret>(json.clone()).ok()?.source().clone(),
    ))
}

#[reference]
impl DocumentSettingBuilder {
    pub(super) fn new(format: Format, path: String, keys: Vec<String>) -> Self {
        Self {
            options: EditOptions::new(path),
            rule: DocumentSetting {
                format,
                keys,
                is_text: false,
            },
        }
    }

    /// Sets the value to anything that can be serialized. A list or map replaces the old one as a whole. A secret is
    /// written as text, and an observed value by its type.
    pub fn value(mut self, value: impl Serialize) -> Self {
        let json = self
            .options
            .deferred_error
            .catch(serialize_setting(&value))
            .unwrap_or_default();
        let parsed = json.get(crate::model::PARSED_FIELD).and_then(as_reference);
        if let Some(text) = as_reference(&json) {
            return self.text(text);
        }
        if parsed.is_none() && json.to_string().contains(SECRET_FIELD) {
            let problem =
                "invalid setting: a list or map contains a secret or an observed value; give each its own key";
            self.options.deferred_error.catch(Err::<(), _>(Error::message(problem)));
        }
        self.options.content = Some(parsed.unwrap_or_else(|| Content::text(json.to_string())).into_content());
        self.rule.is_text = false;
        self
    }

    /// Sets the value to a text, such as a template.
    pub fn text(mut self, text: impl IntoContent) -> Self {
        self.options.content = Some(text.into_content());
        self.rule.is_text = true;
        self
    }

    /// Ensures that the key does not exist.
    pub const fn absent(mut self) -> Self {
        self.options.absent = true;
        self
    }

    fn edit_label(&self) -> String {
        let escaped: Vec<_> = self
            .rule
            .keys
            .iter()
            .map(|key| key.replace('\\', r"\\").replace('.', r"\."))
            .collect();
        format!("setting {}", escaped.join("."))
    }
}

create_method!(DocumentSettingBuilder);
verify_method!(DocumentSettingBuilder);

impl Declare for DocumentSettingBuilder {
    type Out = Edit;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        self.options.identity(&self.edit_label())
    }

    fn build(mut self, host: &HostView<'_>) -> Result<Edit> {
        let value = self.options.take_content(host)?;
        if self.rule.keys.iter().any(String::is_empty) {
            return Err(invalid_error(
                "key",
                &self.rule.keys.join("."),
                "names with dots between them, such as `log.level`",
            ));
        }
        if value.is_some() == self.options.absent {
            return Err(Error::message(
                "invalid setting: expected exactly one of `.value(…)` and `.absent()`",
            ));
        }
        let part = self.edit_label();
        self.options.build(&part, Rule::Document(self.rule), value)
    }
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct DocumentSetting {
    format: Format,
    keys: Vec<String>,
    /// Set if the content of the edit is the text of the value, instead of its JSON.
    is_text: bool,
}

impl DocumentSetting {
    /// Returns the key as a text that starts with those of its parents. Returns `None` if `other` has another format,
    /// or if the key may be a position in a list, which other edits can shift.
    pub(super) fn key_like(&self, other: &Self) -> Option<String> {
        let is_position = |key: &String| key == "-" || key.parse::<usize>().is_ok();
        (self.format == other.format && !self.keys.iter().any(is_position)).then(|| self.keys.join("\0") + "\0")
    }

    /// Returns the form in which the document has a secret of this setting. Returns `None` if only the host knows the
    /// type of the value.
    pub(super) fn form_of_secrets(&self) -> Option<SecretForm> {
        self.is_text.then_some(match self.format {
            Format::Json => SecretForm::Json,
            Format::Yaml => SecretForm::Yaml,
        })
    }

    /// Fails if the document has the key only with other nesting, such as `a.b: 1` for `a: {b: 1}`. Some programs read
    /// both as one setting, and others do not.
    fn reject_other_spelling(&self, text: &str) -> Result<()> {
        let data = match self.format {
            Format::Json => serde_json::from_str(text).ok(),
            Format::Yaml => super::yaml_data::parse(text).ok(),
        };
        let (data, dotted): (Json, _) = (data.unwrap_or_default(), self.keys.join("."));
        if self.keys.iter().try_fold(&data, |data, key| data.get(key)).is_none()
            && let Some(pointer) = find_pointer(&data, &dotted)
        {
            return Err(Error::message(format!(
                "the file nests the key {dotted:?} in another way, so its old value would stay; write the key as {pointer:?}"
            )));
        }
        Ok(())
    }

    /// Sets the key, or removes it if `content` is `None`.
    pub(super) fn change(&self, lines: &mut Lines<'_>, content: Option<&[u8]>) -> Result<()> {
        let invalid = |_| Error::message("expected UTF-8 text");
        let value = match content.map(str::from_utf8).transpose().map_err(invalid)? {
            Some(text) if !self.is_text => {
                Some(serde_json::from_str(text).map_err(|_| Error::message("invalid value: expected JSON"))?)
            }
            text => text.map(Json::from),
        };
        let body = lines.body();
        let text = str::from_utf8(&body).map_err(invalid)?.replace("\r\n", "\n");
        let changed = self
            .format
            .change(&text, &self.keys, value.as_ref())
            .map_err(Error::message)?;
        // Only a new value and a needless removal can have missed the key.
        if changed.is_some() == value.is_some() {
            self.reject_other_spelling(&text)?;
        }
        if let Some(changed) = changed {
            lines.set_body(
                changed
                    .replace('\n', &String::from_utf8_lossy(lines.newline()))
                    .as_bytes(),
            );
        }
        Ok(())
    }
}

/// Returns the JSON pointer of a value whose keys, joined with dots, are `dotted`.
fn find_pointer(data: &Json, dotted: &str) -> Option<String> {
    data.as_object()?.iter().find_map(|(key, value)| {
        let below = match dotted.strip_prefix(key.as_str())? {
            "" => String::new(),
            rest => find_pointer(value, rest.strip_prefix('.')?)?,
        };
        Some(format!("/{}{below}", key.replace('~', "~0").replace('/', "~1")))
    })
}
