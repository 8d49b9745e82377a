#!/bin/bash
# Builds a system as a layer over another one. Mounts an overlay on top of the parent system, and runs scripts from
# layers/ there in one shell. The upper directory of the overlay collects the changes and becomes DIRECTORY/root.
#
# usage: layer.sh DIRECTORY SYSTEM PARENT_LAYERS REPOSITORY SCRIPT...
#
# PARENT_LAYERS has the format of the overlay option `lowerdir`. The scripts find the name of the system in $SYSTEM.
set -euo pipefail
umask 022
directory=$1 system=$2 layers=$3 repository=$4
shift 4

mkdir "$directory"/{root,work,merged}
# The mount option `volatile` disables syncing, so dpkg and rpm do not wait for the disk. The namespaces ensure that no
# mount or process outlives the build.
# shellcheck disable=SC2016
unshare --mount --net --pid --fork --kill-child sh -ec '
    root=$0/merged
    mount -t overlay mesos-iac-testbed "$root" -o "lowerdir=$1,upperdir=$0/root,workdir=$0/work,redirect_dir=on,volatile"
    mount -t proc proc "$root/proc"
    mount -t tmpfs tmpfs "$root/tmp"
    mount -t tmpfs tmpfs "$root/run"
    mount --bind -o ro "$2" "$root/srv/apt"
    (cd "$3" && cat $4) >"$root/run/build.sh"
    exec env -i PATH=/usr/sbin:/usr/bin HOME=/root LC_ALL=C.UTF-8 DEBIAN_FRONTEND=noninteractive "SYSTEM=$5" \
        chroot "$root" bash -euo pipefail /run/build.sh' \
    "$directory" "$layers" "$repository" "$(dirname "$0")/layers" "$*" "$system"
rm -r --one-file-system "$directory"/{work,merged}
