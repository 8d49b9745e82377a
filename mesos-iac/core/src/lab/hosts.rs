//! Operations on the hosts of a lab.
//!
//! There are three types of lock, which are always taken in this order: the lock of the whole lab, the lock of one
//! host, and the lock of the state that all hosts share. Only removing the lab takes the first lock in exclusive mode,
//! so other operations can run in parallel.

use super::cgroup::Cgroup;
use super::container::{Container, LockedHost, nsenter_command};
use super::error::Context as _;
use super::machine::{self, Lock, remove_file, remove_tree};
use super::network::{Network, short_hash};
use super::registry::Registry;
use super::{HostSpec, Image, LabError, Member, Namespace, Result, proxy};
use crate::collect::CollectTree as _;
use crate::words::HostName;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use std::{fmt, fs};

/// Default directory for the images and for the labs of all clusters.
pub const DEFAULT_HOME: &str = "/var/lib/mesos-iac-lab";

/// Directory with the store, the site and the keys for hosts that pull.
const PULL_DIRECTORY: &str = "pull";

/// Maximum number of hosts that one operation changes at the same time.
const MAX_PARALLEL_HOSTS: usize = 16;

/// State of a host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum HostState {
    /// Running.
    Up,
    /// Running, but disconnected from the network.
    Cut,
    /// The host is starting or rebooting, and has no init process at the moment.
    Booting,
    /// Not running.
    Off,
}

impl fmt::Display for HostState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Up => "up",
            Self::Cut => "cut",
            Self::Booting => "booting",
            Self::Off => "off",
        })
    }
}

/// Description of an existing lab host.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct LabHost {
    /// Name of the host.
    pub name: HostName,
    /// Address in the network of the lab.
    pub address: IpAddr,
    /// Current state.
    pub state: HostState,
    /// PID of the host's init process, as seen from this machine.
    pub init: Option<i32>,
    /// Image from which the host was created.
    pub image: Image,
}

/// A set of container hosts with a private network and a shared SSH login key. The hosts keep running when this value
/// is dropped.
#[derive(Debug, Clone)]
pub struct Lab {
    directory: PathBuf,
    root_cgroup: Cgroup,
    pub(super) network: Network,
    pub(super) boot_timeout: Duration,
    /// True if `fsync` on a new host reaches the disk.
    pub(super) is_durable: bool,
}

impl Lab {
    /// Path at which hosts see [`Self::store_directory`].
    pub(crate) const STORE_MOUNT: &str = "/run/mesos-iac-lab-store";

    /// Opens the lab that stores its state in `directory`. Creates nothing.
    ///
    /// # Errors
    /// The path is relative or contains special characters, or the program is not running as root.
    pub fn new(directory: impl AsRef<Path>) -> Result<Self> {
        machine::check_path("lab directory", directory.as_ref())?;
        machine::require_root_on_linux()?;
        let directory = resolve_symlinks(directory.as_ref());
        machine::check_path("lab directory", &directory)?;
        Ok(Self {
            network: Network {
                name: format!("mesos-iac-{}", short_hash(&directory.to_string_lossy())),
                is_single_subnet: false,
            },
            directory,
            root_cgroup: Cgroup::root()?,
            boot_timeout: Duration::from_secs(120),
            is_durable: false,
        })
    }

    /// Opens the lab that `lab up` and `--lab` use for a cluster. `home` is usually [`DEFAULT_HOME`].
    ///
    /// # Errors
    /// See [`Lab::new`].
    pub fn of_cluster(home: &Path, cluster: &str) -> Result<Self> {
        machine::check_path("lab directory", home)?;
        let name = HostName::new(cluster).map_or_else(|_| short_hash(cluster), |name| name.to_string());
        Self::new(home.join(format!("cluster-{name}")))
    }

    /// Sets the time limit for the boot of a host. The default is two minutes.
    #[must_use]
    pub fn boot_timeout(mut self, limit: Duration) -> Self {
        self.boot_timeout = limit;
        self
    }

    /// Lets `fsync` on new hosts reach the disk, for benchmarks.
    #[doc(hidden)]
    #[must_use]
    pub fn durable(mut self, is_durable: bool) -> Self {
        self.is_durable = is_durable;
        self
    }

