# Fails if nginx serves sites from sites-enabled.
grep -qs '^[^#]*sites-enabled' /etc/nginx/nginx.conf || exit 0
sites=
for site in /etc/nginx/sites-enabled/*; do
    [ -e "$site" ] || continue
    packaged=" $(readlink -f "$site") $(md5sum <"$site" | cut -d ' ' -f 1)"
    if dpkg-query -W -f '${Conffiles}\n' nginx-common 2>/dev/null | grep -qF "$packaged"; then
        ls /var/www/html 2>/dev/null | grep -qvx index.nginx-debian.html || continue
    fi
    sites="$sites $site"
done
[ -n "$sites" ] || exit 0
echo "nginx would no longer serve$sites; to keep them, add \`.set_entry(NginxSettings::OPTIONS, \"include\", \"/etc/nginx/sites-enabled/*\")\`"
exit 1
