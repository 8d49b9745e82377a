//! Selects the lines of `ssh_config` that apply to one host.

use std::collections::BTreeMap;
use std::net::IpAddr;

use super::super::target::Target;
use super::SshConfigError;
use super::syntax::{Keyword, Line, expand_tokens};
use crate::words::glob::matches_glob_with;

/// Input for looking up the settings of one host.
pub(super) struct SettingsQuery<'q> {
    pub(super) target: &'q Target,
    pub(super) default_login: &'q str,
    pub(super) local_user: &'q str,
    /// Keywords whose lines are ignored, because the definition or a command-line option already sets their values.
    pub(super) overridden: Vec<Keyword>,
}

/// The configuration lines that apply to a host. For each keyword, only the first line counts. The exception is
/// `IdentityFile`, whose lines accumulate.
pub(super) struct Settings<'c> {
    query: SettingsQuery<'c>,
    first: BTreeMap<Keyword, &'c Line>,
    pub(super) identity_files: Vec<&'c Line>,
    needs_final_pass: bool,
    /// Address that the first pass over the configuration produced. Some lines, such as `Match final`, require a second
    /// pass, which matches `Host` lines against this address. `None` until that second pass starts.
    final_address: Option<String>,
}

/// Result of checking whether a `Host` or `Match` block applies to a host.
#[derive(Clone, Copy)]
enum BlockMatch<'c> {
    Yes,
    No,
    /// The result depends on a `Match` criterion that only OpenSSH can evaluate. Holds the line and the criterion.
    Unknown(&'c Line, &'c str),
}

impl BlockMatch<'_> {
    const fn from_bool(condition: bool) -> Self {
        if condition { Self::Yes } else { Self::No }
    }

    const fn and(self, other: Self) -> Self {
        match (self, other) {
            (Self::Yes, _) | (_, Self::No) => other,
            _ => self,
        }
    }
}

impl<'c> Settings<'c> {
    pub(super) fn select(lines: &'c [Line], query: SettingsQuery<'c>) -> Result<Self, SshConfigError> {
        let mut settings = Self {
            query,
            first: BTreeMap::new(),
            identity_files: Vec::new(),
            needs_final_pass: false,
            final_address: None,
        };
        settings.add_matching_lines(lines, BlockMatch::Yes)?;
        let address = settings.address()?;
        let canonicalize = settings.get(Keyword::CanonicalizeHostname);
        let is_canonicalized = canonicalize.is_some_and(|line| !line.value_is_any_of(&["no", "false"]));
        if let Some(domains) = settings.get(Keyword::CanonicalDomains)
            && is_canonicalized
            && !domains.value_is_any_of(&["none"])
            && address.parse::<IpAddr>().is_err()
        {
            return Err(domains.unsupported_error("CanonicalDomains"));
        }
        if is_canonicalized || settings.needs_final_pass {
            settings.final_address = Some(address);
            settings.add_matching_lines(lines, BlockMatch::Yes)?;
        }
        Ok(settings)
    }

    pub(super) fn may_set_user(lines: &'c [Line], query: SettingsQuery<'c>) -> bool {
        let overridden = vec![
            Keyword::HostKeyAlias,
            Keyword::IdentitiesOnly,
            Keyword::IdentityAgent,
            Keyword::IdentityFile,
            Keyword::Port,
            Keyword::ProxyJump,
            Keyword::UserKnownHostsFile,
        ];
        !Self::select(lines, SettingsQuery { overridden, ..query })
            .is_ok_and(|settings| settings.get(Keyword::User).is_none())
    }

