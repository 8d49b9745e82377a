//! Life cycle tests for system settings, such as mounts, the host name and locales.

use super::CASES;
use super::life_cycle::{LifeCycle, Pruning};
use crate::group::Group;
use crate::host::{Host, Test};
use mesos_iac::lab::Lab;

pub(super) fn groups() -> Vec<Group> {
    vec![
        CASES
            .group("machine", &["machine-1"], TESTS)
            .quick_tests(&["mount", "hostname_and_timezone"]),
        CASES.group("machine-rocky", &["machine-5:rocky9"], TESTS),
        CASES.group(
            "machine-tools",
            &["machine-2"],
            &[
                ("one_run_installs_and_uses_tools", one_run_installs_and_uses_tools),
                ("locale", locale_life_cycle),
                ("ca_certificate", certificate_life_cycle),
                ("logrotate", logrotate_life_cycle),
                ("kernel_module_files", kernel_module_life_cycle),
            ],
        ),
        CASES.group(
            "machine-lvm",
            &["machine-3"],
            &[("loop_devices_and_inactive_volumes", lvm_life_cycle)],
        ),
        CASES.group(
            "machine-selinux",
            &["machine-4"],
            &[("store_of_disabled_policy", selinux_life_cycle)],
        ),
    ]
}

const TESTS: &[Test] = &[
    ("mount", mount_life_cycle),
    (
        "mount_is_updated_to_new_options_and_source",
        mount_is_updated_to_new_options_and_source,
    ),
    ("hostname_and_timezone", hostname_and_timezone_life_cycles),
    ("tmpfiles", tmpfiles_life_cycle),
    ("filesystem_in_image_file", filesystem_life_cycle),
    ("swap_file_that_stays_off", swap_life_cycle),
    ("settings_survive_a_reboot", settings_survive_a_reboot),
];

const REASON_EXISTED_BEFORE: &str = "it existed before";
const REASON_MAY_HOLD_DATA: &str = "it may hold data";

fn mount_life_cycle(host: &Host<'_>) {
    host.sh(r"printf '# caf\351\n/dev/a\t/srv/other  ext4 noauto\n' >/etc/fstab && cp /etc/fstab /tmp/fstab");
    LifeCycle {
        case: "mount",
        is_applied: r"findmnt -O noexec,size=8192k '/srv/my scratch' && findmnt -O ro /srv/view &&
            test /srv/view -ef '/srv/my scratch/www' && findmnt --fstab -t tmpfs '/srv/my scratch'",
        drift: "umount /srv/view && mount -o remount,exec,size=4m '/srv/my scratch' && sed -i /view/d /etc/fstab",
        pruning: Pruning::Undoes("! findmnt /srv/view && ! findmnt '/srv/my scratch' && cmp /etc/fstab /tmp/fstab"),
    }
    .verify_except(host, &["directory"]);
}

fn mount_is_updated_to_new_options_and_source(host: &Host<'_>) {
    host.apply("mount-before");
    host.sh("touch '/srv/my scratch/kept'");
    host.apply("mount-after");
    host.sh("ls '/srv/my scratch/kept' && findmnt -O nosuid,size=16384k '/srv/my scratch'");
    assert!(!host.sh("findmnt '/srv/my scratch'").contains("noexec"));
    host.apply("mount-other");
    let is_bound = "test /usr/share -ef '/srv/my scratch'";
    host.sh(is_bound);
    host.apply("mount-unlisted");
    host.sh(&format!("{is_bound} && ! grep scratch /etc/fstab"));
    host.apply("mount-absent");
    host.assert_apply_fails("mount-broken", "/dev/missing");
    host.sh("! findmnt '/srv/my scratch' && ! grep scratch /etc/fstab");
}

