# Asks the running server for its jails, and for the settings of the jail `sshd`.
# usage: FILE
for _ in $(seq 30); do
    fail2ban-client status sshd >/dev/null 2>&1 && break
    systemctl -q is-active fail2ban || break
    sleep 1
done
for jail in $(sed -n 's/^\[\(.*\)\]$/\1/p' "$1"); do
    fail2ban-client status "$jail" >/dev/null 2>&1 && continue
    echo "the jail $jail does not run: see /var/log/fail2ban.log"
    exit 1
done
sed -n 's/^\(maxretry\|bantime\) = /\1 /p' "$1" | while read -r name declared; do
    value=$(fail2ban-client get sshd "$name")
    [ "$value" = "$declared" ] && continue
    echo "$name is $value instead of $declared; remove it from /etc/fail2ban/jail.d, and restart fail2ban"
    exit 1
done
