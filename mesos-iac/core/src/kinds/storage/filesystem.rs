use super::signature::Signature;
use crate::kinds::prelude::*;

/// The commands that create and label one type of file system.
struct FilesystemTools {
    fstype: &'static str,
    package: &'static str,
    /// Command that creates the file system without asking for confirmation.
    create: &'static [&'static str],
    label_option: &'static str,
    max_label: usize,
    /// Command that changes the label. The words `DEVICE` and `LABEL` are placeholders.
    relabel: &'static [&'static str],
}

const EXT4: FilesystemTools = FilesystemTools {
    fstype: "ext4",
    package: "e2fsprogs",
    create: &["mkfs.ext4", "-F"],
    label_option: "-L",
    max_label: 16,
    relabel: &["e2label", "DEVICE", "LABEL"],
};

static TOOLS: [FilesystemTools; 6] = [
    EXT4,
    FilesystemTools {
        fstype: "ext3",
        create: &["mkfs.ext3", "-F"],
        ..EXT4
    },
    FilesystemTools {
        fstype: "ext2",
        create: &["mkfs.ext2", "-F"],
        ..EXT4
    },
    FilesystemTools {
        fstype: "xfs",
        package: "xfsprogs",
        create: &["mkfs.xfs"],
        label_option: "-L",
        max_label: 12,
        relabel: &["xfs_admin", "-L", "LABEL", "DEVICE"],
    },
    FilesystemTools {
        fstype: "btrfs",
        package: "btrfs-progs",
        create: &["mkfs.btrfs"],
        label_option: "-L",
        max_label: 255,
        relabel: &["btrfs", "filesystem", "label", "DEVICE", "LABEL"],
    },
    FilesystemTools {
        fstype: "vfat",
        package: "dosfstools",
        create: &["mkfs.vfat"],
        label_option: "-n",
        max_label: 11,
        relabel: &["fatlabel", "DEVICE", "LABEL"],
    },
];

/// Ensures that a device or an image file contains a file system of the given type.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(filesystem("/dev/vdb").fstype("ext4").label("data").mkfs_options(["-m", "0"]));
/// cx.add(mount("/srv/data").source("LABEL=data").fstype("ext4"));
/// # Ok(())
/// # }
/// ```
///
/// The device is formatted only if `blkid` finds no signature on it. The resource fails if the device holds another
/// file system or a partition table, or belongs to RAID, LVM or LUKS. Names such as `/dev/sdb` can change at boot, so
/// prefer those in `/dev/disk/by-id`. Pruning never removes a file system.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, Resource, Builder)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.filesystem", key = device)]
#[resource(keep = "it may hold data; to erase the file system, run `wipefs`")]
#[builder(filesystem, check = validate)]
pub struct Filesystem {
    #[param(argument, map = normalize_path)]
    device: String,
    /// Sets the type: `ext2`, `ext3`, `ext4`, `xfs`, `btrfs` or `vfat`.
    fstype: String,
    /// Sets the label. An existing file system is relabeled. Unmanaged by default.
    label: Option<String>,
    /// Adds arguments for `mkfs`. They have no effect if the file system already exists.
    #[param(method = mkfs_options)]
    options: Vec<String>,
    /// Formats the device even if it holds other content, such as another file system. **This destroys the data on the
    /// device.** A file system of the declared type is always kept.
    overwrite: bool,
}

impl Filesystem {
    fn tools(&self) -> Result<&'static FilesystemTools> {
        let expected = "`.fstype(…)` with `ext2`, `ext3`, `ext4`, `xfs`, `btrfs` or `vfat`";
        let tools = TOOLS.iter().find(|tools| tools.fstype == self.fstype);
        tools.ok_or_else(|| invalid_error("file system type", &self.fstype, expected))
    }
}

impl Converge for Filesystem {
    merge_method!({
        device: equal, fstype: equal, options: equal, overwrite: equal, label: either,
    });

    fn validate(&self) -> Result<()> {
        AbsPath::new(&self.device)?;
        let max = self.tools()?.max_label;
        match &self.label {
            Some(label) if with_sample_values(label).len() > max => Err(invalid_error(
                "label",
                label,
                &format!("at most {max} characters for {}", self.fstype),
            )),
            Some(label) => check_word("label", label, "_-."),
            None => Ok(()),
        }
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        if !is_real_host(system)? {
            compare_simulated(self, Some(self.fstype.clone()), &mut diff, system)?;
            return Ok(diff.into());
        }
        let signature = Signature::read(system, &self.device)?;
        match signature.describe_content() {
            Some(content) if content == self.fstype => {}
            Some(content) if !self.overwrite => {
                return Err(Error::message(format!(
                    "cannot create {} on {}: it contains {content}; to destroy that data, add `.overwrite()`",
                    self.fstype, self.device
                )));
            }
            Some(content) => diff.push("type", content, format!("{} (destroys all data)", self.fstype)),
            None => diff.push("type", Shown::Absent, &*self.fstype),
        }
        diff.compare("label", signature.tag("LABEL"), self.label.as_deref());
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        if apply_simulated(self, diff, system)? {
            return Ok(());
        }
        let tools = self.tools()?;
        let Some(change) = diff.change("type") else {
            let words = tools.relabel.iter().map(|word| match *word {
                "DEVICE" => self.device.as_str(),
                "LABEL" => self.label.as_deref().unwrap_or_default(),
                word => word,
            });
            return run(system, &words.collect::<Vec<_>>());
        };
        if change.from != Shown::Absent {
            if !system.has_program(tools.create[0])? {
                return Err(missing_error("program", tools.create[0]));
            }
            // Erase the signatures that identify the device's old content. `wipefs` refuses to do so if the device is
            // in use, which protects a mounted file system.
            run(system, &["wipefs", "--all", &self.device])?;
        }
        let mut words = tools.create.to_vec();
        words.extend(self.label.iter().flat_map(|label| [tools.label_option, label]));
        words.extend(self.options.iter().map(String::as_str));
        words.push(&self.device);
        run(system, &words)?;
        // Wait until udev has created the link in `/dev/disk/by-label`, because a later mount by label needs it. Ignore
        // a failure: on a host without udev, `mount` reads the labels directly from the devices.
        drop(run(system, &["udevadm", "settle", "--timeout=30"]));
        Ok(())
    }

    fn programs(&self) -> Vec<&str> {
        self.tools().iter().map(|tools| tools.create[0]).collect()
    }

    fn effects(&self) -> Effects {
        let mut effects = Effects::none()
            .write(Effect::Setting(format!("content of {}", self.device)))
            .read_if(self.tools().ok().map(|tools| Effect::Package(tools.package.to_owned())))
            .read_if(path_effect(&self.device));
        let by_label = self.label.as_ref().map(|label| format!("/dev/disk/by-label/{label}"));
        effects.provides.extend(
            by_label
                .iter()
                .chain([&self.device])
                .filter_map(|path| path_effect(path)),
        );
        effects
    }
}
