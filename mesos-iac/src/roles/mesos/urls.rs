use super::GrammarError;
use crate::model::{Content, SecretForm};
use crate::roles::flags::{FlagValue, Form, Written};
use crate::words::{AbsPath, Secret};
use std::fmt;
use std::str::FromStr;

/// A ZooKeeper URL with its servers and path: `zk://user:password@host:port,host:port/path`.
///
/// The password is a [`Secret`], and appears only in [`content`](Self::content). All other output shows the source of
/// the secret, such as `env:ZK_PASSWORD`.
///
/// ```
/// use mesos_iac::Secret;
/// use mesos_iac::roles::mesos::ZkUrl;
///
/// let url = ZkUrl::new([("zk-1", 2181), ("zk-2", 2181)], "/mesos")?;
/// assert_eq!(url.to_string(), "zk://zk-1:2181,zk-2:2181/mesos");
/// let url = url.credentials("mesos", Secret::from_env("ZK_PASSWORD"))?;
/// assert_eq!(url.to_string(), "zk://mesos:«env:ZK_PASSWORD»@zk-1:2181,zk-2:2181/mesos");
/// # Ok::<(), mesos_iac::roles::mesos::GrammarError>(())
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ZkUrl {
    servers: Vec<(String, u16)>,
    path: String,
    credentials: Option<(String, Secret)>,
}

fn check_host(host: &str) -> Result<(), GrammarError> {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_');
    match !host.is_empty() && host.chars().all(is_allowed) {
        true => Ok(()),
        false => Err(GrammarError::new(format!(
            "invalid host `{host}`: expected a name or an IPv4 address"
        ))),
    }
}

fn parse_host_and_port(text: &str) -> Result<(String, u16), GrammarError> {
    let (host, port) = text
        .rsplit_once(':')
        .ok_or_else(|| GrammarError::new(format!("missing port in `{text}`: expected `{text}:PORT`")))?;
    check_host(host)?;
    match port.parse() {
        Ok(number) if number > 0 && port.bytes().all(|byte| byte.is_ascii_digit()) => Ok((host.to_owned(), number)),
        _ => Err(GrammarError::new(format!("invalid port `{port}`: expected 1-65535"))),
    }
}

impl ZkUrl {
    /// Creates a URL from its servers and its path, such as `/mesos`.
    ///
    /// # Errors
    /// There are no servers, a host or port is invalid, or the path is invalid. A valid path starts with `/`, and has
    /// no trailing `/` and no empty segment.
    pub fn new<H: Into<String>>(
        servers: impl IntoIterator<Item = (H, u16)>,
        path: impl Into<String>,
    ) -> Result<Self, GrammarError> {
        let servers: Vec<_> = servers.into_iter().map(|(host, port)| (host.into(), port)).collect();
        let path = path.into();
        if servers.is_empty() {
            return Err(GrammarError::new(
                "missing servers in a ZooKeeper URL: expected at least one",
            ));
        }
        servers.iter().try_for_each(|(host, _)| check_host(host))?;
        if servers.iter().any(|(_, port)| *port == 0) {
            return Err(GrammarError::new(
                "invalid port 0 of a ZooKeeper server: expected 1-65535",
            ));
        }
        let parts = path.strip_prefix('/');
        let is_allowed = |part: &str| {
            !matches!(part, "" | "." | "..") && !part.contains(|c: char| c.is_whitespace() || c.is_control())
        };
        if !parts.is_some_and(|parts| parts.is_empty() || parts.split('/').all(is_allowed)) {
            return Err(GrammarError::new(format!(
                "invalid ZooKeeper path `{path}`: expected a path such as `/mesos`"
            )));
        }
        Ok(Self {
            servers,
            path,
            credentials: None,
        })
    }

    /// Sets the user and password for ZooKeeper's authentication scheme `digest`.
    ///
    /// The password must not contain `@`, `/` or white space, because some programs cannot parse these characters in a
    /// URL. mesos-iac checks this rule later, when it reads the secret's value.
    ///
    /// # Errors
    /// The user is empty or contains `:`, `@`, `/`, white space or control characters.
    pub fn credentials(mut self, user: impl Into<String>, password: Secret) -> Result<Self, GrammarError> {
        let user = user.into();
        let is_invalid = |c: char| matches!(c, ':' | '@' | '/') || c.is_whitespace() || c.is_control();
        if user.is_empty() || user.contains(is_invalid) {
            return Err(GrammarError::new(format!(
                "invalid ZooKeeper user `{user}`: expected a name without `:`, `@`, `/` or white space"
            )));
        }
        self.credentials = Some((user, password));
        Ok(self)
    }

