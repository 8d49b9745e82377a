#!/bin/bash
# Builds a layer for hosts that pull. They share the directory /mnt/share with each other and with the tests.
#
# usage: layer.sh DIRECTORY REPOSITORY
set -euo pipefail
umask 022
mkdir -p "$1"/{usr/local/bin,mnt/store,etc/systemd/system/multi-user.target.wants}
cd "$1"

# Installing curl on each of 50 hosts would take minutes.
for package in curl libcurl4 libbrotli1 libldap-2.5-0 libnghttp2-14 libpsl5 librtmp1 libsasl2-2 libssh2-1; do
    dpkg-deb --extract "$2/$package"_*.deb .
done

# All hosts append to one file, so its order is that of the events. The event `written` lies between the change of the
# app's file and its restart. Tests can hold or delay a turn there.
cat >usr/local/bin/record <<'END'
#!/bin/sh
read -r host </etc/hostname
echo "$(date +%T.%3N) $host $1 $(cat /etc/app.release)" >>/mnt/share/events
[ "$1" = written ] || exit 0
while [ -e /mnt/share/hold ]; do sleep 0.2; done
[ ! -e /mnt/share/slow ] || sleep 1.2
END
chmod 755 usr/local/bin/record

cat >etc/systemd/system/store-link.service <<'END'
[Unit]
Description=Provides the store as a directory, and as S3 on loopback
Before=app.service mesos-iac-pull.service mesos-iac-pull-farewell.service

[Service]
ExecStartPre=/bin/mount -o remount,bind,rw /mnt/share
ExecStartPre=/bin/mount --bind /mnt/share/store /mnt/store
ExecStart=/usr/bin/systemd-socket-activate -l 127.0.0.1:8333 /lib/systemd/systemd-socket-proxyd /mnt/share/s3.sock
ExecStopPost=/bin/umount --lazy /mnt/store
ExecStopPost=/usr/local/bin/record disconnected

[Install]
WantedBy=multi-user.target
END
ln -s ../store-link.service etc/systemd/system/multi-user.target.wants/
