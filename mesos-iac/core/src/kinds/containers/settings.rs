//! Validates the declared options of a container and translates them to Docker API fields.

use super::engine::{json_items, json_text, validate_image_name};
use crate::collect::CollectTree as _;
use crate::kinds::prelude::*;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::net::IpAddr;

/// Container label that records the declared settings when the container is created. A check compares the current
/// declaration with this label. The settings that the engine reports are unsuitable, because they include defaults,
/// which would show up as differences.
pub(super) const DECLARATION_LABEL: &str = "mesos-iac.declaration";

/// Space-separated names of the resource limits that Docker and Podman accept.
const ULIMIT_NAMES: &str =
    "core cpu data fsize locks memlock msgqueue nice nofile nproc rss rtprio rttime sigpending stack";

/// The timing options of a health check, each paired with its API field.
const HEALTH_TIMING_OPTIONS: [(&str, &str); 3] = [
    ("health interval", "Interval"),
    ("health timeout", "Timeout"),
    ("health start period", "StartPeriod"),
];

/// A map from option names to their declared values. The names appear in diffs. Do not rename an option, because
/// existing containers store the names in a label.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(transparent)]
pub(super) struct Settings(pub(super) BTreeMap<String, Vec<String>>);

impl Settings {
    /// Returns the settings with which mesos-iac created a container, or `None` if another program created the
    /// container.
    pub(super) fn from_container_label(container: &Value) -> Option<Self> {
        serde_json::from_str(json_text(&container["Config"]["Labels"][DECLARATION_LABEL])).ok()
    }

    pub(super) fn all_values(&self, option: &str) -> &[String] {
        self.0.get(option).map_or(&[], Vec::as_slice)
    }

    pub(super) fn first_value(&self, option: &str) -> Option<&str> {
        self.all_values(option).first().map(String::as_str)
    }

    fn first_value_as_number(&self, option: &str) -> Option<u64> {
        self.first_value(option)?.parse().ok()
    }

    /// Splits each value of an option at `separator`, and returns the resulting name-value pairs as a JSON object.
    fn split_into_pairs(&self, option: &str, separator: char) -> Map<String, Value> {
        let values = self.all_values(option).iter();
        let pairs = values.map(|pair| pair.split_once(separator).unwrap_or((pair, "")));
        pairs
            .map(|(name, value)| (name.to_owned(), value.into()))
            .collect_tree()
    }

