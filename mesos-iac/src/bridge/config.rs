use super::options::Options;
use super::{BridgeError, HaProxyVersion};
use crate::words::{AbsPath, CommandLine};
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::path::Path;

/// JSON key under which the configuration file stores the [`Options`].
const OPTIONS_KEY: &str = "options";

/// Version of the configuration format that this release reads and writes. See [`BridgeConfig::format`].
pub const BRIDGE_FORMAT: u32 = 1;

/// Configuration of the bridge: a JSON file that the role `HaProxy` writes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BridgeConfig {
    /// Version of the file format. Must equal [`BRIDGE_FORMAT`].
    pub format: u32,
    /// IP addresses and ports of the Marathon servers, in the order in which the bridge tries them. The bridge does not
    /// resolve host names.
    pub marathons: Vec<SocketAddr>,
    /// Credentials file for each Marathon server that requires a login. A file contains `name:password`. The bridge
    /// never sends the credentials of one server to another server.
    #[serde(default)]
    pub credentials: BTreeMap<SocketAddr, AbsPath>,
    /// Routing method: clients select an app either by port or by host name.
    pub routing: Routing,
    /// IP address that HAProxy listens on. `0.0.0.0` means all IPv4 addresses of the host.
    pub bind: IpAddr,
    /// Version of the installed HAProxy.
    pub haproxy: HaProxyVersion,
    /// TCP ports that the bridge never assigns to apps, because other services of the host need them.
    pub reserved_ports: BTreeSet<u16>,
    /// Path of the HAProxy configuration file that the bridge generates. Manual changes to the file are overwritten.
    pub output: AbsPath,
    /// Command that validates a new HAProxy configuration file before the bridge installs it. `{}` is replaced by the
    /// path of the new file.
    pub validate: CommandLine,
    /// Command that reloads HAProxy.
    pub reload: CommandLine,
    /// Directory for the bridge's state and lock. The bridge creates it if necessary.
    pub state: AbsPath,
}

/// Method by which HAProxy decides which app receives a client's connection.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "snake_case")]
pub enum Routing {
    /// Routing by port: HAProxy listens on a separate TCP port for each service port of an app.
    Ports {
        /// Lowest port that HAProxy may listen on. The bridge skips service ports below this number.
        lowest: u16,
    },
    /// Routing by host name: all apps share one port, and the HTTP `Host` header selects the app.
    HostNames {
        /// Domain under which each app gets its default host name, such as `example.com`.
        domain: String,
        /// TCP port on which HAProxy accepts the requests for all apps.
        port: u16,
    },
}

impl BridgeConfig {
    /// Reads and checks a configuration file.
    ///
    /// # Errors
    /// [`BridgeError::Config`] if the file can't be read, has an unsupported format version or contains invalid values.
    pub fn read(path: &Path) -> Result<Self, BridgeError> {
        Ok(Self::read_with_options(path)?.0)
    }

    pub(super) fn read_with_options(path: &Path) -> Result<(Self, Options), BridgeError> {
        let invalid = |reason: String| BridgeError::Config {
            path: path.to_owned(),
            why: reason,
        };
        let text = std::fs::read_to_string(path).map_err(|error| invalid(error.to_string()))?;
        Self::parse(&text).map_err(invalid)
    }

    pub(crate) fn parse(text: &str) -> Result<(Self, Options), String> {
        #[derive(Deserialize)]
        struct FormatVersionField {
            format: u32,
        }
        let FormatVersionField { format } = serde_json::from_str(text).map_err(|error| error.to_string())?;
        if format != BRIDGE_FORMAT {
            return Err(format!(
                "unsupported format {format}: expected {BRIDGE_FORMAT}; apply the definition again to update this file \
                 and the mesos-iac agent together"
            ));
        }
        let mut json: Json = serde_json::from_str(text).map_err(|error| error.to_string())?;
        let options = match json.as_object_mut().and_then(|fields| fields.remove(OPTIONS_KEY)) {
            Some(options) => serde_json::from_value(options).map_err(|error| error.to_string())?,
            None => Options::default(),
        };
        let config: Self = serde_json::from_value(json).map_err(|error| error.to_string())?;
        config.check()?;
        options.check()?;
        Ok((config, options))
    }

    /// Serializes the configuration and `options` to the JSON text of the configuration file.
    #[cfg(any(feature = "roles", test))]
    pub(crate) fn to_text(&self, options: &Options) -> serde_json::Result<String> {
        let text = match *options == Options::default() {
            true => serde_json::to_string_pretty(self)?,
            false => {
                let mut json = serde_json::to_value(self)?;
                json[OPTIONS_KEY] = serde_json::to_value(options)?;
                serde_json::to_string_pretty(&json)?
            }
        };
        Ok(text + "\n")
    }

