use crate::kinds::File;
use crate::kinds::files::multi_file;
use crate::kinds::files::rendered::root_owned_file;
use crate::kinds::prelude::*;
use crate::sort::OrderBy as _;
use std::collections::BTreeMap;

/// Directory in which the kernel exposes its parameters.
const PROC_SYS: &str = "/proc/sys";

/// Name of the diff property for the value in the running kernel.
const RUNNING_VALUE_PROPERTY: &str = "now";

/// A kernel parameter; see [`sysctl()`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.sysctl", key = name)]
pub struct Sysctl {
    name: String,
    value: String,
    file: File,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_optional: bool,
}

/// Ensures that a kernel parameter has the given value, now and after each boot.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(sysctl("vm.swappiness").value(1));
/// cx.add(sysctl("net.ipv4.ip_local_port_range").value("32768 57344"));
/// # Ok(())
/// # }
/// ```
///
/// If the name of a network interface contains a dot, write that dot as `/`: `net.ipv4.conf.eth0/100.rp_filter`. A
/// parameter that the kernel does not know is an error.
///
/// The value is set with `sysctl` and stored in `/etc/sysctl.d/60-NAME.conf`. A file whose name sorts later, such as
/// `99-sysctl.conf`, can override the value at boot. The next run then sets the value again. If a run is reverted or
/// the resource is removed from the definition, the kernel keeps the declared value until the next boot. In a sandbox,
/// only the file is written.
#[derive(Debug, Clone, Builder)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
#[builder(sysctl, standalone)]
pub struct SysctlBuilder {
    #[param(argument)]
    name: String,
    #[param(skip)]
    value: Option<String>,
    /// Accepts a kernel that lacks the parameter. The file is still written, and a boot ignores it without an error.
    #[param(method = if_supported)]
    is_optional: bool,
    deferred_error: DeferredError,
}

#[reference]
impl SysctlBuilder {
    /// Sets the value: a number or text. Whitespace between words is reduced to one space.
    pub fn value(mut self, value: impl ToString) -> Self {
        let value = self
            .deferred_error
            .catch(validate_single_line("sysctl value", &value.to_string()));
        self.value = value.map(|value| normalize_whitespace(&value));
        self
    }
}

