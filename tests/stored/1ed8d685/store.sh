#!/bin/bash
# Writes the data in `stored/` with the programs of the release, on real hosts of a lab. Run it once.
# usage: store.sh PROGRAMS AGENT OUTPUT
# PROGRAMS is the result of build_release.sh, and AGENT that of `cargo agent`. Needs root and the tools of a lab.
set -euo pipefail
if [ -z "${IS_ISOLATED:-}" ]; then
    exec unshare --uts env -u SUDO_USER IS_ISOLATED=1 USER=anna PASSWORD='$6$test:password' "$0" "$@"
fi
hostname controller
programs=$(realpath "$1") agent=$(realpath "$2") output=$(realpath "$3")
export MESOS_IAC_LAB_DIR=${MESOS_IAC_LAB_DIR:-/var/lib/mesos-iac-lab}
work=$(mktemp -d) && cd "$work"
shop() { "$programs/shop" "$@"; }
fails_with() { "${@:2}" && return 1 || [ $? = "$1" ]; }
publish() { shop publish --lab --agent "$agent" "$@"; }
await() { for _ in $(seq 120); do shop status --lab --from store "$1" | grep -q "$2" && return || sleep 1; done; false; }
trap 'shop lab down; rm -r "$work"' EXIT

shop lab up
shop apply --lab --agent "$agent" --note 'first run'
shop store init --lab
shop enroll --lab --agent "$agent" --every 2s
shop enroll --lab --agent "$agent" --every 2s --pool workers
publish
shop lab join workers
await 'workers.*' current
shop store rotate root --lab
publish --set pulled.release=2 --note 'second release'

# web-1 has a push that the release would undo, and web-2 a pause in the store and one of its own.
shop apply --lab --agent "$agent" --limit web-1 --set pulled.release=2 --set pulled.greeting=pushed --note 'emergency'
shop lab exec web-1 -- mesos-iac-agent pull
shop pause --lab web-2 --for 7d --reason 'disk swap'
shop lab exec web-2 -- mesos-iac-agent pause --for 1d --reason 'local work'
await web-1 pushed
await web-2 paused
# The third release fails on one host, and halts.
fails_with 4 publish --set pulled.release=broken --allow-down 2 --note 'broken release'
shop store rotate read --lab
sleep 10

rm -rf "$output"/{hosts,machines,sandbox} && mkdir -p "$output/machines"
for host in web-1 web-2 web-3 workers-1; do
    shop lab exec $host -- systemctl stop mesos-iac-pull.timer
    shop lab exec $host -- sh -c 'while systemctl show -P ActiveState mesos-iac-pull | grep -q activ[ea]t; do sleep 0.2; done'
    mkdir -p "$output/hosts/$host"
    shop lab exec $host -- sh -c 'cd / && tar -c --exclude=agents var/lib/mesos-iac etc/machine-id etc/systemd/system/mesos-iac-pull*' |
        tar -x -C "$output/hosts/$host"
done
site=$output/machines/shop.pull
cp -a "$MESOS_IAC_LAB_DIR/cluster-shop/pull/shop.pull" "$site"
cp -a "$MESOS_IAC_LAB_DIR/cluster-shop/pull/store" "$site/store"
sed -i "s|$MESOS_IAC_LAB_DIR/cluster-shop/pull/store|store|" "$site/site.json"
# The agent has several megabytes, and no test starts it.
find "$site/store/objects" -size +1M -delete

shop lab exec web-1 -- sh -c 'cat >/root/shop && chmod +x /root/shop' <"$programs/shop"
shop lab exec web-1 -- sh -c 'cd /root && printf "[host.web-1]\nconnect = \"local\"\n" >local.toml &&
    ./shop facts --save web-1 --inputs local.toml >&2 && cat facts.json' >"$output/facts.json"

# A history with a commit, a note, a rotated secret and a failure.
git init -q . && git -c user.name=anna -c user.email=anna@example.org commit -q --allow-empty -m 'Define the shop'
shop apply --sandbox sandbox --limit web-1 --note 'first run'
PASSWORD='$6$test:rotated' shop apply --sandbox sandbox --limit web-1 --set pulled.greeting=changed
rm sandbox/web-1/etc/greeting && mkdir -p sandbox/web-1/etc/greeting/obstacle
fails_with 4 shop apply --sandbox sandbox --limit web-1
rm -r sandbox/web-1/etc/greeting sandbox/web-1/etc/large
cp -a sandbox "$output/sandbox"
shop history --sandbox sandbox web-1 --all --format json >"$output/history.json"
shop secrets held --sandbox sandbox --limit web-1 --format json >"$output/held-secrets.json"
shop history --lab --from store --format json >"$output/history-in-store.json"
shop diff --save "$output/definition.json"

# The same substitutions as in cf2cff53/store.sh.
cd "$output"
find . -name .gitignore -execdir mv .gitignore dot-gitignore ';'
find . -type d -empty -exec touch {}/.empty ';'
find . -type l -exec sh -c 'readlink -n "$0" >"$0.link" && rm "$0"' {} ';'
