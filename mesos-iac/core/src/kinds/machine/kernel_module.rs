use crate::kinds::File;
use crate::kinds::files::multi_file;
use crate::kinds::files::rendered::root_owned_file;
use crate::kinds::prelude::*;
use std::collections::BTreeMap;

/// Name of the diff property that shows whether the module is loaded in the running kernel.
const LOADED_PROPERTY: &str = "loaded";

/// A kernel module; see [`kernel_module()`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.kernel-module", key = name)]
pub struct KernelModule {
    name: String,
    /// The desired state in the running kernel: `true` for loaded, `false` for unloaded, or `None` if that state is
    /// unmanaged.
    loaded: Option<bool>,
    /// The module's configuration files, one in `/etc/modprobe.d` and one in `/etc/modules-load.d`.
    files: [File; 2],
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Loaded,
    Blacklisted,
    Absent,
}

/// Ensures that a kernel module is loaded now and after each boot, or is blocked from loading.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// let bridge = cx.add(kernel_module("br_netfilter"));
/// cx.add(sysctl("net.bridge.bridge-nf-call-iptables").value(1).after(bridge));
/// cx.add(kernel_module("nf_conntrack").option("hashsize", 65536));
/// cx.add(kernel_module("usb-storage").blacklist());
/// # Ok(())
/// # }
/// ```
///
/// The settings are stored as `60-NAME.conf` in `/etc/modules-load.d` and `/etc/modprobe.d`. The initial RAM disk is
/// not rebuilt. A module that is built into the kernel counts as loaded. Pruning removes the files, but does not unload
/// the module. If `modprobe` fails, the files are restored. In a sandbox, only the files are managed.
#[derive(Debug, Clone, Builder)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
#[builder(kernel_module, standalone)]
pub struct KernelModuleBuilder {
    // The kernel treats `-` and `_` in module names as the same character.
    #[param(argument, map = |name: String| name.replace('-', "_"))]
    name: String,
    #[param(skip, default = State::Loaded)]
    state: State,
    /// Manages only the configuration files, without loading or unloading the module now.
    boot_only: bool,
    #[param(skip)]
    options: BTreeMap<String, String>,
    deferred_error: DeferredError,
}

#[reference]
impl KernelModuleBuilder {
    /// Sets a parameter of the module. If the module is already loaded, the new value takes effect the next time the
    /// module is loaded.
    pub fn option<D>(mut self, name: impl Text<D>, value: impl ToString) -> Self {
        let name = name.as_text();
        self.deferred_error.catch(check_word("module parameter", name, "_-."));
        self.options.insert(name.to_owned(), value.to_string());
        self
    }

    /// Ensures that the module is not loaded, and cannot be loaded by hardware detection or `modprobe`.
    pub const fn blacklist(mut self) -> Self {
        self.state = State::Blacklisted;
        self
    }

    /// Ensures that the module is not loaded, and that its two configuration files do not exist.
    pub const fn absent(mut self) -> Self {
        self.state = State::Absent;
        self
    }
}

impl Declare for KernelModuleBuilder {
    type Out = KernelModule;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        Ok(ResourceId::new("core.kernel-module", &*self.name)?)
    }

    fn build(self, host: &HostView<'_>) -> Result<KernelModule> {
        let name = self.name;
        check_word("kernel module", &name, "_-")?;
        self.deferred_error.check()?;
        let mut options = Vec::new();
        for (option, value) in &self.options {
            if value.is_empty() || value.contains(|c: char| c.is_control() || "\"\\".contains(c)) {
                let expected = "one line without quotes and backslashes";
                return Err(invalid_error(
                    &format!("value of the module parameter {option}"),
                    value,
                    expected,
                ));
            }
            let quote = if value.contains(' ') { "\"" } else { "" };
            options.push(format!("{option}={quote}{value}{quote}"));
        }
        let settings = match self.state {
            State::Loaded => (!options.is_empty()).then(|| format!("options {name} {}\n", options.join(" "))),
            _ if !options.is_empty() => {
                return Err(Error::message(format!(
                    "invalid kernel module {name}: `.option(…)` cannot be combined with `.blacklist()` or `.absent()`"
                )));
            }
            State::Blacklisted => Some(format!("blacklist {name}\ninstall {name} /bin/false\n")),
            State::Absent => None,
        };
        let file = |directory: &str, content: Option<String>| {
            let path = format!("/etc/{directory}/60-{name}.conf");
            match content {
                Some(content) => root_owned_file(&path).content(content).build(host),
                None => Ok(File::absent_at(AbsPath::new(path)?)),
            }
        };
        let is_loaded = self.state == State::Loaded;
        let at_boot = is_loaded.then(|| format!("{name}\n"));
        Ok(KernelModule {
            files: [file("modprobe.d", settings)?, file("modules-load.d", at_boot)?],
            loaded: (!self.boot_only).then_some(is_loaded),
            name,
        })
    }
}

