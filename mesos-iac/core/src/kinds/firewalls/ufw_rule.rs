use super::firewall::{FirewallReload, format_range, normalize_network, parse_port_range, read_setting, resolve_all};
use super::ufw::{CONFIG_FILE, DEFAULTS_FILE, RULE_FILES, all_rules_effect, is_enabled, is_running, prerequisites};
use super::ufw_order;
use crate::kinds::prelude::*;
use crate::sort::OrderBy as _;

/// Name of the diff property for the order of all declared rules.
const ORDER_PROPERTY: &str = "order of the rules";

/// A ufw firewall rule; see [`ufw_rule()`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.ufw-rule", key = name)]
pub struct UfwRule {
    name: String,
    present: bool,
    action: String,
    traffic: Traffic,
    comment: Option<String>,
    /// Only stored bundles set this field.
    prepend: bool,
}

/// The connections to which a rule applies. ufw never stores two rules for the same connections.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Traffic {
    is_routed: bool,
    is_outgoing: bool,
    interface: Option<String>,
    from: Option<String>,
    to: Option<String>,
    ports: Option<String>,
    protocol: Option<String>,
    app: Option<String>,
}

/// Builder for a [`UfwRule`]; see [`ufw_rule()`].
#[derive(Debug, Clone)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
pub struct UfwRuleBuilder {
    rule: UfwRule,
    deferred_error: DeferredError,
}

/// Ensures that a rule exists in the ufw firewall. Other rules are kept.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(ufw_rule().deny().from("203.0.113.7"));
/// cx.add(ufw_rule().limit().port("22/tcp"));
/// cx.add(ufw_rule().allow().port("80,443/tcp").comment("web"));
/// cx.add(ufw_rule().allow().port("5432/tcp").from("10.0.0.0/8"));
/// # Ok(())
/// # }
/// ```
///
/// The first matching rule applies. Rules that allow and rules that deny keep their declared order. A new rule goes
/// after the undeclared rules, unless it denies an address with `.from(…)`. Rules take
/// effect only if [`ufw`](crate::kinds::ufw()) is enabled. Declared rules are compared with ufw's rule files, not with
/// the rules in the kernel.
#[reference]
pub fn ufw_rule() -> UfwRuleBuilder {
    UfwRuleBuilder {
        rule: UfwRule {
            name: String::new(),
            present: true,
            action: String::new(),
            traffic: Traffic::default(),
            comment: None,
            prepend: false,
        },
        deferred_error: DeferredError::default(),
    }
}

#[reference]
impl UfwRuleBuilder {
    /// Accepts the connections that match the rule.
    pub fn allow(self) -> Self {
        self.set_action("allow")
    }

    /// Drops the matching connections without a reply.
    pub fn deny(self) -> Self {
        self.set_action("deny")
    }

    /// Refuses the matching connections, and replies with an error.
    pub fn reject(self) -> Self {
        self.set_action("reject")
    }

    /// Accepts the connections, unless one address opens six or more connections within 30 seconds.
    pub fn limit(self) -> Self {
        self.set_action("limit")
    }

    /// Sets the destination ports, such as `22/tcp`, `80,443/tcp` or `6000-6007/udp`. A bare port such as `53` covers
    /// both TCP and UDP.
    pub fn port(mut self, port: impl ToString) -> Self {
        if let Some((ports, protocol)) = self.deferred_error.catch(parse_ports(&port.to_string())) {
            (self.rule.traffic.ports, self.rule.traffic.protocol) = (Some(ports), protocol);
        }
        self
    }

    /// Takes the ports from an application profile, such as `OpenSSH`.
    pub fn app<D>(mut self, name: impl Text<D>) -> Self {
        let name = name.as_text();
        self.rule.traffic.app = self
            .deferred_error
            .catch(validate_plain_name("ufw application", name, " _-.+"));
        self
    }

    /// Sets the source address or network. Defaults to any address.
    pub fn from(mut self, source: impl ToString) -> Self {
        self.rule.traffic.from = self.deferred_error.catch(normalize_network(&source.to_string()));
        self
    }

    /// Sets the destination address or network. Defaults to any address.
    pub fn to(mut self, destination: impl ToString) -> Self {
        self.rule.traffic.to = self.deferred_error.catch(normalize_network(&destination.to_string()));
        self
    }

