#!/bin/bash
# Measures the size of the code, or how long a user waits for cargo. The last line of the output is the result to record
# in docs/measurements.md.
#
# usage: tests/measure.sh FIGURE [COMMIT]     measures the working directory, or a checkout of COMMIT
#
#   build   time for a clean `cargo build`, and then for `cargo test --workspace`; takes 5 to 10 minutes
#   edit    time to rebuild an example and run `plan --sandbox` after an edit to its cluster definition
#   role    time to rebuild and run the tests of the ZooKeeper role after an edit to that role
#   lines   number of lines of Rust, excluding comments and empty lines
set -euo pipefail
script=$(realpath "$0")
cd "$(dirname "$script")/.."
scratch=$(mktemp -d)
edited=
trap '[ -z "$edited" ] || cp "$scratch/original" "$edited"; rm -rf "$scratch"' EXIT

# Runs a command and prints its elapsed time and processor time. If the command fails, prints the command's output to
# stderr instead.
seconds() {
    local TIMEFORMAT='%R %U %S' LC_ALL=C
    { time "$@" >"$scratch/output" 2>&1; } 2>"$scratch/time" || {
        cat "$scratch/output" >&2
        return 1
    }
    awk '{ printf "%.1f s (%.1f s of CPU)", $1, $2 + $3 }' "$scratch/time"
}

# Edits the file $1 with the sed command $2. The file is restored when the script ends.
change() {
    cp "$1" "$scratch/original"
    edited=$1
    sed -i "$2" "$1"
    if cmp -s "$1" "$scratch/original"; then
        echo "measure: $2 does not change $1: update this script" >&2
        exit 1
    fi
}

build() {
    local build test
    export CARGO_TARGET_DIR=$scratch/target
    build=$(seconds cargo build --quiet)
    test=$(seconds cargo test --quiet --workspace)
    echo "build: $build, then all tests: $test, on $(nproc) cores"
}

edit() {
    local plan
    mkdir "$scratch/sandbox"
    cargo build --quiet --example stacki_mesos
    change examples/stacki_mesos.rs 's/"MesosCluster"/"EditedCluster"/'
    plan=$(seconds cargo run --quiet --example stacki_mesos -- plan --sandbox "$scratch/sandbox")
    grep -q EditedCluster "$scratch/output"
    echo "edit: $plan, on $(nproc) cores"
}

role() {
    local test=(cargo test --quiet --test it roles::zookeeper::) result
    "${test[@]}" >&2
    # This edit forces a rebuild but keeps the behavior, so the tests still pass.
    change mesos-iac/src/roles/zookeeper/role.rs 's/"zookeeper"\.to_owned()/["zoo", "keeper"].concat()/'
    result=$(seconds "${test[@]}")
    grep -q 'ok\. [1-9]' "$scratch/output"
    echo "role: $result, on $(nproc) cores"
}

# Counts lines of Rust. Test code includes the directories `tests` and `benches`, files named `tests.rs`, and everything
# from `mod tests {` to the end of a file.
lines() {
    local files
    mapfile -t files < <(find mesos-iac mesos-iac-macros examples tests -name target -prune -o -name '*.rs' -print)
    awk 'FNR == 1 {
            part = FILENAME; sub("/src/.*", "", part)
            if (FILENAME ~ "(^|/)(tests|benches)[/.]") part = "tests"
            if (FILENAME ~ "^examples/") part = "examples"
        }
        /^(pub.* )?mod tests [{]/ { part = "tests" }
        NF && $1 !~ "^//" { count[part]++; all++ }
        END {
            printf "lines: %d in %d files: mesos-iac %d, mesos-iac-core %d, mesos-iac-macros %d, examples %d, tests %d\n",
                all, ARGC - 1, count["mesos-iac"], count["mesos-iac/core"], count["mesos-iac-macros"], count["examples"],
                count["tests"]
        }' "${files[@]}"
}

case "$#:${1-}" in
[12]:build | [12]:edit | [12]:role | [12]:lines) ;;
*)
    sed -n '/^# usage/,/^set/ s/^# \{0,1\}//p' "$script" >&2
    exit 1
    ;;
esac
if [ $# = 2 ]; then
    commit=$(git rev-parse --quiet --verify "$2^{commit}") || {
        echo "measure: unknown commit $2" >&2
        exit 1
    }
    git clone --quiet --shared --no-checkout . "$scratch/source"
    cd "$scratch/source"
    git checkout --quiet --detach "$commit"
fi
"$1"
