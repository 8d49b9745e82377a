# Fails if the running nginx reads another file.
# usage: CONFIG
pid=$(systemctl show -p MainPID --value nginx)
[ "${pid:-0}" != 0 ] || exit 0
file=$(tr '\0' ' ' <"/proc/$pid/cmdline" | sed -n 's|.* -c *\(/[^ ]*\).*|\1|p')
[ -z "$file" ] || [ "$file" -ef "$1" ] && exit 0
echo "nginx reads $file instead of $1; move its settings, remove \`-c\` from \`systemctl cat nginx\`, and restart nginx"
exit 1