    /// Returns the line that sets a keyword. `ProxyCommand` lines are stored under the keyword `ProxyJump`, so a lookup
    /// of `ProxyJump` may return either kind of line.
    pub(super) fn get(&self, keyword: Keyword) -> Option<&'c Line> {
        self.first.get(&keyword).copied()
    }

    pub(super) fn address(&self) -> Result<String, SshConfigError> {
        let original = &self.query.target.address;
        let address = match (&self.final_address, self.get(Keyword::HostName)) {
            (Some(address), _) => address.clone(),
            (None, Some(line)) => expand_tokens(line, line.value(), &[('h', original)])?,
            (None, None) => original.clone(),
        };
        // Convert the address to lower case. Leave an IPv6 address unchanged, because its zone (`%eth0`) is
        // case-sensitive.
        Ok(if address.contains(':') {
            address
        } else {
            address.to_ascii_lowercase()
        })
    }

    pub(super) fn login(&self) -> &'c str {
        let configured = self.get(Keyword::User).map_or(self.query.default_login, Line::value);
        self.query.target.user.as_deref().unwrap_or(configured)
    }

    /// Records the `lines` of one file that apply to the host. If the file is included from within a `Host` or `Match`
    /// block, `outer` says whether that block applies to the host.
    fn add_matching_lines(&mut self, lines: &'c [Line], outer: BlockMatch<'c>) -> Result<(), SshConfigError> {
        let mut applies = outer;
        for line in lines {
            match line.keyword {
                Keyword::Host => {
                    let name = self.final_address.as_ref().unwrap_or(&self.query.target.address);
                    let patterns = line.arguments.iter().map(String::as_str);
                    applies = outer.and(BlockMatch::from_bool(matches_patterns(patterns, name, u8::eq)));
                }
                Keyword::Match => applies = outer.and(self.evaluate_match_line(line)?),
                Keyword::Include => {
                    for file in &line.included {
                        self.add_matching_lines(file, applies)?;
                    }
                }
                _ => self.add_line_if_it_applies(line, applies)?,
            }
        }
        Ok(())
    }

    fn add_line_if_it_applies(&mut self, line: &'c Line, applies: BlockMatch<'c>) -> Result<(), SshConfigError> {
        let keyword = match line.keyword {
            // `ProxyCommand` and `ProxyJump` count as one setting: whichever comes first takes effect. Store both under
            // the same keyword, so that the check below ignores the later line.
            Keyword::ProxyCommand => Keyword::ProxyJump,
            keyword => keyword,
        };
        if self.first.contains_key(&keyword) || self.query.overridden.contains(&keyword) {
            return Ok(());
        }
        match applies {
            BlockMatch::No => {}
            _ if keyword == Keyword::CertificateFile => drop(self.first.insert(keyword, line)),
            // The line is in a `Match` block whose condition this program cannot evaluate. Fail instead of guessing,
            // because a wrong guess could connect to a different machine than `ssh` would.
            BlockMatch::Unknown(block, criterion) => {
                return Err(block.unsupported_error(format!("`Match {criterion}`")));
            }
            BlockMatch::Yes if keyword == Keyword::IdentityFile => self.identity_files.push(line),
            BlockMatch::Yes => drop(self.first.insert(keyword, line)),
        }
        Ok(())
    }

    /// Evaluates the criteria of a `Match` line. Never runs the command of a `Match exec`.
    fn evaluate_match_line(&mut self, line: &'c Line) -> Result<BlockMatch<'c>, SshConfigError> {
        let mut applies = BlockMatch::Yes;
        let mut words = line.arguments.iter().map(String::as_str).filter(|word| *word != "=");
        while let Some(word) = words.next() {
            let (word, attached) = word.split_once('=').unwrap_or((word, ""));
            let criterion = word.trim_start_matches('!');
            let mut patterns = || {
                let list = if attached.is_empty() {
                    words.next()
                } else {
                    Some(attached)
                };
                list.map(|list| list.split(','))
                    .ok_or_else(|| line.invalid_error(format!("missing value after {criterion:?}")))
            };
            let is_met = match criterion.to_ascii_lowercase().as_str() {
                "all" => true,
                "canonical" => self.final_address.is_some(),
                "final" => {
                    self.needs_final_pass = true;
                    self.final_address.is_some()
                }
                "host" => matches_patterns(patterns()?, &self.address()?, u8::eq_ignore_ascii_case),
                "originalhost" => matches_patterns(patterns()?, &self.query.target.address, u8::eq_ignore_ascii_case),
                "user" => matches_patterns(patterns()?, self.login(), u8::eq),
                "localuser" => matches_patterns(patterns()?, self.query.local_user, u8::eq),
                _ => {
                    patterns()?;
                    applies = applies.and(BlockMatch::Unknown(line, criterion));
                    continue;
                }
            };
            applies = applies.and(BlockMatch::from_bool(is_met != word.starts_with('!')));
        }
        Ok(applies)
    }
}

/// Returns whether a name matches at least one plain pattern and no negated pattern (`!PATTERN`).
fn matches_patterns<'p>(patterns: impl Iterator<Item = &'p str>, name: &str, is_same: fn(&u8, &u8) -> bool) -> bool {
    let mut is_match = false;
    for pattern in patterns {
        let negated = pattern.strip_prefix('!');
        if matches_glob_with(negated.unwrap_or(pattern).as_bytes(), name.as_bytes(), is_same) {
            if negated.is_some() {
                return false;
            }
            is_match = true;
        }
    }
    is_match
}