    pub(in crate::kinds) fn ports(&self) -> impl Iterator<Item = Port<'_>> {
        self.all_values("ports").iter().filter_map(|port| parse_port(port))
    }

    /// Returns the source of each volume: the name of a volume, or a path on the host.
    pub(super) fn volume_sources(&self) -> impl Iterator<Item = &str> {
        self.all_values("volumes")
            .iter()
            .filter_map(|volume| parse_volume_source(volume))
    }

    pub(super) fn nano_cpus(&self) -> Option<u64> {
        self.first_value("CPUs").and_then(parse_as_billionths)
    }

    /// Returns the containers whose namespaces this container joins. Each name is paired with the `HostConfig` field
    /// for that namespace, such as `PidMode`.
    pub(super) fn joined_containers(&self) -> impl Iterator<Item = (&str, &'static str)> {
        let modes = [
            ("networks", "NetworkMode"),
            ("PID mode", "PidMode"),
            ("IPC mode", "IpcMode"),
        ]
        .into_iter();
        modes.filter_map(|(option, field)| Some((self.first_value(option)?.strip_prefix("container:")?, field)))
    }

    /// Returns the containers whose volumes or namespaces this container uses.
    pub(super) fn referenced_containers(&self) -> impl Iterator<Item = &str> {
        self.joined_containers()
            .map(|(name, _)| name)
            .chain(self.volume_lenders())
    }

    /// Returns the containers whose volumes this container uses.
    pub(super) fn volume_lenders(&self) -> impl Iterator<Item = &str> {
        self.all_values("volumes from")
            .iter()
            .filter_map(|source| source.split(':').next())
    }

    /// Returns the paths in the container at which a volume or a tmpfs is declared.
    pub(super) fn mount_targets(&self) -> impl Iterator<Item = &str> {
        let volumes = self
            .all_values("volumes")
            .iter()
            .filter_map(|volume| volume.split(':').nth(1));
        volumes.chain(
            self.all_values("tmpfs")
                .iter()
                .filter_map(|tmpfs| tmpfs.split(':').next()),
        )
    }

    /// Fails if `is_valid` rejects any value of `option`.
    fn validate_each_value(
        &self,
        option: &str,
        noun: &str,
        expected: &str,
        is_valid: impl Fn(&str) -> bool,
    ) -> Result<()> {
        let mut values = self.all_values(option).iter();
        values.try_for_each(|value| require_valid(is_valid(value), noun, value, expected))
    }

    pub(in crate::kinds) fn validate(&self) -> Result<()> {
        self.first_value("image").map_or(Ok(()), validate_image_name)?;
        self.validate_network()?;
        self.validate_mounts()?;
        self.validate_process_options()?;
        let expected = "`no`, `always`, `unless-stopped` or `on-failure`";
        self.validate_each_value("restart policy", "restart policy", expected, |policy| {
            matches!(policy, "no" | "always" | "unless-stopped" | "on-failure")
        })?;
        self.validate_each_value("restart retries", "number of restarts", "at least 1", |count| {
            count != "0"
        })?;
        let expected = "`.restart_policy(\"on-failure\")`";
        self.validate_each_value("restart retries", "number of restarts", expected, |_| {
            self.first_value("restart policy") == Some("on-failure")
        })?;
        // Some fields can be set in two ways: for example, `Memory` by `.memory(…)` or by `.host_config(…)`. Reject the
        // use of both. If the values differed, the container would never match `.memory(…)`, and every run would
        // recreate it.
        for (option, field) in [
            ("CPUs", "NanoCpus"),
            ("memory", "Memory"),
            ("restart policy", "RestartPolicy"),
        ] {
            self.validate_each_value(
                "host config",
                "host config",
                "a field that no other option sets",
                |entry| {
                    self.first_value(option).is_none()
                        || parse_host_config_entry(entry).is_none_or(|(name, _)| name != field)
                },
            )?;
        }
        let has_command = self.0.get("health check").is_none_or(|words| !words.is_empty());
        require_valid(has_command, "health check", "", "a program and its arguments")?;
        self.validate_each_value("health retries", "number of retries", "at least 1", |count| {
            count != "0"
        })?;
        let expected = "the name of a field and a JSON value";
        self.validate_each_value("host config", "host config", expected, |field| {
            parse_host_config_entry(field).is_some()
        })
    }

    /// Rejects settings that older versions of Podman silently change or ignore.
    pub(super) fn validate_for_podman(&self) -> Result<()> {
        let expected = "a word without spaces, because older versions of Podman split it; use a script";
        self.validate_each_value("health check", "word of the health check", expected, |word| {
            !word.is_empty() && !word.contains(char::is_whitespace)
        })?;
        let expected = "a `.health_check(…)`, because older versions of Podman cannot adjust the check of an image";
        for option in HEALTH_TIMING_OPTIONS
            .map(|(option, _)| option)
            .into_iter()
            .chain(["health retries"])
        {
            self.validate_each_value(option, option, expected, |_| self.first_value("health check").is_some())?;
        }
        let expected = "no `.cgroupns_mode(…)`, because older versions of Podman ignore it";
        self.validate_each_value("cgroup namespace", "cgroup namespace", expected, |_| false)
    }

    fn validate_network(&self) -> Result<()> {
        let expected = "`[ADDRESS:]HOST_PORT:PORT[/udp]`, such as `8080:80`";
        self.validate_each_value("ports", "port", expected, |port| parse_port(port).is_some())?;
        let expected = "names of networks, or only one of `host`, `none` and `container:NAME`";
        self.validate_each_value("networks", "network", expected, |name| {
            is_word(name, "_.-:") && (!is_network_mode(name) || self.all_values("networks").len() == 1)
        })?;
        let expected = "no published ports in the networks `host`, `none` and `container:NAME`";
        self.validate_each_value("ports", "port", expected, |_| {
            !self.first_value("networks").is_some_and(is_network_mode)
        })
    }

    fn validate_mounts(&self) -> Result<()> {
        let expected = "`SOURCE:PATH[:OPTIONS]` with a name or an absolute path as the source";
        self.validate_each_value("volumes", "volume", expected, |volume| {
            parse_volume_source(volume).is_some()
        })?;
        self.validate_each_value("tmpfs", "tmpfs", "`PATH[:OPTIONS]` with an absolute path", |mount| {
            mount.split(':').next().is_some_and(|path| AbsPath::new(path).is_ok())
        })?;
        let expected = "the name of a container, optionally with `:ro` or `:rw`";
        self.validate_each_value("volumes from", "source of volumes", expected, |source| {
            let (name, access) = source.split_once(':').unwrap_or((source, "rw"));
            is_word(name, "_.-") && matches!(access, "ro" | "rw")
        })
    }

    fn validate_process_options(&self) -> Result<()> {
        let is_container = |mode: &str| mode.strip_prefix("container:").is_some_and(|name| is_word(name, "_.-"));
        self.validate_each_value("directory", "directory", "an absolute path", |path| {
            AbsPath::new(path).is_ok()
        })?;
        self.validate_each_value("PID mode", "PID mode", "`host` or `container:NAME`", |mode| {
            mode == "host" || is_container(mode)
        })?;
        let expected = "`none`, `private`, `shareable`, `host` or `container:NAME`";
        self.validate_each_value("IPC mode", "IPC mode", expected, |mode| {
            matches!(mode, "none" | "private" | "shareable" | "host") || is_container(mode)
        })?;
        self.validate_each_value("cgroup namespace", "cgroup namespace", "`host` or `private`", |mode| {
            matches!(mode, "host" | "private")
        })?;
        self.validate_each_value("memory", "memory limit", "at least 6 MiB, in bytes", |bytes| {
            bytes.parse().is_ok_and(|bytes: u64| bytes >= 6 << 20)
        })?;
        self.validate_each_value("hostname", "host name", "letters, digits, `_`, `.` and `-`", |name| {
            is_word(name, "_.-")
        })?;
        self.validate_each_value(
            "labels",
            "label",
            "a name that does not start with `mesos-iac.`",
            |label| !label.starts_with('=') && !label.starts_with("mesos-iac."),
        )?;
        self.validate_each_value("CPUs", "number of CPUs", "0.01 to 4096", |count| {
            count.parse().is_ok_and(|count: f64| (0.01..=4096.0).contains(&count))
        })?;
        let expected = "the name of a limit, such as `nofile`, and a soft value that is at most the hard value";
        self.validate_each_value("ulimits", "ulimit", expected, |limit| parse_ulimit(limit).is_some())?;
        let expected = "a name such as `net.core.somaxconn`";
        self.validate_each_value("sysctls", "sysctl", expected, |setting| {
            setting.split_once('=').is_some_and(|(name, _)| is_word(name, "_.-/"))
        })?;
        let expected = "a text such as `no-new-privileges` or `apparmor=unconfined`";
        self.validate_each_value("security options", "security option", expected, |option| {
            option.starts_with(|c: char| c.is_ascii_lowercase())
        })
    }

    /// Returns the body of the request that creates the container. `environment` has entries of the form `NAME=VALUE`.
    pub(super) fn creation_request(&self, environment: &[String]) -> Value {
        let mut body = json!({
            "Image": self.first_value("image"),
            "Cmd": self.0.get("command"),
            "Entrypoint": self.0.get("entrypoint"),
            "Env": environment,
            "User": self.first_value("user"),
            "WorkingDir": self.first_value("directory"),
            "Hostname": self.first_value("hostname"),
            "StopTimeout": self.first_value_as_number("stop timeout"),
            "Labels": self.split_into_pairs("labels", '='),
            "Healthcheck": self.health_check_json(),
            "HostConfig": self.host_config_json(),
        });
        body["Labels"][DECLARATION_LABEL] = json!(self).to_string().into();
        for port in self.ports() {
            let inner = format!("{}/{}", port.inner, port.protocol);
            body["ExposedPorts"][&inner] = json!({});
            let bindings = &mut body["HostConfig"]["PortBindings"][&inner];
            let binding = json!({ "HostIp": port.address, "HostPort": port.outer.to_string() });
            *bindings = json_items(bindings).iter().cloned().chain([binding]).collect();
        }
        for (field, value) in self
            .all_values("host config")
            .iter()
            .filter_map(|field| parse_host_config_entry(field))
        {
            body["HostConfig"][field] = value;
        }
        body
    }

    /// Returns the declared policy, or else the one that survives a reboot. Only a job must not start again.
    pub(super) fn restart_policy(&self) -> &str {
        let default = if self.first_value("one-shot").is_some() {
            "no"
        } else {
            "unless-stopped"
        };
        self.first_value("restart policy").unwrap_or(default)
    }

    fn host_config_json(&self) -> Value {
        let ulimits = self
            .all_values("ulimits")
            .iter()
            .filter_map(|limit| parse_ulimit(limit));
        json!({
            "Binds": self.all_values("volumes"),
            "VolumesFrom": self.all_values("volumes from"),
            "Tmpfs": self.split_into_pairs("tmpfs", ':'),
            "NetworkMode": self.first_value("networks").unwrap_or("bridge"),
            "PidMode": self.first_value("PID mode"),
            "IpcMode": self.first_value("IPC mode"),
            "CgroupnsMode": self.first_value("cgroup namespace"),
            "RestartPolicy": {
                "Name": self.restart_policy(),
                "MaximumRetryCount": self.first_value_as_number("restart retries"),
            },
            "CapAdd": self.all_values("added capabilities"),
            "CapDrop": self.all_values("dropped capabilities"),
            "SecurityOpt": self.all_values("security options"),
            "Privileged": self.first_value("privileged").is_some(),
            "ReadonlyRootfs": self.first_value("read-only").is_some(),
            "Init": self.first_value("init").map(|_| true),
            "Memory": self.first_value_as_number("memory"),
            "NanoCpus": self.nano_cpus(),
            "ShmSize": self.first_value_as_number("shared memory"),
            "Ulimits": ulimits.collect::<Value>(),
            "Sysctls": self.split_into_pairs("sysctls", '='),
        })
    }

    /// Returns the declared parts of the health check. The engine takes the other parts from the image.
    fn health_check_json(&self) -> Value {
        let mut check = Value::Null;
        if let Some(words) = self.0.get("health check") {
            check["Test"] = std::iter::once("CMD").chain(words.iter().map(String::as_str)).collect();
        }
        if let Some(retries) = self.first_value_as_number("health retries") {
            check["Retries"] = retries.into();
        }
        for (option, field) in HEALTH_TIMING_OPTIONS {
            if let Some(seconds) = self.first_value(option) {
                check[field] = parse_as_billionths(seconds).into();
            }
        }
        check
    }
}

