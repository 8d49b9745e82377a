#!/bin/bash
# Installs MySQL 8.4 and the newest PostgreSQL from conda-forge, and packs them into DIRECTORY/databases.tar. The
# programs work only at the path of their installation, so the archive holds that path.
#
# usage: databases.sh DIRECTORY
set -euo pipefail
directory=$1
[ ! -e "$directory/databases.tar" ] || exit 0
command -v micromamba >/dev/null || {
    echo 'databases.sh: cannot install the servers: micromamba is missing' >&2
    exit 1
}
prefix=$(mktemp -d /var/tmp/databases.XXXXXX)
trap 'rm -rf "$prefix"' EXIT
chmod 755 "$prefix"
micromamba create --quiet --yes --prefix "$prefix/mysql" --channel conda-forge mysql-server=8.4 mysql-client=8.4
micromamba create --quiet --yes --prefix "$prefix/postgresql" --channel conda-forge postgresql
echo "$prefix" >"$prefix/databases-prefix"
tar -cf "$directory/databases.new" -C / "${prefix#/}" -C "$prefix" databases-prefix
mv "$directory/databases.new" "$directory/databases.tar"
