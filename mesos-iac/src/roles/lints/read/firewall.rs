use super::commands::HostCommand;
use super::shell;
use crate::kinds::{FirewalldDefaultZone, FirewalldRule, FirewalldZone, Service, Ufw, UfwRule};
use crate::lint::LintHost;
use crate::words::ResourceId;
use std::any::Any;
use std::ops::RangeInclusive;

/// A firewall that drops incoming connections, except for certain ports.
#[derive(Debug)]
pub(crate) struct Firewall<'c> {
    /// Resource that lint findings point to. For `iptables` and `ufw`, this is the resource that makes the firewall
    /// drop connections by default. For firewalld, it is the first rule that opens a port.
    pub(crate) id: &'c ResourceId,
    open: Vec<RangeInclusive<u16>>,
}

/// Files with rules in the format of `iptables-save`.
const RULE_FILES: [&str; 3] = [
    "/etc/iptables/rules.v4",
    "/etc/iptables.rules",
    "/etc/sysconfig/iptables",
];

/// Effect of a firewall rule on incoming connections.
#[derive(Debug, PartialEq)]
enum RuleEffect {
    /// Drops all connections that no other rule accepts.
    DropsByDefault,
    Opens(Vec<RangeInclusive<u16>>),
    /// The rule may accept connections, but has a condition that this parser does not understand, such as a source
    /// network.
    Unknown,
    Nothing,
}

impl<'c> Firewall<'c> {
    /// Reads the host's `iptables` and `ufw` rules. Returns `None` if no rule drops connections by default, or if this
    /// parser does not understand one of the rules.
    pub(crate) fn read_iptables_and_ufw(host: &LintHost<'c>, commands: &[HostCommand<'c>]) -> Option<Self> {
        let mut rules: Vec<(&ResourceId, RuleEffect)> = Vec::new();
        for command in commands {
            if let [program, arguments @ ..] = command.program_and_arguments() {
                let effect = match shell::program_name(program) {
                    "iptables" => parse_iptables_rule(arguments),
                    "ufw" => parse_ufw_rule(arguments),
                    _ => RuleEffect::Nothing,
                };
                rules.push((command.id, effect));
            }
        }
        for entry in host.catalog().resources() {
            let resource: &dyn Any = &*entry.resource;
            if let Some(ufw) = resource.downcast_ref::<Ufw>()
                && ufw.is_enabled() == Some(true)
                && ufw.default_incoming() != Some("allow")
            {
                rules.push((&entry.id, RuleEffect::DropsByDefault));
            }
            if let Some(rule) = resource
                .downcast_ref::<UfwRule>()
                .filter(|rule| rule.accepts_incoming())
            {
                let words: Vec<String> = std::iter::once("allow".to_owned()).chain(rule.ports()).collect();
                rules.push((&entry.id, parse_ufw_rule(&words)));
            }
        }
        for file in RULE_FILES.into_iter().filter_map(|path| host.file(path)) {
            let mut is_filter = false;
            for line in file.text.lines() {
                match line.trim().strip_prefix('*') {
                    Some(table) => is_filter = table == "filter",
                    None if is_filter => rules.push((file.id, parse_iptables_rule(&shell::split_words(line)))),
                    None => {}
                }
            }
        }
        let dropping = rules.iter().find(|(_, effect)| *effect == RuleEffect::DropsByDefault);
        let id = dropping.map(|(id, _)| *id)?;
        let mut open = Vec::new();
        for (_, effect) in rules {
            match effect {
                RuleEffect::Opens(ports) => open.extend(ports),
                RuleEffect::Unknown => return None,
                RuleEffect::DropsByDefault | RuleEffect::Nothing => {}
            }
        }
        Some(Self { id, open })
    }

    /// Determines the open ports from the host's firewalld resources. A port counts as open if any zone opens it.
    /// Returns `None` if the definition does not start firewalld or opens no port. Also returns `None` if the open
    /// ports are uncertain, for example because a script calls `firewall-cmd`.
    pub(crate) fn read_firewalld(host: &LintHost<'c>, commands: &[HostCommand<'c>]) -> Option<Self> {
        let is_started = host.get::<Service>("firewalld")?.is_running() == Some(true);
        let mut programs = commands
            .iter()
            .filter_map(|command| command.program_and_arguments().first());
        if !is_started || programs.any(|program| shell::program_name(program).starts_with("firewall-")) {
            return None;
        }
        let (mut id, mut open) = (None, Vec::new());
        for entry in host.catalog().resources() {
            let resource: &dyn Any = &*entry.resource;
            if let Some(rule) = resource.downcast_ref::<FirewalldRule>() {
                open.extend(rule.tcp_ports()?);
                id = id.or(Some(&entry.id)).filter(|_| !open.is_empty());
            }
            let is_open_zone = |zone: &FirewalldZone| zone.target() == Some("ACCEPT");
            // The default zone may be a built-in zone such as `trusted`, which accepts connections even without a
            // declared rule. The open ports are known only if the default zone is `public`, or if the definition sets
            // the zone's `target` (the action for packets that match no rule).
            let is_unknown_zone = |default: &FirewalldDefaultZone| {
                let target = host.get(default.name()).and_then(FirewalldZone::target);
                default.name() != "public" && target.is_none()
            };
            if resource.downcast_ref().is_some_and(is_open_zone)
                || resource.downcast_ref().is_some_and(is_unknown_zone)
                || entry.id.key.starts_with("/etc/firewalld")
            {
                return None;
            }
        }
        Some(Self { id: id?, open })
    }

    /// Returns whether the firewall accepts connections to all of these ports.
    pub(crate) fn allows_ports(&self, ports: &RangeInclusive<u16>) -> bool {
        ports
            .clone()
            .all(|port| self.open.iter().any(|open| open.contains(&port)))
    }
}

