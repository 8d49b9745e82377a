#!/bin/sh
# Managed by mesos-iac. Saves and restores a database for host-backup.
# usage: postgres-snapshot DATABASE PORT dump|restore|trial
set -eu
export PGPORT="$2"
as_postgres() { runuser -u postgres -- "$@"; }
sql() { as_postgres psql -XAtq -v ON_ERROR_STOP=1 -v old="$1" -v new=mesos_iac_restore; }

# Loads the dump into a new database with the owner and the locale of the real one.
load() {
    echo "SET client_min_messages = warning; DROP DATABASE IF EXISTS :\"new\";
        SELECT format('CREATE DATABASE %I TEMPLATE template0 OWNER %I ENCODING %L LC_COLLATE %L LC_CTYPE %L', :'new',
            pg_get_userbyid(datdba), pg_encoding_to_char(encoding), datcollate, datctype)
        FROM pg_database WHERE datname = :'old' \\gexec" | sql "$1"
    trap 'as_postgres dropdb --if-exists mesos_iac_restore 2>/dev/null' EXIT
    as_postgres pg_restore --exit-on-error --no-subscriptions --dbname=mesos_iac_restore
}

case $3 in
    # restic compresses the dump, and finds its unchanged parts.
    dump) as_postgres pg_dump --format=custom --compress=0 --dbname="$1" ;;
    trial) load "$1" ;;
    restore)
        load "$1"
        trap - EXIT
        printf '%s\n' 'DROP DATABASE :"old" WITH (FORCE);' 'ALTER DATABASE :"new" RENAME TO :"old";' | sql "$1"
        ;;
esac
