#!/bin/sh
# Turns a fresh Debian 12 test host into the old stock server of a small company. All secrets are made up.
# second.tsv lists every change. Run it as root, and only on a test host.
set -eu
export DEBIAN_FRONTEND=noninteractive
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT
pubkey() { ssh-keygen -q -t ed25519 -N '' -C "$1" -f "$tmp/$1" && cat "$tmp/$1.pub"; }

# The first admin sets up the host and the accounts.
ln -sf /usr/share/zoneinfo/Europe/Berlin /etc/localtime
apt-get -qq install --no-install-recommends nginx redis-server ca-certificates busybox-static </dev/null >/dev/null
groupadd -g 2000 office
useradd -m -u 2001 -g office -G sudo -s /bin/bash -c 'Office admin' itadmin
echo 'itadmin:Winter-PLANTED-2019' | chpasswd
install -d -m 700 -o itadmin -g office /home/itadmin/.ssh
pubkey itadmin@laptop.example.org >/home/itadmin/.ssh/authorized_keys
echo 'machine ftp.example.org login stock password PLANTEDftp77' >/home/itadmin/.netrc
chown itadmin:office /home/itadmin/.ssh/authorized_keys /home/itadmin/.netrc
chmod 600 /home/itadmin/.ssh/authorized_keys /home/itadmin/.netrc
echo '192.0.2.40 erp.example.org erp' >>/etc/hosts
printf 'net.core.somaxconn = 1024\n' >>/etc/sysctl.conf
update-alternatives --quiet --install /usr/bin/pager pager /bin/cat 10
update-alternatives --quiet --set pager /bin/cat
sleep 3

# The vendor's archive keeps its old dates and the user ID of the vendor's laptop.
app=$tmp/stockroom-2.4.1
mkdir -p "$app/bin" "$app/www/cgi-bin"
printf '#!/bin/sh\nexec busybox httpd -f -p "127.0.0.1:$PORT" -h /opt/stockroom/www\n' >"$app/bin/stockroom"
printf '#!/bin/sh\nprintf "Content-Type: text/plain\\r\\n\\r\\nstockroom 2.4.1 $SITE\\n"\n' >"$app/www/cgi-bin/status"
echo '<h1>Stockroom</h1>' >"$app/www/index.html"
echo '<erp url="https://erp.example.org/" user="stock" pw="PLANTED-erp-4471"/>' >"$app/connector.xml"
chmod 755 "$app/bin/stockroom" "$app/www/cgi-bin/status"
tar -C "$tmp" -czf "$tmp/app.tgz" --mtime=2018-03-14 --owner=501 --group=20 --numeric-owner stockroom-2.4.1
tar -C /opt -xzf "$tmp/app.tgz"
ln -s stockroom-2.4.1 /opt/stockroom
useradd -r -g office -d /var/lib/stockroom -s /usr/sbin/nologin stock
mkdir -p /var/lib/stockroom/scans
for n in $(seq 1001 1200); do head -c 40000 /dev/urandom >"/var/lib/stockroom/scans/note-$n.pdf"; done
chown -R stock:office /var/lib/stockroom
printf '%s\n' '[Unit]' 'Description=Stockroom' 'After=network.target' '[Service]' 'User=stock' \
    'Environment=PORT=8731 SITE=north' 'Environment=CACHE_URL=redis://:PLANTED-cache-9f3k@127.0.0.1:6390/0' \
    'ExecStart=/opt/stockroom/bin/stockroom' '[Install]' 'WantedBy=multi-user.target' \
    >/etc/systemd/system/stockroom.service
sed -i -e 's/^port 6379/port 6390/' -e 's/^# requirepass .*/requirepass PLANTED-cache-9f3k/' \
    -e 's/^# maxmemory <bytes>/maxmemory 48mb/' /etc/redis/redis.conf
apt-mark hold redis-server >/dev/null

# The web front end has a self-signed certificate, which the host itself trusts.
crt=/usr/local/share/ca-certificates/stock.crt
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 3650 -subj /CN=stock.example.org \
    -keyout /etc/ssl/private/stock.key -out "$crt" 2>/dev/null
update-ca-certificates >/dev/null
cat >/etc/nginx/sites-available/stock <<EOT
server {
    listen 127.0.0.1:8080;
    listen 127.0.0.1:8443 ssl;
    server_name stock.example.org;
    ssl_certificate $crt;
    ssl_certificate_key /etc/ssl/private/stock.key;
    error_page 502 /sorry/index.html;
    location /sorry/ { alias /usr/share/nginx/html/; }
    location / {
        proxy_pass http://127.0.0.1:8731;
        proxy_set_header X-Gate "PLANTED5c1d9e0b";
    }
}
EOT
ln -s ../sites-available/stock /etc/nginx/sites-enabled/stock
rm /etc/nginx/sites-enabled/default
echo '<h1>Stockroom is down. Write to it@example.org.</h1>' >/usr/share/nginx/html/index.html
echo 'tmpfs /var/lib/nginx/proxy tmpfs size=16m,uid=33,mode=0700,nofail 0 0' >>/etc/fstab
mount /var/lib/nginx/proxy
sleep 3

# The second admin adds jobs, and puts the units next to those of the packages.
printf '%s\n' '#!/bin/sh' 'redis-cli -p 6390 --no-auth-warning -a "$1" save >/dev/null' \
    'tar -C /var/lib -czf /var/backups/stock.tgz stockroom redis' >/usr/sbin/stock-backup
chmod 750 /usr/sbin/stock-backup
printf '%s\n' 'MAILTO=it@example.org' '40 2 1 * * /usr/sbin/stock-backup PLANTED-cache-9f3k' | crontab -
printf '%s\n' '[Service]' 'Type=oneshot' 'User=stock' \
    'ExecStart=/usr/bin/find /var/lib/stockroom -name "*.part" -mtime +7 -delete' \
    >/lib/systemd/system/stock-prune.service
printf '%s\n' '[Timer]' 'OnCalendar=Sun 04:10' '[Install]' 'WantedBy=timers.target' \
    >/lib/systemd/system/stock-prune.timer
echo "from=\"192.0.2.0/24\",no-pty $(pubkey ci@build.example.org)" >>/home/deploy/.ssh/authorized_keys
usermod -aG adm deploy
usermod -s /bin/bash www-data
echo '%office ALL=(root) NOPASSWD: /usr/bin/systemctl restart stockroom' >>/etc/sudoers
echo "alias erp='busybox wget -qO- --header \"Authorization: Bearer PLANTED.e30.x8Qz\"'" >>/root/.bashrc
sleep 3

# The third admin follows a hardening guide, and makes some quick fixes.
chmod u-s /usr/bin/chfn
chmod -x /etc/cron.daily/apt-compat
setcap cap_net_raw+ep /bin/busybox
touch -r /etc/login.defs "$tmp/date"
sed -i 's/^UMASK\(.*\)022/UMASK\1027/' /etc/login.defs
touch -r "$tmp/date" /etc/login.defs
systemctl -q mask ctrl-alt-del.target
systemctl -q disable remote-fs.target

systemctl daemon-reload
systemctl -q enable --now stockroom.service stock-prune.timer
systemctl restart redis-server nginx
