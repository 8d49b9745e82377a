//! Explains why pruning keeps some resources. Kinds that hold data have no inverse, so pruning cannot remove them.

use super::{ContainerVolume, Filesystem, GitCheckout, Locale, LogicalVolume, VolumeGroup};
use crate::model::Kind as _;
use crate::words::ResourceId;

/// Returns the reason why pruning keeps an orphaned resource that has no inverse (no resource that undoes it).
pub(crate) fn reason_to_keep(id: &ResourceId) -> &'static str {
    match id.kind.as_str() {
        ContainerVolume::KIND => "it may hold data; to delete the volume, declare it with `.absent()`",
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
