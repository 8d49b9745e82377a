use super::package::depend_on_repositories;
use crate::kinds::prelude::*;
use std::time::{Duration, SystemTime};

/// File that records when the package lists were last downloaded. The modification times of the lists do not show this,
/// because a download copies those times from the server.
const STAMP_FILE: &str = "/var/cache/mesos-iac-package-lists";

/// The package lists of a host; see [`package_lists()`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.package-lists", key = name)]
#[resource(keep = "the earlier package lists no longer exist")]
pub struct PackageLists {
    name: String,
    max_age: HumanDuration,
}

/// Builder for [`PackageLists`]; see [`package_lists()`].
#[derive(Debug, Clone)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
pub struct PackageListsBuilder(Duration);

/// Ensures that a run has downloaded the package lists of all repositories within the last `max_age`.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(package_lists(std::time::Duration::from_secs(3600)));
/// cx.add(package("openssl").latest());
/// # Ok(())
/// # }
/// ```
///
/// The download runs after the repositories are configured and before packages are installed. Only `.latest()` and
/// [`package_upgrade`](crate::kinds::package_upgrade()) need this resource. Any other `package` resource downloads the
/// lists by itself if they do not contain its package.
#[reference]
pub fn package_lists(max_age: Duration) -> PackageListsBuilder {
    PackageListsBuilder(max_age)
}

impl Declare for PackageListsBuilder {
    type Out = PackageLists;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        Ok(ResourceId::new("core.package-lists", "all")?)
    }

    fn build(self, _: &HostView<'_>) -> Result<PackageLists> {
        Ok(PackageLists {
            name: "all".to_owned(),
            max_age: validate_time_limit("age of package lists", self.0)?,
        })
    }
}

fn seconds_since_epoch() -> u64 {
    SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs()
}

impl Converge for PackageLists {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let stamp = system.read(&AbsPath::new(STAMP_FILE)?)?.unwrap_or_default();
        let downloaded = String::from_utf8_lossy(&stamp).trim().parse().ok();
        let age = downloaded.and_then(|time| seconds_since_epoch().checked_sub(time));
        let mut diff = Diff::new();
        if age.is_none_or(|age| Duration::from_secs(age) >= self.max_age.0) {
            diff.push("lists", "outdated", "downloaded");
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, _: &Diff) -> Result<()> {
        system.update_package_lists()?;
        let stamp = format!("{}\n", seconds_since_epoch());
        Ok(system.write_file(&AbsPath::new(STAMP_FILE)?, &FileWrite::new(stamp.as_bytes()))?)
    }

    fn effects(&self) -> Effects {
        let mut effects = depend_on_repositories(Effects::none()).provide(Effect::Repositories);
        effects.writes.extend(AbsPath::new(STAMP_FILE).map(Effect::Path));
        effects
    }

    fn pruning(&self) -> Option<&dyn Pruning> {
        Some(self)
    }
}

impl Pruning for PackageLists {
    /// Nothing is created, but pruning must tell the user why the change is not undone.
    fn ownership(&self, _: bool) -> Option<Ownership> {
        Some(Ownership::Created)
    }
}
