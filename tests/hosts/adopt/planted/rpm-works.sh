#!/bin/sh
# Succeeds only if the server that rpm.sh makes works. All secrets are made up.
set -eu
for try in 1 2 3 4 5; do ss -Hltn 'sport = :8088' | grep -q . && break; sleep 1; done
python3 -c 'import urllib.request as u; print(u.urlopen("http://127.0.0.1:8088/", timeout=20).read().decode())' |
    grep -qx 'labeld 1.7 ready'
systemctl -q is-active httpd-like.service
grep -Eq '^Max open files +3000 ' "/proc/$(systemctl show -P MainPID httpd-like.service)/limits"
