#!/bin/sh
# Managed by mesos-iac. Saves and restores a database for host-backup.
# usage: mariadb-snapshot DATABASE dump|restore|trial
set -eu
case $2 in
    dump) mariadb-dump --single-transaction --routines --events --hex-blob --no-create-db -- "$1" ;;
    trial)
        sql() { mariadb --init-command='SET sql_log_bin = 0' "$@"; }
        sql -e 'CREATE OR REPLACE DATABASE mesos_iac_trial'
        trap 'sql -e "DROP DATABASE mesos_iac_trial"' EXIT
        # Events, triggers and `ALTER DATABASE` can name the real database.
        sed -e '/^-- Dumping events for database/,/^-- Dumping routines for database/d' -e '/^ALTER DATABASE /d' \
            -e '/^\/\*!50003 CREATE\*\//,/^DELIMITER ;$/{/^DELIMITER ;$/!d;}' | sql mesos_iac_trial
        ;;
    restore)
        create=$(mariadb -NBre "SHOW CREATE DATABASE \`$1\`" | cut -f 2)
        [ -n "$create" ] || { echo "run \`apply\` first, which creates the database $1" >&2; exit 1; }
        mariadb -e "DROP DATABASE \`$1\`; $create"
        mariadb -- "$1"
        ;;
esac
