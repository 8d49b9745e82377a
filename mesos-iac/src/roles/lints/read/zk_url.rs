use crate::roles::mesos;
use mesos_iac_core::__private::CollectTree as _;
use std::collections::BTreeSet;

/// The servers and the path of a ZooKeeper address: `zk://a:2181,b:2181/mesos`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ZkUrl {
    /// Servers as `host:port`.
    pub(crate) servers: BTreeSet<String>,
    /// Path, including the leading slash and any trailing slashes. An address without a path has the path `/`.
    pub(crate) path: String,
}

/// Parses a ZooKeeper address. Returns `None` if it contains variables, commands or secrets, whose values are only
/// known on the host.
pub(crate) fn parse(text: &str) -> Option<Result<ZkUrl, String>> {
    let text = strip_login(text);
    (!text.contains(['$', '`', '«'])).then(|| ZkUrl::parse(&text))
}

/// Removes user and password from an address, so that messages don't show them.
pub(crate) fn strip_login(text: &str) -> String {
    let text = text.trim();
    // Split at the last `@`, because the password may also contain an `@`.
    let rest = text.strip_prefix("zk://").and_then(|rest| rest.rsplit_once('@'));
    rest.map_or_else(|| text.to_owned(), |(_, rest)| format!("zk://{rest}"))
}

pub(crate) fn has_password(text: &str) -> bool {
    let login = text.trim().strip_prefix("zk://").and_then(|rest| rest.rsplit_once('@'));
    login.is_some_and(|(login, _)| login.contains([':', '«']))
}

impl ZkUrl {
    /// Parses a ZooKeeper address like [`mesos::ZkUrl`], but also accepts trailing slashes. The slashes are kept,
    /// because daemons treat `/mesos` and `/mesos/` as different paths.
    fn parse(text: &str) -> Result<Self, String> {
        let Some(rest) = text.strip_prefix("zk://") else {
            return Err("expected `zk://` at the beginning".to_owned());
        };
        if rest.contains("zk://") {
            return Err("expected `zk://` only at the beginning".to_owned());
        }
        if rest.contains(char::is_whitespace) {
            return Err("unexpected space or line break".to_owned());
        }
        let without_slashes = rest.trim_end_matches('/');
        let url: mesos::ZkUrl = format!("zk://{without_slashes}")
            .parse()
            .map_err(|error: mesos::GrammarError| error.to_string())?;
        let servers = url.servers().iter().map(|(host, port)| format!("{host}:{port}"));
        Ok(Self {
            servers: servers.collect_tree(),
            path: rest.find('/').map_or("/", |slash| &rest[slash..]).to_owned(),
        })
    }

    /// Returns whether all servers have a loopback address. Such a URL refers only to the local host.
    pub(crate) fn is_loopback(&self) -> bool {
        self.servers.iter().all(|server| {
            let host = server.rsplit_once(':').map_or(server.as_str(), |(host, _)| host);
            host == "localhost" || host.starts_with("127.")
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse_valid(text: &str) -> ZkUrl {
        parse(text).unwrap().unwrap()
    }

    #[test]
    fn parses_servers_and_path() {
        let url = parse_valid("zk://b:2181,a:2181/mesos\n");
        assert_eq!(url.servers.iter().collect::<Vec<_>>(), ["a:2181", "b:2181"]);
        assert_eq!(url.path, "/mesos");
        assert_eq!(parse_valid("zk://a:2181/mesos/").path, "/mesos/");
        assert_eq!(parse_valid("zk://a:2181").path, "/");
        assert_eq!(parse_valid("zk://a:2181/").path, "/");
        assert!(parse_valid("zk://localhost:2181/mesos").is_loopback());
        assert!(!parse_valid("zk://localhost:2181,b:2181/mesos").is_loopback());
    }

    #[test]
    fn parsing_never_exposes_the_password() {
        for text in [
            "zk://u:p@a:2181/x/y",
            "zk://u:p@q@a:2181/x/y",
            "zk://u:«env:PW»@a:2181/x/y",
        ] {
            assert_eq!(parse_valid(text), parse_valid("zk://a:2181/x/y"), "{text}");
            assert!(has_password(text), "{text}");
        }
        assert!(!has_password("zk://a:2181/x/y"));
        assert!(!has_password("file:///etc/mesos/zk"));
        assert_eq!(parse("zk://$ZK/mesos"), None);
        let error = parse("zk://u:hunter2@a/x").unwrap().unwrap_err();
        assert!(!error.contains("hunter2"), "{error}");
    }

    #[test]
    fn rejects_invalid_addresses() {
        for text in [
            "a:2181/mesos",
            "zk://a:2181,zk://b:2181/mesos",
            "zk://a:2181, b:2181/m",
            "zk://a/mesos",
            "zk://a:2181,/m",
            "zk://a:2181//m",
            "zk://a:0/m",
        ] {
            assert!(parse(text).unwrap().is_err(), "{text}");
        }
    }
}
