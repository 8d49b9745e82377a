#!/bin/bash
# Tests on Linux what can be tested there for a controller on macOS. Needs root and micromamba.
#
# usage: run.sh [STEP...]
#
#   check      `cargo check` of the libraries for both Mac targets
#   link       a project of `mesos-iac new` passes `cargo check`, and links to a Mach-O file for arm64
#   portable   the tests of controllers, with the code of macOS in place of Linux's calls
#   caseless   the tests of sandboxes and stores with that code, in a directory that ignores letter case
#   agent      with that code, the first run of a project builds an agent for musl, and applies a definition with it
set -euo pipefail
HERE=$(cd "$(dirname "$0")" && pwd)
cd "$HERE/../../.."
readonly HERE REPOSITORY=$PWD BUILDS=$PWD/target/macos
readonly TOOLS=$BUILDS/tools
PLACE=$(mktemp -d)
trap 'if mountpoint --quiet "$PLACE/volume"; then umount --lazy "$PLACE/volume"; fi; rm -rf "$PLACE"' EXIT
export CARGO_INCREMENTAL=0 CARGO_PROFILE_DEV_DEBUG=false INSTA_UPDATE=no

# shellcheck source=tools.sh
. "$HERE/tools.sh"

check() {
    install_mac_compiler
    CARGO_TARGET_DIR=$BUILDS/darwin cargo check --locked -p mesos-iac --features testing \
        --target aarch64-apple-darwin --target x86_64-apple-darwin 2>&1 | tee "$PLACE/output"
    ! grep -q '^warning' "$PLACE/output"
}

link() {
    cargo run --quiet --bin mesos-iac -- new "$PLACE/lab"
    install_mac_compiler
    cd "$PLACE/lab"
    export CARGO_TARGET_DIR=$BUILDS/darwin
    cargo check --all-targets --target aarch64-apple-darwin
    cargo build --target aarch64-apple-darwin
    # The header of a Mach-O executable for arm64.
    [[ $(od -An -tx4 -N16 "$CARGO_TARGET_DIR/aarch64-apple-darwin/debug/lab") == ' feedfacf 0100000c 00000000 00000002' ]]
}

portable_cargo() {
    MESOS_IAC_PORTABLE=1 CARGO_TARGET_DIR=$BUILDS/portable cargo "$@"
}

portable() {
    portable_cargo build --examples --test it --test releases --test tools
    # The default of macOS.
    ulimit -S -n 256
    portable_cargo test --test it -- cli:: model::pools:: test_kit::
    portable_cargo test --test releases
    portable_cargo test --test it -- --ignored cli::macos::portable
    portable_cargo test --test tools -- --include-ignored sshd:: secrets:: stores::
}

caseless() {
    tests/hosts/images/install.sh python3-llfuse fuse3
    portable_cargo build --examples --test it
    mkdir -m 1777 "$PLACE/stored" "$PLACE/volume"
    chmod 755 "$PLACE"
    "$HERE/fake_mac_volume.py" "$PLACE/stored" "$PLACE/volume"
    TMPDIR=$PLACE/volume portable_cargo test --test it -- --include-ignored cli::macos::caseless cli::sandbox:: cli::secrets:: \
        pull::store:: pull::publish::
}

agent() {
    local testbed=$BUILDS/testbed host=macos-1 status found
    cargo build --example testbed
    cp target/debug/examples/testbed "$testbed"
    portable_cargo build --example reference_workload
    install_rust
    install_fake_musl_target
    "$testbed" up $host </dev/null
    # shellcheck disable=SC2064 # The variables are local.
    trap "'$testbed' down $host </dev/null" EXIT
    eval "$("$testbed" env)"
    "$testbed" list | awk -F '\t' "/^$host/"' { printf "[host.bench-0-0]\naddress = \"%s\"\n", $2 }' >"$PLACE/inputs.toml"
    # `cargo run` sets CARGO_MANIFEST_DIR. The network of the test hosts reaches no registry.
    for status in 2 0; do
        "$testbed" controller env "CARGO_MANIFEST_DIR=$REPOSITORY" "XDG_CACHE_HOME=$PLACE/cache" CARGO_NET_OFFLINE=true \
            "$BUILDS/portable/debug/examples/reference_workload" apply --detailed-exitcode --limit bench-0-0 \
            --inputs "$PLACE/inputs.toml" --known-hosts "$MESOS_IAC_TESTBED_KNOWN_HOSTS" --identity "$MESOS_IAC_TESTBED_KEY" \
            </dev/null 2>&1 | tee "$PLACE/output" && found=0 || found=${PIPESTATUS[0]}
        [[ $found == "$status" ]]
        [[ $(grep -c 'building the mesos-iac agent' "$PLACE/output") == $((status / 2)) ]]
    done
    "$testbed" exec $host -- sh -c 'systemctl is-active mesos-slave && ! grep -q GLIBC_ /var/lib/mesos-iac/agents/*' </dev/null
}

steps=("$@")
if (($# == 0)); then steps=(check link portable caseless agent); fi
for step in "${steps[@]}"; do
    [[ $step =~ ^(check|link|portable|caseless|agent)$ ]] || { echo "run.sh: unknown step '$step'" >&2 && exit 2; }
    echo "== $step (after $SECONDS s)"
    ("$step")
done
