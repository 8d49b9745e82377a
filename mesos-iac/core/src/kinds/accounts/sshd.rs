//! Asks `sshd -T` for the settings that are in force.

use crate::kinds::prelude::*;
use std::sync::Arc;

/// The output of `sshd -T`.
pub(super) struct Settings(Arc<String>);

impl Settings {
    /// Reads the global settings, or those for the logins of one user.
    pub(super) fn read(system: &dyn ReadSystem, user: Option<&str>) -> Result<Self> {
        let connection = user.map(|user| format!("-Cuser={user},host=localhost,addr=127.0.0.1"));
        let words: Vec<&str> = ["sshd", "-T"].into_iter().chain(connection.as_deref()).collect();
        system.ask_once(&words.join(" "), || query(system, &words)).map(Self)
    }

    /// Returns the values of a keyword in lower case.
    pub(super) fn values<'s>(&'s self, keyword: &'s str) -> impl Iterator<Item = &'s str> {
        let lines = self
            .0
            .lines()
            .filter_map(move |line| line.strip_prefix(keyword)?.strip_prefix(' '));
        lines.flat_map(str::split_whitespace)
    }
}

/// Returns a value in the form for comparison, or `None` if sshd may print it in another spelling.
fn comparable(value: &str) -> Option<String> {
    match value.to_ascii_lowercase().as_str() {
        "without-password" => Some("prohibit-password".to_owned()),
        word @ ("yes" | "no" | "prohibit-password" | "forced-commands-only") => Some(word.to_owned()),
        number => number.parse::<u64>().ok().map(|number| number.to_string()),
    }
}

/// Returns a warning for each setting among the lines `declared` of a file that has another value in sshd.
pub(in crate::kinds) fn overridden_settings(
    path: &AbsPath,
    declared: &str,
    system: &dyn ReadSystem,
) -> Result<Vec<String>> {
    let (text, settings) = (
        read_text(system, path)?.unwrap_or_default(),
        Settings::read(system, None)?,
    );
    let mut warnings = Vec::new();
    for line in text.lines().map(str::trim) {
        let words: Vec<&str> = line.split([' ', '\t', '=']).filter(|word| !word.is_empty()).collect();
        if words.first().is_some_and(|word| word.eq_ignore_ascii_case("Match")) {
            break;
        }
        let [keyword, value] = words[..] else { continue };
        let lower = keyword.to_ascii_lowercase();
        let actual: Option<Vec<String>> = settings.values(&lower).map(comparable).collect();
        if let (Some(value), Some([actual])) = (comparable(value), actual.as_deref())
            && value != *actual
            && declared.lines().any(|own| own.trim() == line)
        {
            warnings.push(format!(
                "`{line}` is not in force: `sshd -T` shows {actual}, because the first \
                 value that sshd reads wins; put the \
                 setting in a file that sorts first in /etc/ssh/sshd_config.d"
            ));
        }
    }
    Ok(warnings)
}
