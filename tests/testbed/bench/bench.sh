#!/bin/bash
# Measures how long `apply` takes for the reference workload, compared with only connecting to the same hosts. Creates
# the hosts and removes them afterwards. Must run as root, after `tests/images/install.sh`.
#
# usage: bench.sh [FIGURE [GROUP...]]
#
# FIGURE selects the measurement:
#
#   ten       on ten hosts: first runs, runs after an edit of the definition, and runs that change nothing (default)
#   hundred   on 100 hosts: runs that change nothing
#   edit      on six hosts: the time to rebuild the program and run `plan` after an edit of its source code. Uses a
#             debug build and no separate agent
#   kinds     runs that change nothing, with 1,000 resources of many kinds, compared with 1,000 files. Each GROUP names
#             a workload of tests/clusters/kind_workload.rs. If BENCH_BUILD names a directory, uses the programs
#             `clusters` and `fleet` from that directory, and no separate agent
set -euo pipefail
HERE=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
cd "$HERE/../../.."
readonly FIGURE=${1:-ten} SOURCE=$HERE/reference_workload.rs
# Number of times that a first run and an edit are measured. Each first run needs a reset of the hosts.
readonly FIRST_RUNS=3 EDITS=7

case $FIGURE in
    ten | edit) HOSTS=(bench-0-{0..9}) ;;
    kinds) HOSTS=(bench-files bench-kinds) ;;
    hundred)
        HOSTS=(bench-2-{0..99})
        export BENCH_RACK=2
        ;;
    *)
        sed -n '/^# usage/,/^set/ s/^# \{0,1\}//p' "$HERE/bench.sh" >&2
        exit 1
        ;;
esac

testbed() {
    "$TESTBED" "$@" </dev/null
}

# Runs a build and prints the path of its executable.
executable_of() {
    "$@" --quiet --message-format json-render-diagnostics | sed -n 's/.*"executable":"\([^"]*\)".*/\1/p' | tail -n 1
}

# Arguments: LABEL STATUS COMMAND...
measure() {
    testbed controller "$FLEET" time "$SCRATCH/samples" "$@"
}

# Like `measure`, but waits first, because systemd allows a service only five starts in ten seconds.
measure_restart() {
    sleep 2.5
    measure "$@"
}

build_optimized() {
    PROGRAM=$(executable_of cargo build --release --example "${1:-reference_workload}")
    FLEET=$(executable_of cargo bench --bench fleet --no-run)
    AGENT=$(executable_of cargo agent)
    OPTIONS+=(--agent "$AGENT")
    APPLY=("$PROGRAM" apply "${OPTIONS[@]}")
}

reset_but_keep_agent() {
    testbed reset "${HOSTS[@]}"
    # `plan` uploads the agent and changes nothing else.
    testbed controller "$PROGRAM" plan "${OPTIONS[@]}" >/dev/null
}

compare() {
    testbed controller "${APPLY[@]}" >/dev/null
    testbed controller "$FLEET" compare "$SCRATCH/samples" "$ADDRESSES" "${APPLY[@]}"
}

figure_ten() {
    build_optimized
    for ((run = 1; run <= FIRST_RUNS; run++)); do
        if ((run > 1)); then testbed reset "${HOSTS[@]}"; fi
        measure 'first run, with upload of the agent' 0 "${APPLY[@]}"
        reset_but_keep_agent
        measure 'first run' 0 "${APPLY[@]}"
        reset_but_keep_agent
        measure 'first run, service not watched' 0 "${APPLY[@]}" --set watch=false
    done
    for ((run = 1; run <= EDITS; run++)); do
        measure_restart 'edited definition' 2 "${APPLY[@]}" --detailed-exitcode --set "rev=1$run"
        measure_restart 'edited definition, service not watched' 2 "${APPLY[@]}" --detailed-exitcode --set "rev=2$run" \
            --set watch=false
        measure_restart 'B with `systemctl restart`' 0 "$FLEET" ssh "$ADDRESSES" 'systemctl restart mesos-slave'
        measure 'B with `systemctl daemon-reload`' 0 "$FLEET" ssh "$ADDRESSES" 'systemctl daemon-reload'
    done
    compare
}

figure_hundred() {
    build_optimized
    compare
}

