use super::release;
use crate::lint::{LintHost, RenderedFile};

/// The configuration of a ZooKeeper server.
#[derive(Debug)]
pub(crate) struct ZooCfg<'a, 'c> {
    pub(crate) file: &'a RenderedFile<'c>,
    /// Name, value and line number of each setting, in file order.
    pub(crate) settings: Vec<(&'a str, &'a str, usize)>,
    pub(crate) servers: Vec<Server<'a>>,
    /// Line number, text and error message of each invalid `server` line.
    pub(crate) invalid_servers: Vec<(usize, &'a str, String)>,
    /// The `myid` file, which contains the server's ID. `None` if the definition does not write that file.
    pub(crate) my_id: Option<&'a RenderedFile<'c>>,
}

/// One server of an ensemble, parsed from a line such as `server.1=a:2888:3888`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Server<'a> {
    pub(crate) id: u64,
    pub(crate) address: &'a str,
    /// The server's two ports: one for replication between servers, and one for leader elections.
    pub(crate) ports: (u16, u16),
    /// `true` for servers that do not vote.
    pub(crate) is_observer: bool,
    /// Line number in the file.
    pub(crate) line: usize,
}

/// Returns the configurations of the ZooKeeper servers on a host.
pub(crate) fn read_configs<'a, 'c>(host: &'a LintHost<'c>) -> impl Iterator<Item = ZooCfg<'a, 'c>> {
    let is_config = |file: &&RenderedFile<'c>| file.path.ends_with("/zoo.cfg");
    host.files().iter().filter(is_config).map(|file| {
        let mut config = ZooCfg::parse(file);
        let config_directory = file.path.strip_suffix("/zoo.cfg").unwrap_or_default();
        let data_directory = config.get("dataDir").map_or("", |(data, _)| data.trim_end_matches('/'));
        config.my_id = [data_directory, config_directory]
            .iter()
            .find_map(|directory| host.file(&format!("{directory}/myid")));
        config
    })
}

impl<'a, 'c> ZooCfg<'a, 'c> {
    fn parse(file: &'a RenderedFile<'c>) -> Self {
        let mut config = Self {
            file,
            settings: Vec::new(),
            servers: Vec::new(),
            invalid_servers: Vec::new(),
            my_id: None,
        };
        for (index, line) in file.text.lines().enumerate() {
            let line = line.trim();
            if line.starts_with(['#', '!']) {
                continue;
            }
            // As in all Java properties, a colon or a space can replace the equals sign.
            let Some((name, value)) = line.split_once(['=', ':', ' ', '\t']) else {
                continue;
            };
            let value = value.trim_start();
            let has_separator = line[name.len()..].starts_with(['=', ':']);
            let value = value
                .strip_prefix(['=', ':'])
                .filter(|_| !has_separator)
                .unwrap_or(value);
            let (name, value, number) = (name.trim(), value.trim(), index + 1);
            if name == "server" || name.starts_with("server.") {
                match parse_server(name, value, number) {
                    Ok(server) => config.servers.push(server),
                    Err(error) => config.invalid_servers.push((number, line, error)),
                }
            } else {
                config.settings.push((name, value, number));
            }
        }
        config
    }

    /// Returns the effective value of a setting and its line number.
    pub(crate) fn get(&self, name: &str) -> Option<(&'a str, usize)> {
        let setting = self.settings.iter().rfind(|(other, ..)| *other == name);
        setting.map(|(_, value, line)| (*value, *line))
    }

    /// Returns the value of a numeric setting. Returns `None` if it is missing or invalid.
    pub(crate) fn get_number(&self, name: &str) -> Option<u64> {
        self.get(name)?.0.parse().ok()
    }

    /// Returns the ID in the file `myid`. Returns `None` if the file is missing or invalid.
    pub(crate) fn id(&self) -> Option<u64> {
        self.my_id?.text.trim().parse().ok()
    }

    /// Returns the number of voting servers, which excludes observers.
    pub(crate) fn voter_count(&self) -> usize {
        self.servers.iter().filter(|server| !server.is_observer).count()
    }

