use super::signature::Signature;
use crate::kinds::prelude::*;

/// Ensures that an LVM volume group exists and contains the given devices.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(package("lvm2"));
/// cx.add(volume_group("data").device("/dev/vdb").device("/dev/vdc"));
/// # Ok(())
/// # }
/// ```
///
/// The group never shrinks. New devices are added, and undeclared devices stay in the group. If a device has been
/// enlarged, its physical volume is resized. The resource fails if a declared device holds other data or belongs to
/// another group. Pruning never removes a group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, Resource, Builder)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.volume-group", key = name)]
#[resource(keep = "it may hold data; to delete the group, run `vgremove`")]
#[builder(volume_group, check = validate)]
pub struct VolumeGroup {
    #[param(argument)]
    name: String,
    /// Adds a disk or partition as a physical volume.
    #[param(each = device)]
    devices: Vec<String>,
    /// Sets the size of the extents of a new group, such as `16M`. LVM's default is `4M`.
    #[param(method = extent_size(size))]
    extent_size: Option<String>,
}

/// Validates the name of a volume group or logical volume.
pub(super) fn check_lvm_name(label: &str, name: &str) -> Result<()> {
    check_word(label, name, "+_.-")
}

/// A row of `pvs`, `vgs` or `lvs` output: the object's name or UUID, its volume group, and `N` numbers.
pub(super) struct ReportRow<const N: usize> {
    pub(super) name: String,
    pub(in crate::kinds) group: String,
    pub(super) numbers: [u64; N],
}

/// Runs `pvs`, `vgs` or `lvs` and returns the parsed rows. Sizes are in bytes.
pub(super) fn query_lvm_report<const N: usize>(
    system: &dyn ReadSystem,
    command: &str,
    columns: &str,
) -> Result<Vec<ReportRow<N>>> {
    let words = [
        "lvm",
        command,
        "--noheadings",
        "--nosuffix",
        "--units=b",
        "--separator=|",
        "-o",
        columns,
    ];
    let parse = |line: &str| {
        let mut fields = line.trim().split('|');
        let (name, group) = (fields.next()?.to_owned(), fields.next()?.to_owned());
        let numbers: Vec<u64> = fields.map(|field| field.parse().ok()).collect::<Option<_>>()?;
        let numbers = numbers.try_into().ok()?;
        Some(ReportRow { name, group, numbers })
    };
    let text = query(system, &words)?;
    let rows = text.lines().filter(|line| line.contains('|'));
    rows.map(|line| parse(line).ok_or_else(|| invalid_error(&format!("output of `{command}`"), line, columns)))
        .collect()
}

impl Converge for VolumeGroup {
    fn validate(&self) -> Result<()> {
        check_lvm_name("volume group", &self.name)?;
        if self.devices.is_empty() {
            return Err(Error::message(format!(
                "incomplete volume group {}: `.device(…)` is required",
                self.name
            )));
        }
        for device in &self.devices {
            if !device.starts_with('«') {
                AbsPath::new(with_sample_values(device))?;
            }
        }
        match &self.extent_size {
            Some(size) if !parse_size(size).is_some_and(u64::is_power_of_two) => Err(invalid_error(
                "extent size",
                size,
                "a power of two with a unit, such as `16M`",
            )),
            _ => Ok(()),
        }
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        if !is_real_host(system)? {
            compare_simulated(self, Some(self.devices.join(", ")), &mut diff, system)?;
            return Ok(diff.into());
        }
        let volumes = query_lvm_report(
            system,
            "pvs",
            "pv_name,vg_name,pv_size,dev_size,pe_start,vg_extent_size",
        )?;
        if !volumes.iter().any(|volume| volume.group == self.name) {
            diff.push("exists", Shown::Absent, true);
        }
        for device in &self.devices {
            let real = real_path(system, device);
            let volume = volumes.iter().find(|volume| real_path(system, &volume.name) == real);
            let problem = match volume {
                Some(volume) if volume.group == self.name => {
                    let [size, device_size, start, extent] = volume.numbers;
                    // Treat the device as enlarged only if at least one more extent fits. The LVM metadata takes
                    // `start` bytes at the beginning of the device. Count those bytes twice, because the end of the
                    // device may hold a second copy.
                    if device_size >= size + 2 * start + extent {
                        diff.push(device, format_size(size), "the whole device");
                    }
                    continue;
                }
                Some(volume) if volume.group.is_empty() => None,
                Some(volume) => Some(format!("it belongs to the group {}", volume.group)),
                None => Signature::read(system, device)?
                    .describe_content()
                    .map(|content| describe_occupied_device(&content)),
            };
            if let Some(problem) = problem {
                let name = &self.name;
                return Err(Error::message(format!(
                    "cannot add {device} to the volume group {name}: {problem}"
                )));
            }
            diff.push(device, Shown::Absent, "a physical volume");
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        if apply_simulated(self, diff, system)? {
            return Ok(());
        }
        let mut added = Vec::new();
        for device in &self.devices {
            match diff.change(device) {
                Some(change) if change.from == Shown::Absent => added.push(device.as_str()),
                Some(_) => run(system, &["lvm", "pvresize", device])?,
                None => {}
            }
        }
        if added.is_empty() {
            return Ok(());
        }
        let extent = self.extent_size.as_deref().and_then(parse_size);
        let extent = extent.map(|bytes| format!("--physicalextentsize={bytes}b"));
        let mut words = vec!["lvm"];
        match diff.has("exists") {
            true => words.extend(["vgcreate"].into_iter().chain(extent.as_deref())),
            false => words.push("vgextend"),
        }
        words.push(&self.name);
        words.extend(added);
        run(system, &words)
    }

    fn programs(&self) -> Vec<&str> {
        vec!["lvm"]
    }

    fn effects(&self) -> Effects {
        let mut effects = Effects::none().read(Effect::Package("lvm2".to_owned()));
        for device in &self.devices {
            effects = effects
                .write(Effect::Setting(format!("content of {device}")))
                .read_if(path_effect(device));
        }
        effects.provides.extend(path_effect(&format!("/dev/{}", self.name)));
        effects
    }
}

fn describe_occupied_device(content: &str) -> String {
    match content {
        "LVM2_member" => "it is a physical volume that LVM does not list; import its group with \
                 `vgimportdevices`, or check the filters in lvm.conf"
            .to_owned(),
        _ => format!("it contains {content}; if the data is not needed, erase it with `wipefs`"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hidden_physical_volume_is_not_offered_for_erasing() {
        let text = describe_occupied_device("LVM2_member");
        assert!(text.contains("vgimportdevices") && !text.contains("wipefs"), "{text}");
    }
}
