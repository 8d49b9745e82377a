#!/bin/bash
# Plays the histories of overlapping rollouts with the publisher of release 0.1.3, and fails unless they find its four
# known faults. That shows that the model can notice them. Needs the Git history.
set -euo pipefail
cd "$(dirname "$0")/.."
readonly COMMANDS=mesos-iac/core/src/cli/commands/publish
old=$(realpath -m "${CARGO_TARGET_DIR:-target}/tmp/releases/4bb67a21-histories")

# The files get the time of the commit, so the dependencies are built only once.
mkdir -p "$old"
git archive 4bb67a21 | tar -x -C "$old"
cp -r "$COMMANDS/histories" "$old/$COMMANDS"
cd "$old"
echo '#[cfg(test)] mod histories;' >>"$COMMANDS/mod.rs"

# That release has no `--undo`, and its status names no releases. These faults would end most histories early.
sed -i -e 's/Decision, //' -e '/undoes: Decision::ALL/d' -e 's/!request.undoes.is_empty()/true/' \
    -e '/self.judge_status()?;/d' "$COMMANDS/histories/mod.rs"
sed -i '/fn contains_commit/,/^    }/d' "$COMMANDS/histories/fleet.rs"

ROLLOUT_SEEDS=${ROLLOUT_SEEDS:-0..100} CARGO_TARGET_DIR=target CARGO_INCREMENTAL=0 \
    cargo test --quiet -p mesos-iac-core --lib overlapping_commands >output.txt 2>&1 || true

for rule in 'rollback gives each host its previous release' 'each change was in the plan' \
    'a requested pruning stays' 'a host catches up'; do
    grep "^broken .* times: $rule$" output.txt || {
        echo "no history breaks the rule \"$rule\": see $old/output.txt" >&2
        exit 1
    }
done
echo "$old/output.txt has the shortest histories"
