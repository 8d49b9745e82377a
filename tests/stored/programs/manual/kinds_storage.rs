//! docs/kinds/storage.md

mod line_57 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(filesystem("/dev/vdb").fstype("ext4").label("data").mkfs_options(["-m", "0"]));
cx.add(mount("/srv/data").source("LABEL=data").fstype("ext4"));
Ok(())
}
}

mod line_73 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(logical_volume("data/logs").size("20G"));
cx.add(filesystem("/dev/data/logs").fstype("xfs"));
cx.add(mount("/srv/logs").source("/dev/data/logs").fstype("xfs"));
Ok(())
}
}

mod line_88 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(mount("/srv/data").source("LABEL=data").fstype("xfs").options("noatime,nofail"));
cx.add(mount("/var/www").source("/srv/data/www").options("bind,ro"));
cx.add(mount("/mnt/old").absent().fstab_only());
Ok(())
}
}

mod line_110 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(swap("/swapfile").size("2G"));
cx.add(swap("/dev/vdc").priority(10));
Ok(())
}
}

mod line_126 {
use mesos_iac::prelude::*;
fn declare(cx: &mut Cx<'_>) -> Result<()> {
cx.add(package("lvm2"));
cx.add(volume_group("data").device("/dev/vdb").device("/dev/vdc"));
Ok(())
}
}
