#!/bin/bash
# Managed by mesos-iac. Backs up this host with restic.
# usage: host-backup list                          lists the items and the snapshots
#        host-backup save                          makes a snapshot, and removes those that are no longer due
#        host-backup trial                         reads the latest snapshot, and loads its dumps into scratch databases
#        host-backup restore [SNAPSHOT] [ITEM...]  saves the current data, and replaces it; SNAPSHOT defaults to latest
#        host-backup restore-unsaved ...           the same, even if the current data cannot be saved
#        host-backup continue                      accepts the current data of a new host, or after an unfinished restore
#        host-backup prepare                       creates the repository if it is missing
#        host-backup restic ARGUMENT...            runs restic with the repository of this host
set -euo pipefail
umask 077
readonly CONFIG=/etc/host-backup STATE=/var/lib/host-backup
readonly DUMPS=$STATE/dumps
# Has a line for each directory of a snapshot: its name, real path, owner and mode.
readonly DIRECTORIES=$DUMPS/+directories
# Has a file for each item whose restore has touched live data and has not ended. The file `.NAME` has its arguments.
readonly RESTORES=$STATE/restores
# Each run of mesos-iac prints this file.
readonly OMISSIONS=$STATE/omissions
readonly STAGE=.host-backup-new
export RESTIC_PASSWORD_FILE=$CONFIG/password RESTIC_CACHE_DIR=/var/cache/host-backup HOME=${HOME:-/root}

# Prints the item of each database in the running servers, and the port for PostgreSQL.
list_databases() {
    local socket
    mariadb -NBe "SELECT DISTINCT concat('mariadb-', table_schema) FROM information_schema.tables
        WHERE table_schema NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema')" || true
    for socket in /var/run/postgresql/.s.PGSQL.*[0-9]; do
        [[ ! -S $socket ]] || runuser -u postgres -- psql -XAtwF $'\t' -p "${socket##*.}" \
            -c "SELECT 'postgres-' || datname, ${socket##*.} FROM pg_database WHERE NOT datistemplate AND datname <> 'postgres'" || true
    done
}

# A host with nothing to save has no settings.
if [[ ${1-} == databases ]]; then
    list_databases 2>/dev/null | cut -f 1
    exit
fi

set -a
# shellcheck disable=SC1091
. $CONFIG/environment
set +a
# Sets `host`, `options`, `retention`, `directories`, `dumps` and `services`, and defines `item NAME ACTION`.
# shellcheck disable=SC1091
. $CONFIG/items
cd /
declare -A former=()
unsaved=()

fail() {
    echo "host-backup: $*" >&2
    exit 1
}

repository() { restic "${options[@]}" "$@" 9>&-; }

# Prints the places of /etc/fstab and of enabled mount units.
list_mounts() {
    findmnt --fstab -nro TARGET || true
    systemctl list-unit-files --type mount --state enabled --no-legend | cut -d ' ' -f 1 |
        xargs -rd '\n' systemctl show -P Where -- || true
}

