# Fails if an existing server listens only on some addresses.
# usage: CONFIG-DIRECTORY
grep -qs '^# BEGIN mesos-iac' "$1/postgresql.conf" && exit 0
addresses=$(cat "$1/postgresql.conf" "$1"/conf.d/*.conf 2>/dev/null | sed -n "s/^ *listen_addresses *= *'\\([^']*\\)'.*/\\1/p" | tail -n 1)
[ "${addresses:-*}" != '*' ] || exit 0
echo "the server listens only on $addresses, but the role would open all addresses; to keep them, set the entry \`listen_addresses\` of \`servers.postgres.options\`"
exit 1
