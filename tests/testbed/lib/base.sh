# shellcheck shell=bash
# Builds the base, the root file system that test hosts share: a lab image plus test users and an offline package
# repository. Any change to this file, repository.sh or the fixtures makes the base outdated.

# Required commands, each with its Debian package.
readonly MACHINE_NEEDS=(
    mmdebstrap:mmdebstrap
    systemd-nspawn:systemd-container
    ip:iproute2
    ssh:openssh-client
    ssh-keygen:openssh-client
    apt-ftparchive:apt-utils
    unshare:util-linux
    nsenter:util-linux
    flock:util-linux
    gpg:gnupg
    mount:mount
)

readonly BASE_VERSION=12 PUBLIC_KEY=$STATE/controller/id_ed25519.pub

install_needs() {
    local need package
    local -a missing=()
    [[ -x $(command -v apt-get) ]] || fail "missing apt-get: the testbed needs Debian"
    for need in "${MACHINE_NEEDS[@]}"; do
        package=${need#*:}
        if ! command -v "${need%%:*}" >/dev/null && [[ " ${missing[*]} " != *" $package "* ]]; then
            missing+=("$package")
        fi
    done
    if [[ ! -e /usr/share/keyrings/debian-archive-keyring.gpg ]]; then missing+=(debian-archive-keyring); fi
    if [[ ${#missing[@]} -eq 0 ]]; then
        say "install: all packages are installed"
        return
    fi
    say "install: ${missing[*]}"
    export DEBIAN_FRONTEND=noninteractive
    apt-get update --quiet=2 </dev/null >&2
    apt-get install --quiet=2 --assume-yes --no-install-recommends "${missing[@]}" </dev/null >&2
}

require_needs() {
    local need
    for need in "${MACHINE_NEEDS[@]}"; do
        command -v "${need%%:*}" >/dev/null ||
            fail "${need%%:*} is missing (package ${need#*:}): run '$0 install' first"
    done
}

# Prints a checksum of everything that determines the content of the base.
base_inputs() {
    (
        cd "$HERE" || exit 1
        find lib/base.sh lib/repository.sh fixtures/*/ -type f -print0 | LC_ALL=C sort -z | xargs -0 sha256sum
        find fixtures/*/ '(' -type l -o -type f -perm /100 ')' -printf '%p %l\n' | LC_ALL=C sort
        cat "$PUBLIC_KEY"
        dpkg --print-architecture
        control recipe "$BASE_VERSION"
    ) | sha256sum | cut -d ' ' -f 1
}

base_is_current() {
    [[ -d $STATE/base && -d $STATE/repo && -s $STATE/base.stamp && -s $PUBLIC_KEY ]] &&
        [[ $(<"$STATE/base.stamp") == "$(base_inputs)" ]]
}

# Prints the download settings of apt on this machine, such as a proxy.
fetch_settings() {
    apt-config dump | grep -E '^Acquire::(http|https|Retries|Check-)' || true
}

ensure_base() {
    require_needs
    control create-key
    if base_is_current; then return; fi
    if [[ -n $(control list) ]]; then
        fail "the base is outdated, but existing hosts use it: run '$0 down' first"
    fi
    build_base
}

build_base() {
    local began=$SECONDS
    : >"$STATE/base.log"
    rm -f "$STATE/base.stamp"
    # Remove the other systems, so that they are rebuilt too. Each is either a layer over the base, or depends on the
    # same build scripts as the base.
    remove_tree "$STATE/systems"
    build_debian "$BASE_VERSION" "$STATE" "${OFFERED_PACKAGES[@]}"
    base_inputs | replace_file "$STATE/base.stamp" 0644
    say "base: built in $((SECONDS - began)) s"
}

# usage: build_debian VERSION DIRECTORY PACKAGE...
# Builds the root file system DIRECTORY/base, and the repository DIRECTORY/repo, which offers the packages.
build_debian() {
    local version=$1 destination=$2 work=$STATE/building
    shift 2
    remove_tree "$work"
    mkdir -p "$work/repo"
    say "building the image of Debian $version"
    control build "$version" "$work/base"

    say "building the package repository of Debian $version (log: $STATE/base.log)"
    build_fixtures "$work/repo"
    mkdir "$work/base/srv/apt"
    lend_network "$work/base"
    download_closure "$work/base" "$work/repo" "$@"
    return_network "$work/base"
    write_indexes "$work/repo"
    add_repository_source "$work/base"
    logged in_root "$work/base" apt-get update
    configure_base "$work/base"

    remove_tree "$destination/base"
    remove_tree "$destination/repo"
    mv "$work/base" "$work/repo" "$destination/"
    remove_tree "$work"
}

# Runs a command and appends its output to the build log. If the command fails, prints the end of the log and exits.
logged() {
    if ! "$@" </dev/null >>"$STATE/base.log" 2>&1; then
        tail -n 20 "$STATE/base.log" >&2
        fail "the build failed at '$1' (log: $STATE/base.log)"
    fi
}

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
    fetch_settings >"$root/etc/apt/apt.conf.d/00machine"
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
        logged in_root "$root" useradd --create-home --shell /bin/bash --password '*' "$name"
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