fn parse_iptables_rule(arguments: &[String]) -> RuleEffect {
    let after = |names: &[&str]| {
        let index = arguments
            .iter()
            .position(|argument| names.contains(&argument.as_str()))?;
        arguments.get(index + 1).map(String::as_str)
    };
    let drops = |target: Option<&str>| matches!(target, Some("DROP" | "REJECT"));
    if after(&["-t", "--table"]).is_some_and(|table| table != "filter") {
        return RuleEffect::Nothing;
    }
    // The default policy is written `:INPUT DROP [0:0]` in a rules file and `-P INPUT DROP` in a command.
    let policy = match arguments {
        [chain, policy, ..] if chain == ":INPUT" => Some(policy.as_str()),
        [option, chain, policy, ..] if (option == "-P" || option == "--policy") && chain == "INPUT" => {
            Some(policy.as_str())
        }
        _ => None,
    };
    if policy.is_some() {
        return if drops(policy) {
            RuleEffect::DropsByDefault
        } else {
            RuleEffect::Nothing
        };
    }
    if after(&["-A", "--append", "-I", "--insert"]) != Some("INPUT") {
        return RuleEffect::Nothing;
    }
    let target = after(&["-j", "--jump"]);
    let ports = after(&["--dport", "--dports", "--destination-port", "--destination-ports"]);
    let matches = [
        "-p",
        "--protocol",
        "-s",
        "--source",
        "-i",
        "--in-interface",
        "-m",
        "--match",
    ];
    match (target, ports) {
        (Some("ACCEPT"), Some(ports)) => parse_ports(ports).map_or(RuleEffect::Unknown, RuleEffect::Opens),
        (Some("ACCEPT"), None) => {
            let is_narrow = after(&["-i", "--in-interface"]) == Some("lo")
                || after(&["--state", "--ctstate"]).is_some_and(|states| !states.contains("NEW"))
                || matches!(after(&["-p", "--protocol"]), Some("icmp" | "udp"));
            if is_narrow {
                RuleEffect::Nothing
            } else {
                RuleEffect::Unknown
            }
        }
        (target, None) if drops(target) && after(&matches).is_none() => RuleEffect::DropsByDefault,
        (Some("DROP" | "REJECT" | "LOG"), _) => RuleEffect::Nothing,
        _ => RuleEffect::Unknown,
    }
}

