//! Test definitions for system settings such as mounts, host names and locales.

use crate::Case;
use mesos_iac::prelude::*;

macro_rules! cases {
    ($($name:literal: $($declaration:expr),+;)+) => {
        &[$(($name, |cx| {
            $(cx.add($declaration);)+
            Ok(())
        })),+]
    };
}

fn scratch_mount() -> mesos_iac::MountBuilder {
    mount("/srv/my scratch").source("tmpfs").fstype("tmpfs")
}

// No test case enables swap or loads a kernel module, because the test hosts share the kernel of this machine.
pub(super) const CASES: &[Case] = cases! {
    "mount":
        directory("/srv/my scratch/www"),
        mount("/srv/view").source("/srv/my scratch/www").options("bind,ro"),
        scratch_mount().options("size=8m,noexec");
    "mount-before": scratch_mount().options("size=8m,noexec");
    "mount-after": scratch_mount().options("size=16m,nosuid");
    "mount-other": mount("/srv/my scratch").source("/usr/share").options("bind");
    "mount-broken": mount("/srv/my scratch").source("/dev/missing").fstype("ext4").options("nofail");
    "mount-unlisted": mount("/srv/my scratch").absent().fstab_only();
    "mount-absent": mount("/srv/my scratch").absent();
    "names": hostname("db-1.example.org"), timezone("Europe/Berlin");
    "unknown-zone": timezone("Europe/Atlantis");
    "tmpfiles": tmpfiles("app").entry("d /run/app 0750 deploy deploy").entry("L /run/app/log - - - - /var/log");
    "boot":
        hostname("db-2.example.org"),
        tmpfiles("queue").entry("d /run/queue 0750 deploy deploy"),
        scratch_mount().options("size=8m,noexec"),
        mount("/srv/view").source("/usr/share").options("bind,ro"),
        mount("/srv/spare").source("tmpfs").fstype("tmpfs").options("noauto").unmounted();
    "filesystem": filesystem("/srv/disk.img").fstype("ext4").label("data").mkfs_options(["-m", "0"]);
    "other-filesystem": filesystem("/srv/disk.img").fstype("ext2");
    "overwrite": filesystem("/srv/disk.img").fstype("ext2").overwrite();
    "swap-on-filesystem": swap("/srv/disk.img").size("2M").fstab_only();
    "swap": swap("/srv/swap").size("2M").priority(5).fstab_only();
    "swap-link": swap("/srv/link").fstab_only();
    "tools":
        locale("de_DE.utf8"),
        locale("C.UTF-8").system_default(),
        ca_certificate("test").content(include_str!("authority.crt")),
        package("locales"), package("ca-certificates"), package("logrotate"), package("kmod");
    "locale": locale("eo").system_default();
    "second-locale": locale("en_US.ISO-8859-15");
    "unknown-locale": locale("xx_XX.UTF-8");
    "certificate": ca_certificate("own").content(include_str!("authority.crt"));
    "logrotate":
        logrotate("app").path("/var/log/my app.log").frequency("daily").rotate(2).maxsize("1M").compress()
            .create(0o640, "deploy", "deploy").postrotate("touch /run/rotated");
    "modules": kernel_module("dummy").option("numdummies", 2).boot_only(), kernel_module("usb-storage").blacklist().boot_only();
    "disk":
        mount("/srv/disk").source("/dev/second").fstype("ext4").options("noatime,nofail").pass(2),
        filesystem("/dev/second").fstype("ext4");
    "xfs": filesystem("/srv/xfs.img").fstype("xfs").label("logs");
    "lvm":
        logical_volume("machine/logs").size("9M"),
        volume_group("machine").device("/dev/first");
    "lvm-grown":
        logical_volume("machine/logs").size("50%VG"),
        logical_volume("machine/rest").size("100%FREE"),
        volume_group("machine").device("/dev/first").device("/dev/second");
    "lvm-full": logical_volume("machine/logs").size("1G");
    "lvm-taken": volume_group("other").device("/dev/first");
    "boolean": selinux_boolean("global_ssp").value(true);
    "port": selinux_port(8000).through(8002).setype("http_port_t");
    "context": selinux_context("/srv/www(/.*)?").setype("etc_t");
};
