#!/bin/sh
# Turns a fresh rocky9 test host into the old label server of a small company. All secrets are made up.
# rpm.tsv lists every change. Run it as root, and only on a test host.
set -eu
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT
pubkey() { ssh-keygen -q -t ed25519 -N '' -C "$1" -f "$tmp/$1" && cat "$tmp/$1.pub"; }

# The first admin installs packages and makes the accounts.
dnf -qy install httpd-like postfix-like locked-like-1.0 </dev/null >/dev/null
dnf -q versionlock add locked-like </dev/null >/dev/null
groupadd -g 2000 shipping
useradd -m -u 2001 -g shipping -s /bin/bash -c 'Shipping desk' shipdesk
echo 'shipdesk:Parcel-PLANTED-2021' | chpasswd
printf '[client]\nuser=labels\npassword=PLANTED-db-20x\n' >"$tmp/my.cnf"
install -m 600 -o shipdesk -g shipping "$tmp/my.cnf" /home/shipdesk/.my.cnf
usermod -aG apache-like deploy
pubkey support@vendor.example.org >>/root/.ssh/authorized_keys
echo '192.0.2.61 printer.example.org' >>/etc/hosts
printf '%s\n' '[vendor]' 'name=Label vendor' 'baseurl=https://shop:PLANTED-repo-81@rpm.example.org/el9/' 'enabled=0' \
    >/etc/yum.repos.d/vendor.repo
sleep 3

# The web server's files are edited, removed and locked down.
sed -i 's/^Listen 80 /Listen 8088 /' /etc/httpd-like/httpd.conf
echo 'OPTIONS="-DLABELS -DTOKEN=PLANTED7a41c0"' >/etc/sysconfig/httpd-like
rm /etc/httpd-like/plain.conf
chmod 750 /etc/httpd-like/conf.d
chmod 700 /usr/sbin/sendmail-like
sed -i 's/sleep 1000/sleep 3600/' /usr/sbin/httpd-like
mkdir /etc/systemd/system/httpd-like.service.d
printf '[Service]\nLimitNOFILE=3000\n' >/etc/systemd/system/httpd-like.service.d/limits.conf
sleep 3

# The label service comes from an archive with old dates. It takes its port from the web server's file.
mkdir "$tmp/labeld"
cat >"$tmp/labeld/labeld.py" <<'EOT'
import http.server
import socketserver

CARRIER_LOGIN = ("shop", "PLANTED-carrier-5520")


class Status(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(b"labeld 1.7 ready\n")


with open("/etc/httpd-like/httpd.conf") as conf:
    port = int(conf.read().split()[1])
socketserver.TCPServer.allow_reuse_address = True
socketserver.TCPServer(("127.0.0.1", port), Status).serve_forever()
EOT
ssh-keygen -q -t ed25519 -N '' -C upload@example.org -f "$tmp/labeld/upload"
tar -C "$tmp" -czf "$tmp/labeld.tgz" --mtime=2020-06-02 labeld
tar -C /usr/share -xzf "$tmp/labeld.tgz"
printf '%s\n' '[Unit]' 'Description=Label service' '[Service]' 'User=shipdesk' \
    'ExecStart=/usr/bin/python3 /usr/share/labeld/labeld.py' '[Install]' 'WantedBy=multi-user.target' \
    >/etc/systemd/system/labeld.service
echo '15 5 * * 1 find /home/shipdesk -name "*.zpl" -mtime +30 -delete' | crontab -u shipdesk -
sleep 3

# A later admin tidies up the base system.
sed -i 's/^installonly_limit=3/installonly_limit=2/' /etc/dnf/dnf.conf
chmod u-s /usr/bin/chsh
rm /etc/cron.d/e2scrub_all
systemctl -q mask systemd-pstore.service

systemctl daemon-reload
systemctl -q enable --now httpd-like.service labeld.service
