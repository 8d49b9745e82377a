# Fails if the host has sources or clients of time that the role would drop.
# usage: ARE-SOURCES-DECIDED
if [ "$1" = true ]; then pattern='^(allow|refclock|peer) '; else pattern='^(allow|refclock|peer|server) |^NTP=.'; fi
lines=$(grep -rsE "$pattern" /etc/chrony.conf /etc/chrony /etc/ntp.conf /etc/ntpsec/ntp.conf \
    /etc/systemd/timesyncd.conf /etc/systemd/timesyncd.conf.d | grep -vE '\.(ucf|dpkg)-|pool\.ntp\.org')
head -qn 1 /etc/chrony.conf /etc/chrony/chrony.conf 2>/dev/null | grep -q 'Managed by mesos-iac' && exit 0
[ -n "$lines" ] || exit 0
printf '%s\n' 'the role would drop these settings:' "$lines"
echo 'set `servers.time.sources`; for a host that serves time, use `TimeServer`'
exit 1
