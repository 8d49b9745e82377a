# Fails if the running server has keys that it would not load after a restart with the settings in a file.
# usage: FILE
systemctl -q is-active redis-server || exit 0
pid=$(systemctl show -p MainPID --value redis-server)
port=$(tr '\0' ' ' <"/proc/$pid/cmdline" | sed -n 's/.*:\([0-9][0-9]*\).*/\1/p')
setting() { sed -n "s/^$1  *\"\\{0,1\\}\\([^\"]*\\).*/\\1/p" "$2" | tail -n 1; }
# After a change of the password, only the server knows the old one. The files then have to do.
directory=$(readlink "/proc/$pid/cwd")
if [ "$(setting appendonly "$1")" = yes ] && ! ls -l "/proc/$pid/fd" | grep -q '\.aof$'; then
    REDISCLI_AUTH=$(sed -n 's/^requirepass "\(.*\)"$/\1/p' "$1" | sed 's/\\\(.\)/\1/g') redis-cli -p "$port" info keyspace 2>&1 |
        tr -d '\r' | grep -qvE '^(# Keyspace|AUTH failed: ERR AUTH.*|)$' || exit 0
    echo 'with `appendonly yes`, the server would start without its keys; first run `redis-cli config set appendonly yes`'
    exit 1
fi
new=$(setting dir "$1")
if [ -n "$new" ] && [ "$(readlink -f "$new")" != "$directory" ] && [ -z "$(ls "$new" 2>/dev/null)" ]; then
    echo "the server would start without its keys, which are in $directory; stop it, and copy them to $new"
    exit 1
fi