    /// Returns a copy of the URL with a different path, such as `/marathon`.
    ///
    /// # Errors
    /// The path is invalid.
    pub fn with_path(&self, path: impl Into<String>) -> Result<Self, GrammarError> {
        let url = Self::new(self.servers.clone(), path)?;
        Ok(Self {
            credentials: self.credentials.clone(),
            ..url
        })
    }

    /// Returns the host and port of each server.
    #[must_use]
    pub fn servers(&self) -> &[(String, u16)] {
        &self.servers
    }

    /// Returns the path.
    #[must_use]
    pub fn path(&self) -> &str {
        &self.path
    }

    /// Returns whether the URL contains a password.
    #[must_use]
    pub const fn is_secret(&self) -> bool {
        self.credentials.is_some()
    }

    /// Renders the URL as file content. The content includes the password and has no trailing newline.
    #[must_use]
    pub fn content(&self) -> Content {
        let rest = self.servers_and_path();
        match &self.credentials {
            None => Content::text(format!("zk://{rest}")),
            Some((user, password)) => Content::text(format!("zk://{user}:"))
                .and(SecretForm::ZooKeeperPassword.of(password))
                .and(Content::text(format!("@{rest}"))),
        }
    }

    /// Returns the credentials without the rest of the URL, or `None` if there are none. Chronos expects them in a
    /// separate flag.
    #[must_use]
    pub fn auth(&self) -> Option<ZkAuth> {
        let (user, password) = self.credentials.as_ref()?;
        let content = Content::text(format!("digest:{user}:")).and(SecretForm::ZooKeeperPassword.of(password));
        Some(ZkAuth(content))
    }

    /// Returns the part of the URL after the credentials: servers and path.
    fn servers_and_path(&self) -> String {
        let servers: Vec<String> = self
            .servers
            .iter()
            .map(|(host, port)| format!("{host}:{port}"))
            .collect();
        format!("{}{}", servers.join(","), self.path)
    }
}

impl fmt::Display for ZkUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.credentials {
            None => write!(f, "zk://{}", self.servers_and_path()),
            Some((user, password)) => write!(f, "zk://{user}:«{}»@{}", password.source(), self.servers_and_path()),
        }
    }
}

impl FromStr for ZkUrl {
    type Err = GrammarError;

    /// Parses a URL without credentials. The path defaults to `/`.
    fn from_str(text: &str) -> Result<Self, GrammarError> {
        let Some(rest) = text.strip_prefix("zk://") else {
            // A URL with `@` may contain a password, so do not quote such a URL in the error.
            let shown = match text.contains('@') {
                true => "with a password".to_owned(),
                false => format!("`{text}`"),
            };
            return Err(GrammarError::new(format!(
                "invalid ZooKeeper URL {shown}: expected `zk://` at its start"
            )));
        };
        if rest.contains('@') {
            return Err(GrammarError::new(
                "invalid ZooKeeper URL with a plain-text password: use `ZkUrl::new(…).credentials(user, \
                 Secret::from_env(…))`",
            ));
        }
        let (servers, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        let servers: Vec<_> = servers.split(',').map(parse_host_and_port).collect::<Result<_, _>>()?;
        Self::new(servers, if path.is_empty() { "/" } else { path })
    }
}

/// Authentication scheme and credentials for ZooKeeper, in the form `digest:user:password`. Create the value with
/// [`ZkUrl::auth`] or from a secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ZkAuth(Content);

impl From<Secret> for ZkAuth {
    fn from(secret: Secret) -> Self {
        Self(Content::secret(secret.source().clone()))
    }
}

impl FlagValue for ZkAuth {
    const FORM: Form = Form::Secret;

    fn written(&self) -> Written {
        Written::Secret(self.0.clone())
    }
}

impl FlagValue for ZkUrl {
    const FORM: Form = Form::Zk;

