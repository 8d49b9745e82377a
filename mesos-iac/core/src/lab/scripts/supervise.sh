# shellcheck shell=bash
# Runs systemd-nspawn in the cgroups $CGROUPS, and again after each reboot, which has the exit code 133.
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
