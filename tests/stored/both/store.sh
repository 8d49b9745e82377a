#!/bin/bash
# Wrote the stores beside it. In each, release 0.1.3 has published a stage after 0.1.4, to simulated hosts. Needs root.
# usage: store.sh CHECKOUT_0_1_3 CHECKOUT_0_1_4
# Both have `../definitions` as their `examples/shop`, with `shop.rs` named `main.rs`. The second also has `follow.rs`
# among its examples. `cargo build --examples` has run in both.
set -euo pipefail
if [ -z "${IS_ISOLATED:-}" ]; then
    # shellcheck disable=SC2016 # The password has the form of a hash.
    exec unshare --uts env -u SUDO_USER IS_ISOLATED=1 USER=anna PASSWORD='$6$test:password' "$0" "$@"
fi
hostname controller
script=$(realpath "$0") old=$(realpath "$1") new=$(realpath "$2")
readonly PUBLISH=(publish --agent /bin/false --ssh-config none) STAGE=(--to web-1)

with_0_1_3() { "$old/target/debug/examples/shop" "$@"; }
with_0_1_4() { "$new/target/debug/examples/shop" "$@"; }
fails_with() { if "${@:2}"; then false; else [ $? = "$1" ]; fi; }

# A stage has pruned the leaver on web-1 alone.
pruning() {
    with_0_1_4 "${PUBLISH[@]}"
    with_0_1_4 "${PUBLISH[@]}" "${STAGE[@]}" --set staged.has_extras=false --prune
    with_0_1_3 "${PUBLISH[@]}" "${STAGE[@]}" --set staged.has_extras=false --set staged.release=2
}

# Release 2 stops after its first wave, and stays due beside the stage of release 3.
interrupt_rollout() {
    with_0_1_4 "${PUBLISH[@]}"
    fails_with 3 with_0_1_4 "${PUBLISH[@]}" --set staged.release=2 --no-wait
    with_0_1_4 "${PUBLISH[@]}" "${STAGE[@]}" --set staged.release=3
}

rollout() {
    interrupt_rollout
    with_0_1_3 "${PUBLISH[@]}" "${STAGE[@]}" --set staged.release=4
}

halt() {
    interrupt_rollout
    with_0_1_4 halt --reason 'slow pages'
    with_0_1_3 "${PUBLISH[@]}" "${STAGE[@]}" --set staged.release=4
}

if [ $# = 3 ]; then
    "$3"
    exit
fi

work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
for case in pruning rollout halt; do
    mkdir "$work/$case" && cd "$work/$case"
    with_0_1_3 store init
    "$new/target/debug/examples/follow" "$script" "$old" "$new" "$case"
    # No test starts the agent.
    find .machines -type f -size +12k -exec truncate -s 0 {} +
    tar --sort=name --owner=0 --group=0 --numeric-owner -c .machines | gzip -9n >"$(dirname "$script")/$case.tar.gz"
done
