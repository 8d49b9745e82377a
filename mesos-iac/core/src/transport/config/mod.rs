//! Reads the user's `ssh_config` for the built-in SSH client.
//!
//! The format is that of OpenSSH (`ssh_config(5)`). Only keywords that affect where to connect or how to log in are
//! used. An unsupported line that could redirect the connection is an error, but only for the hosts to which the line
//! applies.

mod keywords;
mod local_user;
mod settings;
mod syntax;

use std::num::NonZeroU16;
use std::path::{Path, PathBuf};

use super::known_hosts::Place;
use super::route::Route;
use super::target::{LoginKeys, SshOptions, Target};
use crate::words::{FORBIDDEN_IN_ADDRESSES, FORBIDDEN_IN_LOGINS, check_ssh_parameter};
pub use local_user::LocalUser;
use settings::{Settings, SettingsQuery};
use syntax::{Keyword, Line, expand_tokens};

/// Maximum number of jump hosts on the route to a host.
const MAX_JUMPS: usize = 8;

/// An error in an SSH configuration.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum SshConfigError {
    /// A file cannot be read, or all users may write to it.
    #[error("cannot use the SSH configuration {}: {why}", file.display())]
    Unreadable {
        /// Path of the file.
        file: PathBuf,
        /// Reason why the file cannot be used.
        why: String,
    },
    /// A line is invalid.
    #[error("invalid {keyword} at {place}: {why}")]
    Invalid {
        /// Keyword of the line.
        keyword: String,
        /// File name and line number.
        place: Place,
        /// Reason why the line is invalid.
        why: String,
    },
    /// A line uses a feature that only the OpenSSH client supports.
    #[error("the built-in SSH client does not support {what} at {place}")]
    Unsupported {
        /// Name of the feature.
        what: String,
        /// File name and line number.
        place: Place,
    },
}

impl SshConfigError {
    /// Returns a hint that tells the user how to fix the error.
    #[must_use]
    pub fn hint(&self) -> String {
        let step = match self {
            Self::Unreadable { .. } => "check the path and the mode of the file",
            Self::Invalid { .. } => "correct the line",
            Self::Unsupported { .. } => "use `--transport openssh`",
        };
        format!("{step}, or ignore the SSH configuration with `--ssh-config none`")
    }
}

/// The content of an `ssh_config` file.
#[derive(Debug)]
pub struct SshConfig {
    lines: Vec<Line>,
    user: LocalUser,
}

/// One host on a route: a jump host or the final host. Its `ssh_config` settings have not been applied yet.
struct Hop<'h> {
    target: &'h Target,
    /// Jump hosts to pass through before this host. For the host `c` in `ProxyJump a,b,c`, these are `a` and `b`. If
    /// there are any, this host's own `ProxyJump` setting is ignored.
    after: &'h [Target],
    /// Number of hops from this host to the final host. 0 for the final host itself.
    depth: usize,
}

impl SshConfig {
    /// Creates a configuration without settings.
    #[must_use]
    pub const fn empty(user: LocalUser) -> Self {
        Self {
            lines: Vec::new(),
            user,
        }
    }

    /// Reads the configuration from `file`. If `file` is `None`, reads `~/.ssh/config` if that file exists.
    ///
    /// # Errors
    /// The file or an included file is unreadable or invalid.
    pub fn read(file: Option<&Path>, user: LocalUser) -> Result<Self, SshConfigError> {
        let default = user.ssh_file("config").filter(|file| file.exists());
        let lines = match file.or(default.as_deref()) {
            Some(file) => syntax::read(file, &user, 0, &mut Vec::new())?,
            None => Vec::new(),
        };
        Ok(Self { lines, user })
    }

