use super::firewall::{FirewallReload, query, read_setting, resolve_all};
use crate::kinds::prelude::*;

pub(super) const CONFIG_PATH: &str = "/etc/firewalld/firewalld.conf";
const UNIT: &str = "firewalld.service";

/// Directory of the zones that come with firewalld.
pub(super) const BUILT_IN_ZONES_DIRECTORY: &str = "/usr/lib/firewalld/zones";

/// Ensures that a firewalld zone exists with the given target, which is the action for packets that match no rule.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(firewalld_zone("cluster").target("ACCEPT"));
/// cx.add(firewalld_rule().source("10.1.0.0/16").zone("cluster"));
/// # Ok(())
/// # }
/// ```
///
/// The firewalld daemon need not be running. If it is running, creating a zone or changing the zone's target reloads
/// the daemon, which discards all non-permanent settings. `--prune` deletes the zone only if mesos-iac created it, and
/// fails if it is the default zone.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource, Builder)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.firewalld-zone", key = name)]
#[builder(firewalld_zone, check = check_options)]
pub struct FirewalldZone {
    #[param(argument)]
    name: String,
    /// Ensures that the zone does not exist. Built-in zones cannot be deleted.
    #[param(absent)]
    present: bool,
    #[param(skip)]
    target: Option<String>,
}

#[reference]
impl FirewalldZoneBuilder {
    /// Sets the action for packets that match no rule: `default`, `ACCEPT`, `DROP` or `REJECT`. Unmanaged by default.
    pub fn target<D>(mut self, target: impl Text<D>) -> Self {
        let target = target.as_text();
        let target = validate_one_of("firewalld target", target, &["default", "ACCEPT", "DROP", "REJECT"]);
        self.resource.target = self.deferred_error.catch(target);
        self
    }
}

pub(super) fn validate_zone_name(name: &str) -> Result<String> {
    validate_plain_name("firewalld zone", name, "_-")
}

pub(super) fn default_zone(system: &dyn ReadSystem) -> Result<String> {
    Ok(read_setting(system, CONFIG_PATH, "DefaultZone")?.unwrap_or_else(|| "public".to_owned()))
}

pub(super) fn zone_path(zone: &str) -> String {
    format!("/etc/firewalld/zones/{zone}.xml")
}

/// Returns the permanent configuration of a zone, or `None` if the zone does not exist.
pub(super) fn read_zone(system: &dyn ReadSystem, zone: &str) -> Result<Option<String>> {
    match read_text(system, zone_path(zone))? {
        None => read_text(system, format!("{BUILT_IN_ZONES_DIRECTORY}/{zone}.xml")),
        own => Ok(own),
    }
}

/// Returns the attribute text of each XML element with this name. Skips the elements in comments and rich rules.
pub(super) fn find_elements<'x>(xml: &'x str, name: &str) -> Vec<&'x str> {
    let (mut rest, mut is_in_rule, mut found) = (xml, false, Vec::new());
    while let Some((_, after)) = rest.split_once('<') {
        let end = if after.starts_with("!--") { "-->" } else { ">" };
        let (tag, after) = after.split_once(end).unwrap_or((after, ""));
        let tag = tag.trim_end_matches('/');
        match tag.split_once(char::is_whitespace).unwrap_or((tag, "")) {
            ("rule", _) => is_in_rule = true,
            ("/rule", _) => is_in_rule = false,
            (element, attributes) if element == name && !is_in_rule => found.push(attributes),
            _ => {}
        }
        rest = after;
    }
    found
}

/// Returns the value of the attribute `name`, given the attribute text of an XML element.
pub(super) fn attribute_value<'x>(attributes: &'x str, name: &str) -> Option<&'x str> {
    let mut parts = attributes.split(['"', '\'']);
    while let (Some(key), Some(value)) = (parts.next(), parts.next()) {
        if key.trim().trim_end_matches('=').trim_end() == name {
            return Some(value);
        }
    }
    None
}

pub(super) fn is_running(system: &dyn ReadSystem) -> Result<bool> {
    Ok(!system.is_simulated() && system.unit(UNIT)?.active == "active")
}

/// Returns the command that reads and changes the permanent configuration.
pub(super) fn permanent_config_command(is_running: bool) -> Vec<&'static str> {
    match is_running {
        true => vec!["firewall-cmd", "--permanent"],
        false => vec!["firewall-offline-cmd"],
    }
}

/// Returns the effect that resources use to depend on a zone. Pass `None` for the default zone.
pub(super) fn zone_effect(zone: Option<&str>) -> Effect {
    Effect::Object("firewalld zone".to_owned(), zone.unwrap_or("(default)").to_owned())
}

/// Returns the effect that every rule of a zone provides. A resource that reads this effect is applied after all these
/// rules.
pub(super) fn rules_effect(zone: &str) -> Effect {
    Effect::Object("rules of the firewalld zone".to_owned(), zone.to_owned())
}

/// Returns the dependencies that all firewalld resources share.
pub(super) fn prerequisites() -> Effects {
    Effects::none()
        .read(Effect::Package("firewalld".to_owned()))
        .read_if(AbsPath::new("/etc/firewalld").ok().map(Effect::Tree))
}

