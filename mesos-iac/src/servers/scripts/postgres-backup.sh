#!/bin/sh
# Managed by mesos-iac. Dumps a database, and then removes its oldest dumps.
# usage: postgres-backup DIRECTORY DATABASE PORT NUMBER-TO-KEEP
set -eu
cd "$1"
trap 'rm -f partial' EXIT
pg_dump --format=custom --port="$3" --file=partial --dbname="$2"
mv partial "$(date -u +%Y-%m-%dT%H%M%SZ).dump"
printf '%s\n' ????-??-??T??????Z.dump | sort -r | tail -n +"$(($4 + 1))" | xargs -r rm --
