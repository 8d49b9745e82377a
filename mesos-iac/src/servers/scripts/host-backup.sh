#!/bin/bash
# Managed by mesos-iac. Backs up this host with restic.
# usage: host-backup list                          lists the items and the snapshots
#        host-backup save                          makes a snapshot, and removes those that are no longer due
#        host-backup trial                         reads the latest snapshot, and loads its dumps into scratch databases
#        host-backup restore [SNAPSHOT] [ITEM...]  saves the current data, and replaces it; SNAPSHOT defaults to latest
#        host-backup restore-unsaved ...           the same, even if the current data cannot be saved
#        host-backup continue                      lets a new host add to the snapshots of its predecessor without a restore
#        host-backup prepare                       creates the repository if it is missing
#        host-backup restic ARGUMENT...            runs restic with the repository of this host
set -euo pipefail
umask 077
readonly CONFIG=/etc/host-backup STATE=/var/lib/host-backup
readonly DUMPS=$STATE/dumps
# Has a line for each directory of a snapshot: its name, real path, owner and mode.
readonly DIRECTORIES=$DUMPS/+directories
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

require_mounted_place() {
    local path=${RESTIC_REPOSITORY%/*}
    [[ $path == /* ]] || return 0
    [[ -d $path/. ]] || fail "$path does not exist: mount the disk for the backups first"
    while [[ -n $path ]]; do
        if findmnt --fstab --mountpoint "$path" &>/dev/null && ! mountpoint -q "$path"; then
            fail "$path is in /etc/fstab, but is not mounted: mount the disk for the backups first"
        fi
        path=${path%/*}
    done
}

lock() {
    require_mounted_place
    exec 9>>$STATE/lock
    flock 9
    trap 'rm -rf $DUMPS' EXIT
    [[ -s $STATE/installation ]] || cat /proc/sys/kernel/random/uuid >$STATE/installation
}

open_repository() {
    lock
    repository cat config >/dev/null ||
        fail "cannot open the repository $RESTIC_REPOSITORY; if it is lost, \`host-backup prepare\` starts a new one"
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
    local name path output status=0 paths=("$DUMPS")
    missing=()
    rm -rf $DUMPS && mkdir $DUMPS && touch $DIRECTORIES
    for name in "${dumps[@]}"; do
        item "$name" dump >"$DUMPS/$name" 9>&- || { missing+=("$name") && rm "$DUMPS/$name"; }
    done
    for name in "${directories[@]}"; do
        [[ -e $name ]] || { missing+=("$name") && continue; }
        # restic would save only a link, and not the directory to which it points.
        path=$(readlink -f "$name")
        paths+=("$path")
        printf '%s\t' "$name" "$path" "$(stat -c %U:%G "$path")" "$(stat -c %a "$path")" >>$DIRECTORIES
        echo >>$DIRECTORIES
    done
    repository unlock --quiet
    # restic also leaves a snapshot if it cannot read some files, so the tag comes afterwards.
    output=$(repository backup --host "$host" --tag partial "${paths[@]}" 2>&1) || status=$?
    if ((status == 3)) && grep -E '^(error|scan):' <<<"$output" >/dev/null; then
        # Temporary files come and go.
        grep -E '^(error|scan):' <<<"$output" | grep -v 'no such file or directory$' >/dev/null || status=0
    fi
    ((status == 0)) || fail "$output"
    id=$(sed -n 's/^snapshot \([0-9a-f]*\) saved$/\1/p' <<<"$output")
    if [[ $1 != complete || ${#missing[@]} == 0 ]]; then
        repository tag --quiet --set "$1,installation:$(<$STATE/installation)" "${id:?}" >/dev/null
    fi
}

contains() { printf '%s\n' "${@:2}" | grep -xF -- "$1" >/dev/null; }

has_path() { repository ls "$id" "$1" | grep -xF "$1" >/dev/null; }

select_snapshot() {
    id=$(snapshot_field .id "$1")
    [[ -n $id ]] || fail "the repository $RESTIC_REPOSITORY has no complete snapshot${2-}"
}

describe_directory() { repository dump "$id" $DIRECTORIES | name=$1 awk -F '\t' '$1 == ENVIRON["name"]'; }

has_item() { if [[ $1 == /* ]]; then [[ -n $(describe_directory "$1") ]]; else has_path "$DUMPS/$1"; fi; }

# Unpacks the directory $1 of the snapshot into $2. tar finds the owners by name, because their IDs can differ on a new host.
unpack() {
    local slashes=${1//[^\/]/}
    (umask 022 && mkdir -p "$2") && repository dump "$id" "$1" | tar -xp --strip-components=${#slashes} -C "$2"
}

# Like `unpack`, but removes all other files. A database such as SQLite would read its newer log.
replace() {
    local new=$2/.host-backup-new
    rm -rf "$new" && unpack "$1" "$new" &&
        find "$2" -mindepth 1 -maxdepth 1 ! -name "${new##*/}" -exec rm -rf --one-file-system {} + &&
        find "$new" -mindepth 1 -maxdepth 1 -exec mv -t "$2" {} + && rmdir "$new"
}