/// Converts a decimal number to billionths. The API expects times in nanoseconds, and CPU limits in billionths of a
/// CPU.
fn parse_as_billionths(number: &str) -> Option<u64> {
    let number: f64 = number.parse().ok()?;
    format!("{:.0}", number * 1e9).parse().ok()
}

/// A container port that is published on the host.
#[derive(Debug, PartialEq)]
pub(in crate::kinds) struct Port<'a> {
    /// Address on the host, or empty for all addresses.
    pub(in crate::kinds) address: &'a str,
    pub(super) outer: u16,
    inner: u16,
    pub(in crate::kinds) protocol: &'a str,
}

fn parse_port(port: &str) -> Option<Port<'_>> {
    let (port, protocol) = port.split_once('/').unwrap_or((port, "tcp"));
    let mut parts = port.rsplitn(3, ':');
    let mut number = || parts.next()?.parse().ok().filter(|port| *port != 0);
    let (inner, outer) = (number()?, number()?);
    let address = parts.next().unwrap_or_default().trim_matches(['[', ']']);
    let is_valid =
        matches!(protocol, "tcp" | "udp" | "sctp") && (address.is_empty() || address.parse::<IpAddr>().is_ok());
    is_valid.then_some(Port {
        address,
        outer,
        inner,
        protocol,
    })
}

