//! Reads the facts that `facts --save` stores, from `/proc`, `/sys` and `/etc`.

use super::facts::release_field;
use super::{interfaces, resolver};
use crate::collect::CollectTree as _;
use crate::model::{Disk, FactValues, Facts, MountedFilesystem, SelinuxState, SystemError, UsedFacts};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

const SYSTEM_PATHS: [&str; 5] = ["/", "/boot", "/boot/efi", "/usr", "/var"];

/// Directories in which programs mount and unmount file systems all the time.
const TRANSIENT_DIRECTORIES: [&str; 7] = [
    "/proc/",
    "/run/",
    "/snap/",
    "/sys/",
    "/var/lib/containers/",
    "/var/lib/docker/",
    "/var/lib/kubelet/",
];

/// Returns the text of a file without the white space around it. A missing file counts as empty.
fn read(path: impl AsRef<Path>) -> String {
    String::from_utf8_lossy(&std::fs::read(path).unwrap_or_default())
        .trim()
        .to_owned()
}

/// Returns the paths in a directory, sorted. A missing directory counts as empty.
fn list(directory: impl AsRef<Path>) -> BTreeSet<PathBuf> {
    std::fs::read_dir(directory)
        .into_iter()
        .flatten()
        .flatten()
        .map(|entry| entry.path())
        .collect_tree()
}

