//! Explains why pruning keeps some resources. Kinds that hold data have no inverse, so pruning cannot remove them.

use super::{ArchiveFiles, ContainerVolume, Debconf, Filesystem, GitCheckout, Locale, LogicalVolume, VolumeGroup};
use crate::model::Kind as _;
use crate::words::ResourceId;

/// Returns the reason why pruning keeps an orphaned resource that has no inverse (no resource that undoes it).
pub(crate) fn reason_to_keep(id: &ResourceId) -> &'static str {
    match id.kind.as_str() {
        ArchiveFiles::KIND => "its files share their directory with others; remove them with `file(…).absent()`",
        ContainerVolume::KIND => "it may hold data; to delete the volume, declare it with `.absent()`",
        Debconf::KIND => "the earlier answers are not known; purging the package removes its answers",
        Filesystem::KIND => "it may hold data; to erase the file system, run `wipefs`",
        GitCheckout::KIND => {
            "a checkout may contain local changes and data; remove it with `directory(…).absent().recursive()`"
        }
        Locale::KIND => "logins may need it; to remove it, declare it with `.absent()`",
        LogicalVolume::KIND => "it may hold data; to delete the volume, run `lvremove`",
        VolumeGroup::KIND => "it may hold data; to delete the group, run `vgremove`",
        _ => "resources of this kind cannot be removed",
    }
}
