#!/bin/bash
# Runs the commands of the README and of Getting started as an ordinary user on a fresh Debian 12, from an archive of HEAD.
# That container has only Rust, the packages that the README names and the downloaded crates, and no network. Prints the
# processor time of each step, and its ratio to the README's first command. Needs root.
set -euo pipefail
cd "$(dirname "$0")/.."

# Arguments: NAME EARLIER_SECONDS COMMAND [BUILD_DIRECTORY]. The first call sets the reference.
measure() {
    local TIMEFORMAT='%0R %0U %0S' elapsed user system seconds
    echo "== $1: $3"
    { time bash -eo pipefail -c "$3" 2>&1; } 2>~/time || failed+=("$1")
    read -r elapsed user system <~/time

    seconds=$(($2 + user + system))
    reference=${reference-$seconds}
    awk -v name="$1" "BEGIN { printf \"%-36s %7d %9d %6.2f %5.1f\n\", name, $elapsed, $seconds, $seconds / $reference,
        $(du -sB1 "${4-target}" | cut -f 1) / 1e9 }" | tee -a ~/results
}

# shellcheck disable=SC2016
run_as_user() {
    printf '%-36s %7s %9s %6s %5s\n' step seconds processor ratio GB >~/results
    trap 'cat ~/results' EXIT
    local failed=()

    measure "the README's first command" 0 "$(grep -m 1 'cargo run' README.md)"
    # The tests reuse that build, so its time counts for them too.
    measure "the README's tests, with all builds" "$reference" \
        "CI=true $(sed -n 's/^\*\*Test\*\* with `\([^`]*\)`.*/\1/p' README.md) --no-fail-fast"
    bash -c "$(grep 'cargo run --example web_shop' README.md)"

    local install
    install=$(sed -n '/^cargo install/ s|--git URL mesos-iac-new|--path mesos-iac/new|p' docs/start/getting-started.md)
    measure 'Getting started, up to its test' 0 "CARGO_TARGET_DIR=~/installation $install
        cd; mesos-iac new lab; cd lab
        cargo run -- check; cargo run -- apply --sandbox target/sandbox; cargo test" ~/lab/target

    local one_test='cargo test --test it first_command_of_the_readme | grep "1 passed"'
    local file=mesos-iac/core/src/report/merge_lines.rs
    sed -i 's/started.elapsed() >= MAX_DELAY/started.elapsed() > MAX_DELAY/' $file
    grep -q '> MAX_DELAY' $file
    measure 'an edit in `report`, and one test' 0 "$one_test"

    if ((${#failed[@]} > 0)); then
        printf 'FAILED: %s\n' "${failed[@]}" >>~/results
        exit 1
    fi
}

# shellcheck disable=SC2016
run_in_container() {
    local packages mirror
    tests/hosts/images/install.sh
    packages=$(sed -n 's/.*`apt-get install \([^`]*\)`.*/\1/p' README.md)
    mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Origin: Debian' 'Codename: bookworm' | sed -n 1p)
    root=$(mktemp -d /var/tmp/first-hour.XXXXXX)
    trap 'rm -rf --one-file-system "$root"' EXIT
    chmod 755 "$root"
    mmdebstrap --quiet --variant=minbase --include="$packages" bookworm "$root" ${mirror:+"$mirror"} </dev/null

    # Debian's installer writes this file, not a package.
    echo '127.0.0.1 localhost first-hour' >"$root/etc/hosts"
    chroot "$root" useradd --create-home newcomer
    local home=/home/newcomer
    mkdir "$root$home"/{.cargo,source}
    git archive HEAD | tar -x -C "$root$home/source"
    cargo vendor --quiet --locked --respect-source-config "$root$home/crates" >/dev/null
    printf 'source.crates-io.replace-with = "local"\nsource.local.directory = "crates"\n' >"$root$home/.cargo/config.toml"
    chroot "$root" chown -R newcomer: $home

    # The minimal profile of rustup has neither rustfmt nor clippy.
    ln -s /opt/rust/bin/{cargo,rustc,rustdoc} "$root/usr/local/bin"
    systemd-nspawn --quiet --register=no --keep-unit --console=pipe --as-pid2 --private-network --machine=first-hour \
        --directory="$root" --bind-ro="$(rustc --print sysroot):/opt/rust" --user=newcomer \
        --setenv="PATH=$home/.cargo/bin:/usr/local/bin:/usr/bin:/bin" $home/source/tests/first-hour.sh --as-user </dev/null
}

case ${1-} in
    '') run_in_container ;;
    --as-user) run_as_user ;;
    *) echo "first-hour: invalid argument '$1': expected none" >&2 && exit 2 ;;
esac
