#!/bin/bash
# Tests the instructions in docs/start/getting-started.md by creating the project that they describe. Creates it three times,
# with mesos-iac taken from a local directory, from a git repository and from packaged crates. Also builds the agents
# that docs/reference/agents.md and docs/guide/custom-kinds.md describe. Then tests the crates in tests/outside.
# Fails if a command fails or prints a warning.
set -euo pipefail
repository=$(cd "$(dirname "$0")/.." && pwd)
place=$(mktemp -d)
trap 'rm -rf "$place"' EXIT
export CARGO_TARGET_DIR=${CARGO_TARGET_DIR:-$repository/target/new-project} CARGO_TERM_COLOR=never
# Use the same debug setting as CI, so that the new project can reuse the dependencies compiled for the workspace.
export CARGO_PROFILE_DEV_DEBUG=${CARGO_PROFILE_DEV_DEBUG:-false}

# Prints the code block that starts with the text $1, from the documentation page $2 (default: getting-started).
block() {
    awk -v first="$1" '/^```/ { inside = !inside; if (!inside && found) exit; next }
        inside && index($0, first) == 1 { found = 1 } found' "$repository/docs/${2:-start/getting-started}.md"
}

# Creates the project in $place/$1/lab, and changes into that directory.
create() {
    printf '== %s\n' "$1"
    mkdir "$place/$1"
    cd "$place/$1"
    cargo new --quiet --vcs none lab
    cd lab
    block '[package]' >Cargo.toml
    block 'use mesos_iac::prelude::*;' >src/main.rs
}

without_warnings() {
    "$@" 2>&1 | tee "$place/output"
    if grep -q '^warning' "$place/output"; then
        echo "new-project: \`$*\` prints warnings" >&2
        exit 1
    fi
}

# Runs the commands of a code block; takes the same arguments as `block`. To save time, rewrites the commands so that
# they build without optimization and without static linking.
run_block() {
    block "$@" | sed 's/^RUSTFLAGS="[^"]*" //; s/ --target [^ ]*//; s/^cargo install/& --quiet --debug/' | bash -e
}

source_digests() {
    grep -ao '~sources:[0-9a-f]\{16\}' "$1" | sort -u
}

create directory
ln -s "$repository" ../mesos-iac
cp ../mesos-iac/Cargo.lock .
INSTA_UPDATE=always without_warnings cargo test --quiet
INSTA_UPDATE=no without_warnings cargo test --quiet
# The tests above compiled mesos-iac with the feature `testing`. Enable it for the following commands too, so that they
# reuse that build. The projects `git` and `packages` below check the default features.
cargo add --quiet mesos-iac --features testing
without_warnings cargo run --quiet -- apply --sandbox target/sandbox

echo '== agents'
block 'use mesos_iac::kinds::support' guide/custom-kinds | sed 's/^struct/pub struct/' >src/lib.rs
echo 'use lab as _;' >>src/main.rs
mkdir src/bin
block 'use third_party_exporters' guide/custom-kinds | sed s/third_party_exporters/lab/ >src/bin/lab-agent.rs
sed -i '/^\[package\]/a default-run = "lab"' Cargo.toml
# Without `@1`, Cargo would select the newest release and rebuild everything.
cargo add --quiet serde@1 --features derive
without_warnings run_block 'cargo install' guide/custom-kinds
grep -q '"site.hosts-entry":1' "$place/output"
without_warnings target/installed/bin/lab check
# To save time, build the static agent without optimization.
XDG_CACHE_HOME=$place/cache CARGO_PROFILE_AGENT_OPT_LEVEL=0 CARGO_PROFILE_AGENT_LTO=off CARGO_PROFILE_AGENT_CODEGEN_UNITS=16 \
    without_warnings target/installed/bin/lab build-agent
static_agent=$(sed -n 's/^built the agent for [^:]*: //p' "$place/output")
[[ $(readelf --program-headers "$static_agent") != *INTERP* ]]
"$static_agent" kinds | grep -q site.hosts-entry
# Each executable contains digests of the library sources that it was built from, and the program `lab` rejects an agent
# whose digests differ from its own. Check that building an agent with other features does not change them.
digests=$(source_digests target/installed/bin/lab)
for agent in "$static_agent" target/installed/bin/lab-agent; do
    diff <(echo "$digests") <(source_digests "$agent")
done

echo '== crates that compose roles'
mkdir "$place/outside"
cp -r "$repository/tests/outside" "$place/outside/crates"
ln -s "$repository" "$place/outside/mesos-iac"
cd "$place/outside/crates"
cp "$repository/Cargo.lock" .
cargo fmt --check
INSTA_UPDATE=no without_warnings cargo test --quiet --workspace

# This project gets no copy of Cargo.lock, so it also tests the newest versions of all dependencies.
create git
source=$place/repository
mkdir "$source"
tar --exclude=./target --exclude=./.git -C "$repository" -cf - . | tar -C "$source" -xf -
git -C "$source" init --quiet
git -C "$source" add .
git -C "$source" -c user.name=test -c user.email=test@example.com commit --quiet --message 'Copy the working directory'
sed -i "s|path = \"[^\"]*\"|git = \"file://$source\"|" Cargo.toml
without_warnings cargo check --quiet

create packages
packages=$place/packages
cargo package --quiet --no-verify --allow-dirty --manifest-path "$repository/Cargo.toml" --target-dir "$packages" \
    -p mesos-iac-jinja -p mesos-iac-macros -p mesos-iac-core -p mesos-iac
for package in "$packages"/package/*.crate; do tar -xzf "$package" -C "$packages"; done
sed -i 's|path = "[^"]*"|version = "0.1"|' Cargo.toml
{
    echo '[patch.crates-io]'
    for name in mesos-iac mesos-iac-core mesos-iac-jinja mesos-iac-macros; do
        echo "$name = { path = \"$(echo "$packages/$name"-[0-9]*[0-9])\" }"
    done
} >>Cargo.toml
without_warnings cargo check --quiet
