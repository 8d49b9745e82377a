#!/bin/bash
# testbed.sh: creates test hosts with systemd and sshd on a Debian machine.
#
# Each host is a systemd-nspawn container. It has an overlay over a shared root file system, its own address, SSH host
# keys and machine ID, and is connected to a private bridge. Must run as root. See README.md for details.
#
# usage: testbed.sh SUBCOMMAND [ARGUMENT...]
#
#   install               install missing packages on this machine with apt-get
#   base [SYSTEM...]      build the root file system, the package repository and these systems, unless they are up to date
#   up NAME[:SYSTEM]...   create and boot hosts; running hosts are not changed
#   down [NAME...]        remove hosts; without names, remove all hosts and forget their addresses
#   reset NAME...         restore the original file system; keep address, SSH host keys and machine ID
#   reimage NAME...       restore the original file system with new SSH host keys and a new machine ID; keep the address
#   reboot NAME...        reboot hosts, and wait for their SSH servers
#   cut NAME...           disconnect hosts from the network
#   mend NAME...          reconnect hosts
#   poweroff NAME...      stop hosts immediately, like a power failure
#   start NAME...         boot hosts that are off
#   rekey NAME...         replace the SSH host keys of running hosts
#   exec NAME -- CMD...   run a command on a host without SSH, and return its exit code
#   controller CMD...     run a command in the network of the hosts
#   list                  print name, address, state (up, cut, booting, off) and ID of the init process, separated by tabs
#   env                   print paths for tests as shell assignments
#   inputs                print a TOML file with the addresses of all hosts
#   destroy               remove all hosts, the root file system and the repository
#
# systems: debian12 (default), debian11, debian13, rocky9, centos7, fedora41, photon5, opensuse15
#
# environment:
#   MESOS_IAC_TESTBED_DIR      state directory (default: /var/lib/mesos-iac-testbed)
#   MESOS_IAC_TESTBED_TIMEOUT  time limit for booting, in seconds (default: 60)

# Most functions are called through variables.
# shellcheck disable=SC2317

set -euo pipefail
umask 022
export PATH=$PATH:/usr/sbin:/sbin
# If standard input were closed, the first opened file would take its place.
if ! true 2>/dev/null <&0; then exec </dev/null; fi

HERE=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
# shellcheck source=lib/common.sh
. "$HERE/lib/common.sh"
# shellcheck source=lib/base.sh
. "$HERE/lib/base.sh"
# shellcheck source=lib/repository.sh
. "$HERE/lib/repository.sh"
# shellcheck source=lib/systems.sh
. "$HERE/lib/systems.sh"
# shellcheck source=lib/network.sh
. "$HERE/lib/network.sh"
# shellcheck source=lib/hosts.sh
. "$HERE/lib/hosts.sh"

usage() {
    sed -n '/^# usage:/,/^$/ s/^# \{0,1\}//p' "$HERE/testbed.sh"
}

# ---- names

