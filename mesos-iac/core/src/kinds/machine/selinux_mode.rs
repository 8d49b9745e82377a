use super::selinux_boolean::{CONFIG_FILE, configured_policy_name, policy_effects};
use crate::kinds::prelude::*;

const ENFORCE_FILE: &str = "/sys/fs/selinux/enforce";

/// Ensures that `SELinux` is `enforcing`, `permissive` or `disabled`, now and at the next boot.
///
/// Enabling and disabling take effect only after a reboot, and enabling relabels the file systems then.
///
/// ```
/// use mesos_iac::prelude::*;
///
/// let mode = selinux_mode("enforcing");
/// ```
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, Resource, Builder)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.selinux-mode", key = key)]
#[builder(selinux_mode, check = validate)]
pub struct SelinuxMode {
    #[param(skip, default = "system".to_owned())]
    key: String,
    #[param(argument)]
    mode: String,
}

/// Returns the mode of the running kernel.
fn running_mode(system: &dyn ReadSystem) -> Result<&'static str> {
    Ok(match read_text(system, ENFORCE_FILE)?.as_deref().map(str::trim) {
        Some("1") => "enforcing",
        Some(_) => "permissive",
        None => "disabled",
    })
}

impl Converge for SelinuxMode {
    fn validate(&self) -> Result<()> {
        validate_one_of("SELinux mode", &self.mode, &["enforcing", "permissive", "disabled"]).map(drop)
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        if !is_real_host(system)? {
            compare_simulated(self, Some(self.mode.clone()), &mut diff, system)?;
            return Ok(diff.into());
        }
        let Some(config) = read_text(system, CONFIG_FILE)? else {
            return if self.mode == "disabled" {
                Ok(Check::NoChange)
            } else {
                configured_policy_name(system).map(|_| Check::NoChange)
            };
        };
        diff.compare(
            "at boot",
            variable_value(&config, "SELINUX").map(str::to_lowercase),
            Some(self.mode.clone()),
        );
        // Until a reboot, permissive is the closest to disabled.
        let now = if self.mode == "enforcing" {
            "enforcing"
        } else {
            "permissive"
        };
        match running_mode(system)? {
            "disabled" => {}
            running => diff.compare("now", Some(running), Some(now)),
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        if apply_simulated(self, diff, system)? {
            return Ok(());
        }
        if diff.has("at boot") {
            // Files that were written without SELinux have no labels, which can make the host unusable.
            if self.mode != "disabled" && running_mode(system)? == "disabled" {
                system.write_file(&AbsPath::new("/.autorelabel")?, &FileWrite::new(b"-F\n"))?;
                system.sync()?;
            }
            set_line(
                system,
                CONFIG_FILE,
                &|line| line.trim_start().starts_with("SELINUX="),
                Some(&format!("SELINUX={}", self.mode)),
            )?;
        }
        match diff.has("now") {
            true => run(
                system,
                &["setenforce", if self.mode == "enforcing" { "1" } else { "0" }],
            ),
            false => Ok(()),
        }
    }

    fn creates(&self, _: &dyn ReadSystem, _: &Diff, _: bool) -> Result<bool> {
        Ok(false)
    }

    fn lasts(&self) -> bool {
        true
    }

    fn verification(&self) -> Option<&dyn Verification> {
        Some(self)
    }

    fn effects(&self) -> Effects {
        policy_effects("SELinux mode".to_owned())
    }
}

impl Verification for SelinuxMode {
    fn warnings(&self, system: &dyn ReadSystem) -> Result<Vec<String>> {
        let running = running_mode(system)?;
        let needs_boot = is_real_host(system)? && (running == "disabled") != (self.mode == "disabled");
        Ok(Vec::from_iter(needs_boot.then(|| {
            format!("SELinux is {running} until a reboot, and after it if the kernel's command line decides; reboot the host")
        })))
    }
}
