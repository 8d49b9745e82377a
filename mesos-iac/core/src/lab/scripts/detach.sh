# shellcheck shell=bash
# Runs the command in the arguments as a daemon.

# Wait until the caller has moved this process into the cgroup that tracks the daemon; the caller then sends a line. If
# the caller dies first, exit, so that no untracked daemon is left behind.
read -r || exit 1
# Close all inherited file descriptors except the standard streams. Otherwise the daemon would keep pipes and locks
# open, and the processes that wait for them would block until the daemon exits.
for file in /proc/$$/fd/*; do
    number=${file##*/}
    if ((number > 2)); then exec {number}>&-; fi
done
umask 022
exec setsid --fork "$@" </dev/null
