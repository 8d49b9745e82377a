//! Reads and edits the files of a host.

use crate::kinds::prelude::*;

/// Returns whether a path exists. Links are followed.
///
/// # Errors
/// The path is not absolute, or cannot be inspected.
pub fn exists(system: &dyn ReadSystem, path: impl AsRef<str>) -> Result<bool> {
    Ok(system.entry(&system.resolve(&AbsPath::new(path.as_ref())?)?)?.is_some())
}

/// Resolves the symlinks in `path`. Returns `path` unchanged if it is invalid or cannot be resolved.
pub(in crate::kinds) fn real_path(system: &dyn ReadSystem, path: &str) -> String {
    let resolved = AbsPath::new(path).ok().and_then(|path| system.resolve(&path).ok());
    resolved.map_or_else(|| path.to_owned(), |path| path.as_str().to_owned())
}

/// Returns the text of a file, or `None` if the file does not exist. Replaces bytes that are not UTF-8.
///
/// # Errors
/// The path is not absolute, or the file cannot be read.
pub fn read_text(system: &dyn ReadSystem, path: impl AsRef<str>) -> Result<Option<String>> {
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
///
/// # Errors
/// The path is not absolute, or the file cannot be read or written.
pub fn set_line(system: &dyn System, path: &str, is_own: &dyn Fn(&str) -> bool, new: Option<&str>) -> Result<()> {
    let path = system.resolve(&AbsPath::new(path)?)?;
    let content = replace_line(&system.read(&path)?.unwrap_or_default(), is_own, new);
    create_parents(system, &path)?;
    Ok(system.write_file(&path, &FileWrite::new(&content))?)
}

/// Returns an error if a file is immutable or on a read-only file system.
pub(in crate::kinds) fn require_writable(system: &dyn ReadSystem, path: &str) -> Result<()> {
    Ok(system.require_changeable(&system.resolve(&AbsPath::new(path)?)?, PathChange::Write)?)
}

/// Returns `path` if it is a directory without entries.
pub(in crate::kinds) fn empty_directory(system: &dyn ReadSystem, path: &str) -> Option<AbsPath> {
    let path = AbsPath::new(path).ok()?;
    system.list(&path).ok()??.is_empty().then_some(path)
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

/// Converts `path` to an [`Effect::Path`]. Returns `None` if `path` is not an absolute path.
pub(in crate::kinds) fn path_effect(path: &str) -> Option<Effect> {
    AbsPath::new(path).ok().map(Effect::Path)
}

/// Returns the files that a diff changes. The diff has one property for each changed file, named after the file's path.
pub(in crate::kinds) fn changed_files(diff: &Diff) -> Vec<AbsPath> {
    let properties = diff.changes.iter().map(|change| &change.property);
    properties.filter_map(|property| AbsPath::new(property).ok()).collect()
}

/// Normalizes a text that may be a path. Any other text, such as `LABEL=data`, stays as it is.
pub(in crate::kinds) fn normalize_path(text: String) -> String {
    AbsPath::new(&text).map_or(text, |path| path.as_str().to_owned())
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
    fn last_assignment_sets_a_variable() {
        let text = "LANG=C\nexport LANG=\"de_DE\"\n#LANG=fr\nLANGUAGE=en\n";
        assert_eq!(variable_value(text, "LANG"), Some("de_DE"));
    }
}
