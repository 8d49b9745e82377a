//! Helpers for resource kinds that manage machine settings by using the host's own tools and files.

use crate::model::{
    Diff, Effect, Ended, Error, FileWrite, Output, PathAttributes, PathChange, PrivateData, ReadSystem, Resource,
    Result, System, SystemError, hex, invoke, probe, with_sample_values,
};
use crate::words::AbsPath;
use sha2::{Digest as _, Sha256};
use std::borrow::Cow;

/// Directory in which simulated hosts record the state that a real host keeps in its kernel or on its disks.
const SIMULATED_STATE_DIRECTORY: &str = "/run/mesos-iac-simulated";

/// Returns whether the host is real, which means that it has a kernel and can run commands. Sandboxes and fake hosts
/// have only files.
pub(in crate::kinds) fn is_real_host(system: &dyn ReadSystem) -> Result<bool> {
    Ok(system.runs_commands() && exists(system, "/proc/sys")?)
}

/// Returns whether a path exists. Links are followed.
pub(in crate::kinds) fn exists(system: &dyn ReadSystem, path: impl AsRef<str>) -> Result<bool> {
    Ok(system.entry(&system.resolve(&AbsPath::new(path.as_ref())?)?)?.is_some())
}

/// Resolves the symlinks in `path`. Returns `path` unchanged if it is invalid or cannot be resolved.
pub(in crate::kinds) fn real_path(system: &dyn ReadSystem, path: &str) -> String {
    let resolved = AbsPath::new(path).ok().and_then(|path| system.resolve(&path).ok());
    resolved.map_or_else(|| path.to_owned(), |path| path.as_str().to_owned())
}

/// Returns the text of a file, or `None` if the file does not exist. Replaces bytes that are not UTF-8.
pub(in crate::kinds) fn read_text(system: &dyn ReadSystem, path: impl AsRef<str>) -> Result<Option<String>> {
    let lossy = |error: std::string::FromUtf8Error| String::from_utf8_lossy(error.as_bytes()).into_owned();
    let bytes = system.read(&AbsPath::new(path.as_ref())?)?;
    Ok(bytes.map(|bytes| String::from_utf8(bytes).unwrap_or_else(lossy)))
}

/// Returns the value of the last assignment `NAME=VALUE` in a text, without quotes.
pub(in crate::kinds) fn variable_value<'t>(text: &'t str, name: &str) -> Option<&'t str> {
    text.lines().rev().find_map(|line| {
        let line = line.trim();
        let value = line.strip_prefix("export ").unwrap_or(line).strip_prefix(name)?;
        Some(value.strip_prefix('=')?.trim_matches(['"', '\'']))
    })
}

/// Replaces the first line that matches `is_own` with `new`, and removes all other matching lines. Appends `new` if no
/// line matches. The rest of the content is unchanged.
fn replace_line(content: &[u8], is_own: &dyn Fn(&str) -> bool, mut new: Option<&str>) -> Vec<u8> {
    let mut edited = Vec::with_capacity(content.len());
    for line in content.split_inclusive(|byte| *byte == b'\n') {
        if !is_own(&String::from_utf8_lossy(line)) {
            edited.extend_from_slice(line);
        } else if let Some(new) = new.take() {
            edited.extend(new.bytes().chain([b'\n']));
        }
    }
    if let Some(new) = new {
        if edited.last().is_some_and(|byte| *byte != b'\n') {
            edited.push(b'\n');
        }
        edited.extend(new.bytes().chain([b'\n']));
    }
    edited
}

/// Replaces the lines of a file that match `is_own` with the line `new`, or removes them if `new` is `None`. Keeps all
/// other lines, because other programs or users also edit the file.
pub(in crate::kinds) fn set_line(
    system: &dyn System,
    path: &str,
    is_own: &dyn Fn(&str) -> bool,
    new: Option<&str>,
) -> Result<()> {
    let path = system.resolve(&AbsPath::new(path)?)?;
    let content = replace_line(&system.read(&path)?.unwrap_or_default(), is_own, new);
    create_parents(system, &path)?;
    Ok(system.write_file(&path, &FileWrite::new(&content))?)
}

/// Returns an error if a file is immutable or on a read-only file system.
pub(in crate::kinds) fn require_writable(system: &dyn ReadSystem, path: &str) -> Result<()> {
    Ok(system.require_changeable(&system.resolve(&AbsPath::new(path)?)?, PathChange::Write)?)
}

