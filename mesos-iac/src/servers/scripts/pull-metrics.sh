# Prints the state of a host that pulls.
[ -e /etc/systemd/system/mesos-iac-pull.timer ] || exit 0
status=$(/usr/local/sbin/mesos-iac-agent status --format json)
echo "$status" | sed -n 's/.*"differences":\([0-9][0-9]*\).*/mesos_iac_agent_differences \1/p'
case $status in *'"problem":null'*) systemctl -q is-active mesos-iac-pull.timer ;; *) false ;; esac
echo "mesos_iac_agent_is_pulling $((! $?))"
case $status in *'"state":"failed"'* | *'"state":"reverted"'*) failed=1 ;; *) failed=0 ;; esac
echo "mesos_iac_agent_has_failed $failed"
