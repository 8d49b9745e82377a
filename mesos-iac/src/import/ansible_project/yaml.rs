//! Looks into parsed YAML, and writes it again.

use crate::import::{Data, Item, Variable};

pub(super) fn entries(data: &Data) -> &[Variable] {
    match data {
        Data::Map(entries) => entries,
        _ => &[],
    }
}

pub(super) fn get<'d>(data: &'d Data, key: &str) -> Option<&'d Data> {
    let entry = entries(data).iter().find(|entry| entry.name == key);
    entry.map(|entry| &entry.value)
}

/// Returns the items of the list `key` in a map.
pub(super) fn list<'d>(data: &'d Data, key: &str) -> &'d [Item] {
    match get(data, key) {
        Some(Data::List(items)) => items,
        _ => &[],
    }
}

/// Returns the items of a list, or else the value itself.
pub(super) fn one_or_many(data: &Data) -> Vec<&Data> {
    match data {
        Data::List(items) => items.iter().map(|item| &item.value).collect(),
        Data::Null => Vec::new(),
        one => vec![one],
    }
}

/// Returns a single value as it is written, even if it is a template.
pub(super) fn text(data: &Data) -> Option<&str> {
    match data {
        Data::Template(text) => Some(text),
        other => other.text(),
    }
}

/// Returns the texts of the entry `key`, which is one text or a list.
pub(super) fn texts<'d>(data: &'d Data, key: &str) -> Vec<&'d str> {
    get(data, key)
        .into_iter()
        .flat_map(one_or_many)
        .filter_map(text)
        .collect()
}

pub(super) fn is_template(text: &str) -> bool {
    ["{{", "{%", "{#"].iter().any(|start| text.contains(start))
}

/// Writes a value as one line of YAML that Ansible reads as the same value. Encrypted values are lost.
pub(super) fn to_line(data: &Data) -> String {
    match data {
        Data::Text(text) if is_template(text) => format!("!unsafe {}", quote(text)),
        Data::Text(text) | Data::Template(text) => quote(text),
        Data::Scalar { text, .. } | Data::Special { text, .. } => text.clone(),
        Data::List(items) => format!(
            "[{}]",
            items
                .iter()
                .map(|item| to_line(&item.value))
                .collect::<Vec<_>>()
                .join(", ")
        ),
        Data::Map(entries) => format!(
            "{{{}}}",
            entries.iter().map(entry_to_line).collect::<Vec<_>>().join(", ")
        ),
        Data::Encrypted => "!vault".to_owned(),
        _ => "null".to_owned(),
    }
}

pub(super) fn entry_to_line(entry: &Variable) -> String {
    let Variable { name, value, .. } = entry;
    let is_word = name.starts_with(|c: char| c.is_ascii_lowercase())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
        && !["yes", "no", "true", "false", "on", "off", "null"].contains(&name.as_str());
    let key = if is_word || !entry.has_text_key() {
        name.clone()
    } else {
        quote(name)
    };
    format!("{key}: {}", to_line(value))
}

pub(super) fn quote(text: &str) -> String {
    let escape = |c: char| match c {
        '"' | '\\' | '\n' | '\t' => c.escape_default().to_string(),
        _ if c.is_ascii_graphic() || c == ' ' || c.is_alphanumeric() => c.to_string(),
        _ => format!("\\U{:08x}", u32::from(c)),
    };
    format!("\"{}\"", text.chars().map(escape).collect::<String>())
}

pub(super) fn has_encrypted_value(data: &Data) -> bool {
    match data {
        Data::List(items) => items.iter().any(|item| has_encrypted_value(&item.value)),
        Data::Map(entries) => entries.iter().any(|entry| has_encrypted_value(&entry.value)),
        other => *other == Data::Encrypted,
    }
}
