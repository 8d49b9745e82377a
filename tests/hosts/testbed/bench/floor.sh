#!/bin/bash
# Prints the least work that brings a host to the state of the reference workload, as a shell script for
# `fleet ssh ADDRESSES SCRIPT`. The script checks nothing, keeps no state, and replaces no file atomically.
#
# usage: floor.sh first | edit REV | nothing | undo
#
# SERVICES sets the number of services. `undo` is not measured: it prepares the next first run.
set -euo pipefail
readonly CASE=${1:?case} REV=${2:-1}
UNITS=mesos-slave
for ((number = 1; number < ${SERVICES:-1}; number++)); do UNITS+=" mesos-slave-$number"; done
DIRECTORIES='/etc/mesos /etc/mesos-slave /etc/mesos-slave/attributes /var/lib/mesos /var/log/mesos'
TREE=$(mktemp -d)
trap 'rm -rf "$TREE"' EXIT
umask 022

write_flags() {
    mkdir -p "$TREE/etc/mesos-slave"
    for number in {0..49}; do
        {
            printf '# flag %d of MesosCluster\nzk://198.18.0.11:2181/mesos\nrev=%d\n' "$number" "$REV"
            for line in {0..19}; do echo "line $line $number"; done
            echo
        } >"$TREE/etc/mesos-slave/flag$number"
    done
}

write_unit_and_job() {
    mkdir -p "$TREE/etc/systemd/system" "$TREE/etc/cron.d"
    for unit in $UNITS; do
        printf '%s\n' '[Unit]' 'Description=Mesos slave of MesosCluster' 'After=network.target' '[Service]' \
            'ExecStart=/bin/sleep infinity' 'Restart=on-failure' '[Install]' 'WantedBy=multi-user.target' \
            >"$TREE/etc/systemd/system/$unit.service"
    done
    echo '* * * * * root /bin/true' >"$TREE/etc/cron.d/bridge"
}

# `fleet ssh` gives the script no input, so the archive is part of the script.
print_unpack() {
    local archive
    archive=$(cd "$TREE" && find etc -type f | sort | tar -cz --owner=0 --group=0 -T - | base64 -w 0)
    echo "echo $archive | base64 -d | tar -xz -C /"
}

case $CASE in
    first)
        write_flags
        write_unit_and_job
        echo 'set -e'
        echo 'useradd --system --shell /usr/sbin/nologin mesos'
        echo "install -d -o mesos -m 0755 $DIRECTORIES"
        print_unpack
        # One process: it enables the units, reloads systemd once, and starts the services.
        echo "exec systemctl --quiet enable --now $UNITS"
        ;;
    edit)
        write_flags
        echo 'set -e'
        print_unpack
        echo "exec systemctl restart $UNITS"
        ;;
    nothing) echo true ;;
    undo)
        echo "systemctl stop 'mesos-slave*'; systemctl reset-failed"
        echo 'find /etc/systemd/system -name "mesos-slave*" -delete'
        echo "rm -rf $DIRECTORIES /etc/cron.d/bridge /home/mesos /var/spool/cron/crontabs/root"
        echo 'userdel mesos 2>/dev/null'
        echo 'exec systemctl daemon-reload'
        ;;
    *) exit 2 ;;
esac
