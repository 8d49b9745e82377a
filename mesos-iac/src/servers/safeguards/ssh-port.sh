# Fails if the server would leave the port of the login once the role's file sets no port.
# usage: FILE [DECLARED-PORT]
ports() { /usr/sbin/sshd -T "$@" 2>/dev/null | sed -n 's/^listenaddress .*:\([0-9]*\).*/\1/p' | sort -u; }
grep -qsiE '^(Port|ListenAddress) ' "$1" || exit 0
used=$(ports -f "$1" | grep -x "${2:-.*}") || exit 0

{
    ls /etc/ssh/sshd_config.d/*.conf | grep -vxF "$1" | sed 's/^/Include /'
    grep -v '^Include /etc/ssh/sshd_config.d/\*.conf' /etc/ssh/sshd_config
} | ports -f /dev/stdin | grep -qxF "$used" && exit 0
echo "the server would leave port" $used "and lock out the next run; set \`servers.ssh.ports\`"
exit 1
