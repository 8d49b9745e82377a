use super::fstab::{self, FSTAB, FstabEntry, unescape};
use super::signature::Signature;
use crate::kinds::prelude::*;

/// Wildcard that selects all swap areas when it is passed as the path.
const ALL_AREAS: &str = "*";

/// Name of the diff property for the swap file, or for the swap signature of a device.
const AREA_PROPERTY: &str = "swap area";

/// Name of the diff property that shows whether the kernel currently uses the swap area.
const ACTIVE_PROPERTY: &str = "active";

const MEBIBYTE: u64 = 1 << 20;

/// Ensures that a file or device is used as swap space, now and after each boot.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(swap("/swapfile").size("2G"));
/// cx.add(swap("/dev/vdc").priority(10));
/// # Ok(())
/// # }
/// ```
///
/// A device is formatted only if `blkid` finds no content on it, such as a file system. An existing file must already
/// be a swap file. `swap("*").absent()` turns off all swap areas and removes their entries from `/etc/fstab`, but
/// deletes no files. In a sandbox, only the entry in `/etc/fstab` is managed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, Resource, Builder)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.swap", key = path)]
#[builder(swap, check = validate)]
pub struct Swap {
    #[param(argument, map = normalize_path)]
    path: String,
    /// Ensures that the swap area is turned off and has no entry in `/etc/fstab`. If the area is a file, the file is
    /// deleted.
    #[param(absent)]
    present: bool,
    /// Sets the size of a swap file, such as `512M` or `2G`. An existing file of a different size is replaced. If the
    /// replacement fails, the old file is activated again.
    size: Option<String>,
    /// Sets the priority, from 0 to 32767. The kernel uses areas with a higher priority first.
    priority: Option<u16>,
    /// Manages the swap file or device and its entry in `/etc/fstab`, but never turns swapping on or off.
    fstab_only: bool,
}

impl Swap {
    fn read_signature(&self, system: &dyn ReadSystem) -> Result<Option<Signature>> {
        let is_readable = self.path != ALL_AREAS && is_real_host(system)? && exists(system, &self.path)?;
        is_readable.then(|| Signature::read(system, &self.path)).transpose()
    }

    fn is_file(&self, system: &dyn ReadSystem) -> Result<bool> {
        let Ok(path) = AbsPath::new(&self.path) else {
            return Ok(false);
        };
        Ok(system.entry(&path)?.is_some_and(|entry| entry.kind == PathKind::File))
    }

    /// Like [`Swap::is_file`], but follows links.
    fn resolves_to_file(&self, system: &dyn ReadSystem) -> Result<bool> {
        let entry = system.entry(&system.resolve(&AbsPath::new(&self.path)?)?)?;
        Ok(entry.is_some_and(|entry| entry.kind == PathKind::File))
    }

    /// Returns whether `source`, the first field of a line in `/etc/fstab` or `/proc/swaps`, refers to this swap area.
    fn matches_source(&self, source: &str, signature: Option<&Signature>, system: &dyn ReadSystem) -> bool {
        match source.split_once('=') {
            _ if self.path == ALL_AREAS => true,
            Some((tag, value)) if !source.starts_with('/') => signature.is_some_and(|found| {
                let entry = || found.tag(&tag.replace("PART", "PART_ENTRY_").replace("_LABEL", "_NAME"));
                found.tag(tag).or_else(entry) == Some(value.trim_matches('"'))
            }),
            _ => real_path(system, source) == real_path(system, &self.path),
        }
    }

    /// Returns the path and priority of each active swap area that this resource manages. Reads `/proc/swaps`.
    fn active_areas(&self, system: &dyn ReadSystem) -> Result<Vec<(String, String)>> {
        let table = read_text(system, "/proc/swaps")?.unwrap_or_default();
        let areas = table.lines().skip(1).filter_map(|line| {
            let mut fields = line.split_ascii_whitespace();
            Some((unescape(fields.next()?).into_owned(), fields.next_back()?.to_owned()))
        });
        Ok(areas
            .filter(|(path, _)| self.matches_source(path, None, system))
            .collect())
    }

    /// Returns the desired `/etc/fstab` entry. This is normally the `current` entry, updated with the declared
    /// priority. If the area will be formatted, builds a new entry instead: `current` may name the area by UUID or
    /// label, and formatting changes both.
    fn desired_entry(&self, current: Option<&FstabEntry>, will_format: bool) -> Option<FstabEntry> {
        let mut entry = current.filter(|_| !will_format).cloned().unwrap_or_else(|| FstabEntry {
            source: self.path.clone(),
            target: "none".to_owned(),
            fstype: "swap".to_owned(),
            options: "sw".to_owned(),
            dump: 0,
            pass: 0,
        });
        if let Some(priority) = self.priority.map(|priority| format!("pri={priority}"))
            && !entry.options.split(',').any(|option| option == priority)
        {
            let others = entry.options.split(',').filter(|option| !option.starts_with("pri="));
            entry.options = others.chain([priority.as_str()]).collect::<Vec<_>>().join(",");
        }
        self.present.then_some(entry)
    }

