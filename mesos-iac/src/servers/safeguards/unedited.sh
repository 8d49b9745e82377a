# Fails if a person has written a file that a role would replace.
# usage: FILE ADVICE
[ -e "$1" ] || exit 0
head -n 1 "$1" | grep -q 'Managed by mesos-iac' && exit 0
if command -v dpkg-query >/dev/null; then
    dpkg-query -W -f '${Conffiles}\n' | grep -qF " $1 $(md5sum <"$1" | cut -d ' ' -f 1)" && exit 0
elif rpm -qf "$1" >/dev/null 2>&1; then
    rpm -Vf "$1" | grep '^..5' | grep -qF " $1" || exit 0
fi
echo "$1 has settings of its own, which the role would replace; $2"
exit 1
