use super::signature::Signature;
use super::volume_group::{check_lvm_name, query_lvm_report};
use crate::kinds::prelude::*;

/// Ensures that an LVM logical volume, named `GROUP/VOLUME`, exists with at least the given size.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(logical_volume("data/logs").size("20G"));
/// cx.add(filesystem("/dev/data/logs").fstype("xfs"));
/// cx.add(mount("/srv/logs").source("/dev/data/logs").fstype("xfs"));
/// # Ok(())
/// # }
/// ```
///
/// If the volume is too small, it is extended, along with any ext or XFS file system on it. A larger volume is not
/// shrunk. Pruning never removes a volume.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, Resource, Builder)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.logical-volume", key = name)]
#[resource(keep = "it may hold data; to delete the volume, run `lvremove`")]
#[builder(logical_volume, check = validate)]
pub struct LogicalVolume {
    /// The name in the form `GROUP/VOLUME`.
    #[param(argument)]
    name: String,
    /// Sets the size, either in units (`20G`), as a share of the volume group (`50%VG`), or as a share of the group's
    /// free space (`100%FREE`). A `%FREE` size applies only when the volume is created. The same is true for a `%VG`
    /// size if [`lvcreate_options`](Self::lvcreate_options) are set.
    size: String,
    /// Adds arguments for `lvcreate`, such as `["--stripes", "2"]`. They have no effect on an existing volume.
    #[param(method = lvcreate_options)]
    options: Vec<String>,
}

#[derive(Clone, Copy)]
enum Size {
    Bytes(u64),
    PercentOfGroup(u64),
    PercentOfFree(u64),
}

/// The tag of a volume whose file system may be smaller than the volume. LVM extends the volume first.
const RESIZE_TAG: &str = "mesos-iac-resizing";
const FILE_SYSTEM_PROPERTY: &str = "file system";

impl LogicalVolume {
    fn set_resize_tag(&self, option: &str, system: &dyn System) -> Result<()> {
        run(system, &["lvm", "lvchange", option, RESIZE_TAG, &self.name])
    }

    /// Returns the names of the group and of the volume.
    fn group_and_volume_names(&self) -> (&str, &str) {
        self.name.split_once('/').unwrap_or_default()
    }

    fn parsed_size(&self) -> Result<Size> {
        let percent = |number: &str| number.parse().ok().filter(|percent| (1..=100).contains(percent));
        let size = match self.size.split_once('%') {
            Some((number, "VG")) => percent(number).map(Size::PercentOfGroup),
            Some((number, "FREE")) => percent(number).map(Size::PercentOfFree),
            _ => parse_size(&self.size).map(Size::Bytes),
        };
        size.ok_or_else(|| {
            invalid_error(
                "volume size",
                &self.size,
                "`.size(…)` such as `20G`, `50%VG` or `100%FREE`",
            )
        })
    }

    /// Returns the current and the desired size in bytes. The desired size is `None` unless the volume must be created
    /// or extended.
    fn current_and_desired_size(&self, system: &dyn ReadSystem) -> Result<(Option<u64>, Option<u64>)> {
        let (group, name) = self.group_and_volume_names();
        let groups = query_lvm_report(
            system,
            "vgs",
            "vg_uuid,vg_name,vg_extent_size,vg_extent_count,vg_free_count",
        )?;
        let found = groups.iter().find(|row| row.group == group);
        let [extent, total, free] = found.ok_or_else(|| missing_error("volume group", group))?.numbers;
        let volumes = query_lvm_report::<1>(system, "lvs", "lv_name,vg_name,lv_size")?;
        let volume = volumes.iter().find(|row| row.group == group && row.name == name);
        let current = volume.map(|row| row.numbers[0]);
        let extents = match self.parsed_size()? {
            Size::Bytes(bytes) => bytes.div_ceil(extent.max(1)),
            // Custom `lvcreate` options may select RAID. The percentage then includes mirrors and parity, so the usable
            // size would always look too small. Request 0 extents, so that the existing volume keeps its size.
            Size::PercentOfGroup(_) if current.is_some() && !self.options.is_empty() => 0,
            Size::PercentOfGroup(percent) => total * percent / 100,
            Size::PercentOfFree(_) if current.is_some() => 0,
            Size::PercentOfFree(percent) => free * percent / 100,
        };
        let desired = extents.max(1).saturating_mul(extent);
        let needed = desired.saturating_sub(current.unwrap_or(0));
        if needed > free * extent {
            return Err(Error::message(format!(
                "cannot allocate {} for the volume {}: the group has only {} free; add a device to the group",
                format_size(needed),
                self.name,
                format_size(free * extent)
            )));
        }
        Ok((current, (needed > 0).then_some(desired)))
    }
}

