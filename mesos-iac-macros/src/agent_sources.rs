//! Lists the source files of a crate that can be a part of the agent.

use std::path::{Path, PathBuf};
use std::{fs, io};

/// Words of the `cfg` attributes that are false in a build without features. A module with any other word in its
/// condition, such as `not`, counts as a part of the agent.
const WORDS_OF_OPTIONAL_CODE: &str = "cfg all any test feature controller lint new roles testing";

/// Returns a sorted list of the files below a directory. Skips temporary editor files, and the modules that need a
/// feature or a test build.
pub(crate) fn list_agent_sources(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let parents = [
        directory.join("lib.rs"),
        directory.join("mod.rs"),
        directory.with_extension("rs"),
    ];
    let parent = parents.iter().find(|path| path.is_file());
    let declarations = parent.map(fs::read_to_string).transpose()?.unwrap_or_default();
    let optional = list_optional_modules(&declarations);

    let mut found = Vec::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        let is_temporary = name.starts_with(['.', '#']) || name.ends_with('~');
        if is_temporary || optional.contains(&name.trim_end_matches(".rs")) {
            continue;
        }
        match entry.file_type()?.is_dir() {
            true => found.extend(list_agent_sources(&entry.path())?),
            false => found.push(entry.path()),
        }
    }

    found.sort();
    Ok(found)
}

fn list_optional_modules(source: &str) -> Vec<&str> {
    let mut modules = Vec::new();
    let mut is_optional = false;
    for line in source.lines() {
        if line.starts_with("#[") {
            is_optional |= marks_optional_code(line);
        } else if std::mem::take(&mut is_optional) {
            modules.extend(line.split_once("mod ").and_then(|(_, rest)| rest.strip_suffix(';')));
        }
    }
    modules
}

fn marks_optional_code(attribute: &str) -> bool {
    let mut words = attribute.split(|c: char| !c.is_alphanumeric());
    let is_known = |word: &str| word.is_empty() || WORDS_OF_OPTIONAL_CODE.split(' ').any(|known| known == word);
    attribute.starts_with("#[cfg(") && words.all(is_known)
}
