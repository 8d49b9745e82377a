# shellcheck shell=sh
# Builds the root file system of a lab image, and leaves it in upper/root. Passes its arguments to mmdebstrap. Runs in
# its own mount and PID namespaces.
umask 022
mkdir lower upper work merged
# Build in a `volatile` overlay, which ignores sync calls, so that package installation does not wait for the disk. If
# that mount fails, write directly to `upper`.
mount -t overlay lab merged -o lowerdir=lower,upperdir=upper,workdir=work,volatile || mount --bind upper merged
mmdebstrap "$@" </dev/null

cd merged/root || exit
rm -rf usr/share/doc/* usr/share/info/* usr/share/locale/*/ usr/share/man/*/*
# Remove the dpkg and apt options of this build. Otherwise, packages that a host installs later would also lack their
# documentation and translations.
rm -f etc/dpkg/dpkg.cfg.d/99mmdebstrap etc/apt/apt.conf.d/99mmdebstrap
rm -f etc/ssh/ssh_host_* etc/hostname etc/resolv.conf
: >etc/motd
echo 'Acquire::Languages "none";' >etc/apt/apt.conf.d/50languages
# Without this file, PAM logs an error at each login.
chroot . sh -c 'echo LANG=C.UTF-8 >/etc/default/locale'
sed -i -E '/pam_(motd|mail)\.so/s/^/#/' etc/pam.d/sshd

mkdir -p etc/systemd/journald.conf.d
printf '[Journal]\nStorage=volatile\nRuntimeMaxUse=16M\n' >etc/systemd/journald.conf.d/lab.conf
# These units slow down the boot or do not work in a container.
for unit in apt-daily.timer apt-daily-upgrade.timer dpkg-db-backup.timer e2scrub_all.timer e2scrub_reap.service \
    fstrim.timer console-getty.service dev-hugepages.mount sys-fs-fuse-connections.mount; do
    ln -sfn /dev/null "etc/systemd/system/$unit"
done
ln -sfn /lib/systemd/system/multi-user.target etc/systemd/system/default.target
