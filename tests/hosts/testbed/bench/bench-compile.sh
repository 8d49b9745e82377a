#!/bin/bash
# Measures how long a definition of 1,000 hosts with 100 resources each takes to compile, and compares it with the same
# benchmark of another commit. The runs alternate. The last line of the output is the result.
#
# usage: bench-compile.sh COMMIT
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../../.."
readonly ROUNDS=7 COMMIT=${1:?usage: bench-compile.sh COMMIT}

SCRATCH=$(mktemp -d)
trap 'rm -rf "$SCRATCH"' EXIT
mkdir "$SCRATCH/source"
git archive "$COMMIT" | tar -x -m -C "$SCRATCH/source"

# usage: build NAME DIRECTORY
build() {
    local program
    program=$(cargo bench --quiet --no-run --manifest-path "$2/Cargo.toml" --target-dir target/bench-compile \
        -p mesos-iac --bench engine --message-format json-render-diagnostics |
        sed -n 's/.*"executable":"\([^"]*\/engine-[^"]*\)".*/\1/p')
    cp "$program" "$SCRATCH/$1"
    # Cargo gives both copies of a crate the same name, and could take one for the other.
    cargo clean --quiet --release --target-dir target/bench-compile -p mesos-iac -p mesos-iac-core -p mesos-iac-macros
}

median() {
    sort -n "$SCRATCH/$1.times" | sed -n "$((ROUNDS / 2 + 1))p"
}

build reference "$SCRATCH/source"
build current .
for _ in $(seq $ROUNDS); do
    for name in reference current; do
        CRITERION_HOME=$SCRATCH/criterion "$SCRATCH/$name" --bench compile/1000x100 2>/dev/null |
            sed -n 's/^benches: compile of 1000 hosts.*: \([0-9.]*\) s (.*/\1/p' >>"$SCRATCH/$name.times"
    done
done
awk -v current="$(median current)" -v reference="$(median reference)" -v commit="$COMMIT" \
    'BEGIN { printf "compile: %s s, %.2f times as long as %s s on %s\n", current, current / reference, reference, commit }'
