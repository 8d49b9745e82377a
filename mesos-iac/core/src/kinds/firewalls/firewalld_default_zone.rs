use super::FirewalldRule;
use super::firewall::resolve_all;
use super::firewalld_zone::{
    BUILT_IN_ZONES_DIRECTORY, CONFIG_PATH, default_zone, is_running, permanent_config_command, prerequisites,
    read_zone, reload_resource, rules_effect, validate_zone_name, zone_effect,
};
use crate::kinds::prelude::*;
use crate::model::hooks::Adjuster;
use std::any::Any;

/// Ensures that the given zone is firewalld's default zone. The default zone applies to all interfaces that have no
/// other zone.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(firewalld_zone("edge").target("DROP"));
/// cx.add(firewalld_rule().service("ssh"));
/// cx.add(firewalld_default_zone("edge"));
/// # Ok(())
/// # }
/// ```
///
/// Rules without `.zone(…)` belong to this zone. The zone becomes the default only after the zone and all its rules
/// have been applied successfully. A new zone admits no connections, so declare a rule for SSH. Keep that rule until
/// another zone is the default: `--prune` would remove the rule, but would not restore the previous default zone.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource, Builder)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.firewalld-default-zone", key = name)]
#[builder(firewalld_default_zone, check = check_options)]
pub struct FirewalldDefaultZone {
    #[param(argument)]
    name: String,
}

impl FirewalldDefaultZone {
    fn check_options(&self) -> Result<()> {
        validate_zone_name(&self.name).map(drop)
    }

    /// Returns the name of the zone.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }
}

impl Converge for FirewalldDefaultZone {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        if exists(system, BUILT_IN_ZONES_DIRECTORY)? && read_zone(system, &self.name)?.is_none() {
            return Err(missing_error("firewalld zone", &self.name));
        }
        let mut diff = Diff::new();
        diff.compare("default zone", Some(default_zone(system)?), Some(self.name.clone()));
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, _: &Diff) -> Result<()> {
        let program = permanent_config_command(is_running(system)?)[0];
        run(system, &[program, "--set-default-zone", &self.name])
    }

    fn programs(&self) -> Vec<&str> {
        vec!["firewall-cmd"]
    }

    fn revert(&self) -> Option<&dyn Revert> {
        Some(self)
    }

    fn effects(&self) -> Effects {
        prerequisites()
            .read(zone_effect(Some(&self.name)))
            .read(rules_effect(&self.name))
            .write(zone_effect(None))
            .provide(zone_effect(None))
    }

    fn compilation(&self) -> Option<&dyn Compilation> {
        Some(self)
    }
}

impl Compilation for FirewalldDefaultZone {
    /// Assigns this zone to each rule without a zone. Such a rule then goes into the right zone even while firewalld
    /// still has its old default.
    fn adjuster(&self) -> Option<Adjuster> {
        let zone = self.name.clone();
        Some(Box::new(move |resource| {
            let rule = (resource as &mut dyn Any).downcast_mut::<FirewalldRule>();
            rule.map(|rule| rule.set_zone_if_missing(&zone)).is_some()
        }))
    }
}

impl Revert for FirewalldDefaultZone {
    fn paths(&self, system: &dyn ReadSystem) -> Result<Vec<AbsPath>> {
        resolve_all(system, &[CONFIG_PATH])
    }

    fn reload(&self, _: &dyn ReadSystem) -> Result<Option<Box<dyn Resource>>> {
        Ok(Some(reload_resource()))
    }
}
