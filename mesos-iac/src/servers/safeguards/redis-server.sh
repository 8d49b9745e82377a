# Fails if the role would lock out the clients of an existing server, or open it to others.
# usage: IS-PORT-DECIDED OPENS-ALL-ADDRESSES
config=/etc/redis/redis.conf is_port_decided=$1
[ -f $config ] || exit 0
setting() { sed -n "s/^$1  *\"\\{0,1\\}\\([^\"]*\\).*/\\1/p" $config | tail -n 1; }
port=$(setting port) password=$(setting requirepass)
ask() { [ -z "$password" ] || export REDISCLI_AUTH="$password"; timeout 5 redis-cli -p "${port:-6379}" "$@" 2>/dev/null; }
if systemctl -q is-active redis-server; then
    ask info | grep -qE '^db[0-9]|^connected_clients:([2-9]|1[0-9])|^total_connections_received:[0-9]{2}|NOAUTH' || exit 0
else
    find "$(setting dir)" -type f -size +100c 2>/dev/null | grep -q . || exit 0
fi
status=0
if [ "$is_port_decided" != true ] && [ "${port:-6379}" != 6379 ]; then
    echo "the server listens on port $port, but the role would move it to 6379; set \`servers.redis.port\`"
    status=1
fi
if [ "$2" = true ] && setting bind | tr ' ' '\n' | grep -qvxE -- '-?(127\.0\.0\.1|::1|localhost|0\.0\.0\.0|::|(::)?\*|)'; then
    echo "the server listens only on $(setting bind), but the role would open all addresses; set the entry \`bind\` of \`servers.redis.options\`"
    status=1
fi
if [ -z "$password" ] && systemctl -q is-active redis-server && ! grep -q '^include /etc/redis/mesos-iac.conf' $config; then
    echo 'the server is in use without a password, and the role would lock out clients that do not send one'
    status=1
fi
exit $status