fn name_of(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

/// Reads the facts. DNS may be slow, so it is asked only if `used` needs the answer.
pub(crate) fn read_all_facts(basic: &Facts, used: &UsedFacts) -> Result<FactValues, SystemError> {
    let release = Some(read("/etc/os-release"))
        .filter(|text| !text.is_empty())
        .unwrap_or_else(|| read("/usr/lib/os-release"));
    let point_release = Some(read("/etc/debian_version"))
        .filter(|text| basic.os.id == "debian" && text.starts_with(|c: char| c.is_ascii_digit()));
    let memory = read("/proc/meminfo");
    let mebibytes = |name| {
        let line = memory.lines().find_map(|line| line.strip_prefix(name));
        line.and_then(|line| line.split_whitespace().next()?.parse::<u64>().ok())
            .unwrap_or_default()
            / 1024
    };
    // Only a processor that is online has a topology.
    let topologies = list("/sys/devices/system/cpu")
        .into_iter()
        .map(|processor| processor.join("topology"))
        .filter(|path| path.is_dir());
    let threads: Vec<_> = topologies
        .map(|path| {
            (
                read(path.join("physical_package_id")),
                read(path.join("thread_siblings_list")),
            )
        })
        .collect();
    let count = |length: usize| u32::try_from(length.max(1)).unwrap_or(u32::MAX);
    let fqdn = find_fqdn(&basic.hostname, &read("/etc/hosts"))
        .or_else(|| used.needs("fqdn").then(|| resolver::resolve_fqdn(&basic.hostname))?);
    let network = interfaces::read_network()
        .map_err(|error| SystemError::Other(format!("cannot list the addresses: {error}")))?;
    let mounts = parse_mounts(&read("/proc/self/mountinfo"));
    let python = find_python();
    Ok(FactValues {
        python_version: python
            .as_deref()
            .filter(|_| used.needs("python_version"))
            .and_then(python_version),
        python: python.map(|path| path.display().to_string()),
        hostname: basic.hostname.clone(),
        fqdn: fqdn.unwrap_or_else(|| basic.hostname.clone()),
        os: basic.os.clone(),
        os_release: point_release.or_else(|| basic.os.version.clone()).unwrap_or_default(),
        os_codename: release_field(&release, "VERSION_CODENAME").unwrap_or_default(),
        arch: basic.arch.clone(),
        kernel: read("/proc/sys/kernel/osrelease"),
        processors: count(threads.len()),
        cores: count(threads.iter().collect_tree::<BTreeSet<_>>().len()),
        sockets: count(
            threads
                .iter()
                .map(|(socket, _)| socket)
                .collect_tree::<BTreeSet<_>>()
                .len(),
        ),
        memory_mib: mebibytes("MemTotal:"),
        swap_mib: mebibytes("SwapTotal:"),
        addresses: network.addresses(),
        default_ipv4: network.default_ipv4(&read("/proc/net/route")),
        default_ipv6: network.default_ipv6(&read("/proc/net/ipv6_route")),
        interfaces: network.interfaces,
        disks: read_disks(&mounts),
        mounts: mounts.into_iter().map(|(_, mount)| mount).collect(),
        selinux: match read("/sys/fs/selinux/enforce").as_str() {
            "1" => SelinuxState::Enforcing,
            "0" => SelinuxState::Permissive,
            _ => SelinuxState::Disabled,
        },
    })
}

/// Finds the interpreter that ansible-core 2.19 would choose.
fn find_python() -> Option<PathBuf> {
    let names = (8..=13)
        .rev()
        .map(|minor| format!("python3.{minor}"))
        .chain(["/usr/bin/python3".to_owned(), "python3".to_owned()]);
    let mut paths =
        names.flat_map(|name| ["/usr/local/bin", "/usr/bin"].map(|directory| Path::new(directory).join(&name)));
    paths.find(|path| path.is_file())
}

fn python_version(python: &Path) -> Option<String> {
    let call = super::convert::command([python.to_str()?, "--version"]).ok()?;
    let output = super::process::Call::new(&call, std::time::Duration::from_secs(10))
        .run_checked()
        .ok()?;
    Some(
        String::from_utf8(output.stdout)
            .ok()?
            .trim()
            .strip_prefix("Python ")?
            .to_owned(),
    )
}

fn find_fqdn(hostname: &str, hosts: &str) -> Option<String> {
    let lines = hosts.lines().map(|line| {
        line.split('#')
            .next()
            .unwrap_or_default()
            .split_whitespace()
            .skip(1)
            .collect::<Vec<_>>()
    });
    let names = lines.filter(|names| names.contains(&hostname)).flatten();
    resolver::first_qualified([hostname].into_iter().chain(names))
}

/// Returns the mounts by path, each with the numbers of its device. A later mount hides an earlier one.
fn parse_mounts(mountinfo: &str) -> Vec<(String, MountedFilesystem)> {
    let escapes = [("\\040", " "), ("\\011", "\t"), ("\\012", "\n"), ("\\134", "\\")];
    let decode = |field: &str| {
        escapes
            .iter()
            .fold(field.to_owned(), |text, (escape, plain)| text.replace(escape, plain))
    };
    let mut mounts = BTreeMap::new();
    for (own, shared) in mountinfo.lines().filter_map(|line| line.split_once(" - ")) {
        let (own, shared) = (
            own.split(' ').collect::<Vec<_>>(),
            shared.split(' ').collect::<Vec<_>>(),
        );
        let ([_, _, numbers, _, path, ..], [filesystem, device, ..]) = (&own[..], &shared[..]) else {
            continue;
        };
        let is_stored = device.starts_with('/') || device.contains(":/") || *filesystem == "zfs";
        if *path == "/"
            || is_stored
                && !TRANSIENT_DIRECTORIES
                    .iter()
                    .any(|directory| path.starts_with(directory))
        {
            let mount = MountedFilesystem {
                path: decode(path),
                device: decode(device),
                filesystem: (*filesystem).to_owned(),
            };
            mounts.insert(decode(path), ((*numbers).to_owned(), mount));
        }
    }
    mounts.into_values().collect()
}

fn read_disks(mounts: &[(String, MountedFilesystem)]) -> Vec<Disk> {
    let mut system = BTreeSet::new();
    for (numbers, mount) in mounts
        .iter()
        .filter(|(_, mount)| SYSTEM_PATHS.contains(&mount.path.as_str()))
    {
        // Btrfs has device numbers of its own, and `/dev/root` may not exist, so try both.
        let device = Path::new(&mount.device).canonicalize().unwrap_or_default();
        add_underlying_disks(&Path::new("/sys/dev/block").join(numbers), &mut system);
        add_underlying_disks(&Path::new("/sys/class/block").join(name_of(&device)), &mut system);
        add_btrfs_disks(Path::new("/sys/fs/btrfs"), &name_of(&device), &mut system);
    }
    let is_disk = |path: &PathBuf| {
        path.join("device").exists()
            && read(path.join("removable")) != "1"
            && read(path.join("hidden")) != "1"
            && read(path.join("size")) != "0"
    };
    let describe = |path: PathBuf| Disk {
        name: name_of(&path),
        path: format!("/dev/{}", name_of(&path).replace('!', "/")),
        size_bytes: read(path.join("size"))
            .parse::<u64>()
            .unwrap_or_default()
            .saturating_mul(512),
        is_rotational: read(path.join("queue/rotational")) == "1",
        is_system: system.contains(&name_of(&path)),
    };
    list("/sys/block").into_iter().filter(is_disk).map(describe).collect()
}

/// Adds all disks of the Btrfs file system on `device`. A mount names only one of them.
fn add_btrfs_disks(filesystems: &Path, device: &str, disks: &mut BTreeSet<String>) {
    let members = list(filesystems)
        .into_iter()
        .map(|filesystem| list(filesystem.join("devices")));
    for member in members
        .filter(|members| members.iter().any(|member| name_of(member) == device))
        .flatten()
    {
        add_underlying_disks(&member, disks);
    }
}

/// Follows a partition, logical volume or array down to its disks.
fn add_underlying_disks(device: &Path, disks: &mut BTreeSet<String>) {
    let Ok(device) = device.canonicalize() else { return };
    let whole = device
        .parent()
        .filter(|_| device.join("partition").exists())
        .unwrap_or(&device);
    if disks.insert(name_of(whole)) {
        list(whole.join("slaves"))
            .iter()
            .for_each(|lower| add_underlying_disks(lower, disks));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mounts_omit_virtual_and_transient_file_systems() {
        let mounts = parse_mounts(
            "1 0 8:2 / / rw shared:1 - ext4 /dev/sda2 rw\n2 1 0:5 / /proc rw - proc proc rw\n\
             3 1 8:16 / /srv/my\\040data rw - xfs /dev/sdb rw\n4 1 7:0 / /snap/core/1 ro - squashfs /dev/loop0 ro\n\
             5 1 0:40 / /home rw - nfs4 files:/home rw",
        );
        let paths: Vec<_> = mounts.iter().map(|(_, mount)| mount.path.as_str()).collect();
        assert_eq!(paths, ["/", "/home", "/srv/my data"]);
    }

    #[test]
    fn btrfs_mirror_in_fake_sysfs_has_both_disks() {
        let root = tempfile::tempdir().unwrap();
        for path in ["system/devices/sda", "system/devices/sdb", "data/devices/sdc"] {
            std::fs::create_dir_all(root.path().join(path)).unwrap();
        }
        let mut disks = BTreeSet::new();
        add_btrfs_disks(root.path(), "sda", &mut disks);
        assert_eq!(Vec::from_iter(disks), ["sda", "sdb"]);
    }

    #[test]
    fn fqdn_comes_from_the_line_of_the_host() {
        let hosts = "127.0.0.1 localhost.localdomain web\n# 10.0.0.1 old.example.org web\n10.0.0.2 web.example.org web";
        assert_eq!(find_fqdn("web", hosts).unwrap(), "web.example.org");
        assert_eq!(find_fqdn("db", hosts), None);
    }
}
