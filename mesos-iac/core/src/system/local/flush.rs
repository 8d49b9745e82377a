//! Flushes the file systems that are stored on the host's own disks.

use crate::model::SystemError;
use std::collections::HashSet;

/// The types of local file systems. Network file systems are left out, because their servers may not respond.
const LOCAL_TYPES: [&str; 13] = [
    "bcachefs", "btrfs", "exfat", "ext2", "ext3", "ext4", "f2fs", "jfs", "ntfs3", "overlay", "vfat", "xfs", "zfs",
];

pub(super) fn flush_local_file_systems() -> Result<(), SystemError> {
    let table = std::fs::read("/proc/self/mountinfo").unwrap_or_default();
    for path in local_mount_points(&String::from_utf8_lossy(&table)) {
        // A file system that cannot be opened has been unmounted in the meantime.
        if let Ok(top) = std::fs::File::open(&path) {
            crate::os::flush_file_system(top)
                .map_err(|error| SystemError::Other(format!("cannot flush the file system of {path}: {error}")))?;
        }
    }
    Ok(())
}

/// Returns one mount point of each writable local file system. Of the overlays, only the root counts: the others belong
/// to containers.
fn local_mount_points(table: &str) -> Vec<String> {
    let mut devices = HashSet::new();
    let mount_point = |line| {
        let (mount, file_system) = str::split_once(line, " - ")?;
        let [_, _, device, _, path, flags, ..] = mount.split(' ').collect::<Vec<_>>()[..] else {
            return None;
        };
        let fstype = file_system.split(' ').next()?;
        let is_local = LOCAL_TYPES.contains(&fstype) && (fstype != "overlay" || path == "/");
        (is_local && flags.starts_with("rw") && devices.insert(device)).then(|| path.replace("\\040", " "))
    };
    table.lines().filter_map(mount_point).collect()
}

#[cfg(test)]
mod tests {
    #[test]
    fn each_writable_local_file_system_is_listed_once() {
        let table = "1 0 8:1 / / rw - ext4 /dev/sda1 rw\n2 1 8:1 /a /bind rw - ext4 /dev/sda1 rw\n\
                     3 1 0:9 / /nfs rw - nfs4 a:/ rw\n4 1 8:2 / /my\\040data rw shared:1 - xfs /dev/sda2 rw\n\
                     5 1 8:3 / /ro ro - ext4 /dev/sda3 ro\n6 1 0:7 / /var/lib/docker/x rw - overlay overlay rw\n";
        assert_eq!(super::local_mount_points(table), ["/", "/my data"]);
    }
}