fn normalize_whitespace(value: &str) -> String {
    value.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Returns whether `current`, as the kernel prints it, means the same as `desired`. The kernel prints numbers in
/// decimal, and sorts and merges lists such as `9000,8080-8090`. `desired` may omit trailing numbers: `4 4` matches a
/// current value of `4 4 1 7`.
fn is_same_value(current: &str, desired: &str) -> bool {
    if current == desired {
        return true;
    }
    if let (Some(current), Some(desired)) = (parse_number(current), parse_number(desired)) {
        return current == desired;
    }
    if let (Some(current), Some(desired)) = (parse_ranges(current), parse_ranges(desired)) {
        return current == desired;
    }
    let mut current = current.split(' ').map(parse_number);
    desired
        .split(' ')
        .map(parse_number)
        .all(|number| number.is_some() && current.next() == Some(number))
}

/// Parses a number as the kernel does: decimal, hexadecimal (`0x…`) or octal (`0…`).
fn parse_number(text: &str) -> Option<i128> {
    let (sign, digits) = text.strip_prefix('-').map_or((1, text), |digits| (-1, digits));
    let number = match digits.strip_prefix("0x").or_else(|| digits.strip_prefix("0X")) {
        Some(digits) => i128::from_str_radix(digits, 16),
        None if digits.len() > 1 && digits.starts_with('0') => i128::from_str_radix(digits, 8),
        None => digits.parse(),
    };
    number.ok().map(|number| sign * number)
}

/// Parses a list of numbers and ranges. Sorts the ranges, and merges those that touch or overlap.
fn parse_ranges(list: &str) -> Option<Vec<(u64, u64)>> {
    let range = |part: &str| {
        let (first, last) = part.split_once('-').unwrap_or((part, part));
        Some((first.parse().ok()?, last.parse().ok()?))
    };
    let mut parts: Vec<(u64, u64)> = list.split(',').map(range).collect::<Option<_>>()?;
    parts.order();
    let mut joined: Vec<(u64, u64)> = Vec::new();
    for (first, last) in parts {
        match joined.last_mut() {
            Some(before) if first <= before.1.saturating_add(1) => before.1 = before.1.max(last),
            _ => joined.push((first, last)),
        }
    }
    Some(joined)
}

/// Validates the name of a kernel parameter. Dots separate its parts, so a literal dot within a part is written as `/`.
fn check_name(name: &str) -> Result<()> {
    let is_part = |part: &str| {
        !part.is_empty()
            && part.chars().all(|c| c.is_ascii_alphanumeric() || "_-/".contains(c))
            && !part.starts_with(['/', '-'])
    };
    if name.contains('.') && name.len() <= 200 && name.split('.').all(is_part) {
        return Ok(());
    }
    Err(Error::message(format!(
        "invalid kernel parameter {name:?}: expected a name such as `vm.swappiness`; if an interface name contains \
         a dot, replace that dot with `/`"
    )))
}

impl Declare for SysctlBuilder {
    type Out = Sysctl;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        Ok(ResourceId::new("core.sysctl", &*self.name)?)
    }

    fn build(self, host: &HostView<'_>) -> Result<Sysctl> {
        check_name(&self.name)?;
        self.deferred_error.check()?;
        let value = self.value.ok_or_else(|| {
            Error::message(format!(
                "incomplete kernel parameter {}: `.value(…)` is required",
                self.name
            ))
        })?;
        let path = format!("/etc/sysctl.d/60-{}.conf", self.name.replace('/', "_"));
        let file = root_owned_file(&path)
            .content(format!(
                "{}{} = {value}\n",
                if self.is_optional { "-" } else { "" },
                self.name
            ))
            .build(host)?;
        Ok(Sysctl {
            name: self.name,
            value,
            file,
            is_optional: self.is_optional,
        })
    }
}

impl Sysctl {
    /// Returns the path of the parameter in `/proc/sys`.
    fn proc_sys_path(&self) -> Result<AbsPath> {
        let parts: Vec<String> = self.name.split('.').map(|part| part.replace('/', ".")).collect();
        Ok(AbsPath::new(format!("{PROC_SYS}/{}", parts.join("/")))?)
    }

    /// Returns the value in the running kernel.
    fn current_value(&self, system: &dyn ReadSystem) -> Result<String> {
        let value = system
            .read(&self.proc_sys_path()?)?
            .ok_or_else(|| SystemError::Missing {
                what: "kernel parameter".into(),
                name: self.name.clone(),
            })?;
        Ok(normalize_whitespace(&String::from_utf8_lossy(&value)))
    }
}

impl Converge for Sysctl {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        multi_file::compare(&self.file, &mut diff, system)?;
        let required = if self.is_optional {
            self.proc_sys_path()?
        } else {
            AbsPath::new(PROC_SYS)?
        };
        if system.entry(&required)?.is_some() {
            let current = self.current_value(system)?;
            if !is_same_value(&current, &self.value) {
                diff.push(RUNNING_VALUE_PROPERTY, current, self.value.clone());
            }
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        multi_file::apply(&self.file, diff, system)?;
        if diff.has(RUNNING_VALUE_PROPERTY) {
            // The value needs no quotes, because no shell is involved.
            let setting = format!("{}={}", self.name, self.value);
            system.run_checked(&invoke(["sysctl", "--quiet", "--write", &setting])?)?;
            let stored = self.current_value(system)?;
            if !is_same_value(&stored, &self.value) {
                return Err(Error::message(format!(
                    "cannot set {} to {:?}: the kernel changed the value to {stored:?}; declare a value that the \
                     kernel accepts unchanged",
                    self.name, self.value
                )));
            }
        }
        Ok(())
    }

