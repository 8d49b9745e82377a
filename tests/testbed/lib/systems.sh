# shellcheck shell=bash
# Builds the operating systems that a host can run instead of the base (Debian 12). A system is either another Debian
# release, or an overlay layer on top of a parent system.
#
# $STATE/systems/NAME/ contains:
#   stamp        checksum of the build inputs
#   layer        for a layer: the changes to the parent system
#   base, repo   for a Debian release: the root file system and the package repository

readonly SYSTEMS=(debian11 debian12 debian13 java rocky9 centos7 fedora41 photon5 opensuse15)

# Prints the packages to offer in the repository of a Debian release other than the base.
packages_of_system() {
    case $1 in
        debian-sid) echo dnf5 rpm createrepo-c gnupg file python3 ;;
        debian*) echo hello tree jq libevent-2.1-7 needrestart unattended-upgrades ;;
    esac
}

# Prints the system on which a layer is built. Prints nothing for a Debian release.
parent_of_system() {
    case $1 in
        debian*) ;;
        rpm | java) printf debian12 ;;
        # No stable release of Debian has dnf 5.
        rpm-sid) printf debian-sid ;;
        fedora41) printf rpm-sid ;;
        *) printf rpm ;;
    esac
}

# Prints the scripts in systems/ that build a layer, in order.
scripts_of_system() {
    case $1 in
        debian*) ;;
        java) echo java.sh ;;
        rpm*) echo rpm-tools.sh ;;
        *) echo rpm-distribution.sh rpm-packages.sh rpm-repository.sh ;;
    esac
}

require_system() {
    [[ $1 =~ ^[a-z0-9]+$ && " ${SYSTEMS[*]} " == *" $1 "* ]] || fail "unknown system '$1': expected one of ${SYSTEMS[*]}"
}

# Prints the directories that make up a system, in the format of the overlay option `lowerdir`: topmost first.
layers_of_system() {
    case $1 in
        debian12) printf '%s' "$STATE/base" ;;
        debian*) printf '%s' "$STATE/systems/$1/base" ;;
        *) printf '%s:%s' "$STATE/systems/$1/layer" "$(layers_of_system "$(parent_of_system "$1")")" ;;
    esac
}

# Prints the directory that hosts mount at /srv/apt.
repository_of_system() {
    local layers
    layers=$(layers_of_system "$1")
    layers=${layers##*:}
    printf '%s' "${layers%/base}/repo"
}

# Prints a checksum of everything that determines the content of a system. The checksum omits the base, because
# rebuilding the base removes all systems.
system_inputs() {
    local system=$1 script
    {
        packages_of_system "$system"
        read_if_there "$STATE/systems/$(parent_of_system "$system")/stamp"
        for script in $(scripts_of_system "$system"); do cat "$HERE/systems/$script"; done
    } | sha256sum | cut -d ' ' -f 1
}

system_is_in_use() {
    [[ $(control layers-in-use) == *"/systems/$1/"* ]]
}

# Builds a system and its parents, unless they are up to date. The base must exist.
ensure_system() {
    local system=$1 directory=$STATE/systems/$1 version=${1#debian} parent inputs began
    [[ $system != debian12 ]] || return 0
    parent=$(parent_of_system "$system")
    if [[ -n $parent ]]; then ensure_system "$parent"; fi
    inputs=$(system_inputs "$system")
    [[ $(read_if_there "$directory/stamp") != "$inputs" ]] || return 0
    if system_is_in_use "$system"; then
        say "$system is outdated, but existing hosts use it"
        return
    fi
    began=$SECONDS
    remove_tree "$directory"
    mkdir -p "$directory"
    if [[ -n $parent ]]; then
        build_layer "$system" "$parent"
    else
        # shellcheck disable=SC2046
        build_debian "${version#-}" "$directory" $(packages_of_system "$system")
    fi
    replace_file "$directory/stamp" 0644 <<<"$inputs"
    say "$system: built in $((SECONDS - began)) s"
}

# Builds the layer of a system. Mounts an overlay on top of the parent system, and runs the system's scripts there in
# one shell. The upper directory of the overlay collects the changes and becomes the layer.
build_layer() {
    local system=$1 parent=$2 directory=$STATE/systems/$1
    mkdir "$directory/layer" "$directory/work" "$directory/root"
    # The mount option `volatile` disables syncing, so dpkg and rpm do not wait for the disk. The namespaces ensure that
    # no mount or process outlives the build.
    # shellcheck disable=SC2016
    logged unshare --mount --net --pid --fork --kill-child sh -ec '
        root=$0/root
        mount -t overlay mesos-iac-testbed "$root" -o "lowerdir=$1,upperdir=$0/layer,workdir=$0/work,redirect_dir=on,volatile"
        mount -t proc proc "$root/proc"
        mount -t tmpfs tmpfs "$root/tmp"
        mount -t tmpfs tmpfs "$root/run"
        mount --bind -o ro "$2" "$root/srv/apt"
        (cd "$3" && cat $4) >"$root/run/build.sh"
        exec env -i PATH=/usr/sbin:/usr/bin HOME=/root LC_ALL=C.UTF-8 DEBIAN_FRONTEND=noninteractive "SYSTEM=$5" \
            chroot "$root" bash -euo pipefail /run/build.sh' \
        "$directory" "$(layers_of_system "$parent")" "$(repository_of_system "$parent")" \
        "$HERE/systems" "$(scripts_of_system "$system")" "$system"
    remove_tree "$directory/work"
    remove_tree "$directory/root"
}
