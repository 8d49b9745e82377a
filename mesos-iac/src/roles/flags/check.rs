//! Validates flags against a specific version of their program.

use super::builder::{FlagName, UnvalidatedFlag};
use super::facts::{Presence, Spans};
use super::form::{self, find_closest_word};
use super::program::{Dialect, Known};
use super::rules::{FlagSetting, FlagSettings};
use super::{Basis, CheckedFlag, Facts, FlagText, Form, FormError, Program, Written};
use crate::model::{Code, Content, Problem, Problems};
use crate::roles::Version;
use crate::words::Location;
use std::collections::BTreeMap;

/// A flag from the definition, resolved to its name in the target version of the program.
struct ResolvedFlag {
    /// Entry of the flag in the program's flag table. `None` if the flag was set with `Flags::unchecked`.
    facts: Option<&'static Facts>,
    name: String,
    basis: Basis,
    /// `true` if the definition uses the name that turns the switch off, such as `no-quiet`.
    is_inverted: bool,
}

pub(super) fn validate_flags(
    known: &'static Known,
    entries: &[UnvalidatedFlag],
    version: Version,
) -> Result<Vec<CheckedFlag>, Problems> {
    let mut problems = Problems::new();
    reject_duplicates(known, entries, &mut problems);
    let mut settings = Vec::new();
    let mut flags = Vec::new();
    for entry in entries {
        let Some(written) = &entry.value else { continue };
        let checked = resolve_flag(known, &entry.named, version)
            .and_then(|flag| Ok((check_value(known, &flag, written, version)?, flag)))
            .map_err(|problem| problem.at("set here", entry.location.clone()));
        match checked {
            Ok((value, flag)) => {
                settings.push(FlagSetting {
                    identity: flag
                        .facts
                        .map_or_else(|| flag.name.clone(), |facts| facts.name.to_owned()),
                    name: flag.name.clone(),
                    value: value.clone(),
                    location: entry.location.clone(),
                });
                flags.push(CheckedFlag::new(
                    known,
                    version,
                    flag.facts,
                    flag.name,
                    value,
                    entry.location.clone(),
                    flag.basis,
                ));
            }
            Err(problem) => problems.push(problem),
        }
    }
    (known.rules.forbidden)(&FlagSettings::new(known, version, &settings), &mut problems);
    flags.sort_by(|a, b| a.name().cmp(b.name()));
    problems.into_result(flags)
}

pub(super) fn find_missing_flags(known: &'static Known, entries: &[UnvalidatedFlag], version: Version) -> Problems {
    // Treat a flag with an invalid value as set, so that it is not also reported as missing. `validate_flags` reports
    // the invalid value.
    let settings: Vec<FlagSetting> = entries
        .iter()
        .filter_map(|entry| {
            let identity = entry.named.newest_name(&mut known.flags()).to_owned();
            Some(FlagSetting {
                name: identity.clone(),
                identity,
                value: convert_without_validation(entry.value.as_ref()?),
                location: entry.location.clone(),
            })
        })
        .collect();
    let mut problems = Problems::new();
    let settings = FlagSettings::new(known, version, &settings);
    (known.rules.missing)(&settings, &mut problems);
    (known.rules.unmet)(&settings, &mut problems);
    problems
}

/// Reports flags that exclude or lack each other, among flags that the user wrote without the typed `Flags` API. Each
/// flag has its newest name, and its value if that is known. The locations of the problems are meaningless.
pub(in crate::roles) fn check_manual_combination<'a, P: Program>(
    flags: impl Iterator<Item = (&'a str, Option<&'a str>)>,
    version: Version,
) -> Problems {
    let setting = |(name, value): (&str, Option<&str>)| FlagSetting {
        identity: name.to_owned(),
        name: name.to_owned(),
        value: value.map_or(FlagText::Secret(Content::empty()), |text| {
            FlagText::Text(text.to_owned())
        }),
        location: Location::caller(),
    };
    let settings: Vec<FlagSetting> = flags.map(setting).collect();
    let (settings, mut problems) = (FlagSettings::new(P::KNOWN, version, &settings), Problems::new());
    (P::KNOWN.rules.forbidden)(&settings, &mut problems);
    (P::KNOWN.rules.unmet)(&settings, &mut problems);
    problems
}

/// Error in a flag that the user wrote directly into a file or command line, without the typed `Flags` API.
#[derive(Debug)]
pub(in crate::roles) enum ManualFlagError {
    /// Unknown or deprecated name.
    Name(Problem),
    /// Invalid value.
    Value(Problem),
    /// Deprecated value that the target version of the program still accepts.
    DeprecatedValue(Problem),
}

