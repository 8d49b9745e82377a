use crate::kinds::prelude::*;

const LOCALTIME_LINK: &str = "/etc/localtime";
const ZONEINFO_DIRECTORY: &str = "/usr/share/zoneinfo/";

/// File that contains the name of the time zone. Java and older Debian tools read this file.
const ZONE_NAME_FILE: &str = "/etc/timezone";

/// Name of the diff property for the `/etc/localtime` link.
const ZONE_PROPERTY: &str = "zone";

/// Ensures that the machine uses the given time zone.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// let zone = cx.add(timezone("Europe/Berlin"));
/// cx.add(service("cron").restart_on(zone));
/// # Ok(())
/// # }
/// ```
///
/// Sets the link `/etc/localtime`, and updates `/etc/timezone` if that file exists. The zone must already be installed,
/// from the package `tzdata`. Many services read the zone only when they start, so they need a restart after a change.
/// The host keeps the zone if the resource is removed from the definition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, Resource, Builder)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.timezone", key = name)]
#[builder(timezone, check = check_options)]
pub struct Timezone {
    #[param(argument)]
    name: String,
}

impl Timezone {
    fn check_options(&self) -> Result<()> {
        let is_part = |part: &str| {
            part.starts_with(|c: char| c.is_ascii_alphabetic())
                && part.chars().all(|c| c.is_ascii_alphanumeric() || "_+-".contains(c))
        };
        match self.name.split('/').all(is_part) {
            true => Ok(()),
            false => Err(invalid_error(
                "time zone",
                &self.name,
                "a name such as `UTC` or `Europe/Berlin`",
            )),
        }
    }
}

impl Converge for Timezone {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let zone = system.resolve(&AbsPath::new(format!("{ZONEINFO_DIRECTORY}{}", self.name))?)?;
        if is_real_host(system)? && system.entry(&zone)?.is_none_or(|entry| entry.kind != PathKind::File) {
            return Err(missing_error("time zone", &self.name));
        }
        let link = AbsPath::new(LOCALTIME_LINK)?;
        let current = system.entry(&link)?.map(|entry| match entry.kind {
            // `timedatectl` writes a relative link, such as `../usr/share/zoneinfo/UTC`. Strip the `..` as well as the
            // directory to get the name of the zone.
            PathKind::Symlink(target) => target.trim_start_matches("..").replacen(ZONEINFO_DIRECTORY, "", 1),
            other => other.to_string(),
        });
        let mut diff = Diff::new();
        diff.compare(ZONE_PROPERTY, current.as_deref(), Some(&self.name));
        if diff.has(ZONE_PROPERTY) {
            system.require_changeable(&link, PathChange::Write)?;
        }
        if exists(system, ZONE_NAME_FILE)? {
            diff.compare(
                ZONE_NAME_FILE,
                Some(read_text(system, ZONE_NAME_FILE)?.unwrap_or_default().trim()),
                Some(&self.name),
            );
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        if diff.has(ZONE_PROPERTY) {
            let link = AbsPath::new(LOCALTIME_LINK)?;
            create_parents(system, &link)?;
            system.replace_with_symlink(&link, &format!("{ZONEINFO_DIRECTORY}{}", self.name))?;
        }
        if diff.has(ZONE_NAME_FILE) {
            let content = format!("{}\n", self.name);
            system.write_file(&AbsPath::new(ZONE_NAME_FILE)?, &FileWrite::new(content.as_bytes()))?;
        }
        Ok(())
    }

    fn creates(&self, _: &dyn ReadSystem, _: &Diff, _: bool) -> Result<bool> {
        Ok(false)
    }

    fn touches(&self, diff: &Diff) -> Vec<AbsPath> {
        changed_files(diff)
    }

    fn pruning(&self) -> Option<&dyn Pruning> {
        Some(self)
    }

    fn effects(&self) -> Effects {
        let mut effects = Effects::none().read(Effect::Package("tzdata".to_owned()));
        effects.writes.extend(path_effect(LOCALTIME_LINK));
        effects
    }
}

impl Pruning for Timezone {
    fn is_one_per_host(&self) -> bool {
        true
    }
}
