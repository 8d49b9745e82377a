#!/bin/bash
# Writes the directories of four mirrors into the current directory, and prints the release of Mesos.
#
# usage: repack.sh SUPPLIED_PACKAGES FIXTURE CLUSTER_PROGRAM
#
# 1, test1, test2   revisions of the package `mesos`: the examples pin 1, and an upgrade needs two. They have the supplied
#                   daemons, or the fake ones. The package also depends on one of Debian's.
# clusterd          the supplied package `aventer-mesos` unchanged, or the fake daemons with its units and paths
set -euo pipefail
supplied=$1 fixture=$2 program=$3
revisions=(1 test1 test2)

copy_fixture() {
    cp -r "$fixture/root" "$1" && cp -r "$fixture/DEBIAN" "$1" && chmod -R go-w "$1"
    find "$1" -type f -exec sed -i 's/@VERSION@/1.11.0-1/; s/@ARCHITECTURE@/all/' {} +
}

build() {
    dpkg-deb --root-owner-group -Zgzip -z1 --build "$1" "$2" >&2
}

# The package of ClusterD 1.11.0-0.9.0 has no scripts, and nothing in /etc.
build_fake_clusterd() {
    copy_fixture fake
    cp --dereference fake/usr/sbin/mesos-{master,agent} fake/usr/bin
    mv fake/lib/systemd/system/mesos-{slave,agent}.service
    rm -r fake/etc fake/usr/sbin fake/DEBIAN/{conffiles,p*}
    sed -i 's/wrapper slave/wrapper agent/' fake/lib/systemd/system/mesos-agent.service
    sed -i 's|/usr/sbin/|/usr/bin/|' fake/usr/bin/mesos-init-wrapper
    sed -i 's/^Package: .*/Package: aventer-mesos/; s/^Version: .*/Version: 1.11.0-0.9.0.debian12/' fake/DEBIAN/control
    build fake clusterd
}

# Puts the daemons of ClusterD into the layout of Mesosphere. Its agent must see only version 2 of control groups.
wrap_clusterd() {
    dpkg-deb --fsys-tarfile "$1" | tar -xC tree --exclude=systemd --exclude=mesos-init-wrapper
    sed -i "/^Depends:/d; 1a Depends: $(dpkg-deb --field "$1" Depends), libsasl2-modules" tree/DEBIAN/control
    ln -sf ../bin/mesos-master tree/usr/sbin
    tee tree/usr/sbin/mesos-{slave,agent} >/dev/null <<'END'
#!/bin/sh
exec unshare --mount sh -ec 'umount -Rl /sys/fs/cgroup; mount -t cgroup2 none /sys/fs/cgroup; exec /usr/bin/mesos-agent "$@"' - "$@"
END
}

mkdir "${revisions[@]}" clusterd
copy_fixture tree
[ -z "$supplied" ] || find "$supplied" -name '*.deb' | while read -r file; do
    case $(dpkg-deb --field "$file" Package) in
        mesos) rm -r tree && dpkg-deb --raw-extract "$file" tree ;;
        aventer-mesos) wrap_clusterd "$file" && cp "$file" clusterd ;;
        *) for mirror in "${revisions[@]}" clusterd; do cp "$file" "$mirror"; done ;;
    esac
done
compgen -G 'clusterd/aventer-mesos*' >/dev/null || build_fake_clusterd

control=tree/DEBIAN/control
grep -q ^Depends: $control || sed -i '1a Depends: dpkg' $control
sed -i 's/^Depends:/& hello,/' $control
release=$(sed -n 's/^Version: \([0-9.]*\).*/\1/p' $control)
for revision in "${revisions[@]}"; do
    sed -i "s/^Version: .*/Version: $release-$revision/" $control
    build tree "$revision"
done
for mirror in "${revisions[@]}" clusterd; do "$program" mirror lock "$mirror" >&2; done
rm -rf tree fake
printf %s "$release"