    /// Validates the settings of the configuration.
    ///
    /// # Errors
    /// Returns a message about the first problem found: no Marathon address, port 0, credentials for an unknown
    /// Marathon, an HAProxy older than [`HaProxyVersion::OLDEST`], an invalid domain, or a `validate` command without
    /// `{}`.
    pub fn check(&self) -> Result<(), String> {
        if self.marathons.is_empty() {
            return Err("missing Marathon address: expected at least one".to_owned());
        }
        if let Some(address) = self.marathons.iter().find(|address| address.port() == 0) {
            return Err(format!(
                "invalid Marathon address {address}: expected a port from 1 to 65535"
            ));
        }
        if let Some(address) = self
            .credentials
            .keys()
            .find(|address| !self.marathons.contains(address))
        {
            return Err(format!(
                "invalid credentials for {address}: the address is missing from the list of Marathons"
            ));
        }
        if self.haproxy < HaProxyVersion::OLDEST {
            return Err(format!(
                "unsupported HAProxy {}: expected {} or later",
                self.haproxy,
                HaProxyVersion::OLDEST
            ));
        }
        match &self.routing {
            Routing::Ports { lowest: 0 } | Routing::HostNames { port: 0, .. } => {
                return Err("invalid port 0: expected 1-65535".to_owned());
            }
            Routing::HostNames { domain, .. } if !super::labels::is_host_name(domain) => {
                return Err(format!(
                    "invalid domain {domain:?}: expected a name such as `example.com`"
                ));
            }
            Routing::Ports { .. } | Routing::HostNames { .. } => {}
        }
        if !self.validate.arguments().iter().any(|word| word.contains("{}")) {
            return Err("invalid `validate` command: it must contain `{}`, which stands for the new file".to_owned());
        }
        Ok(())
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::super::Timeout;
    use super::*;

    pub(in crate::bridge) fn config(routing: Routing) -> BridgeConfig {
        BridgeConfig {
            format: BRIDGE_FORMAT,
            marathons: vec!["10.0.0.1:8080".parse().unwrap()],
            credentials: BTreeMap::new(),
            routing,
            bind: "0.0.0.0".parse().unwrap(),
            haproxy: HaProxyVersion::new(2, 6),
            reserved_ports: BTreeSet::from([22, 5050]),
            output: AbsPath::new("/etc/haproxy/marathon/marathon.cfg").unwrap(),
            validate: CommandLine::new(["haproxy", "-c", "-f", "{}"]).unwrap(),
            reload: CommandLine::new(["true"]).unwrap(),
            state: AbsPath::new("/var/lib/bridge").unwrap(),
        }
    }

    /// A configuration file that an earlier release wrote. Never edit this text: it tests backward compatibility.
    const FORMAT_1_CONFIG: &str = r#"{
      "format": 1,
      "marathons": ["10.0.0.1:8080"],
      "routing": {"ports": {"lowest": 1024}},
      "bind": "0.0.0.0",
      "haproxy": "2.6",
      "reserved_ports": [22, 5050],
      "output": "/etc/haproxy/marathon/marathon.cfg",
      "validate": ["haproxy", "-c", "-f", "{}"],
      "reload": ["true"],
      "state": "/var/lib/bridge"
    }"#;

    #[test]
    fn reads_configurations_of_earlier_releases() {
        assert_eq!(
            BridgeConfig::parse(FORMAT_1_CONFIG).unwrap().0,
            config(Routing::Ports { lowest: 1024 })
        );
        let names = config(Routing::HostNames {
            domain: "example.com".to_owned(),
            port: 80,
        });
        let json = serde_json::to_string(&names).unwrap();
        assert!(
            json.contains(r#""routing":{"host_names":{"domain":"example.com","port":80}}"#),
            "{json}"
        );
        assert_eq!(BridgeConfig::parse(&json).unwrap().0, names);
        let with_credentials = FORMAT_1_CONFIG.replace(
            r#""routing""#,
            r#""credentials": {"10.0.0.1:8080": "/etc/bridge.credentials"}, "routing""#,
        );
        assert_eq!(
            BridgeConfig::parse(&with_credentials).unwrap().0.credentials,
            BTreeMap::from([(
                "10.0.0.1:8080".parse().unwrap(),
                AbsPath::new("/etc/bridge.credentials").unwrap()
            )])
        );
    }

    #[test]
    fn options_round_trip_through_the_config_file() {
        let config = config(Routing::Ports { lowest: 1024 });
        let mut options = Options::default();
        let text = config.to_text(&options).unwrap();
        assert!(!text.contains("options"), "earlier releases read this file: {text}");
        options.groups.insert("external".to_owned());
        options.timeouts.insert(Timeout::Tunnel, "1h".parse().unwrap());
        let text = config.to_text(&options).unwrap();
        assert_eq!(BridgeConfig::parse(&text).unwrap(), (config, options));
        let error = BridgeConfig::parse(&text.replace("\"1h\"", "\"0s\"")).unwrap_err();
        assert!(error.contains("invalid tunnel timeout 0"), "{error}");
    }

    #[test]
    fn rejects_invalid_configurations() {
        for (valid, invalid, expected) in [
            (r#""format": 1"#, r#""format": 2"#, "unsupported format 2"),
            (r#"["10.0.0.1:8080"]"#, "[]", "missing Marathon address"),
            (r#""10.0.0.1:8080""#, r#""marathon:8080""#, "invalid socket address"),
            (r#""lowest": 1024"#, r#""lowest": 0"#, "invalid port 0"),
            (r#""2.6""#, r#""1.3""#, "unsupported HAProxy 1.3: expected 1.4 or later"),
            (r#""-f", "{}""#, r#""-f", "x""#, "invalid `validate` command"),
            (r#""state""#, r#""extra": 1, "state""#, "unknown field `extra`"),
            (
                r#""state""#,
                r#""credentials": {"10.0.0.2:8080": "/x"}, "state""#,
                "invalid credentials for 10.0.0.2:8080",
            ),
            (
                r#"{"ports": {"lowest": 1024}}"#,
                r#"{"host_names": {"domain": "*", "port": 80}}"#,
                "invalid domain \"*\"",
            ),
        ] {
            assert!(FORMAT_1_CONFIG.contains(valid), "{valid}");
            let error = BridgeConfig::parse(&FORMAT_1_CONFIG.replace(valid, invalid)).unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
    }
}