fn hostname_and_timezone_life_cycles(host: &Host<'_>) {
    LifeCycle {
        case: "names",
        is_applied: "test $(uname -n) = db-1.example.org && grep -x db-1.example.org /etc/hostname &&
            test $(date -d @0 +%Z) = CET && grep -x Europe/Berlin /etc/timezone",
        drift: "hostname other && rm /etc/localtime && cp /usr/share/zoneinfo/UTC /etc/localtime",
        pruning: Pruning::Keeps(REASON_EXISTED_BEFORE),
    }
    .verify(host);
    host.assert_plan_fails("unknown-zone", "unknown time zone `Europe/Atlantis`");
}

fn tmpfiles_life_cycle(host: &Host<'_>) {
    LifeCycle {
        case: "tmpfiles",
        is_applied: "test $(stat -c %a%U /run/app) = 750deploy && test -L /run/app/log",
        drift: "chmod 777 /run/app && rm /run/app/log",
        pruning: Pruning::Undoes("test ! -e /etc/tmpfiles.d/app.conf && test -d /run/app"),
    }
    .verify(host);
}

fn filesystem_life_cycle(host: &Host<'_>) {
    host.assert_plan_fails("filesystem", "unknown device");
    host.sh("truncate -s 16M /srv/disk.img");
    let is_applied = "blkid -p /srv/disk.img | grep 'LABEL=\"data\".*TYPE=\"ext4\"'";
    LifeCycle {
        case: "filesystem",
        is_applied,
        drift: "e2label /srv/disk.img other",
        pruning: Pruning::Keeps(REASON_MAY_HOLD_DATA),
    }
    .verify(host);
    host.assert_apply_fails("other-filesystem", "it contains ext4");
    host.assert_apply_fails("swap-on-filesystem", "it contains ext4");
    host.sh(is_applied);
    host.apply("overwrite");
    host.sh("blkid -p /srv/disk.img | grep 'TYPE=\"ext2\"'");
    host.sh(r"wipefs -a /srv/disk.img && printf '\125\252' | dd of=/srv/disk.img bs=1 seek=510 conv=notrunc");
    host.assert_apply_fails("filesystem", "it contains a dos partition table");
}

fn swap_life_cycle(host: &Host<'_>) {
    host.sh("echo '/dev/other none swap noauto 0 0' >/etc/fstab");
    LifeCycle {
        case: "swap",
        is_applied: "test $(stat -c %a-%s /srv/swap) = 600-2097152 && blkid -p /srv/swap | grep 'TYPE=\"swap\"' &&
            grep -x '/srv/swap none swap sw,pri=5 0 0' /etc/fstab",
        drift: "truncate -s 1M /srv/swap && sed -i s/pri=5/pri=1/ /etc/fstab",
        pruning: Pruning::Undoes("test ! -e /srv/swap && ! grep /srv/swap /etc/fstab && grep /dev/other /etc/fstab"),
    }
    .verify(host);
    host.sh("seq 100000 >/srv/data && ln -s data /srv/link");
    host.assert_apply_fails("swap-link", "it is not a swap file");
    host.sh("seq 100000 | cmp /srv/data");
}

fn settings_survive_a_reboot(host: &Host<'_>) {
    // A reboot resets the hostname of a test host and empties `/run`. After the reboot, the script `is_applied`
    // therefore succeeds only if `apply` has saved the settings in `/etc`.
    let is_applied = "test $(uname -n) = db-2.example.org && test $(stat -c %a%U /run/queue) = 750deploy &&
        findmnt -O noexec,size=8192k '/srv/my scratch' && findmnt -O ro /srv/view && test /srv/view -ef /usr/share &&
        findmnt --fstab -t tmpfs /srv/spare && ! findmnt /srv/spare";
    host.sh(": >/etc/fstab && mkdir /srv/spare && mount -t tmpfs tmpfs /srv/spare");
    host.apply("boot");
    host.sh(is_applied);
    host.bed.operate(Lab::reboot, &[host.name]);
    host.sh(is_applied);
    host.assert_converged("boot");
}

fn one_run_installs_and_uses_tools(host: &Host<'_>) {
    host.program("tools").run(&["plan"], 0);
    host.apply("tools");
    host.sh("locale -a | grep -x de_DE.utf8 && grep -x 'de_DE.UTF-8 UTF-8' /etc/locale.gen");
    // Later tests on this host run `apply --prune`, which would remove the packages that this test installed. Delete
    // the ledger in `/var/lib/mesos-iac`, so that the packages are no longer managed.
    host.sh("rm -r /var/lib/mesos-iac /usr/local/share/ca-certificates/test.crt");
}

