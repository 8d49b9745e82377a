# Fails if the server would reject the keys of a user once it reads the role's file with a new text.
# usage: FILE TEXT [USER]
file=$1 text=$2 user=${3:-$(of_session LOGNAME)}
[ -x /usr/sbin/sshd ] && [ -n "$user" ] || exit 0
others=$(ls /etc/ssh/sshd_config.d/*.conf 2>/dev/null | grep -vxF "$file" | sed 's/^/Include /')
settings=$({ printf '%s\n' "$text" "$others"; grep -v '^Include /etc/ssh/sshd_config.d/\*.conf' /etc/ssh/sshd_config; } |
    /usr/sbin/sshd -T -f /dev/stdin -C "user=$user,host=,addr=" 2>/dev/null) || exit 0
set -f
values() { echo "$settings" | sed -n "s/^$1 //p"; }
lists() {
    for pattern in $(values "$1" | sed "$2"); do
        for name in $3; do case $name in $pattern) return 0 ;; esac; done
    done
    return 1
}
reject() {
    echo "$user is the login of the host, but $1; correct that first"
    exit 1
}
groups=$(id -Gn "$user" 2>/dev/null) || reject 'does not exist'
[ -z "$(values allowusers)" ] || lists allowusers 's/@.*//' "$user" || reject '`AllowUsers` of sshd omits it'
[ -z "$(values allowgroups)" ] || lists allowgroups '' "$groups" || reject '`AllowGroups` of sshd omits its groups'
! lists denyusers '' "$user" || reject '`DenyUsers` of sshd names it'
! lists denygroups '' "$groups" || reject '`DenyGroups` of sshd names one of its groups'
[ "$(values authorizedkeyscommand) $(values trustedusercakeys)" = 'none none' ] || exit 0
home=$(getent passwd "$user" | cut -d : -f 6)
for keys in $(values authorizedkeysfile); do
    grep -qsE '^[[:space:]]*[^#[:space:]]' "$(echo "$keys" | sed "s|%h|$home|g; s|%u|$user|g; s|%U|$(id -u "$user")|g; s|^[^/]|$home/&|")" && exit 0
done
reject "has no key in the files that sshd reads: $(values authorizedkeysfile)"
