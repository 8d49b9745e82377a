# shellcheck shell=bash
# Runs the arguments as a daemon.

# The caller sends a line after it has moved this process to a cgroup. A killed caller leaves no untracked process.
read -r || exit 1
# An inherited pipe or lock would block the caller's parents while the daemon runs.
for file in /proc/$$/fd/*; do
    number=${file##*/}
    if ((number > 2)); then exec {number}>&-; fi
done
umask 022
exec setsid --fork "$@" </dev/null
