//! Validation of flag values that are given as text.

use super::facts::ItemMeaning;
use super::quantities::check_percent;
use super::{Bytes, Dialect, Facts, Form, MesosDuration, Rate, Written};
use crate::model::{Code, Error, Problem, Problems};
use crate::roles::Version;
use crate::roles::mesos::{Attributes, GrammarError, MasterUrl, Resources, RoleName, ZkUrl};
use std::net::IpAddr;
use std::str::FromStr;

/// Error for a flag value that does not have the expected format ([`Form`]). The error may suggest a corrected value.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{reason}{}", .suggestion.as_ref().map(|value| format!("; write `{value}`")).unwrap_or_default())]
pub struct FormError {
    reason: String,
    suggestion: Option<String>,
}

impl FormError {
    pub(super) fn new(reason: impl Into<String>) -> Self {
        Self {
            reason: reason.into(),
            suggestion: None,
        }
    }

    pub(super) fn invalid(label: &str, text: &str, expected: &str) -> Self {
        Self::new(format!("invalid {label} {text:?}: expected {expected}"))
    }

    /// Sets the replacement value that the error message suggests.
    pub(super) fn suggest(mut self, value: impl Into<String>) -> Self {
        self.suggestion = Some(value.into());
        self
    }

    /// Returns the suggested replacement for the invalid value, if there is one.
    #[must_use]
    pub fn right(&self) -> Option<&str> {
        self.suggestion.as_deref()
    }

    /// Returns the reason why the value is invalid, without the suggested replacement.
    #[must_use]
    pub fn why(&self) -> &str {
        &self.reason
    }
}

impl From<FormError> for Error {
    /// Converts the error to a problem with the code `Code::InvalidValue`.
    fn from(error: FormError) -> Self {
        Problems::from(Problem::new(Code::InvalidValue, error.to_string())).into()
    }
}

/// Validates a flag value that was given as text, and converts the text to a [`Written`] value.
pub(super) fn parse_flag_value(
    facts: &Facts,
    dialect: Dialect,
    version: Version,
    text: &str,
) -> Result<Written, FormError> {
    if let Some(control) = text.chars().find(|c| c.is_control() && *c != '\n' && *c != '\t') {
        return Err(FormError::new(format!(
            "invalid value: it contains the control character {control:?}"
        )));
    }
    // If the value is `file://PATH`, Mesos reads the real value from that file, so check only that PATH is absolute.
    // Path flags and boolean flags are exceptions: their values are validated as written.
    let from_file = dialect == Dialect::Mesos && text.starts_with("file://");
    if from_file && !matches!(facts.form, Form::Path | Form::Bool) {
        return match text.strip_prefix("file://").is_some_and(|path| path.starts_with('/')) {
            true => Ok(Written::Text(text.to_owned())),
            false => Err(FormError::invalid(
                "file URL",
                text,
                "an absolute path, as in `file:///PATH`",
            )),
        };
    }
    match facts.form {
        Form::Bool => return parse_switch(text).map(Written::Switch),
        Form::Text | Form::Choice => {}
        Form::Duration => check_limits::<MesosDuration>(facts, text.parse()?, text)?,
        Form::Bytes => check_limits::<Bytes>(facts, text.parse()?, text)?,
        Form::Int => check_limits::<i64>(facts, parse_number(text, "number", "a whole number")?, text)?,
        Form::Uint => check_limits::<u64>(
            facts,
            parse_number(text, "number", "a whole number of at least 0")?,
            text,
        )?,
        Form::Milliseconds => check_unitless_duration(facts, text, "milliseconds", 1_000_000)?,
        Form::Seconds => check_unitless_duration(facts, text, "seconds", 1_000_000_000)?,
        Form::Port => parse_number::<u16>(text, "port", "0-65535").map(drop)?,
        Form::Double => {
            let value: f64 = parse_number(text, "number", "a decimal number")?;
            if !value.is_finite() {
                return Err(FormError::invalid("number", text, "a decimal number"));
            }
            check_limits(facts, value, text)?;
        }
        Form::Path if text.is_empty() => return Err(FormError::invalid("path", text, "a file or directory")),
        Form::Path => {}
        Form::Ip => parse_number::<IpAddr>(text, "IP address", "an IPv4 or IPv6 address").map(drop)?,
        Form::Json => check_json(dialect, text)?,
        Form::List => check_list(facts, version, text)?,
        Form::UintList => {
            for item in text.split(',') {
                parse_number::<u32>(item, "number", "a whole number of at least 0")?;
            }
        }
        Form::Rate => text.parse::<Rate>().map(drop)?,
        Form::Percent => check_percent(text)?,
        Form::Zk => parse_mesos_value::<ZkUrl>(text).map(drop)?,
        Form::Master => match parse_mesos_value::<MasterUrl>(text)? {
            MasterUrl::Http(_) if dialect == Dialect::Mesos => {
                let address = text
                    .split_once("://")
                    .map_or(text, |(_, rest)| rest.trim_end_matches('/'));
                let error = FormError::invalid("master", text, "`host:port` without a scheme");
                return Err(error.suggest(address));
            }
            _ => {}
        },
        Form::Role => parse_mesos_value::<RoleName>(text).map(drop)?,
        Form::Attributes => parse_mesos_value::<Attributes>(text).map(drop)?,
        Form::Resources => parse_mesos_value::<Resources>(text).map(drop)?,
        Form::Secret => {
            return Err(FormError::new("cannot set a secret as plain text: pass a `Secret`"));
        }
    }
    check_choice(facts, version, text)?;
    if dialect == Dialect::Mesos {
        super::mesos_values::check_value(facts.name, text, version)?;
    }
    Ok(Written::Text(text.to_owned()))
}

