# Fails if the declared cluster is empty or missing, while another one has data.
# usage: VERSION
has_data() { find "$1/base" -maxdepth 2 2>/dev/null | awk -F / '$NF ~ /^[0-9]+$/ && $NF + 0 >= 16384 { found = 1 } END { exit !found }'; }
directory() {
    data=$(sed -n "s/^data_directory *= *'\\([^']*\\)'.*/\\1/p" "/etc/postgresql/$1/postgresql.conf" "/etc/postgresql/$1"/conf.d/*.conf 2>/dev/null | tail -n 1)
    echo "${data:-/var/lib/postgresql/$1}"
}
has_data "$(directory "$1/main")" && exit 0
for path in /etc/postgresql/*/*/ /var/lib/postgresql/*/*/; do
    cluster=${path#*/postgresql/} cluster=${cluster%/}
    has_data "$(directory "$cluster")" || continue
    echo "the cluster $cluster has data, but the role would start the empty cluster $1/main"
    case $cluster in
        */main) echo "set \`servers.postgres.version\` to ${cluster%/*}, or install postgresql-$1 and move the data with \`pg_upgradecluster\`" ;;
        *) echo "the role manages only the cluster main: rename yours with \`pg_renamecluster\`" ;;
    esac
    exit 1
done
