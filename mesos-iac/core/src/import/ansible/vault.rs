//! Turns the values of Ansible Vault into references to secrets, so that a definition never contains them.

use super::VaultPasswords;
use super::document::CIPHERTEXT;
use crate::import::source::{Origin, Source, error_at};
use crate::import::{Data, Item, Variable};
use crate::model::Problem;
use crate::words::{Location, SECRET_FIELD};
use std::collections::HashMap;

pub(super) fn decrypt(source: &Source, passwords: &VaultPasswords) -> Result<Source, Problem> {
    let at = source.at(1);
    let problem = |reason: &str| error_at(&at, format!("cannot decrypt the file: {reason}"));
    let text = passwords
        .decrypt(source.text.as_bytes())
        .map_err(|reason| problem(&reason))?;
    let mut decrypted = Source::new(
        &at.file,
        str::from_utf8(&text).map_err(|_| problem("expected UTF-8 text"))?,
    )?;
    decrypted.origin = Origin::EncryptedFile;
    Ok(decrypted)
}

/// Returns the data for the text of a `!vault` value.
pub(super) fn encrypted_value(source: &Source, text: &str) -> Data {
    match source.origin {
        Origin::SecretStore => Data::Special {
            text: text.to_owned(),
            kind: CIPHERTEXT,
        },
        _ => Data::Encrypted,
    }
}

/// The kind of an encrypted value that is not ordinary text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum HiddenValue {
    Empty,
    /// A number or a boolean.
    Scalar,
}

/// Values of decrypted files, by their address `FILE#KEY`.
pub(super) type HiddenValues = HashMap<String, HiddenValue>;

/// Records the values of a decrypted file that Ansible would not read as ordinary text. `prefix` ends with `#` or `.`.
pub(super) fn record_hidden_values(data: &Data, prefix: &str, known: &mut HiddenValues) {
    let members: Vec<(String, &Data)> = match data {
        Data::List(items) => items
            .iter()
            .enumerate()
            .map(|(index, item)| (index.to_string(), &item.value))
            .collect(),
        Data::Map(entries) => entries.iter().map(|entry| (entry.name.clone(), &entry.value)).collect(),
        _ => return,
    };
    for (key, value) in members {
        match value {
            Data::Scalar { .. } => drop(known.insert(format!("{prefix}{key}"), HiddenValue::Scalar)),
            Data::Text(text) if text.is_empty() => drop(known.insert(format!("{prefix}{key}"), HiddenValue::Empty)),
            _ => record_hidden_values(value, &format!("{prefix}{key}."), known),
        }
    }
}

/// The text that replaces an expression in a decrypted file, because the expression may contain a secret.
pub(super) const HIDDEN_TEMPLATE: &str = "{{ … }}";

/// Discards the values of a decrypted file, and keeps its structure.
pub(super) fn hide_values(data: &mut Data) {
    match data {
        Data::List(items) => items.iter_mut().for_each(|item| hide_values(&mut item.value)),
        Data::Map(entries) => entries.iter_mut().for_each(|entry| hide_values(&mut entry.value)),
        Data::Null => {}
        Data::Template(text) if aliased_name(text).is_some() => {}
        Data::Template(text) => HIDDEN_TEMPLATE.clone_into(text),
        _ => *data = Data::Encrypted,
    }
}

/// Records the address of each variable that contains an encrypted value.
pub(super) fn with_addresses(mut root: Item, source: &Source) -> Item {
    fn record(data: &mut Data, prefix: &str) {
        let Data::Map(entries) = data else { return };
        for entry in entries {
            if entry
                .value
                .find_leaf(&|leaf| matches!(leaf, Data::Encrypted).then_some(()))
                .is_some()
            {
                let address = format!("{prefix}{}", entry.name);
                record(&mut entry.value, &format!("{address}."));
                entry.secret_address = Some(address.into());
            }
        }
    }
    if matches!(source.origin, Origin::File | Origin::EncryptedFile) && !root.at.file.contains('#') {
        record(&mut root.value, &format!("{}#", root.at.file));
    }
    root
}

/// Returns the variable with serialized secrets in place of its encrypted values, or `None` if it has none.
pub(in crate::import) fn with_secrets(variable: &Variable) -> Option<Variable> {
    fn replace(data: &mut Data, address: &str, at: &Location) {
        match data {
            Data::Encrypted => {
                let field = |name, value| Data::Map(vec![Variable::new(name, value, at)]);
                *data = field(SECRET_FIELD, field("ansible_vault", Data::Text(address.to_owned())));
            }
            Data::List(items) => {
                for (index, item) in items.iter_mut().enumerate() {
                    replace(&mut item.value, &format!("{address}.{index}"), at);
                }
            }
            Data::Map(entries) => {
                for entry in entries {
                    replace(&mut entry.value, &format!("{address}.{}", entry.name), at);
                }
            }
            _ => {}
        }
    }
    let address = variable.secret_address.as_ref()?;
    let mut value = variable.value.clone();
    replace(&mut value, address, &variable.at);
    Some(Variable::new(&variable.name, value, &variable.at))
}

/// Returns the encrypted variable that a value such as `{{ vault_password }}` names. Later `variables` override earlier
/// ones.
pub(in crate::import) fn aliased_secret<'v>(variable: &Variable, variables: &[&'v Variable]) -> Option<&'v Variable> {
    let Data::Template(text) = &variable.value else {
        return None;
    };
    let name = aliased_name(text)?;
    let target = variables.iter().copied().rfind(|other| other.name == name);
    target.filter(|target| target.secret_address.is_some())
}

fn aliased_name(template: &str) -> Option<&str> {
    let name = template.strip_prefix("{{")?.strip_suffix("}}")?.trim();
    name.chars()
        .all(|c| c.is_ascii_alphanumeric() || c == '_')
        .then_some(name)
}