    /// Limits the rule to a network interface.
    pub fn interface<D>(mut self, name: impl Text<D>) -> Self {
        let name = name.as_text();
        self.rule.traffic.interface = self
            .deferred_error
            .catch(validate_plain_name("network interface", name, "_-.+"));
        self
    }

    /// Applies the rule to outgoing instead of incoming connections.
    pub const fn outgoing(mut self) -> Self {
        self.rule.traffic.is_outgoing = true;
        self
    }

    /// Applies the rule to connections that the host forwards.
    pub const fn routed(mut self) -> Self {
        self.rule.traffic.is_routed = true;
        self
    }

    /// Sets the comment that `ufw status` shows. Unmanaged by default.
    pub fn comment<D>(mut self, comment: impl Text<D>) -> Self {
        let comment = comment.as_text();
        self.rule.comment = self.deferred_error.catch(validate_single_line("ufw comment", comment));
        self
    }

    /// Ensures that the rule does not exist.
    pub const fn absent(mut self) -> Self {
        self.rule.present = false;
        self
    }

    fn set_action(mut self, action: &str) -> Self {
        action.clone_into(&mut self.rule.action);
        self
    }
}

/// Splits a text such as `80,443/tcp` into the ports and the protocol. The ports are converted to ufw's format.
fn parse_ports(text: &str) -> Result<(String, Option<String>)> {
    let (ports, protocol) = match text.split_once('/') {
        Some((ports, protocol)) => (ports, Some(validate_one_of("protocol", protocol, &["tcp", "udp"])?)),
        None => (text, None),
    };
    let mut ranges = ports.split(',').map(parse_port_range).collect::<Result<Vec<_>>>()?;
    ranges.order();
    let ranges: Vec<String> = ranges.into_iter().map(|range| format_range(range, ':')).collect();
    let ports = ranges.join(",");
    let separators = ports.matches([',', ':']).count();
    if separators > 0 && protocol.is_none() || separators >= 15 {
        return Err(Error::message(format!(
            "invalid ports {text:?}: expected at most 15 numbers, followed by `/tcp` or `/udp`"
        )));
    }
    Ok((ports, protocol))
}

impl Declare for UfwRuleBuilder {
    type Out = UfwRule;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        self.deferred_error.clone().check()?;
        Ok(ResourceId::new("core.ufw-rule", self.rule.traffic.rule_name())?)
    }

    fn build(mut self, _: &HostView<'_>) -> Result<UfwRule> {
        self.deferred_error.check()?;
        let traffic = &self.rule.traffic;
        self.rule.name = traffic.rule_name();
        let expected = if self.rule.action.is_empty() {
            "`.allow()`, `.deny()`, `.reject()` or `.limit()`"
        } else if traffic.app.is_some() && traffic.ports.is_some() {
            "either `.port(…)` or `.app(…)`"
        } else if !traffic.fits_ip_version(false) && !traffic.fits_ip_version(true) {
            "addresses of the same IP version"
        } else if traffic.is_routed && traffic.is_outgoing && traffic.interface.is_none() {
            "`.interface(…)` for a rule that is both routed and outgoing"
        } else if self.rule.comment.as_ref().is_some_and(|text| text.contains('\'')) {
            "a comment without `'`"
        } else {
            return Ok(self.rule);
        };
        Err(Error::message(format!(
            "invalid ufw rule `{}`: expected {expected}",
            self.rule.name
        )))
    }
}

/// A rule as it is stored in one of ufw's rule files.
struct StoredRule {
    /// The action, with the suffix `_log` or `_log-all` if the rule logs packets.
    action: String,
    /// The rule's comment, hex-encoded.
    comment: String,
}

/// Returns the name of the rule in a line of ufw's files, without its prefix `### tuple ### `.
pub(super) fn name_in_tuple(tuple: &str) -> Option<String> {
    let fields: Vec<&str> = tuple
        .split(' ')
        .filter(|field| !field.starts_with("comment="))
        .collect();
    let [action, protocol, ports, to, "any", from, rest @ ..] = &fields[..] else {
        return None;
    };
    let (direction, interface) = rest
        .last()?
        .split_once('_')
        .map_or((*rest.last()?, None), |(way, name)| (way, Some(name)));
    let app = rest
        .first()
        .filter(|_| rest.len() == 3)
        .map(|app| app.replace("%20", " "));
    let named = |value: &str| (!["any", "0.0.0.0/0", "::/0"].contains(&value)).then(|| value.to_owned());

    let traffic = Traffic {
        is_routed: action.starts_with("route:"),
        is_outgoing: direction == "out",
        interface: interface.map(str::to_owned),
        from: named(from),
        to: named(to),
        ports: named(ports).filter(|_| app.is_none()),
        protocol: named(protocol).filter(|_| app.is_none()),
        app,
    };
    Some(traffic.rule_name())
}