# Fails if a disk for a path is not mounted. With `inside`, so do the disks below the path, unless they are optional.
check_mounted() {
    local place path optional
    path=$(readlink -m "$1")
    optional=$(findmnt --fstab -nro TARGET -O +noauto 2>/dev/null) || true
    while read -r place; do
        local inside=${2-}
        ! grep -qxF -- "$place" <<<"$optional" || inside=
        printf -v place %b "${place%/}"
        [[ $place == /?* ]] || continue
        [[ $path/ == "$place"/* || $1/ == "$place"/* || -n $inside && $place == "${path%/}"/* ]] || continue
        # This comes last, because it hangs for a share whose server is down.
        ! mountpoint -q "$place" || continue
        echo "host-backup: $place is not mounted: mount the disk for $1 first" >&2
        return 1
    done < <(list_mounts 2>/dev/null)
}

require_mounted_place() {
    local path=${RESTIC_REPOSITORY%/*}
    [[ $path == /* ]] || return 0
    [[ -d $path/. ]] || fail "$path does not exist: mount the disk for the backups first"
    check_mounted "$path"
}

lock() {
    require_mounted_place
    exec 9>>$STATE/lock
    flock 9
    trap 'rm -rf $DUMPS' EXIT
    [[ -s $STATE/installation ]] || cat /proc/sys/kernel/random/uuid >$STATE/installation
}

# A database that is no longer declared keeps its backups until it is dropped.
add_former_databases() {
    local name port program
    while IFS=$'\t' read -r name port; do
        if contains "$name" "${dumps[@]}" mariadb-mesos_iac_trial postgres-mesos_iac_restore; then continue; fi
        program=/usr/local/sbin/${name%%-*}-snapshot
        if [[ -x $program ]] && grep -qsxF -- "$name" $STATE/items; then
            dumps+=("$name")
            former[$name]="$program ${name#*-} $port"
        else
            unsaved+=("$name")
        fi
    done < <(list_databases 2>/dev/null 9>&-)
}

run_item() { ${former[$1]-item $1} "$2"; }

open_repository() {
    lock
    add_former_databases
    # This removes only the locks of processes that have ended.
    repository unlock --quiet ||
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

acl_file() { echo "$DUMPS/+acl-$(printf %s "$1" | sha256sum | cut -c 1-16)"; }

# Names the links in these directories whose targets are in none of them. Packages and the definition restore the system.
find_omissions() {
    local link target path
    while IFS= read -rd '' link; do
        target=$(readlink -e -- "$link") || continue
        for path in "$@" /usr /etc /dev /proc /run /sys /tmp; do [[ $target/ != "${path%/}"/* ]] || continue 2; done
        printf 'no backup has %q, to which %q links; add it to `servers.backups.directories`\n' "$target" "$link"
    done < <(find "$@" -name $STAGE -prune -o -type l -print0 2>/dev/null)
}

unfinished_restores() {
    local file
    for file in "$RESTORES"/*; do
        [[ -e $file ]] || continue
        echo "a restore did not finish: run \`host-backup restore-unsaved $(<"$RESTORES/.${file##*/}")\`, or keep the" \
            'current data with `host-backup continue`'
    done
}

# Makes a snapshot with a tag. Leaves the names of the items that it lacks in `missing`.
snapshot() {
    local name path output status=0 paths=("$DUMPS")
    missing=()
    rm -rf $DUMPS && mkdir $DUMPS && touch $DIRECTORIES
    for name in "${dumps[@]}"; do
        run_item "$name" dump >"$DUMPS/$name" 9>&- || { missing+=("$name") && rm "$DUMPS/$name"; }
    done
    for name in "${directories[@]}"; do
        if [[ ! -e $name ]] || ! check_mounted "$name" inside; then missing+=("$name") && continue; fi
        # restic would save only a link, and not the directory to which it points.
        path=$(readlink -f "$name")
        paths+=("$path")
        printf '%s\t' "$name" "$path" "$(stat -c %U:%G "$path")" "$(stat -c %a "$path")" >>$DIRECTORIES
        echo >>$DIRECTORIES
        # restic stores ACLs with IDs, which can differ on a new host.
        [[ ! -d $path ]] || (cd "$path" && getfacl -RPs . 2>/dev/null) >"$(acl_file "$name")" || true
    done
    printf '%s\n' "${dumps[@]}" >>$STATE/items && sort -uo $STATE/items $STATE/items
    {
        ((${#unsaved[@]} == 0)) || echo "no backup has these databases, which no role declares: ${unsaved[*]}"
        mariadb -NBe "SELECT concat('no backup has the earlier versions of the rows in ', table_schema, '.', table_name)
            FROM information_schema.tables WHERE table_type = 'SYSTEM VERSIONED'" 2>/dev/null || true
        find_omissions "${paths[@]}"
    } | tee $OMISSIONS >&2
    # restic also leaves a snapshot if it cannot read some files, so the tag comes afterwards.
    output=$(repository backup --host "$host" --tag partial --exclude $STAGE "${paths[@]}" 2>&1) || status=$?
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
    [[ -n $id ]] || fail "the repository $RESTIC_REPOSITORY has no complete snapshot${2-}; \`host-backup list\` also shows partial ones"
}

describe_directory() { repository dump "$id" $DIRECTORIES | name=$1 awk -F '\t' '$1 == ENVIRON["name"]'; }

has_item() { if [[ $1 == /* ]]; then [[ -n $(describe_directory "$1") ]]; else has_path "$DUMPS/$1"; fi; }

# Names the latest partial snapshot, if it is newer than the chosen one and has this item.
name_newer_snapshot() {
    local newer
    newer=$(repository snapshots --json --tag partial --tag complete |
        jq -r 'map(select(.tags | index("unfinished") | not)) | sort_by(.time) | last | .id')
    if [[ $newer != "$id" ]] && id=$newer has_item "$1"; then
        echo "the partial snapshot ${newer:0:8} has a newer $1; to use it, run \`host-backup restore ${newer:0:8} $1\`" >&2
    fi
}

# Unpacks the item $1, which has the path $2 in the snapshot, as $3. tar finds the owners by name, because their IDs can
# differ on a new host.
unpack() {
    local slashes=${2//[^\/]/}
    mkdir -p "$3" || return
    # Snapshots from before 0.1.4 have no ACLs by name.
    if has_path "$acls"; then repository dump "$id" "$acls" >"$acls" && setfacl -b "$3" || return; else rm -f "$acls"; fi
    repository dump "$id" "$2" | tar -xp --strip-components=${#slashes} -C "$3" || return
    [[ -s $acls ]] || return 0

    # Files can go or become links during a backup, and setfacl would follow a link.
    (cd "$3" && find . ! -type l -exec getfacl {} + | awk -v RS= -v ORS='\n\n' -F '\n' 'NR == FNR { all[$1]; next } $1 in all' - "$acls" |
        setfacl --restore=-) || echo "$1 lacks some of its ACLs" >&2
}

# Gives the directory $2 the files of $1. With services, it first removes all other files: a database such as SQLite
# would read its newer log. If the snapshot lacks the file `acls`, live directories keep their ACLs, and pass them on.
install_files() {
    : >"$UNFINISHED" || return
    if (($# > 2)); then
        systemctl stop "${@:3}" || return
        # A mount point stays.
        find "$2" -mindepth 1 -maxdepth 1 ! -name $STAGE -exec rm -rf --one-file-system {} + || true
    fi
    if [[ ! -e $acls ]]; then
        tar -c --remove-files -C "$1/.." "${1##*/}" | tar -xp --strip-components=1 -C "$2"
        return
    fi

    # Hard links need no room, but cannot reach another file system.
    find "$1" -mindepth 1 -maxdepth 1 -exec cp -al --remove-destination -t "$2" {} + 2>/dev/null ||
        tar -c --acls -C "$1" . | tar -xp --acls -C "$2" || return
    [[ -z $(getfacl -ps "$1") ]] || getfacl -p "$1" | setfacl --set-file=- "$2"
}

restore_directory() {
    local source owner mode target units stage acls status=0
    check_mounted "$1" inside || return
    acls=$(acl_file "$1")
    IFS=$'\t' read -r _ source owner mode _ < <(describe_directory "$1") || return
    target=$(readlink -m "$1")
    read -ra units <<<"${services[$1]-}"
    if repository ls --json "$id" "$source" | jq -se --arg path "$source" 'any(.path == $path and .type == "file")' >/dev/null; then
        stage=${target%/*}/$STAGE
        (umask 022 && mkdir -p "${target%/*}/") && rm -rf "$stage" && mkdir -m 700 "$stage" &&
            repository dump "$id" "$source" >"$stage/file" && : >"$UNFINISHED" && cat "$stage/file" >"$target" || status=1
    else
        stage=$target/$STAGE
        (umask 022 && mkdir -p "$target") && rm -rf "$stage" && mkdir -m 700 "$stage" &&
            unpack "$1" "$source" "$stage/files" && install_files "$stage/files" "$target" "${units[@]}" || status=1
    fi
    rm -rf "$stage"
    ((status == 0)) || return 1

    chown "$owner" "$target" || echo "$target lacks its owner $owner" >&2
    chmod "$mode" "$target" || status=1
    ((${#units[@]} == 0)) || systemctl start "${units[@]}" || status=1
    return $status
}

# Reads the whole dump first, so that a lost connection leaves the database alone.
restore_dump() { repository dump "$id" "$DUMPS/$1" >"$DUMPS/$1" && run_item "$1" restore <"$DUMPS/$1" 9>&-; }

restore() {
    local command=$1 snapshot=latest all=("${dumps[@]}" "${directories[@]}") name names=() failed=() chosen time arguments
    shift
    if [[ ${1-} =~ ^(latest|[0-9a-f]{4,})$ ]] && ! contains "$1" "${all[@]}"; then snapshot=$1 && shift; fi
    set -- "${@%/}"
    for name; do contains "$name" "${all[@]}" || fail "unknown item $name: see \`host-backup list\`"; done
    select_snapshot "$snapshot" " $snapshot"
    arguments=$(printf ' %q' "${id:0:8}" "$@" | cut -c 2-)
    time=$(snapshot_field '.time[:19] | sub("T"; " ")' "$id")
    for name in "${all[@]}"; do
        (($# == 0)) || contains "$name" "$@" || continue
        if has_item "$name"; then names+=("$name"); else echo "the snapshot has no $name" >&2; fi
        [[ $snapshot != latest ]] || name_newer_snapshot "$name"
    done
    ((${#names[@]} > 0)) || fail 'nothing to restore'
    if [[ $command == restore ]]; then
        chosen=$id
        snapshot before-restore
        id=$chosen
        for name in "${missing[@]}"; do
            if [[ $name != /* ]] && contains "$name" "${names[@]}"; then
                fail "cannot save the current $name, so nothing was restored; to lose that data, run \`host-backup restore-unsaved $arguments\`"
            fi
        done
        echo "saved the current data as a snapshot with the tag before-restore"
    else
        mkdir -p $DUMPS
    fi
    export UNFINISHED
    for name in "${names[@]}"; do
        UNFINISHED=$RESTORES/$(echo "$name" | sha256sum | cut -c 1-16)
        mkdir -p $RESTORES && printf '%s %q\n' "${id:0:8}" "$name" >"$RESTORES/.${UNFINISHED##*/}"
        if if [[ $name == /* ]]; then restore_directory "$name"; else restore_dump "$name"; fi; then
            rm -f "$UNFINISHED"
            echo "restored $name from ${id:0:8} of $time"
        else
            failed+=("$name")
        fi
        rm -rf "${DUMPS:?}"/*
    done
    unfinished_restores >&2
    ((${#failed[@]} == 0)) || fail "cannot restore ${failed[*]}"
    if (($# == 0)); then take_over && rm -f $STATE/awaits-restore; fi
}

case ${1-} in
    prepare)
        lock
        # restic would repeat a rejected request for 15 minutes.
        error=$(timeout 60 restic "${options[@]}" unlock 2>&1 >/dev/null 9>&-) || status=$?
        if ((${status-0} == 124)); then
            fail "cannot open the repository $RESTIC_REPOSITORY: $(head -n 3 <<<"$error")"
        elif ((${status-0} != 0)); then
            if [[ $error == *'wrong password'* && -f $STATE/password ]]; then
                RESTIC_PASSWORD_FILE=$STATE/password repository key passwd --new-password-file $CONFIG/password
            elif [[ $error == *'wrong password'* ]]; then
                fail "the repository $RESTIC_REPOSITORY has another password"
            elif [[ ${2-} == unasked && -f $STATE/saved ]]; then
                fail "this host has made backups$(sed 's/^/ in /' $STATE/repository 2>/dev/null), but cannot open $RESTIC_REPOSITORY:" \
                    "$(head -n 1 <<<"$error"); move them there, or start an empty repository with \`host-backup prepare\`"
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
        if [[ -n $(unfinished_restores) ]]; then
            snapshot partial,unfinished
            fail "$(unfinished_restores)"
        fi
        snapshot complete
        ((${#missing[@]} == 0)) || fail "the snapshot lacks ${missing[*]}"
        date +%s >$STATE/saved
        echo "$RESTIC_REPOSITORY" >$STATE/repository
        repository forget --quiet --group-by '' --tag partial --keep-last 3
        repository forget --quiet --group-by '' --tag before-restore --keep-last 3
        repository forget --quiet --group-by '' --tag complete "${retention[@]}" --prune
        systemctl reset-failed host-backup.service 2>/dev/null || true
        ;;
    trial)
        open_repository
        [[ -f $STATE/saved || -n $(snapshot_field .id) ]] || exit 0
        select_snapshot latest
        repository check --quiet
        repository dump "$id" / | tar -t >/dev/null
        for name in "${dumps[@]}"; do
            ! has_path "$DUMPS/$name" || repository dump "$id" "$DUMPS/$name" | run_item "$name" trial 9>&- || fail "cannot load $name"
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
        rm -rf $STATE/awaits-restore $RESTORES
        ;;
    list)
        add_former_databases
        printf '%s\n' "${dumps[@]}" "${directories[@]}" ''
        repository snapshots --compact
        ;;
    notes) { unfinished_restores && head -n 5 $OMISSIONS 2>/dev/null; } || true ;;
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
