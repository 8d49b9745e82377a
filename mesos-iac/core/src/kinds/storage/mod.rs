//! File systems, mounts, swap space and LVM.

mod filesystem;
mod fstab;
mod logical_volume;
mod mount;
mod signature;
mod swap;
mod volume_group;

pub use filesystem::{Filesystem, FilesystemBuilder, filesystem};
pub use logical_volume::{LogicalVolume, LogicalVolumeBuilder, logical_volume};
pub use mount::{Mount, MountBuilder, mount};
pub use swap::{Swap, SwapBuilder, swap};
pub use volume_group::{VolumeGroup, VolumeGroupBuilder, volume_group};
