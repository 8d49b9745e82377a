#!/bin/bash
# Wrote the data beside it with release 0.1.4, on four hosts of a lab. Needs root, the tools of a lab, restic and jq.
# usage: store.sh CHECKOUT
# CHECKOUT has the commit c284f939, and `../definitions` as its `examples/shop`, with `shop.rs` named `main.rs`.
# `cargo build --examples` and `cargo agent` have run there.
set -euo pipefail
if [ -z "${IS_ISOLATED:-}" ]; then
    # shellcheck disable=SC2016 # The password has the form of a hash.
    exec unshare --uts env -u SUDO_USER IS_ISOLATED=1 USER=anna {,DB_,DATABASE_}PASSWORD='$6$test:password' "$0" "$@"
fi
hostname controller
output=$(realpath "$(dirname "$0")") checkout=$(realpath "$1") work=$(mktemp -d)
export MESOS_IAC_AGENT=$checkout/target/x86_64-unknown-linux-gnu/agent/mesos-iac-agent
export MESOS_IAC_LAB_DIR=${MESOS_IAC_LAB_DIR:-/var/lib/mesos-iac-lab}
lab=$MESOS_IAC_LAB_DIR/cluster-shop programs=$checkout/target/debug/examples
readonly HOSTS=(web-1 web-2 web-3 web-4) WITHOUT_EXTRAS=(--set staged.has_extras=false)

shop() { "$programs/shop" "$@"; }
fails_with() { if "${@:2}"; then false; else [ $? = "$1" ]; fi; }
commit() { git -c user.name=anna -c user.email=anna@example.org commit -q --allow-empty -m "$1"; }
cd "$work"
trap 'shop lab down; rm -r "$work"' EXIT

write_sandboxes_of_examples() {
    local source name
    for source in "$checkout"/examples/*.rs; do
        name=$(basename "$source" .rs)
        mkdir -p "c284f939/$name"
        env {ALERT_WEBHOOK,BACKUP_SSH_KEY,{BACKUP,BLOG,REDIS,SHOP}_PASSWORD}="$PASSWORD" unshare --net sh -ec \
            "cd c284f939/$name; $programs/$name apply --sandbox hosts; $programs/$name plan --sandbox hosts -o plan.json"
    done
    tar --sort=name --owner=0 --group=0 --numeric-owner -c c284f939 | gzip -9n >"$output/../sandboxes/c284f939.tar.gz"
}

# web-1 has two orphans, and a restart that is pending because the second of its files cannot be written.
write_sandbox() {
    shop apply --sandbox sandbox --limit web-1,web-2 --note 'first run'
    rm sandbox/web-1/etc/app.password && mkdir -p sandbox/web-1/etc/app.password/obstacle
    fails_with 4 shop apply --sandbox sandbox --limit web-1 --allow-down 3 --set staged.release=2 "${WITHOUT_EXTRAS[@]}"
    rm -r sandbox/web-1/etc/app.password

    shop plan --sandbox sandbox --limit web-1,web-2 --set staged.release=2 "${WITHOUT_EXTRAS[@]}" -o "$output/plan.json"
    shop history --sandbox sandbox web-1 --all --format json >"$output/history.json"
    shop diff --save "$output/definition.json"
    cp -a sandbox "$output"
}

write_backup() {
    DEFINITION=backups shop apply --sandbox hosts
    mkdir backups
    "$output/../backup.sh" 'mkdir -m 750 /var/lib/wiki; echo page >/var/lib/wiki/start; echo row >/var/lib/table
        host-backup prepare; host-backup save'
    find backups -type d -empty -delete
    cp -a backups "$output"
}

# Release 2 replaces the secret and prunes a user. Release 4 rolls release 3 back. Release 5 reaches two hosts.
publish_releases() {
    local host
    # With the keys of simulated hosts, the tests can answer for these hosts.
    for host in "${HOSTS[@]}"; do
        shop lab exec "$host" -- sh -es "$(printf 'simulated %s None' "$host" | sha256sum | cut -c-64)" <<'END'
umask 077 && mkdir -p /var/lib/mesos-iac/pull
printf '{"key":"mesos-iac-private-key-1:%s","machine":"%s"}' $1 $(cat /etc/machine-id) >/var/lib/mesos-iac/pull/key.json
END
    done
    shop store init --lab
    shop enroll --lab
    shop enroll --lab --pool workers

    PASSWORD=Xk3vq8Tz-earlier shop publish --lab
    commit 'Remove the leaver'
    shop publish --lab "${WITHOUT_EXTRAS[@]}" --set staged.release=2 --prune
    commit 'Release a fault'
    shop publish --lab "${WITHOUT_EXTRAS[@]}" --set staged.release=3
    shop rollback --lab --note 'the fault'
    commit 'Correct the fault'
    shop publish --lab "${WITHOUT_EXTRAS[@]}" --set staged.release=5 --to web-1,web-2 --note 'staged release'
    shop halt --lab --reason 'slow pages'
    shop freeze --lab --reason 'winter sale'
}

write_fleet() {
    local site=$output/machines/shop.pull host
    for host in "${HOSTS[@]}"; do
        until shop status --lab --from store "$host" --format json | grep '"state":"paused"' >/dev/null ||
            [ "${PIPESTATUS[1]}" = 0 ]; do sleep 2; done
        shop lab exec "$host" -- systemctl stop mesos-iac-pull.timer
        shop lab exec "$host" -- sh -c 'while systemctl show -P ActiveState mesos-iac-pull | grep -q activ[ea]t; do sleep 0.2; done'
        mkdir -p "$output/hosts/$host"
        shop lab exec "$host" -- tar -c -C / --exclude={'*.copy',agents,current,previous,lock} var/lib/mesos-iac |
            tar -x -C "$output/hosts/$host"
    done
    fails_with 4 shop status --lab --from store --format json >status.json
    jq 'select(.event == "pull_release") | del(.traffic)' status.json >"$output/release.json"
    shop history --lab --from store --format json >"$output/history-in-store.json"

    mkdir "$output/machines"
    cp -a "$lab/pull/shop.pull" "$site"
    cp -a "$lab/pull/store" "$site/store"
    rm "$site/join-workers.sh"
    sed -i "s|$lab/pull/store|store|" "$site/site.json"
    # The agent has several megabytes, and no test starts it. `rollback` needs only its name.
    find "$site/store/objects" -size +1M -exec truncate -s 0 {} +
}

find "$output" -mindepth 1 ! -name store.sh -delete
write_sandboxes_of_examples
git init -q . && echo '*' >.git/info/exclude && commit 'Define the shop'
write_sandbox
write_backup
shop lab up
publish_releases
write_fleet
git bundle create -q "$output/commits.bundle" HEAD

# Git would obey a stored `.gitignore`, and drop empty directories. The tests undo these substitutions.
cd "$output"
find . -name .gitignore -execdir mv .gitignore dot-gitignore ';'
find . -type d -empty -exec touch {}/.empty ';'
