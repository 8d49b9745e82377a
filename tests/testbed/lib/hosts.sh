# shellcheck shell=bash
# Identity, file system and processes of a host.
#
#   $STATE/identities/NAME/   number (determines the address), system, machine-id, SSH host keys; kept by a reset
#   $STATE/hosts/NAME/        root (mounted overlay), upper and work (layers of the overlay), console.log,
#                             prepared (exists if the overlay is complete), supervisor and nspawn (recorded processes)

readonly BOOT_TIMEOUT=${MESOS_IAC_TESTBED_TIMEOUT:-60}
# Exit code of systemd-nspawn --keep-unit after the host has requested a reboot.
readonly REBOOT_CODE=133
readonly HOST_ENVIRONMENT=(
    PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin HOME=/root LANG=C.UTF-8 "TERM=${TERM:-dumb}"
)

directory_of() {
    printf '%s/hosts/%s' "$STATE" "$1"
}

identity_directory_of() {
    printf '%s/identities/%s' "$STATE" "$1"
}

number_of() {
    cat "$(identity_directory_of "$1")/number"
}

address_of() {
    address_of_number "$(number_of "$1")"
}

# Prints the names of all hosts, sorted by address.
existing_hosts() {
    local directory name
    for directory in "$STATE"/hosts/*/; do
        [[ -d $directory ]] || continue
        name=${directory%/}
        name=${name##*/}
        [[ -s $STATE/identities/$name/number ]] || continue
        printf '%s %s\n' "$(number_of "$name")" "$name"
    done | sort -n | cut -d ' ' -f 2
}

host_exists() {
    [[ -d $(directory_of "$1") && -s $(identity_directory_of "$1")/number ]]
}

host_is_running() {
    recorded_process "$(directory_of "$1")/supervisor" >/dev/null
}

# Prints the ID on this machine of a host's init process.
leader_of() {
    local name=$1 nspawn child line
    local -a children=()
    nspawn=$(recorded_process "$(directory_of "$name")/nspawn") || return 1
    read -ra children 2>/dev/null <"/proc/$nspawn/task/$nspawn/children" || true
    for child in "${children[@]}"; do
        line=$(grep '^NSpid:' "/proc/$child/status" 2>/dev/null) || continue
        if [[ $line =~ ^NSpid:[[:space:]]+[0-9]+([[:space:]]+[0-9]+)*[[:space:]]+1$ ]]; then
            printf '%s' "$child"
            return
        fi
    done
    return 1
}

# Prints the state of a host: up, cut (running, but disconnected), booting (between two boots) or off.
state_of() {
    local name=$1
    if ! host_is_running "$name"; then
        printf off
    elif ! leader_of "$name" >/dev/null; then
        printf booting
    elif cable_is_cut "$(number_of "$name")"; then
        printf cut
    else
        printf up
    fi
}

# ---- identity

# Assigns the next free number to a host. Must not run concurrently.
assign_number() {
    local directory file number next=$FIRST_HOST_NUMBER
    directory=$(identity_directory_of "$1")
    [[ ! -s $directory/number ]] || return 0
    for file in "$STATE"/identities/*/number; do
        [[ -s $file ]] || continue
        number=$(<"$file")
        if ((number >= next)); then next=$((number + 1)); fi
    done
    ((next < 65535)) || fail "no free address"
    mkdir -p "$directory"
    printf '%d\n' "$next" | replace_file "$directory/number" 0644
}

make_host_keys() {
    local directory=$1/ssh
    rm -rf --one-file-system "$directory.new" "$directory"
    mkdir -m 0700 "$directory.new"
    ssh-keygen -q -t ed25519 -N '' -C "$2" -f "$directory.new/ssh_host_ed25519_key"
    # Longer RSA keys would take longer to generate than the boot.
    ssh-keygen -q -t rsa -b 2048 -N '' -C "$2" -f "$directory.new/ssh_host_rsa_key"
    mv "$directory.new" "$directory"
}

complete_identity() {
    local name=$1 directory id
    directory=$(identity_directory_of "$name")
    if [[ ! -s $directory/machine-id ]]; then
        id=$(</proc/sys/kernel/random/uuid)
        printf '%s\n' "${id//-/}" | replace_file "$directory/machine-id" 0444
    fi
    if [[ ! -d $directory/ssh ]]; then make_host_keys "$directory" "root@$name"; fi
}

forget_keys_and_machine_id() {
    local directory
    directory=$(identity_directory_of "$1")
    rm -rf --one-file-system "$directory/ssh" "$directory/machine-id"
}

install_host_keys() {
    local name=$1 root=$2 source type
    source=$(identity_directory_of "$name")/ssh
    for type in ed25519 rsa; do
        install -m 0600 "$source/ssh_host_${type}_key" "$root/etc/ssh/"
        install -m 0644 "$source/ssh_host_${type}_key.pub" "$root/etc/ssh/"
    done
}

# ---- file system

mount_overlay() {
    local directory=$1 layers
    if mountpoint --quiet "$directory/root"; then return; fi
    layers=$(layers_of_system "$(system_of "${directory##*/}")")
    mkdir -p "$directory/root" "$directory/upper" "$directory/work"
    # redirect_dir allows hosts to rename directories of the base.
    mount -t overlay "mesos-iac-testbed" "$directory/root" \
        -o "lowerdir=$layers,upperdir=$directory/upper,workdir=$directory/work,redirect_dir=on"
}

