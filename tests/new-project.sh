#!/bin/bash
# Tests the way of a new user, outside the checkout: installs `mesos-iac` from packaged crates and from a Git URL, runs
# `new`, tests the projects and applies them in a sandbox. Also builds the agents of docs/guide/custom-kinds.md, and
# tests the crates in tests/outside. Fails if a command fails or prints a warning. Needs actionlint or micromamba.
set -euo pipefail
repository=$(cd "$(dirname "$0")/.." && pwd)
place=$(mktemp -d)
trap 'rm -rf "$place"' EXIT
trap 'echo "new-project: line $LINENO failed" >&2' ERR
set -o errtrace
CARGO_TARGET_DIR=$(realpath -m "${CARGO_TARGET_DIR:-$repository/target}/new-project")
export CARGO_TARGET_DIR CARGO_TERM_COLOR=never CARGO_INCREMENTAL=0 INSTA_UPDATE=no
export PATH=$place/cargo/bin:$PATH:$CARGO_TARGET_DIR/tools/bin
# A directory that replaces the public registry. Its path is fixed, so that the next run reuses the dependencies.
registry=$CARGO_TARGET_DIR/registry

# Prints the code block that starts with the text $1, from the documentation page $2.
block() {
    awk -v first="$1" '/^```/ { inside = !inside; if (!inside && found) exit; next }
        inside && index($0, first) == 1 { found = 1 } found; END { exit !found }' "$repository/docs/$2.md"
}

without_warnings() {
    "$@" 2>&1 | tee "$place/output"
    if grep -q '^warning' "$place/output"; then
        echo "new-project: \`$*\` prints warnings" >&2
        exit 1
    fi
}

commit() {
    git -C "$1" init --quiet
    git -C "$1" add .
    git -C "$1" -c user.name=test -c user.email=test@example.com commit --quiet --allow-empty --message Test
}

source_digests() {
    grep -ao '~sources:[0-9a-f]\{16\}' "$1" | sort -u
}

checksums() {
    grep '^checksum' "$1" | sort
}

# Copies the checkout to a Git repository, and puts its packages and all dependencies into the registry.
publish() {
    command -v actionlint >/dev/null ||
        micromamba create --quiet --yes --prefix "$CARGO_TARGET_DIR/tools" --channel conda-forge actionlint shellcheck
    mkdir source
    tar --exclude=./target --exclude=./.git -C "$repository" -cf - . | tar -C source -xf -
    commit source
    cargo new --quiet --vcs none newest
    echo 'mesos-iac.path = "../source/mesos-iac"' >>newest/Cargo.toml
    cargo vendor --quiet --respect-source-config --versioned-dirs --manifest-path source/Cargo.toml \
        --sync newest/Cargo.toml vendored >/dev/null
    # Cargo assumes that a published version never changes, so remove the packages and builds of earlier runs.
    mkdir -p "$registry"
    find "$CARGO_TARGET_DIR" -mindepth 2 -name '*mesos[-_]iac*' -prune -exec rm -rf {} +
    for package in vendored/*; do [ -e "$registry/${package##*/}" ] || mv "$package" "$registry"; done
    cargo package --quiet --no-verify --manifest-path source/Cargo.toml --target-dir . \
        -p mesos-iac-jinja -p mesos-iac-macros -p mesos-iac-core -p mesos-iac
    for package in package/*.crate; do
        tar -xzf "$package" -C "$registry"
        unpacked=$registry/$(basename "$package" .crate)
        printf '{"files": {}, "package": "%.64s"}' "$(sha256sum "$package")" >"$unpacked/.cargo-checksum.json"
        for file in LICENSE-APACHE LICENSE-MIT mesos-iac/README.md; do cmp "source/$file" "$unpacked/${file##*/}"; done
    done

    # This profile overrides those of the manifests, so that all builds share the dependencies.
    export CARGO_HOME=$place/cargo
    mkdir "$CARGO_HOME"
    cat >"$CARGO_HOME/config.toml" <<EOF
source.crates-io.replace-with = "test"
source.test.directory = "$registry"

[profile.dev]
debug = false
debug-assertions = true
strip = true

$(sed -n '/^\[profile.dev.package/,$p' source/mesos-iac/templates/new/profile.toml)
EOF
}

install_program() {
    without_warnings cargo install --quiet --debug --locked --force "$@"
}

