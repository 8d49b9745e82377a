use super::firewall::{format_range, normalize_network, parse_port_range, query, resolve_all};
use super::firewalld_zone::{
    BUILT_IN_ZONES_DIRECTORY, attribute_value, default_zone, find_elements, is_running, permanent_config_command,
    prerequisites, read_zone, reload_resource, rules_effect, validate_zone_name, zone_effect, zone_path,
};
use crate::kinds::prelude::*;
use std::ops::RangeInclusive;

/// Name of the diff property for the permanent configuration of firewalld.
const PERMANENT_PROPERTY: &str = "permanent";

/// Name of a diff property that is set if some ports of the declared range were already open before the change.
const ALREADY_OPEN_PROPERTY: &str = "open ports";

/// An entry in a firewalld zone, such as an open port; see [`firewalld_rule()`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.firewalld-rule", key = name)]
pub struct FirewalldRule {
    name: String,
    present: bool,
    zone: Option<String>,
    item: ZoneItem,
}

/// The entry that a rule adds to a zone or removes from it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
enum ZoneItem {
    Port((u16, u16), String),
    Service(String),
    Source(String),
    RichRule(String),
    Masquerade,
}

/// Ensures that a zone of firewalld has a port, service, source or rich rule, both in the permanent and in the runtime
/// configuration.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(firewalld_rule().service("https"));
/// cx.add(firewalld_rule().port("8080/tcp").zone("internal"));
/// cx.add(firewalld_rule().source("10.0.0.0/8").zone("internal"));
/// cx.add(firewalld_rule().rich_rule("rule family=ipv4 source address=203.0.113.7 drop"));
/// cx.add(firewalld_rule().service("cockpit").absent());
/// # Ok(())
/// # }
/// ```
///
/// Each resource manages one entry, and leaves the zone's other entries unchanged. A running daemon gets the change
/// without a reload. If the daemon is stopped, only the permanent configuration changes, so rules can be applied before
/// the daemon first starts.
#[derive(Debug, Clone, Builder)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
#[builder(firewalld_rule, standalone)]
pub struct FirewalldRuleBuilder {
    /// Ensures that the zone does not have the declared entry, such as a port or service.
    #[param(absent)]
    present: bool,
    /// Sets the zone. Defaults to the zone declared with `firewalld_default_zone`, or else to the host's current
    /// default zone.
    zone: Option<String>,
    #[param(skip)]
    items: Vec<Result<ZoneItem>>,
}

#[reference]
impl FirewalldRuleBuilder {
    /// Opens a port or a range of ports: `8080/tcp` or `6000-6007/udp`.
    ///
    /// `--prune` leaves a range open if some of its ports were already open before the rule was applied.
    /// [`absent`](Self::absent) closes all ports of a range.
    pub fn port(self, port: impl ToString) -> Self {
        let port = port.to_string();
        let (ports, protocol) = port.split_once('/').unwrap_or((&port, ""));
        let noun = format!("protocol after `{ports}/`:");
        let protocol = validate_one_of(&noun, protocol, &["tcp", "udp", "sctp", "dccp"]);
        self.add_item(parse_port_range(ports).and_then(|range| Ok(ZoneItem::Port(range, protocol?))))
    }

    /// Opens the ports of a service that firewalld knows, such as `https`.
    pub fn service<D>(self, name: impl Text<D>) -> Self {
        let name = name.as_text();
        self.add_item(validate_plain_name("firewalld service", name, "_-.").map(ZoneItem::Service))
    }

    /// Assigns the traffic from an address or network to the zone. Requires [`zone`](Self::zone).
    pub fn source(self, source: impl ToString) -> Self {
        let source = source.to_string();
        // Validate the source but keep its declared spelling, because firewalld compares sources as text.
        self.add_item(normalize_network(&source).map(|_| ZoneItem::Source(source)))
    }

    /// Adds a rule written in firewalld's rich rule syntax.
    pub fn rich_rule<D>(self, rule: impl Text<D>) -> Self {
        let rule = rule.as_text();
        self.add_item(
            validate_single_line("rich rule", rule).and_then(|rule| match rule.starts_with("rule ") {
                true => Ok(ZoneItem::RichRule(rule)),
                false => Err(Error::message(format!(
                    "invalid rich rule {rule:?}: expected text that starts with `rule`"
                ))),
            }),
        )
    }