    /// Returns the route to a host, with the settings that `ssh ADDRESS` would use.
    ///
    /// The user and port of `target` override the configuration. If `options` lists key files or known-hosts files,
    /// those files also override the configuration. The default login is `root` on the final host, and the local user's
    /// name on jump hosts.
    ///
    /// # Errors
    /// An invalid or unsupported line applies to the host or to one of its jump hosts.
    pub fn route(&self, target: &Target, options: &SshOptions) -> Result<Route, SshConfigError> {
        self.build_route(
            &Hop {
                target,
                after: &[],
                depth: 0,
            },
            options,
        )
    }

    /// Returns the route to a host. If the built-in client does not support a line, the route leaves the configuration to
    /// OpenSSH.
    pub(crate) fn route_for_any_client(&self, target: &Target, options: &SshOptions) -> Result<Route, SshConfigError> {
        match self.route(target, options) {
            Err(SshConfigError::Unsupported { .. }) => {}
            result => return result,
        }
        let mut route = Self::empty(self.user.clone()).route(target, options)?;
        route.needs_openssh = true;

        // Without a line `User`, OpenSSH would log in as the local user.
        let query = SettingsQuery {
            target,
            default_login: target.login(),
            local_user: &self.user.name,
            overridden: Vec::new(),
        };
        if !Settings::may_set_user(&self.lines, query) {
            route.target.user = Some(target.login().to_owned());
        }
        Ok(route)
    }

    fn build_route(&self, hop: &Hop<'_>, options: &SshOptions) -> Result<Route, SshConfigError> {
        let is_jump_host = hop.depth > 0;
        let has_chosen_keys = !is_jump_host && !options.identities.is_empty();
        let overrides = [
            (Keyword::User, hop.target.user.is_some()),
            (Keyword::Port, hop.target.port.is_some()),
            (Keyword::IdentityFile, has_chosen_keys),
            (Keyword::IdentitiesOnly, has_chosen_keys),
            (Keyword::UserKnownHostsFile, !options.known_hosts.is_empty()),
            (Keyword::ProxyJump, !hop.after.is_empty()),
        ];
        let query = SettingsQuery {
            target: hop.target,
            default_login: if is_jump_host {
                &self.user.name
            } else {
                hop.target.login()
            },
            local_user: &self.user.name,
            overridden: overrides
                .into_iter()
                .filter_map(|(keyword, is_set)| is_set.then_some(keyword))
                .collect(),
        };
        let settings = Settings::select(&self.lines, query)?;
        let mut target = configured_target(hop.target, &settings)?;
        if is_jump_host {
            target.user = Some(settings.login().to_owned());
        }
        let alias = settings.get(Keyword::HostKeyAlias);
        let alias = alias
            .map(|line| validate_word(line, line.value(), FORBIDDEN_IN_ADDRESSES))
            .transpose()?;
        let port = target.ssh_port().to_string();
        let tokens = [
            ('h', target.address.as_str()),
            ('n', &hop.target.address),
            ('k', alias.as_ref().unwrap_or(&hop.target.address)),
            ('p', &port),
            ('r', target.login()),
        ];

        let mut route = Route::direct(&target, options);
        route.given_address.clone_from(&hop.target.address);
        route.has_certificate_file = settings.get(Keyword::CertificateFile).is_some();
        route.key_alias.clone_from(&alias);
        route.jump_name = is_jump_host.then(|| hop.target.address.clone());
        if has_chosen_keys || parse_yes_or_no(settings.get(Keyword::IdentitiesOnly))? {
            // Offer only the keys of the configured key files. The server limits the number of login attempts, and
            // unrelated keys in the SSH agent could use them all up.
            route.keys = LoginKeys::Named;
        }
        if !has_chosen_keys {
            route.options.identities = self.identity_files(&settings, &tokens, &options.identities)?;
        }
        if options.known_hosts.is_empty() {
            route.options.known_hosts = self.known_hosts_files(&settings, &tokens)?;
        }
        if let Some(line) = settings
            .get(Keyword::IdentityAgent)
            .filter(|line| line.value() != "SSH_AUTH_SOCK")
        {
            route.options.agent_socket = self.agent_socket(line, &tokens)?;
        }
        let jumps = match settings.get(Keyword::ProxyJump) {
            Some(line) => parse_jump_hosts(line, hop, &tokens)?,
            None => hop.after.to_vec(),
        };
        if let Some((target, after)) = jumps.split_last() {
            let depth = hop.depth + 1;
            route.jump = Some(Box::new(self.build_route(&Hop { target, after, depth }, options)?));
        }
        Ok(route)
    }

