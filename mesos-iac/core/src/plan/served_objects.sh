# Prints the kind and the key of each object that needs a running server. An object that cannot be listed is `unknown`.
# usage: UNIT
case $1 in
    mariadb.service | mysql.service | mysqld.service)
        {
            "$(command -v mariadb || echo mysql)" -NBe "SELECT DISTINCT table_schema FROM information_schema.tables
                WHERE table_schema NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema')" || echo unknown
        } | sed 's/^/mysql-database /'
        ;;
    postgresql*.service)
        for socket in /var/run/postgresql/.s.PGSQL.*[0-9]; do
            [ -S "$socket" ] || continue
            {
                runuser -u postgres -- psql -XAtw -p "${socket##*.}" \
                    -c "SELECT datname FROM pg_database WHERE NOT datistemplate AND datname <> 'postgres'" || echo unknown
            } | sed "s/^/postgres-database /; s/\$/ at port ${socket##*.}/; s/ at port 5432\$//"
        done
        ;;
    docker.service) docker ps --format 'container {{.Names}}' ;;
esac
exit 0
