# Fails if programs listen on other TCP ports than the given ones.
# usage: PORT...
ports=$(cat /proc/net/tcp /proc/net/tcp6 2>/dev/null |
    awk '$4 == "0A" && $2 !~ /^(......7F|0+01000000|0+FFFF0000......7F):/ { sub(/.*:/, "0x", $2); print $2 }' |
    xargs -r printf '%d\n' | sort -nu | grep -vxF "$(printf '%s\n' "$@")" | xargs)
[ -n "$ports" ] || exit 0
echo "programs listen on port $ports, which no role exposes; the firewall blocks such a port, unless \`servers.firewall.rules\` opens it"
exit 1
