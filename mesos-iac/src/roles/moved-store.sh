# Fails if a scheduler would use another path or ensemble of ZooKeeper, where it has no state.
# usage: marathon|chronos SERVERS/PATH
name=$1 new=$2
set -f

flag() {
    sed -n "s/^\(export \)*\(MARATHON\|FLAG\)_$1=//ip" "/etc/default/$name" 2>/dev/null | tr -d "\"'" | grep . ||
        cat "/etc/$name/conf/$1" 2>/dev/null
}

addresses() {
    for server in $(echo "${1%%/*}" | tr , '\n' | sed 's/:[0-9]*$//' | tr -d '[]'); do
        echo "$server"
        timeout 3 getent hosts "$server" | cut -d ' ' -f 1
        case $server in localhost | 127.*) hostname -I | xargs -n 1 ;; esac
    done
}

old=$(echo "$(flag zk)$(flag zk_hosts)$(flag zk_path)" | sed 's|^zk://||; s|.*@||')
case $old in [!/]*/*) ;; *) exit 0 ;; esac
if [ "${old#*/}" = "${new#*/}" ]; then
    [ "$old" = "$new" ] || addresses "$new" | grep -qxF "$(addresses "$old")" && exit 0
fi
echo "$name has its state in ZooKeeper at $old, and starts empty at $new unless that has the same data"
exit 1
