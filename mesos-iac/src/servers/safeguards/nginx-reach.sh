# Fails if requests or nginx cannot reach a site.
# usage: CONFIG PORTS ROOT...
config=$1 ports=$2
shift 2
# For an address that a server names, nginx ignores the servers that listen on all addresses.
/usr/sbin/nginx -T 2>/dev/null | sed 's/^# configuration file \(.*\):$/FILE \1/; s/#.*//' | tr ';{' '\n\n' |
    awk -v config="$config" -v ports=" $ports " '
        $1 == "FILE" { file = $2 }
        $1 == "listen" && file != config && $2 ~ /^[0-9]+\.|^\[[0-9a-f]/ && $2 !~ /^(127\.|0\.0\.0\.0)/ {
            port = match($2, /:[0-9]+$/) ? substr($2, RSTART + 1) : 80
            if (!index(ports, " " port " ") || seen[file, $2]++) next
            print file " has `listen " $2 "`, so no site answers on that address; name only the port there."
            found = 1
        }
        END { exit found }'
status=$?
user=$(sed -n 's/^user \([^ ;]*\).*/\1/p' "$config")
for root; do
    [ ! -d "$root" ] || setpriv --reuid "$user" --regid "$(id -g "$user")" --init-groups test -x "$root" && continue
    echo "the user $user cannot enter $root; see \`namei -l $root\`."
    status=1
done
exit $status
