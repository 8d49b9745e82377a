#!/bin/bash
# Watches the size of the optimized agent, which each host receives after each upgrade.
# Raise a limit only if a feature is worth its bytes, and then update the figures in
# docs/reference/measurements.md.
set -euo pipefail
cd "$(dirname "$0")/.."
cargo agent --quiet

# Arguments: LIMIT COMMAND... The limit is in kilobytes.
weigh() {
    local size=$(($("${@:2}" <target/x86_64-unknown-linux-gnu/agent/mesos-iac-agent | wc -c) / 1000))
    printf '%-5s %6d kB, limit %6d kB\n' "$2" $size "$1"
    ((size <= $1)) || { echo 'weight: the agent is too large' >&2 && exit 1; }
}

weigh 15580 cat
weigh 7070 gzip -6
