#!/bin/bash
# One Debian 12 virtual machine under software emulation, for tests that need a real kernel: power failures, reboots,
# LVM, swap, kernel modules, SELinux and cgroup v2. `build` needs root, and installs QEMU.
# Uses no KVM and no loop device. The guest reaches no network; its SSH port is forwarded to 127.0.0.1.
#
#   build     create the disks: /dev/vda (3 GiB, the system, ext4), /dev/vdb and /dev/vdc (2 GiB each, empty)
#   start     boot, and wait for the first login
#   cut       power failure: kill qemu, so that the guest's page cache is lost
#   stop      shut down
#   wait      wait for a login, for example after a reboot
#   ssh CMD   run a command in the guest as root
#
# VM_DIR (./vm), VM_PORT (22422), VM_WAIT (400 seconds) and VM_APPEND (kernel parameters) change the defaults. SELinux is
# off unless VM_APPEND is `lsm=selinux`. If VM_OWNER is the ID of a process, the machine loses its power when that process ends.
#
# `cut` keeps every write that the guest has sent to its disks. It does not simulate a disk that loses its own cache.
set -euo pipefail

dir=${VM_DIR:-$PWD/vm}
port=${VM_PORT:-22422}
suite=${VM_SUITE:-bookworm}

guest() {
    ssh -F none -p "$port" -i "$dir/key" -o IdentitiesOnly=yes -o BatchMode=yes -o ConnectTimeout=20 \
        -o UserKnownHostsFile="$dir/known_hosts" -o StrictHostKeyChecking=yes -o LogLevel=ERROR root@127.0.0.1 "$@"
}

running() { [ -s "$dir/pid" ] && grep -qaF "$dir/root.img" "/proc/$(cat "$dir/pid")/cmdline" 2>/dev/null; }

build() {
    running && { echo "the machine is running" >&2; exit 1; }
    "$(dirname "$0")/../images/install.sh" qemu-system-x86 e2fsprogs iproute2
    local mirror root=$dir/tree
    mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Origin: Debian' "Codename: $suite" 'Identifier: Packages' | head -n 1)
    [ -n "$mirror" ] || { echo "no apt source for Debian $suite; run apt-get update" >&2; exit 1; }
    mkdir -p "$dir"
    rm -rf --one-file-system "$root"
    local packages=linux-image-cloud-amd64,systemd-sysv,udev,dbus,kmod,procps,iproute2,openssh-server,tzdata
    packages+=,lvm2,xfsprogs,e2fsprogs,selinux-basics,selinux-policy-default,policycoreutils-python-utils,auditd
    mmdebstrap --quiet --variant=apt --include="$packages" \
        --dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-exclude=/usr/share/man/*' \
        --dpkgopt='path-exclude=/usr/share/locale/*' "$suite" "$root" "$mirror"

    [ -e "$dir/key" ] || ssh-keygen -q -t ed25519 -N '' -C vm -f "$dir/key"
    install -D -m 600 "$dir/key.pub" "$root/root/.ssh/authorized_keys"
    echo "* $(cut -d ' ' -f 1,2 "$root/etc/ssh/ssh_host_ed25519_key.pub")" >"$dir/known_hosts"
    echo vm >"$root/etc/hostname"
    printf '127.0.0.1 localhost\n127.0.1.1 vm\n' >"$root/etc/hosts"
    echo '/dev/vda / ext4 defaults 0 1' >"$root/etc/fstab"
    : >"$root/etc/apt/sources.list" # the guest reaches no network
    : >"$root/etc/resolv.conf"
    printf '[Match]\nName=e*\n[Network]\nAddress=10.0.2.15/24\nLinkLocalAddressing=no\nIPv6AcceptRA=no\n' \
        >"$root/etc/systemd/network/50-vm.network"
    systemctl -q --root="$root" enable systemd-networkd.service
    systemctl -q --root="$root" mask systemd-networkd-wait-online.service apt-daily.timer apt-daily-upgrade.timer \
        e2scrub_reap.service e2scrub_all.timer fstrim.timer getty-static.service getty@tty1.service \
        blk-availability.service
    cp "$root"/boot/vmlinuz-* "$dir/kernel"
    cp "$root"/boot/initrd.img-* "$dir/initrd"
    rm -f "$dir"/{root,b,c}.img
    mke2fs -q -t ext4 -E lazy_itable_init=0,lazy_journal_init=0 -d "$root" "$dir/root.img" 3G
    truncate -s 2G "$dir/b.img" "$dir/c.img"
    rm -rf --one-file-system "$root"
    touch "$dir/built"
}

start() {
    running && { echo "the machine is running" >&2; exit 1; }
    # An ending qemu loses its command line before it closes its port.
    while [ -n "$(ss -Hltn "sport = :$port")" ] && ((SECONDS < 30)); do sleep 0.1; done
    local disks=() name
    for name in root b c; do
        # cache=unsafe is enough: what qemu has written outlives qemu, and what the guest has not written is lost.
        disks+=(-drive "file=$dir/$name.img,format=raw,if=virtio,cache=unsafe")
    done
    qemu-system-x86_64 -accel tcg -smp 1 -m 768 -nodefaults -display none -daemonize -pidfile "$dir/pid" \
        -kernel "$dir/kernel" -initrd "$dir/initrd" \
        -append "root=/dev/vda ro console=ttyS0 quiet systemd.show_status=1 mitigations=off noresume ${VM_APPEND:-lsm=yama}" \
        -chardev "file,id=log,path=$dir/console.log,append=on" -serial chardev:log "${disks[@]}" -device virtio-rng-pci \
        -netdev "user,id=net,restrict=on,hostfwd=tcp:127.0.0.1:$port-10.0.2.15:22" -device virtio-net-pci,netdev=net,romfile=
    if [ -n "${VM_OWNER-}" ]; then end_with_owner "$(cat "$dir/pid")"; fi
    wait_for_login
}

# Killed tests cannot cut the power, and their files may be deleted. So the watcher needs no file, and has its own session.
end_with_owner() {
    # shellcheck disable=SC2016 # The inner shell expands its arguments.
    setsid --fork sh -c 'while grep -qaF "$3" "/proc/$1/cmdline"; do [ -d "/proc/$2" ] || kill -KILL "$1"; sleep 1; done' \
        watcher "$1" "$VM_OWNER" "$dir/root.img" </dev/null &>/dev/null
}

wait_for_login() {
    local end=$((SECONDS + ${VM_WAIT:-400}))
    until guest true 2>/dev/null; do
        running && ((SECONDS < end)) || { echo "no login; see $dir/console.log" >&2; exit 1; }
        sleep 1
    done
}

cut_power() {
    running || { echo "the machine is not running" >&2; exit 1; }
    kill -KILL "$(cat "$dir/pid")"
    while running; do sleep 0.1; done
    rm -f "$dir/pid"
}

stop() {
    running || return 0
    guest systemctl poweroff || true
    local end=$((SECONDS + 120))
    while running && ((SECONDS < end)); do sleep 1; done
    if running; then cut_power; fi
}

case ${1:-} in
build) build ;;
start) start ;;
wait) wait_for_login ;;
ssh) shift && guest "$@" ;;
cut) cut_power ;;
stop) stop ;;
*) echo "usage: $0 build|start|wait|ssh CMD|cut|stop" >&2 && exit 1 ;;
esac
