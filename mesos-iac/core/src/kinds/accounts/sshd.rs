//! Asks `sshd -T` for the settings that are in force.

use crate::kinds::prelude::*;
use crate::model::Account;
use crate::words::glob::matches_glob;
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

    /// Returns the setting that rejects all keys of a user, from every address.
    pub(super) fn find_refusal(&self, user: &str, account: &Account) -> Option<&'static str> {
        let is_off = |keyword| self.values(keyword).any(|value| value == "no");
        let is_user = |pattern: &str| matches_glob(pattern, user);
        let may_be_user = |pattern: &str| is_user(pattern.rsplit_once('@').map_or(pattern, |(name, _)| name));
        let is_member = |pattern: &str| {
            account
                .groups
                .iter()
                .chain([&account.group])
                .any(|group| matches_glob(pattern, group))
        };
        let omits = |keyword, matches: &dyn Fn(&str) -> bool| {
            self.values(keyword).next().is_some() && !self.values(keyword).any(matches)
        };
        let refusals = [
            ("PubkeyAuthentication", is_off("pubkeyauthentication")),
            ("PermitRootLogin", account.uid == 0 && is_off("permitrootlogin")),
            ("DenyUsers", self.values("denyusers").any(is_user)),
            ("DenyGroups", self.values("denygroups").any(is_member)),
            ("AllowUsers", omits("allowusers", &may_be_user)),
            ("AllowGroups", omits("allowgroups", &is_member)),
        ];
        refusals
            .into_iter()
            .find_map(|(setting, applies)| applies.then_some(setting))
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
    let settings = match Settings::read(system, None) {
        Err(Error::System(SystemError::Tool { stderr, .. })) if stderr.contains(path.as_str()) => {
            return Ok(vec![format!(
                "sshd cannot start again, because `sshd -T` reports {stderr}"
            )]);
        }
        settings => settings?,
    };
    let text = read_text(system, path)?.unwrap_or_default();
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