    /// Masquerades the IPv4 traffic that is forwarded to the zone.
    pub fn masquerade(self) -> Self {
        self.add_item(Ok(ZoneItem::Masquerade))
    }

    fn add_item(mut self, item: Result<ZoneItem>) -> Self {
        self.items.push(item);
        self
    }

    fn to_rule(&self) -> Result<FirewalldRule> {
        let [item] = &self.items[..] else {
            return Err(Error::message(
                "invalid firewalld rule: expected exactly one of `.port(…)`, `.service(…)`, `.source(…)`, \
                 `.rich_rule(…)` and `.masquerade()`; declare one resource for each",
            ));
        };
        let (item, zone) = (item.clone()?, self.zone.as_deref().map(validate_zone_name).transpose()?);
        // A source needs an explicit zone, because firewalld allows a source in only one zone. If the default zone
        // changed, the source would stay in the old zone, and adding it to the new one would fail.
        if let ZoneItem::Source(source) = &item
            && self.present
            && zone.is_none()
        {
            return Err(Error::message(format!(
                "invalid firewalld rule for the source {source}: missing zone; add `.zone(…)`"
            )));
        }
        let prefix = zone.as_ref().map(|zone| format!("{zone}: ")).unwrap_or_default();
        Ok(FirewalldRule {
            name: prefix + &item.option_suffix().replacen('=', " ", 1),
            present: self.present,
            zone,
            item,
        })
    }
}

impl Declare for FirewalldRuleBuilder {
    type Out = FirewalldRule;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        Ok(self.to_rule()?.id()?)
    }

    fn build(self, _: &HostView<'_>) -> Result<FirewalldRule> {
        self.to_rule()
    }
}

impl ZoneItem {
    /// Returns the `firewall-cmd` option for this item without the prefix `--add-` or `--remove-`, such as
    /// `port=80/tcp`.
    fn option_suffix(&self) -> String {
        match self {
            Self::Port(range, protocol) => format!("port={}/{protocol}", format_range(*range, '-')),
            Self::Service(name) => format!("service={name}"),
            Self::Source(source) => format!("source={source}"),
            Self::RichRule(rule) => format!("rich-rule={rule}"),
            Self::Masquerade => "masquerade".to_owned(),
        }
    }

