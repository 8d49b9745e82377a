//! Storage, kernel modules and SELinux, judged by the kernel.

use super::machine::Machine;
use crate::bed::Bed;

pub(super) fn storage_and_modules_survive_a_boot(bed: &Bed) {
    let machine = Machine::start(bed, "yama");
    machine
        .run("storage,kernel", 1, &["apply"], 4)
        .assert_output_contains("99-protect-links.conf is read later");
    machine.sh("sed -i /protected_regular/d /usr/lib/sysctl.d/99-protect-links.conf");
    machine.apply("storage,kernel", 1);
    machine
        .apply("storage,kernel", 2)
        .assert_output_contains("but its swap area has not");
    machine.reboot();
    machine.sh(
        "grep kept /srv/e/data; grep kept /srv/x/data; findmnt -no OPTIONS /srv/x | grep nodev
         test $(df -m --output=size /srv/e | tail -1) -gt 150; test $(swapon --noheadings | wc -l) = 3
         grep -x 4096 /sys/module/nf_conntrack/parameters/hashsize; grep -x 7 /proc/sys/vm/swappiness
         grep -x 0 /proc/sys/net/bridge/bridge-nf-call-iptables; test $(hostname) = vm-1",
    );

    machine.sh("mount -o remount,ro /srv/e");
    machine.run("grow", 3, &["apply"], 4);
    machine.sh("mount -o remount,rw /srv/e");
    machine.apply("grow", 3);
    machine.sh("test $(df -m --output=size /srv/e | tail -1) -gt 250");
}

pub(super) fn each_data_disk_gets_a_unit(bed: &Bed) {
    let machine = Machine::start(bed, "yama");
    machine.run("data-disks", 1, &["facts", "--save"], 0);
    machine.apply("data-disks", 1);
    let units = machine.sh("systemctl list-units --plain --no-legend --state running 'disk-*' | cut -d ' ' -f 1");
    assert_eq!(units, "disk-vdb.service\ndisk-vdc.service\n");

    machine.sh("basename $(readlink /sys/block/vdc/device) >/sys/bus/virtio/drivers/virtio_blk/unbind");
    let refused = machine.run("data-disks", 1, &["apply"], 4);
    refused
        .assert_output_contains("`disks` lost")
        .assert_output_contains("/dev/vdc");
}

pub(super) fn selinux_labels_let_the_host_boot(bed: &Bed) {
    let machine = Machine::start(bed, "selinux");
    machine.sh("restorecon -RF -e /proc -e /sys -e /dev -e /run /; vgcreate data /dev/vdb");
    machine.reboot();
    machine.apply("enforcing", 1);
    machine.sh("getenforce | grep Enforcing");
    machine.reboot();
    machine.apply("selinux,labeled-mount", 1);
    machine.reboot();
    machine.sh(
        "getenforce | grep Enforcing; getsebool httpd_can_network_connect | grep 'on$'; mountpoint /srv/site
         test $(stat -c %C /srv/site /srv/site/index.html /srv/www/index.html | grep -c httpd_sys_content_t) = 3
         test -z \"$(restorecon -nvR /home/deploy /etc/hosts /etc/systemd/system/probe.service)\"",
    );
    machine.run("selinux", 1, &["apply", "--prune"], 0);
    machine.sh("test -z \"$(findmnt /srv/site; restorecon -niv /srv/site)\"");
    machine.apply("permissive", 1);
    machine.sh("getenforce | grep Permissive; sestatus | grep 'config file: *permissive'");
}
