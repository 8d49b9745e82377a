#!/bin/bash
# Compares the processor time and the memory of `publish` and `status` with those of another commit, for 10,000
# simulated hosts. Exits with 1 if a ratio exceeds 1.1.
#
# usage: bench-pull.sh [COMMIT [HOSTS]]    the default commit is release 0.1.3
set -euo pipefail
cd "$(dirname "$0")/../../../.."
commit=$(git rev-parse --short=8 "${1:-4bb67a21}")
old=$(realpath -m "${CARGO_TARGET_DIR:-target}/tmp/releases/$commit")

# The files get the time of the commit, so unpacking them again causes no rebuild.
mkdir -p "$old"
git archive "$commit" | tar -x -C "$old"
reference=$(cd "$old" && CARGO_TARGET_DIR=$old/target cargo bench --quiet --bench pull --no-run --message-format json |
    sed -n 's/.*"executable":"\([^"]*\/deps\/pull-[^"]*\)".*/\1/p')

cargo bench --quiet --bench pull -- --against "$reference" "${2:-10000}"
