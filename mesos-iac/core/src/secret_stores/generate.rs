//! Stores random values as secrets.

use super::{Address, EncryptedFile, Result, Store, Variables, parse_for_keys, random_bytes, sops, vault};
use crate::import::Data;
use crate::import::ansible::document::Document;
use crate::kinds::{DocumentFormat, split_key};

/// Stores a random value. Returns `false` if the secret has a value, and `replaces` is not set.
pub(crate) fn generate(address: Address<'_>, length: usize, replaces: bool, variables: Variables<'_>) -> Result<bool> {
    let value = random_word(length)?;
    if address.store == Store::Vault {
        return vault::Client::new(variables)?.write(address.path, address.require_key()?, &value, replaces);
    }
    let file = EncryptedFile::open(address, variables)?;
    let old = file.text.trim_ascii();
    let text = match address.key {
        _ if file.format().has_lines() => {
            return Err("unsupported format: expected YAML or JSON; use `secrets edit`".into());
        }
        Some(key) => match set_key(&file, key, &value, replaces)? {
            Some(text) => text,
            None => return Ok(false),
        },
        None if file.is_document() || old.contains(&b'\n') || Document::parse(old).is_ok_and(|old| old.is_map()) => {
            return Err("missing key: expected `PATH#KEY`, because the file can hold several values".into());
        }
        None if !old.is_empty() && !replaces => return Ok(false),
        None => format!("{value}\n"),
    };
    let stored = file.encrypt(text.as_bytes())?;
    if memchr::memmem::find(&stored, value.as_bytes()).is_some() {
        return Err("the rules of sops leave this key unencrypted; choose another key".into());
    }
    file.replace(&stored)?;
    Ok(true)
}

/// Returns the text of the file with the value, or `None` if the key keeps its value.
fn set_key(file: &EncryptedFile<'_>, key: &str, value: &str, replaces: bool) -> Result<Option<String>> {
    let document = parse_for_keys(&file.text)?;
    document.require_keys()?;
    let mut values = document.values();
    let keys = match document.find(key)? {
        Some((_, Data::Map(_) | Data::List(_))) => return Err("the key has a map or a list: expected one value".into()),
        Some((keys, _)) if !replaces && values.get(&keys).is_some_and(|(_, old)| *old != Ok(Vec::new())) => {
            return Ok(None);
        }
        Some((keys, _)) => keys,
        None if document.find_as_ansible(key)?.is_some() => {
            return Err(
                "YAML reads an existing key as this one; spell the key as the file does, or use `secrets edit`".into(),
            );
        }
        None if key.starts_with('/') => split_key(key),
        None => split_new_key(&document, key)?,
    };
    if keys.len() > 32 || keys.iter().any(String::is_empty) {
        return Err("invalid key: expected at most 32 names with dots between them, or each after a slash".into());
    }
    let old = &*crate::text::decode_text(&file.text).map_err(|error| error.to_string())?;
    let is_json = file.format() == sops::Format::Json || serde_json::from_str::<serde_json::Value>(old).is_ok();
    let format = if is_json {
        DocumentFormat::Json
    } else {
        DocumentFormat::Yaml
    };
    // The original error may quote the text.
    let new = format.set_through_lists(old, &keys, &value.into()).ok();
    // The writer has its own parser, so check the result with the one that reads secrets.
    values.insert(keys, (0, Ok(value.into())));
    let has_all_values =
        |new: &String| Document::parse(new.as_bytes()).is_ok_and(|new| new.find_lost_line(&values).is_none());
    new.filter(has_all_values).map(Some).ok_or_else(|| {
        "cannot set the key: expected maps as its parents, and no aliases or tags; use `secrets edit`".into()
    })
}

/// Returns the names that lead to a new key. The names of its existing parent maps may contain dots.
fn split_new_key(document: &Document, key: &str) -> Result<Vec<String>> {
    for (dot, _) in key.rmatch_indices('.') {
        if let Some((mut keys, Data::Map(_))) = document.find(&key[..dot])? {
            keys.extend(key[dot + 1..].split('.').map(str::to_owned));
            return Ok(keys);
        }
    }
    Ok(key.split('.').map(str::to_owned).collect())
}

/// Returns letters and digits, which need no escaping in any format.
fn random_word(length: usize) -> Result<String> {
    let mut word = String::new();
    while word.len() < length {
        word.extend(
            random_bytes::<256>()?
                .into_iter()
                .filter(u8::is_ascii_alphanumeric)
                .map(char::from),
        );
    }
    word.truncate(length);
    Ok(word)
}