impl Traffic {
    const fn direction(&self) -> &'static str {
        if self.is_outgoing { "out" } else { "in" }
    }

    /// Returns the `ufw` arguments that select this traffic. On the command line, they come after the action, such as
    /// `allow`.
    fn arguments(&self) -> Vec<&str> {
        let mut words = Vec::new();
        if !self.is_routed || self.interface.is_some() {
            words.push(self.direction());
        }
        for (keyword, value) in [
            ("on", self.interface.as_deref()),
            ("from", self.from.as_deref().or(Some("any"))),
            ("to", self.to.as_deref().or(Some("any"))),
            ("port", self.ports.as_deref()),
            ("proto", self.protocol.as_deref()),
            ("app", self.app.as_deref()),
        ] {
            words.extend(value.into_iter().flat_map(|value| [keyword, value]));
        }
        words
    }

    fn rule_name(&self) -> String {
        let route = if self.is_routed { "route " } else { "" };
        format!("{route}{}", self.arguments().join(" "))
    }

    fn fits_ip_version(&self, is_v6: bool) -> bool {
        let mut addresses = self.from.iter().chain(&self.to);
        addresses.all(|address| address.contains(':') == is_v6)
    }

    /// Finds the rule for this traffic in the text of a rule file. ufw describes each rule in a comment:
    /// `### tuple ### ACTION PROTOCOL PORT TO SOURCE_PORT FROM [APP SOURCE_APP] DIRECTION [comment=HEX]`.
    fn find_stored_rule(&self, rules: &str, is_v6: bool) -> Option<StoredRule> {
        let anywhere = if is_v6 { "::/0" } else { "0.0.0.0/0" };
        let [to, from] = [&self.to, &self.from].map(|address| address.as_deref().unwrap_or(anywhere));
        let [protocol, ports] = [&self.protocol, &self.ports].map(|value| value.as_deref().unwrap_or("any"));
        let interface = self.interface.as_ref().map(|name| format!("_{name}"));
        let direction = format!("{}{}", self.direction(), interface.unwrap_or_default());
        let ending = match &self.app {
            Some(app) => format!(" {to} any {from} {} - {direction}", app.replace(' ', "%20")),
            None => format!(" {protocol} {ports} {to} any {from} {direction}"),
        };
        rules.match_indices(&ending).find_map(|(index, _)| {
            let (before, after) = (rules.get(..index)?, rules.get(index + ending.len()..)?);
            let comment = match after.lines().next().unwrap_or_default() {
                "" => "",
                rest => rest.strip_prefix(" comment=")?,
            };
            let tuple = before.rsplit('\n').next()?.strip_prefix("### tuple ### ")?;
            let action = tuple.split(' ').next()?;
            (action.starts_with("route:") == self.is_routed).then(|| StoredRule {
                action: action.trim_start_matches("route:").to_owned(),
                comment: comment.to_owned(),
            })
        })
    }
}

impl UfwRule {
    /// Returns whether the rule accepts incoming connections.
    #[must_use]
    pub fn accepts_incoming(&self) -> bool {
        let is_incoming = !self.traffic.is_outgoing && !self.traffic.is_routed;
        self.present && is_incoming && matches!(self.action.as_str(), "allow" | "limit")
    }

    /// Returns the ports, such as `80,6000:6007/tcp`, or the application profile. Returns `None` if the rule applies to
    /// all ports.
    #[must_use]
    pub fn ports(&self) -> Option<String> {
        match (&self.traffic.ports, &self.traffic.protocol) {
            (Some(ports), Some(protocol)) => Some(format!("{ports}/{protocol}")),
            (ports, _) => ports.clone().or_else(|| self.traffic.app.clone()),
        }
    }

