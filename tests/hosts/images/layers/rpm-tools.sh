# shellcheck shell=bash
# Builds the layer that the rpm systems share: Debian's rpm and dnf, a signing key, and a database of installed
# packages.

if [[ $SYSTEM == rpm-sid ]]; then
    apt-get install --assume-yes --no-install-recommends dnf5 rpm createrepo-c gnupg file python3
    ln -sf dnf5 /usr/bin/dnf
    # Remove the plugin that keeps installed packages in a repository of its own. Debian enables it, but Fedora does not.
    rm -f /etc/dnf/libdnf5-plugins/local.conf /usr/lib/*/libdnf5/plugins/local.so
else
    apt-get install --assume-yes --no-install-recommends dnf dnf-plugins-core rpm createrepo-c gnupg file
    # Remove the dnf plugins that Debian enables but the RedHat family does not have.
    rm -f /etc/dnf/plugins/local.conf /usr/lib/python3/dist-packages/dnf-plugins/{local,show_leaves}.py
    # Compile dnf to bytecode now, so that new hosts do not have to.
    python3 -m compileall -q /usr/lib/python3/dist-packages
fi

mkdir -p /etc/rpm /etc/pki/rpm-gpg /etc/sysconfig
cat >/etc/rpm/macros.testbed <<'END'
%_dbpath /var/lib/rpm
%_unitdir /usr/lib/systemd/system
%_gpg_name testbed
%_gpg_path /srv/rpm-signing
%__gpg /usr/bin/gpg
%_buildhost testbed
%_build_id_links none
%debug_package %{nil}
%__os_install_post %{nil}
%_binary_payload w1.gzdio
END
rm -rf /var/lib/rpm
rpm --initdb

export GNUPGHOME=/srv/rpm-signing
mkdir -m 0700 "$GNUPGHOME"
gpg --batch --quiet --passphrase '' --quick-generate-key 'testbed <testbed@example.com>' rsa2048 default never
gpg --armor --export testbed >/etc/pki/rpm-gpg/RPM-GPG-KEY-testbed
gpgconf --kill all

# Add each installed Debian package to the rpm database. rpm then finds dependencies such as /bin/sh, and the database
# has a realistic size.
cd /tmp || exit
python3 - >system.spec <<'END'
import os, subprocess

RENAMED = {"passwd": "shadow-utils", "procps": "procps-ng", "cron": "cronie", "libc6": "glibc"}
PROVIDES = {
    "bash": "/bin/sh /bin/bash /usr/bin/sh",
    "coreutils": "/bin/true /bin/rm",
    "dnf": "yum",
    "passwd": "/usr/sbin/useradd /usr/sbin/groupadd",
    "systemd": "/usr/bin/systemctl",
}

print("Name: testbed-system\nVersion: 1\nRelease: 1\nSummary: system\nLicense: MIT\n%description")
fields = "${Package} ${binary:Package} ${source:Upstream-Version}\n"
for line in subprocess.check_output(["dpkg-query", "--show", "--showformat", fields], text=True).splitlines():
    package, qualified, version = line.split()
    name = RENAMED.get(package, package)
    print(f"%package -n {name}\nSummary: {name}\nVersion: {version.replace('-', '_')}\nAutoReqProv: no")
    if package in PROVIDES:
        print("Provides:", PROVIDES[package])
    print(f"%description -n {name}\nPart of the system.\n%files -n {name}")
    with open(f"/var/lib/dpkg/info/{qualified}.list") as files:
        for path in map(str.strip, files):
            if os.path.isfile(path) and not path.startswith("/usr/share/") and not set(path) & set(' []*?{}%"\\'):
                print("%ghost", path)
END
rpmbuild -bb --quiet --define '_topdir /tmp' system.spec
rpm --install --justdb --nodeps --noscripts --notriggers RPMS/*/*.rpm
