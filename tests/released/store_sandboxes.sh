#!/bin/bash
# Applies each frozen program of a release to a sandbox, and packs the sandboxes with the results of the release.
# usage: store_sandboxes.sh COMMIT PROGRAMS
# PROGRAMS is the result of build_release.sh. Needs root. The namespaces hide the network and the name of this machine.
set -euo pipefail
if [ -z "${IS_ISOLATED:-}" ]; then
    secret='$6$test:password'
    exec unshare --net --uts env -i IS_ISOLATED=1 PATH=/usr/bin:/bin USER=anna \
        PASSWORD="$secret" DB_PASSWORD="$secret" DATABASE_PASSWORD="$secret" TLS_KEY="$secret" \
        {ALERT_WEBHOOK,BACKUP_SSH_KEY,{BACKUP,BLOG,REDIS,SHOP}_PASSWORD}="$secret" "$0" "$@"
fi
hostname controller
here=$(realpath "$(dirname "$0")") programs=$(realpath "$2") work=$(mktemp -d)
trap 'rm -r "$work"' EXIT

grep "^$1/" "$here/programs.txt" | while read -r name source variable; do
    project=${source%/src/main.rs}
    program=$(basename "${project%/main.rs}" .rs)
    [ "$program" != program ] || program=released_stacki_mesos
    run() { env ${variable:+"$variable"} "$programs/$program" "$@" </dev/null; }
    mkdir -p "$work/$name" && cd "$work/$name"
    [ "$project" = "$source" ] || cp -r "$here/$project/." .
    run check >/dev/null
    run apply --sandbox hosts >/dev/null
    run plan --sandbox hosts -o plan.json >/dev/null
    cp -a hosts again
    run apply --sandbox again --format json >next-run.jsonl
    find . -mindepth 1 -maxdepth 1 ! -name hosts ! -name plan.json ! -name next-run.jsonl -exec rm -r {} +
done
mkdir -p "$here/sandboxes"
tar -C "$work" --sort=name --owner=0 --group=0 --numeric-owner -c "$1" | gzip -9n >"$here/sandboxes/$1.tar.gz"
