#!/bin/bash
# Measures the processor time of clean builds at HEAD, against release 0.1.2. Needs the Git history.
#
# usage: bench-build.sh [CASE...]
#
#   project   `cargo build` of a project with the files of `mesos-iac new`, which takes mesos-iac from Git
#   readme    the first command of the README, in a new clone
set -euo pipefail
cd "$(dirname "$0")/../../.."
readonly REPOSITORY=$PWD REFERENCE=1ed8d685
SCRATCH=$(mktemp -d)
trap 'rm -rf "$SCRATCH"' EXIT
unset "${!CARGO_PROFILE_@}" CARGO_INCREMENTAL CARGO_TARGET_DIR CI

# Arguments: COMMAND...
print_seconds() {
    local TIMEFORMAT='%0U + %0S'
    cargo fetch --quiet
    echo $(($({ time "$@" >"$SCRATCH/output" 2>&1 || echo 'failed:'; } 2>&1)))
}

project() {
    local source="git = \"file://$REPOSITORY\", rev = \"$1\""
    template() { git -C "$REPOSITORY" show "$1:mesos-iac/templates/new/$2" | sed "s|@NAME@|lab|; s|@SOURCE@|$source|"; }
    mkdir src templates
    git -C "$REPOSITORY" show HEAD:mesos-iac/templates/site.conf.j2 >templates/site.conf.j2
    template "$1" cluster.rs >src/main.rs
    { template "$1" cluster.toml && template "$1" profile.toml; } >Cargo.toml
    git -C "$REPOSITORY" show "$1:Cargo.lock" >Cargo.lock
    print_seconds cargo build
}

readme() {
    git -C "$REPOSITORY" archive "$1" | tar -x
    print_seconds bash -c "$(grep -m 1 'cargo run --example' README.md)"
}

# Arguments: CASE COMMIT
measure() (
    cd "$(mktemp -d -p "$SCRATCH")"
    "$1" "$(git -C "$REPOSITORY" rev-parse "$2")" || { cat "$SCRATCH/output" >&2 && exit 1; }
    rm -rf "$PWD"
)

cases=("$@")
if (($# == 0)); then cases=(project readme); fi
for case in "${cases[@]}"; do
    [[ $case =~ ^(project|readme)$ ]] || { echo "bench-build: unknown case '$case'" >&2 && exit 2; }
    old=$(measure "$case" $REFERENCE)
    new=$(measure "$case" HEAD)
    awk "BEGIN { printf \"%-8s 0.1.2: %d s, HEAD: %d s, ratio %.2f\n\", \"$case\", $old, $new, $new / $old }"
done
