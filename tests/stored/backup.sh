#!/bin/bash
# Runs a script on the sandbox host `hosts/wiki` of the definition `backups`, whose repository is in `backups`.
# usage: backup.sh SCRIPT
# Needs root, restic and jq. The mounts keep the script from the files and services of this machine.
set -euo pipefail
[ -n "${HAS_MOUNTS:-}" ] || HAS_MOUNTS=1 exec unshare --mount --net "$0" "$@"
for directory in /run /var/cache /var/lib; do mount -t tmpfs tmpfs $directory; done
mkdir -p /var/lib/{backups,host-backup} /run/bin
mount --no-canonicalize --bind backups /var/lib/backups
cp -r hosts/wiki/etc/host-backup /run
sed 's|/etc/host-backup|/run/host-backup|g' hosts/wiki/usr/local/sbin/host-backup | install /dev/stdin /run/bin/host-backup
PATH=/run/bin:$PATH bash -euc "$1"