    /// Returns the key files from the configuration, followed by `chosen`, the key files from `SshOptions`. If the
    /// configuration has no `IdentityFile` line for the host, also appends the default key files.
    fn identity_files(
        &self,
        settings: &Settings<'_>,
        tokens: &[(char, &str)],
        chosen: &[PathBuf],
    ) -> Result<Vec<PathBuf>, SshConfigError> {
        let mut files = Vec::new();
        for line in settings
            .identity_files
            .iter()
            .filter(|line| !line.value_is_any_of(&["none"]))
        {
            files.push(self.user.expand_path(line, line.value(), tokens)?);
        }
        files.extend_from_slice(chosen);
        if settings.identity_files.is_empty() {
            files.extend(self.user.default_identities());
        }
        let mut seen = std::collections::BTreeSet::new();
        files.retain(|file| seen.insert(file.clone()));
        Ok(files)
    }

    /// Returns the default known-hosts files, followed by the configured ones. The defaults are included even if
    /// `UserKnownHostsFile` is set. The `trust` subcommand writes keys to the first default file, and both the built-in
    /// client and OpenSSH must find those keys.
    fn known_hosts_files(
        &self,
        settings: &Settings<'_>,
        tokens: &[(char, &str)],
    ) -> Result<Vec<PathBuf>, SshConfigError> {
        let mut files = self.user.default_known_hosts();
        if let Some(line) = settings
            .get(Keyword::UserKnownHostsFile)
            .filter(|line| !line.value_is_any_of(&["none"]))
        {
            for argument in &line.arguments {
                files.push(self.user.expand_path(line, argument, tokens)?);
            }
        }
        Ok(files)
    }

    fn agent_socket(&self, line: &Line, tokens: &[(char, &str)]) -> Result<Option<PathBuf>, SshConfigError> {
        Ok(match line.value().strip_prefix('$') {
            Some(name) if !name.starts_with('{') => (self.user.variable)(name).map(PathBuf::from),
            _ if line.value() == "none" => None,
            _ => Some(self.user.expand_path(line, line.value(), tokens)?),
        })
    }
}

fn configured_target(original: &Target, settings: &Settings<'_>) -> Result<Target, SshConfigError> {
    let mut target = original.clone();
    if let Some(line) = settings.get(Keyword::HostName) {
        target.address = validate_word(line, &settings.address()?, FORBIDDEN_IN_ADDRESSES)?;
    }
    if let Some(line) = settings.get(Keyword::User) {
        target.user = Some(validate_word(line, line.value(), FORBIDDEN_IN_LOGINS)?);
    }
    if let Some(line) = settings.get(Keyword::Port) {
        target.port = Some(parse_port(line, line.value())?);
    }
    Ok(target)
}

/// Returns the hosts of a `ProxyJump` line in the order in which they are visited.
fn parse_jump_hosts(line: &Line, hop: &Hop<'_>, tokens: &[(char, &str)]) -> Result<Vec<Target>, SshConfigError> {
    if line.value_is_any_of(&["none"]) {
        return Ok(Vec::new());
    }
    if line.keyword == Keyword::ProxyCommand {
        return Err(line.unsupported_error("ProxyCommand"));
    }
    let list = expand_tokens(line, line.value(), tokens)?;
    if hop.depth + list.split(',').count() > MAX_JUMPS {
        return Err(line.invalid_error(format!(
            "a loop, or more than {MAX_JUMPS} jump hosts; the first jump host needs `ProxyJump none`"
        )));
    }
    list.split(',')
        .map(|text| parse_jump_host(line, text, &hop.target.host))
        .collect()
}