/// Parses `SOURCE:PATH[:OPTIONS]` and returns the source.
fn parse_volume_source(volume: &str) -> Option<&str> {
    let parts: Vec<&str> = volume.split(':').collect();
    let ([source, target] | [source, target, _]) = parts[..] else {
        return None;
    };
    let is_source = AbsPath::new(source).is_ok() || is_word(source, "_.-");
    (is_source && AbsPath::new(target).is_ok()).then_some(source)
}

/// Parses `NAME=SOFT:HARD` into a ulimit object for the engine's API. The value -1 means unlimited.
fn parse_ulimit(limit: &str) -> Option<Value> {
    let (name, values) = limit.split_once('=')?;
    let (soft, hard) = values.split_once(':')?;
    let (soft, hard): (i64, i64) = (soft.parse().ok()?, hard.parse().ok()?);
    let is_ordered = (hard == -1 && soft >= -1) || (0..=hard).contains(&soft);
    let is_known = ULIMIT_NAMES.split(' ').any(|known| known == name);
    (is_known && is_ordered).then(|| json!({ "Name": name, "Soft": soft, "Hard": hard }))
}

/// Parses `FIELD=JSON` into the name of a `HostConfig` field and its value.
fn parse_host_config_entry(setting: &str) -> Option<(&str, Value)> {
    let (field, json) = setting.split_once('=')?;
    Some((field, serde_json::from_str(json).ok().filter(|_| is_word(field, ""))?))
}

pub(super) fn is_network_mode(network: &str) -> bool {
    matches!(network, "host" | "none") || network.starts_with("container:")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_published_ports() {
        let expected = Port {
            address: "::1",
            outer: 5353,
            inner: 53,
            protocol: "udp",
        };
        assert_eq!(parse_port("[::1]:5353:53/udp"), Some(expected));
        for port in ["80", "0:80", "80:65536", "web:80:80", "80:80/icmp", ""] {
            assert_eq!(parse_port(port), None, "{port}");
        }
    }

    #[test]
    fn soft_limit_cannot_exceed_the_hard_limit() {
        for limit in ["nofile=1:2", "core=0:0", "memlock=-1:-1", "stack=8:-1"] {
            assert!(parse_ulimit(limit).is_some(), "{limit}");
        }
        for limit in ["nofile=3:2", "nofile=-1:2", "nofile=-2:-1", "files=1:2"] {
            assert_eq!(parse_ulimit(limit), None, "{limit}");
        }
    }
}
