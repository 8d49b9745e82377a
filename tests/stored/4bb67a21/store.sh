#!/bin/bash
# Writes `stored/` and the generated projects with the programs of the release, on real hosts of a lab. Run it once.
# usage: store.sh PROGRAMS AGENT
# PROGRAMS has `definitions` and `mesos-iac`. Needs root, the tools of a lab, restic and jq.
set -euo pipefail
if [ -z "${IS_ISOLATED:-}" ]; then
    exec unshare --uts env -u SUDO_USER IS_ISOLATED=1 USER=anna PASSWORD='$6$test:password' "$0" "$@"
fi
hostname controller
here=$(realpath "$(dirname "$0")") programs=$(realpath "$1") MESOS_IAC_AGENT=$(realpath "$2")
export MESOS_IAC_AGENT MESOS_IAC_LAB_DIR=${MESOS_IAC_LAB_DIR:-/var/lib/mesos-iac-lab}
output=$here/stored lab=$MESOS_IAC_LAB_DIR/cluster-shop work=$(mktemp -d) && cd "$work"
shop() { "$programs/definitions" "$@"; }
fails_with() { "${@:2}" && return 1 || [ $? = "$1" ]; }
trap 'shop lab down; rm -r "$work"' EXIT

write_projects() {
    for host in 1 2; do
        shop lab exec web-$host -- sh -es $host "$(cat "$here/examples/templates/anna.pub")" <<'END'
useradd -m -s /bin/bash -G adm anna
install -d -o anna -g anna -m 700 /home/anna/.ssh
echo "$2" | install -o anna -g anna -m 600 /dev/stdin /home/anna/.ssh/authorized_keys
echo 'anna ALL=(ALL) ALL' | install -m 440 /dev/stdin /etc/sudoers.d/anna
echo '15 3 * * * /usr/local/bin/wiki --clean' | crontab -
printf '#!/bin/sh\nexec sleep infinity\n' | install /dev/stdin /usr/local/bin/wiki
printf 'name = web-%s\nlisten = 192.0.2.%s\nworkers = %s\nroot = /srv/wiki\n' $1 $1 $(($1 * 4)) >/etc/wiki.conf
printf '[Service]\nExecStart=/usr/local/bin/wiki /etc/wiki.conf\n\n[Install]\nWantedBy=multi-user.target\n' >/etc/systemd/system/wiki.service
systemctl enable --now wiki
mkdir -p /srv/wiki && for page in $(seq 6); do echo "page $page" >/srv/wiki/$page.html; done
ln -s /srv/wiki /opt/wiki
echo '192.0.2.9 storage' >>/etc/hosts
apt-mark hold curl
[ $1 = 1 ] || echo 'the second host' >>/etc/issue
END
    done
    local origin=(--git https://example.org/mesos-iac) project
    ip netns exec "mesos-iac-$(printf %s "$lab" | sha256sum | cut -c-8)" \
        "$programs/mesos-iac" import hosts root@192.0.2.{1,2} --into from_hosts "${origin[@]}" \
        --ssh-config none --identity "$lab/controller/id_ed25519" --known-hosts "$lab/known_hosts" || [ $? = 3 ]
    fails_with 3 "$programs/mesos-iac" import ansible "$here/../../imported/ansible-project" --into from_ansible "${origin[@]}"
    "$programs/mesos-iac" new new_cluster "${origin[@]}"
    "$programs/mesos-iac" new new_role --role "${origin[@]}"
    for project in from_hosts from_ansible new_cluster new_role; do
        rm -rf "$here/projects/$project" $project/{.git*,.cargo,Cargo.*}
        cp -r $project "$here/projects"
    done
}

# The lab has no option for the key of an approver, so the site holds one key at a time.
approve_as() {
    local private=$lab/pull/shop.pull/private
    cp "$output/approvers/$1" "$private/$(basename "$(jq -r .key_file "$1.json")")"
    fails_with 3 shop approve --lab --format json >"$output/proposal.json"
    shop approve --lab "$(jq -r .code "$output/proposal.json")"
    rm "$private"/approver-*
}

write_fleet() {
    local approvers=() site=$output/machines/shop.pull name host
    # With the keys of simulated hosts, the tests can answer for these hosts.
    for host in web-1 web-2; do
        shop lab exec $host -- sh -es "$(printf 'simulated %s None' $host | sha256sum | cut -c-64)" <<'END'
umask 077 && mkdir -p /var/lib/mesos-iac/pull
printf '{"key":"mesos-iac-private-key-1:%s","machine":"%s"}' $1 $(cat /etc/machine-id) >/var/lib/mesos-iac/pull/key.json
END
    done
    shop store init --lab
    shop enroll --lab
    shop enroll --lab --pool workers
    shop store rotate workers --lab
    shop publish --lab

    mkdir -p "$output"/{approvers,machines}
    for name in ben cleo; do
        shop approve --lab --new-key --format json >$name.json
        mv "$(jq -r .key_file $name.json)" "$output/approvers/$name"
        approvers+=(--approver "$name=$(jq -r .public_key $name.json)")
    done
    shop store approvals --lab "${approvers[@]}" --needed 2 --for 'not web-1'
    fails_with 3 shop publish --lab --set shop.release=2 --set shop.has_extra=false --prune --note 'approved release'
    approve_as ben
    approve_as cleo
    shop promote --lab '*'

    # The last release has reached its stage, and has one of two approvals.
    shop publish --lab --to web-1 --set shop.release=3 --set shop.has_extra=false --note 'staged release'
    approve_as ben
    shop freeze --lab --reason 'winter sale'

    for host in web-1 web-2; do
        until shop status --lab --from store $host --format json | grep '"state":"paused"' >/dev/null; do sleep 2; done
        shop lab exec $host -- systemctl stop mesos-iac-pull.timer
        shop lab exec $host -- sh -c 'while systemctl show -P ActiveState mesos-iac-pull | grep -q activ[ea]t; do sleep 0.2; done'
        mkdir -p "$output/hosts/$host"
        shop lab exec $host -- tar -c -C / --exclude={'*.copy',current,previous,lock} var/lib/mesos-iac/pull | tar -x -C "$output/hosts/$host"
    done
    shop status --lab --from store --format json | jq 'select(.event == "pull_release") | del(.traffic)' >"$output/release.json"
    cp -a "$lab/pull/shop.pull" "$site"
    cp -a "$lab/pull/store" "$site/store"
    rm "$site/join-workers.sh"
    sed -i "s|$lab/pull/store|store|" "$site/site.json"
    # The agent has several megabytes, and no test starts it. `rollback` needs only its name.
    find "$site/store/objects" -size +1M -exec truncate -s 0 {} +
}

# web-1 has the first version of a file, and an earlier secret. web-2 has a pending restart.
write_sandbox() {
    mkdir -p sandbox/web-1/etc && echo 'written by hand' >sandbox/web-1/etc/motd
    PASSWORD=Xk3vq8Tz-earlier shop apply --sandbox sandbox
    shop apply --sandbox sandbox
    rm sandbox/web-2/etc/app.extra && mkdir -p sandbox/web-2/etc/app.extra/obstacle
    fails_with 4 shop apply --sandbox sandbox --limit web-2 --set shop.release=2
    rm -r sandbox/*/.mesos-iac/state/history
    cp -a sandbox "$output"
    shop diff --save "$output/definition.json"
}

# Only a real host keeps the last working files of a service whose restart is pending.
write_fallback() {
    shop apply --lab --limit web-1
    shop lab exec web-1 -- sh -c 'rm /etc/app.extra && mkdir -p /etc/app.extra/obstacle'
    fails_with 4 shop apply --lab --limit web-1 --set shop.release=2
    shop lab exec web-1 -- cat /var/lib/mesos-iac/fallbacks-1.json >"$output/fallbacks-1.json"
    shop lab exec web-1 -- rm -r /etc/app.extra
}

write_backup() {
    DEFINITION=backups shop apply --sandbox hosts
    mkdir backups
    "$here/backup.sh" 'mkdir -m 750 /var/lib/wiki; echo page >/var/lib/wiki/start; echo row >/var/lib/table
        host-backup prepare; host-backup save'
    find backups -type d -empty -delete
    cp -a backups "$output"
}

rm -rf "$output" && mkdir "$output"
write_sandbox
write_backup
shop lab up
write_projects
write_fallback
write_fleet

# The same substitutions as in cf2cff53/store.sh.
cd "$output"
find . -name .gitignore -execdir mv .gitignore dot-gitignore ';'
find . -type d -empty -exec touch {}/.empty ';'
find . -type l -exec sh -c 'readlink -n "$0" >"$0.link" && rm "$0"' {} ';'
