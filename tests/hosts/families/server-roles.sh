#!/bin/bash
# Prepares a test host for examples/server_roles. The roles install upstream packages such as docker-ce, so this script
# builds substitutes with the same names. The real programs come from Debian packages, which are unpacked to
# /opt/debian. A substitute has only the upstream layout: units, accounts, configuration files, and links to these
# programs.
#
# usage: server-roles.sh debian    unpack Docker, and replace large dependencies with empty packages
#        server-roles.sh rocky     fill the host's repository, and serve fake download sites for Docker and the node
#                                  exporter
set -euo pipefail
export PATH=$PATH:/usr/lib/debian GNUPGHOME=/srv/rpm-signing
readonly DEBIAN=/opt/debian MIRROR=/srv/mirror WORK=/var/tmp/server-roles UNITS=/usr/lib/systemd/system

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

exporter_site() {
    package node_exporter-1.8.2.linux-amd64
    mv $DEBIAN/usr/bin/prometheus-node-exporter "$tree/node_exporter"
    echo 'The role does not install this file.' | put /NOTICE
    mkdir -p $MIRROR/exporter/v1.8.2
    tar -C $WORK -c "${tree##*/}" | gzip -1 >"$MIRROR/exporter/v1.8.2/${tree##*/}.tar.gz"
}

rocky_repository() {
    local repository=/srv/rocky postgres=$DEBIAN/usr/lib/postgresql/15/bin
    package postgresql-server
    link /usr/bin $postgres/{initdb,postgres,psql}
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

    package curl-minimal
    link /usr/bin $DEBIAN/usr/bin/curl
    build_rpm $repository 'Provides: curl'
    # This package can be empty, because the mirror does not use TLS.
    package ca-certificates && build_rpm $repository
    # This package can be empty, because the host already has the SSH client programs.
    package openssh-clients && build_rpm $repository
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
# have no effect after the role ssh_hardening is applied.
rename_sshd() {
    systemctl disable --quiet --now ssh
    grep -v '^Alias=' $UNITS/ssh.service >$UNITS/sshd.service
    rm $UNITS/ssh.{service,socket}
    printf '%s\n' 'X11Forwarding yes' 'Ciphers aes128-ctr,aes256-ctr' >/etc/ssh/sshd_config.d/50-redhat.conf
    systemctl enable --quiet --now sshd
}

unpack docker.io containerd runc
if [[ $1 == debian ]]; then
    fake_dependencies
    exit
fi
unpack postgresql-15 postgresql-client-15 libpq5 nginx nginx-common prometheus-node-exporter busybox-static curl libcurl4 openssl
echo $DEBIAN/usr/lib/*-linux-gnu >/etc/ld.so.conf.d/debian.conf
ldconfig
docker_site
exporter_site
rocky_repository
rename_sshd
systemd-run --quiet $DEBIAN/bin/busybox httpd -f -p 8000 -h $MIRROR
