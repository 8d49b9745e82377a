#!/bin/bash
# testbed.sh: creates test hosts with systemd and sshd on a Debian machine.
#
# The hosts form a lab (see docs/lab.md), and the program control.rs operates them. This script builds that program, the
# root file systems and the package repositories. Must run as root. See README.md for details.
#
# usage: testbed.sh SUBCOMMAND [ARGUMENT...]
#
#   install               install missing packages on this machine with apt-get, and build control.rs
#   base [SYSTEM...]      build the root file system, the package repository and each SYSTEM, unless they are up to date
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
#   list                  print name, address, state (up, cut, booting, off) and PID of init, separated by tabs
#   env                   print paths for tests as shell assignments
#   inputs                print a TOML file with the addresses of all hosts
#   destroy               remove all hosts, the root file system and the repository
#
# systems: debian12 (default), debian11, debian13, java, rocky9, centos7, fedora41, photon5, opensuse15
#
# environment:
#   MESOS_IAC_TESTBED_DIR      state directory (default: /var/lib/mesos-iac-testbed)
#   MESOS_IAC_TESTBED_TIMEOUT  time limit for booting, in seconds (default: 60)

set -euo pipefail
umask 022
export PATH=$PATH:/usr/sbin:/sbin
# If standard input is closed, open /dev/null instead. Otherwise the first opened file would become standard input.
if ! true 2>/dev/null <&0; then exec </dev/null; fi

say() {
    printf 'testbed: %s\n' "$*" >&2
}

fail() {
    say "error: $*"
    exit 1
}

# Loads the functions for builds, and locks the state directory against other builds.
begin_build() {
    local library
    HERE=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
    for library in common base repository systems; do
        # shellcheck source=/dev/null
        . "$HERE/lib/$library.sh"
    done
    take_lock
}

command_base() {
    local system
    for system in "$@"; do require_system "$system"; done
    ensure_control
    ensure_base
    for system in "$@"; do ensure_system "$system"; done
    say "base: up to date"
}

command_up() {
    local host
    local -a hosts=()
    [[ $# -gt 0 ]] || fail "name at least one host"
    for host in "$@"; do
        if [[ $host == *:* ]]; then require_system "${host#*:}"; fi
    done
    ensure_control
    if ! base_is_current; then
        if [[ -n $(control list) ]]; then say "the base is outdated, but existing hosts use it"; else ensure_base; fi
    fi
    for host in "$@"; do
        if [[ $host == *:* ]]; then
            ensure_system "${host#*:}"
            host=${host%%:*}:$(layers_of_system "${host#*:}")
        fi
        hosts+=("$host")
    done
    control up "${hosts[@]}"
}

command_destroy() {
    local entry
    if [[ -x $CONTROL ]]; then control destroy; fi
    for entry in building base base.stamp base.log repo systems bin; do remove_tree "$STATE/$entry"; done
    rmdir "$STATE" 2>/dev/null || true
}

subcommand=${1:-help}
[[ $# -eq 0 ]] || shift
case $subcommand in
    help | -h | --help) exec sed -n '/^# usage:/,/^$/ s/^# \{0,1\}//p' "${BASH_SOURCE[0]}" ;;
esac

[[ $EUID -eq 0 ]] || fail "this must run as root (to mount file systems and create network namespaces)"
STATE=${MESOS_IAC_TESTBED_DIR:-/var/lib/mesos-iac-testbed}
STATE=${STATE%/}
[[ $STATE =~ ^/[A-Za-z0-9._/-]+$ ]] ||
    fail "invalid state directory '$STATE': expected an absolute path of letters, digits, '.', '_', '-' and '/'"
CONTROL=$STATE/bin/control

case $subcommand in
    install)
        begin_build
        install_needs
        ensure_control
        ;;
    base | up | destroy)
        begin_build
        "command_$subcommand" "$@"
        ;;
    # Tests call these subcommands thousands of times, so skip the check whether the control program is up to date.
    down | reset | reimage | reboot | cut | mend | poweroff | start | rekey | exec | controller | list | env | inputs)
        [[ -x $CONTROL ]] || (
            begin_build
            ensure_control
        )
        exec "$CONTROL" "$STATE" "$subcommand" "$@"
        ;;
    *) fail "unknown subcommand '$subcommand' (see '$0 help')" ;;
esac