fn locale_life_cycle(host: &Host<'_>) {
    LifeCycle {
        case: "second-locale",
        is_applied: "locale -a | grep -x en_US.iso885915 && grep -x 'en_US.ISO-8859-15 ISO-8859-15' /etc/locale.gen",
        drift: "localedef --delete-from-archive en_US.iso885915",
        pruning: Pruning::Undoes("! locale -a | grep en_US && ! grep ^en_US /etc/locale.gen && locale -a | grep de_DE"),
    }
    .verify(host);
    host.sh("echo LC_TIME=C >>/etc/default/locale");
    LifeCycle {
        case: "locale",
        is_applied: r"locale -a | grep ^eo && printf 'LANG=eo\nLC_TIME=C\n' | cmp - /etc/default/locale",
        drift: "sed -i --follow-symlinks s/^LANG=eo/LANG=C/ /etc/default/locale",
        pruning: Pruning::Keeps("logins may need it"),
    }
    .verify(host);
    host.assert_plan_fails("unknown-locale", "cannot generate the locale xx_XX.UTF-8");
}

fn certificate_life_cycle(host: &Host<'_>) {
    LifeCycle {
        case: "certificate",
        is_applied: "openssl verify -no-CApath -no-CAstore -CAfile /etc/ssl/certs/ca-certificates.crt \
            /usr/local/share/ca-certificates/own.crt && cp /usr/local/share/ca-certificates/own.crt /tmp/",
        drift: ": >/etc/ssl/certs/ca-certificates.crt",
        pruning: Pruning::Undoes("! openssl verify /tmp/own.crt && test ! -L /etc/ssl/certs/own.pem"),
    }
    .verify(host);
}

fn logrotate_life_cycle(host: &Host<'_>) {
    LifeCycle {
        case: "logrotate",
        is_applied: "rm -f /run/rotated /var/log/my* && echo line >'/var/log/my app.log' &&
            logrotate --force /etc/logrotate.d/app && ls /run/rotated '/var/log/my app.log.1.gz' &&
            test $(stat -c %a%U '/var/log/my app.log') = 640deploy",
        drift: "sed -i /compress/d /etc/logrotate.d/app",
        pruning: Pruning::Undoes("test ! -e /etc/logrotate.d/app"),
    }
    .verify(host);
}

fn kernel_module_life_cycle(host: &Host<'_>) {
    LifeCycle {
        case: "modules",
        is_applied: "test $(modprobe --showconfig | grep -cx -e 'options dummy numdummies=2' \
            -e 'blacklist usb_storage' -e 'install usb_storage /bin/false') = 3 &&
            grep -x dummy /etc/modules-load.d/60-dummy.conf",
        drift: "rm /etc/modprobe.d/60-usb_storage.conf",
        pruning: Pruning::Undoes("! ls /etc/modprobe.d /etc/modules-load.d | grep ^60-"),
    }
    .verify(host);
}

/// Script that attaches two image files as the loop devices `/dev/first` and `/dev/second`. It also configures LVM to
/// write only metadata and never activate a volume. Test hosts share their kernel with the machine that runs the tests,
/// so an active volume would appear on that machine too.
const PREPARE_LVM: &str = r"set -e
apt-get -qq --no-install-recommends install lvm2 xfsprogs
echo 'global { activation = 0 } devices { obtain_device_list_from_udev = 0 }' >/etc/lvm/lvmlocal.conf
mknod /dev/loop-control c 10 237
for name in first second; do
    truncate -s 33M /srv/$name.img
    device=$(losetup --find | cut -d ' ' -f 1)
    mknod $device b 7 ${device#/dev/loop}
    losetup $device /srv/$name.img
    ln -s $device /dev/$name
done";

/// Guard that detaches the loop devices when dropped, because they would otherwise outlive the test host.
struct LoopDeviceGuard<'h>(&'h Host<'h>);

impl Drop for LoopDeviceGuard<'_> {
    fn drop(&mut self) {
        self.0
            .succeeds("losetup --detach /dev/first; losetup --detach /dev/second");
    }
}

