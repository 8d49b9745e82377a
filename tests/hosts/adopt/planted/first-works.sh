# Succeeds if the server of first.sh works.
set -eu
name=$(cat /etc/hostname)
systemctl -q is-active shop nginx memcached
bash -c 'exec 3<>/dev/tcp/$0/80; printf "GET / HTTP/1.0\r\nHost: $0.example.org\r\n\r\n" >&3; cat <&3' "$name" | grep -q '<h1>Shop'
pgrep -f 'memcached -m (256|512)'
tr '\0' '\n' <"/proc/$(systemctl show -p MainPID --value shop)/environ" | grep -x "db_password=PLANTED-db-${name##*-}"
sudo -l -U alice | grep -q 'restart shop'
crontab -l | grep -q backup
