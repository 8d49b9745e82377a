//! Logins, and the output of the commands that print temporary ones.

use crate::pull::format::Digest;
use serde::{Deserialize, Serialize};
use std::fmt;

/// An access key and its secret for S3, or a user and a password for a web server.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Login {
    pub(crate) user: String,
    pub(crate) password: String,
}

impl Login {
    /// The user of a login whose password is a command for each host. An earlier agent would drop a further field.
    const ON_HOST: &str = "on-host";

    /// Parses `USER:PASSWORD`.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let (user, password) = text.split_once(':')?;
        let is_valid = !user.is_empty() && !password.is_empty() && !text.contains(char::is_control);
        is_valid.then(|| Self {
            user: user.to_owned(),
            password: password.to_owned(),
        })
    }

    pub(crate) fn digest(&self) -> Digest {
        Digest::keyed(self.password.as_bytes(), self.user.as_bytes())
    }

    /// Returns the shell command that prints the real login on a host.
    pub(crate) fn command(&self) -> Option<&str> {
        (self.user == Self::ON_HOST).then_some(self.password.as_str())
    }
}

impl fmt::Debug for Login {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Login(…)")
    }
}

/// A login that may be temporary. It has no `Debug`, because the token is a secret.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Credentials {
    pub(crate) login: Login,
    pub(crate) token: Option<String>,
    /// The end of the login, as in RFC 3339.
    pub(crate) expiration: Option<String>,
}

impl Credentials {
    pub(crate) const EXPECTED: &str = "`KEY:SECRET`, `USER:PASSWORD`, or the JSON of AWS's `credential_process`";

    /// Parses a login with an optional token in a second line, or the JSON of `credential_process`.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let text = text.trim_start_matches('\u{feff}').trim();
        let (login, token, expiration) = match serde_json::from_str::<serde_json::Value>(text) {
            Ok(json) => {
                let field = |name: &str| json[name].as_str().map(ToOwned::to_owned);
                let login = format!("{}:{}", field("AccessKeyId")?, field("SecretAccessKey")?);
                (login, field("SessionToken"), field("Expiration"))
            }
            Err(_) if text.starts_with('{') => return None,
            Err(_) => (
                text.lines().next()?.to_owned(),
                text.lines().nth(1).map(ToOwned::to_owned),
                None,
            ),
        };
        let token = token.filter(|token| !token.is_empty());
        let is_valid = token
            .iter()
            .all(|token| token.bytes().all(|byte| byte.is_ascii_graphic()));
        Some(Self {
            login: Login::parse(&login).filter(|_| is_valid)?,
            token,
            expiration,
        })
    }
}

impl From<Login> for Credentials {
    fn from(login: Login) -> Self {
        Self {
            login,
            token: None,
            expiration: None,
        }
    }
}
