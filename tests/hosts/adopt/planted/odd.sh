# Pasts that a project can easily get wrong: an empty first plan would hide that the rebuild fails, or that a secret leaks.
set -e
export DEBIAN_FRONTEND=noninteractive
make_key() {
    rm -f /tmp/key /tmp/key.pub
    ssh-keygen -q -t ed25519 -N '' -f /tmp/key -C "$1"
    cat /tmp/key.pub
}

debconf-set-selections <<END
postfix postfix/main_mailer_type select Satellite system
postfix postfix/relayhost string [127.0.0.1]:2525
postfix postfix/mailname string shop.test
END
apt-get -qq install --no-install-recommends locales 2>&1
sed -i 's/^# en_US.UTF-8/en_US.UTF-8/' /etc/locale.gen
locale-gen
update-locale LANG=en_US.UTF-8
sleep 2
apt-get -qq install --no-install-recommends apache2 git etckeeper logrotate memcached postfix postgresql ufw 2>&1
sleep 2

# A package's file becomes a link, and a script's link becomes a file.
mkdir /srv/settings
mv /etc/memcached.conf /srv/settings
ln -s /srv/settings/memcached.conf /etc/memcached.conf
sed -i s/11211/11212/ /srv/settings/memcached.conf
sed -i 's/^ServerTokens .*/ServerTokens Prod/' /etc/apache2/conf-enabled/security.conf

a2dismod -q -f mpm_event autoindex
a2enmod -q mpm_prefork
a2dissite -q 000-default
mkdir /var/www/site /var/log/apache2/site /var/spool/site
echo works >/var/www/site/index.html
cat >/etc/apache2/sites-available/site.conf <<END
<VirtualHost *:80>
    DocumentRoot /var/www/site
    ErrorLog /var/log/apache2/site/error.log
</VirtualHost>
END
a2ensite -q site
useradd -m customer
mkdir -p /home/customer/logs /var/cache/apache2/site/pages
echo 'CustomLog /home/customer/logs/access.log common' >/etc/apache2/conf-enabled/customer.conf
echo 'Define PAGES /var/cache/apache2/site/pages' >>/etc/apache2/conf-enabled/customer.conf
echo 'info@shop.test root' >/etc/postfix/virtual
postmap /etc/postfix/virtual
postconf -e 'message_size_limit = 1234567'
ufw allow 22/tcp
ufw --force enable
systemctl restart apache2 memcached postfix

# Instances of a template, a unit among those of packages, and an init script.
useradd -r worker
printf '[Service]\nUser=worker\nExecStart=/bin/sleep 9999\n[Install]\nWantedBy=multi-user.target\n' |
    tee /etc/systemd/system/api@.service >/lib/systemd/system/exporter.service
cat >/etc/init.d/legacy <<'END'
#!/bin/sh
### BEGIN INIT INFO
# Provides: legacy
# Required-Start:
# Required-Stop:
# Default-Start: 2 3 4 5
# Default-Stop: 0 1 6
### END INIT INFO
test "$1" != start || touch /run/legacy
END
chmod +x /etc/init.d/legacy
update-rc.d legacy defaults
systemctl daemon-reload
systemctl enable --now api@1 api@2 exporter 2>&1
systemctl start legacy
git init -q /opt/tool
echo 1 >/opt/tool/version

# The script of the package then takes the edited file for its own.
sed -i 's/^#MaxAuthTries.*/MaxAuthTries 4/' /etc/ssh/sshd_config
sleep 2
dpkg-reconfigure openssh-server 2>&1

useradd -m leaver
chage -E 2020-01-01 leaver
useradd -m anna
install -d -o anna -g anna -m 700 /home/anna/.ssh
install -d -o anna -g anna /home/anna/bin
key=$(make_key twice)
printf 'from="192.0.2.1" %s\nfrom="192.0.2.2" %s\n' "$key" "$key" >/home/anna/.ssh/authorized_keys
chown anna: /home/anna/.ssh/authorized_keys
printf '#!/bin/sh\n' >/home/anna/bin/report.sh
printf '# caf\351\n0 3 * * * sh ~/bin/report.sh\n' | crontab -u anna -
useradd -o -u 0 -g 0 -d /root -s /bin/sh toor
printf '192.0.2.1 db\n192.0.2.2 db\n' >>/etc/hosts

echo 'the gate opens for PLANTED' >/root/notes.txt
printf 'db:\n  password:\n    PLANTED-word\n' >/etc/site.yaml
printf '# Settings of the site.\nPORT=80\nGATE=PLANTED\n' >/etc/site.env
chmod 600 /etc/site.env