    /// Limits the hosts' routes to the subnet 198.18.0.0/16, and uses `namespace` as the name of the lab's network
    /// namespace. Hosts then cannot resolve each other's names. They reach the machine that runs the lab at 198.18.0.1.
    #[must_use]
    pub fn single_subnet(mut self, namespace: &HostName) -> Self {
        self.network = Network {
            name: namespace.to_string(),
            is_single_subnet: true,
        };
        self
    }

    /// Returns the directory with the state of the lab.
    pub fn directory(&self) -> &Path {
        &self.directory
    }

    /// Returns the path of the private SSH key for logging in to any host of the lab.
    pub fn key_file(&self) -> PathBuf {
        self.directory.join("controller/id_ed25519")
    }

    /// Returns the known-hosts file, which lists all hosts by address and by name.
    pub fn known_hosts_file(&self) -> PathBuf {
        self.directory.join("known_hosts")
    }

    /// Returns the path of a file that contains the addresses of all hosts, in the format that the option `--inputs`
    /// reads.
    pub fn inputs_file(&self) -> PathBuf {
        self.directory.join("inputs.toml")
    }

    /// Returns the directory that replaces `--machines`, and thus has the site and the keys of the lab.
    pub(crate) fn machines_directory(&self) -> PathBuf {
        self.directory.join(PULL_DIRECTORY)
    }

    /// Returns the store for hosts that pull.
    pub(crate) fn store_directory(&self) -> PathBuf {
        self.machines_directory().join("store")
    }

    /// Creates the empty directory of the store. Hosts mount it from their next start on.
    pub(crate) fn create_store_directory(&self) -> Result<()> {
        machine::create_private_directory(&self.store_directory())
    }

    /// Returns the path of the lab's network namespace, for use with `nsenter --net=FILE`.
    pub fn namespace_file(&self) -> PathBuf {
        self.network.bridge_namespace_file()
    }

    /// Opens the lab's network namespace. Only lab hosts are reachable from there.
    ///
    /// # Errors
    /// The lab is not running.
    pub fn namespace(&self) -> Result<Namespace> {
        self.network.open_namespace()
    }

    /// Runs `work` in the lab's network namespace. Threads and programs that `work` starts stay in that namespace.
    ///
    /// # Errors
    /// The lab is not running.
    pub fn within<T>(&self, work: impl FnOnce() -> T) -> Result<T> {
        self.namespace()?.within(work)
    }

    /// Returns the hosts, sorted by address.
    ///
    /// # Errors
    /// The state of the lab is unreadable.
    pub fn hosts(&self) -> Result<Vec<LabHost>> {
        let mut hosts = Vec::new();
        for (name, entry) in Registry::read(&self.directory)?.entries {
            let Some(spec) = entry.spec else { continue };
            let container = Container::new(self, &name);
            let (state, init) = (
                container.state(),
                container.init_pid().map(|pid| pid.as_raw_nonzero().get()),
            );
            hosts.push(LabHost {
                name,
                address: entry.address,
                state,
                init,
                image: spec.image,
            });
        }
        hosts.sort_by_key(|host| host.address);
        Ok(hosts)
    }

    /// Returns a command that runs its arguments on a host, as root and without SSH.
    ///
    /// # Errors
    /// The host is not running.
    pub fn command(&self, host: &HostName) -> Result<Command> {
        let init = Container::new(self, host).require_init_pid();
        init.map(nsenter_command)
            .or_else(|error| self.require_hosts(std::slice::from_ref(host)).and(Err(error)))
    }

    /// Makes the given kernel parameters writable on a running host, until the host next boots. A parameter that the
    /// host shares with the machine that runs the lab is simulated by a plain file. Returns the names of the simulated
    /// parameters.
    pub(crate) fn make_sysctls_writable(&self, host: &HostName, names: &[&str]) -> Result<Vec<String>> {
        let Some(init) = Container::new(self, host).init_pid() else {
            return Ok(Vec::new());
        };
        let mut command = nsenter_command(init);
        command
            .args(["sh", "-ec", include_str!("scripts/sysctl.sh"), "sysctl"])
            .args(names);
        let output = machine::run(&mut command, &format!("prepare the kernel parameters of {host}"))?;
        Ok(output.lines().map(str::to_owned).collect())
    }

