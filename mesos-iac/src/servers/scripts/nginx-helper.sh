#!/bin/sh
# Managed by mesos-iac.
# usage: nginx-helper reload PID   reloads nginx, and fails if nginx keeps its old configuration
#        nginx-helper verify FILE  fails unless the file has a certificate and its key
set -eu
case $1 in
    reload)
        workers() { grep -ls "^PPid:.$1\$" /proc/[0-9]*/status || true; }
        old=$(workers "$2")
        /usr/sbin/nginx -q -t
        kill -HUP "$2"
        # nginx starts new workers only if it accepts the configuration.
        for _ in $(seq 100); do
            if workers "$2" | grep -qvxF "${old:-none}"; then exit 0; fi
            sleep 0.1
        done
        grep -F '[emerg]' /var/log/nginx/error.log | tail -n 2 >&2
        exit 1
        ;;
    verify)
        directory=$(mktemp -d)
        trap 'rm -r "$directory"' EXIT
        ln -s "$2" "$directory/pem"
        echo "pid $directory/pid; error_log stderr; events {} http { access_log off;
            server { listen unix:$directory/socket ssl; ssl_certificate pem; ssl_certificate_key pem; } }" >"$directory/conf"
        /usr/sbin/nginx -q -t -c "$directory/conf"
        ;;
esac