/// Returns the resource that reloads firewalld after a revert has restored firewalld's configuration files.
pub(super) fn reload_resource() -> Box<dyn Resource> {
    Box::new(FirewallReload {
        unit: Some(UNIT.to_owned()),
        ..FirewallReload::new("firewalld", &["firewall-cmd", "--reload"])
    })
}

impl FirewalldZone {
    fn check_options(&self) -> Result<()> {
        validate_zone_name(&self.name)?;
        if !self.present && self.target.is_some() {
            return Err(Error::message(format!(
                "invalid firewalld zone {}: `.absent()` cannot be combined with `.target(…)`",
                self.name
            )));
        }
        Ok(())
    }

    /// Returns the declared action for packets that match no rule.
    #[must_use]
    pub fn target(&self) -> Option<&str> {
        self.target.as_deref()
    }

    /// Returns the zone's target (such as `DROP`) in the running daemon, or `None` if the daemon does not know the
    /// zone.
    fn runtime_target(&self, system: &dyn ReadSystem) -> Result<Option<String>> {
        let words = ["firewall-cmd", "--info-zone", &self.name];
        let info = query(system, &words, |_, error| error.contains("INVALID_ZONE"))?;
        Ok(info.map(|info| {
            let target = info.lines().find_map(|line| line.trim().strip_prefix("target: "));
            target.unwrap_or_default().replace('%', "")
        }))
    }

    fn require_deletable(&self, system: &dyn ReadSystem) -> Result<()> {
        let reason = if read_text(system, format!("{BUILT_IN_ZONES_DIRECTORY}/{}.xml", self.name))?.is_some() {
            "it is built in"
        } else if default_zone(system)? == self.name {
            "it is the default zone; select another one with `firewalld_default_zone(…)`"
        } else {
            return Ok(());
        };
        Err(Error::message(format!(
            "cannot delete the firewalld zone {}: {reason}",
            self.name
        )))
    }
}

impl Converge for FirewalldZone {
    merge_method!({
        name: equal, present: equal, target: either,
    });

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        let xml = read_zone(system, &self.name)?;
        match (&xml, self.present) {
            (None, true) => diff.push("exists", Shown::Absent, true),
            (Some(_), false) => {
                self.require_deletable(system)?;
                diff.push("exists", true, Shown::Absent);
            }
            _ => {}
        }
        let target = xml.map(|xml| {
            let target = find_elements(&xml, "zone")
                .first()
                .and_then(|zone| attribute_value(zone, "target"));
            target.unwrap_or("default").replace('%', "")
        });
        diff.compare("target", target, self.target.clone());
        if diff.is_empty() && is_running(system)? {
            let target = self.runtime_target(system)?;
            diff.compare("exists now", Some(target.is_some()), Some(self.present));
            diff.compare("target now", target, self.target.clone());
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        let is_running = is_running(system)?;
        let change = |options: &[&str]| run(system, &[&permanent_config_command(is_running), options].concat());
        if diff.has("exists") {
            change(&[if self.present { "--new-zone" } else { "--delete-zone" }, &self.name])?;
        }
        if let Some(target) = self.target.as_ref().filter(|_| diff.has("target")) {
            let target = target.replace("REJECT", "%%REJECT%%");
            change(&["--zone", &self.name, "--set-target", &target])?;
        }
        if is_running {
            run(system, &["firewall-cmd", "--reload"])?;
        }
        Ok(())
    }

    fn programs(&self) -> Vec<&str> {
        vec!["firewall-cmd"]
    }

    fn revert(&self) -> Option<&dyn Revert> {
        Some(self)
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        self.present
            .then(|| Box::new(firewalld_zone(&self.name).absent().resource) as _)
    }

    fn effects(&self) -> Effects {
        let effects = prerequisites().write(zone_effect(Some(&self.name)));
        match self.present {
            true => effects,
            // The default zone cannot be deleted. Depend on the default zone setting, so that a run selects a new
            // default before it deletes this zone.
            false => effects.read(zone_effect(None)).removing(true),
        }
    }
}

impl Revert for FirewalldZone {
    fn paths(&self, system: &dyn ReadSystem) -> Result<Vec<AbsPath>> {
        resolve_all(system, &[&zone_path(&self.name)])
    }

    fn reload(&self, _: &dyn ReadSystem) -> Result<Option<Box<dyn Resource>>> {
        Ok(Some(reload_resource()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn find_elements_skips_comments_and_rich_rules() {
        let xml = "<zone><!-- a > <port port=\"1\"/> --><rule>\n<port port=\"2\"/></rule>\
                   <port\n protocol='tcp' port = \"3\" /><source-port port=\"4\"/><masquerade/></zone>";
        let ports: Vec<_> = find_elements(xml, "port")
            .iter()
            .map(|one| attribute_value(one, "port"))
            .collect();
        assert_eq!(ports, [Some("3")]);
        assert_eq!(find_elements(xml, "masquerade"), [""]);
    }
}
