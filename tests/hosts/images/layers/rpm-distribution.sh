# shellcheck shell=bash
# Makes the shared rpm layer look like the distribution $SYSTEM, and hides apt and dpkg.

case $SYSTEM in
    rocky9) id=rocky version=9.4 release=9 like='rhel centos fedora' pretty='Rocky Linux 9.4 (Blue Onyx)' dist=.el9 ;;
    fedora41) id=fedora version=41 release=41 like='' pretty='Fedora Linux 41 (Server Edition)' dist=.fc41 ;;
    centos7) id=centos version=7 release=7 like='rhel fedora' pretty='CentOS Linux 7 (Core)' dist=.el7 ;;
    photon5) id=photon version=5.0 release=5.0 like='' pretty='VMware Photon OS/Linux' dist=.ph5 ;;
    opensuse15) id=opensuse-leap version=15.6 release=15.6 like='suse opensuse' pretty='openSUSE Leap 15.6' dist=.lp156 ;;
esac

if [[ $SYSTEM == opensuse15 ]]; then
    dpkg --purge dnf dnf-plugins-core
    rpm --erase --justdb --nodeps dnf dnf-plugins-core
    rm -rf /etc/dnf /usr/bin/dnf* /usr/bin/yum
    apt-get install --assume-yes --no-install-recommends zypper
else
    mkdir -p /etc/dnf
    printf '%s\n' '[main]' gpgcheck=1 installonly_limit=3 clean_requirements_on_remove=True best=True \
        skip_if_unavailable=False >/etc/dnf/dnf.conf
    ln -sf dnf /usr/bin/yum
fi

rm -f /etc/debian_version
cat >/usr/lib/os-release <<END
NAME="${pretty%% [0-9]*}"
VERSION="$version"
ID="$id"
ID_LIKE="$like"
VERSION_ID="$version"
PLATFORM_ID="platform:el$release"
PRETTY_NAME="$pretty"
END
if [[ "$id $like" == *fedora* ]]; then echo "$pretty" >/etc/redhat-release; fi
echo "%dist $dist" >/etc/rpm/macros.dist

# Like the real distributions, do not enable the units of newly installed packages.
printf 'enable %s\n' ssh.service cron.service 'dbus.*' >/usr/lib/systemd/system-preset/90-default.preset
echo 'disable *' >/usr/lib/systemd/system-preset/99-default-disable.preset

# dnf reads $releasever from the distribution's release package, so build and register such a package.
cd /tmp || exit
cat >release.spec <<END
Name: $id-release
Version: $version
Release: 1%{?dist}
Summary: release
License: MIT
Provides: system-release = $version
Provides: system-release(releasever) = $release
%description
%files
%ghost /usr/lib/systemd/system-preset/90-default.preset
END
rpmbuild -bb --quiet --define '_topdir /tmp/release' release.spec
rpm --install --justdb --nodeps release/RPMS/*/*.rpm

mkdir /usr/lib/debian
mv /usr/bin/apt* /usr/bin/dpkg* /usr/lib/debian/
rm -rf /etc/apt /var/lib/apt /var/cache/apt /var/lib/dpkg