    /// Looks up this rule in the rule files of ufw. Returns one item for each IP version that the rule applies to. An
    /// item is `None` if the file for that IP version lacks the rule.
    fn read_stored_rules(&self, system: &dyn ReadSystem) -> Result<Vec<Option<StoredRule>>> {
        let has_v6 = read_setting(system, DEFAULTS_FILE, "IPV6")?
            .is_some_and(|value| value.eq_ignore_ascii_case("yes"))
            && system.entry(&AbsPath::new("/proc/sys/net/ipv6")?)?.is_some();
        let mut stored = Vec::new();
        for (path, is_v6) in RULE_FILES.into_iter().zip([false, true]) {
            if self.traffic.fits_ip_version(is_v6) && (!is_v6 || has_v6 || stored.is_empty()) {
                stored.push(
                    self.traffic
                        .find_stored_rule(&read_text(system, path)?.unwrap_or_default(), is_v6),
                );
            }
        }
        Ok(stored)
    }

    fn add_or_delete_rule(&self, system: &dyn System) -> Result<()> {
        let mut words = vec!["ufw"];
        words.extend(self.traffic.is_routed.then_some("route"));
        let stored = self.read_stored_rules(system)?;
        if self.present {
            // A rule that people have added must not let a denied address in.
            let goes_first = self.prepend || self.denies() && self.traffic.from.is_some();
            words.extend((goes_first && stored.iter().all(Option::is_none)).then_some("prepend"));
            words.push(&self.action);
        } else {
            let mut actions = stored.iter().flatten().map(|rule| rule.action.as_str());
            let action = actions.find(|action| action.starts_with(&self.action));
            words.extend(["delete", &self.action]);
            let log = action.and_then(|action| action.split_once('_')).map(|(_, log)| log);
            words.extend(log);
        }
        let mut arguments = self.traffic.arguments();
        // Move `log` directly before `from`, because ufw expects `log` after the direction and the interface.
        let from = arguments.iter().position(|word| *word == "from").unwrap_or_default();
        let log = words.pop_if(|word| word.starts_with("log"));
        arguments.splice(from..from, log);
        words.extend(arguments);
        if let Some(comment) = self.comment.as_ref().filter(|_| self.present) {
            words.extend(["comment", comment]);
        }
        run(system, &words)
    }

    fn denies(&self) -> bool {
        self.present && matches!(self.action.as_str(), "deny" | "reject")
    }

