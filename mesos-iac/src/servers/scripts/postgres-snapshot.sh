#!/bin/sh
# Managed by mesos-iac. Saves and restores a database for host-backup.
# usage: postgres-snapshot DATABASE PORT dump|restore|trial
set -eu
export PGPORT="$2" PGOPTIONS='-c lc_messages=C -c client_min_messages=warning'
name=$1
as_postgres() { runuser -u postgres -- "$@"; }
sql() { as_postgres psql -XAtq -v ON_ERROR_STOP=1 -v old="$name" -v new=mesos_iac_restore "$@"; }
load() { as_postgres pg_restore --no-subscriptions --dbname=mesos_iac_restore "$@"; }
exists() { [ -n "$(echo "SELECT 1 FROM pg_database WHERE datname = :'old'" | sql)" ]; }

# Creates an empty database with the owner and the locale of the real one.
create_scratch() {
    exists || { echo "run \`apply\` first, which creates the database $name" >&2; exit 1; }
    echo "DROP DATABASE IF EXISTS :\"new\";
        SELECT format('CREATE DATABASE %I TEMPLATE template0 OWNER %I ENCODING %L LC_COLLATE %L LC_CTYPE %L', :'new',
            pg_get_userbyid(datdba), pg_encoding_to_char(encoding), datcollate, datctype) ||
            CASE fields->>'datlocprovider' WHEN 'i' THEN ' LOCALE_PROVIDER icu ICU_LOCALE ' ||
                quote_literal(coalesce(fields->>'daticulocale', fields->>'datlocale')) ELSE '' END
        FROM pg_database, to_jsonb(pg_database) fields WHERE datname = :'old' \\gexec" | sql
}

# Reads errors, and creates the roles that they miss. These roles cannot log in.
create_missing_roles() {
    sed -n 's/.*ERROR:  role "\(.*\)" does not exist$/\1/p' | sort -u | while IFS= read -r role; do
        echo 'CREATE ROLE :"role"' | sql -v role="$role"
        echo "created the role $role, which cannot log in" >&2
    done
}

# Prints the settings and the rights of the database itself.
properties() {
    pg_restore --create --list "$copy" | grep -E ' (DATABASE PROPERTIES|(ACL|COMMENT) - DATABASE) ' |
        pg_restore --create --use-list=/dev/stdin --file=- "$copy" | grep -v '^CREATE DATABASE '
}

# restic compresses the dump, and finds its unchanged parts.
[ "$3" != dump ] || exec runuser -u postgres -- pg_dump --format=custom --compress=0 --dbname="$name"
trap 'as_postgres dropdb --if-exists mesos_iac_restore' EXIT
case $3 in
    trial)
        create_scratch
        load --exit-on-error
        ;;
    restore)
        # host-backup empties this directory, also after a kill.
        copy=$(mkdir -p /var/lib/host-backup/dumps && mktemp -p /var/lib/host-backup/dumps)
        cat >"$copy"
        systemctl start "$(pg_lsclusters -h | awk '$3 == ENVIRON["PGPORT"] { print "postgresql@" $1 "-" $2; exit }')"
        exists || as_postgres pg_restore --create --use-list=/dev/null --dbname=postgres <"$copy"
        create_scratch
        load --schema-only <"$copy" 2>&1 | create_missing_roles
        create_scratch
        load --exit-on-error <"$copy"
        : >"${UNFINISHED:-/dev/null}"
        printf '%s\n' 'DROP DATABASE :"old" WITH (FORCE);' 'ALTER DATABASE :"new" RENAME TO :"old";' | sql
        properties | sql -v ON_ERROR_STOP=0 2>&1 | create_missing_roles
        properties | sql >/dev/null
        rm "$copy"
        ;;
esac