# Creates and tests a cluster and a crate of roles in the directory $1. Both must have the dependency $2.
try_projects() {
    mesos-iac new "$1/lab"
    mesos-iac new "$1/mail-roles" --role
    for project in mail-roles lab; do
        cd "$place/$1/$project"
        grep -qF "mesos-iac = { $2" Cargo.toml
        actionlint .github/workflows/ci.yml
        cargo fmt --check
        without_warnings cargo test --quiet
        grep -q 'ok. [13] passed' "$place/output"
        # All dependencies must have the tested versions.
        untested=$(comm -23 <(checksums Cargo.lock) <(checksums "$repository/Cargo.lock") | wc -l)
        [ "$untested" = "$(grep -A3 '^name = "mesos-iac' Cargo.lock | grep -c '^checksum' || true)" ]
    done
    without_warnings cargo run --quiet -- check --deny-warnings
    without_warnings cargo run --quiet -- apply --sandbox target/sandbox
    grep -qx 'server { listen 80; }' target/sandbox/web-2/etc/nginx/conf.d/site.conf
    cargo run --quiet -- plan --sandbox target/sandbox --detailed-exitcode
    commit .

    cargo add --quiet --path ../mail-roles
    sed -i 's/\.role(WebServer)/&.role(mail_roles::Server)/' src/main.rs
    without_warnings cargo run --quiet -- apply --sandbox target/sandbox
    grep -qx 'greeting = hello' target/sandbox/web-1/etc/mail-roles.conf
    INSTA_UPDATE=always cargo test --quiet
    commit .
}

from_packages() {
    # With the features of a new project, that project can reuse the build.
    install_program --features testing --bin mesos-iac mesos-iac
    try_projects packages 'version = '
}

# Imports an Ansible project, and writes its first template task as the comment in the role shows it.
imported_ansible_project() {
    local choices=(--inventory hosts/staging --inventory hosts/production --extra-vars 'env={inventory}')
    [[ $(mesos-iac import ansible source/tests/imported/ansible-project --into shop "${choices[@]}" || echo "status $?") == *'status 3' ]]
    cd shop
    cargo fmt --check
    [[ $(cargo run --quiet -- check 2>&1 || echo "status $?") == *'acme.postgresql is missing'*'status 1' ]]
    sed -i -z 's/Step::undecided([^)]*),//' src/main.rs
    without_warnings cargo test --quiet
    grep -q 'ok. 2 passed' "$place/output"
    for inventory in staging production; do
        INVENTORY=$inventory without_warnings cargo run --quiet -- check --deny-warnings
    done
    echo 'port: 81' >group_vars/webs.yml
    [[ $(cargo run --quiet -- check 2>&1) == *group_vars/webs.yml* ]]
    sed -i 's/_cx:/cx:/; s|// *write: \(file("/etc/nginx/nginx.conf").*\)|cx.add(\1);|' src/roles/nginx.rs
    INVENTORY=production cargo run --quiet -- render web-1 | tee "$place/output"
    grep -q 'server_name www.production.example.org:8080;' "$place/output"
}

from_git() {
    git -C source branch team/stable
    local source=(--git "file://$place/source" --branch team/stable) arguments
    # The second command, that of Getting started, replaces `mesos-iac`.
    for arguments in 'mesos-iac --no-default-features --features new' 'mesos-iac-new --example mesos-iac'; do
        # shellcheck disable=SC2086
        install_program "${source[@]}" $arguments
        [[ $(mesos-iac import 2>&1 || echo "status $?") == *'run `cargo install'*'status 1' ]]
        mesos-iac new "json/${arguments%% *}" --name lab --format json | grep -q '"Cargo.toml"'
    done
    diff -r json/mesos-iac json/mesos-iac-new
    # The projects must use the commit of the program, although the branch has moved on.
    installed=$(git -C source rev-parse HEAD)
    git -C source switch --quiet team/stable
    commit source
    try_projects git "git = \"file://$place/source\", branch = \"team/stable\""
    [ "$(grep -c "#$installed" Cargo.lock)" = 4 ]
}

# Runs the step of the generated workflow that reviews a pull request.
review_step() {
    cd packages/lab
    sed -n 's/^ *run: //p' .github/workflows/ci.yml | GITHUB_STEP_SUMMARY=$place/summary bash -e
    grep -q 'greeting = hello' "$place/summary"
}

# A program can register a command, but cannot replace a built-in one.
own_commands() {
    mesos-iac new own
    cd own
    echo 'mesos_iac::program_command!(|| mesos_iac::cli::clap::Command::new("new"),
        |_| Ok(mesos_iac::cli::CommandOutput::new("own".into())));' >>src/main.rs
    [ "$(cargo run --quiet -- new)" = own ]
    sed -i 's/new("new")/new("diff")/' src/main.rs
    [[ $(cargo run --quiet -- diff 2>&1 || true) == *'duplicate command `diff`'* ]]
}

definition_of_the_readme() {
    mesos-iac new readme
    cd readme
    rm -r src/snapshots
    block 'use mesos_iac::prelude::*;' ../README >src/main.rs
    without_warnings cargo run --quiet -- check --deny-warnings
    INSTA_UPDATE=always without_warnings cargo test --quiet
    without_warnings cargo test --quiet

    sed -i 's/HAS_CACHE, true/HAS_CACHE, false/' src/main.rs
    [[ $(cargo test --quiet 2>&1 || true) == *'-package[memcached]'*'1 failed'* ]]
}

snapshots_and_agents() {
    mesos-iac new lab
    cd lab
    echo '#[test] fn lab_matches_snapshot() { mesos_iac::assert_grouped_snapshot!("lab", cluster()); }' >>src/main.rs
    INSTA_UPDATE=always without_warnings cargo test --quiet
    without_warnings cargo test --quiet

    block 'use mesos_iac::kinds::support' guide/custom-kinds | sed 's/^struct/pub struct/' >src/lib.rs
    echo 'use lab as _;' >>src/main.rs
    mkdir src/bin
    block 'use third_party_exporters' guide/custom-kinds | sed s/third_party_exporters/lab/ >src/bin/lab-agent.rs
    sed -i '/^\[package\]/a default-run = "lab"' Cargo.toml
    block 'cargo install' guide/custom-kinds | sed 's/^cargo install/& --quiet --debug/' | without_warnings bash -e
    grep -q '"site.hosts-entry":1' "$place/output"
    without_warnings target/installed/bin/lab check
    # To save time, build the static agent without optimization. It lacks some crates that the profile above names.
    cp -a "$CARGO_HOME" "$place/agent-cargo"
    sed -i '/^\[profile/,$d' "$place/agent-cargo/config.toml"
    CARGO_HOME=$place/agent-cargo XDG_CACHE_HOME=$place/cache \
        CARGO_PROFILE_AGENT_OPT_LEVEL=0 CARGO_PROFILE_AGENT_LTO=off CARGO_PROFILE_AGENT_CODEGEN_UNITS=16 \
        without_warnings target/installed/bin/lab build-agent
    static_agent=$(sed -n 's/^built the agent for [^:]*: //p' "$place/output")
    [[ $(readelf --program-headers "$static_agent") != *INTERP* ]]
    "$static_agent" kinds | grep -q site.hosts-entry
    # The program rejects an agent from other sources. Other features must not change the digests of the sources.
    digests=$(source_digests target/installed/bin/lab)
    for agent in "$static_agent" target/installed/bin/lab-agent; do
        diff <(echo "$digests") <(source_digests "$agent")
    done
}

composed_roles() {
    cp -r source/tests/outside .
    cd outside
    sed -i '/^mesos-iac = /d' Cargo.toml
    grep '^mesos-iac = ' ../packages/lab/Cargo.toml >>Cargo.toml
    cp ../packages/lab/Cargo.lock .
    cargo fmt --check
    without_warnings cargo test --quiet --workspace
}

# Follows the README of the example, and then gives the wrapper and the cluster different versions of the role.
published_role() {
    cp -r source/examples/published_role .
    cd published_role
    sed -i '/^mesos-iac = /d' Cargo.toml
    grep '^mesos-iac = ' ../packages/lab/Cargo.toml >>Cargo.toml
    cp ../packages/lab/Cargo.lock .
    cp -r cache ../old-cache
    cargo fmt --check
    without_warnings cargo test --quiet --workspace

    diff <(block 'memcached (crate' guide/roles) <(cargo run --quiet -- explain test role=memcached)
    block 'cargo run -- explain' ../examples/published_role/README | bash -e 2>&1 | tee "$place/output"
    grep -q 'overridden .* role session-cache at company/src/lib.rs' "$place/output"
    grep -A1 'deprecated.*renamed to `MEMORY_MIB`' "$place/output" | grep shop/src/main.rs

    sed -i 's/1.0.0/0.9.0/; /^mesos-iac/d' ../old-cache/Cargo.toml
    grep '^mesos-iac = ' Cargo.toml >>../old-cache/Cargo.toml
    sed -i 's|../cache|../../old-cache|' company/Cargo.toml
    [[ $(cargo run --quiet -- check 2>&1 || true) == *'two versions of the crate `cache`'*'cargo tree -d'* ]]
}

# The workflow of a cluster must run the tests of the other crates in its workspace.
role_in_workspace() {
    mesos-iac new whole
    cd whole
    printf '[workspace]\nmembers = ["roles/*"]\n' >>Cargo.toml
    mesos-iac new roles/banner --role
    echo broken >roles/banner/templates/config.j2
    [[ $(grep -o 'cargo test.*' .github/workflows/ci.yml | bash 2>&1 || true) == *'tests::server ... FAILED'* ]]
}

# Checks a dependency by path with the default features, and with the versions that `cargo update` would select.
newest_dependencies() {
    cd newest
    block 'use mesos_iac::prelude::*;' start/getting-started >src/main.rs
    cp -r ../packages/lab/templates .
    without_warnings cargo check --quiet
}

for step in publish from_packages imported_ansible_project own_commands definition_of_the_readme composed_roles \
    published_role role_in_workspace from_git snapshots_and_agents newest_dependencies review_step; do
    echo "== $step (after $SECONDS s)"
    cd "$place"
    "$step"
done
