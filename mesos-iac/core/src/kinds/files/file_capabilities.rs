use crate::kinds::prelude::*;

const CAPABILITY_ATTRIBUTE: &str = "security.capability";

/// The first 32-bit word of the extended attribute. It selects format revision 2, which has 64 bits per capability set.
/// The lowest bit of this word is reserved for the `effective` flag.
const REVISION_2_HEADER: u32 = 0x0200_0000;

/// The names of the Linux capabilities, ordered by bit number.
const CAPABILITY_NAMES: &str = "chown dac_override dac_read_search fowner fsetid kill setgid setuid setpcap linux_immutable \
    net_bind_service net_broadcast net_admin net_raw ipc_lock ipc_owner sys_module sys_rawio sys_chroot sys_ptrace \
    sys_pacct sys_admin sys_boot sys_nice sys_resource sys_time sys_tty_config mknod lease audit_write audit_control \
    setfcap mac_override mac_admin syslog wake_alarm block_suspend audit_read perfmon bpf checkpoint_restore";

/// The capabilities of a program; see [`file_capabilities()`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.file-capabilities", key = path)]
pub struct FileCapabilities {
    path: AbsPath,
    permitted: u64,
    inheritable: u64,
    is_effective: bool,
}

/// Ensures that a program has exactly the given Linux capabilities, like `setcap`.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(file_capabilities("/usr/local/bin/proxy").permitted(["cap_net_bind_service"]));
/// # Ok(())
/// # }
/// ```
///
/// The example is equivalent to `cap_net_bind_service=ep`. The file must exist. Symbolic links are followed. The host
/// does not need `setcap`. Sandboxes report the result as unknown.
///
/// A file loses its capabilities if a package replaces it. To restore them in the same run, declare them `.after(…)`
/// the package.
#[derive(Debug, Clone, Builder)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
#[builder(file_capabilities, standalone)]
pub struct FileCapabilitiesBuilder {
    #[param(argument)]
    path: String,
    #[param(skip)]
    permitted: u64,
    #[param(skip)]
    inheritable: u64,
    /// Omits the `setcap` flag `e` (effective). Use this for a program that activates its capabilities itself.
    #[param(method = not_effective, value = false, default = true)]
    is_effective: bool,
    /// Ensures that the file has no capabilities.
    #[param(absent)]
    present: bool,
    deferred_error: DeferredError,
}

#[reference]
impl FileCapabilitiesBuilder {
    /// Adds permitted capabilities (`p`), which every process that runs the program gets. Names are case-insensitive,
    /// and the prefix `cap_` is optional.
    pub fn permitted(mut self, names: impl IntoIterator<Item: AsRef<str>>) -> Self {
        self.permitted |= self.parse_capabilities(names);
        self
    }

    /// Adds capabilities that a process gets only if its parent can pass them on (the `setcap` flag `i`).
    pub fn inheritable(mut self, names: impl IntoIterator<Item: AsRef<str>>) -> Self {
        self.inheritable |= self.parse_capabilities(names);
        self
    }

    fn parse_capabilities(&mut self, names: impl IntoIterator<Item: AsRef<str>>) -> u64 {
        let bit = |name: &str| {
            let lower = name.to_ascii_lowercase();
            let short = lower.strip_prefix("cap_").unwrap_or(&lower);
            CAPABILITY_NAMES
                .split(' ')
                .position(|known| known == short)
                .ok_or_else(|| {
                    Error::message(format!(
                        "unknown capability {name:?}: expected a name from capabilities(7), such as `cap_net_raw`"
                    ))
                })
        };
        let positions = names
            .into_iter()
            .filter_map(|name| self.deferred_error.catch(bit(name.as_ref())));
        positions.fold(0, |bits, position| bits | 1 << position)
    }
}

