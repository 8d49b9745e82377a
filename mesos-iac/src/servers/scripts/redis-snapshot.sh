#!/bin/sh
# Managed by mesos-iac. Saves and restores the keys of Redis for host-backup.
# usage: redis-snapshot PORT dump|restore|trial
set -eu
REDISCLI_AUTH=$(sed -n 's/^requirepass "\(.*\)"$/\1/p' /etc/redis/mesos-iac.conf | sed 's/\\\(.\)/\1/g')
export REDISCLI_AUTH
port=$1 copy=$(mktemp -p /var/lib/host-backup)
trap 'rm -f "$copy"' EXIT
setting() { redis-cli -p "$port" config get "$1" | tail -n +2; }
case $2 in
    dump)
        messages=$(redis-cli -p "$port" --rdb "$copy" 2>&1) || { echo "$messages" >&2; exit 1; }
        cat "$copy"
        ;;
    trial)
        cat >"$copy"
        redis-check-rdb "$copy" >/dev/null
        ;;
    restore)
        cat >"$copy"
        directory=$(setting dir) file=$(setting dbfilename) log=$(setting appendfilename) logs=$(setting appenddirname)
        is_logged=$(setting appendonly)
        cd "${directory:?}"
        systemctl stop redis-server
        install -o redis -g redis -m 660 "$copy" "$file"
        # With a log, the server ignores the snapshot. It accepts a snapshot as a log in the old layout.
        if [ "$is_logged" = yes ]; then
            [ -z "$logs" ] || rm -rf "./$logs"
            install -o redis -g redis -m 660 "$copy" "$log"
        fi
        systemctl start redis-server
        ;;
esac
