use crate::kinds::files::rendered::{RenderedFile, declare_rendered_file};
use crate::kinds::prelude::*;

/// Ensures that apt prefers certain versions of packages. Declares the [`File`](crate::kinds::File)
/// `/etc/apt/preferences.d/NAME`.
///
/// The name may contain only letters, digits, `-` and `_`.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// // Install 0.22 even if this is a downgrade.
/// cx.add(apt_pin("mesos").package("mesos").version("0.22.*").priority(1001));
/// // Install packages from this host only if no other repository has them.
/// cx.add(apt_pin("mesosphere").package("*").origin("repos.example.com").priority(100));
/// # Ok(())
/// # }
/// ```
///
/// Packages are installed after all pins are in place. A pin does not change packages that are already installed,
/// unless [`package`](crate::kinds::package()) requires another version.
#[derive(Debug, Clone, Builder)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
#[builder(apt_pin, standalone)]
pub struct AptPinBuilder {
    #[param(argument)]
    name: String,
    /// Ensures that the apt pin does not exist.
    #[param(absent)]
    present: bool,
    /// Applies the pin to a package: a name, a pattern such as `mesos-*`, or `*` for all packages.
    #[param(each = package(name), parse = |name| validate_single_line("apt pin package", name))]
    packages: Vec<String>,
    #[param(skip)]
    pin: Option<String>,
    /// Sets the priority of the selected versions.
    ///
    /// apt prefers the version with the highest priority. By default, the installed version has priority 100, and
    /// available versions have 500. A negative priority prevents the installation. With a priority above 1000, apt also
    /// downgrades packages.
    priority: Option<i16>,
    deferred_error: DeferredError,
}

#[reference]
impl AptPinBuilder {
    /// Selects the versions that match a pattern, such as `1.11.*`.
    pub fn version<D>(self, version: impl Text<D>) -> Self {
        let version = version.as_text();
        self.set_pin("version", version)
    }

    /// Selects the versions that come from this repository host.
    pub fn origin<D>(self, host: impl Text<D>) -> Self {
        let host = host.as_text();
        // Quote the host, because apt would read some unquoted names as keywords.
        let host = host.trim_matches('"');
        self.set_pin("origin", &format!("\"{host}\""))
    }

    /// Selects the versions that come from a release with these properties, such as `o=Debian,n=bookworm`.
    pub fn release<D>(self, properties: impl Text<D>) -> Self {
        let properties = properties.as_text();
        self.set_pin("release", properties)
    }

    fn set_pin(mut self, criterion: &str, value: &str) -> Self {
        let value = self
            .deferred_error
            .catch(validate_single_line(&format!("apt pin {criterion}"), value));
        if self.pin.is_some() {
            let conflict = Error::message(format!(
                "invalid apt pin {}: `.{criterion}(…)` conflicts with an earlier `.version(…)`, `.origin(…)` or `.release(…)`",
                self.name
            ));
            self.deferred_error.catch(Err::<(), _>(conflict));
        }
        self.pin = value.map(|value| format!("{criterion} {value}"));
        self
    }
}

declare_rendered_file!(AptPinBuilder);

impl RenderedFile for AptPinBuilder {
    fn path(&self) -> Result<AbsPath> {
        validate_config_file_name("apt pin", &self.name, "-_")?;
        Ok(AbsPath::new(format!("/etc/apt/preferences.d/{}", self.name))?)
    }

    fn is_present(&self) -> bool {
        self.present
    }

    fn render_content(self) -> Result<String> {
        self.deferred_error.check()?;
        let incomplete = |missing: &str| Error::message(format!("incomplete apt pin {}: {missing}", self.name));
        let pin = self
            .pin
            .ok_or_else(|| incomplete("one of `.version(…)`, `.origin(…)` and `.release(…)` is required"))?;
        let priority = self.priority.filter(|priority| *priority != 0);
        let priority = priority.ok_or_else(|| incomplete("a `.priority(…)` other than 0 is required"))?;
        if self.packages.is_empty() {
            return Err(incomplete(
                "`.package(…)` is required; `.package(\"*\")` selects all packages",
            ));
        }
        let packages = self.packages.join(" ");
        Ok(format!("Package: {packages}\nPin: {pin}\nPin-Priority: {priority}\n"))
    }
}