/// Validates a flag that the user wrote directly into a file or command line, without the typed `Flags` API.
pub(in crate::roles) fn check_manual_flag<P: Program>(
    name: &str,
    text: &str,
    version: Version,
) -> Result<(), ManualFlagError> {
    let flag = resolve_name(P::KNOWN, name, version).map_err(ManualFlagError::Name)?;
    // Accept a plain-text secret here, because the daemon also accepts it. A separate lint warns about plain-text
    // secrets.
    if flag.facts.is_some_and(|facts| facts.form == Form::Secret) {
        return Ok(());
    }
    let is_deprecated = flag.facts.is_some_and(|facts| facts.is_deprecated_value(text, version));
    check_value(P::KNOWN, &flag, &Written::Text(text.to_owned()), version)
        .map(drop)
        .map_err(if is_deprecated {
            ManualFlagError::DeprecatedValue
        } else {
            ManualFlagError::Value
        })
}

fn invalid_flag_error(message: String) -> Problem {
    Problem::new(Code::InvalidFlag, message)
}

/// Reports flags that are set twice, even under different names.
fn reject_duplicates(known: &Known, entries: &[UnvalidatedFlag], problems: &mut Problems) {
    let mut seen: BTreeMap<&str, &UnvalidatedFlag> = BTreeMap::new();
    for entry in entries {
        let identity = entry.named.newest_name(&mut known.flags());
        let Some(first) = seen.insert(identity, entry) else {
            continue;
        };
        let message = match (first.named.as_str(), entry.named.as_str()) {
            (a, b) if a == b => format!("`--{a}` of {} is set twice", known.name),
            (a, b) => format!(
                "`--{a}` and `--{b}` of {} are the same flag, which is set twice",
                known.name
            ),
        };
        problems.push(
            invalid_flag_error(message)
                .at("set here", first.location.clone())
                .at("and here", entry.location.clone())
                .hint("remove one of them; to set a default that can be overridden, use `with_defaults`"),
        );
    }
}

/// Looks up a flag in the program's flag table, and determines the name that `version` uses for the flag.
fn resolve_flag(known: &Known, named: &FlagName, version: Version) -> Result<ResolvedFlag, Problem> {
    match named {
        FlagName::Typed(facts) => match facts.name_in_version(version, known.versions) {
            Some((name, presence)) => Ok(resolve_known_flag(facts, name, presence)),
            None => Err(unsupported_flag_error(known, facts, facts.name, version)),
        },
        FlagName::Text(name) => resolve_name(known, name, version),
        FlagName::Unchecked(name) if is_valid_flag_name(name) => Ok(ResolvedFlag {
            facts: None,
            name: name.clone(),
            basis: Basis::Unchecked,
            is_inverted: false,
        }),
        FlagName::Unchecked(name) => Err(invalid_flag_error(format!(
            "invalid flag name {name:?}: expected a letter, followed by letters, digits, `_` and `-`"
        ))),
    }
}

fn resolve_known_flag(facts: &'static Facts, name: &str, presence: Presence) -> ResolvedFlag {
    ResolvedFlag {
        facts: Some(facts),
        name: name.to_owned(),
        basis: match presence {
            Presence::Yes => Basis::Known,
            _ => Basis::Likely,
        },
        is_inverted: false,
    }
}

fn is_valid_flag_name(name: &str) -> bool {
    name.starts_with(|c: char| c.is_ascii_alphabetic())
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-'))
}

fn resolve_name(known: &Known, name: &str, version: Version) -> Result<ResolvedFlag, Problem> {
    let Some(facts) = known.flags().find(|facts| facts.names().any(|known| known == name)) else {
        return Err(unknown_flag_error(known, name, version));
    };
    let Some((current, presence)) = facts.name_in_version(version, known.versions) else {
        return Err(unsupported_flag_error(known, facts, name, version));
    };
    if name == current {
        return Ok(resolve_known_flag(facts, current, presence));
    }
    if facts.negating_flag_in(version) == Some(name) {
        return Ok(ResolvedFlag {
            is_inverted: true,
            ..resolve_known_flag(facts, current, presence)
        });
    }
    let product = known.product;
    if facts.off == Some(name) {
        let message =
            format!("unknown flag `--{name}` of {product} {version}: this version cannot turn off `--{current}`");
        return Err(invalid_flag_error(message).hint("remove it"));
    }
    let is_alias = |(alias, spans): (&str, Spans)| {
        alias == name && spans.estimate_presence(version, known.versions) != Presence::No
    };
    let message = match facts.alias.is_some_and(is_alias) {
        true => format!("`--{name}` is deprecated in {product} {version}, where its name is `--{current}`"),
        false => format!("unknown flag `--{name}` of {product} {version}, where its name is `--{current}`"),
    };
    Err(invalid_flag_error(message).hint(format!("write `{current}`")))
}

