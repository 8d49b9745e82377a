# Turns a fresh test host into an old server. first.tsv lists the result. The hosts old-1 and old-2 share most things.
# All passwords and keys are made up; each password contains the word PLANTED.
set -eu
N=$(sed 's/.*-//' /etc/hostname)
export DEBIAN_FRONTEND=noninteractive
NAME=$(cat /etc/hostname)
ADDR=$(hostname -I | cut -d ' ' -f 1)
if [ "$N" = 1 ]; then WORKERS=4 CACHE=256; else WORKERS=8 CACHE=512; fi
put() { mkdir -p "$(dirname "$1")"; cat > "$1"; chmod "${2:-644}" "$1"; }
get() { apt-get install -qq -y --no-install-recommends "$@" > /dev/null; }
key() { ssh-keygen -q -t ed25519 -N '' -C "$2" -f "$1"; }

apt-get update -qq
get nginx memcached logrotate nano vim-tiny
# A script edits as soon as dpkg ends. A person takes longer.
sed -i "s/^-m 64/-m $CACHE/" /etc/memcached.conf
sed -i "s/^worker_processes .*/worker_processes $WORKERS;/" /etc/nginx/nginx.conf
sleep 5

apt-mark hold nginx > /dev/null
put /srv/inhouse/Packages < /dev/null
echo 'deb [trusted=yes] file:/srv/inhouse ./' | put /etc/apt/sources.list.d/inhouse.list
printf 'Package: memcached\nPin: release a=stable\nPin-Priority: 900\n' | put /etc/apt/preferences.d/memcached

sed -i 's/^#PasswordAuthentication yes/PasswordAuthentication no/' /etc/ssh/sshd_config
sed -i 's/^rotate 4/rotate 12/' /etc/logrotate.conf
rm /etc/update-motd.d/10-uname /etc/nginx/sites-enabled/default
put /etc/nginx/sites-available/shop <<EOF
server {
    listen $ADDR:80;
    server_name $NAME.example.org;
    root /var/www/shop;
}
EOF
ln -s ../sites-available/shop /etc/nginx/sites-enabled/shop
echo '<h1>Shop</h1>' | put /var/www/shop/index.html

groupadd -g 2000 deployers
useradd -m -u 1500 -s /bin/bash alice
useradd -r -u 900 -d /opt/shop -s /usr/sbin/nologin shop
usermod -aG sudo,deployers alice
echo "alice:PLANTED-login-$N" | chpasswd
install -d -m 700 -o alice -g alice /home/alice/.ssh
echo 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEB alice@example.org' |
    put /home/alice/.ssh/authorized_keys 600
chown alice: /home/alice/.ssh/authorized_keys
mkdir -p -m 700 /root/.ssh
echo 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAICAgICAgICAgICAgICAgICAgICAgICAgICAgICAgIC former@example.org' >> /root/.ssh/authorized_keys
echo '%deployers ALL=(root) NOPASSWD: /usr/bin/systemctl restart shop' | put /etc/sudoers.d/deployers 440
echo '15 3 * * * /usr/local/bin/backup' | crontab -u root -
echo '0 8 * * 1 /usr/bin/df -h' | crontab -u alice -
echo '30 4 * * * shop /usr/bin/find /var/lib/shop -name "*.tmp" -delete' | put /etc/cron.d/shop

put /opt/shop/bin/shop 755 <<'EOF'
#!/bin/sh
exec sleep infinity
EOF
for i in $(seq 1 120); do echo "module $i" | put "/opt/shop/lib/m$i.txt"; done
install -d -o shop -g shop /var/lib/shop
head -c 30M /dev/zero > /var/lib/shop/orders.db; chown shop: /var/lib/shop/orders.db
printf 'node=%s\nworkers=%s\ndb_password=PLANTED-db-%s\n' "$NAME" "$WORKERS" "$N" | put /etc/shop/shop.env 640
chgrp shop /etc/shop/shop.env
key /etc/shop/deploy_key "deploy"; rm /etc/shop/deploy_key.pub
put /etc/systemd/system/shop.service <<'EOF'
[Unit]
Description=Shop

[Service]
User=shop
EnvironmentFile=/etc/shop/shop.env
ExecStart=/opt/shop/bin/shop

[Install]
WantedBy=multi-user.target
EOF
printf '[Service]\nLimitNOFILE=16384\n' | put /etc/systemd/system/nginx.service.d/limits.conf
systemctl daemon-reload
systemctl -q enable --now shop.service
systemctl -q mask systemd-pstore.service
systemctl -q disable logrotate.timer

echo 'net.core.somaxconn = 2048' | put /etc/sysctl.d/60-shop.conf
mkdir /srv/scratch; echo 'tmpfs /srv/scratch tmpfs size=16m,noauto 0 0' >> /etc/fstab
echo '192.0.2.50 db.example.org' >> /etc/hosts
update-alternatives --quiet --set editor /usr/bin/vim.tiny
printf '#!/bin/sh\ntar -cf /var/backups/shop-%s.tar /var/lib/shop\n' "$NAME" | put /usr/local/bin/backup 755
printf '/var/log/shop/*.log {\n    weekly\n    missingok\n}\n' | put /etc/logrotate.d/shop
echo 'shop soft nofile 8192' | put /etc/security/limits.d/shop.conf
ln -sf /usr/share/zoneinfo/Europe/Berlin /etc/localtime
chmod 600 /etc/crontab
chmod u-s /usr/bin/chfn

if [ "$N" = 1 ]; then
    useradd -m -u 1501 -s /bin/bash contractor
    echo 'contractor ALL=(ALL) NOPASSWD: ALL' >> /etc/sudoers
else
    echo 'standby' | put /etc/shop/standby
fi

# Life goes on: a later package, an upgrade, a restart, and rotated logs.
sleep 5
get jq
get --reinstall memcached
systemctl restart nginx
logrotate -f /etc/logrotate.conf || true
