//! Converts the variables of files to the definitions that hosts evaluate.

use super::vault::{self, HIDDEN_TEMPLATE, HiddenValue, HiddenValues};
use super::{VaultPasswords, yaml};
use crate::import::secret_sources::has_only_allowed;
use crate::import::source::Source;
use crate::import::{Data, Variable};
use crate::model::variables::{Definition, KeyPath, Rank, Uses};
use crate::model::{Problems, scalar_secret_node, secret_node, to_node};
use crate::secret_stores::ansible_vault::is_encrypted;
use crate::words::secret::OWN_FIELDS;
use crate::words::{Location, SECRET_FIELD, SecretSource};
use mesos_iac_jinja::{Expression, MARK, Node};
use std::collections::HashMap;
use std::sync::Arc;

const ENCRYPTED_EXPRESSION: &str = "unsupported expression in an encrypted file: if it is literal text, write `!unsafe` \
     before it; otherwise move it to a plain file, and encrypt only its secrets";
const UNLISTED_SOURCE: &str =
    "an inventory command chooses the source of a secret: review it, and list it in `.allow_secret_sources(…)`";

pub(super) struct DefinitionReader<'a> {
    pub(super) hidden_values: HiddenValues,
    pub(super) passwords: Option<&'a VaultPasswords>,
    /// The keys in encrypted files whose values are no secrets.
    pub(super) plain_keys: &'a [glob::Pattern],
    pub(super) allowed_sources: &'a [glob::Pattern],
    pub(super) evaluates_command_output: bool,
    /// The files that were decrypted again for `plain_keys`.
    pub(super) decrypted: HashMap<String, Option<Data>>,
}

/// The state of the conversion of one variable.
struct Walk<'v> {
    variable: &'v Variable,
    path: KeyPath,
    lines: HashMap<KeyPath, u32>,
    /// Set if keys that are joined with dots may be ambiguous.
    needs_pointers: bool,
}

fn has_key_with_dot(data: &Data) -> bool {
    match data {
        Data::List(items) => items.iter().any(|item| has_key_with_dot(&item.value)),
        Data::Map(entries) => entries
            .iter()
            .any(|entry| entry.name.contains('.') || has_key_with_dot(&entry.value)),
        _ => false,
    }
}

fn as_date_if(is_date: bool, node: Node) -> Node {
    match node {
        Node::Scalar(text) if is_date => Node::Scalar(mesos_iac_jinja::yaml::to_date(text)),
        node => node,
    }
}

impl Walk<'_> {
    fn key(&self) -> String {
        let keys = self.path.iter().map(String::as_str);
        [self.variable.name.as_str()]
            .into_iter()
            .chain(keys)
            .collect::<Vec<_>>()
            .join(".")
    }

    /// Returns the address as a JSON pointer if it needs one. `start` is the address of the variable.
    fn pointer(&self, start: &str) -> Option<String> {
        let file = start.strip_suffix(&format!("#{}", self.variable.name))?;
        let keys = [&self.variable.name].into_iter().chain(&self.path);
        let keys: Vec<_> = keys.map(|key| key.replace('~', "~0").replace('/', "~1")).collect();
        self.needs_pointers.then(|| format!("{file}#/{}", keys.join("/")))
    }

    fn origin(&self, at: &Location) -> String {
        format!("`{}` at {at}", self.key())
    }
}

