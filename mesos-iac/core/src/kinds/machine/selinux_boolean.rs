use crate::kinds::prelude::*;

pub(super) const CONFIG_FILE: &str = "/etc/selinux/config";

/// A boolean of the SELinux policy; see [`selinux_boolean()`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.selinux-boolean", key = name)]
pub struct SelinuxBoolean {
    name: String,
    value: bool,
}

/// Ensures that a boolean of the SELinux policy has the given value, now and after each boot.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(selinux_boolean("httpd_can_network_connect").value(true));
/// # Ok(())
/// # }
/// ```
///
/// The value is stored as a local setting, even if it equals the policy's default. If SELinux is disabled, the host
/// needs `semanage`, and the value is stored but not activated. The resource fails if the host has no policy. Removing
/// the resource from the definition does not reset the value.
#[derive(Debug, Clone, Builder)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
#[builder(selinux_boolean, standalone)]
pub struct SelinuxBooleanBuilder {
    #[param(argument)]
    name: String,
    /// Turns the boolean on or off.
    value: Option<bool>,
}

impl Declare for SelinuxBooleanBuilder {
    type Out = SelinuxBoolean;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        Ok(ResourceId::new("core.selinux-boolean", &*self.name)?)
    }

    fn build(self, _: &HostView<'_>) -> Result<SelinuxBoolean> {
        let name = self.name;
        check_word("SELinux boolean", &name, "_")?;
        let incomplete = || Error::message(format!("incomplete SELinux boolean {name}: `.value(…)` is required"));
        let value = self.value.ok_or_else(incomplete)?;
        Ok(SelinuxBoolean { name, value })
    }
}

/// Returns the name of the configured policy, such as `targeted`.
pub(super) fn configured_policy_name(system: &dyn ReadSystem) -> Result<String> {
    let config = read_text(system, CONFIG_FILE)?.unwrap_or_default();
    let name = variable_value(&config, "SELINUXTYPE").ok_or_else(|| SystemError::Unsupported {
        what: "SELinux".into(),
        why: format!("{CONFIG_FILE} names no policy; install one, or declare the resource only for hosts with SELinux"),
    })?;
    Ok(name.to_owned())
}

/// Returns whether SELinux is enabled, in either enforcing or permissive mode.
pub(super) fn is_enabled(system: &dyn ReadSystem) -> Result<bool> {
    exists(system, "/sys/fs/selinux/enforce")
}

/// Returns the effects of a resource that changes a local SELinux setting. The resource depends on the SELinux packages
/// and on `/etc/selinux/config`.
pub(super) fn policy_effects(setting: String) -> Effects {
    let packages = [
        "policycoreutils",
        "policycoreutils-python-utils",
        "selinux-policy-targeted",
        "selinux-policy-default",
    ];
    let mut effects = Effects::none()
        .write(Effect::Setting(setting))
        .read_if(path_effect(CONFIG_FILE));
    effects
        .reads
        .extend(packages.map(|name| Effect::Package(name.to_owned())));
    effects
}

const fn on_or_off(value: bool) -> &'static str {
    if value { "on" } else { "off" }
}

impl Converge for SelinuxBoolean {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        let desired = on_or_off(self.value);
        if !is_real_host(system)? {
            compare_simulated(self, Some(desired.to_owned()), &mut diff, system)?;
            return Ok(diff.into());
        }
        // Read the stored value from `booleans.local` directly, because `semanage` takes about a second. The file is
        // below `/etc` on Red Hat 7, and below `/var/lib` elsewhere.
        let policy = configured_policy_name(system)?;
        let mut local = String::new();
        for root in ["/etc", "/var/lib"] {
            local += &read_text(system, format!("{root}/selinux/{policy}/active/booleans.local"))?.unwrap_or_default();
        }
        let stored = variable_value(&local, &self.name).map(|value| on_or_off(value == "1"));
        diff.compare("at boot", stored, Some(desired));
        if is_enabled(system)? {
            let state = read_text(system, format!("/sys/fs/selinux/booleans/{}", self.name))?.unwrap_or_default();
            if state.is_empty() {
                return Err(missing_error("SELinux boolean", &self.name));
            }
            diff.compare("now", Some(on_or_off(state.starts_with('1'))), Some(desired));
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        if apply_simulated(self, diff, system)? {
            return Ok(());
        }
        let value = on_or_off(self.value);
        if !is_enabled(system)? {
            let option = format!("--{value}");
            return run(
                system,
                &["semanage", "boolean", "--noreload", "--modify", &option, &self.name],
            );
        }
        match diff.has("at boot") {
            true => run(system, &["setsebool", "-P", &self.name, value]),
            false => run(system, &["setsebool", &self.name, value]),
        }
    }

    fn creates(&self, _: &dyn ReadSystem, _: &Diff, _: bool) -> Result<bool> {
        Ok(false)
    }

    fn effects(&self) -> Effects {
        policy_effects(format!("SELinux boolean {}", self.name))
    }
}
