# Fails if users can log in only with a password.
# usage: DECLARED-USER...
settings=$(/usr/sbin/sshd -T 2>/dev/null) || exit 0
has() { echo "$settings" | grep -qx "$1"; }
has 'passwordauthentication yes' || has 'kbdinteractiveauthentication yes' || exit 0
has 'authorizedkeyscommand none' && has 'trustedusercakeys none' || exit 0
files=$(echo "$settings" | sed -n 's/^authorizedkeysfile //p')
# An `Account` puts its keys there.
case $files in *.ssh/authorized_keys*) ;; *) set -- ;; esac
users=$(awk -F : '$2 ~ /^\$/ { print $1 }' /etc/shadow | while read -r user; do
    case " $* " in *" $user "*) continue ;; esac
    [ "$user" != root ] || has 'permitrootlogin yes' || continue
    entry=$(getent passwd "$user")
    case $entry in */nologin | */false) continue ;; esac
    home=$(echo "$entry" | cut -d : -f 6)
    for file in $files; do
        file=$(echo "$file" | sed "s|%h|$home|g; s|%u|$user|g; s|^[^/]|$home/&|")
        grep -qsE '^[[:space:]]*[^#[:space:]]' "$file" && continue 2
    done
    echo "$user"
done | xargs)
[ -n "$users" ] || exit 0
echo "these users have a password but no SSH key, and would be locked out: $users; give each an \`Account\` with a key or with \`.disabled()\`; sshd reads keys from $files"
exit 1