# Arguments: HOST GROUP
# Deletes the state of earlier runs from HOST, and applies the workload GROUP. Sets RUN to the command for a second run.
first_run() {
    testbed inputs | grep -A 1 -- "$1" >"$SCRATCH/$1.toml"
    testbed exec "$1" -- rm -rf /var/lib/mesos-iac
    RUN=(env CLUSTER=kind_workload BENCH_PASSWORD=bench-password "BENCH_HOST=$1" "BENCH_GROUP=$2" "$PROGRAM" apply --inputs "$SCRATCH/$1.toml" "${OPTIONS[@]:2}")
    quietly testbed controller "${RUN[@]}"
    RUN+=(--detailed-exitcode)
}

quietly() {
    "$@" >"$SCRATCH/output" 2>&1 || { cat "$SCRATCH/output" >&2 && exit 1; }
}

# Measures the workload of each group. All groups share one host and leave their files and other objects on it, so `mix`
# comes first, while the host is still clean. `firewalld` comes last, because it replaces ufw.
figure_kinds() {
    local group files groups=(mix local edits accounts trees machine packages languages git postgres mysql ufw containers http firewalld)
    if (($# > 0)); then groups=("$@"); fi
    if [[ -n ${BENCH_BUILD-} ]]; then
        PROGRAM=$BENCH_BUILD/clusters FLEET=$BENCH_BUILD/fleet
    else
        build_optimized clusters
    fi
    testbed exec bench-files -- mkdir /etc/bench
    quietly testbed exec bench-kinds -- bash -c "$(cat "$HERE/bench-kinds-host.sh")"
    first_run bench-files files
    files=("${RUN[@]}")
    printf '%-44s %7s %7s %7s %7s\n' 'seconds for a second run; limit: 1.5 x files' min median max 'x files'
    for group in "${groups[@]}"; do
        if [[ $group == firewalld ]]; then
            quietly testbed exec bench-kinds -- sh -c \
                'ufw disable && apt-get install -y --no-install-recommends firewalld && systemctl start firewalld'
        fi
        first_run bench-kinds "$group"
        testbed controller "$FLEET" ratio "$group" "${files[@]}" -- "${RUN[@]}"
    done
}

# Builds the program and runs it on six hosts. The program runs from the scratch directory, so that it does not find the
# agent that `cargo agent` built.
build_and_run() {
    cp "$(executable_of cargo build --example reference_workload)" "$SCRATCH/program"
    testbed controller "$SCRATCH/program" "$1" "${OPTIONS[@]}" --limit 'bench-0-[0-5]' >"$SCRATCH/output" 2>&1 ||
        { cat "$SCRATCH/output" >&2 && exit 1; }
}

figure_edit() {
    local start
    build_and_run apply
    cp "$SOURCE" "$SCRATCH/source"
    for ((run = 1; run <= EDITS; run++)); do
        sed "s/\"MesosCluster\"/\"Edited$run\"/" "$SCRATCH/source" >"$SOURCE"
        start=${EPOCHREALTIME/[.,]/}
        build_and_run plan
        echo $((${EPOCHREALTIME/[.,]/} - start)) >>"$SCRATCH/samples"
        grep -q "Edited$run" "$SCRATCH/output"
    done
    sort -n "$SCRATCH/samples" |
        awk -v edits=$EDITS 'NR == (edits + 1) / 2 { printf "edit, build and plan: %.1f s (median of %d)\n", $1 / 1e6, edits }'
}

clean_up() {
    if [[ -e $SCRATCH/source ]]; then cp "$SCRATCH/source" "$SOURCE"; fi
    testbed down "${HOSTS[@]}"
    rm -rf "$SCRATCH"
}

TESTBED=$(executable_of cargo build --example testbed)
existing=$(testbed list | awk '/^bench-/ { printf " %s", $1 }')
if [[ -n $existing ]]; then
    echo "bench: hosts of another benchmark exist: run 'cargo testbed down$existing' first" >&2
    exit 1
fi
SCRATCH=$(mktemp -d)
touch "$SCRATCH/samples"
trap clean_up EXIT
testbed up "${HOSTS[@]}"
# Exports the paths of the SSH key and the known hosts.
set -a
eval "$(testbed env)"
set +a
testbed list | awk -F '\t' '/^bench-/ { printf "[host.%s]\naddress = \"%s\"\n", $1, $2 }' >"$SCRATCH/inputs.toml"
ADDRESSES=$(testbed list | awk -F '\t' '/^bench-/ { print $2 }' | paste -s -d ,)
OPTIONS=(--inputs "$SCRATCH/inputs.toml" --known-hosts "$MESOS_IAC_TESTBED_KNOWN_HOSTS" --identity "$MESOS_IAC_TESTBED_KEY")
"figure_$FIGURE" "${@:2}"
