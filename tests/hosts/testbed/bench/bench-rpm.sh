#!/bin/bash
# Measures an `apply` that changes nothing on ten rpm hosts, and compares it with the same workload on ten Debian hosts.
# Creates the hosts and removes them afterwards. The last line of the output is the result.
#
# usage: bench-rpm.sh        (as root, after `tests/hosts/images/install.sh`)
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../../.."
readonly ROUNDS=31

testbed() {
    cargo testbed "$@" </dev/null
}

if [[ $(testbed list) == *bench-* ]]; then
    echo "bench: hosts named bench-… exist: remove them with 'cargo testbed down NAME...' first" >&2
    exit 1
fi
PROGRAM=$(cargo build --quiet --profile bench --example reference_workload --message-format json-render-diagnostics |
    sed -n 's/.*"executable":"\([^"]*\)".*/\1/p' | tail -n 1)
SCRATCH=$(mktemp -d)
trap 'testbed down bench-{0,1}-{0..9}; rm -rf "$SCRATCH"' EXIT
testbed up bench-0-{0..9} bench-1-{0..9}:rocky9
eval "$(testbed env)"

# Applies the workload to the Debian hosts (rack 0) or the rpm hosts (rack 1), and prints the duration in microseconds.
apply() {
    local rack=$1 start=${EPOCHREALTIME/[.,]/}
    BENCH_RACK=$rack nsenter --net="/run/netns/$MESOS_IAC_TESTBED_NETNS" "$PROGRAM" apply --inputs "$SCRATCH/$rack.toml" \
        --known-hosts "$MESOS_IAC_TESTBED_KNOWN_HOSTS" --identity "$MESOS_IAC_TESTBED_KEY" "${@:2}" >"$SCRATCH/log" 2>&1 ||
        { cat "$SCRATCH/log" >&2 && exit 1; }
    echo $((${EPOCHREALTIME/[.,]/} - start))
}

median() {
    sort -n "$SCRATCH/$1.samples" | sed -n "$(((ROUNDS + 1) / 2))p"
}

# Real hosts have a dnf history, and each run takes time to read it. Install a package to create such a history.
for host in bench-1-{0..9}; do testbed exec "$host" -- dnf --assumeyes install httpd-like >/dev/null 2>&1; done
for rack in 0 1; do
    testbed inputs | grep --no-group-separator -A 1 "bench-$rack-" >"$SCRATCH/$rack.toml"
    apply "$rack" >/dev/null
done
for ((round = 0; round < ROUNDS; round++)); do
    for rack in 0 1; do apply "$rack" --detailed-exitcode >>"$SCRATCH/$rack.samples"; done
done
awk -v debian="$(median 0)" -v rpm="$(median 1)" -v rounds=$ROUNDS 'BEGIN {
    printf "nothing to do: rpm hosts take %.2f x as long as Debian hosts (%.3f s, %.3f s, medians of %d)\n",
        rpm / debian, rpm / 1e6, debian / 1e6, rounds }'