restore_directory() {
    local source owner mode target units status=0
    IFS=$'\t' read -r _ source owner mode _ < <(describe_directory "$1") || return
    target=$(readlink -m "$1")
    read -ra units <<<"${services[$1]-}"
    if [[ -f $target ]]; then
        repository dump "$id" "$source" >"$target" || status=1
    elif ((${#units[@]} == 0)); then
        unpack "$source" "$target" || status=1
    else
        systemctl stop "${units[@]}" && replace "$source" "$target" || status=1
    fi
    chown "$owner" "$target" || echo "$target lacks its owner $owner" >&2
    chmod "$mode" "$target" || status=1
    ((${#units[@]} == 0)) || systemctl start "${units[@]}" || status=1
    return $status
}

# Reads the whole dump first, so that a lost connection leaves the database alone.
restore_dump() { repository dump "$id" "$DUMPS/$1" >"$DUMPS/$1" && item "$1" restore <"$DUMPS/$1" 9>&-; }

restore() {
    local command=$1 snapshot=latest all=("${dumps[@]}" "${directories[@]}") name names=() failed=() chosen
    shift
    if [[ ${1-} =~ ^(latest|[0-9a-f]{4,})$ ]] && ! contains "$1" "${all[@]}"; then snapshot=$1 && shift; fi
    set -- "${@%/}"
    for name; do contains "$name" "${all[@]}" || fail "unknown item $name: see \`host-backup list\`"; done
    select_snapshot "$snapshot" " $snapshot"
    for name in "${all[@]}"; do
        (($# == 0)) || contains "$name" "$@" || continue
        if has_item "$name"; then names+=("$name"); else echo "the snapshot has no $name" >&2; fi
    done
    ((${#names[@]} > 0)) || fail 'nothing to restore'
    if [[ $command == restore ]]; then
        chosen=$id
        snapshot before-restore
        id=$chosen
        for name in "${missing[@]}"; do
            if [[ $name != /* ]] && contains "$name" "${names[@]}"; then
                fail "cannot save the current $name, so nothing was restored; to lose that data, run \`host-backup restore-unsaved\`"
            fi
        done
        echo "saved the current data as a snapshot with the tag before-restore"
    else
        mkdir -p $DUMPS
    fi
    for name in "${names[@]}"; do
        if if [[ $name == /* ]]; then restore_directory "$name"; else restore_dump "$name"; fi; then
            echo "restored $name from ${id:0:8}"
        else
            failed+=("$name")
        fi
    done
    ((${#failed[@]} == 0)) || fail "cannot restore ${failed[*]}"
    if (($# == 0)); then take_over && rm -f $STATE/awaits-restore; fi
}

case ${1-} in
    prepare)
        lock
        # restic would repeat a rejected request for 15 minutes.
        error=$(timeout 60 restic "${options[@]}" cat config 2>&1 >/dev/null 9>&-) || status=$?
        if ((${status-0} == 124)); then
            fail "cannot open the repository $RESTIC_REPOSITORY: $(head -n 3 <<<"$error")"
        elif ((${status-0} != 0)); then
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
        [[ -f $STATE/prepared ]] || date +%s >$STATE/prepared
        if is_new_host; then touch $STATE/awaits-restore; else rm -f $STATE/awaits-restore; fi
        ;;
    save)
        open_repository
        ! is_new_host || fail 'the snapshots are those of an earlier host; run `host-backup restore` or `host-backup continue`'
        snapshot complete
        ((${#missing[@]} == 0)) || fail "the snapshot lacks ${missing[*]}"
        date +%s >$STATE/saved
        repository forget --quiet --group-by '' --tag partial --keep-last 3
        repository forget --quiet --group-by '' --tag before-restore --keep-last 3
        repository forget --quiet --group-by '' --tag complete "${retention[@]}" --prune
        systemctl reset-failed host-backup.service 2>/dev/null || true
        ;;
    trial)
        open_repository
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
        systemctl reset-failed host-backup-trial.service 2>/dev/null || true
        ;;
    restore | restore-unsaved)
        open_repository
        restore "$@"
        ;;
    continue)
        open_repository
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