unmount_overlay() {
    local directory=$1
    while mountpoint --quiet "$directory/root"; do
        umount "$directory/root" 2>/dev/null || umount --lazy "$directory/root"
    done
}

# Creates a new file system with the identity of the host.
prepare_overlay() {
    local name=$1 directory
    directory=$(directory_of "$name")
    discard_overlay "$name"
    mkdir -p "$directory"
    mount_overlay "$directory"
    printf '%s\n' "$name" >"$directory/root/etc/hostname"
    printf '127.0.0.1\tlocalhost\n127.0.1.1\t%s\n' "$name" >"$directory/root/etc/hosts"
    install -m 0444 "$(identity_directory_of "$name")/machine-id" "$directory/root/etc/machine-id"
    install_host_keys "$name" "$directory/root"
    : >"$directory/prepared"
}

discard_overlay() {
    local directory
    directory=$(directory_of "$1")
    unmount_overlay "$directory"
    remove_tree "$directory"
}

# ---- processes

# systemd-nspawn keeps the processes of a host in child groups of its own cgroup. Each host needs a separate cgroup:
# otherwise the hosts share the cgroups of their services, and the systemd of one host kills processes of another.
cgroup_roots() {
    awk '$3 == "cgroup2" || ($3 == "cgroup" && $4 ~ /(^|,)name=systemd(,|$)/) { print $2 }' /proc/self/mounts |
        sort -u
}

join_cgroup() {
    local group=$1 root
    while read -r root; do
        mkdir -p "$root/$NETNS/$group"
        printf '%s\n' "$BASHPID" >"$root/$NETNS/$group/cgroup.procs"
    done < <(cgroup_roots)
}

processes_in_cgroup() {
    local group=$1 root
    while read -r root; do
        [[ -d $root/$NETNS/$group ]] || continue
        find "$root/$NETNS/$group" -name cgroup.procs -exec cat {} + 2>/dev/null || true
    done < <(cgroup_roots) | sort -u
}

# Without an argument, removes the parent of all hosts' cgroups.
remove_cgroup() {
    local group=${1:-} root directory
    while read -r root; do
        directory=$root/$NETNS${group:+/$group}
        [[ -d $directory ]] || continue
        find "$directory" -depth -type d -exec rmdir {} + 2>/dev/null || true
    done < <(cgroup_roots)
}

# Starts the supervisor of a host, which keeps running after this script ends.
launch() {
    local name=$1 directory
    directory=$(directory_of "$name")
    # The supervisor must not inherit the lock.
    (
        exec {LOCK}>&-
        exec setsid --fork "$BASH" "$HERE/testbed.sh" __supervise "$name"
    ) </dev/null >>"$directory/console.log" 2>&1
}

# Closes inherited files, so that callers can wait for the end of their pipes while the host is running.
close_inherited_files() {
    local file number
    for file in /proc/"$BASHPID"/fd/*; do
        number=${file##*/}
        # bash reads this script through file descriptor 255.
        if ((number > 2 && number != 255)); then exec {number}>&-; fi
    done
}

# Boots the host, and boots it again after each reboot.
supervise() {
    local name=$1 directory code
    directory=$(directory_of "$name")
    close_inherited_files
    record_process "$directory/supervisor" "$BASHPID"
    join_cgroup "$name.supervisor"
    while true; do
        remove_cgroup "$name"
        (
            # `exec` keeps the process ID and start time, so this records systemd-nspawn.
            record_process "$directory/nspawn" "$BASHPID"
            join_cgroup "$name"
            # Since version 258, systemd needs the unified cgroup hierarchy.
            if [[ $(system_of "$name") == fedora41 ]]; then export SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1; fi
            # Allows firewall rules in the network namespace of the host.
            exec systemd-nspawn --quiet --settings=no --register=no --keep-unit --capability=CAP_NET_ADMIN \
                --network-namespace-path="/run/netns/$(namespace_of_host "$name")" \
                --machine="$NETNS-$name" --hostname="$name" \
                --resolv-conf=off --timezone=off --link-journal=no \
                --bind-ro="$(repository_of_system "$(system_of "$name")"):/srv/apt" --setenv=SYSTEMD_COLORS=0 \
                --directory="$directory/root" --boot
        ) &
        code=0
        wait $! || code=$?
        rm -f "$directory/nspawn"
        printf -- '---- %s: the host exited with code %d\n' "$(date --utc '+%F %T')" "$code"
        [[ $code -eq $REBOOT_CODE ]] || break
    done
    rm -f "$directory/supervisor"
}

