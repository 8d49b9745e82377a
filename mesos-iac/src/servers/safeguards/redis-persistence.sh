# Fails if the running server has keys that it would not load after a restart with the settings in a file.
# usage: FILE [FUTURE-CONTENT]
systemctl -q is-active redis-server || exit 0
pid=$(systemctl show -p MainPID --value redis-server)
port=$(tr '\0' ' ' <"/proc/$pid/cmdline" | sed -n 's/.*:\([0-9][0-9]*\).*/\1/p')
address=$(tr '\0' ' ' <"/proc/$pid/cmdline" | sed -n 's/^[^ ]* \([^ *-]*\):[0-9].*/\1/p')
config=/etc/redis/redis.conf directory=$(readlink "/proc/$pid/cwd")
lines=$({ cat $config; grep -q "^include $1" $config || echo "include $1"; } |
    OWN=${2-$(cat "$1")} awk -v file="$1" '$1 == "include" && $2 == file { $0 = ENVIRON["OWN"] } 1')
new() { { echo "$1 $2"; echo "$lines"; } | sed -n "s/^$1  *\"\\{0,1\\}\\([^\"]*\\).*/\\1/p" | tail -n 1; }
ask() { timeout 5 redis-cli -h "${address:-127.0.0.1}" -p "$port" "$@" 2>/dev/null | tr -d '\r'; }
old() { ask config get "$1" | tail -n +2; }
refuse() {
    echo "the server would start without its keys, because $1"
    exit 1
}
move='stop the server, move the data, and apply again'
for REDISCLI_AUTH in "$(sed -n 's/^requirepass "\(.*\)"$/\1/p' "$1" 2>/dev/null | sed 's/\\\(.\)/\1/g')" "$(sed -n 's/^requirepass *//p' $config | tail -n 1 | tr -d '"')"; do
    export REDISCLI_AUTH
    [ -z "$(old dir)" ] || break
done
# After a change of the password, only the server knows the old one. Its files then have to do.
if [ -z "$(old dir)" ]; then
    old() {
        case $1 in
            appendonly) if ls -l "/proc/$pid/fd" | grep -q '\.aof$'; then echo yes; else echo no; fi ;;
            save) [ -z "$(find "$directory" -maxdepth 1 -type f -size +100c)" ] || echo unknown ;;
            *) [ ! -e "$directory/$(new "$1" "$2")" ] || new "$1" "$2" ;;
        esac
    }
else
    ask info keyspace | grep -q ^db || exit 0
fi
# A cache loses its keys at each restart.
[ -n "$(old save)" ] || [ "$(old appendonly)" = yes ] || [ "$(new appendonly no)" = yes ] || exit 0
[ "$(readlink -f "$(new dir /)")" = "$directory" ] || refuse "they are in $directory; $move"
if [ "$(new appendonly no)" = yes ]; then
    [ "$(old appendonly)" = yes ] || refuse 'it has no log yet; first run `redis-cli config set appendonly yes`'
    name=$(old appenddirname appendonlydir)
    [ "${name:-appendonlydir}" = "$(new appenddirname appendonlydir)" ] || refuse "\`appenddirname\` changes; $move"
else
    [ -n "$(old save)" ] || refuse 'it writes no snapshot; first run `redis-cli config set save "3600 1"`'
    [ "$(old dbfilename dump.rdb)" = "$(new dbfilename dump.rdb)" ] || refuse "\`dbfilename\` changes; $move"
fi
