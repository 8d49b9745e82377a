# Asks the running SSH server for its ports, its options and its methods of login.
# usage: UNIT CONFIG LOGIN
unit=$1 config=$2 login=$3
pid=$(systemctl show -p MainPID --value "$unit")
if systemctl -q is-active "$unit.socket"; then
    listeners=$(systemctl show -p Listen --value "$unit.socket" | sed -n 's/^\(.*\):\([0-9]*\) (Stream)$/\2/p')
    advice="set \`ListenStream=\` in a drop-in of $unit.socket, and restart that unit"
elif [ "${pid:-0}" != 0 ]; then
    inodes=$(ls -l "/proc/$pid/fd" | sed -n 's/.*socket:\[\([0-9]*\)\]/\1/p' | xargs)
    listeners=$(cat /proc/net/tcp /proc/net/tcp6 2>/dev/null |
        awk -v own=" $inodes " '$4 == "0A" && index(own, " " $10 " ") { sub(/.*:/, "0x", $2); print $2 }' |
        xargs -r printf '%d\n')
    advice="remove the other \`Port\` and \`ListenAddress\` lines in /etc/ssh and restart $unit, or list their ports in \`servers.ssh.ports\`"
else
    exit 0
fi
ports=$(echo "$listeners" | sort -nu | xargs)
if grep -qiE '^(Port|ListenAddress) ' "$config"; then
    declared=$(/usr/sbin/sshd -T -f "$config" | sed -n 's/^listenaddress .*:\([0-9]*\).*/\1/p' | sort -nu | xargs)
    if [ "$ports" != "$declared" ]; then
        echo "the server listens on port ${ports:-none} instead of $declared; $advice"
        exit 1
    fi
fi
if [ "${pid:-0}" != 0 ]; then
    for keyword in $(tr '\0' ' ' <"/proc/$pid/cmdline" | grep -oE -- ' -o *[A-Za-z0-9]+' | sed 's/ -o *//'); do
        if grep -qi "^$keyword " "$config"; then
            echo "the command line of the server overrides $keyword; remove that option from its unit or /etc/default/ssh, and restart $unit"
            exit 1
        fi
    done
fi
grep -qix 'PasswordAuthentication no' "$config" && command -v ssh >/dev/null || exit 0
methods=$(ssh -n -F /dev/null -o BatchMode=yes -o ConnectTimeout=5 -o PreferredAuthentications=none \
    -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o GlobalKnownHostsFile=/dev/null \
    -p "${ports%% *}" -l "$login" 127.0.0.1 true 2>&1 | sed -n 's/.*Permission denied (\(.*\)).*/\1/p')
case $methods in *password*)
    echo "the running server still accepts passwords; remove the \`Match\` block or option that allows them, and restart $unit"
    exit 1
esac
