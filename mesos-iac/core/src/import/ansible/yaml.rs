//! Parses YAML as Ansible does: with YAML 1.1 scalars, anchors, merge keys, and the tags `!unsafe` and `!vault`.

use super::document::{BINARY, UNKNOWN_TAG};
use super::yaml_events::{self, Event, EventKind};
use super::{json, scalars, vault};
use crate::import::source::{Origin, Source, add_problem_within_limit, check_depth, error_at};
use crate::import::{Data, Item, Variable};
use crate::model::{Problem, Problems};
use crate::words::Location;
use mesos_iac_jinja::yaml::is_date;
use std::collections::HashMap;

/// Parses a YAML document. Like Ansible, reads the document as JSON if it is valid JSON. This matters because JSON and
/// YAML 1.1 read some numbers differently.
pub(super) fn parse(source: &Source, warnings: &mut Problems) -> Result<Item, Problem> {
    if json::validate(source).is_ok() {
        return json::parse(source, warnings);
    }
    let events = yaml_events::parse_events(source)?;
    Reader {
        source,
        events: &events,
        warnings,
        position: 0,
    }
    .read_item(0, false)
}

/// Removes duplicate keys. Each key keeps its first position and its last value. Calls `replaced` with the old and the
/// new entry for each duplicate.
pub(super) fn deduplicate(entries: Vec<Variable>, mut replaced: impl FnMut(&Variable, &Variable)) -> Vec<Variable> {
    let mut positions = HashMap::new();
    let mut unique = Vec::with_capacity(entries.len());
    for entry in entries {
        let position = *positions.entry(entry.name.clone()).or_insert(unique.len());
        match unique.get_mut(position) {
            Some(old) => {
                replaced(old, &entry);
                *old = entry;
            }
            None => unique.push(entry),
        }
    }
    unique
}

pub(super) fn deduplicate_with_warnings(entries: Vec<Variable>, warnings: &mut Problems) -> Vec<Variable> {
    deduplicate(entries, |old, new| {
        let problem = error_at(
            &old.at,
            format!("duplicate key `{}`: only the last value takes effect", old.name),
        );
        add_problem_within_limit(
            warnings,
            problem.at("overridden", new.at.clone()).hint("merge the two entries"),
        );
    })
}

struct Reader<'a> {
    source: &'a Source,
    events: &'a [Event],
    warnings: &'a mut Problems,
    position: usize,
}

impl Reader<'_> {
    /// Reads the next YAML node. `is_literal` is true inside a node tagged `!unsafe`. In such a node, Jinja syntax
    /// counts as plain text.
    fn read_item(&mut self, depth: usize, is_literal: bool) -> Result<Item, Problem> {
        let Some(Event { kind, tag, line }) = self.events.get(self.position) else {
            return Ok(Item::new(Data::Null, self.source.at(1)));
        };
        let at = self.source.at(*line);
        check_depth(depth, &at)?;
        self.position += 1;
        let is_literal = is_literal || tag == "!unsafe";
        let is_store = self.source.origin == Origin::SecretStore;
        let value = match (kind, tag.as_str()) {
            (EventKind::Scalar { text, .. }, "!!binary") if is_store => scalars::special_value(text, BINARY),
            (EventKind::Scalar { .. }, "!!binary") if self.source.origin == Origin::EncryptedFile => Data::Encrypted,
            (EventKind::Scalar { text, is_plain }, tag) => {
                // In a file of secrets, one unreadable value must not make the others unreadable.
                let unknown = || is_store.then(|| scalars::special_value(text, UNKNOWN_TAG));
                let value = resolve_scalar(text, *is_plain, tag).or_else(unknown);
                match value.ok_or_else(|| invalid_tag_error(tag, &at))? {
                    Data::Template(text) if is_literal => Data::Text(text),
                    Data::Encrypted => vault::encrypted_value(self.source, text),
                    value => value,
                }
            }
            (EventKind::List, tag) if is_store || matches!(tag, "" | "!unsafe" | "!!seq") => {
                let mut items = Vec::new();
                while !self.consume_end_event() {
                    items.push(self.read_item(depth + 1, is_literal)?);
                }
                Data::List(items)
            }
            (EventKind::Map, tag) if is_store || matches!(tag, "" | "!unsafe" | "!!map") => {
                self.read_map(depth + 1, is_literal)?
            }
            (EventKind::Alias(anchor), _) => {
                let next = std::mem::replace(&mut self.position, *anchor);
                let item = self.read_item(depth, is_literal)?;
                self.position = next;
                return Ok(Item { at, ..item });
            }
            (_, tag) => return Err(invalid_tag_error(tag, &at)),
        };
        let is_date = matches!(kind, EventKind::Scalar { text, is_plain: true } if tag.is_empty() && is_date(text));
        Ok(Item { value, at, is_date })
    }

    fn consume_end_event(&mut self) -> bool {
        // With optimization, Rust 1.95 drops a comparison that is both converted to a number and branched on
        // (rust-lang/rust#158206).
        if !matches!(self.events[self.position].kind, EventKind::End) {
            return false;
        }
        self.position += 1;
        true
    }

    fn read_map(&mut self, depth: usize, is_literal: bool) -> Result<Data, Problem> {
        let (mut merged, mut own) = (Vec::new(), Vec::new());
        while !self.consume_end_event() {
            let spelling = match &self.events[self.position].kind {
                EventKind::Scalar { text, .. } if self.source.origin == Origin::SecretStore => Some(text),
                _ => None,
            };
            let is_merge =
                matches!(&self.events[self.position].kind, EventKind::Scalar { text, is_plain: true } if text == "<<");
            let key = self.read_item(depth, is_literal)?;
            let item = self.read_item(depth, is_literal)?;
            if is_merge {
                merged.extend(collect_merged_entries(item)?);
                continue;
            }
            let name = scalars::key_to_string(&key.value).ok_or_else(|| {
                error_at(&key.at, "invalid key: expected text, found a list or a map")
                    .hint("put text that starts with `{{` or `[` in quotes")
            })?;
            if let Some(spelling) = spelling {
                own.push(Variable {
                    ansible_name: (name != *spelling).then(|| name.into()),
                    ..Variable::new(spelling, item.value, &key.at)
                });
                continue;
            }
            if let Some(difference) = key.value.difference() {
                add_problem_within_limit(
                    self.warnings,
                    error_at(&key.at, format!("key is not text: {difference}")).hint("put the key in quotes"),
                );
            }
            own.push(Variable {
                is_date: item.is_date,
                ..Variable::with_key(name, &key.value, item.value, &key.at)
            });
        }
        merged.extend(deduplicate_with_warnings(own, self.warnings));
        Ok(Data::Map(deduplicate(merged, |_, _| {})))
    }
}

