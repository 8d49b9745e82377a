#!/bin/sh
# Succeeds only if the server that second.sh makes works. It needs no bulk data. All secrets are made up.
set -eu
busybox wget -qO- http://127.0.0.1:8080/cgi-bin/status | grep -qx 'stockroom 2.4.1 north'
busybox wget -qO- http://127.0.0.1:8080/sorry/index.html | grep -q 'it@example.org'
printf 'GET / HTTP/1.0\r\n\r\n' | timeout 20 openssl s_client -quiet -verify_return_error \
    -verify_hostname stock.example.org -connect 127.0.0.1:8443 2>/dev/null | grep -q '<h1>Stockroom</h1>'
redis-cli -p 6390 ping | grep -q NOAUTH
REDISCLI_AUTH=PLANTED-cache-9f3k redis-cli -p 6390 config get maxmemory | grep -qx 50331648
systemctl -q is-active stock-prune.timer
