#!/bin/bash
# Writes the data in `stored/` with the program of the release. Run it once, at the commit of the release.
# usage: store.sh PROGRAM OUTPUT
# Needs root, strace and ssh-keygen. The namespaces hide the network and the name of this machine.
set -euo pipefail
if [ -z "${IS_ISOLATED:-}" ]; then
    exec unshare --net --uts env -i IS_ISOLATED=1 PATH=/usr/bin:/bin USER=anna PASSWORD='$6$test:password' "$0" "$@"
fi
hostname controller
program=$(realpath "$1")
mkdir -p "$2" && cd "$2"
mkdir plans
run() { RELEASED_PROGRAM=cf2cff53/$1 "$program" "${@:2}"; }
fails_with() { "${@:2}" && return 1 || [ $? = "$1" ]; }

run kinds apply --sandbox kinds --limit 'files,edits,accounts,settings,units,packages,packages-rocky'

run site apply --sandbox site
run site plan --sandbox site --set site.release=2 -o plans/format-1.json
run site plan --sandbox site --set site.release=2 --only 'file[/etc/shop/release]' -o plans/only.json

# On web-1, the second file fails after the first one has changed. The ledger keeps the pending restart.
cp -a site pending
second=pending/web-1/etc/shop/second
mv $second second && mkdir $second
fails_with 4 run site apply --sandbox pending --limit web-1 --set site.release=2
rmdir $second && mv second $second
# On web-2, the run is killed after both files have changed. Only the journal has the pending restart.
for call in $(seq 99); do
    rm -r pending/web-2 && cp -a site/web-2 pending/
    RELEASED_PROGRAM=cf2cff53/site strace -f -o /dev/null -e inject=write:signal=KILL:when="$call" \
        "$program" apply --sandbox pending --limit web-2 --set site.release=2 || true
    [ "$(cat pending/web-2/etc/shop/second)" = 1 ] || break
done

run rolling_apps apply --sandbox apps
run rolling_apps plan --sandbox apps --set demo.release=2 -o plans/batches.json
# The run repairs app-1, and is killed just before it closes the turn.
cp -a apps turn
echo drifted >turn/app-1/usr/local/bin/demo-app
RELEASED_PROGRAM=cf2cff53/rolling_apps fails_with 137 strace -f -o /dev/null -e inject=unlink:signal=KILL \
    -P "$PWD/turn/app-1/.mesos-iac/state/turns.json" "$program" apply --sandbox "$PWD/turn"

run providers launch --write-only --machines machines
fails_with 5 run launched launch --yes --wait 0s --machines machines

# Git would obey a stored `.gitignore` and drop empty directories, and links would lead out of the repository. The tests
# undo these substitutions.
find . -name .gitignore -execdir mv .gitignore dot-gitignore ';'
find . -type d -empty -exec touch {}/.empty ';'
find . -type l -exec sh -c 'readlink -n "$0" >"$0.link" && rm "$0"' {} ';'