impl Converge for LogicalVolume {
    fn validate(&self) -> Result<()> {
        if !self.name.contains('/') {
            return Err(invalid_error("logical volume", &self.name, "`GROUP/VOLUME`"));
        }
        check_lvm_name("volume group", self.group_and_volume_names().0)?;
        check_lvm_name("logical volume", self.group_and_volume_names().1)?;
        if find_placeholders(&self.size).next().is_none() {
            self.parsed_size()?;
        }
        Ok(())
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        if is_real_host(system)? {
            let (current, desired) = self.current_and_desired_size(system)?;
            diff.compare("size", current.map(format_size), desired.map(format_size));
            if current.is_some()
                && query(system, &["lvm", "lvs", "--noheadings", "-o", "lv_tags", &self.name])?.contains(RESIZE_TAG)
            {
                diff.push(FILE_SYSTEM_PROPERTY, "not resized", "the whole volume");
            }
        } else {
            compare_simulated(self, Some(self.size.clone()), &mut diff, system)?;
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        if apply_simulated(self, diff, system)? {
            return Ok(());
        }
        // Compute the size again, because another volume may have taken free space since the check.
        let (_, Some(bytes)) = self.current_and_desired_size(system)? else {
            if diff.has(FILE_SYSTEM_PROPERTY) {
                run(system, &["fsadm", "--yes", "resize", &format!("/dev/{}", self.name)])?;
                self.set_resize_tag("--deltag", system)?;
            }
            return Ok(());
        };
        let (group, name) = self.group_and_volume_names();
        if diff.change("size").is_some_and(|change| change.from == Shown::Absent) {
            // If the size is a percentage, pass it to LVM instead of the computed bytes. LVM can then fit the size to
            // the layout of the volume, such as stripes or mirrors.
            let size = match self.parsed_size()? {
                Size::Bytes(_) => format!("--size={bytes}b"),
                _ => format!("--extents={}", self.size),
            };
            // The free space may still hold the file system signature of a deleted volume. `--yes` lets `lvcreate`
            // erase that signature without asking.
            let mut words = vec!["lvm", "lvcreate", "--yes", "--name", name, &size];
            words.extend(self.options.iter().map(String::as_str));
            words.push(group);
            return run(system, &words);
        }
        let (size, device) = (format!("--size={bytes}b"), format!("/dev/{}", self.name));
        let mut words = vec!["lvm", "lvextend", &size, &self.name];
        if exists(system, &device)?
            && matches!(
                Signature::read(system, &device)?.tag("TYPE"),
                Some("ext2" | "ext3" | "ext4" | "xfs")
            )
        {
            // Without `--yes`, LVM asks before it mounts XFS.
            words.extend(["--resizefs", "--yes"]);
            self.set_resize_tag("--addtag", system)?;
            run(system, &words)?;
            return self.set_resize_tag("--deltag", system);
        }
        run(system, &words)
    }

    fn programs(&self) -> Vec<&str> {
        vec!["lvm"]
    }

    fn effects(&self) -> Effects {
        let (group, name) = self.group_and_volume_names();
        let mut effects = Effects::none()
            .write(Effect::Setting(format!("logical volume {}", self.name)))
            .read(Effect::Package("lvm2".to_owned()))
            .read_if(path_effect(&format!("/dev/{group}")));
        let mapped = format!("/dev/mapper/{}-{}", group.replace('-', "--"), name.replace('-', "--"));
        effects.provides.extend(path_effect(&format!("/dev/{}", self.name)));
        effects.provides.extend(path_effect(&mapped));
        effects
    }
}
