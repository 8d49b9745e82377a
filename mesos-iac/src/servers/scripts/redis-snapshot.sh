#!/bin/sh
# Managed by mesos-iac. Saves and restores the keys of Redis for host-backup.
# usage: redis-snapshot PORT dump|restore|trial
set -eu
REDISCLI_AUTH=$(sed -n 's/^requirepass "\(.*\)"$/\1/p' /etc/redis/mesos-iac.conf | sed 's/\\\(.\)/\1/g')
export REDISCLI_AUTH
port=$1 copy=$(mktemp -p /var/lib/host-backup)
trap 'rm -f "$copy"' EXIT
config() {
    while read -r key value; do
        # shellcheck disable=SC2086
        if [ "$key" = include ]; then for part in ${value}; do config "$part"; done; else echo "$key $value"; fi
    done <<END
$(tr -d "\"'" <"$1")
END
}
# Prints the setting $1 with which the server starts, or the default $2.
setting() { { echo "$1 $2" && config /etc/redis/redis.conf; } | sed -n "s/^$1 //ip" | tail -n 1; }
case $2 in
    dump)
        address=$(setting bind '*' | sed -E 's/(.* |^)-?(127\.0\.0\.1|0\.0\.0\.0|\*)( .*|$)/127.0.0.1/; s/ .*//; s/^-//; s/^::\*$/::1/')
        messages=$(redis-cli -h "$address" -p "$port" --rdb "$copy" 2>&1) || { echo "$messages" >&2; exit 1; }
        cat "$copy"
        ;;
    trial)
        cat >"$copy"
        redis-check-rdb "$copy" >/dev/null
        ;;
    restore)
        cat >"$copy"
        redis-check-rdb "$copy" >/dev/null || { echo 'the dump of redis is damaged' >&2; exit 1; }
        directory=$(setting dir /) logs=
        set -- "$(setting dbfilename dump.rdb)"
        # With a log, the server ignores the snapshot. It accepts a snapshot as a log in the old layout.
        if [ "$(setting appendonly no | tr A-Z a-z)" = yes ]; then
            set -- "$1" "$(setting appendfilename appendonly.aof)"
            logs=$(setting appenddirname appendonlydir)
        fi
        [ -d "$directory" ] || install -d -o redis -g redis -m 750 "$directory"
        cd "$directory"
        trap 'rm -f "$copy" ./*.host-backup-new' EXIT
        for file; do install -o redis -g redis -m 660 "$copy" "$file.host-backup-new"; done

        : >"${UNFINISHED:-/dev/null}"
        # The server would refuse to end if the disk has no room for its last snapshot.
        timeout 60 systemctl stop redis-server || { systemctl kill -s KILL redis-server && systemctl stop redis-server; }
        for file; do mv "$file.host-backup-new" "$file"; done
        [ -z "$logs" ] || rm -rf "./$logs"
        systemctl reset-failed redis-server
        systemctl start redis-server
        ;;
esac
