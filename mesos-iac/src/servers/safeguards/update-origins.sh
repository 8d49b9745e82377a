# Fails if the host installs updates from origins that the role would drop, or if the role would end its reboots.
# usage: FILE ARE-REBOOTS-DECIDED DECLARED-ORIGIN...
command -v apt-config >/dev/null && ! grep -qs 'Managed by mesos-iac' "$1" || exit 0
eval "$(apt-config shell reboots Unattended-Upgrade::Automatic-Reboot/b)"
if [ "${reboots-}" = true ] && [ "$2" != true ]; then
    echo 'the host reboots after updates, which the role would end; set `servers.updates.reboots`'
    exit 1
fi
shift 2
of_debian='origin=Debian,codename=\$\{distro_codename\}(-security)?,label=Debian(-Security)?'
of_ubuntu='\$\{distro_id\}(ESM|ESMApps)?:\$\{distro_codename\}(-(apps-|infra-)?security)?'
origins=$(apt-config dump --format '%v%n' Unattended-Upgrade::Origins-Pattern Unattended-Upgrade::Allowed-Origins |
    grep -vxE "|$of_debian|$of_ubuntu" | grep -vxF "$(printf '%s\n' - "$@")")
[ -n "$origins" ] || exit 0
printf '%s\n' 'the host also installs updates from these origins; list them in `servers.updates.origins`:' "$origins"
exit 1