    /// Returns the parts of this port range that overlap with `entries`, or an empty list if this item is not a port
    /// range. Each entry is a port or range with its protocol.
    fn find_overlaps<'e>(&self, entries: impl Iterator<Item = (&'e str, &'e str)>) -> Vec<Self> {
        let Self::Port((first, last), protocol) = self else {
            return Vec::new();
        };
        let overlap = |(ports, other): (&str, &str)| {
            let (start, end) = parse_port_range(ports).ok().filter(|_| other == protocol)?;
            let range = (start.max(*first), end.min(*last));
            (range.0 <= range.1).then(|| Self::Port(range, protocol.clone()))
        };
        entries.filter_map(overlap).collect()
    }

    /// Returns the parts of this port range that are open in `xml`, the permanent configuration of a zone.
    fn permanently_open_ranges(&self, xml: &str) -> Vec<Self> {
        let ports = find_elements(xml, "port").into_iter();
        self.find_overlaps(
            ports.filter_map(|port| attribute_value(port, "port").zip(attribute_value(port, "protocol"))),
        )
    }

    /// Returns the parts of this port range that are open in `zone` of the running daemon.
    fn currently_open_ranges(&self, system: &dyn ReadSystem, zone: &str) -> Result<Vec<Self>> {
        let words = ["firewall-cmd", "--zone", zone, "--list-ports"];
        let ports = query(system, &words, |_, error| error.contains("INVALID_ZONE"))?.unwrap_or_default();
        Ok(self.find_overlaps(ports.split_whitespace().filter_map(|port| port.split_once('/'))))
    }

    fn is_in_permanent_config(&self, system: &dyn ReadSystem, zone: &str, xml: &str) -> Result<bool> {
        let has = |element, name, value: &str| {
            let mut all = find_elements(xml, element).into_iter();
            all.any(|attributes| attribute_value(attributes, name) == Some(value))
        };
        Ok(match self {
            // Look for a range that covers the ports, because firewalld merges adjacent ports into ranges.
            Self::Port((first, last), protocol) => find_elements(xml, "port").into_iter().any(|port| {
                let range = attribute_value(port, "port").and_then(|range| parse_port_range(range).ok());
                range.is_some_and(|(start, end)| start <= *first && *last <= end)
                    && attribute_value(port, "protocol") == Some(protocol)
            }),
            Self::Service(name) => has("service", "name", name),
            Self::Source(source) => has("source", "address", source),
            Self::Masquerade => !find_elements(xml, "masquerade").is_empty(),
            // Ask firewalld instead of searching the XML, because the same rich rule can be written in several ways.
            Self::RichRule(rule) => {
                let mut words = permanent_config_command(is_running(system)?);
                words.extend(["--zone", zone, "--query-rich-rule", rule]);
                query(system, &words, |ended, _| ended == Ended::Exit(1))?.is_some()
            }
        })
    }

    /// Returns whether the running daemon has this entry. Uses `busctl`, which starts much faster than `firewall-cmd`.
    fn is_in_runtime_config(&self, system: &dyn ReadSystem, zone: &str) -> Result<bool> {
        let ports;
        let call: &[&str] = match self {
            Self::Port(range, protocol) => {
                ports = format_range(*range, '-');
                &["queryPort", "sss", zone, &ports, protocol]
            }
            Self::Service(name) => &["queryService", "ss", zone, name],
            Self::Source(source) => &["querySource", "ss", zone, source],
            Self::RichRule(rule) => &["queryRichRule", "ss", zone, rule],
            Self::Masquerade => &["queryMasquerade", "s", zone],
        };
        if self.is_listed_by_daemon(system, zone)? {
            return Ok(true);
        }
        Ok(call_daemon(system, call)?.trim() == "b true")
    }

    /// Returns whether the daemon lists exactly this port, service or source for `zone`. `false` does not mean that the
    /// entry is inactive: a port may be open as part of a listed range. Each list is fetched once and shared by all
    /// checks of the zone.
    fn is_listed_by_daemon(&self, system: &dyn ReadSystem, zone: &str) -> Result<bool> {
        let (method, entry) = match self {
            Self::Port(range, protocol) => ("getPorts", format!(r#""{}" "{protocol}""#, format_range(*range, '-'))),
            Self::Service(name) => ("getServices", format!(r#""{name}""#)),
            Self::Source(source) => ("getSources", format!(r#""{source}""#)),
            Self::RichRule(_) | Self::Masquerade => return Ok(false),
        };
        let list = || call_daemon(system, &[method, "s", zone]);
        Ok(system
            .ask_once(&format!("firewalld {method} {zone}"), list)?
            .contains(&entry))
    }
}

/// Calls a method of the daemon's D-Bus interface for zones. Returns `""` if the daemon has not loaded the requested
/// zone or service.
fn call_daemon(system: &dyn ReadSystem, call: &[&str]) -> Result<String> {
    let busctl = [
        "busctl",
        "call",
        "org.fedoraproject.FirewallD1",
        "/org/fedoraproject/FirewallD1",
        "org.fedoraproject.FirewallD1.zone",
    ];
    let is_not_loaded = |_, error: &str| error.contains("INVALID_ZONE") || error.contains("INVALID_SERVICE");
    Ok(query(system, &[&busctl, call].concat(), is_not_loaded)?.unwrap_or_default())
}

impl FirewalldRule {
    /// Returns the TCP ports that the rule opens, or `None` if they are unknown. They are unknown for sources, rich
    /// rules, and services other than `ssh`, `http` and `https`.
    #[must_use]
    pub fn tcp_ports(&self) -> Option<Vec<RangeInclusive<u16>>> {
        let range = match &self.item {
            _ if !self.present => None,
            ZoneItem::Port((first, last), protocol) => (protocol == "tcp").then_some(*first..=*last),
            ZoneItem::Service(name) if name == "ssh" => Some(22..=22),
            ZoneItem::Service(name) if name == "http" => Some(80..=80),
            ZoneItem::Service(name) if name == "https" => Some(443..=443),
            ZoneItem::Masquerade => None,
            ZoneItem::Service(_) | ZoneItem::Source(_) | ZoneItem::RichRule(_) => return None,
        };
        Some(range.into_iter().collect())
    }

    /// Assigns the rule to `zone`, unless the rule already has a zone.
    pub(super) fn set_zone_if_missing(&mut self, zone: &str) {
        self.zone.get_or_insert_with(|| zone.to_owned());
    }

    /// Returns whether the rule closes a range of more than one port. Such a rule needs special handling, because only
    /// some of the ports may be open.
    const fn closes_range(&self) -> bool {
        !self.present && matches!(self.item, ZoneItem::Port((first, last), _) if first < last)
    }

    /// Closes each open part of the range separately. firewalld may ignore a request to close a range that is only
    /// partly open.
    fn close_range(&self, system: &dyn System, zone: &str, is_running: bool) -> Result<()> {
        let close = |program: &[&str], parts: Vec<ZoneItem>| {
            parts.iter().try_for_each(|part| {
                let option = format!("--remove-{}", part.option_suffix());
                run(system, &[program, &["--zone", zone, &option]].concat())
            })
        };
        let xml = read_zone(system, zone)?.unwrap_or_default();
        close(
            &permanent_config_command(is_running),
            self.item.permanently_open_ranges(&xml),
        )?;
        if is_running {
            close(&["firewall-cmd"], self.item.currently_open_ranges(system, zone)?)?;
        }
        Ok(())
    }

    fn effective_zone(&self, system: &dyn ReadSystem) -> Result<String> {
        self.zone.clone().map_or_else(|| default_zone(system), Ok)
    }

    /// Returns an error if the rule needs a zone or a service that the installed firewalld does not have.
    fn require_zone_and_service(&self, system: &dyn ReadSystem, zone: &str, has_zone: bool) -> Result<()> {
        let exists = |path: &str| Ok::<_, Error>(system.entry(&AbsPath::new(path)?)?.is_some());
        let (what, name) = match &self.item {
            _ if !exists(BUILT_IN_ZONES_DIRECTORY)? => return Ok(()),
            _ if !has_zone => ("firewalld zone", zone),
            ZoneItem::Service(name)
                if !exists(&format!("/usr/lib/firewalld/services/{name}.xml"))?
                    && !exists(&custom_service_path(name))? =>
            {
                ("firewalld service", name.as_str())
            }
            _ => return Ok(()),
        };
        let (what, name) = (what.to_owned(), name.to_owned());
        Err(match self.item {
            // An earlier resource may still create the service's file, but a plan would overlook that file if the error
            // were `SystemError::Missing`. Return a plain message instead. The plan then treats every dependency that
            // will change as a possible fix.
            ZoneItem::Service(_) if has_zone => Error::message(SystemError::Missing { what, name }.to_string()),
            _ => SystemError::Missing { what, name }.into(),
        })
    }
}

fn custom_service_path(name: &str) -> String {
    format!("/etc/firewalld/services/{name}.xml")
}

impl Converge for FirewalldRule {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let zone = self.effective_zone(system)?;
        let xml = read_zone(system, &zone)?;
        if self.present {
            self.require_zone_and_service(system, &zone, xml.is_some())?;
        }
        let open = self.item.permanently_open_ranges(xml.as_deref().unwrap_or_default());
        let is_permanent = match xml {
            Some(_) if self.closes_range() => !open.is_empty() && system.has_program("firewall-cmd")?,
            Some(xml) if system.has_program("firewall-cmd")? => {
                self.item.is_in_permanent_config(system, &zone, &xml)?
            }
            _ => false,
        };
        let mut diff = Diff::new();
        diff.compare(PERMANENT_PROPERTY, Some(is_permanent), Some(self.present));
        if self.present && !is_permanent && !open.is_empty() {
            diff.push(ALREADY_OPEN_PROPERTY, "some", "all");
        }
        if diff.is_empty() && is_running(system)? {
            let is_active = match self.closes_range() {
                true => !self.item.currently_open_ranges(system, &zone)?.is_empty(),
                false => self.item.is_in_runtime_config(system, &zone)?,
            };
            diff.compare("now", Some(is_active), Some(self.present));
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        let (zone, is_running) = (self.effective_zone(system)?, is_running(system)?);
        if self.closes_range() {
            return self.close_range(system, &zone, is_running);
        }
        let option = match &self.item {
            item if self.present => format!("--add-{}", item.option_suffix()),
            // While the daemon is stopped, the change is made with `firewall-offline-cmd`. In that tool,
            // `--remove-service` has a different meaning, so use `--remove-service-from-zone`.
            ZoneItem::Service(name) if !is_running => format!("--remove-service-from-zone={name}"),
            item => format!("--remove-{}", item.option_suffix()),
        };
        let change = |program: &[&str]| run(system, &[program, &["--zone", &zone, &option]].concat());
        if let ZoneItem::Service(name) = &self.item
            && self.present
            && is_running
            && read_text(system, custom_service_path(name))?.is_some()
        {
            // Reload the daemon if it does not know the custom service yet, because the daemon reads new service files
            // only on a reload.
            let known = query(system, &["firewall-cmd", "--get-services"], |_, _| false)?.unwrap_or_default();
            if !known.split_whitespace().any(|known| known == name) {
                run(system, &["firewall-cmd", "--reload"])?;
            }
        }
        if diff.has(PERMANENT_PROPERTY) {
            change(&permanent_config_command(is_running))?;
        }
        if is_running && self.item.is_in_runtime_config(system, &zone)? != self.present {
            change(&["firewall-cmd"])?;
        }
        if !self.present
            && matches!(self.item, ZoneItem::Port(..))
            && !system.is_simulated()
            && self.check(system)? != Check::NoChange
        {
            return Err(Error::message(format!(
                "cannot close {}: firewalld before 0.9 cannot split the open range that \
                 contains it; remove that range, and declare \
                 its other ports",
                self.name
            )));
        }
        Ok(())
    }

    fn creates(&self, _: &dyn ReadSystem, diff: &Diff, _: bool) -> Result<bool> {
        Ok(self.present && diff.has(PERMANENT_PROPERTY) && !diff.has(ALREADY_OPEN_PROPERTY))
    }

    fn programs(&self) -> Vec<&str> {
        vec!["firewall-cmd"]
    }

    fn revert(&self) -> Option<&dyn Revert> {
        Some(self)
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        let absent = Self {
            present: false,
            ..self.clone()
        };
        self.present.then(|| Box::new(absent) as _)
    }

    fn access(&self) -> Option<&dyn Access> {
        Some(self)
    }

    fn effects(&self) -> Effects {
        let mut effects = prerequisites()
            .read(zone_effect(self.zone.as_deref()))
            .write(Effect::Object("firewalld rule".to_owned(), self.name.clone()));
        effects.provides.extend(self.zone.as_deref().map(rules_effect));
        effects
    }
}

impl Revert for FirewalldRule {
    fn paths(&self, system: &dyn ReadSystem) -> Result<Vec<AbsPath>> {
        resolve_all(system, &[&zone_path(&self.effective_zone(system)?)])
    }

    fn reload(&self, _: &dyn ReadSystem) -> Result<Option<Box<dyn Resource>>> {
        Ok(Some(reload_resource()))
    }
}

impl Access for FirewalldRule {
    fn grants(&self) -> Vec<Grant> {
        let revocation = Self {
            present: false,
            ..self.clone()
        };
        Vec::from_iter(
            self.is_only_access()
                .then(|| Grant::new(format!("firewalld rule {}", self.name), revocation)),
        )
    }

    fn is_only_access(&self) -> bool {
        self.present
            && match &self.item {
                ZoneItem::Port(..) | ZoneItem::Service(_) => true,
                ZoneItem::Source(_) => !matches!(self.zone.as_deref(), Some("block" | "drop")),
                ZoneItem::RichRule(rule) => rule
                    .split_whitespace()
                    .any(|word| word == "accept" || word == "forward-port"),
                ZoneItem::Masquerade => false,
            }
    }

    fn serves_programs(&self) -> bool {
        true
    }

    fn narrow_revocation(&self, _: Box<dyn Resource>) -> Option<Box<dyn Resource>> {
        None
    }
}
