#!/bin/bash
# Prepares a test host for roles that install packages which the testbed lacks, such as docker-ce and Red Hat's nginx.
# This script builds substitutes with the same names. The real programs come from Debian packages, which are unpacked to
# /opt/debian. A substitute has only the upstream layout: units, accounts, configuration files, and links to these
# programs.
#
# usage: upstream-packages.sh STEP...
#   debian          replace large dependencies with empty packages
#   rocky           fill the host's repository
#   docker          unpack Docker
#   docker-site     serve a fake download site for Docker; needs `rocky` and `docker`
#   prometheus-site serve a fake download site for Prometheus and the node exporter; needs `rocky`
set -euo pipefail
export PATH=$PATH:/usr/lib/debian GNUPGHOME=/srv/rpm-signing
readonly DEBIAN=/opt/debian MIRROR=/srv/mirror WORK=/var/tmp/upstream-packages UNITS=/usr/lib/systemd/system

unpack() {
    local name
    for name; do dpkg-deb --extract /srv/apt/"$name"_*.deb $DEBIAN; done
}

# Starts a package: creates its empty file tree, and stores the path in $tree. The functions below work on $tree.
package() {
    tree=$WORK/$1
    mkdir -p "$tree"
}

put() {
    install -D -m "${2:-644}" /dev/stdin "$tree$1"
}

# usage: link DIRECTORY PROGRAM...
link() {
    mkdir -p "$tree$1"
    ln -s -t "$tree$1" "${@:2}"
}

# usage: unit NAME SETTING...
unit() {
    printf '%s\n' '[Service]' "${@:2}" '[Install]' WantedBy=multi-user.target | put "$UNITS/$1.service"
}