fn lvm_life_cycle(host: &Host<'_>) {
    let _devices = LoopDeviceGuard(host);
    host.sh(PREPARE_LVM);
    LifeCycle {
        case: "disk",
        is_applied: "findmnt -t ext4 -O rw,noatime /srv/disk",
        drift: "mount -o remount,ro /srv/disk",
        pruning: Pruning::Undoes("! findmnt /srv/disk && blkid -p /dev/second | grep ext4"),
    }
    .verify_except(host, &["filesystem"]);
    host.sh("truncate -s 320M /srv/xfs.img");
    LifeCycle {
        case: "xfs",
        is_applied: "blkid -p /srv/xfs.img | grep 'LABEL=\"logs\".*TYPE=\"xfs\"'",
        drift: "xfs_admin -L other /srv/xfs.img",
        pruning: Pruning::Keeps(REASON_MAY_HOLD_DATA),
    }
    .verify(host);
    LifeCycle {
        case: "lvm",
        is_applied: "lvs -o lv_size machine/logs | grep 12.00m",
        drift: "lvremove --yes machine/logs && vgremove machine",
        pruning: Pruning::Keeps(REASON_MAY_HOLD_DATA),
    }
    .verify(host);
    host.assert_plan_fails("lvm-full", "the group has only 20M free");
    host.assert_plan_fails("lvm-taken", "it belongs to the group machine");
    host.assert_apply_fails("lvm-grown", "it contains ext4");
    host.sh("wipefs --all /dev/second");
    host.sh("truncate -s 65M /srv/first.img && losetup --set-capacity /dev/first");
    host.apply("lvm-grown");
    let sizes = "lvs --noheadings -o lv_size machine | xargs";
    assert_eq!(host.sh(sizes), "48.00m 48.00m\n");
    host.assert_converged("lvm");
    assert_eq!(host.sh(sizes), "48.00m 48.00m\n");
}

/// Script that installs the SELinux tools and a small policy, without loading the policy into the kernel.
const PREPARE_SELINUX: &str = r"set -e
apt-get -qq --no-install-recommends install policycoreutils-python-utils >/dev/null
mkdir -p /var/lib/selinux/default /etc/selinux/default/policy
printf 'SELINUX=disabled\nSELINUXTYPE=default\n' >/etc/selinux/config
semodule --noreload --store default --install /srv/base.cil";

fn selinux_life_cycle(host: &Host<'_>) {
    host.assert_plan_fails("boolean", "names no policy");
    host.bed
        .write_file(host.name, "/srv/base.cil", "0644", include_bytes!("policy.cil"));
    host.sh(PREPARE_SELINUX);
    LifeCycle {
        case: "boolean",
        is_applied: "semanage boolean --extract | grep -e '-1 global_ssp'",
        drift: "semanage boolean --noreload --modify --off global_ssp",
        pruning: Pruning::Keeps(REASON_EXISTED_BEFORE),
    }
    .verify(host);
    // `semanage port` reads /etc/protocols, which a minimal Debian lacks.
    host.sh("apt-get install -y -qq netbase");
    LifeCycle {
        case: "port",
        is_applied: "semanage port --extract | grep 'http_port_t.*8000-8002'",
        drift: "semanage port --noreload --modify --proto tcp --type ssh_port_t 8000-8002",
        pruning: Pruning::Undoes("! semanage port --extract | grep 8000"),
    }
    .verify(host);
    LifeCycle {
        case: "context",
        is_applied: "matchpathcon /srv/www/index.html | grep :etc_t",
        drift: "semanage fcontext --noreload --modify --type bin_t '/srv/www(/.*)?'",
        pruning: Pruning::Undoes("matchpathcon /srv/www/index.html | grep -v :etc_t"),
    }
    .verify(host);
}