fn parse_mesos_value<T: FromStr<Err = GrammarError>>(text: &str) -> Result<T, FormError> {
    text.parse()
        .map_err(|error: GrammarError| FormError::new(error.to_string()))
}

fn parse_switch(text: &str) -> Result<bool, FormError> {
    match text {
        "true" | "1" => Ok(true),
        "false" | "0" => Ok(false),
        _ => {
            let error = FormError::invalid("value", text, "`true` or `false`");
            Err(match text.to_ascii_lowercase().as_str() {
                "true" | "yes" | "on" | "y" => error.suggest("true"),
                "false" | "no" | "off" | "n" => error.suggest("false"),
                _ => error,
            })
        }
    }
}

fn parse_number<T: FromStr>(text: &str, label: &str, expected: &str) -> Result<T, FormError> {
    let invalid = || FormError::invalid(label, text, expected);
    // Reject a leading `+`. Rust's `parse` would accept it, but Mesos does not.
    if text.starts_with('+') {
        return Err(invalid().suggest(text.trim_start_matches('+')));
    }
    text.parse().map_err(|_| invalid())
}

/// Validates a duration that must be a plain number. If the text has a unit, such as `5mins`, the error suggests the
/// equivalent number.
fn check_unitless_duration(facts: &Facts, text: &str, units: &str, nanoseconds: u128) -> Result<(), FormError> {
    let expected = "a whole number without a unit";
    if let Ok(value) = parse_number::<i64>(text, "number", expected) {
        return check_limits(facts, value, text);
    }
    let error = FormError::invalid(&format!("number of {units}"), text, expected);
    let duration = text.parse::<MesosDuration>();
    let duration = duration.or_else(|error| error.right().unwrap_or_default().parse());
    let duration = duration.ok().map(|duration| duration.get().as_nanos());
    Err(match duration.filter(|duration| duration.is_multiple_of(nanoseconds)) {
        Some(duration) => error.suggest((duration / nanoseconds).to_string()),
        None => error,
    })
}

/// Rejects values below the minimum or above the maximum of the flag.
fn check_limits<T: FromStr + PartialOrd>(facts: &Facts, value: T, text: &str) -> Result<(), FormError> {
    let parse = |limit: &str| limit.parse::<T>().ok();
    if let Some(minimum) = facts.min
        && parse(minimum).is_some_and(|minimum| value < minimum)
    {
        return Err(FormError::invalid("value", text, &format!("at least {minimum}")).suggest(minimum));
    }
    if let Some(maximum) = facts.max
        && parse(maximum).is_some_and(|maximum| value > maximum)
    {
        return Err(FormError::invalid("value", text, &format!("at most {maximum}")).suggest(maximum));
    }
    Ok(())
}

fn check_json(dialect: Dialect, text: &str) -> Result<(), FormError> {
    // Reject a path without `file://`, because that form is deprecated. Mesos still accepts it, but logs a warning.
    if dialect == Dialect::Mesos && text.starts_with('/') {
        return Err(FormError::new("a path without `file://` is deprecated").suggest(format!("file://{text}")));
    }
    match serde_json::from_str::<serde_json::Value>(text) {
        Ok(serde_json::Value::Object(_)) => Ok(()),
        Ok(_) => Err(FormError::new(
            "invalid JSON: expected an object, which starts with `{`",
        )),
        Err(error) => Err(FormError::new(format!("invalid JSON: {error}"))),
    }
}

