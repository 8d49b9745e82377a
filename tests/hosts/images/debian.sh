#!/bin/bash
# Turns the lab's image of a Debian release into a system for test hosts: adds test users and an offline package
# repository. Expects the image in DIRECTORY/root, and creates the repository in DIRECTORY/repo.
#
# usage: debian.sh DIRECTORY VERSION PUBLIC_KEY_FILE [PACKAGE_LIST]
set -euo pipefail
umask 022
HERE=$(cd "$(dirname "$0")" && pwd)
readonly HERE DIRECTORY=$1 VERSION=$2 PUBLIC_KEY=$3 PACKAGE_LIST=${4-}
# shellcheck source=repository.sh
. "$HERE/repository.sh"

# Runs a command in a chroot at $1. Mounts the package repository at /srv/apt, where hosts also have it.
in_root() {
    local root=$1
    shift
    # shellcheck disable=SC2016
    unshare --mount --pid --fork --kill-child sh -c '
        mount -t proc proc "$0/proc"
        if test -d "$0/srv/apt"; then mount --bind "${0%/*}/repo" "$0/srv/apt"; fi
        exec env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root LC_ALL=C.UTF-8 DEBIAN_FRONTEND=noninteractive \
            chroot "$0" "$@"' "$root" "$@"
}

# Copies this machine's apt download settings and DNS configuration into a root file system, so that apt can download
# there.
lend_network() {
    local root=$1
    { apt-config dump | grep -E '^Acquire::(http|https|Retries|Check-)' || true; } >"$root/etc/apt/apt.conf.d/00machine"
    cp --dereference /etc/resolv.conf "$root/etc/resolv.conf"
}

return_network() {
    local root=$1
    rm -f "$root/etc/apt/apt.conf.d/00machine" "$root/etc/apt/sources.list" "$root/etc/resolv.conf"
    rm -rf "$root"/var/lib/apt/lists/* "$root"/var/cache/apt/*
}

configure_base() {
    local root=$1 name
    # Speed up package installation: dpkg skips documentation and translations, and does not sync each file to disk.
    printf '%s\n' force-unsafe-io 'path-exclude=/usr/share/'{doc,'man/*','locale/*'}'/*' >"$root/etc/dpkg/dpkg.cfg.d/testbed"
    cat >"$root/etc/ssh/sshd_config.d/testbed.conf" <<'END'
HostKey /etc/ssh/ssh_host_ed25519_key
HostKey /etc/ssh/ssh_host_rsa_key
MaxStartups 200
MaxSessions 100
UseDNS no
PasswordAuthentication no
KbdInteractiveAuthentication no
PermitRootLogin prohibit-password
PrintLastLog no
END

    for name in deploy nosudo; do
        in_root "$root" useradd --create-home --shell /bin/bash --password '*' "$name"
    done
    printf 'deploy ALL=(ALL) NOPASSWD: ALL\n' >"$root/etc/sudoers.d/deploy"
    chmod 0440 "$root/etc/sudoers.d/deploy"
    for name in home/deploy home/nosudo; do
        mkdir -p "$root/$name/.ssh"
        chmod 0700 "$root/$name/.ssh"
        install -m 0600 "$PUBLIC_KEY" "$root/$name/.ssh/authorized_keys"
        chown --recursive --reference="$root/$name" "$root/$name/.ssh"
    done
}

mkdir "$DIRECTORY"/{repo,root/srv/apt}
build_fixtures "$DIRECTORY/repo"
lend_network "$DIRECTORY/root"
# shellcheck disable=SC2046
download_closure "$DIRECTORY/root" "$DIRECTORY/repo" $(offered_packages)
return_network "$DIRECTORY/root"
write_indexes "$DIRECTORY/repo"
add_repository_source "$DIRECTORY/root"
in_root "$DIRECTORY/root" apt-get update
configure_base "$DIRECTORY/root"
