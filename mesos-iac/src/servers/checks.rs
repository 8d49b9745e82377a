//! Checks of the settings that the server roles write to configuration files.

use crate::lint::{Level, Lint};
use crate::lint_rule;
use crate::prelude::*;
use mesos_iac_core::internal::shell_quote;
use std::collections::BTreeMap;
use std::net::IpAddr;

/// Checks that `text` is not empty, and consists of ASCII letters, digits and the characters in `symbols`.
pub(super) fn check_word<'t>(noun: &str, text: &'t str, symbols: &str) -> Result<&'t str> {
    if !text.is_empty() && text.chars().all(|c| c.is_ascii_alphanumeric() || symbols.contains(c)) {
        return Ok(text);
    }
    let others = match symbols {
        "" => String::new(),
        symbols => format!(", or one of `{symbols}`"),
    };
    Err(Error::message(format!(
        "invalid {noun} {text:?}: expected letters and digits{others}"
    )))
}

/// Checks that `text` is one line.
pub(super) fn check_line<'t>(noun: &str, text: &'t str) -> Result<&'t str> {
    match text.contains(char::is_control) {
        true => Err(Error::message(format!(
            "invalid {noun} {text:?}: expected one line without control characters"
        ))),
        false => Ok(text),
    }
}

pub(super) fn check_port(port: u16) -> Result<u16> {
    match port {
        0 => Err(Error::message("invalid port 0: expected 1-65535")),
        port => Ok(port),
    }
}

/// Parses an IP address with an optional prefix length. Returns the address and the length.
pub(super) fn parse_network(text: &str) -> Result<(IpAddr, u8)> {
    let (address, length) = text
        .split_once('/')
        .map_or((text, None), |(address, length)| (address, Some(length)));
    let parse = |address: IpAddr| {
        let bits = if address.is_ipv4() { 32 } else { 128 };
        let length = length.map_or(Some(bits), |length| length.parse().ok())?;
        (length <= bits).then_some((address, length))
    };
    address.parse().ok().and_then(parse).ok_or_else(|| {
        Error::message(format!(
            "invalid network {text:?}: expected an IP address or a range such as 10.0.0.0/24"
        ))
    })
}

/// Reads an attribute that holds a duration such as `1h30m`, in the syntax of Prometheus.
pub(super) fn check_duration(host: &HostView<'_>, key: Key<String>) -> Result<String> {
    let text = host.get(key)?;
    match is_duration(&text) {
        true => Ok(text),
        false => Err(Error::message(format!(
            "invalid `{}` {text:?}: expected a duration such as 15s, 2h or 30d",
            key.name()
        ))),
    }
}

pub(super) fn is_duration(text: &str) -> bool {
    let mut units = text.split(|c: char| c.is_ascii_digit()).filter(|unit| !unit.is_empty());
    let has_valid_ends = text.starts_with(|c: char| c.is_ascii_digit()) && text.ends_with(char::is_alphabetic);
    has_valid_ends && units.all(|unit| ["y", "w", "d", "h", "m", "s", "ms"].contains(&unit))
}

/// Quotes words for a shell script.
pub(super) fn shell_words<W: AsRef<str>>(words: impl IntoIterator<Item = W>) -> String {
    let quote = |word: W| shell_quote(word.as_ref());
    words.into_iter().map(quote).collect::<Vec<_>>().join(" ")
}

/// Lint for a map of options that has lost default entries.
pub static REPLACED_DEFAULTS: Lint = Lint {
    name: "replaced-defaults",
    level: Level::Warning,
    summary: "`.set(…)` of a map of options drops the defaults of a server role",
    page: include_str!("pages/replaced-defaults.md"),
};

lint_rule!([&REPLACED_DEFAULTS]);

/// Reports the default entries that a map of options lacks.
pub(super) fn report_lost_defaults(cx: &mut Cx<'_>, key: Key<BTreeMap<String, String>>) -> Result<()> {
    let options = cx.get(key)?;
    let mut lost = key.default_value().unwrap_or_default();
    lost.retain(|name, _| !options.keys().any(|other| other.eq_ignore_ascii_case(name)));
    if !lost.is_empty() {
        let lost: Vec<String> = lost.iter().map(|(name, value)| format!("`{name} {value}`")).collect();
        let finding = REPLACED_DEFAULTS.finding(format!("`{}` lacks {}", key.name(), lost.join(", ")));
        cx.report(finding.hint("change single entries with `.set_entry(…)`"));
    }
    Ok(())
}