fn check_list(facts: &Facts, version: Version, text: &str) -> Result<(), FormError> {
    for item in text.split(',') {
        if item.is_empty() {
            return Err(FormError::invalid("list", text, "no empty items"));
        }
        if item.trim() != item {
            let items: Vec<&str> = text.split(',').map(str::trim).collect();
            return Err(FormError::invalid("list", text, "no spaces around items").suggest(items.join(",")));
        }
        match facts.item_meaning(item, version) {
            Some(ItemMeaning::Member) => continue,
            Some(meaning) => return Err(outdated_item_error(item, meaning, text)),
            None => {}
        }
        let is_member = |member: &&str| *member == item || (facts.ignores_case && member.eq_ignore_ascii_case(item));
        if facts.members.is_empty() || facts.members.iter().any(is_member) {
            continue;
        }
        let added = |(word, _, _): &(&'static str, &'static str, ItemMeaning)| {
            let meaning = facts.item_meaning(word, version);
            (meaning == Some(ItemMeaning::Member)).then_some(*word)
        };
        let added = facts.special_items.iter().filter_map(added);
        let mut known: Vec<&str> = facts.members.iter().copied().chain(added).collect();
        known.dedup();
        let close = find_closest_word(item, &known);
        // An item may also name a Mesos module, and module names are not known here. If any built-in item of the flag
        // contains a slash, as `cgroups/cpu` does, assume that an item without a slash is a module. Accept such an
        // item, unless it looks like a misspelled built-in item.
        let may_be_module = facts.members.iter().any(|member| member.contains('/')) && !item.contains('/');
        if !may_be_module || close.is_some() {
            return Err(unknown_word_error(
                item,
                &known,
                close.map(|close| replace_item(text, item, close)),
            ));
        }
    }
    Ok(())
}

fn replace_item(text: &str, item: &str, replacement: &str) -> String {
    let items = text
        .split(',')
        .map(|other| if other == item { replacement } else { other });
    items.collect::<Vec<_>>().join(",")
}

/// Creates the error for a list item that is deprecated, or that this version no longer supports.
fn outdated_item_error(item: &str, meaning: ItemMeaning, text: &str) -> FormError {
    match meaning {
        ItemMeaning::Removed(reason) => FormError::new(format!("unsupported item {item:?}: {reason}")),
        ItemMeaning::AliasOf(replacement) => {
            let reason = match item == text {
                true => format!("{item:?} is deprecated"),
                false => cannot_combine_message(item),
            };
            FormError::new(reason).suggest(replace_item(text, item, replacement))
        }
        ItemMeaning::ReplacedBy(_) if item != text => FormError::new(cannot_combine_message(item)),
        ItemMeaning::ReplacedBy(flag) => FormError::new(format!("{item:?} is deprecated: use `{flag}`")),
        ItemMeaning::Member => FormError::new(format!("{item:?} is deprecated")),
    }
}

fn cannot_combine_message(item: &str) -> String {
    format!("invalid item {item:?}: it cannot be combined with other items")
}

fn check_choice(facts: &Facts, version: Version, text: &str) -> Result<(), FormError> {
    let choices = facts.choices_in(version);
    match choices.is_empty() || choices.contains(&text) {
        true => Ok(()),
        false => Err(unknown_word_error(
            text,
            choices,
            find_closest_word(text, choices).map(ToOwned::to_owned),
        )),
    }
}

/// Creates the error for a word that is not in `known`. Lists the known words only if `suggestion` is `None`.
fn unknown_word_error(item: &str, known: &[&str], suggestion: Option<String>) -> FormError {
    match suggestion {
        Some(suggestion) => FormError::new(format!("unknown value {item:?}")).suggest(suggestion),
        None => FormError::new(format!("unknown value {item:?}: expected one of {}", known.join(", "))),
    }
}

/// Finds the known word that is closest to a misspelled one. Returns `None` if no word is similar.
pub(in crate::roles) fn find_closest_word<'a>(word: &str, known: &[&'a str]) -> Option<&'a str> {
    let word = word.to_ascii_lowercase();
    let distance = |known: &str| strsim::damerau_levenshtein(&word, &known.to_ascii_lowercase());
    let close = known.iter().map(|known| (distance(known), *known));
    let close = close.filter(|(distance, known)| *distance <= known.len().max(word.len()) / 3);
    close.min().map(|(_, known)| known)
}