# usage: build_rpm REPOSITORY [PREAMBLE [SCRIPT-BEFORE-INSTALLATION [DIRECTORIES]]]
build_rpm() {
    cat >"$tree.spec" <<END
Name: ${tree##*/}
Version: 1
Release: 1%{?dist}
Summary: layout of the upstream package
License: MIT
AutoReqProv: no
${2:-}
%description
%install
cp -a $tree/. %{buildroot}
%pre
${3:-:}
%files
$(find "$tree" ! -type d -printf '/%P\n' | sed 's|^/etc/|%config(noreplace) &|')
${4:-}
END
    rpmbuild -bb --quiet --define "_topdir $WORK/build" --define "_rpmdir $1" "$tree.spec" 2>"$WORK/log" ||
        { cat "$WORK/log" >&2 && false; }
}

# usage: control VERSION [FIELD]
control() {
    printf '%s\n' "Package: ${tree##*/}" "Version: $1" 'Architecture: all' 'Maintainer: testbed' "${@:2}" \
        'Description: layout of the upstream package' | put /DEBIAN/control
}

# usage: build_docker [DEPENDENCY [SCRIPT-BEFORE-INSTALLATION]]
build_docker() {
    build_rpm "$docker_rpms" "${1:+Requires: $1}" "${2:-}"
    control 1 ${1:+"Depends: $1"}
    printf '#!/bin/sh\n%s\n' "${2:-}" | put /DEBIAN/preinst 755
    dpkg-deb -Znone --build "$tree" "$docker_debs/pool" >/dev/null
}

publish_rpms() {
    rpmsign --addsign "$1"/*/*.rpm >/dev/null
    createrepo_c --quiet --no-database "$1"
}

publish_debs() (
    cd "$docker_debs"
    index=stable/binary-$architecture/Packages
    mkdir -p "dists/bookworm/${index%/*}"
    for file in pool/*.deb; do
        dpkg-deb --field "$file"
        printf 'Filename: %s\nSize: %s\nSHA256: %.64s\n\n' "$file" "$(wc -c <"$file")" "$(sha256sum "$file")"
    done >"dists/bookworm/$index"
    cd dists/bookworm
    printf 'Suite: bookworm\nComponents: stable\nDate: %s\nSHA256:\n %.64s %s %s\n' \
        "$(date -Ru -d yesterday)" "$(sha256sum "$index")" "$(wc -c <"$index")" "$index" | gpg --clearsign >InRelease
)

docker_site() {
    architecture=$(dpkg --print-architecture)
    docker_rpms=$MIRROR/docker/centos/9/$(uname -m)/stable docker_debs=$MIRROR/docker/debian
    mkdir -p "$docker_rpms" "$docker_debs/pool"
    package containerd.io
    link /usr/bin $DEBIAN/usr/bin/{containerd,containerd-shim-runc-v2} $DEBIAN/usr/sbin/runc
    unit containerd Type=notify ExecStart=/usr/bin/containerd Delegate=yes KillMode=process
    build_docker
    package docker-ce
    link /usr/bin $DEBIAN/usr/sbin/dockerd
    unit docker Type=notify 'ExecStart=/usr/bin/dockerd --containerd=/run/containerd/containerd.sock' Delegate=yes \
        '[Unit]' Requires=containerd.service After=containerd.service
    build_docker containerd.io 'groupadd -f -r docker'
    package docker-ce-cli
    link /usr/bin $DEBIAN/usr/bin/docker
    build_docker
    # These packages are empty, because Debian 12 does not have the plugins.
    package docker-buildx-plugin && build_docker
    package docker-compose-plugin && build_docker
    publish_rpms "$docker_rpms"
    publish_debs
    tee $MIRROR/docker/{centos,debian}/gpg </etc/pki/rpm-gpg/RPM-GPG-KEY-testbed >/dev/null
}

# usage: release NAME PROGRAM...
release() {
    package "$1"
    mv "${@:2}" "$tree"
    echo 'The role does not install this file.' | put /NOTICE
    mkdir -p $MIRROR
    tar -C $WORK -c "$1" | gzip -1 >"$MIRROR/$1.tar.gz"
}

prometheus_site() {
    unpack prometheus prometheus-node-exporter
    mv $DEBIAN/usr/bin/{prometheus-node-exporter,node_exporter}
    release node_exporter $DEBIAN/usr/bin/node_exporter
    release prometheus $DEBIAN/usr/bin/{prometheus,promtool}
}

serve_mirror() {
    systemd-run --quiet $DEBIAN/bin/busybox httpd -f -p 8000 -h $MIRROR
}

rocky_repository() {
    local repository=/srv/rocky postgres=$DEBIAN/usr/lib/postgresql/15/bin
    package postgresql-server
    link /usr/bin $postgres/{initdb,postgres,psql,pg_dump,pg_restore}
    put /usr/bin/postgresql-setup 755 <<'END'
#!/bin/sh
[ "$*" = --initdb ] && cd / && exec runuser -u postgres -- initdb --auth-local=peer --auth-host=ident -D /var/lib/pgsql/data
END
    unit postgresql Type=notify User=postgres 'ExecStart=/usr/bin/postgres -D /var/lib/pgsql/data' \
        'ExecReload=/bin/kill -HUP $MAINPID' KillMode=mixed KillSignal=SIGINT RuntimeDirectory=postgresql
    mkdir -p "$tree/var/lib/pgsql/data"
    build_rpm $repository '' 'useradd -r -U -d /var/lib/pgsql postgres' '%attr(700,postgres,postgres) /var/lib/pgsql'
    package postgresql-contrib && build_rpm $repository

    package nginx
    link /usr/sbin $DEBIAN/usr/sbin/nginx
    put /etc/nginx/mime.types <$DEBIAN/etc/nginx/mime.types
    echo 'user nginx; events {} http { include /etc/nginx/conf.d/*.conf; server { listen 80; } }' | put /etc/nginx/nginx.conf
    unit nginx Type=forking PIDFile=/run/nginx.pid 'ExecStartPre=/usr/bin/rm -f /run/nginx.pid' ExecStart=/usr/sbin/nginx \
        'ExecReload=/usr/sbin/nginx -s reload' KillSignal=SIGQUIT KillMode=mixed
    mkdir -p "$tree"/{etc/nginx/conf.d,usr/share/nginx/modules,var/{lib,log}/nginx}
    build_rpm $repository '' 'useradd -r -U -d /var/lib/nginx nginx' \
        $'/etc/nginx/conf.d\n/usr/share/nginx\n/var/log/nginx\n%attr(770,nginx,root) /var/lib/nginx'

    package chrony
    link /usr/sbin $DEBIAN/usr/sbin/chronyd
    link /usr/bin $DEBIAN/usr/bin/chronyc
    echo 'pool 2.rocky.pool.ntp.org iburst' | put /etc/chrony.conf
    # With -x, chronyd leaves the clock alone, which all hosts share with the machine.
    unit chronyd 'ExecStart=/usr/sbin/chronyd -n -x -u chrony -f /etc/chrony.conf'
    mkdir -p "$tree/var/lib/chrony"
    build_rpm $repository '' 'useradd -r -U -d /var/lib/chrony chrony' '%attr(750,chrony,chrony) /var/lib/chrony'

    package nftables
    link /usr/sbin $DEBIAN/usr/sbin/nft
    build_rpm $repository

    package dnf-automatic
    # Debian's dnf has the code of this program, but no command that starts it.
    printf '%s\n' '#!/usr/bin/python3' 'import sys, dnf.automatic.main as m' 'sys.exit(m.main(sys.argv[1:]))' |
        put /usr/bin/dnf-automatic 755
    echo '[commands]' | put /etc/dnf/automatic.conf
    printf '%s\n' '[Service]' Type=oneshot 'ExecStart=/usr/bin/dnf-automatic /etc/dnf/automatic.conf' |
        put $UNITS/dnf-automatic.service
    printf '%s\n' '[Timer]' 'OnCalendar=*-*-* 6:00' '[Install]' WantedBy=timers.target | put $UNITS/dnf-automatic.timer
    build_rpm $repository

    package curl-minimal
    link /usr/bin $DEBIAN/usr/bin/curl
    build_rpm $repository 'Provides: curl'
    # This package can be empty, because the mirror does not use TLS.
    package ca-certificates && build_rpm $repository
    # Install curl, because Red Hat's rpm depends on curl and uses it to download keys.
    rpm --install $repository/*/curl-minimal-*.rpm
    publish_rpms $repository
    sed -i "s|/srv/rpm|$repository|" /etc/yum.repos.d/testbed.repo
}

# Installs empty packages instead of dependencies that are unused here, but slow to install.
fake_dependencies() {
    local name
    for name in ca-certificates libllvm14 locales-all; do
        package $name
        control 99:1
        dpkg-deb -Znone --build "$tree" >/dev/null
    done
    dpkg --install $WORK/*.deb
}

# Renames the unit of the running SSH server to sshd, as on Red Hat. Also adds an sshd configuration drop-in, which must
# have no effect after the role SshHardening is applied.
rename_sshd() {
    systemctl disable --quiet --now ssh
    grep -v '^Alias=' $UNITS/ssh.service >$UNITS/sshd.service
    rm $UNITS/ssh.{service,socket}
    printf '%s\n' 'X11Forwarding yes' 'PermitRootLogin yes' >/etc/ssh/sshd_config.d/50-redhat.conf
    systemctl enable --quiet --now sshd
}

for step; do
    case $step in
        debian)
            fake_dependencies
            ;;
        rocky)
            unpack postgresql-15 postgresql-client-15 libpq5 nginx nginx-common busybox-static curl libcurl4 openssl \
                chrony nftables libnftables1 libnftnl11 libjansson4
            echo $DEBIAN/usr/lib/*-linux-gnu >/etc/ld.so.conf.d/debian.conf
            ldconfig
            rocky_repository
            rename_sshd
            ;;
        docker) unpack docker.io containerd runc ;;
        docker-site)
            docker_site
            serve_mirror
            ;;
        prometheus-site)
            prometheus_site
            serve_mirror
            ;;
        *) echo "unknown step $step" >&2 && exit 1 ;;
    esac
done
