#!/bin/bash
# Builds the frozen programs of a release with the library of that release. They end up in DIRECTORY/programs.
# usage: build_release.sh COMMIT DIRECTORY
set -euo pipefail
here=$(realpath "$(dirname "$0")")
mkdir -p "$2/frozen" "$2/programs" && cd "$2"
git -C "$here/../.." archive "$1" | tar -x --touch
sed -i 's/^members = \[/&"frozen", /' Cargo.toml
ln -sfn "$here/.." frozen/tests
cat >frozen/Cargo.toml <<END
[package]
name = "frozen"
edition = "2024"

[dependencies]
clap.workspace = true
mesos-iac = { path = "../mesos-iac", features = ["testing"] }
serde.workspace = true
serde_json.workspace = true
END
for source in $(awk -v release="^$1/" '$1 ~ release { print $2 }' "$here/programs.txt" | sort -u); do
    project=${source%/src/main.rs}
    name=$(basename "${project%/main.rs}" .rs)
    [ "$name" != program ] || name=released_stacki_mesos
    if [ "$project" != "$source" ]; then
        # A project finds its templates beside its own manifest.
        cp -rT "$here/$project" "frozen/$name"
        sed -e '/^\[\[bin/,$d' -e "s/\"frozen\"/\"$name\"/" -e 's|"\.\./|&../|' frozen/Cargo.toml >"frozen/$name/Cargo.toml"
        sed -i "s|^members = \[|&\"frozen/$name\", |" Cargo.toml
    else
        printf '\n[[bin]]\nname = "%s"\npath = "tests/released/%s"\n' "$name" "$source" >>frozen/Cargo.toml
    fi
    names+=("$name")
done
cargo build --workspace "${names[@]/#/--bin=}"
for name in "${names[@]}"; do strip -o "programs/$name" "${CARGO_TARGET_DIR:-target}/debug/$name"; done