/// Creates the error for a flag name that no version of the program has. If a known flag has a similar name, the hint
/// suggests that name.
fn unknown_flag_error(known: &Known, name: &str, version: Version) -> Problem {
    let dashless = name.trim_start_matches('-');
    let bare = dashless.trim_start_matches("no-");
    let problem = invalid_flag_error(format!("unknown flag `--{dashless}` of {} {version}", known.name));
    let names: Vec<&str> = known
        .flags()
        .filter_map(|facts| facts.name_in_version(version, known.versions))
        .map(|(name, _)| name)
        .collect();
    match find_closest_word(bare, &names) {
        Some(close) if close == bare => problem.hint(format!(
            "write `{close}` without dashes; to turn the flag off, set it to `false`"
        )),
        Some(close) => problem.hint(format!("did you mean `{close}`?")),
        None => problem.hint("if the flag belongs to a module, set it with `unchecked`"),
    }
}

/// Creates the error for a known flag that this version does not have under any name.
fn unsupported_flag_error(known: &Known, facts: &Facts, name: &str, version: Version) -> Problem {
    let Known { product, versions, .. } = known;
    let mut spans: Vec<_> = facts
        .spans
        .iter()
        .chain(facts.former.iter().flat_map(|(_, spans)| spans.iter()))
        .collect();
    spans.sort_by_key(|span| span.from);
    let removed = spans.iter().rev().find(|span| span.from <= version);
    let removed = removed.and_then(|span| span.before);
    let added = spans.iter().find(|span| span.from > version).map(|span| span.from);
    // Word the hint cautiously unless the versions `added` and `removed` are exact. They are exact only if `version` is
    // a Mesos release that the flag table lists. The tables of Marathon and Chronos cover too few releases.
    let is_exact = *product == "Mesos" && versions.contains(&version);
    let problem = invalid_flag_error(format!("unknown flag `--{name}` of {product} {version}"));
    match (removed, added) {
        (None, Some(added)) if is_exact => {
            problem.hint(format!("remove it, or declare {product} {added}, which added the flag"))
        }
        (None, Some(added)) => problem.hint(format!(
            "remove it, or declare {product} {added}, the first version known to have the flag"
        )),
        (Some(removed), Some(added)) => problem.hint(format!(
            "remove the flag, or declare another version: the flag was removed in {removed} and added again in {added}"
        )),
        (Some(removed), None) if is_exact => problem.hint(format!("omit the flag: it was removed in {removed}")),
        (Some(removed), None) => problem.hint(format!("omit the flag: it was removed in {removed} or earlier")),
        (None, None) => problem,
    }
}

fn convert_without_validation(written: &Written) -> FlagText {
    match written {
        Written::Switch(on) => FlagText::Switch(*on),
        Written::Secret(content) => FlagText::Secret(content.clone()),
        Written::Text(text) | Written::Wrong(text) => FlagText::Text(text.clone()),
    }
}

fn check_value(known: &Known, flag: &ResolvedFlag, written: &Written, version: Version) -> Result<FlagText, Problem> {
    let name = &flag.name;
    let invalid_value = |error: FormError| {
        let problem = invalid_flag_error(format!("`--{name}` of {}: {}", known.name, error.why()));
        match error.right() {
            Some(value) => problem.hint(format!("write `--{name}={value}`")),
            None => problem,
        }
    };
    let Some(facts) = flag.facts else {
        return Ok(convert_without_validation(written));
    };
    let written = match written {
        Written::Text(text) => form::parse_flag_value(facts, known.dialect, version, text).map_err(invalid_value)?,
        other => other.clone(),
    };
    match written {
        Written::Switch(on) => {
            let on = on != flag.is_inverted;
            // In Marathon and Chronos, a switch cannot be turned off if it defaults to `true` and has no negating flag.
            let is_impossible = known.dialect == Dialect::Scallop
                && !on
                && facts.negating_flag_in(version).is_none()
                && facts.default_in(version) == Some("true");
            match is_impossible {
                true => Err(
                    invalid_flag_error(format!("cannot turn off `--{name}` of {} {version}", known.product))
                        .hint("remove it"),
                ),
                false => Ok(FlagText::Switch(on)),
            }
        }
        Written::Text(text) => Ok(FlagText::Text(text)),
        Written::Secret(content) => Ok(FlagText::Secret(content)),
        Written::Wrong(reason) => Err(invalid_value(FormError::new(reason))),
    }
}
