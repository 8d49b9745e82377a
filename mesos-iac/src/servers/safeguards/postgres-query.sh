# Fails if a query returns rows on the server with this configuration directory, and prints them. A server that does not
# run has no rows. The query gets the variables `directory` and `name`, and `first` and `last` for the lines of the role's
# block in postgresql.conf.
# usage: CONFIG-DIRECTORY QUERY [NAME]
marker() { grep -sn -m 1 "^# $1 mesos-iac settings" "$2/postgresql.conf" | cut -d : -f 1; }
for socket in /var/run/postgresql/.s.PGSQL.*[0-9]; do
    [ -S "$socket" ] || continue
    rows=$(echo "SELECT * FROM ($2) AS q WHERE current_setting('config_file') = :'directory' || '/postgresql.conf'" |
        runuser -u postgres -- psql -XAtw -p "${socket##*.}" -v directory="$1" -v name="${3-}" \
            -v first="0$(marker BEGIN "$1")" -v last="0$(marker END "$1")" 2>/dev/null)
    [ -z "$rows" ] || { echo "$rows"; exit 1; }
done
