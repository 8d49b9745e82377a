//! Reads the lines of `ssh_config` files and of the files that they include.

use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use super::super::known_hosts::{Place, read_with_size_limit};
use super::keywords::is_without_effect;
use super::{LocalUser, SshConfigError};

/// Maximum depth of `Include`, as in OpenSSH.
const MAX_INCLUDE_DEPTH: usize = 16;

/// A keyword that affects the built-in client. Lines with other keywords are skipped.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Keyword {
    CanonicalDomains,
    CanonicalizeHostname,
    CertificateFile,
    Host,
    HostKeyAlias,
    HostName,
    IdentitiesOnly,
    IdentityAgent,
    IdentityFile,
    Include,
    Match,
    Port,
    ProxyCommand,
    ProxyJump,
    User,
    UserKnownHostsFile,
}

impl Keyword {
    fn parse(word: &str) -> Option<Self> {
        Some(match word.to_ascii_lowercase().as_str() {
            "canonicaldomains" => Self::CanonicalDomains,
            "canonicalizehostname" => Self::CanonicalizeHostname,
            "certificatefile" => Self::CertificateFile,
            "host" => Self::Host,
            "hostkeyalias" => Self::HostKeyAlias,
            "hostname" => Self::HostName,
            "identitiesonly" => Self::IdentitiesOnly,
            "identityagent" => Self::IdentityAgent,
            "identityfile" => Self::IdentityFile,
            "include" => Self::Include,
            "match" => Self::Match,
            "port" => Self::Port,
            "proxycommand" => Self::ProxyCommand,
            "proxyjump" => Self::ProxyJump,
            "user" => Self::User,
            "userknownhostsfile" => Self::UserKnownHostsFile,
            _ => return None,
        })
    }

    const fn takes_multiple_arguments(self) -> bool {
        matches!(
            self,
            Self::CanonicalDomains
                | Self::Host
                | Self::Include
                | Self::Match
                | Self::ProxyCommand
                | Self::UserKnownHostsFile
        )
    }
}

/// A line with a keyword and at least one argument.
#[derive(Debug)]
pub(super) struct Line {
    pub(super) keyword: Keyword,
    pub(super) arguments: Vec<String>,
    pub(super) place: Place,
    /// If this is an `Include` line, the lines of each included file. Otherwise empty.
    pub(super) included: Vec<Vec<Self>>,
}

impl Line {
    /// Returns the first argument.
    pub(super) fn value(&self) -> &str {
        self.arguments.first().map_or("", String::as_str)
    }

    pub(super) fn value_is_any_of(&self, values: &[&str]) -> bool {
        values.iter().any(|value| self.value().eq_ignore_ascii_case(value))
    }

    pub(super) fn invalid_error(&self, reason: impl Into<String>) -> SshConfigError {
        SshConfigError::Invalid {
            keyword: format!("{:?}", self.keyword),
            place: self.place.clone(),
            why: reason.into(),
        }
    }

    pub(super) fn unsupported_error(&self, feature: impl Into<String>) -> SshConfigError {
        SshConfigError::Unsupported {
            what: feature.into(),
            place: self.place.clone(),
        }
    }
}

/// Reads a configuration file. `depth` is its `Include` nesting level, 0 for the top-level file.
pub(super) fn read(
    file: &Path,
    user: &LocalUser,
    depth: usize,
    ignored: &mut Vec<String>,
) -> Result<Vec<Line>, SshConfigError> {
    let bytes = read_unless_world_writable(file).map_err(|error| SshConfigError::Unreadable {
        file: file.to_owned(),
        why: error.to_string(),
    })?;
    let mut lines = Vec::new();
    for (index, text) in String::from_utf8_lossy(&bytes)
        .trim_start_matches('\u{feff}')
        .lines()
        .enumerate()
    {
        let text = text.trim();
        let (word, rest) = text.split_at(text.find([' ', '\t', '=']).unwrap_or(text.len()));
        let word = word.trim_matches('"');
        let Some(keyword) = Keyword::parse(word) else {
            if word.eq_ignore_ascii_case("IgnoreUnknown") {
                ignored.extend(rest.split([',', ' ', '\t', '=', '"']).map(str::to_ascii_lowercase));
            } else if !(text.is_empty() || text.starts_with('#') || is_without_effect(word, ignored)) {
                return Err(SshConfigError::Invalid {
                    keyword: format!("keyword {:?}", word.chars().take(40).collect::<String>()),
                    place: Place {
                        file: file.to_owned(),
                        line: index + 1,
                    },
                    why: "OpenSSH does not know it; if a newer release does, list it in `IgnoreUnknown`".to_owned(),
                });
            }
            continue;
        };
        let mut line = Line {
            keyword,
            arguments: Vec::new(),
            place: Place {
                file: file.to_owned(),
                line: index + 1,
            },
            included: Vec::new(),
        };
        let rest = rest.trim_start().strip_prefix('=').unwrap_or(rest);
        line.arguments = split_arguments(rest).ok_or_else(|| line.invalid_error("missing closing quote"))?;
        if line.value().is_empty() {
            return Err(line.invalid_error("missing value"));
        }
        if line.arguments.len() > 1 && !keyword.takes_multiple_arguments() {
            return Err(line.invalid_error("expected one value; quote a value that contains spaces"));
        }
        if keyword == Keyword::Include {
            line.included = read_included_files(&line, user, depth + 1, ignored)?;
        }
        lines.push(line);
    }
    Ok(lines)
}

