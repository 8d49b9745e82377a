# Fails if PHP would discard an upload of the allowed size.
# usage: PROGRAM UPLOAD-LIMIT [POST-LIMIT]
post=${3:-$("$1" -i | sed -n 's/^post_max_size => \([^ ]*\).*/\1/p')}
bytes() { echo "$1" | tr kmg KMG | numfmt --from=iec; }
[ "$post" = "$2" ] || [ "$post" = 0 ] || [ "$(bytes "$post")" -ge "$(bytes "$2")" ] && exit 0
echo "PHP discards uploads above post_max_size, which is $post; raise that setting to $2"
exit 1