    fn image(&self, system: &dyn ReadSystem) -> Result<Option<String>> {
        multi_file::digest([&self.file], system).map(Some)
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        Some(Box::new(File::absent_at(self.file.path().clone())))
    }

    fn verification(&self) -> Option<&dyn Verification> {
        Some(self)
    }

    fn effects(&self) -> Effects {
        Effects::none()
            .write(Effect::Path(self.file.path().clone()))
            .read(Effect::Package("procps".to_owned()))
    }

    fn simulation(&self) -> Option<&dyn Simulation> {
        Some(self)
    }
}

impl Simulation for Sysctl {
    fn kernel_parameter(&self) -> Option<&str> {
        Some(&self.name)
    }
}

/// Returns the value of each parameter after a boot, with the file that sets it last.
fn read_values_at_boot(system: &dyn ReadSystem) -> Result<BTreeMap<String, (String, String)>> {
    let mut files = BTreeMap::new();
    // A file hides those with the same name in the directories before it.
    for directory in ["/lib", "/usr/lib", "/usr/local/lib", "/run", "/etc"].map(|top| format!("{top}/sysctl.d")) {
        let names = system
            .list(&system.resolve(&AbsPath::new(&directory)?)?)?
            .unwrap_or_default();
        let names = names.into_iter().filter(|name| name.strip_suffix(".conf").is_some());
        files.extend(names.map(|name| (name.clone(), format!("{directory}/{name}"))));
    }
    let mut values = BTreeMap::new();
    for file in files.into_values() {
        // A link to `/dev/null` cannot be read as a file.
        let text = read_text(system, &file).ok().flatten().unwrap_or_default();
        for (name, value) in text.lines().filter_map(|line| line.split_once('=')) {
            values.insert(
                name.trim().trim_start_matches('-').replace('/', "."),
                (normalize_whitespace(value), file.clone()),
            );
        }
    }
    Ok(values)
}

impl Verification for Sysctl {
    fn warnings(&self, system: &dyn ReadSystem) -> Result<Vec<String>> {
        let values = system.read_once("sysctl.d", || read_values_at_boot(system))?;
        let later = values
            .get(&self.name.replace('/', "."))
            .filter(|(value, _)| !is_same_value(value, &self.value));
        Ok(Vec::from_iter(later.map(|(value, file)| {
            format!("each boot sets it to {value}, because {file} is read later; change or override that file")
        })))
    }

    fn fails_with_warnings(&self) -> bool {
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn validates_names_and_normalizes_values() {
        for name in [
            "vm.swappiness",
            "net.ipv4.conf.eth0/100.rp_filter",
            "kernel.core_pattern",
        ] {
            check_name(name).unwrap();
        }
        for name in ["swappiness", "", "vm..x", "../etc/passwd", "vm.x y", "-w.x", "vm./x"] {
            assert!(check_name(name).is_err(), "{name}");
        }
        assert_eq!(normalize_whitespace(" 4096\t87380   6291456\n"), "4096 87380 6291456");
    }

    #[test]
    fn compares_values_as_the_kernel_stores_them() {
        for (current, desired) in [
            ("8080,9000", "9000,8080"),
            ("8080-8082,9000", "8081-8082,9000,8080"),
            ("65", "0x41"),
            ("8", "010"),
            ("-1", "-1"),
            ("4 4 1 7", "4"),
            ("4096 131072 6291456", "4096 131072"),
            ("|/bin/core %p", "|/bin/core %p"),
        ] {
            assert!(is_same_value(current, desired), "{current} {desired}");
        }
        for (current, desired) in [
            ("8080", "8080,9000"),
            ("8080-8082", "8080,8082"),
            ("", "8080"),
            ("4 4", "4 4 1"),
            ("core %p", "core"),
            ("1", "-1"),
        ] {
            assert!(!is_same_value(current, desired), "{current} {desired}");
        }
    }
}
