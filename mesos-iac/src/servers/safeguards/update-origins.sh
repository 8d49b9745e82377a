# Fails if the role would end the reboots after updates.
# usage: FILE ARE-REBOOTS-DECIDED
command -v apt-config >/dev/null && ! grep -qs 'Managed by mesos-iac' "$1" || exit 0
eval "$(apt-config shell reboots Unattended-Upgrade::Automatic-Reboot/b)"
if [ "${reboots-}" = true ] && [ "$2" != true ]; then
    echo 'the host reboots after updates, which the role would end; set `servers.updates.reboots`'
    exit 1
fi