fn parse_ufw_rule(arguments: &[String]) -> RuleEffect {
    let words: Vec<&str> = arguments
        .iter()
        .map(String::as_str)
        .filter(|word| !word.starts_with("--"))
        .collect();
    match words[..] {
        ["enable"] | ["default", "deny" | "reject"] | ["default", "deny" | "reject", "incoming"] => {
            RuleEffect::DropsByDefault
        }
        ["allow" | "limit", port] | ["allow" | "limit", "in", port] => {
            let (port, protocol) = port.split_once('/').unwrap_or((port, "tcp"));
            match parse_ports(port) {
                Some(ports) if protocol == "tcp" => RuleEffect::Opens(ports),
                Some(_) => RuleEffect::Nothing,
                None if ["ssh", "OpenSSH"].contains(&port) => RuleEffect::Opens(vec![22..=22]),
                // Any other word names a service or a ufw application profile. The ports for such a name are defined on
                // the host, so the lint cannot know them.
                None => RuleEffect::Unknown,
            }
        }
        ["allow" | "limit", ..] => RuleEffect::Unknown,
        _ => RuleEffect::Nothing,
    }
}

/// Parses ports such as `22,5050:5051`.
fn parse_ports(text: &str) -> Option<Vec<RangeInclusive<u16>>> {
    let parse = |ports: &str| {
        let (first, last) = ports.split_once(':').unwrap_or((ports, ports));
        Some(first.parse().ok()?..=last.parse().ok()?)
    };
    text.split(',').map(parse).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn open_ports_may_span_adjacent_ranges() {
        let firewall = Firewall {
            id: &ResourceId::new("core.command", "firewall").unwrap(),
            open: vec![10..=19, 20..=29],
        };
        assert!(firewall.allows_ports(&(15..=25)) && !firewall.allows_ports(&(25..=30)));
    }

    #[test]
    fn ufw_application_profile_has_unknown_effect() {
        assert_eq!(parse_ufw_rule(&shell::split_words("allow Mesos")), RuleEffect::Unknown);
    }

    #[test]
    fn parses_common_iptables_and_ufw_rules() {
        let opens = |ports: &[RangeInclusive<u16>]| RuleEffect::Opens(ports.to_vec());
        for (line, expected) in [
            ("-P INPUT DROP", RuleEffect::DropsByDefault),
            (":INPUT DROP [0:0]", RuleEffect::DropsByDefault),
            ("-P INPUT ACCEPT", RuleEffect::Nothing),
            (
                "-A INPUT -j REJECT --reject-with icmp-host-prohibited",
                RuleEffect::DropsByDefault,
            ),
            ("-A INPUT -s 10.6.6.6 -j DROP", RuleEffect::Nothing),
            ("-A INPUT -p tcp --dport 8080 -j ACCEPT", opens(&[8080..=8080])),
            (
                "-A INPUT -p tcp -m multiport --dports 22,5050:5051 -j ACCEPT",
                opens(&[22..=22, 5050..=5051]),
            ),
            ("-A INPUT -i lo -j ACCEPT", RuleEffect::Nothing),
            (
                "-A INPUT -m state --state ESTABLISHED,RELATED -j ACCEPT",
                RuleEffect::Nothing,
            ),
            ("-A INPUT -s 10.0.0.0/8 -j ACCEPT", RuleEffect::Unknown),
            ("-A INPUT -j CLUSTER", RuleEffect::Unknown),
            ("-t nat -A INPUT -j ACCEPT", RuleEffect::Nothing),
            ("-A FORWARD -j DROP", RuleEffect::Nothing),
        ] {
            assert_eq!(parse_iptables_rule(&shell::split_words(line)), expected, "{line}");
        }
        assert_eq!(
            parse_ufw_rule(&shell::split_words("allow 8080/tcp")),
            opens(&[8080..=8080])
        );
        assert_eq!(
            parse_ufw_rule(&shell::split_words("allow from 10.0.0.0/8")),
            RuleEffect::Unknown
        );
        assert_eq!(
            parse_ufw_rule(&shell::split_words("--force enable")),
            RuleEffect::DropsByDefault
        );
    }
}
