//! Daily installation of security updates.

use super::checks::{check_word, is_debian};
use crate::prelude::*;

/// Settings of [`SecurityUpdates`].
#[derive(Debug, Attributes)]
#[attributes(prefix = "servers.updates")]
pub struct UpdateSettings {
    /// Reboots the host after an update that needs it. The reboot ignores rolling updates.
    #[attr(default = false)]
    reboots: bool,
    /// Names of packages that are not updated.
    #[attr(default = [])]
    excluded: Vec<String>,
}

/// Ensures that the host installs the security updates of its distribution every day, with unattended-upgrades or
/// dnf-automatic; see [`UpdateSettings`].
///
/// If the definition pins the version of a package, exclude the package or declare it with `.held()`. Otherwise, the
/// next run undoes its update.
#[derive(Debug, Role, Clone, Copy, Default)]
#[role(name = "security-updates")]
pub struct SecurityUpdates;

#[derive(Template)]
#[template("unattended-upgrades.j2")]
struct AptConf {
    reboots: bool,
    patterns: Vec<String>,
}

#[derive(Template)]
#[template("dnf-automatic.conf.j2")]
struct DnfConf {
    reboots: bool,
    excluded: Vec<String>,
}

impl Declares for SecurityUpdates {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let UpdateSettings { reboots, excluded } = cx.attributes()?;
        for name in &excluded {
            check_word("package name", name, "-_.+")?;
        }
        let (installed, timers) = if is_debian(cx)? {
            let tool = cx.add(package("unattended-upgrades"));
            let to_pattern = |name: &String| format!("^{}$", name.replace('.', "[.]").replace('+', "[+]"));
            let patterns = excluded.iter().map(to_pattern).collect();
            let config = file("/etc/apt/apt.conf.d/60security-updates").content(AptConf { reboots, patterns });
            (
                (tool, cx.add(config)),
                &["apt-daily.timer", "apt-daily-upgrade.timer"][..],
            )
        } else {
            let tool = cx.add(package("dnf-automatic"));
            let config = file("/etc/dnf/automatic.conf").content(DnfConf { reboots, excluded });
            ((tool, cx.add(config.after(tool))), &["dnf-automatic.timer"][..])
        };
        for timer in timers {
            cx.add(service(*timer).unmasked().enabled().running().after(installed));
        }
        Ok(())
    }
}
