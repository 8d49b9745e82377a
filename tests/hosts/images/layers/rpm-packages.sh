# shellcheck shell=bash disable=SC2016
# Builds the packages that rpm hosts can install. rpm-repository.sh then signs all except those named `unsigned-*`.

cd /tmp || exit

build() {
    rpmbuild -bb --quiet --define '_topdir /tmp' "$@"
}

# A daemon package in Fedora's style, with a user, configuration files, a unit and scriptlets.
cat >httpd-like.spec <<'EOF'
Name: httpd-like
Version: %{v}
Release: %{r}%{?dist}
Summary: stand-in for a web server
License: MIT
Requires: httpd-like-filesystem = %{version}-%{release}
Requires(pre): /usr/sbin/useradd
Requires(post): /usr/bin/systemctl
Recommends: mod-like
Provides: user(apache-like) group(apache-like)
%description
A daemon that does nothing.
%package filesystem
Summary: the directories of httpd-like
BuildArch: noarch
%description filesystem
The directories.
%install
mkdir -p %{buildroot}/etc/httpd-like/conf.d %{buildroot}/var/lib/httpd-like %{buildroot}/etc/sysconfig
install -d %{buildroot}/usr/sbin %{buildroot}%{_unitdir}
cat >%{buildroot}/usr/sbin/httpd-like <<'EOD'
#!/bin/sh
trap 'echo reloaded' HUP
trap 'exit 0' TERM
echo "httpd-like started"
while :; do sleep 1000 & wait $!; done
EOD
chmod 0755 %{buildroot}/usr/sbin/httpd-like
cat >%{buildroot}%{_unitdir}/httpd-like.service <<'EOD'
[Unit]
Description=httpd-like %{version}-%{release}
[Service]
ExecStart=/usr/sbin/httpd-like
ExecReload=/bin/kill -HUP $MAINPID
[Install]
WantedBy=multi-user.target
EOD
echo "Listen 80 # %{version}" >%{buildroot}/etc/httpd-like/httpd.conf
echo "plain # %{version}" >%{buildroot}/etc/httpd-like/plain.conf
echo "OPTIONS= # %{version}" >%{buildroot}/etc/sysconfig/httpd-like
%pre
getent group apache-like >/dev/null || groupadd -r apache-like
getent passwd apache-like >/dev/null || useradd -r -g apache-like -s /sbin/nologin -d /var/lib/httpd-like apache-like
%post
echo "post $1 offline=$SYSTEMD_OFFLINE stdin=$(readlink /proc/self/fd/0)" >>/run/scriptlets
[ $1 -ne 1 ] || systemctl --no-reload preset httpd-like.service || :
%preun
echo "preun $1" >>/run/scriptlets
[ $1 -ne 0 ] || systemctl --no-reload disable --now httpd-like.service || :
%postun
echo "postun $1" >>/run/scriptlets
[ $1 -lt 1 ] || systemctl try-restart httpd-like.service || :
%files
/usr/sbin/httpd-like
%{_unitdir}/httpd-like.service
%config(noreplace) /etc/httpd-like/httpd.conf
%config /etc/httpd-like/plain.conf
%config(noreplace) /etc/sysconfig/httpd-like
%attr(0750,apache-like,apache-like) %dir /var/lib/httpd-like
%files filesystem
%dir /etc/httpd-like
%dir /etc/httpd-like/conf.d
EOF

# usage: small NAME VERSION RELEASE [PREAMBLE [SCRIPTLETS [INSTALL-COMMANDS [FILES]]]]
# Builds a package with the file /usr/share/NAME/version.
small() {
    local name=$1 version=$2 release=$3
    cat >small.spec <<EOF
Name: $name
Version: $version
Release: $release%{?dist}
Summary: $name
License: MIT
${4:-}
%description
One file.
%install
mkdir -p %{buildroot}/usr/share/$name
echo $version-$release >%{buildroot}/usr/share/$name/version
${6:-}
${5:-}
%files
/usr/share/$name
${7:-}
EOF
    build small.spec
}

for edition in '2.4.57 5' '2.4.57 8' '2.4.62 1'; do
    read -r v r <<<"$edition"
    build --define "v $v" --define "r $r" httpd-like.spec
done
small mod-like 1.0 1 'BuildArch: noarch'
small epoch-like 2.0 1 'Epoch: 1'
small epoch-like 1.5 1 'Epoch: 2'
small tilde-like 1.0~rc1 1 'BuildArch: noarch'
small tilde-like 1.0 1 'BuildArch: noarch'
small tilde-like 1.0^git5 1 'BuildArch: noarch'
small Upper_Case-like 1.0 1 'BuildArch: noarch'
small conflict-like 1.0 1 'Conflicts: httpd-like'
small unmet-like 1.0 1 'Requires: nowhere-to-be-had'
small needs-old-like 1.0 1 'Requires: httpd-like < 2.4.60'
small old-name 1.0 1
small new-name 2.0 1 $'Obsoletes: old-name < 2\nProvides: old-name = %{version}-%{release}'
small postfix-like 3.5 1 'Provides: MTA server(smtp)' '' 'install -D /dev/null %{buildroot}/usr/sbin/sendmail-like' /usr/sbin/sendmail-like
small exim-like 4.96 1 $'Provides: MTA server(smtp)\nConflicts: postfix-like' '' 'install -D /dev/null %{buildroot}/usr/sbin/sendmail-like' /usr/sbin/sendmail-like
small bad-pre 1.0 1 '' $'%pre\necho no >&2; exit 3'
small bad-post 1.0 1 '' $'%post\necho no post >&2; exit 3'
small bad-preun 1.0 1 '' $'%preun\necho no preun >&2; exit 3'
small slow-like 1.0 1 'Requires: mod-like' $'%post\nsleep ${SLOW:-20}'
small slow-like 1.1 1 'Requires: mod-like' $'%post\nsleep ${SLOW:-20}'
small library-like 1.0 1
small user-of-library 1.0 1 'Requires: library-like = 1.0'
small library-like 2.0 1
small big-like 1.0 1 'BuildArch: noarch' '' 'head -c 20000000 /dev/urandom >%{buildroot}/usr/share/big-like/big'
small locked-like 1.0 1 'BuildArch: noarch'
small locked-like 2.0 1 'BuildArch: noarch'
small unsigned-like 1.0 1 'BuildArch: noarch'

# Packages for tests that kill an rpm transaction midway. The scriptlets write marker files that show how far the
# transaction got. They also sleep, to give the test time to kill it.
for v in 1.0 2.0; do
    small victim-data $v 1 'BuildArch: noarch' $'%pretrans\n: >/run/victim-busy\n%postun\n[ $1 -ne 0 ] || rm -f /run/victim-busy' \
        "head -c 12000000 /dev/zero | split -b 100000 - %{buildroot}/usr/share/victim-data/$v-"
    small victim $v 1 "Requires: victim-data = $v" '%pre
sleep 0.03
%post
sleep 0.05
[ ! -e /run/victim-pause ] || sleep 999
mkdir -p /var/lib/victim
[ $1 -ne 1 ] || echo initialized >/var/lib/victim/first
echo %{version} >/var/lib/victim/post
%preun
: >/run/victim-busy
sleep 0.05
%postun
sleep 0.05
[ $1 -ne 0 ] || rm -rf /var/lib/victim
%posttrans
sleep 0.05
echo %{version} >/var/lib/victim/posttrans
rm -f /run/victim-busy' "mkdir %{buildroot}/etc; echo $v >%{buildroot}/etc/victim.conf" '%config /etc/victim.conf'
done