    /// Checks that this machine can run the given hosts. Changes nothing.
    ///
    /// # Errors
    /// A tool is missing, or an address is unusable.
    pub fn check(&self, members: &[Member]) -> Result<()> {
        machine::require_tools(&[
            ("systemd-nspawn", "systemd-container"),
            ("ip", "iproute2"),
            ("ssh-keygen", "openssh-client"),
            ("nsenter", "util-linux"),
            ("setsid", "util-linux"),
            ("bash", "bash"),
        ])?;
        Registry::read(&self.directory)?.reserve(members, &self.network.bridge_addresses())
    }

    /// Reserves an address for each of the `members` without creating any host, and returns all reserved addresses.
    /// Every host that is created after this call can resolve the names of the members.
    ///
    /// # Errors
    /// An address is unusable, or a host already exists with a different address.
    pub fn reserve(&self, members: &[Member]) -> Result<BTreeMap<HostName, IpAddr>> {
        let _lab = Lock::shared(&self.directory)?;
        self.update_registry(|registry| {
            registry.reserve(members, &self.network.bridge_addresses())?;
            Ok(registry
                .entries
                .iter()
                .map(|(name, entry)| (name.clone(), entry.address))
                .collect_tree())
        })
    }

    /// Creates and boots hosts in parallel, and waits for their SSH servers. Existing hosts keep their files.
    ///
    /// # Errors
    /// A tool is missing, a host already exists with different settings, or a boot fails. If one host fails, the other
    /// hosts keep running.
    pub fn up(&self, specs: &[HostSpec]) -> Result<()> {
        let members: Vec<Member> = specs.iter().map(|spec| spec.member.clone()).collect();
        specs.iter().try_for_each(HostSpec::validate)?;
        self.check(&members)?;
        let _lab = Lock::shared(&self.directory)?;
        self.update_registry(|registry| {
            registry.reserve(&members, &self.network.bridge_addresses())?;
            specs.iter().try_for_each(|spec| registry.record_spec(spec))
        })?;
        self.create_key()?;
        self.network.create(&self.lock_shared_state()?)?;
        raise_inotify_limit();
        let result = run_in_parallel(specs, |spec| {
            let mut host = LockedHost::new(Container::new(self, &spec.member.name))?;
            host.spec.host_key.clone_from(&spec.host_key);
            host.start()
        });
        result.and(self.update_registry(|_| Ok(())))
    }

    /// Removes hosts, but keeps their addresses and host keys for the next `up`. Ignores unknown hosts.
    ///
    /// # Errors
    /// A part of a host cannot be removed.
    pub fn down(&self, hosts: &[HostName]) -> Result<()> {
        let known = Registry::read(&self.directory)?.entries;
        let hosts: Vec<&HostName> = hosts.iter().filter(|name| known.contains_key(*name)).collect();
        run_in_parallel(&hosts, |name| {
            let _lab = Lock::shared(&self.directory)?;
            let container = Container::new(self, name);
            let lock = container.lock()?;
            container.remove(&lock)?;
            self.update_registry(|registry| {
                registry
                    .entries
                    .entry((*name).clone())
                    .and_modify(|entry| entry.spec = None);
                Ok(())
            })
        })
    }

    /// Removes all hosts, their addresses and the network, but keeps the login key. Also works after a crash.
    ///
    /// # Errors
    /// A part of the lab cannot be removed.
    pub fn clear(&self) -> Result<()> {
        self.remove_hosts_and_network(&[])
    }

    /// Removes everything that the lab created, except images. Also works after a crash.
    ///
    /// # Errors
    /// A part of the lab cannot be removed.
    pub fn destroy(&self) -> Result<()> {
        self.remove_hosts_and_network(&["controller", "controller.new", PULL_DIRECTORY])
    }