/// Creates the missing directories above a path.
pub(in crate::kinds) fn create_parents(system: &dyn System, path: &AbsPath) -> Result<()> {
    match path.parent() {
        Some(parent) if !exists(system, parent.as_str())? => {
            create_parents(system, &parent)?;
            Ok(system.create_directory(&parent, &PathAttributes::UNMANAGED)?)
        }
        _ => Ok(()),
    }
}

/// Runs a read-only command, and returns its output even if the command fails.
pub(in crate::kinds) fn run_read_only(system: &dyn ReadSystem, words: &[&str]) -> Result<Output> {
    Ok(system.probe_with(&probe(words.iter().copied())?.read_only(), &PrivateData::default())?)
}

/// Runs a command that changes nothing and must succeed, and returns its output.
pub(in crate::kinds) fn query(system: &dyn ReadSystem, words: &[&str]) -> Result<String> {
    stdout_or_error(words, run_read_only(system, words)?)
}

fn stdout_or_error(words: &[&str], output: Output) -> Result<String> {
    if output.ended == Ended::Exit(0) {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    // Join all lines of stderr, because `SystemError::Tool` displays only the last line. With `mount` and the LVM
    // tools, the last line is general advice, and the cause is on an earlier line.
    let stderr = String::from_utf8_lossy(&output.stderr);
    Err(SystemError::Tool {
        command: invoke(words.iter().copied())?.command,
        ended: output.ended,
        stderr: stderr.split_whitespace().collect::<Vec<_>>().join(" "),
    }
    .into())
}

/// Runs a command that must succeed.
pub(in crate::kinds) fn run(system: &dyn System, words: &[&str]) -> Result<()> {
    stdout_or_error(words, system.run(&invoke(words.iter().copied())?)?).map(drop)
}

/// The output of `blkid` for a device or image file. The output identifies the content of the device, such as a file
/// system.
pub(in crate::kinds) struct Signature(String);

impl Signature {
    /// Reads the signature from the device itself, because the cache of `blkid` may be outdated.
    pub(in crate::kinds) fn read(system: &dyn ReadSystem, device: &str) -> Result<Self> {
        if !exists(system, device)? {
            return Err(missing_error("device", device));
        }
        let words = ["blkid", "-p", "-o", "export", device];
        let output = run_read_only(system, &words)?;
        // `blkid` exits with status 2 both for a device without a signature and for a device that it cannot read. It
        // writes to stderr only in the second case.
        if output.ended == Ended::Exit(2) && output.stderr.is_empty() {
            return Ok(Self(String::new()));
        }
        stdout_or_error(&words, output).map(Self)
    }

    /// Returns the value of a tag such as `TYPE` or `UUID`.
    pub(in crate::kinds) fn tag(&self, name: &str) -> Option<&str> {
        variable_value(&self.0, name)
    }

    /// Describes the content of the device, such as `ext4` or `a gpt partition table`. Returns `None` if `blkid`
    /// recognized no content.
    pub(in crate::kinds) fn describe_content(&self) -> Option<String> {
        let table = || self.tag("PTTYPE").map(|kind| format!("a {kind} partition table"));
        self.tag("TYPE").map(str::to_owned).or_else(table)
    }
}

/// Returns the error for a missing object. If an earlier resource may create the object, a plan reports this error as
/// an unknown result instead of a failure.
pub(in crate::kinds) fn missing_error(what: &str, name: &str) -> Error {
    let (what, name) = (what.to_owned(), name.to_owned());
    SystemError::Missing { what, name }.into()
}

/// Returns the error for an invalid value.
pub(in crate::kinds) fn invalid_error(label: &str, value: &str, expected: &str) -> Error {
    Error::message(format!("invalid {label} {value:?}: expected {expected}"))
}

/// Validates that a word has only letters, digits and `punctuation`, and that tools cannot mistake it for an option.
pub(in crate::kinds) fn check_word(label: &str, word: &str, punctuation: &str) -> Result<()> {
    let sample = with_sample_values(word);
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || punctuation.contains(c);
    if !sample.is_empty() && !sample.starts_with(['-', '.']) && sample.chars().all(is_allowed) {
        return Ok(());
    }
    let expected = format!("letters, digits and `{punctuation}`, not starting with `-` or `.`");
    Err(invalid_error(label, word, &expected))
}

/// Parses a size with a binary unit, such as `512M` or `2GiB`, into bytes.
pub(in crate::kinds) fn parse_size(text: &str) -> Option<u64> {
    let (number, unit) = text.split_at(text.find(|c: char| !c.is_ascii_digit())?);
    let shift = match unit.strip_suffix("iB").unwrap_or(unit) {
        "k" | "K" => 10,
        "m" | "M" => 20,
        "g" | "G" => 30,
        "t" | "T" => 40,
        _ => return None,
    };
    number
        .parse::<u64>()
        .ok()?
        .checked_mul(1 << shift)
        .filter(|size| *size > 0)
}

/// Formats a size in the largest unit that keeps it exact.
pub(in crate::kinds) fn format_size(bytes: u64) -> String {
    let units = [(40, "T"), (30, "G"), (20, "M"), (10, "K")];
    let unit = units
        .iter()
        .find(|(shift, _)| bytes > 0 && bytes.trailing_zeros() >= *shift);
    unit.map_or_else(
        || format!("{bytes} bytes"),
        |(shift, unit)| format!("{}{unit}", bytes >> shift),
    )
}

/// Converts `path` to an [`Effect::Path`]. Returns `None` if `path` is not an absolute path.
pub(in crate::kinds) fn path_effect(path: &str) -> Option<Effect> {
    AbsPath::new(path).ok().map(Effect::Path)
}

/// Returns the files that a diff changes. The diff has one property for each changed file, named after the file's path.
pub(in crate::kinds) fn changed_files(diff: &Diff) -> Vec<AbsPath> {
    let properties = diff.changes.iter().map(|change| &change.property);
    properties.filter_map(|property| AbsPath::new(property).ok()).collect()
}

/// Name of the diff property for the state that a simulated host records.
const SIMULATED_STATE_PROPERTY: &str = "simulated state";

fn simulated_state_path(resource: &dyn Resource) -> Result<AbsPath> {
    let name = hex(&Sha256::digest(resource.id()?.to_string())[..16]);
    Ok(AbsPath::new(format!("{SIMULATED_STATE_DIRECTORY}/{name}"))?)
}

/// Compares the desired state of a resource with the state that a simulated host has recorded.
pub(in crate::kinds) fn compare_simulated(
    resource: &dyn Resource,
    desired: Option<String>,
    diff: &mut Diff,
    system: &dyn ReadSystem,
) -> Result<()> {
    let current = Some(read_text(system, simulated_state_path(resource)?.as_str())?.unwrap_or_default())
        .filter(|text| !text.is_empty());
    if current != desired {
        diff.push(SIMULATED_STATE_PROPERTY, current, desired);
    }
    Ok(())
}

/// Applies the change that [`compare_simulated`] added to `diff`, by storing the desired state on the simulated host.
/// Returns `false` if `diff` has no such change.
pub(in crate::kinds) fn apply_simulated(resource: &dyn Resource, diff: &Diff, system: &dyn System) -> Result<bool> {
    let Some(change) = diff.change(SIMULATED_STATE_PROPERTY) else {
        return Ok(false);
    };
    let path = simulated_state_path(resource)?;
    if change.to == crate::model::Shown::Absent {
        system.remove(&path)?;
    } else {
        create_parents(system, &path)?;
        system.write_file(&path, &FileWrite::new(change.to.to_string().as_bytes()))?;
    }
    Ok(true)
}

/// Decodes octal escapes such as `\040` in a field from `fstab` or from a kernel table.
pub(in crate::kinds) fn unescape(field: &str) -> Cow<'_, str> {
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
    fn edits_one_line_and_keeps_other_bytes() {
        let is_own = |line: &str| line.starts_with("own");
        for (before, new, after) in [
            (
                &b"# caf\xe9\nown 1\nb\nown 2"[..],
                Some("own"),
                &b"# caf\xe9\nown\nb\n"[..],
            ),
            (b"a", Some("own"), b"a\nown\n"),
            (b"", Some("own"), b"own\n"),
            (b"a\r\nown\nb", None, b"a\r\nb"),
        ] {
            assert_eq!(replace_line(before, &is_own, new), after);
        }
    }

    #[test]
    fn sizes_need_a_unit() {
        assert_eq!(parse_size("2GiB"), Some(2 << 30));
        assert_eq!(parse_size("1536m").map(format_size).unwrap(), "1536M");
        for text in ["2", "0G", "G", "1.5G", "-1G", "2GB", "99999999999T"] {
            assert_eq!(parse_size(text), None, "{text}");
        }
    }

    #[test]
    fn last_assignment_sets_a_variable() {
        let text = "LANG=C\nexport LANG=\"de_DE\"\n#LANG=fr\nLANGUAGE=en\n";
        assert_eq!(variable_value(text, "LANG"), Some("de_DE"));
    }
}
