//! Writes the whole content of a file from data, in a form that the edits can change.

use super::document::yaml_inline;
use super::document_setting::{as_reference, serialize_setting};
use crate::kinds::prelude::*;
use crate::model::{CONTENT_FIELD, FormedSecret, PARSED_FIELD, SecretForm, StandIns, tagging_content};
use serde_json::Value as Json;

#[derive(Debug, Clone, Copy)]
pub(in crate::kinds) enum DataFormat {
    Yaml,
    Json,
    Toml,
    Ini,
}

/// The values that only the host knows.
struct HiddenValues {
    format: DataFormat,
    stand_ins: StandIns,
    /// The stand-ins of observed numbers and booleans, which get no quotes.
    unquoted: Vec<String>,
}

impl DataFormat {
    pub(in crate::kinds) fn write(self, data: &impl Serialize) -> Result<Content> {
        let mut json = tagging_content(|| serialize_setting(data))?;
        json.sort_all_objects();
        let mut hidden = HiddenValues {
            format: self,
            stand_ins: StandIns::default(),
            unquoted: Vec::new(),
        };
        hidden.hide_in(&mut json)?;

        let text = match self {
            Self::Yaml => write_yaml(&json).join("\n") + "\n",
            Self::Json => format!("{json:#}\n"),
            Self::Toml => write_toml(json)?,
            Self::Ini => write_ini(&json)?,
        };
        let unquote = |text: String, value: &String| text.replace(&format!("\"{value}\""), value);
        Ok(hidden.stand_ins.restore(&hidden.unquoted.iter().fold(text, unquote)))
    }
}

impl HiddenValues {
    /// Replaces each secret, observed value and `Content` with a text.
    fn hide_in(&mut self, json: &mut Json) -> Result<()> {
        if let Some(value) = json.get(PARSED_FIELD).and_then(as_reference) {
            let text = self.hide(&value, None)?;
            self.unquoted.push(text.clone());
            *json = text.into();
        } else if let Some(content) = as_content(json) {
            *json = self.hide_text(&content)?.into();
        } else if let Json::Array(items) = json {
            items.iter_mut().try_for_each(|item| self.hide_in(item))?;
        } else if let Json::Object(map) = json {
            map.values_mut().try_for_each(|value| self.hide_in(value))?;
        }
        Ok(())
    }

    fn hide_text(&mut self, content: &Content) -> Result<String> {
        // The serializer of TOML gives other quotes to a text that needs escapes, and no escapes are valid in those.
        let own_text = content.text_with_secrets_replaced("");
        let has_other_quotes = content.plain_bytes().is_none() && SecretForm::Yaml.escaped(&own_text) != own_text;
        let form = match self.format {
            DataFormat::Toml if has_other_quotes => {
                return Err(invalid_error(
                    "text around a secret in TOML",
                    &content.to_string(),
                    "no quotes, backslashes or control characters",
                ));
            }
            DataFormat::Yaml | DataFormat::Toml => SecretForm::Yaml,
            DataFormat::Json => SecretForm::Json,
            DataFormat::Ini => SecretForm::Ini,
        };
        self.hide(content, Some(form))
    }

    fn hide(&mut self, content: &Content, form: Option<SecretForm>) -> Result<String> {
        let text = self.stand_ins.hide(content, form);
        text.ok_or_else(|| invalid_error("value", &content.to_string(), "text, a secret or an observed value"))
    }
}

/// Returns the content of a text, a secret or a `Content`.
fn as_content(json: &Json) -> Option<Content> {
    if let Some(segments) = json.get(CONTENT_FIELD) {
        return Content::deserialize(segments).ok();
    }
    let formed = || FormedSecret::deserialize(json.get("secret").and(Some(json))?).ok();
    json.as_str()
        .map(Content::text)
        .or_else(|| as_reference(json))
        .or_else(|| formed().map(Content::from))
}

/// Returns the lines of a value in block style.
fn write_yaml(value: &Json) -> Vec<String> {
    let is_block = |value: &Json| match value {
        Json::Array(items) => !items.is_empty(),
        Json::Object(map) => !map.is_empty(),
        _ => false,
    };
    let mut lines = Vec::new();
    match value {
        Json::Object(map) if is_block(value) => {
            for (key, item) in map {
                let key = yaml_inline(&key.as_str().into());
                if is_block(item) {
                    lines.push(format!("{key}:"));
                    lines.extend(write_yaml(item).iter().map(|line| format!("  {line}")));
                } else {
                    lines.push(format!("{key}: {}", yaml_inline(item)));
                }
            }
        }
        Json::Array(items) if is_block(value) => {
            for item in items {
                let margins = std::iter::once("- ").chain(std::iter::repeat("  "));
                lines.extend(
                    margins
                        .zip(write_yaml(item))
                        .map(|(margin, line)| format!("{margin}{line}")),
                );
            }
        }
        _ => lines.push(yaml_inline(value)),
    }
    lines
}

fn write_toml(mut data: Json) -> Result<String> {
    fn remove_nulls(json: &mut Json) {
        match json {
            Json::Array(items) => items.iter_mut().for_each(remove_nulls),
            Json::Object(map) => {
                map.retain(|_, value| !value.is_null());
                map.values_mut().for_each(remove_nulls);
            }
            _ => {}
        }
    }

    remove_nulls(&mut data);
    toml::to_string(&data).map_err(|error| Error::message(format!("cannot write the data as TOML: {error}")))
}

fn write_ini(data: &Json) -> Result<String> {
    let map = data
        .as_object()
        .ok_or_else(|| Error::message("cannot write the data as INI: expected a map or a struct"))?;
    let outside = map.iter().filter(|(_, value)| !value.is_object());
    let mut blocks = vec![outside.map(write_ini_setting).collect::<Result<String>>()?];

    for (name, section) in map.iter().filter_map(|(name, value)| Some((name, value.as_object()?))) {
        if !is_ini_name(name, ']') {
            return Err(invalid_error(
                "section",
                name,
                "a name without brackets, line breaks or surrounding spaces",
            ));
        }
        let settings = section.iter().map(write_ini_setting).collect::<Result<String>>()?;
        blocks.push(format!("[{name}]\n{settings}"));
    }
    blocks.retain(|block| !block.is_empty());
    Ok(blocks.join("\n"))
}

fn write_ini_setting((key, value): (&String, &Json)) -> Result<String> {
    if !is_ini_name(key, '=') || key.starts_with(['#', ';', '[']) {
        let expected = "a name without `=`, line breaks or surrounding spaces that does not start with `#`, `;` or `[`";
        return Err(invalid_error("key", key, expected));
    }

    let text = match value {
        Json::Null => return Ok(String::new()),
        Json::String(text) => SecretForm::Line
            .try_escape(text)
            .filter(|text| text.trim() == text && !text.ends_with('\\')),
        Json::Bool(_) | Json::Number(_) => Some(value.to_string()),
        Json::Array(_) | Json::Object(_) => None,
    };
    let expected =
        "a number, a boolean, or one line without surrounding spaces or a final backslash, in at most one section";
    let text = text.ok_or_else(|| invalid_error("value of the setting", key, expected))?;
    Ok(format!("{key} = {text}").trim_end().to_owned() + "\n")
}

fn is_ini_name(name: &str, reserved: char) -> bool {
    !name.is_empty() && name.trim() == name && !name.contains([reserved, '\n', '\r'])
}
