#!/bin/bash
# Managed by mesos-iac. Backs up this host with restic.
# usage: host-backup list                          lists the items and the snapshots
#        host-backup save                          makes a snapshot, and removes those that are no longer due
#        host-backup trial                         reads the latest snapshot, and loads its dumps into scratch databases
#        host-backup restore [SNAPSHOT [ITEM...]]  saves the current data, and replaces it; SNAPSHOT defaults to latest
#        host-backup continue                      lets a new host add to the snapshots of its predecessor without a restore
#        host-backup restic ARGUMENT...            runs restic with the repository of this host
set -euo pipefail
umask 077
readonly CONFIG=/etc/host-backup STATE=/var/lib/host-backup
readonly DUMPS=$STATE/dumps
export RESTIC_PASSWORD_FILE=$CONFIG/password RESTIC_CACHE_DIR=/var/cache/host-backup HOME=${HOME:-/root}
set -a
# shellcheck disable=SC1091
. $CONFIG/environment
set +a
# Sets `host`, `options`, `retention`, `directories`, `dumps` and `services`, and defines `item NAME ACTION`.
# shellcheck disable=SC1091
. $CONFIG/items
cd /

fail() {
    echo "host-backup: $*" >&2
    exit 1
}

repository() { restic "${options[@]}" "$@" 9>&-; }

lock() {
    exec 9>>$STATE/lock
    flock 9
    trap 'rm -rf $DUMPS' EXIT
    [[ -s $STATE/installation ]] || cat /proc/sys/kernel/random/uuid >$STATE/installation
}

# Prints a field of the latest complete snapshot, or of the snapshot with the ID $2.
snapshot_field() {
    if [[ ${2:-latest} == latest ]]; then set -- "$1" --tag complete; fi
    repository snapshots --json "${@:2}" | jq -r "(. // []) | sort_by(.time) | last // empty | $1"
}

# A new host has empty databases. Its snapshots would become the latest ones, and would displace the real data.
is_new_host() {
    local previous
    previous=$(snapshot_field '.tags[] | select(startswith("installation:"))') || exit 1
    [[ -n $previous && $previous != "installation:$(<$STATE/installation)" && $previous != "$(cat $STATE/predecessor 2>/dev/null)" ]]
}

take_over() { snapshot_field '.tags[] | select(startswith("installation:"))' >$STATE/predecessor; }