    fn written(&self) -> Written {
        match self.is_secret() {
            true => Written::Secret(self.content()),
            false => Written::Text(self.to_string()),
        }
    }
}

/// Address at which agents and frameworks find the masters.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum MasterUrl {
    /// A ZooKeeper URL through which agents and frameworks find the current leader.
    Zk(ZkUrl),
    /// The host and port of a single master.
    Address(String, u16),
    /// The URL of a single master, in the form that Marathon accepts: `http://host:port` or `https://host:port`.
    Http(String),
    /// A file on the host. The file contains the address of the masters.
    File(AbsPath),
}

impl From<ZkUrl> for MasterUrl {
    fn from(url: ZkUrl) -> Self {
        Self::Zk(url)
    }
}

impl fmt::Display for MasterUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Zk(url) => url.fmt(f),
            Self::Address(host, port) => write!(f, "{host}:{port}"),
            Self::Http(url) => f.write_str(url),
            Self::File(path) => write!(f, "file://{path}"),
        }
    }
}

impl FromStr for MasterUrl {
    type Err = GrammarError;

    fn from_str(text: &str) -> Result<Self, GrammarError> {
        if text.starts_with("zk:") {
            return text.parse().map(Self::Zk);
        }
        // Text with `@` may contain a password, so the error message does not quote the text.
        if text.contains('@') {
            return Err(GrammarError::new(
                "invalid master address: expected neither user nor password",
            ));
        }
        if let Some(path) = text.strip_prefix("file://") {
            let path = AbsPath::new(path).map_err(|error| GrammarError::new(error.to_string()))?;
            return Ok(Self::File(path));
        }
        if let Some(address) = text.strip_prefix("http://").or_else(|| text.strip_prefix("https://")) {
            parse_host_and_port(address.trim_end_matches('/'))?;
            return Ok(Self::Http(text.to_owned()));
        }
        parse_host_and_port(text).map(|(host, port)| Self::Address(host, port))
    }
}

impl FlagValue for MasterUrl {
    const FORM: Form = Form::Master;

    fn written(&self) -> Written {
        match self {
            Self::Zk(url) => url.written(),
            other => Written::Text(other.to_string()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_survive_a_round_trip() {
        for text in ["zk://a:2181/mesos", "zk://a:2181,10.0.0.2:2181/x/y", "zk://a:2181/"] {
            assert_eq!(text.parse::<ZkUrl>().unwrap().to_string(), text);
        }
        assert_eq!("zk://a:2181".parse::<ZkUrl>().unwrap().path(), "/");
        for text in ["zk://a:2181/mesos", "a:5050", "http://a:5050", "file:///etc/mesos/zk"] {
            assert_eq!(text.parse::<MasterUrl>().unwrap().to_string(), text);
        }
    }

    #[test]
    fn rejects_invalid_urls() {
        for text in [
            "",
            "zk://",
            "zk:///mesos",
            "zk://a/mesos",
            "zk://a:0/m",
            "zk://a:2181,/m",
            "zk://a:2181/m/",
            "zk://a:2181//m",
            "http://a:1/m",
        ] {
            assert!(text.parse::<ZkUrl>().is_err(), "{text:?}");
        }
        let error = "http://u:hunter2@a:5050".parse::<MasterUrl>().unwrap_err().to_string();
        assert!(!error.contains("hunter2"), "{error}");
        for text in ["", "a", "a:", "a:99999", "file://zk", ":5050"] {
            assert!(text.parse::<MasterUrl>().is_err(), "{text:?}");
        }
    }

    #[test]
    fn never_prints_a_password() {
        let error = "zk://mesos:hunter2@a:2181/m".parse::<ZkUrl>().unwrap_err().to_string();
        assert!(!error.contains("hunter2"), "{error}");
        let error = "mesos:hunter2@a:2181/m".parse::<ZkUrl>().unwrap_err().to_string();
        assert!(!error.contains("hunter2"), "{error}");
        let url = ZkUrl::new([("a", 2181)], "/m")
            .unwrap()
            .credentials("u", Secret::from_env("PW"))
            .unwrap();
        assert_eq!(url.content().redacted().unwrap(), "zk://u:«env:PW»@a:2181/m");
        assert!(url.content().is_secret());
        assert_eq!(
            url.with_path("/marathon").unwrap().to_string(),
            "zk://u:«env:PW»@a:2181/marathon"
        );
        assert!(
            ZkUrl::new([("a", 2181)], "/m")
                .unwrap()
                .credentials("u:v", Secret::from_env("PW"))
                .is_err()
        );
    }
}