    fn compare_area(&self, signature: Option<&Signature>, diff: &mut Diff, system: &dyn ReadSystem) -> Result<()> {
        let is_file = self.is_file(system)?;
        let size = self.size.as_deref().and_then(parse_size).map(format_size);
        let problem = match signature.map(Signature::describe_content) {
            Some(Some(content)) if content == "swap" && is_file && !self.present => {
                diff.push(AREA_PROPERTY, "a file", Shown::Absent);
                return Ok(());
            }
            _ if !self.present => return Ok(()),
            None if size.is_none() => {
                return Err(missing_error("swap device or file", &self.path));
            }
            None => {
                diff.compare(AREA_PROPERTY, None, size);
                return Ok(());
            }
            Some(_) if size.is_some() && !is_file => "`.size(…)` needs a regular file".to_owned(),
            Some(Some(content)) if content == "swap" => {
                if size.is_some() {
                    let bytes = query(system, &["stat", "--format=%s", &self.path])?;
                    diff.compare(AREA_PROPERTY, bytes.trim().parse().ok().map(format_size), size);
                }
                return Ok(());
            }
            Some(Some(content)) => format!("it contains {content}; if the data is not needed, erase it with `wipefs`"),
            Some(None) if self.resolves_to_file(system)? => {
                "it is not a swap file; if the data is not needed, delete the file".to_owned()
            }
            Some(None) => {
                diff.push(AREA_PROPERTY, Shown::Absent, "formatted");
                return Ok(());
            }
        };
        Err(Error::message(format!("cannot use {} for swap: {problem}", self.path)))
    }

    /// Creates the swap file. Writes it under a temporary name and then renames it, so that an interrupted run leaves
    /// no incomplete file at the final path.
    fn create_file(&self, bytes: u64, system: &dyn System) -> Result<()> {
        let draft = AbsPath::new(format!("{}.mesos-iac-new", self.path))?;
        let attributes = PathAttributes {
            mode: Some(Mode::SECRET),
            ..PathAttributes::UNMANAGED
        };
        let write = FileWrite {
            attributes: &attributes,
            ..FileWrite::new(b"")
        };
        system.replace_with_file(&draft, &write)?;
        // btrfs accepts a swap file only if copy-on-write is disabled (`+C`). Other file systems reject this attribute,
        // so ignore errors.
        drop(system.run(&invoke(["chattr", "+C", draft.as_str()])?));
        // Write the whole file with `dd`, because some file systems reject swap files whose blocks are allocated but
        // not written.
        let (output, count) = (format!("of={draft}"), format!("count={}", bytes / MEBIBYTE));
        let created = run(
            system,
            &[
                "dd",
                "if=/dev/zero",
                &output,
                "bs=1M",
                &count,
                "conv=fsync",
                "status=none",
            ],
        )
        .and_then(|()| run(system, &["mkswap", draft.as_str()]))
        .and_then(|()| run(system, &["mv", "-fT", draft.as_str(), &self.path]));
        system.remove(&draft)?;
        created
    }
}

/// Activates the swap areas again after a failed change, and returns the error to report.
fn reactivate_areas(areas: &[(String, String)], error: Error, system: &dyn System) -> Error {
    // Do not pass a negative priority to `swapon`, because the kernel assigns negative priorities itself.
    let restored = areas
        .iter()
        .try_for_each(|(path, priority)| match priority.starts_with('-') {
            true => run(system, &["swapon", path]),
            false => run(system, &["swapon", "--priority", priority, path]),
        });
    match restored {
        Ok(()) => error,
        Err(second) => Error::message(format!("{error}; the old swap file stays off: {second}")),
    }
}

impl Converge for Swap {
    merge_method!({
        path: equal, present: equal, priority: equal, fstab_only: equal, size: either,
    });

