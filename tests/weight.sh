#!/bin/bash
# Watches the size of the agents, which each host receives after each upgrade. Builds the one of `cargo install`,
# and the static one, whose profile and flags are those of `build-agent`.
# Raise a limit only if a feature is worth its bytes, and then update the figures in
# docs/reference/measurements.md.
set -euo pipefail
cd "$(dirname "$0")/.."
place=$(mktemp -d)
trap 'rm -rf "$place"' EXIT
result=0

# Arguments: NAME FILE LIMIT_OF_FILE LIMIT_OF_GZIP LIMIT_OF_XZ, in kilobytes
weigh() {
    local forms=(file gzip xz) limits=("${@:3}") index size
    local commands=(cat 'gzip -6' 'xz --check=crc32 --threads=2 --block-size=8MiB --x86 --lzma2=preset=6')
    for index in 0 1 2; do
        size=$(($(${commands[index]} <"$2" | wc -c) / 1000))
        printf '%-16s %-5s %6d kB, limit %6d kB\n' "$1" "${forms[index]}" $size "${limits[index]}"
        if ((size > limits[index])); then
            echo "weight: the $1 is too large" >&2
            result=1
        fi
    done
}

cargo install --quiet --locked --path mesos-iac --no-default-features --features new --root "$place"
cargo agent --quiet
weigh 'installed agent' "$place/bin/mesos-iac-agent" 15700 7250 4930
weigh 'static agent' target/x86_64-unknown-linux-gnu/agent/mesos-iac-agent 15580 7070 4750
if readelf --dynamic "$place/bin/mesos-iac-agent" | grep NEEDED; then
    echo 'weight: the installed agent is not static' >&2
    result=1
fi
exit $result
