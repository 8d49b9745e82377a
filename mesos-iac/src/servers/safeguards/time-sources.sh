# Fails if the host has sources or clients of time that the role would drop.
# usage: ARE-SOURCES-DECIDED
if [ "$1" = true ]; then pattern='^(allow|refclock|peer) '; else pattern='^(allow|refclock|peer|pool|server) |^NTP=.'; fi
# DHCP clients and the images of clouds put their sources in these directories.
directories=$(sed -En 's/^(source|conf)dir +//p' /etc/chrony.conf /etc/chrony/chrony.conf 2>/dev/null)
lines=$({
    grep -RsE "$pattern" /etc/chrony.conf /etc/chrony /etc/ntp.conf /etc/ntpsec/ntp.conf $directories \
        /etc/systemd/timesyncd.conf /etc/systemd/timesyncd.conf.d /run/systemd/timesyncd.conf.d
    ! systemctl -q is-active systemd-timesyncd || grep -RsE "$pattern" /run/systemd/netif/state /dev/null
} | sed -E 's/[0-9a-z.]*(pool\.ntp\.org|ntp(-bootstrap)?\.ubuntu\.com)/@/g' | sort -u |
    grep -vE '\.(ucf|dpkg)-|:(pool|server) +@|:NTP=[@ ]*$')
head -qn 1 /etc/chrony.conf /etc/chrony/chrony.conf 2>/dev/null | grep -q 'Managed by mesos-iac' && exit 0
[ -n "$lines" ] || exit 0
printf '%s\n' 'the role would drop these settings:' "$lines"
echo 'list the sources in `servers.time.sources`; with `TimeServer`, a host serves only the hosts of the cluster'
exit 1
