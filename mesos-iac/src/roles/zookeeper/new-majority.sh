# Fails if new voters could elect a leader among themselves. The old servers would then take over its empty data.
# usage: CONFIG LOG-DIRECTORY CLIENT-PORT VOTER...
config=$1 logs=$2 port=$3 kept=0
shift 3
for voter; do
    if grep -s '^server\.' "$config" | grep -v :observer | tr -d '[]' | grep -qF "=$voter:"; then kept=$((kept + 1)); fi
done
[ $kept -lt $# ] || exit 0

refuse() {
    echo "only $1 of the $2 voters of ZooKeeper would have the data, and the others could erase it; grow to $((2 * $1)) voters first"
    exit 1
}

# A stopped server must not join such a leader either.
if ls "$logs"/version-2/log.* "$config" >/dev/null 2>&1 && ! grep -q '^dynamicConfigFile' "$config"; then
    # No address matches if the server was alone, or if all have new addresses.
    old=$kept
    [ $old -gt 0 ] || old=$(grep '^server\.' "$config" | grep -vc :observer) || old=1
    [ $# -le $((2 * old)) ] || refuse "$old" $#
    exit 0
fi

has_data() {
    reply=$(timeout 2 bash -c 'exec 3<>"/dev/tcp/$0/$1" && printf srvr >&3 && cat <&3' "$1" "$port" 2>/dev/null | tr '\n' ' ')
    case $reply in *'Zxid: 0x0 Mode: standalone'*) false ;; *Mode:*) true ;; *) false ;; esac
}

# The servers of a new ensemble do not begin to answer at the same moment.
for pause in 0 3 6; do
    sleep $pause
    old=$(for voter; do has_data "$voter" && echo & done | wc -l)
    [ "$old" -gt 0 ] && [ $# -gt $((2 * old)) ] || exit 0
done
refuse "$old" $#
