# Asks apt whether the settings in a file are in force.
# usage: FILE
[ -f "$1" ] || exit 0
sed -n 's/^\([A-Za-z:-]*[a-z]\) "\(.*\)";$/\1 \2/p' "$1" | while read -r name declared; do
    eval "$(value=; apt-config shell value "$name")"
    [ "${value-}" = "$declared" ] && continue
    echo "$name is \"${value-}\" instead of \"$declared\"; remove it from $(grep -rlsF "${name##*::}" /etc/apt/apt.conf /etc/apt/apt.conf.d | grep -vxF "$1" | sort | tail -n 1)"
    exit 1
done
