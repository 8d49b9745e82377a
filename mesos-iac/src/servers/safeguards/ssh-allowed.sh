# Fails if other lines widen a list of allowed users or groups. sshd adds up these lines.
# usage: CONFIG
own=$(/usr/sbin/sshd -T -f "$1" | grep -E '^allow(users|groups) ') || exit 0
others=$(/usr/sbin/sshd -T | grep -F "$(echo "$own" | cut -d ' ' -f 1)" | grep -vxF "$own" | cut -d ' ' -f 2 | paste -sd ' ')
[ -n "$others" ] || exit 0
echo "another line in /etc/ssh also lets $others log in; remove it, and reload the server"
exit 1