# Makes a snapshot with a tag. Leaves the names of the items that it lacks in `missing`.
snapshot() {
    local name paths=("$DUMPS")
    missing=()
    rm -rf $DUMPS && mkdir $DUMPS
    for name in "${dumps[@]}"; do
        item "$name" dump >"$DUMPS/$name" 9>&- || { missing+=("$name") && rm "$DUMPS/$name"; }
    done
    for name in "${directories[@]}"; do
        # restic would save only a link, and not the directory to which it points.
        if [[ -e $name ]]; then paths+=("$(readlink -f "$name")"); else missing+=("$name"); fi
    done
    repository unlock --quiet
    # restic also leaves a snapshot if it cannot read some files, so the tag comes afterwards.
    id=$(repository backup --json --quiet --host "$host" --tag partial "${paths[@]}" | jq -r '.snapshot_id // empty')
    if [[ $1 != complete || ${#missing[@]} == 0 ]]; then
        repository tag --quiet --set "$1,installation:$(<$STATE/installation)" "$id" >/dev/null
    fi
}

has_path() { repository ls "$id" "$1" | grep -xF "$1" >/dev/null; }

select_snapshot() {
    id=$(snapshot_field .id "$1")
    [[ -n $id ]] || fail "the repository $RESTIC_REPOSITORY has no complete snapshot${2-}"
}

restore_directory() {
    local path units status=0
    path=$(readlink -m "$1")
    read -ra units <<<"${services[$1]-}"
    ((${#units[@]} == 0)) || systemctl stop "${units[@]}"
    mkdir -p "${path%/*}/"
    # tar finds the owners by name, because their IDs can differ on a new host.
    if [[ -f $path ]]; then repository dump "$id" "$path" >"$path"; else repository dump "$id" "$path" | tar -xp -C /; fi || status=1
    ((${#units[@]} == 0)) || systemctl start "${units[@]}"
    return $status
}

case ${1-} in
    prepare)
        lock
        if ! error=$(repository cat config 2>&1 >/dev/null); then
            if [[ $error == *'wrong password'* && -f $STATE/password ]]; then
                RESTIC_PASSWORD_FILE=$STATE/password repository key passwd --new-password-file $CONFIG/password
            elif [[ $error == *'wrong password'* ]]; then
                fail "the repository $RESTIC_REPOSITORY has another password"
            else
                repository init --quiet >/dev/null
            fi
        fi
        # The next change of the password needs this one.
        cp $CONFIG/password $STATE/password
        echo "$RESTIC_REPOSITORY" >$STATE/repository
        [[ -f $STATE/prepared ]] || date +%s >$STATE/prepared
        if is_new_host; then touch $STATE/awaits-restore; else rm -f $STATE/awaits-restore; fi
        ;;
    is-prepared)
        cmp -s $CONFIG/password $STATE/password && [[ $(cat $STATE/repository 2>/dev/null) == "$RESTIC_REPOSITORY" ]] || exit 1
        ;;
    save)
        lock
        ! is_new_host || fail 'the snapshots are those of an earlier host; run `host-backup restore` or `host-backup continue`'
        snapshot complete
        ((${#missing[@]} == 0)) || fail "the snapshot lacks ${missing[*]}"
        date +%s >$STATE/saved
        repository forget --quiet --group-by '' --tag partial --keep-last 3
        repository forget --quiet --group-by '' --tag before-restore --keep-last 3
        repository forget --quiet --group-by '' --tag complete "${retention[@]}" --prune
        ;;
    trial)
        lock
        [[ -f $STATE/saved || -n $(snapshot_field .id) ]] || exit 0
        select_snapshot latest
        repository unlock --quiet
        repository check --quiet
        repository dump "$id" / | tar -t >/dev/null
        for name in "${dumps[@]}"; do
            ! has_path "$DUMPS/$name" || repository dump "$id" "$DUMPS/$name" | item "$name" trial 9>&- || fail "cannot load $name"
        done
        date +%s >$STATE/tried
        echo "the snapshot ${id:0:8} can be restored"
        ;;
    restore)
        lock
        select_snapshot "${2:-latest}" "${2:+ $2}"
        chosen=$id names=()
        for name in "${@:3}"; do
            printf '%s\n' "${dumps[@]}" "${directories[@]}" | grep -xF -- "$name" >/dev/null || fail "unknown item $name: see \`host-backup list\`"
        done
        for name in "${dumps[@]}" "${directories[@]}"; do
            (($# <= 2)) || printf '%s\n' "${@:3}" | grep -xF -- "$name" >/dev/null || continue
            if [[ $name == /* ]]; then path=$(readlink -m "$name"); else path=$DUMPS/$name; fi
            if has_path "$path"; then names+=("$name"); else echo "the snapshot has no $name" >&2; fi
        done
        ((${#names[@]} > 0)) || fail 'nothing to restore'
        snapshot before-restore
        echo "saved the current data as a snapshot with the tag before-restore"
        id=$chosen
        for name in "${names[@]}"; do
            if [[ $name == /* ]]; then
                restore_directory "$name"
            else
                # Read the whole dump first, so that a lost connection leaves the database alone.
                repository dump "$id" "$DUMPS/$name" >"$DUMPS/$name"
                item "$name" restore <"$DUMPS/$name" 9>&-
            fi
            echo "restored $name from ${id:0:8}"
        done
        if (($# <= 2)); then take_over && rm -f $STATE/awaits-restore; fi
        ;;
    continue)
        lock
        take_over
        rm -f $STATE/awaits-restore
        ;;
    list)
        printf '%s\n' "${dumps[@]}" "${directories[@]}" ''
        repository snapshots --compact
        ;;
    metrics)
        echo "backup_success_timestamp_seconds $(cat $STATE/saved 2>/dev/null || cat $STATE/prepared 2>/dev/null || echo 0)"
        [[ ! -f $STATE/tried ]] || echo "backup_trial_timestamp_seconds $(<$STATE/tried)"
        ;;
    restic) repository "${@:2}" ;;
    *)
        sed -n 's/^# \(usage\|      \)/\1/p' "$0" >&2
        exit 2
        ;;
esac
