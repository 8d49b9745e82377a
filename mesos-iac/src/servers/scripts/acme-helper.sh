#!/bin/sh
# Managed by mesos-iac. Provides /etc/nginx/acme/SITE.pem, which has the certificate chain and the key of a site.
# usage: acme-helper prepare SITE NAME                 copies the site's current certificate, or makes a temporary one
#        acme-helper is-issued SITE SERVER EMAIL NAMES  fails unless the site has a valid certificate for this request
#        acme-helper obtain SITE SERVER EMAIL NAMES     gets a certificate if one is due, and reloads nginx
set -eu
umask 077
site=$2 state=/var/lib/acme pem=/etc/nginx/acme/$2.pem
# nginx redirects to HTTPS only if this file exists.
redirect=/etc/nginx/acme/$site.redirects-http

install_pem() {
    for file; do cat "$file"; echo; done >"$pem.new"
    sync "$pem.new"
    mv "$pem.new" "$pem"
}

# Arguments: DIRECTORY OPTION...
request() {
    certbot certonly --quiet --non-interactive --agree-tos --server "$server" --cert-name "$site" --domains "$names" \
        --renew-with-new-domains --webroot --webroot-path "$state/challenges" --work-dir "$state/work" \
        --logs-dir /var/log/acme --max-log-backups 50 --config-dir "$@" >&2
}

is_trusted() { openssl verify -untrusted "$1" "$1" >/dev/null 2>&1; }

# Before another server replaces a trusted certificate, a trial request shows whether the host trusts that server's too.
keeps_trust() (
    [ "${issued% *}" != "$server" ] && is_trusted "$pem" || exit 0
    trap 'rm -rf "$state/trial"' EXIT
    request "$state/trial" "$@" || exit 1
    is_trusted "$state/trial/live/$site/fullchain.pem" && exit 0
    echo "$site keeps its certificate, because the host does not trust those of $server" >&2
    exit 1
)

[ "$1" = is-issued ] || install -d -m 755 /etc/nginx/acme "$state" "$state/challenges"
case $1 in
    prepare)
        # shellcheck disable=SC2046
        set -- "$3" $(/usr/sbin/nginx -T 2>/dev/null | tr -d '";' | awk -v name="$3" '
            $1 == "server" && $2 ~ /^\{/ { is_own = 0; chain = key = "" }
            $1 == "server_name" { for (i = 2; i <= NF; i++) if ($i == name) is_own = 1 }
            $1 == "ssl_certificate" { chain = $2 }
            $1 == "ssl_certificate_key" { key = $2 }
            is_own && chain && key { print chain; if (key != chain) print key; exit }')
        if [ $# -gt 1 ] && [ -f "$2" ]; then
            shift
            touch "$redirect"
            install_pem "$@"
        else
            trap 'rm -f "$pem.temporary"' EXIT
            openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 -subj '/CN=not issued yet' \
                -keyout - -out - >"$pem.temporary" 2>/dev/null
            install_pem "$pem.temporary"
        fi
        ;;
    is-issued)
        [ -e "$redirect" ] && [ ! -e "$state/$site.unread" ] && [ "$(cat "$state/$site.request" 2>/dev/null)" = "$3 $5" ] &&
            openssl x509 -in "$pem" -noout -subject 2>/dev/null | grep -qv 'not issued yet' &&
            openssl x509 -in "$pem" -noout -checkend 0 >/dev/null 2>&1 || exit 1
        ;;
    obtain)
        server=$3 email=$4 names=$5 live=$state/certbot/live/$site
        exec 9>>"$state/lock"
        flock 9
        if [ -n "$email" ]; then set -- --email "$email"; else set -- --register-unsafely-without-email; fi
        issued=$(cat "$state/$site.request" 2>/dev/null) || true
        if [ "$issued" = "$server $names" ]; then
            set -- "$@" --keep-until-expiring
        else
            set -- "$@" --force-renewal
        fi
        # A directory of its own keeps these certificates away from the host's own certbot and its timer.
        keeps_trust "$@" && request "$state/certbot" "$@" || {
            grep -s '^ *Detail:' /var/log/acme/letsencrypt.log | sort -u >&2
            # A new name that fails must not end the renewals of the current certificate.
            exec 9>&-
            [ -z "$issued" ] || [ "$issued" = "$server $names" ] || "$0" obtain "$site" "${issued% *}" "$email" "${issued##* }"
            exit 1
        }
        echo "$server $names" >"$state/$site.request"
        if [ "$(cat "$live/fullchain.pem" "$live/privkey.pem" | grep .)" != "$(grep -s . "$pem")" ]; then
            touch "$state/$site.unread"
            install_pem "$live/fullchain.pem" "$live/privkey.pem"
        fi
        if [ -e "$state/$site.unread" ] || [ ! -e "$redirect" ]; then
            systemctl try-reload-or-restart nginx
            rm -f "$state/$site.unread"
            touch "$redirect"
        fi
        ;;
esac