impl Declare for FileCapabilitiesBuilder {
    type Out = FileCapabilities;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        Ok(ResourceId::new(
            "core.file-capabilities",
            AbsPath::new(&self.path)?.as_str(),
        )?)
    }

    fn build(self, _: &HostView<'_>) -> Result<FileCapabilities> {
        self.deferred_error.check()?;
        if self.present == (self.permitted | self.inheritable == 0) {
            return Err(Error::message(format!(
                "invalid file capabilities of {}: expected either capabilities, as in `.permitted(…)`, or `.absent()`",
                self.path
            )));
        }
        Ok(FileCapabilities {
            path: AbsPath::new(&self.path)?,
            permitted: self.permitted,
            inheritable: self.inheritable,
            is_effective: self.is_effective,
        })
    }
}

/// Decodes the `bytes` of the extended attribute, and formats the capabilities in the notation of `setcap`.
fn format_capabilities(bytes: &[u8]) -> String {
    let has = |offset: usize, bit: usize| {
        let byte = bytes.get(offset + bit / 32 * 8 + bit % 32 / 8);
        byte.is_some_and(|byte| byte >> (bit % 8) & 1 == 1)
    };
    let describe = |(bit, name)| {
        let flags = [('e', has(0, 0)), ('i', has(8, bit)), ('p', has(4, bit))];
        let flags: String = flags.iter().filter(|flag| flag.1).map(|flag| flag.0).collect();
        (has(4, bit) || has(8, bit)).then(|| format!("cap_{name}={flags}"))
    };
    let mut words: Vec<String> = CAPABILITY_NAMES.split(' ').enumerate().filter_map(describe).collect();
    words.extend((bytes.len() > 20).then(|| "(in a user namespace)".to_owned()));
    words.join(" ")
}

impl FileCapabilities {
    /// Encodes the capabilities as the value of the extended attribute, or returns `None` if there are none. The layout
    /// is: the header, the lower 32 bits of the permitted and inheritable sets, then the upper 32 bits of both sets.
    fn encode_attribute(&self) -> Option<Vec<u8>> {
        let header = (REVISION_2_HEADER | u32::from(self.is_effective)).to_le_bytes();
        let (permitted, inheritable) = (self.permitted.to_le_bytes(), self.inheritable.to_le_bytes());
        let parts = [
            &header[..],
            &permitted[..4],
            &inheritable[..4],
            &permitted[4..],
            &inheritable[4..],
        ];
        (self.permitted | self.inheritable != 0).then(|| parts.concat())
    }
}

impl Converge for FileCapabilities {
    fn declares_absence(&self) -> bool {
        self.permitted == 0 && self.inheritable == 0
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let (mut diff, target) = (Diff::new(), system.resolve(&self.path)?);
        let current = match system.entry(&target)?.map(|entry| entry.kind) {
            Some(PathKind::File) => system.extended_attribute(&self.path, CAPABILITY_ATTRIBUTE)?,
            Some(other) => {
                return Err(Error::message(format!(
                    "cannot set the capabilities of {}: it is {other}; expected a file",
                    self.path
                )));
            }
            None => None,
        };
        let desired = self.encode_attribute();
        if current != desired {
            diff.push(
                "capabilities",
                current.as_deref().map(format_capabilities),
                desired.as_deref().map(format_capabilities),
            );
            if system.entry(&target)?.is_some() {
                system.require_changeable(&target, PathChange::Attributes)?;
            }
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, _: &Diff) -> Result<()> {
        Ok(system.set_extended_attribute(&self.path, CAPABILITY_ATTRIBUTE, self.encode_attribute().as_deref())?)
    }

    fn work(&self, _: &Diff) -> Work {
        Work::Beside
    }

    fn requires(&self, _: &Diff) -> Option<&AbsPath> {
        Some(&self.path)
    }

    /// Returns the path of the file, so that a plan reports the result as unknown if an earlier resource may change the
    /// file. Replacing a file or changing its owner removes its capabilities.
    fn inspects(&self) -> Option<&AbsPath> {
        Some(&self.path)
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        let absent = Self {
            permitted: 0,
            inheritable: 0,
            ..self.clone()
        };
        self.encode_attribute().map(|_| Box::new(absent) as _)
    }

    fn effects(&self) -> Effects {
        Effects::none()
            .write(Effect::Object(
                "the set of capabilities of".to_owned(),
                self.path.to_string(),
            ))
            .read(Effect::Path(self.path.clone()))
            .read(Effect::Package(self.path.file_name().to_owned()))
    }
}
