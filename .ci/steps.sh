# shellcheck shell=bash
# Runs the steps of `.ci/run`, and records their times and results in $SCRATCH/times. A step is a name and a command. It
# ends at its first failing command.

# Process IDs of the background steps.
background_jobs=()

# Prints the processor seconds that the whole machine has used since its boot.
machine_seconds() {
    awk -v ticks="$(getconf CLK_TCK)" '/^cpu / { print int(($2 + $3 + $4 + $7 + $8) / ticks) }' /proc/stat
}

# usage: step NAME COMMAND...
# Records the processor time of the command and its child processes.
step() {
    local name=$1 began=$SECONDS machine_before TIMEFORMAT='%0U %0S' file status user system seconds result=ok
    shift
    file=$(mktemp -p "$SCRATCH") machine_before=$(machine_seconds)
    printf '\n== %s\n' "$name"
    # In a condition such as `|| status=$?`, bash would ignore `set -e` in the whole step. Without the inner
    # braces, a failing function would make `time` print to the step's output.
    set +e
    { time { (set -e && "$@") 2>&3 3>&-; }; } 3>&2 2>"$file"
    status=$?
    set -e
    read -r user system < <(tail -n 1 "$file")
    seconds=$((user + system))
    if [ -n "${COUNTS_WHOLE_MACHINE-}" ]; then seconds=$(($(machine_seconds) - machine_before)); fi
    [ "$status" -eq 0 ] || result=FAILED
    printf '%-34s %7d %9d  %s\n' "$name" $((SECONDS - began)) "$seconds" "$result" >>"$SCRATCH/times"
    printf '== %s: %s after %d s, with %d processor seconds\n' "$name" "$result" $((SECONDS - began)) "$seconds"
}

# Like `step`, but records the processor time of the whole machine, because test hosts are not child processes. No
# background step may run at the same time.
step_on_hosts() {
    COUNTS_WHOLE_MACHINE=true step "$@"
}

# usage: start_in_background NAME FUNCTION [NAME FUNCTION]...
# Runs steps one after the other, with a low priority, in their own process group.
start_in_background() {
    local log
    log=$(mktemp -p "$SCRATCH" --suffix .log)
    set -m
    (
        set +m
        # The value is absolute, and only root may raise a priority that is already lower.
        if (($(nice) < 10)); then renice -n 10 "$BASHPID" >/dev/null; fi
        while [ $# -gt 0 ]; do
            step "$1" "$2"
            shift 2
        done
    ) </dev/null >"$log" 2>&1 &
    background_jobs+=("$!")
    set +m
}

# Waits for the background steps, and prints their output.
wait_for_background() {
    local log job
    for job in "${background_jobs[@]}"; do
        wait "$job" || printf '%-34s %7d %9d  FAILED\n' 'background steps' 0 0 >>"$SCRATCH/times"
    done
    background_jobs=()
    for log in "$SCRATCH"/*.log; do
        [ -e "$log" ] || continue
        grep -v '^ *\(Checking\|Compiling\|Documenting\|Downloaded\) ' "$log" || true
        rm "$log"
    done
}

stop_background() {
    local job
    for job in $(jobs -pr); do kill -- "-$job" || true; done
    wait_for_background
}

stop_after_failure() {
    if grep -q 'FAILED$' "$SCRATCH/times"; then exit 1; fi
}

print_times() {
    touch "$SCRATCH/times"
    printf '\n%-34s %7s %9s\n' step seconds processor
    cat "$SCRATCH/times"
    awk -v elapsed="$SECONDS" '{ sum += $(NF - 1) } END { printf "%-34s %7d %9d\n", "whole run", elapsed, sum }' "$SCRATCH/times"
}
