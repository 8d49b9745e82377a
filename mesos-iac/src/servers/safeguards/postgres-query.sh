# Fails if a query returns rows on the server with this configuration directory, and prints them. A server that does not
# run has no rows. The query gets the variables `directory` and `name`, and `lines` with the numbers of the lines of the role's
# blocks in postgresql.conf.
# usage: CONFIG-DIRECTORY QUERY [NAME]
lines=$(sed -En '/^# BEGIN mesos-iac (settings|tuning)/,/^# END mesos-iac/=' "$1/postgresql.conf" 2>/dev/null | paste -sd ' ' -)
for socket in /var/run/postgresql/.s.PGSQL.*[0-9]; do
    [ -S "$socket" ] || continue
    rows=$(echo "SELECT * FROM ($2) AS q WHERE current_setting('config_file') = :'directory' || '/postgresql.conf'" |
        runuser -u postgres -- psql -XAtw -p "${socket##*.}" -v directory="$1" -v name="${3-}" -v lines="$lines" 2>/dev/null)
    [ -z "$rows" ] || { echo "$rows"; exit 1; }
done
