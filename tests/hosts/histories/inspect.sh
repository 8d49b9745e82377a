# shellcheck shell=sh
# Prints lines of the form `OBJECT<tab>STATE`, and for paths also `<tab>OWNER`.

# The first request lets the app handle a signal that it has just received.
app_answers() {
    for _ in 1 2; do
        timeout 20 bash -c 'exec 3<>/dev/tcp/127.0.0.1/8002 && printf "GET /\n\n" >&3 && grep -q payload <&3' || return
    done
}

# systemd calls the app active before it listens.
silent=app.service
for _ in $(seq 100); do
    if app_answers; then silent= && break; fi
    systemctl -q is-active app || break
    sleep 0.1
done
systemctl list-units --plain --no-legend --state=active,reloading --type=service,timer | while read -r unit _; do
    [ "$unit" = "$silent" ] || printf 'service[%s]\t\n' "${unit%.service}"
done >/run/inspected
# Each start of a service has its own invocation ID.
find /run/systemd/units -name 'invocation:*.service' -printf '%f\t%l\n' | sed 's/^invocation:\(.*\)\.service/service[\1]/' | grep -Ff /run/inspected
cat /run/inspected
[ ! -e /run/app.loads ] || cat /run/app.loads

find /etc /srv /home -path /srv/apt -prune -o -printf '%p\t%y %m %U %G %l\t%u\n'
find /etc /srv /home -path /srv/apt -prune -o -type f -exec md5sum {} + | sed 's/^\(\S*\) *\(.*\)/\2\t\1/'
sed 's/^\([^:]*\):/user[\1]\t/' /etc/passwd
sed 's/^\([^:]*\):x:\([0-9]*\).*/group[\1]\t\2/' /etc/group
dpkg-query -W -f '${db:Status-Status} package[${Package}]\t${Version}\n' | sed -n 's/^installed //p'

if command -v psql >/dev/null; then
    runuser -u postgres -- psql -XqAt -c "SELECT 'postgres-user[' || rolname || E']\t' FROM pg_roles
        UNION SELECT 'postgres-database[' || datname || E']\t' FROM pg_database"
fi
if command -v mysql >/dev/null; then
    mysql -NBe "SELECT concat('mysql-database[', schema_name, ']'), '' FROM information_schema.schemata
        UNION SELECT concat('mysql-user[', User, '@', Host, ']'), '' FROM mysql.user"
fi
# A stopped database server is a result, not an error.
true
