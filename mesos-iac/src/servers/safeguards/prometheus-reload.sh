# Asks Prometheus whether it has accepted its files. A server that needs TLS or a login gives no answer.
# usage: ADDRESS PORT FILE...
address=$1 port=$2
shift 2
get() {
    timeout 5 bash -c 'exec 3<>"/dev/tcp/$0/$1" && printf "GET %s HTTP/1.0\r\n\r\n" "$2" >&3 && cat <&3' \
        "$address" "$port" "$1" 2>/dev/null
}
metric() { echo "$metrics" | awk -v name="prometheus_config_last_reload_$1" '$1 == name { printf "%.0f", $2 }'; }
# The server reads its files only after its samples.
get /-/ready | head -n 1 | grep -q ' 200 ' || exit 0
changed=$(stat -c %Y "$@" 2>/dev/null | sort -n | tail -n 1)
# A reload takes a moment.
for _ in 1 2 3 4 5 6 7 8; do
    metrics=$(get /metrics)
    loaded=$(metric success_timestamp_seconds)
    [ "${loaded:-$changed}" -lt "$changed" ] || break
    sleep 0.25
done
[ "$(metric successful)" = 0 ] || exit 0
echo 'Prometheus has rejected its files, and keeps its earlier jobs and rules; see `journalctl -u prometheus`, repair the file, and reload it'
exit 1