    /// Returns whether `standaloneEnabled=false` is in force. Releases before 3.5 ignore the setting.
    pub(crate) fn forbids_standalone(&self, host: &LintHost<'_>) -> bool {
        self.get("standaloneEnabled")
            .is_some_and(|(value, _)| value.eq_ignore_ascii_case("false"))
            && !is_older_than_3_5(host)
    }

    /// Returns whether the server runs as a member of the listed ensemble, even as the only one.
    pub(crate) fn is_replicated(&self, host: &LintHost<'_>) -> bool {
        self.servers.len() > 1 || !self.servers.is_empty() && self.forbids_standalone(host)
    }

    pub(crate) fn client_port(&self) -> Option<u16> {
        self.get("clientPort")?.0.parse().ok()
    }
}

/// Returns whether the pin of the package, or else its origin, shows a release of ZooKeeper before 3.5.
fn is_older_than_3_5(host: &LintHost<'_>) -> bool {
    let packages = ["zookeeperd", "zookeeper", "zookeeper-server", "mesosphere-zookeeper"];
    if let Some(release) = release::pinned_release(host, &packages) {
        return !release.is_at_least(3, 5);
    }
    let has_old_package = host.view().os().is_some_and(|os| {
        let last = match os.id.as_str() {
            "debian" => (11, u32::MAX),
            "ubuntu" => (22, 4),
            _ => return false,
        };
        release::parse_os_version(os).is_some_and(|version| version <= last)
    });
    let installs = |names| release::find_installed_package(host, names).is_some();
    installs(&["mesosphere-zookeeper"]) || has_old_package && installs(&["zookeeperd", "zookeeper"])
}

/// Parses `server.ID=ADDRESS:PORT:PORT[:ROLE][;CLIENT]`.
fn parse_server<'a>(name: &'a str, value: &'a str, line: usize) -> Result<Server<'a>, String> {
    let Some(id) = name.strip_prefix("server.") else {
        return Err("missing ID".to_owned());
    };
    let id = id.parse().map_err(|_| format!("invalid ID `{id}`"))?;
    // Since ZooKeeper 3.6, a server can have several addresses, separated by `|`. Read only the first one.
    let first = value.split('|').next().unwrap_or(value);
    let value = first.split(';').next().unwrap_or(first);
    let (address, rest) = match value.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
        Some((address, rest)) => (address, rest.strip_prefix(':').unwrap_or(rest)),
        None => value.split_once(':').unwrap_or((value, "")),
    };
    if address.is_empty() {
        return Err("missing address".to_owned());
    }
    let mut parts = rest.split(':');
    let mut port = |purpose: &str| {
        let text = parts.next().filter(|text| !text.is_empty());
        let text = text.ok_or_else(|| format!("missing port for {purpose}"))?;
        text.parse::<u16>()
            .map_err(|_| format!("invalid port `{text}` for {purpose}"))
    };
    let ports = (port("peers")?, port("elections")?);
    let is_observer = match parts.next() {
        None | Some("participant") => false,
        Some("observer") => true,
        Some(other) => return Err(format!("invalid role `{other}`: expected `participant` or `observer`")),
    };
    Ok(Server {
        id,
        address,
        ports,
        is_observer,
        line,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_server_lines() {
        let parse = |name, value| parse_server(name, value, 1);
        let server = parse("server.3", "zk-3:2888:3888:observer;2181").unwrap();
        assert_eq!(
            (server.id, server.address, server.ports, server.is_observer),
            (3, "zk-3", (2888, 3888), true)
        );
        assert_eq!(
            parse("server.1", "[2001:db8::1]:2888:3888").unwrap().address,
            "2001:db8::1"
        );
        assert!(parse("server", "a:2888:3888").is_err());
        assert!(parse("server.a", "a:2888:3888").is_err());
        assert!(parse("server.1", "a:2888").is_err());
        assert!(parse("server.1", ":2888:3888").is_err());
        assert!(parse("server.1", "a:2888:3888:voter").is_err());
    }
}
