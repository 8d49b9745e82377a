use super::chronos::read_chronos_flags;
use super::marathon::read_marathon;
use super::mesos::{FlagChannel, Setting};
use super::release::Release;
use crate::lint::LintHost;

pub(crate) const PRINCIPAL_FLAG: &str = "mesos_authentication_principal";

/// The flags of Marathon or Chronos on a host.
pub(crate) struct FrameworkConfig<'c> {
    /// `Marathon` or `Chronos`.
    pub(crate) name: &'static str,
    settings: Vec<Setting<'c>>,
    /// Release of Marathon, if it is known.
    release: Option<Release>,
}

/// Returns the frameworks that a host runs.
pub(crate) fn read_frameworks<'c>(host: &LintHost<'c>) -> Vec<FrameworkConfig<'c>> {
    let marathon = read_marathon(host).map(|marathon| {
        let from_file = host.file("/etc/mesos/zk").filter(|_| marathon.reads_mesos_zk_file());
        let from_file = from_file.filter(|_| marathon.get("master").is_none());
        let mut settings = marathon.settings;
        settings.extend(from_file.map(|file| Setting::new("master", file.text.trim_end(), file.path, file.id)));
        ("Marathon", settings, marathon.release)
    });
    let chronos = Some(read_chronos_flags(host)).filter(|settings| !settings.is_empty());
    let all = marathon
        .into_iter()
        .chain(chronos.map(|settings| ("Chronos", settings, None)));
    all.map(|(name, settings, release)| FrameworkConfig {
        name,
        settings,
        release,
    })
    .collect()
}

impl<'c> FrameworkConfig<'c> {
    pub(crate) fn get(&self, name: &str) -> Option<&Setting<'c>> {
        let settings = self.settings.iter().filter(|setting| setting.name == name);
        settings.max_by_key(|setting| setting.channel != FlagChannel::Environment)
    }

    /// Returns the value of a flag, unless the flag is not set or its value is known only on the host.
    pub(crate) fn text(&self, name: &str) -> Option<&str> {
        let setting = self.get(name).filter(|setting| !setting.is_dynamic())?;
        Some(setting.value.trim())
    }

    /// Returns the Mesos role of the framework, if it is known.
    pub(crate) fn role(&self) -> Option<&str> {
        self.get("mesos_role").map_or(Some("*"), |_| self.text("mesos_role"))
    }

    /// Returns whether the framework has a principal, but lacks the switch with which Marathon 1.3 and later log in.
    pub(crate) fn lacks_login_switch(&self) -> bool {
        self.release.is_some_and(|release| release.is_at_least(1, 3))
            && self.get(PRINCIPAL_FLAG).is_some()
            && self.get("mesos_authentication").is_none()
    }
}
