//! Expands host patterns that contain ranges and a port, such as `web[01:20].example.org:2222`.

use crate::import::source::MAX_HOSTS;

const LETTERS: &str = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
const MAX_PATTERN_LENGTH: usize = 512;

/// Expands a pattern into host names and an optional port.
pub(super) fn expand(pattern: &str) -> Result<(Vec<String>, Option<u16>), String> {
    if pattern.is_empty() || pattern.len() > MAX_PATTERN_LENGTH {
        return Err(format!("invalid host name: expected 1-{MAX_PATTERN_LENGTH} bytes"));
    }
    split_port(pattern)
        .and_then(|(hosts, port)| Ok((expand_names(hosts)?, port)))
        .map_err(|expected| format!("invalid host pattern {pattern:?}: expected {expected}"))
}

fn split_port(pattern: &str) -> Result<(&str, Option<u16>), String> {
    let is_number = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
    let Some((hosts, port)) = pattern.rsplit_once(':').filter(|(_, port)| is_number(port)) else {
        return Ok((pattern, None));
    };
    // The number after the last colon may be the end of an IPv6 address, as in `fe80::1`, rather than a port. Treat
    // `pattern` as such an address if `hosts` has a colon outside brackets. To have a port, an IPv6 address must be
    // written as `[ADDRESS]:PORT`.
    let is_ipv6 = hosts.split(['[', ']']).step_by(2).any(|part| part.contains(':'));
    let hosts = match hosts.strip_prefix('[').and_then(|hosts| hosts.strip_suffix(']')) {
        Some(inner) => inner,
        None if is_ipv6 => return Ok((pattern, None)),
        None => hosts,
    };
    match port.parse() {
        Ok(port @ 1..) => Ok((hosts, Some(port))),
        _ => Err("a port of 1-65535 after `:`".to_owned()),
    }
}

fn expand_names(mut rest: &str) -> Result<Vec<String>, String> {
    let mut names = vec![String::new()];
    while let Some((before, after)) = rest.split_once('[') {
        let (bounds, after) = after.split_once(']').ok_or("`]` after `[`")?;
        let parts = expand_range(bounds, MAX_HOSTS / names.len())?;
        names = names
            .iter()
            .flat_map(|name| parts.iter().map(move |part| format!("{name}{before}{part}")))
            .collect();
        rest = after;
    }
    Ok(names.into_iter().map(|name| name + rest).collect())
}

/// Expands a range such as `1:9:2` or `a:f`. Returns an error if the range is empty or has more than `limit` elements.
fn expand_range(bounds: &str, limit: usize) -> Result<Vec<String>, String> {
    const EXPECTED_SYNTAX: &str = "a range such as [1:9], [01:20:2] or [a:f]";
    let (start, end, step) = match bounds.split(':').collect::<Vec<_>>()[..] {
        [start, end] => (start, end, "1"),
        [start, end, step] => (start, end, step),
        _ => return Err(EXPECTED_SYNTAX.to_owned()),
    };
    let start = if start.is_empty() { "0" } else { start };
    let step = step
        .parse::<usize>()
        .ok()
        .filter(|step| *step > 0)
        .ok_or("a step of at least 1")?;
    let letter = |text: &str| LETTERS.find(text).filter(|_| text.len() == 1);
    let letters = letter(start).zip(letter(end));
    let (first, last) = letters
        .or_else(|| start.parse().ok().zip(end.parse().ok()))
        .ok_or(EXPECTED_SYNTAX)?;
    let width = if start.starts_with('0') { start.len() } else { 1 };
    if width > 1 && width != end.len() {
        return Err("bounds of equal length if the first has a leading zero".to_owned());
    }
    if last.checked_sub(first).ok_or("the lower bound first")? / step >= limit {
        return Err(format!("at most {MAX_HOSTS} hosts"));
    }
    let element = |index: usize| match letters {
        Some(_) => LETTERS[index..=index].to_owned(),
        None => format!("{index:0width$}"),
    };
    Ok((first..=last).step_by(step).map(element).collect())
}