    fn remove_hosts_and_network(&self, more_directories: &[&str]) -> Result<()> {
        if !self.directory.exists() && !self.network.bridge_namespace_file().exists() {
            return Ok(());
        }
        let _lab = Lock::exclusive(&self.directory)?;
        // Read the host names from the directory listings instead of the lab's registry file, because that file may be
        // corrupt.
        let listed = ["identities", "hosts"]
            .into_iter()
            .flat_map(|list| fs::read_dir(self.directory.join(list)));
        let mut names: Vec<HostName> = listed
            .flatten()
            .filter_map(|entry| HostName::new(entry.ok()?.file_name().to_str()?).ok())
            .collect();
        names.sort();
        names.dedup();
        run_in_parallel(&names, |name| {
            let container = Container::new(self, name);
            container.remove(&container.lock()?)
        })?;
        let _shared_state = self.lock_shared_state()?;
        self.cgroup().remove()?;
        self.network.remove()?;
        let files = [Registry::FILE, proxy::SETTINGS_FILE, proxy::LOG_FILE].map(|name| self.directory.join(name));
        for file in files.into_iter().chain([self.known_hosts_file(), self.inputs_file()]) {
            remove_file(&file.with_extension("new"))?;
            remove_file(&file)?;
        }
        for name in ["hosts", "identities"].iter().chain(more_directories) {
            remove_tree(&self.directory.join(name))?;
        }
        let _has_other_files = fs::remove_dir(&self.directory);
        Ok(())
    }

    /// Discards all changes to the hosts' file systems, so that they match their images again. Keeps addresses, host
    /// keys and machine IDs.
    ///
    /// # Errors
    /// A host is unknown, or its boot fails.
    pub fn reset(&self, hosts: &[HostName]) -> Result<()> {
        self.change_hosts(hosts, LockedHost::reset)
    }

    /// Resets hosts as if they were reinstalled, which also gives them new host keys and machine IDs.
    ///
    /// # Errors
    /// A host is unknown, or its boot fails.
    pub fn reimage(&self, hosts: &[HostName]) -> Result<()> {
        self.change_hosts(hosts, LockedHost::reset_with_new_identity)
    }

    /// Reboots hosts, and waits for their SSH servers.
    ///
    /// # Errors
    /// A host is not running, or its boot fails.
    pub fn reboot(&self, hosts: &[HostName]) -> Result<()> {
        self.change_hosts(hosts, LockedHost::reboot)
    }

    /// Stops hosts immediately, like a power failure, but without losing written data.
    ///
    /// # Errors
    /// A host is unknown, or its processes do not end.
    pub fn power_off(&self, hosts: &[HostName]) -> Result<()> {
        self.change_hosts(hosts, |host| host.container.power_off())
    }

    /// Boots hosts that are off.
    ///
    /// # Errors
    /// A host is unknown, or its boot fails.
    pub fn start(&self, hosts: &[HostName]) -> Result<()> {
        self.change_hosts(hosts, LockedHost::start)
    }

    /// Replaces the SSH host keys of running hosts.
    ///
    /// # Errors
    /// A host is not running, or its SSH server does not restart.
    pub fn rekey(&self, hosts: &[HostName]) -> Result<()> {
        self.change_hosts(hosts, LockedHost::regenerate_host_keys)
    }

    /// Connects hosts to the network or disconnects them. Packets of a disconnected host are silently dropped.
    ///
    /// # Errors
    /// A host is unknown.
    pub fn set_connected(&self, hosts: &[HostName], is_connected: bool) -> Result<()> {
        self.change_hosts(hosts, |host| host.set_connected(is_connected))
    }

    /// Creates the lab's SSH login key, unless the key exists. [`Lab::up`] also creates the key.
    ///
    /// # Errors
    /// `ssh-keygen` fails.
    pub fn create_key(&self) -> Result<()> {
        let lock = self.lock_shared_state()?;
        if self.key_file().exists() {
            return Ok(());
        }
        let new = self.directory.join("controller.new");
        remove_tree(&new)?;
        machine::create_private_directory(&new)?;
        lock.generate_key(&new.join("id_ed25519"), "ed25519", "mesos-iac-lab")?;
        fs::rename(&new, new.with_extension("")).context("create", self.key_file())
    }

    pub(super) fn public_key(&self) -> Result<String> {
        let file = self.key_file().with_extension("pub");
        Ok(fs::read_to_string(&file).context("read", &file)?.trim().to_owned())
    }

    pub(super) fn cgroup(&self) -> Cgroup {
        self.root_cgroup.child(&self.network.name)
    }