/// Reads a file, but rejects a world-writable one, because any user could edit it to redirect connections.
fn read_unless_world_writable(file: &Path) -> io::Result<Vec<u8>> {
    let metadata = file.metadata()?;
    if metadata.is_file() && metadata.permissions().mode() & 0o002 != 0 {
        return Err(io::Error::other("all users may write to the file"));
    }
    read_with_size_limit(file)
}

fn read_included_files(
    line: &Line,
    user: &LocalUser,
    depth: usize,
    ignored: &mut Vec<String>,
) -> Result<Vec<Vec<Line>>, SshConfigError> {
    if depth > MAX_INCLUDE_DEPTH {
        return Err(line.invalid_error(format!(
            "more than {MAX_INCLUDE_DEPTH} nested files; does a file include itself?"
        )));
    }
    let options = glob::MatchOptions {
        require_literal_leading_dot: true,
        ..glob::MatchOptions::new()
    };
    let mut files = Vec::new();
    for argument in &line.arguments {
        let mut pattern = user.expand_path(line, argument, &[])?;
        if pattern.is_relative() {
            pattern = user.expand_path(line, "~/.ssh", &[])?.join(pattern);
        }
        // Treat `**` like `*`, because OpenSSH has no recursive wildcard.
        let pattern = pattern.to_string_lossy().replace("**", "*");
        let paths = glob::glob_with(&pattern, options).map_err(|error| line.invalid_error(error.msg))?;
        for path in paths.flatten().filter(|path| path.is_file()) {
            files.push(read(&path, user, depth, ignored)?);
        }
    }
    Ok(files)
}

/// Splits `text` into arguments at unquoted white space, and stops at a comment. Returns `None` if a quote is not
/// closed.
fn split_arguments(text: &str) -> Option<Vec<String>> {
    let (mut words, mut word, mut quote) = (Vec::new(), None::<String>, None);
    let mut characters = text.chars().peekable();
    while let Some(character) = characters.next() {
        match character {
            '#' if word.is_none() => break,
            ' ' | '\t' if quote.is_none() => words.extend(word.take()),
            '\\' => {
                let escaped = characters.next_if(|next| "\\\"'".contains(*next) || (*next == ' ' && quote.is_none()));
                word.get_or_insert_default().push(escaped.unwrap_or('\\'));
            }
            '"' | '\'' if quote.is_none() => {
                quote = Some(character);
                word.get_or_insert_default();
            }
            _ if quote == Some(character) => quote = None,
            _ => word.get_or_insert_default().push(character),
        }
    }
    words.extend(word);
    quote.is_none().then_some(words)
}

/// Replaces tokens such as `%h` in `text`, which is an argument on the configuration line `line`.
pub(super) fn expand_tokens(line: &Line, text: &str, tokens: &[(char, &str)]) -> Result<String, SshConfigError> {
    let (mut expanded, mut characters) = (String::new(), text.chars());
    while let Some(character) = characters.next() {
        if character != '%' {
            expanded.push(character);
            continue;
        }
        let letter = characters
            .next()
            .ok_or_else(|| line.invalid_error("missing letter after `%`"))?;
        let token = tokens.iter().chain(&[('%', "%")]).find(|(name, _)| *name == letter);
        expanded.push_str(
            token
                .ok_or_else(|| line.unsupported_error(format!("the token %{letter}")))?
                .1,
        );
    }
    Ok(expanded)
}
