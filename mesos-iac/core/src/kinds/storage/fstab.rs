//! Reads and writes the `/etc/fstab` entries of mounts and swap areas.

use crate::kinds::prelude::*;
use std::borrow::Cow;
use std::fmt;

/// Path of the file system table. Diffs also use this path as the property name for changed entries.
pub(super) const FSTAB: &str = "/etc/fstab";

/// One entry of `/etc/fstab`, with its escape sequences decoded.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct FstabEntry {
    pub(super) source: String,
    pub(super) target: String,
    pub(super) fstype: String,
    pub(super) options: String,
    pub(super) dump: u8,
    pub(super) pass: u8,
}

/// A predicate that selects entries of `/etc/fstab` by their source, target and file system type.
pub(super) type Filter<'f> = &'f dyn Fn(&str, &str, &str) -> bool;

impl FstabEntry {
    /// Parses a line of `/etc/fstab`. Returns `None` if the line is not an entry, or if the filter `is_own` rejects it.
    /// The fields `options`, `dump` and `pass` may be missing.
    fn parse(line: &str, is_own: Filter<'_>) -> Option<Self> {
        let mut fields = split_comment(line).0.split_ascii_whitespace();
        let source = unescape(fields.next().filter(|source| !source.starts_with('#'))?);
        let (target, fstype) = (unescape(fields.next()?), fields.next()?);
        let target = match target.trim_end_matches('/') {
            "" => "/",
            target => target,
        };
        is_own(&source, target, fstype).then(|| Self {
            source: source.into_owned(),
            target: target.to_owned(),
            fstype: fstype.to_owned(),
            options: unescape(fields.next().unwrap_or("defaults")).into_owned(),
            dump: fields.next().and_then(|field| field.parse().ok()).unwrap_or(0),
            pass: fields.next().and_then(|field| field.parse().ok()).unwrap_or(0),
        })
    }
}

/// Splits a line into its fields and its trailing comment. The comment includes the spaces before `#`, and may be
/// empty.
fn split_comment(line: &str) -> (&str, &str) {
    let mut starts = line.match_indices('#').map(|(index, _)| index);
    let start = starts.find(|index| line[..*index].ends_with([' ', '\t']));
    start.map_or((line, ""), |start| line.split_at(line[..start].trim_end().len()))
}

/// Returns whether a mount option contains a password or key.
pub(super) fn is_secret_option(option: &str) -> bool {
    match option.split_once('=') {
        Some(("password" | "password2" | "pass" | "pass2" | "passwd" | "secret", _)) => true,
        Some(("username" | "user", login)) => login.contains('%'),
        _ => false,
    }
}

/// Formats an entry for a diff, and hides any password in the mount options. The options after the password are hidden
/// too, because a password that contains commas looks like several options.
fn format_for_diff(entry: &FstabEntry) -> String {
    let mut options: Vec<&str> = entry.options.split(',').collect();
    if let Some(first) = options.iter().position(|option| is_secret_option(option)) {
        options.truncate(first);
        options.push("(hidden)");
    }
    let options = options.join(",");
    FstabEntry {
        options,
        ..entry.clone()
    }
    .to_string()
}

impl fmt::Display for FstabEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for field in [&self.source, &self.target, &self.fstype, &self.options] {
            write!(f, "{} ", field.replace('\\', "\\134").replace(' ', "\\040"))?;
        }
        write!(f, "{} {}", self.dump, self.pass)
    }
}

/// Returns the entries of `/etc/fstab` that `is_own` accepts.
pub(super) fn find(system: &dyn ReadSystem, is_own: Filter<'_>) -> Result<Vec<FstabEntry>> {
    let text = read_text(system, FSTAB)?.unwrap_or_default();
    Ok(text
        .lines()
        .filter_map(|line| FstabEntry::parse(line, is_own))
        .collect())
}

/// Adds the difference between the current entries and the desired one to a diff.
pub(super) fn compare(
    current: &[FstabEntry],
    desired: Option<&FstabEntry>,
    diff: &mut Diff,
    system: &dyn ReadSystem,
) -> Result<()> {
    if !current.iter().eq(desired) {
        require_writable(system, FSTAB)?;
        let lines: Vec<String> = current.iter().map(format_for_diff).collect();
        let current = (!lines.is_empty()).then(|| lines.join("; "));
        diff.push(FSTAB, current, desired.map(format_for_diff));
    }
    Ok(())
}

/// Replaces all entries that `is_own` accepts with `entry`. If the old entries have trailing comments, the new entry
/// keeps the last one.
pub(super) fn replace_entries(system: &dyn System, is_own: Filter<'_>, entry: Option<&FstabEntry>) -> Result<()> {
    let text = read_text(system, FSTAB)?.unwrap_or_default();
    let replaced = text.lines().filter(|line| FstabEntry::parse(line, is_own).is_some());
    let comment = replaced
        .map(|line| split_comment(line).1)
        .rfind(|comment| !comment.is_empty());
    let line = entry.map(|entry| format!("{entry}{}", comment.unwrap_or_default()));
    set_line(
        system,
        FSTAB,
        &|line| FstabEntry::parse(line, is_own).is_some(),
        line.as_deref(),
    )?;
    // Reload systemd, because it generates units from `/etc/fstab` and would keep using the old units.
    if is_real_host(system)? && exists(system, "/run/systemd/system")? {
        system.reload_units()?;
    }
    Ok(())
}

/// Decodes octal escapes such as `\040` in a field from `fstab` or from a kernel table.
pub(super) fn unescape(field: &str) -> Cow<'_, str> {
    if !field.contains('\\') {
        return field.into();
    }
    let escapes = [("\\040", " "), ("\\011", "\t"), ("\\043", "#"), ("\\134", "\\")];
    let decode = |text: String, (escaped, plain): &(&str, &str)| text.replace(escaped, plain);
    escapes.iter().fold(field.to_owned(), decode).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_short_and_escaped_lines() {
        let parse = |line| FstabEntry::parse(line, &|_, _, _| true);
        let entry = parse("  LABEL=a\t/srv/my\\040data/  ext4\r").unwrap();
        assert_eq!(entry.target, "/srv/my data");
        assert_eq!(entry.to_string(), "LABEL=a /srv/my\\040data ext4 defaults 0 0");
        for line in ["", " # a /b ext4", "a /b"] {
            assert_eq!(parse(line), None);
        }
    }
}
