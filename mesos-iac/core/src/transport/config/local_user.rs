//! The local user who runs this program, and the SSH paths that depend on this user.

use std::path::PathBuf;

use super::SshConfigError;
use super::syntax::{Line, expand_tokens};

/// The user who runs this program.
#[derive(Debug, Clone)]
pub struct LocalUser {
    pub(super) name: String,
    home: Option<PathBuf>,
    pub(super) variable: fn(&str) -> Option<String>,
}

impl LocalUser {
    /// Creates a description of the local user. `variable` is a function that looks up an environment variable.
    pub fn new(name: impl Into<String>, home: Option<PathBuf>, variable: fn(&str) -> Option<String>) -> Self {
        Self {
            name: name.into(),
            home,
            variable,
        }
    }

    /// Returns the path of a file in `~/.ssh`.
    pub(super) fn ssh_file(&self, name: &str) -> Option<PathBuf> {
        Some(self.home.as_ref()?.join(".ssh").join(name))
    }

    /// Returns the paths of the private keys that `ssh` tries by default. Omits files that do not exist.
    pub(super) fn default_identities(&self) -> Vec<PathBuf> {
        let keys = ["id_ed25519", "id_ecdsa", "id_rsa"].map(|name| self.ssh_file(name));
        keys.into_iter().flatten().filter(|key| key.exists()).collect()
    }

    /// Returns the known-hosts files that `ssh` reads by default: the user's file, then the system-wide file.
    pub(super) fn default_known_hosts(&self) -> Vec<PathBuf> {
        let own = self.ssh_file("known_hosts");
        own.into_iter().chain(["/etc/ssh/ssh_known_hosts".into()]).collect()
    }

    /// Expands the path `text`, which is an argument of `line`. Replaces `~`, `${NAME}`, the local user's tokens (such
    /// as `%u`), and the tokens in `host_tokens`.
    pub(super) fn expand_path(
        &self,
        line: &Line,
        text: &str,
        host_tokens: &[(char, &str)],
    ) -> Result<PathBuf, SshConfigError> {
        let text = match text
            .strip_prefix('~')
            .map(|rest| rest.split_once('/').unwrap_or((rest, "")))
        {
            None => text.to_owned(),
            Some((owner, rest)) if owner.is_empty() || owner == self.name => format!("%d/{rest}"),
            Some((owner, _)) => return Err(line.unsupported_error(format!("the directory ~{owner}"))),
        };
        let home = match &self.home {
            Some(home) => home.to_string_lossy(),
            None if text.contains("%d") => return Err(line.invalid_error("the environment variable HOME is not set")),
            None => "".into(),
        };
        let id = rustix::process::getuid().as_raw().to_string();
        let machine = rustix::system::uname().nodename().to_string_lossy().into_owned();
        let short_name = machine.split('.').next().unwrap_or_default();
        let mut tokens = vec![
            ('d', &*home),
            ('u', &self.name),
            ('i', &id),
            ('l', &machine),
            ('L', short_name),
        ];
        tokens.extend(host_tokens);
        let (mut path, mut rest) = (String::new(), text.as_str());
        while let Some((before, reference)) = rest.split_once("${") {
            let (name, after) = reference
                .split_once('}')
                .ok_or_else(|| line.invalid_error("missing `}`"))?;
            let unset = || line.invalid_error(format!("the environment variable {name} is not set"));
            path += &expand_tokens(line, before, &tokens)?;
            path += &(self.variable)(name).ok_or_else(unset)?;
            rest = after;
        }
        path += &expand_tokens(line, rest, &tokens)?;
        Ok(path.into())
    }
}