/// Returns the entries that the YAML merge key `<<` adds, from lowest to highest precedence. If `<<` lists several
/// maps, earlier maps override later ones.
fn collect_merged_entries(item: Item) -> Result<Vec<Variable>, Problem> {
    let maps = match item.value {
        Data::List(items) => items,
        _ => vec![item],
    };
    let mut merged = Vec::new();
    for map in maps.into_iter().rev() {
        match map.value {
            Data::Map(entries) => merged.extend(entries),
            _ => {
                return Err(error_at(
                    &map.at,
                    "invalid value of `<<`: expected a map or a list of maps",
                ));
            }
        }
    }
    Ok(merged)
}

/// Converts a YAML scalar to the type that its tag or its text implies. Returns `None` if the tag is unknown or does
/// not fit the text.
fn resolve_scalar(text: &str, is_plain: bool, tag: &str) -> Option<Data> {
    match (tag, is_plain) {
        ("", true) | ("!unsafe" | "!", _) => {
            Some(scalars::parse_yaml(text).unwrap_or_else(|| scalars::text_or_template(text)))
        }
        ("" | "!!str" | "!!merge" | "!!python/unicode", _) => Some(scalars::text_or_template(text)),
        ("!vault" | "!vault-encrypted", _) => Some(Data::Encrypted),
        ("!!null", _) => Some(Data::Null),
        ("!!bool", _) => scalars::parse_yaml(text).filter(|value| value.to_json().is_boolean()),
        ("!!int", _) => scalars::parse_yaml(text).filter(|value| value.to_json().is_i64()),
        ("!!float", _) => Some(scalars::signed_float(text, text.parse::<f64>().ok()?.abs())),
        ("!!timestamp", _) => Some(scalars::special_value(text, "a timestamp")),
        _ => None,
    }
}

fn invalid_tag_error(tag: &str, at: &Location) -> Problem {
    // Show the tag's name in the error only if it is a standard YAML tag. An unknown tag may really be an unquoted
    // password that starts with `!`.
    const STANDARD_TAGS: [&str; 12] = [
        "binary",
        "bool",
        "float",
        "int",
        "map",
        "null",
        "omap",
        "pairs",
        "seq",
        "set",
        "str",
        "timestamp",
    ];
    let name = if tag.strip_prefix("!!").is_some_and(|name| STANDARD_TAGS.contains(&name)) {
        format!(" `{tag}`")
    } else {
        String::new()
    };
    error_at(at, format!("unsupported YAML tag{name} for this value"))
        .hint("remove the tag, or put text that starts with `!` in quotes")
}
