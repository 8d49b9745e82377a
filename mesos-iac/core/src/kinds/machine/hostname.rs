use crate::kinds::File;
use crate::kinds::files::multi_file;
use crate::kinds::files::rendered::root_owned_file;
use crate::kinds::prelude::*;

/// Name of the diff property for the host name of the running kernel.
const RUNNING_NAME_PROPERTY: &str = "now";

/// The name that a machine uses for itself; see [`hostname()`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.hostname", key = name)]
pub struct Hostname {
    name: String,
    file: File,
}

/// Builder for a [`Hostname`]; see [`hostname()`].
#[derive(Debug, Clone)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
pub struct HostnameBuilder(String);

/// Ensures that the machine has the given host name, now and after each boot.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(hostname("db-1.example.org"));
/// # Ok(())
/// # }
/// ```
///
/// The name is stored in `/etc/hostname`; `/etc/hosts` is not changed. If the host uses cloud-init, set
/// `preserve_hostname: true` in the cloud-init configuration. Otherwise, cloud-init replaces the name at boot. The host
/// keeps the name if the resource is removed from the definition.
#[reference]
pub fn hostname(name: impl Into<String>) -> HostnameBuilder {
    HostnameBuilder(name.into())
}

impl Declare for HostnameBuilder {
    type Out = Hostname;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        Ok(ResourceId::new("core.hostname", &*self.0)?)
    }

    fn build(self, host: &HostView<'_>) -> Result<Hostname> {
        let name = self.0;
        let is_label = |label: &str| {
            (1..=63).contains(&label.len())
                && label.trim_matches('-') == label
                && label.chars().all(|c| c.is_ascii_alphanumeric() || c == '-')
        };
        if name.len() > 64 || !name.split('.').all(is_label) {
            let expected = "at most 64 characters: labels of letters, digits and inner `-`, separated by dots";
            return Err(invalid_error("host name", &name, expected));
        }
        let file = root_owned_file("/etc/hostname")
            .content(format!("{name}\n"))
            .build(host)?;
        Ok(Hostname { name, file })
    }
}

impl Converge for Hostname {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        multi_file::compare(&self.file, &mut diff, system)?;
        if is_real_host(system)? {
            let current = read_text(system, "/proc/sys/kernel/hostname")?.unwrap_or_default();
            diff.compare(RUNNING_NAME_PROPERTY, Some(current.trim()), Some(&self.name));
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        multi_file::apply(&self.file, diff, system)?;
        match diff.has(RUNNING_NAME_PROPERTY) {
            false => Ok(()),
            // Prefer `hostname`, because `hostnamectl` needs D-Bus. Minimal rpm systems lack `hostname`, so
            // `hostnamectl` is the fallback.
            true if system.has_program("hostname")? => run(system, &["hostname", &self.name]),
            true => run(system, &["hostnamectl", "set-hostname", "--transient", &self.name]),
        }
    }

    fn image(&self, system: &dyn ReadSystem) -> Result<Option<String>> {
        multi_file::digest([&self.file], system).map(Some)
    }

    fn creates(&self, _: &dyn ReadSystem, _: &Diff, _: bool) -> Result<bool> {
        Ok(false)
    }

    fn pruning(&self) -> Option<&dyn Pruning> {
        Some(self)
    }

    fn effects(&self) -> Effects {
        Effects::none().write(Effect::Path(self.file.path().clone()))
    }
}

impl Pruning for Hostname {
    fn is_one_per_host(&self) -> bool {
        true
    }
}
