# shellcheck shell=bash
# Runs a lab host with systemd-nspawn, in the cgroups that $CGROUPS lists. When the host reboots, systemd-nspawn exits
# with code 133, and this script starts it again.
read -ra groups <<<"$CGROUPS"
while mkdir -p "${groups[@]}"; do
    (
        for group in "${groups[@]}"; do echo "$BASHPID" >"$group/cgroup.procs" || exit; done
        exec systemd-nspawn "$@"
    )
    code=$?
    echo "---- the host exited with code $code"
    ((code == 133)) || break
    find "${groups[@]}" -depth -type d -delete
done
