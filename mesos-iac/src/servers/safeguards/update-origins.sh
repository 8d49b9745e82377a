# Fails if the host installs updates from origins that the role would drop.
# usage: DECLARED-ORIGIN...
command -v apt-config >/dev/null || exit 0
origins=$(apt-config dump --format '%v%n' Unattended-Upgrade::Origins-Pattern Unattended-Upgrade::Allowed-Origins |
    grep -vE '^$|^origin=(Debian|Ubuntu\*?),|^\$\{distro_id\}(ESM|ESMApps)?:' | grep -vxF "$(printf '%s\n' - "$@")")
[ -n "$origins" ] || exit 0
printf '%s\n' 'the host also installs updates from these origins; list them in `servers.updates.origins`:' "$origins"
exit 1