/// Parses one jump host on the route to `host`. The format is `[ssh://][USER@]ADDRESS[:PORT]`.
fn parse_jump_host(line: &Line, text: &str, host: &str) -> Result<Target, SshConfigError> {
    let text = text
        .strip_prefix("ssh://")
        .map_or(text, |uri| uri.trim_end_matches('/'));
    let (user, endpoint) = text
        .rsplit_once('@')
        .map_or((None, text), |(user, rest)| (Some(user), rest));
    let (address, port) = match endpoint.rsplit_once(':') {
        Some((address, port)) if !endpoint.ends_with(']') => (address, Some(parse_port(line, port)?)),
        _ => (endpoint, None),
    };
    let address = match address.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
        Some(address) => address,
        None if address.contains(':') => return Err(line.invalid_error("expected brackets around an IPv6 address")),
        None => address,
    };
    Ok(Target {
        host: host.to_owned(),
        address: validate_word(line, address, FORBIDDEN_IN_ADDRESSES)?,
        port,
        user: user
            .map(|user| validate_word(line, user, FORBIDDEN_IN_LOGINS))
            .transpose()?,
        host_keys: Vec::new(),
    })
}

fn parse_port(line: &Line, text: &str) -> Result<u16, SshConfigError> {
    let port = text.parse().map(NonZeroU16::get);
    port.map_err(|_| line.invalid_error(format!("expected a port from 1 to 65535, found {text:?}")))
}

fn parse_yes_or_no(line: Option<&Line>) -> Result<bool, SshConfigError> {
    match line {
        Some(line) if line.value_is_any_of(&["yes", "true"]) => Ok(true),
        Some(line) if !line.value_is_any_of(&["no", "false"]) => Err(line.invalid_error("expected `yes` or `no`")),
        _ => Ok(false),
    }
}

fn validate_word(line: &Line, word: &str, forbidden: &[char]) -> Result<String, SshConfigError> {
    check_ssh_parameter(word, forbidden).map_err(|reason| line.invalid_error(format!("{word:?}: {reason}")))?;
    Ok(word.to_owned())
}

#[cfg(test)]
mod tests {
    use super::super::target::tests::target;
    use super::*;
    use crate::damaged_input::check_bytes;

    #[test]
    fn damaged_configuration_causes_no_panic() {
        let samples = [
            "Host web* !web2\n HostName %h.example.org\n Port=2222\n ProxyJump ssh://anna@[2001:db8::1]:22,gate\n",
            "Match final host=web?,db !user anna\n IdentityFile \"~/größe %r/${KEY}\" # key\n IdentitiesOnly yes\n",
            "IgnoreUnknown Use*\nUseX 1\nUserKnownHostsFile %d/a\\ b '%k'\nIdentityAgent $SOCKET\nHostKeyAlias w\n",
            "Include ~/missing-directory-of-settings/[a-z]*.conf\nCanonicalizeHostname yes\nUser anna\n",
        ];
        let home = tempfile::tempdir().unwrap();
        let file = tempfile::NamedTempFile::new_in(&home).unwrap();
        let user = LocalUser::new("anna", Some(home.path().to_owned()), |_| Some("value".to_owned()));
        let target = Target {
            port: None,
            ..target("web1", "web1", 22)
        };
        let options = SshOptions {
            known_hosts: Vec::new(),
            identities: Vec::new(),
            agent_socket: None,
            connect_timeout: std::time::Duration::ZERO,
            openssh_program: PathBuf::new(),
            openssh_config: None,
            fresh_connection: false,
        };

        check_bytes(&samples, |text| {
            std::fs::write(&file, text).unwrap();
            SshConfig::read(Some(file.path()), user.clone())?.route(&target, &options)
        });
    }
}