require_names() {
    local name
    [[ $# -gt 0 ]] || fail "name at least one host"
    for name in "$@"; do
        [[ $name =~ ^[a-z0-9]([a-z0-9-]{0,38}[a-z0-9])?$ ]] ||
            fail "invalid host name '$name': expected at most 40 characters of a-z, 0-9 and '-', without '-' at either end"
    done
    [[ -z $(printf '%s\n' "$@" | sort | uniq --repeated) ]] || fail "a host is named twice"
}

require_hosts() {
    local name
    require_names "$@"
    for name in "$@"; do
        host_exists "$name" || fail "unknown host '$name': run '$0 up $name' first"
    done
}

require_running_hosts() {
    local name
    require_hosts "$@"
    for name in "$@"; do
        leader_of "$name" >/dev/null || fail "the host '$name' is not running"
    done
}

# Updates the files that list hosts, and exits.
finish() {
    write_known_hosts
    write_inputs
    exit "$FAILED"
}

# ---- subcommands

command_base() {
    local system
    for system in "$@"; do require_system "$system"; done
    ensure_base
    for system in "$@"; do ensure_system "$system"; done
    say "base: up to date"
}

# Each host needs several inotify instances. The default limit of 128 is enough for only about 20 hosts.
raise_limits() {
    local limit=/proc/sys/fs/inotify/max_user_instances
    if (($(<"$limit") < 8192)); then echo 8192 >"$limit"; fi
}

boot_one() {
    local name=$1 number directory
    if host_is_running "$name"; then
        wait_for_host "$name"
        return
    fi
    directory=$(directory_of "$name")
    number=$(number_of "$name")
    mkdir -p "$directory"
    # A crash may have left processes.
    kill_host "$name"
    complete_identity "$name"
    # A disconnected host stays disconnected until `mend`.
    if ! host_is_connected "$name" "$number"; then connect_host "$name" "$number"; fi
    if [[ -e $directory/prepared ]]; then
        mount_overlay "$directory"
    else
        prepare_overlay "$name"
    fi
    launch "$name"
    wait_for_host "$name"
}

command_up() {
    local argument name
    local -a names=("${@%%:*}")
    local -A systems=()
    require_names "${names[@]}"
    for argument in "$@"; do
        name=${argument%%:*}
        systems[$name]=debian12
        if host_exists "$name"; then systems[$name]=$(system_of "$name"); fi
        [[ $argument == *:* ]] || continue
        require_system "${argument#*:}"
        if host_exists "$name" && [[ ${systems[$name]} != "${argument#*:}" ]]; then
            fail "the host '$name' has the system ${systems[$name]}: run '$0 down $name' first"
        fi
        systems[$name]=${argument#*:}
    done
    if [[ -n $(existing_hosts) ]] && ! base_is_current; then
        say "the base is outdated, but existing hosts use it"
    else
        ensure_base
    fi
    for name in "${names[@]}"; do ensure_system "${systems[$name]}"; done
    raise_limits
    make_bridge
    for name in "${names[@]}"; do
        assign_number "$name"
        replace_file "$(identity_directory_of "$name")/system" 0644 <<<"${systems[$name]}"
    done
    for_each_at_once boot_one "${names[@]}"
    finish
}

take_away() {
    local name=$1
    mkdir -p "$(directory_of "$name")"
    kill_host "$name"
    disconnect_host "$name" "$(number_of "$name")"
    discard_overlay "$name"
}

command_down() {
    local name
    local -a names=()
    if [[ $# -eq 0 ]]; then
        take_all_away
        return
    fi
    require_names "$@"
    for name in "$@"; do
        if host_exists "$name"; then names+=("$name"); fi
    done
    [[ ${#names[@]} -gt 0 ]] || return 0
    for_each_at_once take_away "${names[@]}"
    finish
}

take_all_away() {
    local directory
    local -a names=()
    for directory in "$STATE"/identities/*/; do
        if [[ -s $directory/number ]]; then names+=("$(basename "$directory")"); fi
    done
    for_each_at_once take_away "${names[@]}"
    [[ $FAILED -eq 0 ]] || fail "could not remove all hosts"
    remove_bridge
    remove_cgroup
    remove_tree "$STATE/identities"
    remove_tree "$STATE/hosts"
    rm -f "$KNOWN_HOSTS" "$INPUTS"
}

reset_one() {
    take_away "$1"
    boot_one "$1"
}

command_reset() {
    require_hosts "$@"
    for_each_at_once reset_one "$@"
    finish
}

reimage_one() {
    take_away "$1"
    forget_keys_and_machine_id "$1"
    boot_one "$1"
}

command_reimage() {
    require_hosts "$@"
    for_each_at_once reimage_one "$@"
    finish
}

reboot_one() {
    local name=$1 leader
    leader=$(leader_of "$name")
    in_host "$leader" systemctl --no-block reboot </dev/null || fail "cannot reboot $name"
    wait_for_host "$name" "$leader"
}

command_reboot() {
    require_running_hosts "$@"
    for_each_at_once reboot_one "$@"
    finish
}

command_cut() {
    local name
    require_hosts "$@"
    for name in "$@"; do set_cable "$(number_of "$name")" down; done
}

command_mend() {
    local name
    require_hosts "$@"
    for name in "$@"; do set_cable "$(number_of "$name")" up; done
}

command_poweroff() {
    require_hosts "$@"
    for_each_at_once kill_host "$@"
    exit "$FAILED"
}

command_start() {
    require_hosts "$@"
    raise_limits
    make_bridge
    for_each_at_once boot_one "$@"
    finish
}

rekey_one() {
    local name=$1 leader
    leader=$(leader_of "$name")
    make_host_keys "$(identity_directory_of "$name")" "root@$name"
    install_host_keys "$name" "$(directory_of "$name")/root"
    in_host "$leader" systemctl restart ssh.service </dev/null
    if ! cable_is_cut "$(number_of "$name")"; then wait_for_sshd "$name" $((SECONDS + BOOT_TIMEOUT)); fi
}

command_rekey() {
    require_running_hosts "$@"
    for_each_at_once rekey_one "$@"
    finish
}

command_exec() {
    local name=${1:-} leader
    [[ $# -lt 2 || $2 != -- ]] || set -- "$1" "${@:3}"
    [[ $# -ge 2 ]] || fail "usage: exec NAME -- CMD..."
    require_running_hosts "$name"
    leader=$(leader_of "$name")
    exec nsenter --target "$leader" --all env -i "${HOST_ENVIRONMENT[@]}" "${@:2}"
}

command_controller() {
    [[ $# -gt 0 ]] || fail "usage: controller CMD..."
    namespace_exists "$NETNS" || fail "no hosts exist: run '$0 up NAME...' first"
    exec ip netns exec "$NETNS" "$@"
}

command_list() {
    local name
    for name in $(existing_hosts); do
        printf '%s\t%s\t%s\t%s\n' "$name" "$(address_of "$name")" "$(state_of "$name")" \
            "$(leader_of "$name" || printf -- -)"
    done
}

command_env() {
    printf 'MESOS_IAC_TESTBED_DIR=%q\n' "$STATE"
    printf 'MESOS_IAC_TESTBED_NETNS=%q\n' "$NETNS"
    printf 'MESOS_IAC_TESTBED_KEY=%q\n' "$KEY"
    printf 'MESOS_IAC_TESTBED_KNOWN_HOSTS=%q\n' "$KNOWN_HOSTS"
    printf 'MESOS_IAC_TESTBED_INPUTS=%q\n' "$INPUTS"
}

command_destroy() {
    local entry
    take_all_away
    for entry in building base base.stamp base.log repo systems cache controller; do remove_tree "$STATE/$entry"; done
    rmdir "$STATE" 2>/dev/null || true
}

main() {
    local subcommand=${1:-help}
    [[ $# -eq 0 ]] || shift
    case $subcommand in
        help | -h | --help) ;;
        exec | controller | list | env | inputs | __supervise)
            require_root
            locate_state
            ;;
        install | base | up | down | reset | reimage | reboot | cut | mend | poweroff | start | rekey | destroy)
            require_root
            locate_state
            take_lock
            ;;
        *) fail "unknown subcommand '$subcommand' (see '$0 help')" ;;
    esac
    case $subcommand in
        help | -h | --help) usage ;;
        install) install_needs ;;
        base) command_base "$@" ;;
        up) command_up "$@" ;;
        down) command_down "$@" ;;
        reset) command_reset "$@" ;;
        reimage) command_reimage "$@" ;;
        reboot) command_reboot "$@" ;;
        cut) command_cut "$@" ;;
        mend) command_mend "$@" ;;
        poweroff) command_poweroff "$@" ;;
        start) command_start "$@" ;;
        rekey) command_rekey "$@" ;;
        exec) command_exec "$@" ;;
        controller) command_controller "$@" ;;
        list) command_list ;;
        env) command_env ;;
        inputs) print_inputs ;;
        destroy) command_destroy ;;
        __supervise) supervise "$@" ;;
    esac
}

main "$@"
exit
