//! Daily installation of security updates.

use super::checks::{check_line, check_word};
use super::host::{is_amazon_2023, is_debian};
use crate::prelude::*;

const APT_CONFIG: &str = "/etc/apt/apt.conf.d/60security-updates";

/// Settings of [`SecurityUpdates`].
#[derive(Debug, Attributes)]
#[attributes(prefix = "servers.updates")]
pub struct UpdateSettings {
    /// Reboots the host after an update that needs it. The reboot ignores rolling updates.
    #[attr(default = false)]
    reboots: bool,
    /// Time of such a reboot on the Debian family, such as `04:30`. By default, it follows the update at once.
    #[attr(default = None)]
    reboot_time: Option<String>,
    /// Names of packages that are not updated. `*` stands for any text.
    #[attr(default = [])]
    excluded: Vec<String>,
    /// Further origins of updates on the Debian family, such as `origin=Docker` or `Docker:bookworm`.
    #[attr(default = [])]
    origins: Vec<String>,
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
    reboot_time: Option<String>,
    patterns: Vec<String>,
    origins: Vec<String>,
}

#[derive(Template)]
#[template("dnf-automatic.conf.j2")]
struct DnfConf {
    reboots: bool,
    excluded: Vec<String>,
}

fn check_time(time: &str) -> Result<()> {
    let is_below = |digits: &str, limit| digits.len() == 2 && digits.parse::<u8>().is_ok_and(|number| number < limit);
    match time.split_once(':') {
        Some((hour, minute)) if is_below(hour, 24) && is_below(minute, 60) => Ok(()),
        _ => Err(Error::message(format!(
            "invalid `servers.updates.reboot_time` {time:?}: expected a time such as 04:30"
        ))),
    }
}

impl Declares for SecurityUpdates {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let UpdateSettings {
            reboots,
            reboot_time,
            excluded,
            origins,
        } = cx.attributes()?;
        for name in &excluded {
            check_word("package name", name, "-_.+*")?;
        }
        reboot_time.iter().try_for_each(|time| check_time(time))?;
        if let Some(origin) = origins
            .iter()
            .find(|origin| check_line("", origin).is_err() || origin.contains('"'))
        {
            return Err(Error::message(format!(
                "invalid origin {origin:?}: expected one line without quotes"
            )));
        }
        let (installed, timers) = if is_debian(cx)? {
            let tool = cx.add(package("unattended-upgrades"));
            let to_pattern =
                |name: &String| format!("^{}$", name.replace('.', "[.]").replace('+', "[+]").replace('*', ".*"));
            let patterns = excluded.iter().map(to_pattern).collect();
            let others = safeguard("update-origins")
                .script(include_str!("safeguards/update-origins.sh"))
                .arguments([APT_CONFIG, &cx.is_set(UpdateSettings::REBOOTS).to_string()]);
            let config = cx.add(file(APT_CONFIG).content(AptConf {
                reboots,
                reboot_time,
                patterns,
                origins,
            }));
            cx.add(others.only_on_takeover().before(config));
            let in_force = safeguard("update-settings")
                .script(include_str!("safeguards/update-settings.sh"))
                .arguments([APT_CONFIG]);
            cx.add(in_force.after(config));
            ((tool, config), &["apt-daily.timer", "apt-daily-upgrade.timer"][..])
        } else {
            let tool = cx.add(package("dnf-automatic"));
            let config = file("/etc/dnf/automatic.conf").content(DnfConf { reboots, excluded });
            let config = cx.add(config.after(tool));
            let own = safeguard("update-config").script(include_str!("safeguards/unedited.sh"));
            let own = own.arguments(["/etc/dnf/automatic.conf", "amend the file to keep them"]);
            cx.add(own.only_on_takeover().only_warns().before(config));

            if reboots {
                let can_reboot =
                    "grep -sL reboot /usr/lib/python3*/site-packages/dnf/automatic/main.py | grep -q . || exit 0
                    echo 'this release of dnf-automatic never reboots; update it, or schedule the reboots'; exit 1";
                cx.add(
                    safeguard("update-reboots")
                        .script(can_reboot)
                        .only_warns()
                        .after(config),
                );
            }
            if is_amazon_2023(cx) {
                // Otherwise the repositories stay at the release of the image, and never offer an update.
                cx.add(directory("/etc/dnf/vars"));
                let release = cx.add(file("/etc/dnf/vars/releasever").content("latest\n"));
                let is_unset =
                    "! grep -sHvx latest /etc/dnf/vars/releasever || { echo 'the role would end this lock'; exit 1; }";
                cx.add(
                    safeguard("update-release")
                        .script(is_unset)
                        .only_on_takeover()
                        .before(release),
                );
            }
            ((tool, config), &["dnf-automatic.timer"][..])
        };
        for timer in timers {
            cx.add(service(*timer).unmasked().enabled().running().after(installed));
        }
        Ok(())
    }
}
