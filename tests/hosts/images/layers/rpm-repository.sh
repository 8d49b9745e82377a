# shellcheck shell=bash
# Signs the packages of rpm-packages.sh, and offers them in the repository `testbed`.

export GNUPGHOME=/srv/rpm-signing
mkdir /srv/rpm
mv /tmp/RPMS/*/*.rpm /srv/rpm/
find /srv/rpm -name '*.rpm' ! -name 'unsigned-*' -exec rpmsign --addsign {} +
createrepo_c --quiet /srv/rpm

sources=/etc/yum.repos.d
if [[ $SYSTEM == opensuse15 ]]; then
    sources=/etc/zypp/repos.d
    # zypper expects signed metadata, and does not import keys without asking.
    gpg --batch --armor --detach-sign /srv/rpm/repodata/repomd.xml
    rpm --import /etc/pki/rpm-gpg/RPM-GPG-KEY-testbed
fi
gpgconf --kill all
mkdir -p "$sources"
cat >"$sources/testbed.repo" <<'END'
[testbed]
name=testbed
baseurl=file:///srv/rpm
enabled=1
gpgcheck=1
gpgkey=file:///etc/pki/rpm-gpg/RPM-GPG-KEY-testbed
END
# Make zypper check package signatures. By default, it accepts an unsigned package if the signed metadata lists it.
if [[ $SYSTEM == opensuse15 ]]; then echo pkg_gpgcheck=1 >>"$sources/testbed.repo"; fi
