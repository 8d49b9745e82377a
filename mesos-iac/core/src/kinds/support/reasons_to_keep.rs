//! Reasons why pruning keeps a resource. For example, the resource may hold data, or its changes cannot be undone.

use crate::kinds::prelude::*;
use crate::kinds::{
    Archive, ArchiveFiles, AuthorizedKeys, Container, ContainerVolume, CopiedPath, Debconf, File, Filesystem,
    GitCheckout, Locale, LogicalVolume, PackageAutoremove, PackageLists, PackageUpgrade, VolumeGroup,
};

/// Returns the reason why pruning keeps an orphaned resource instead of undoing its changes.
pub(crate) fn reason_to_keep(id: &ResourceId) -> &'static str {
    match id.kind.as_str() {
        Archive::KIND => "its directory may hold data; remove it with `directory(…).absent().recursive()`",
        ArchiveFiles::KIND => "its files share their directory with others; remove them with `file(…).absent()`",
        AuthorizedKeys::KIND => "removing all keys could lock the user out",
        ContainerVolume::KIND => "it may hold data; to delete the volume, declare it with `.absent()`",
        Debconf::KIND => "the earlier answers are not known; purging the package removes its answers",
        File::KIND | CopiedPath::KIND => "it was declared with `.only_if_missing()` and may have been edited since",
        Filesystem::KIND => "it may hold data; to erase the file system, run `wipefs`",
        GitCheckout::KIND => {
            "a checkout may contain local changes and data; remove it with `directory(…).absent().recursive()`"
        }
        Locale::KIND => "logins may need it; to remove it, declare it with `.absent()`",
        LogicalVolume::KIND => "it may hold data; to delete the volume, run `lvremove`",
        PackageAutoremove::KIND => "removed packages are not reinstalled; declare the packages that you need",
        PackageLists::KIND => "the earlier package lists no longer exist",
        PackageUpgrade::KIND => "upgrades are not undone; to downgrade a package, declare its `.version(…)`",
        VolumeGroup::KIND => "it may hold data; to delete the group, run `vgremove`",
        _ => "resources of this kind cannot be removed",
    }
}

/// Returns whether a resource performs host-wide package maintenance, such as an upgrade. Such a resource creates
/// nothing that pruning could remove, but pruning must still tell the user why the maintenance is not undone.
pub(crate) fn is_package_maintenance(id: &ResourceId) -> bool {
    [PackageAutoremove::KIND, PackageLists::KIND, PackageUpgrade::KIND].contains(&id.kind.as_str())
}

/// Returns the reason why pruning keeps `orphan` when the declared resource `successor` still needs it.
pub(crate) fn reason_to_keep_needed_orphan(orphan: &ResourceId, successor: &ResourceId) -> String {
    match successor.kind.as_str() {
        AuthorizedKeys::KIND if orphan.kind != successor.kind => {
            format!("check it for other SSH keys, which stay valid; {successor} needs it now")
        }
        Container::KIND => format!("{successor} still uses it"),
        _ => format!("{successor} manages it now"),
    }
}