    /// Locks the state that all hosts share: the host lists, the login key, the network bridge and the proxy.
    pub(super) fn lock_shared_state(&self) -> Result<Lock> {
        Lock::exclusive(&self.directory.join("identities"))
    }

    fn require_hosts(&self, hosts: &[HostName]) -> Result<()> {
        let entries = Registry::read(&self.directory)?.entries;
        let unknown = hosts
            .iter()
            .find(|name| entries.get(*name).is_none_or(|entry| entry.spec.is_none()));
        unknown.map_or(Ok(()), |name| Err(LabError::UnknownHost(name.clone())))
    }

    fn change_hosts<'l>(
        &'l self,
        hosts: &'l [HostName],
        change: impl Fn(&LockedHost<'l>) -> Result<()> + Sync,
    ) -> Result<()> {
        self.require_hosts(hosts)?;
        self.namespace()?;
        let _lab = Lock::shared(&self.directory)?;
        let result = run_in_parallel(hosts, |name| change(&LockedHost::new(Container::new(self, name))?));
        result.and(self.update_registry(|_| Ok(())))
    }

    /// Applies `change` to the stored list of hosts, and regenerates the known-hosts file and the inputs file.
    fn update_registry<T>(&self, change: impl FnOnce(&mut Registry) -> Result<T>) -> Result<T> {
        let _shared_state = self.lock_shared_state()?;
        let mut registry = Registry::read(&self.directory)?;
        let value = change(&mut registry)?;
        registry.write(&self.directory)?;
        let existing = registry
            .entries
            .iter()
            .filter_map(|(name, entry)| Some((entry.address, (name, entry.spec.as_ref()?.port))));
        let (mut known_hosts, mut inputs) = (Vec::new(), Vec::new());
        for (address, (name, port)) in existing.collect_tree::<BTreeMap<_, _>>() {
            let names = match port {
                22 => format!("{address},{name}"),
                _ => format!("[{address}]:{port},[{name}]:{port}"),
            };
            known_hosts.extend(
                Container::new(self, name)
                    .public_keys()
                    .iter()
                    .map(|key| format!("{names} {key}\n")),
            );
            let quote = if name.as_str().contains('.') { "\"" } else { "" };
            inputs.push(format!("[host.{quote}{name}{quote}]\naddress = \"{address}\"\n"));
        }
        machine::replace(&self.known_hosts_file(), &known_hosts.concat())?;
        machine::replace(&self.inputs_file(), &inputs.concat())?;
        Ok(value)
    }
}

/// Resolves symbolic links in the part of `path` that exists, so that different paths to the same directory open the
/// same lab.
fn resolve_symlinks(path: &Path) -> PathBuf {
    path.canonicalize()
        .unwrap_or_else(|_| match path.parent().zip(path.file_name()) {
            Some((parent, name)) => resolve_symlinks(parent).join(name),
            None => path.to_owned(),
        })
}

/// Runs `work` on all items in parallel, even if some items fail. Returns the first error.
fn run_in_parallel<'i, T: Sync>(items: &'i [T], work: impl Fn(&'i T) -> Result<()> + Sync) -> Result<()> {
    let (next, first_error) = (AtomicUsize::new(0), OnceLock::new());
    std::thread::scope(|scope| {
        for _ in 0..items.len().min(MAX_PARALLEL_HOSTS) {
            scope.spawn(|| {
                while let Some(item) = items.get(next.fetch_add(1, Ordering::Relaxed)) {
                    if let Err(error) = work(item) {
                        first_error.get_or_init(|| error);
                    }
                }
            });
        }
    });
    first_error.into_inner().map_or(Ok(()), Err)
}

/// Raises the limit of inotify instances, because the default of 128 is enough for only about 20 hosts.
fn raise_inotify_limit() {
    const LIMIT_FILE: &str = "/proc/sys/fs/inotify/max_user_instances";
    if fs::read_to_string(LIMIT_FILE).is_ok_and(|text| text.trim().parse().is_ok_and(|limit: u32| limit < 8192)) {
        // Ignore errors: the limit may be read-only, and small labs work without raising it.
        let _read_only = fs::write(LIMIT_FILE, "8192");
    }
}
