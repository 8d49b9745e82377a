#!/bin/sh
# Managed by mesos-iac. Saves and restores a database for host-backup.
# usage: mariadb-snapshot DATABASE dump|restore|trial
set -eu
export LC_ALL=C
name=$1 source=$1
scratch() { mariadb --init-command='SET sql_log_bin = 0' "$@"; }

# Runs a client on a dump. A dumped row can be larger than the limit under which the server accepted it. A session keeps
# the limit with which it began, so the old limit returns at once.
with_large_rows() {
    reset="SET GLOBAL max_allowed_packet = $(mariadb -NBe 'SELECT @@max_allowed_packet');"
    mariadb -e 'SET GLOBAL max_allowed_packet = 1073741824'
    # A locked table cannot use its sequence. The database may have had another name.
    { echo "$reset" && sed -e '/^CREATE SEQUENCE /,${/^LOCK TABLES .* WRITE;$/d;}' \
        -e "/^  \`/s/val(\`$source\`\\./val(/g" -e "s/^ALTER DATABASE \`$source\`/ALTER DATABASE/"; } |
        "$@" --max-allowed-packet=1G --comments || { mariadb -e "$reset"; return 1; }
}

# Loads a dump into a scratch database, without the lines from its events up to the address $1.
try() (
    scratch -e 'CREATE OR REPLACE DATABASE mesos_iac_trial'
    trap 'scratch -e "DROP DATABASE mesos_iac_trial"' EXIT
    # Events, triggers and `ALTER DATABASE` can name the real database, and tables its files.
    sed -e "/^-- Dumping events for database/,$1d" -e '/^ALTER DATABASE /d' \
        -e "/^) ENGINE=\\|^[ (]*PARTITION /s/ \\(DATA\\|INDEX\\) DIRECTORY *= *'[^']*'//g" \
        -e '/^\/\*!50003 CREATE\*\//,/^DELIMITER ;$/{/^DELIMITER ;$/!d;}' | with_large_rows scratch mesos_iac_trial
)

# Triggers, views, routines and events run as their definers, whose addresses may no longer have accounts.
create_missing_definers() {
    sed -En 's,^(/\*!.*|CREATE )DEFINER=`([[:alnum:]_.-]+)`@`([[:alnum:]_.:%/-]+)`.*,\2 \3,p' | sort -u | while read -r user host; do
        [ -z "$(mariadb -NBe "SELECT 1 FROM mysql.user WHERE User = '$user' AND Host = '$host'")" ] || continue
        # The new account hides one for a network that has this address, and so needs its password.
        hash=$(mariadb -NBe "SELECT Password FROM mysql.user WHERE User = '$user' AND Password LIKE '*%' AND ('$host' LIKE Host OR
            Host LIKE '%/%' AND inet_aton('$host') & inet_aton(substring_index(Host, '/', -1)) = inet_aton(substring_index(Host, '/', 1))) LIMIT 1")
        echo "CREATE USER '$user'@'$host' IDENTIFIED BY PASSWORD '${hash:-*$(printf %040d 0)}';
            GRANT ALL ON \`$(echo "$name" | sed 's/_/\\_/g')\`.* TO '$user'@'$host'" | mariadb
        echo "created the account $user@$host for the objects that it defines" >&2
    done
}

case $2 in
    dump)
        mariadb-dump --single-transaction --routines --events --hex-blob --no-create-db --comments --max-allowed-packet=1G -- "$name"
        mariadb -NBe "SELECT concat('-- Default collation: ', @@collation_database)" --database="$name"
        ;;
    trial) try '/^-- Dumping routines for database/' ;;
    restore)
        # host-backup passes a file, which can be read again.
        dump=/dev/stdin
        if [ ! -f $dump ]; then
            dump=$(mktemp -p /var/lib/host-backup)
            trap 'rm -f "$dump"' EXIT
            cat >"$dump"
        fi
        tail -n 20 "$dump" | grep -qF 'SET SQL_MODE=@OLD_SQL_MODE' || { echo "the dump of $name is cut off" >&2; exit 1; }
        source=$(head -n 9 "$dump" | sed -n 's/^-- Host: .* Database: \([[:alnum:]_.-]*\)$/\1/p' | grep .) || source=$name
        if [ "$source" != "$name" ]; then
            # The definers have rights only on the old database.
            sed -E 's,^(/\*!.*|CREATE )DEFINER=`[^`]*`@`[^`]*`,\1DEFINER=`'"$name"'`@`localhost`,' "$dump" >/var/lib/host-backup/tmp.renamed
            [ "$dump" = /dev/stdin ] || rm "$dump"
            dump=/var/lib/host-backup/tmp.renamed
            trap 'rm -f "$dump"' EXIT
        fi
        systemctl start mariadb
        # Views can name tables that the real database lacks. MariaDB cannot rename a database, so the dump loads twice.
        try '$' <"$dump"

        create_missing_definers <"$dump"
        create=$(mariadb -NBre "CREATE DATABASE IF NOT EXISTS \`$name\`; SHOW CREATE DATABASE \`$name\`" | cut -f 2)
        : >"${UNFINISHED:-/dev/null}"
        mariadb -e "SET foreign_key_checks = 0; CREATE OR REPLACE ${create#CREATE }"
        tail -n 1 "$dump" | sed -n 's/^-- Default collation: \([[:alnum:]_]*\)$/ALTER DATABASE COLLATE \1;/p' | mariadb --database="$name"
        # A rejected trigger must not cost the later tables. With `--force`, only the output shows errors.
        if { with_large_rows mariadb --force --database="$name" <"$dump" || echo 'ERROR of the client'; } 2>&1 | grep -a ^ERROR >&2; then
            exit 1
        fi
        ;;
esac
