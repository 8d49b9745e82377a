# Fails if a daemon of the Prometheus project has flags that the role would drop or change.
# usage: UNIT ADVICE DECIDED-NAMES NEW-FLAG...
unit=$1 advice=$2 decided=" $3 "
shift 3
set -f
new=" $* "
pid=$(systemctl show -p MainPID --value "$unit")
if [ "${pid:-0}" != 0 ]; then
    old=$(tr '\0' '\n' <"/proc/$pid/cmdline" | tail -n +2)
else
    old=$(ARGS=; [ ! -f "/etc/default/$unit" ] || . "/etc/default/$unit"; printf '%s\n' $ARGS)
fi
# A value can be a word of its own.
lost=$(printf '%s\n' "$old" | awk 'NF { printf (/^-/ ? "\n%s" : "=%s"), $0 } END { print "" }' | tr -d "\"'" |
    sed 's/retention=/retention.time=/; s/=0\.0\.0\.0:/=:/; s|/$||' | while read -r flag; do
    name=${flag%%=*}
    case $new in *" $flag "*) continue ;; esac
    case $decided in *" $name "*) continue ;; esac
    printf '%s' "${flag:+ $flag}"
done)
[ -n "$lost" ] || exit 0
echo "$unit has flags that the role would drop:$lost"
case $lost in *retention*) echo 'older samples would be deleted: set `servers.prometheus.retention`' ;; esac
echo "$advice"
exit 1
