use super::firewall::{FirewallReload, query, read_setting, resolve_all};
use crate::kinds::prelude::*;
use crate::model::UnitAction;
use std::collections::BTreeMap;

pub(super) const CONFIG_FILE: &str = "/etc/ufw/ufw.conf";
pub(super) const DEFAULTS_FILE: &str = "/etc/default/ufw";
pub(super) const RULE_FILES: [&str; 2] = ["/etc/ufw/user.rules", "/etc/ufw/user6.rules"];
const UNIT: &str = "ufw.service";
const INIT_SCRIPT: &str = "/lib/ufw/ufw-init";
const RPM_INIT_SCRIPT: &str = "/usr/libexec/ufw/ufw-init";

/// Ensures that the firewall ufw is enabled or disabled, and has the given default policies.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(package("ufw"));
/// cx.add(ufw().enabled().default_incoming("deny"));
/// cx.add(ufw_rule().allow().port("22/tcp"));
/// # Ok(())
/// # }
/// ```
///
/// Properties that are not set are left unchanged. The resource is applied after all
/// [`ufw_rule`](crate::kinds::ufw_rule()) resources of the host, and is skipped if one of them fails. If a run enabled
/// ufw, `--prune` disables ufw again, but does not restore the default policies.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource, Builder)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.ufw", key = name)]
#[builder(ufw)]
pub struct Ufw {
    #[param(skip, default = "firewall")]
    name: String,
    #[param(skip)]
    enabled: Option<bool>,
    /// The default policies by direction.
    #[param(skip)]
    policies: BTreeMap<String, String>,
    #[param(skip)]
    logging: Option<String>,
}

#[reference]
impl UfwBuilder {
    /// Ensures that the firewall is active, now and after each boot.
    pub const fn enabled(mut self) -> Self {
        self.resource.enabled = Some(true);
        self
    }

    /// Ensures that the firewall is inactive. Its rules stay stored.
    pub const fn disabled(mut self) -> Self {
        self.resource.enabled = Some(false);
        self
    }

    /// Sets the policy for incoming connections that match no rule: `allow`, `deny` or `reject`.
    pub fn default_incoming<D>(self, policy: impl Text<D>) -> Self {
        let policy = policy.as_text();
        self.set_default_policy("incoming", policy)
    }

    /// Sets the policy for outgoing connections that match no rule.
    pub fn default_outgoing<D>(self, policy: impl Text<D>) -> Self {
        let policy = policy.as_text();
        self.set_default_policy("outgoing", policy)
    }

    /// Sets the policy for forwarded connections that match no rule.
    pub fn default_routed<D>(self, policy: impl Text<D>) -> Self {
        let policy = policy.as_text();
        self.set_default_policy("routed", policy)
    }

    /// Sets the log level: `off`, `low`, `medium`, `high` or `full`.
    pub fn logging<D>(mut self, level: impl Text<D>) -> Self {
        let level = level.as_text();
        let level = validate_one_of("ufw log level", level, &["off", "low", "medium", "high", "full"]);
        self.resource.logging = self.deferred_error.catch(level);
        self
    }

    fn set_default_policy(mut self, direction: &str, policy: &str) -> Self {
        let policy = validate_one_of("ufw policy", policy, &["allow", "deny", "reject"]);
        let policy = self.deferred_error.catch(policy);
        self.resource
            .policies
            .extend(policy.map(|one| (direction.to_owned(), one)));
        self
    }
}

impl Ufw {
    /// Returns whether the firewall should be active, or `None` if this is unmanaged.
    #[must_use]
    pub const fn is_enabled(&self) -> Option<bool> {
        self.enabled
    }

    /// Returns the policy for incoming connections, or `None` if it is unmanaged.
    #[must_use]
    pub fn default_incoming(&self) -> Option<&str> {
        self.policies.get("incoming").map(String::as_str)
    }
}

pub(super) fn is_enabled(system: &dyn ReadSystem) -> Result<bool> {
    Ok(read_setting(system, CONFIG_FILE, "ENABLED")?.is_some_and(|value| value.eq_ignore_ascii_case("yes")))
}

/// Returns whether ufw's rules are loaded in the kernel.
pub(super) fn is_running(system: &dyn ReadSystem) -> Result<bool> {
    if system.is_simulated() || !system.has_program("iptables")? {
        return is_enabled(system);
    }
    let words = ["iptables", "-w", "-n", "-L", "ufw-user-input"];
    Ok(query(system, &words, |ended, _| ended == Ended::Exit(1))?.is_some())
}

/// Returns the effect that every ufw rule provides. A resource that reads this effect is applied after all rules.
pub(super) fn all_rules_effect() -> Effect {
    Effect::Object("rules of".to_owned(), "ufw".to_owned())
}

