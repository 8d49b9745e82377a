# Fails if a database is missing, and an upgrade of the package has moved its data away.
# usage: DATABASE
name=$(echo "$1" | sed 's/-/@002d/g; s/\./@002e/g')
for directory in /var/lib/mysql-[0-9]* /var/lib/mariadb-[0-9]*; do
    [ -d "$directory/$name" ] || continue
    echo "the database would start empty, but $directory has its data; load that data, or move the directory away"
    exit 1
done