impl DefinitionReader<'_> {
    pub(super) fn define(&mut self, variable: &Variable, rank: Rank, layer: usize) -> Arc<Definition> {
        let mut walk = Walk {
            variable,
            path: Vec::new(),
            lines: HashMap::new(),
            needs_pointers: variable.secret_address.is_some() && has_key_with_dot(&variable.value),
        };
        Arc::new(Definition {
            name: variable.name.clone(),
            value: as_date_if(variable.is_date, self.convert(&variable.value, &variable.at, &mut walk)),
            at: variable.at.clone(),
            rank,
            layer,
            lines: walk.lines,
            is_untrusted: variable.is_from_command,
            uses: Uses::default(),
        })
    }

    fn below(&mut self, key: String, data: &Data, [parent, at]: [&Location; 2], walk: &mut Walk<'_>) -> Node {
        walk.path.push(key);
        if at.line != parent.line {
            walk.lines.insert(walk.path.clone(), at.line);
        }
        let node = self.convert(data, at, walk);
        walk.path.pop();
        node
    }

    fn convert(&mut self, data: &Data, at: &Location, walk: &mut Walk<'_>) -> Node {
        let unsupported = |reason: &str| Node::failed(format!("{reason}; in {}", walk.origin(at)));
        let is_from_command = walk.variable.is_from_command;
        match data {
            Data::Text(text) | Data::Template(text) if text.contains(MARK) => unsupported("invalid character U+10FFFF"),
            Data::Template(text) if text == HIDDEN_TEMPLATE => {
                let failure = unsupported(ENCRYPTED_EXPRESSION);
                self.plain_value(at, walk).unwrap_or(failure)
            }
            Data::Template(text) if !is_from_command || self.evaluates_command_output => {
                Node::Expression(Arc::new(Expression::new(text.clone(), walk.origin(at))))
            }
            // Python prints a date as YAML writes it.
            Data::Special { text, kind } if *kind != "a timestamp" || text.len() != "2000-01-01".len() => unsupported(
                &format!("unsupported value: Ansible reads it as {kind}; put it in quotes"),
            ),
            Data::Special { text, .. } => as_date_if(true, Node::Scalar(text.into())),
            Data::Encrypted => self.encrypted_value(at, walk),
            Data::List(items) => {
                let items = items.iter().enumerate();
                Node::List(
                    items
                        .map(|(index, item)| {
                            as_date_if(
                                item.is_date,
                                self.below(index.to_string(), &item.value, [at, &item.at], walk),
                            )
                        })
                        .collect(),
                )
            }
            Data::Map(entries) if entries.iter().any(|entry| entry.name.starts_with(OWN_FIELDS)) => {
                let json = data.to_json();
                match to_node(&json) {
                    _ if is_from_command && !has_only_allowed(&json, self.allowed_sources) => {
                        unsupported(UNLISTED_SOURCE)
                    }
                    secret @ Node::Scalar(_) if data.get(SECRET_FIELD).is_some() => secret,
                    _ => unsupported(&format!(
                        "invalid key that starts with `{OWN_FIELDS}`: expected the source of a secret"
                    )),
                }
            }
            Data::Map(entries) => {
                let entry = |entry: &Variable| {
                    let key = match entry.typed_key.as_deref().map(Node::from_json) {
                        Some(Node::Scalar(key)) => key,
                        _ => entry.name.as_str().into(),
                    };
                    let value = self.below(entry.name.clone(), &entry.value, [at, &entry.at], walk);
                    (key, as_date_if(entry.is_date, value))
                };
                Node::Map(entries.iter().map(entry).collect())
            }
            _ => Node::from_json(&data.to_json()),
        }
    }

    fn encrypted_value(&mut self, at: &Location, walk: &mut Walk<'_>) -> Node {
        let Some(start) = &walk.variable.secret_address else {
            let reason = "unsupported encrypted value: move it to a file in `group_vars` or `host_vars`";
            return Node::failed(format!("{reason}; in {}", walk.origin(at)));
        };
        let address = walk
            .path
            .iter()
            .fold(start.to_string(), |address, key| format!("{address}.{key}"));
        let source = SecretSource::AnsibleVault(walk.pointer(start).unwrap_or_else(|| address.clone()));
        self.plain_value(at, walk)
            .unwrap_or_else(|| match self.hidden_values.get(&address) {
                Some(HiddenValue::Empty) => Node::Scalar("".into()),
                Some(HiddenValue::Scalar) => scalar_secret_node(source),
                // As in Ansible, the value keeps its final line break, which a key or certificate needs.
                None => secret_node(SecretSource::Exact(Box::new(source))),
            })
    }

    /// Returns a value of an encrypted file that the definition declares to be no secret.
    fn plain_value(&mut self, at: &Location, walk: &mut Walk<'_>) -> Option<Node> {
        let key = walk.key();
        self.plain_keys.iter().find(|pattern| pattern.matches(&key))?;
        let passwords = self.passwords?;
        let decrypt = || {
            let source = Source::read(at.file.as_ref())
                .ok()
                .filter(|source| is_encrypted(source.text.as_bytes()))?;
            Some(
                yaml::parse(&vault::decrypt(&source, passwords).ok()?, &mut Problems::new())
                    .ok()?
                    .value,
            )
        };
        let root = self.decrypted.entry(at.file.clone()).or_insert_with(decrypt).as_ref()?;
        let value = root.get(&walk.variable.name)?.value.descend(at, &walk.path).0.clone();
        let is_hidden = value == Data::Encrypted || value == Data::Template(HIDDEN_TEMPLATE.to_owned());
        (!is_hidden).then(|| self.convert(&value, at, walk))
    }
}
