#!/bin/bash
# Shows that each test of ordinary_hosts fails with release 0.1.0. Each test gets a new host. Fails if a test passes.
# Needs root and the Git history. The reason of each failure is in a log file.
#
# usage: tests/testbed/ordinary/first-release.sh [PART_OF_NAME...]
set -euo pipefail
cd "$(dirname "$0")/../../.."
readonly RELEASE=137d23b
place=${MESOS_IAC_RELEASE_DIR:-${XDG_CACHE_HOME:-$HOME/.cache}/mesos-iac/$RELEASE}

# Tests whose definitions use methods that the release does not have. `build` removes these definitions.
readonly NEW_API=(files::replaces_paths_of_another_type accounts::commands_receive_secrets_privately
    systemd::late_service_crash_fails_apply)

build() {
    local definitions=$place/examples/ordinary_hosts
    mkdir -p "$definitions" "$place/logs"
    git archive "$RELEASE" | tar -C "$place" -xf -
    cp -p tests/testbed/definitions/ordinary/*.rs "$definitions"
    sed -i '/^    ("replaced",/,/^    }),/d' "$definitions/files.rs"
    sed -i '/^    ("private-data",/d; /^fn declare_command_with_secrets/,/^}/d' "$definitions/accounts.rs"
    sed -i '/^    ("late-crash",/d; /^fn declare_service_that_crashes_late/,/^}/d' "$definitions/systemd.rs"
    sed -i '/^mod exchange;/d; s/.hosts(exchange::peers())//' "$definitions/main.rs"
    sed -i '/^mod reboots;/d; s/.hosts(reboots::rebooting_hosts())//' "$definitions/main.rs"
    (cd "$place" && cargo build --quiet --example ordinary_hosts --target-dir target)
}

build
export MESOS_IAC_TESTBED_PROGRAM=$place/target/debug/examples/ordinary_hosts
runner=$(cargo test --quiet --no-run --test ordinary_hosts --message-format json-render-diagnostics |
    sed -n 's|.*"executable":"\([^"]*/deps/ordinary_hosts-[^"]*\)".*|\1|p')
names=$("$runner" --list "$@")
failed=0 skipped=0 passed=0
for name in $names; do
    log=$place/logs/$name.log
    if [[ $name == exchange::* || $name == reboots::* || " ${NEW_API[*]} " == *" $name "* ]]; then
        result='does not compile' skipped=$((skipped + 1))
    elif "$runner" "$name" >"$log" 2>&1; then
        result=PASSES passed=$((passed + 1))
    elif grep -qF "$name ... FAILED" "$log"; then
        result=fails failed=$((failed + 1))
    else
        echo "first-release: $name did not run: see $log" >&2
        exit 1
    fi
    echo "$name: $result"
done
echo "first-release: $failed tests fail, $skipped do not compile, $passed pass; logs are in $place/logs"
((passed == 0 && failed + skipped > 0))