    /// Returns whether the stored rules would lack the declared order once the missing ones are added. Rules that
    /// agree can stay in any order.
    fn is_misordered(declared: &[&Self], system: &dyn ReadSystem) -> Result<bool> {
        for (path, is_v6) in RULE_FILES.into_iter().zip([false, true]) {
            let text = read_text(system, path)?.unwrap_or_default();
            let stored = ufw_order::list_names(&text);
            let place = |(index, rule): (isize, &&Self)| match stored.iter().position(|name| *name == rule.name) {
                Some(place) => (place.cast_signed(), rule.denies()),
                None if rule.denies() && rule.traffic.from.is_some() => (-1 - index, true),
                None => (stored.len().cast_signed() + index, rule.denies()),
            };
            let rules = declared
                .iter()
                .filter(|rule| rule.traffic.fits_ip_version(is_v6) && (!is_v6 || !stored.is_empty()));
            let places: Vec<_> = (0..).zip(rules).map(place).collect();

            let is_overtaken = |(index, (place, denies)): (usize, &(isize, bool))| {
                places[index..]
                    .iter()
                    .any(|(other, other_denies)| other < place && other_denies != denies)
            };
            if places.iter().enumerate().any(is_overtaken) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn change_rule(&self, system: &dyn System) -> Result<()> {
        if !is_enabled(system)? || is_running(system)? {
            return self.add_or_delete_rule(system);
        }
        // ufw is enabled in its configuration but not running. In this state, ufw fails halfway through a rule change,
        // so set `ENABLED=no` during the change. Do not start ufw instead: the rule that allows SSH may not have been
        // added yet.
        let path = AbsPath::new(CONFIG_FILE)?;
        let config = system.read(&path)?.unwrap_or_default();
        system.write_file(&path, &FileWrite::new(&[&config[..], b"\nENABLED=no\n"].concat()))?;
        let result = self.add_or_delete_rule(system);
        system.write_file(&path, &FileWrite::new(&config))?;
        result
    }
}

impl Converge for UfwRule {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let stored = self.read_stored_rules(system)?;
        let mut diff = Diff::new();
        if !self.present {
            let mut rules = stored.iter().flatten();
            if rules.any(|rule| rule.action.starts_with(&self.action)) && system.has_program("ufw")? {
                diff.push("action", self.action.as_str(), Shown::Absent);
            }
            return Ok(diff.into());
        }
        let mut actions = stored.iter().map(|rule| rule.as_ref().map(|rule| rule.action.as_str()));
        if let Some(other) = actions.find(|action| *action != Some(&self.action)) {
            diff.push("action", other, self.action.as_str());
        }
        if let Some(comment) = &self.comment
            && stored
                .iter()
                .flatten()
                .any(|rule| rule.comment != hex(comment.as_bytes()))
        {
            diff.push("comment", "another comment", comment.as_str());
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        if diff.changes.iter().any(|change| change.property != ORDER_PROPERTY) {
            self.change_rule(system)?;
        }
        match diff.change(ORDER_PROPERTY) {
            Some(change) => ufw_order::sort(&change.to.to_string(), system),
            None => Ok(()),
        }
    }

    /// The last rule that denies is applied after all that must precede a denial, so it puts the rules in order.
    fn check_in_run(&self, system: &dyn ReadSystem, run: &RunContext<'_>) -> Result<Check> {
        let check = self.check(system)?;
        if !self.denies() || run.declared::<Self>().filter(|rule| rule.denies()).last() != Some(self) {
            return Ok(check);
        }

        let declared: Vec<&Self> = run.declared::<Self>().filter(|rule| rule.present).collect();
        let mut diff = match check {
            Check::Change(diff) => diff,
            Check::NoChange => Diff::new(),
        };
        if declared.iter().all(|rule| !rule.prepend) && Self::is_misordered(&declared, system)? {
            let names: Vec<&str> = declared.iter().map(|rule| rule.name.as_str()).collect();
            diff.push(ORDER_PROPERTY, "another order", names.join(ufw_order::SEPARATOR));
        }
        Ok(diff.into())
    }

    fn creates(&self, system: &dyn ReadSystem, _: &Diff, _: bool) -> Result<bool> {
        Ok(self.present && self.read_stored_rules(system)?.iter().all(Option::is_none))
    }

    fn programs(&self) -> Vec<&str> {
        vec!["ufw"]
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
        prerequisites()
            .write(Effect::Object("ufw rule".to_owned(), self.name.clone()))
            .provide(all_rules_effect())
    }
}

impl Revert for UfwRule {
    fn paths(&self, system: &dyn ReadSystem) -> Result<Vec<AbsPath>> {
        resolve_all(system, &RULE_FILES)
    }

    fn reload(&self, system: &dyn ReadSystem) -> Result<Option<Box<dyn Resource>>> {
        Ok(is_running(system)?.then(|| Box::new(FirewallReload::new("ufw", &["ufw", "reload"])) as _))
    }
}

impl Access for UfwRule {
    fn grants(&self) -> Vec<Grant> {
        let revocation = Self {
            present: false,
            ..self.clone()
        };
        Vec::from_iter(
            self.is_only_access()
                .then(|| Grant::new(format!("ufw rule {}", self.name), revocation)),
        )
    }

    fn is_only_access(&self) -> bool {
        self.present && matches!(self.action.as_str(), "allow" | "limit")
    }

    fn serves_programs(&self) -> bool {
        true
    }

    fn narrow_revocation(&self, _: Box<dyn Resource>) -> Option<Box<dyn Resource>> {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_only_the_rule_for_the_same_traffic() {
        let rules = "### tuple ### route:deny tcp 22 0.0.0.0/0 any 0.0.0.0/0 in\n\
                     ### tuple ### reject tcp 22 0.0.0.0/0 any 0.0.0.0/0 in_eth0\n\
                     ### tuple ### limit tcp 22 0.0.0.0/0 any 0.0.0.0/0 in comment=61\n\
                     ### tuple ### allow tcp 80,443 0.0.0.0/0 any 0.0.0.0/0 WWW%20Full - in\n";
        let action = |builder: UfwRuleBuilder| {
            builder
                .rule
                .traffic
                .find_stored_rule(rules, false)
                .map(|rule| rule.action)
        };
        let ssh = || ufw_rule().port("22/tcp");
        assert_eq!(action(ssh()).unwrap(), "limit");
        assert_eq!(action(ssh().routed()).unwrap(), "deny");
        assert_eq!(action(ssh().interface("eth0")).unwrap(), "reject");
        assert_eq!(action(ufw_rule().app("WWW Full")).unwrap(), "allow");
        for other in [ssh().outgoing(), ssh().interface("eth"), ufw_rule().port("80,443/tcp")] {
            assert_eq!(action(other), None);
        }
    }
}
