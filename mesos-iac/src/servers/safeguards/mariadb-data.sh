# Fails if a database is missing, and an upgrade of the package has moved its data away.
# usage: DATABASE
for directory in /var/lib/mysql-[0-9]*; do
    [ -d "$directory/$1" ] || continue
    echo "the database would start empty, but $directory has its data; load that data, or move the directory away"
    exit 1
done
