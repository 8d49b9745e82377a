# shellcheck shell=sh
# Fails if an installed update is not in use.
status=0
report() { echo "$*."; status=1; }
# Only Debian's packages create this file.
[ ! -e /run/reboot-required ] || report 'an update needs a reboot'
# Only the Red Hat family has its kernels there.
kernel=$(find /usr/lib/modules -maxdepth 2 -name vmlinuz 2>/dev/null | cut -d / -f 5 | sort -V | tail -n 1)
[ -z "$kernel" ] || [ "$kernel" = "$(uname -r)" ] || report "the kernel $kernel needs a reboot"
services=$(grep -lE ' /usr/lib[^ ]*\.so[^ ]* \(deleted\)$' /proc/[0-9]*/maps 2>/dev/null | sed 's/maps$/cgroup/' |
    xargs -r sed -n 's,.*:/system\.slice/\(.*/\)*\([^/]*\)\.service$,\2,p' 2>/dev/null | sort -u | paste -sd ' ' -)
[ -z "$services" ] || report "these services still use an old library, until a restart or reboot: $services"
exit $status