# Kills all processes of a host at once, like a power failure.
kill_host() {
    local name=$1 directory leader pid tries left
    directory=$(directory_of "$name")
    # Stops the supervisor first, because it would boot the host again.
    kill_recorded "$directory/supervisor"
    # The kernel kills all processes of the host together with its init process. systemd-nspawn then cleans up and
    # exits.
    if leader=$(leader_of "$name"); then
        identity_of_process "$leader" >"$directory/victim"
        kill_recorded "$directory/victim"
        for ((tries = 0; tries < 40; tries++)); do
            recorded_process "$directory/nspawn" >/dev/null || break
            sleep 0.05
        done
    fi
    kill_recorded "$directory/nspawn"
    # The cgroups contain only processes of this host.
    for ((tries = 0; tries < 100; tries++)); do
        left=0
        for pid in $(processes_in_cgroup "$name") $(processes_in_cgroup "$name.supervisor"); do
            identity_of_process "$pid" >"$directory/victim" || continue
            left=1
            kill_recorded "$directory/victim"
        done
        [[ $left -eq 1 ]] || break
        sleep 0.05
    done
    [[ $left -eq 0 ]] || fail "$name: some processes are still running"
    rm -f "$directory/supervisor" "$directory/nspawn" "$directory/victim"
    # A killed systemd-nspawn leaves this directory behind.
    rmdir "/run/systemd/nspawn/propagate/$NETNS-$name" 2>/dev/null || true
    remove_cgroup "$name"
    remove_cgroup "$name.supervisor"
}

# Runs a command on a host without SSH.
in_host() {
    local leader=$1
    shift
    nsenter --target "$leader" --all env -i "${HOST_ENVIRONMENT[@]}" "$@"
}

# ---- waiting

# Waits until a host has booted and its SSH server answers. The optional second argument is the init process before a
# reboot.
wait_for_host() {
    local name=$1 old_leader=${2:-} deadline=$((SECONDS + BOOT_TIMEOUT)) leader state
    while true; do
        if leader=$(leader_of "$name") && [[ $leader != "$old_leader" ]] &&
            [[ -S /proc/$leader/root/run/systemd/private ]]; then
            break
        fi
        still_waiting "$name" "$deadline" "systemd did not start"
        sleep 0.1
    done
    # Waits for the end of the boot, before which only root can log in.
    while true; do
        state=$(timeout "$((deadline > SECONDS ? deadline - SECONDS : 1))" nsenter --target "$leader" --all \
            systemctl is-system-running --wait 2>/dev/null </dev/null) || true
        [[ $state != running && $state != degraded ]] || break
        still_waiting "$name" "$deadline" "the boot did not finish"
        sleep 0.1
    done
    if [[ $state == degraded ]]; then
        say "$name: degraded: $(in_host "$leader" systemctl list-units --failed --plain --no-legend | tr '\n' ' ')"
    fi
    if ! cable_is_cut "$(number_of "$name")"; then wait_for_sshd "$name" "$deadline"; fi
}

wait_for_sshd() {
    local name=$1 deadline=$2 address
    address=$(address_of "$name")
    until nsenter --net="/run/netns/$NETNS" timeout 2 "$BASH" -c \
        "exec 3<>/dev/tcp/$address/22 && read -r -u 3 line && [[ \$line == SSH-2.0-* ]]" 2>/dev/null </dev/null; do
        still_waiting "$name" "$deadline" "no SSH server answered at $address"
        sleep 0.1
    done
}

still_waiting() {
    local name=$1 deadline=$2 trouble=$3
    # Allows the supervisor some time to record its process ID.
    if ((SECONDS > deadline - BOOT_TIMEOUT + 2)) && ! host_is_running "$name"; then
        show_console "$name"
        fail "$name exited: $trouble"
    fi
    if ((SECONDS >= deadline)); then
        show_console "$name"
        fail "$name: $trouble within $BOOT_TIMEOUT s"
    fi
}

show_console() {
    local log
    log=$(directory_of "$1")/console.log
    printf -- '---- last lines of %s\n' "$log" >&2
    tail -n 25 "$log" >&2 2>/dev/null || true
    printf -- '----\n' >&2
}

# ---- files for tests

write_known_hosts() {
    local name file
    for name in $(existing_hosts); do
        for file in "$(identity_directory_of "$name")"/ssh/*.pub; do
            [[ -s $file ]] || continue
            printf '%s,%s %s\n' "$(address_of "$name")" "$name" "$(cut -d ' ' -f 1,2 "$file")"
        done
    done | replace_file "$KNOWN_HOSTS" 0644
}

print_inputs() {
    local name
    for name in $(existing_hosts); do
        printf '[host.%s]\naddress = "%s"\n' "$name" "$(address_of "$name")"
    done
}

write_inputs() {
    print_inputs | replace_file "$INPUTS" 0644
}