/// Returns the dependencies that all ufw resources share.
pub(super) fn prerequisites() -> Effects {
    Effects::none()
        .read(Effect::Package("ufw".to_owned()))
        .read_if(AbsPath::new(DEFAULTS_FILE).ok().map(Effect::Path))
        .read_if(AbsPath::new("/etc/ufw").ok().map(Effect::Tree))
}

impl Converge for Ufw {
    merge_method!({
        name: equal, enabled: either, logging: either, policies: entries,
    });

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        if self.enabled == Some(false) && !system.has_program("ufw")? {
            return Ok(Check::NoChange);
        }
        diff.compare("enabled", Some(is_enabled(system)?), self.enabled);
        if self.enabled.is_some() && diff.is_empty() {
            diff.compare("running", Some(is_running(system)?), self.enabled);
        }
        if self.enabled == Some(true) && !diff.has("enabled") && system.unit(UNIT)?.file_state == "disabled" {
            diff.push("starts at boot", false, true);
        }
        for (direction, policy) in &self.policies {
            let name = match direction.as_str() {
                "incoming" => "DEFAULT_INPUT_POLICY",
                "outgoing" => "DEFAULT_OUTPUT_POLICY",
                _ => "DEFAULT_FORWARD_POLICY",
            };
            let current = read_setting(system, DEFAULTS_FILE, name)?.map(|target| match target.as_str() {
                "ACCEPT" => "allow".to_owned(),
                "DROP" => "deny".to_owned(),
                other => other.to_lowercase(),
            });
            diff.compare(direction, current, Some(policy.clone()));
        }
        diff.compare(
            "logging",
            read_setting(system, CONFIG_FILE, "LOGLEVEL")?,
            self.logging.clone(),
        );
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        let switches = diff.has("enabled") || diff.has("running");
        // If ufw should be off, disable it before the other changes. Also disable ufw if it is enabled but not running,
        // because it cannot change its settings in that state.
        if switches && (self.enabled == Some(false) || diff.has("running")) {
            run(system, &["ufw", "disable"])?;
        }
        for (direction, policy) in self.policies.iter().filter(|(direction, _)| diff.has(direction)) {
            run(system, &["ufw", "default", policy, direction])?;
        }
        if let Some(level) = self.logging.as_ref().filter(|_| diff.has("logging")) {
            run(system, &["ufw", "logging", level])?;
        }
        if self.enabled == Some(true) {
            if switches {
                run(system, &["ufw", "--force", "enable"])?;
            }
            if system.unit(UNIT)?.file_state == "disabled" {
                system.control_unit(UNIT, UnitAction::Enable)?;
            }
        }
        Ok(())
    }

    fn creates(&self, _: &dyn ReadSystem, diff: &Diff, _: bool) -> Result<bool> {
        Ok(self.enabled == Some(true) && diff.has("enabled"))
    }

    fn programs(&self) -> Vec<&str> {
        vec!["ufw"]
    }

    fn revert(&self) -> Option<&dyn Revert> {
        Some(self)
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        (self.enabled == Some(true)).then(|| Box::new(ufw().disabled().resource) as _)
    }

    fn effects(&self) -> Effects {
        prerequisites()
            .read(all_rules_effect())
            .write(Effect::Object("firewall".to_owned(), "ufw".to_owned()))
    }
}

impl Revert for Ufw {
    fn paths(&self, system: &dyn ReadSystem) -> Result<Vec<AbsPath>> {
        // Also save `after.rules` and `after6.rules` for a revert, because ufw rewrites their logging rules when a
        // default policy or the log level changes.
        let after = ["/etc/ufw/after.rules", "/etc/ufw/after6.rules"];
        resolve_all(system, &[[CONFIG_FILE, DEFAULTS_FILE], RULE_FILES, after].concat())
    }

    fn reload(&self, system: &dyn ReadSystem) -> Result<Option<Box<dyn Resource>>> {
        let command = match is_running(system)? {
            true => ["ufw", "reload"],
            // Before the change, ufw was enabled in `ufw.conf` but not running. To return to that state, stop ufw with
            // its init script, because `ufw disable` would also write `ENABLED=no` into the file.
            false if is_enabled(system)? => match exists(system, RPM_INIT_SCRIPT)? {
                true => [RPM_INIT_SCRIPT, "force-stop"],
                false => [INIT_SCRIPT, "force-stop"],
            },
            false if self.enabled == Some(true) => ["ufw", "disable"],
            false => return Ok(None),
        };
        Ok(Some(Box::new(FirewallReload::new("ufw", &command))))
    }
}