impl KernelModule {
    fn is_built_in(&self, system: &dyn ReadSystem) -> Result<bool> {
        if exists(system, format!("/sys/module/{}", self.name))? {
            return Ok(true);
        }
        // Search `modules.builtin` too, because built-in modules without parameters have no directory in `/sys/module`.
        let release = read_text(system, "/proc/sys/kernel/osrelease")?.unwrap_or_default();
        let list = read_text(system, format!("/lib/modules/{}/modules.builtin", release.trim()))?.unwrap_or_default();
        Ok(list.replace('-', "_").contains(&format!("/{}.ko\n", self.name)))
    }

    fn compare_loaded(&self, desired: bool, diff: &mut Diff, system: &dyn ReadSystem) -> Result<()> {
        let modules = read_text(system, "/proc/modules")?.unwrap_or_default();
        let is_listed = modules.lines().any(|line| line.split(' ').next() == Some(&self.name));
        if !is_listed && self.is_built_in(system)? {
            return match desired {
                true => Ok(()),
                false => Err(Error::message(format!(
                    "cannot unload the module {}: it is built into the kernel",
                    self.name
                ))),
            };
        }
        if desired && !is_listed {
            // The name may be an alias of a module that is loaded under its real name. In that case, the dry run of
            // `modprobe` prints no steps, and nothing needs to change.
            let steps = run_read_only(system, &["modprobe", "--dry-run", "--verbose", &self.name])?;
            if steps.ended != Ended::Exit(0) {
                return Err(missing_error("kernel module", &self.name));
            }
            if steps.stdout.is_empty() {
                return Ok(());
            }
        }
        diff.compare(LOADED_PROPERTY, Some(is_listed), Some(desired));
        Ok(())
    }
}

impl Pruning for KernelModule {
    fn leftover(&self, system: &dyn ReadSystem) -> Option<AbsPath> {
        empty_directory(system, "/etc/modprobe.d").or_else(|| empty_directory(system, "/etc/modules-load.d"))
    }
}

impl Converge for KernelModule {
    fn declares_absence(&self) -> bool {
        !self.files.iter().any(File::is_present)
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        for file in &self.files {
            multi_file::compare(file, &mut diff, system)?;
        }
        if let Some(desired) = self.loaded
            && is_real_host(system)?
        {
            self.compare_loaded(desired, &mut diff, system)?;
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        multi_file::revert_on_error(self.files.iter(), system, || {
            for file in &self.files {
                if file.is_present() {
                    create_parents(system, file.path())?;
                }
                multi_file::apply(file, diff, system)?;
            }
            match self.loaded.filter(|_| diff.has(LOADED_PROPERTY)) {
                Some(true) => run(system, &["modprobe", &self.name]),
                Some(false) => run(system, &["modprobe", "--remove", &self.name]),
                None => Ok(()),
            }
        })
    }

    fn creates(&self, _: &dyn ReadSystem, diff: &Diff, _: bool) -> Result<bool> {
        Ok(diff.changes.iter().any(|change| change.from == Shown::Absent))
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        self.files.iter().any(File::is_present).then(|| {
            Box::new(Self {
                name: self.name.clone(),
                loaded: None,
                files: self.files.each_ref().map(|file| File::absent_at(file.path().clone())),
            }) as _
        })
    }

    fn pruning(&self) -> Option<&dyn Pruning> {
        Some(self)
    }

    fn programs(&self) -> Vec<&str> {
        (self.loaded == Some(true)).then_some("modprobe").into_iter().collect()
    }

    fn effects(&self) -> Effects {
        let mut effects = Effects::none().read(Effect::Package("kmod".to_owned()));
        effects
            .writes
            .extend(self.files.iter().map(|file| Effect::Path(file.path().clone())));
        effects
    }
}