    fn validate(&self) -> Result<()> {
        if self.path != ALL_AREAS || self.present {
            AbsPath::new(&self.path)?;
        }
        if let Some(priority) = self.priority.filter(|priority| *priority > 32767) {
            return Err(invalid_error("swap priority", &priority.to_string(), "0-32767"));
        }
        let Some(size) = &self.size else { return Ok(()) };
        if self.path.starts_with("/dev/") {
            return Err(invalid_error(
                "swap file",
                &self.path,
                "a path outside `/dev`; a device takes no `.size(…)`",
            ));
        }
        let is_observed = find_placeholders(size).next().is_some();
        match is_observed || parse_size(size).is_some_and(|bytes| bytes % MEBIBYTE == 0) {
            true => Ok(()),
            false => Err(invalid_error(
                "swap size",
                size,
                "whole mebibytes, such as `512M` or `2G`",
            )),
        }
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        let (is_real, signature) = (is_real_host(system)?, self.read_signature(system)?);
        if is_real {
            self.compare_area(signature.as_ref(), &mut diff, system)?;
        }
        let is_own = |source: &str, _: &str, fstype: &str| {
            fstype == "swap" && self.matches_source(source, signature.as_ref(), system)
        };
        let entries = fstab::find(system, &is_own)?;
        let entry = self.desired_entry(entries.first(), diff.has(AREA_PROPERTY));
        fstab::compare(&entries, entry.as_ref(), &mut diff, system)?;
        let active = if is_real {
            self.active_areas(system)?
        } else {
            Vec::new()
        };
        match active.first() {
            Some(_) if self.fstab_only && diff.has(AREA_PROPERTY) => {
                return Err(Error::message(format!(
                    "cannot change the swap file {}: it is in use; remove `.fstab_only()`",
                    self.path
                )));
            }
            _ if self.fstab_only || !is_real => {}
            Some((_, priority)) if self.present => {
                let desired = self.priority.map(|priority| priority.to_string());
                diff.compare("priority", Some(priority.clone()), desired);
            }
            active => diff.compare(ACTIVE_PROPERTY, Some(active.is_some()), Some(self.present)),
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        let signature = self.read_signature(system)?;
        let is_own = |source: &str, _: &str, fstype: &str| {
            fstype == "swap" && self.matches_source(source, signature.as_ref(), system)
        };
        let entry = self.desired_entry(fstab::find(system, &is_own)?.first(), diff.has(AREA_PROPERTY));
        let is_switched = !self.fstab_only
            && [AREA_PROPERTY, ACTIVE_PROPERTY, "priority"]
                .iter()
                .any(|name| diff.has(name));
        let active = if is_switched {
            self.active_areas(system)?
        } else {
            Vec::new()
        };
        for (path, _) in &active {
            run(system, &["swapoff", path])?;
        }
        if diff.has(AREA_PROPERTY) {
            match self.size.as_deref().and_then(parse_size) {
                _ if !self.present => system.remove(&AbsPath::new(&self.path)?)?,
                Some(bytes) => self
                    .create_file(bytes, system)
                    .map_err(|error| reactivate_areas(&active, error, system))?,
                None => run(system, &["mkswap", &self.path])?,
            }
        }
        if is_switched && self.present {
            match self.priority {
                Some(priority) => run(system, &["swapon", "--priority", &priority.to_string(), &self.path])?,
                None => run(system, &["swapon", &self.path])?,
            }
        }
        if diff.has(FSTAB) {
            fstab::replace_entries(system, &is_own, entry.as_ref())?;
        }
        Ok(())
    }

    fn creates(&self, system: &dyn ReadSystem, diff: &Diff, _: bool) -> Result<bool> {
        let is_new = |property| diff.change(property).is_some_and(|change| change.from == Shown::Absent);
        let is_unused = self.fstab_only || diff.has(ACTIVE_PROPERTY) || !is_real_host(system)?;
        Ok(is_new(AREA_PROPERTY) || is_new(FSTAB) && is_unused && !self.is_file(system)?)
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        let absent = Self {
            present: false,
            ..self.clone()
        };
        self.present.then(|| Box::new(absent) as _)
    }

    fn touches(&self, diff: &Diff) -> Vec<AbsPath> {
        changed_files(diff)
    }

    fn verification(&self) -> Option<&dyn Verification> {
        Some(self)
    }

    fn effects(&self) -> Effects {
        Effects::none()
            .write(Effect::Setting(format!("content of {}", self.path)))
            .read_if(path_effect(FSTAB))
            .read_if(path_effect(&self.path))
            .removing(!self.present)
    }
}

impl Verification for Swap {
    fn warnings(&self, system: &dyn ReadSystem) -> Result<Vec<String>> {
        let table = read_text(system, "/proc/swaps")?
            .filter(|_| self.present)
            .unwrap_or_default();
        let mut warnings = Vec::new();
        for line in table.lines() {
            if let [device, "partition", kibibytes, ..] = line.split_ascii_whitespace().collect::<Vec<_>>()[..]
                && self.matches_source(device, None, system)
                && let (Ok(used), Ok(size)) = (
                    kibibytes.parse::<u64>(),
                    query(system, &["blockdev", "--getsize64", device])?
                        .trim()
                        .parse::<u64>(),
                )
                && size > used * 1024 + MEBIBYTE
            {
                warnings.push(format!(
                    "the device has grown to {}, but its swap area has not; run `swapoff` \
                 and `mkswap` for it, and apply again",
                    format_size(size)
                ));
            }
        }
        Ok(warnings)
    }
}
