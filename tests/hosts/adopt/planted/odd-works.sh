set -e
get() { bash -c "exec 3<>/dev/tcp/127.0.0.1/$1; printf '$2' >&3; cat <&3"; }
get 80 'GET / HTTP/1.0\r\n\r\n' >/tmp/page
grep -x works /tmp/page
grep -x 'Server: Apache.' /tmp/page
get 11212 'version\r\nquit\r\n' | grep VERSION
postconf -x myorigin message_size_limit | tr -d '\n' | grep 1234567
grep -x shop.test /etc/mailname
postfix status 2>&1
sshd -T | grep -x 'maxauthtries 4'
crontab -u anna -l | grep -a "$(printf 'caf\351')"
test -f /home/anna/bin/report.sh -a -d /var/spool/site
test -d /var/cache/apache2/site/pages -a -f /run/legacy -a -L /etc/rc3.d/S01legacy
for unit in api@1 api@2 exporter logrotate.timer; do systemctl is-active $unit; done
ufw status | grep -x 'Status: active'
postmap -q info@shop.test /etc/postfix/virtual
su postgres -c 'cd; psql -Atc "show lc_collate"' | grep -x en_US.UTF-8
