#!/bin/bash
# Installs a cross compiler for arm64, and unpacks qemu-user into DIRECTORY. Prints the Rust compiler to use. Needs root.
#
# usage: arm64-tools.sh DIRECTORY
set -euo pipefail
readonly TRIPLE=aarch64-unknown-linux-gnu DIRECTORY=$1
# Release of Rust for which conda-forge has the standard library for arm64.
readonly CONDA_RUST=1.94.0
exec {result}>&1 >&2

"$(dirname "$0")/../images/install.sh" gcc-aarch64-linux-gnu libc6-dev-arm64-cross
mkdir -p "$DIRECTORY"
# Only unpack qemu, because installing it would register emulators for the whole machine.
[[ -x $DIRECTORY/usr/bin/qemu-aarch64-static ]] || (
    cd "$DIRECTORY"
    apt-get download -qq -o APT::Sandbox::User=root qemu-user-static
    dpkg-deb --fsys-tarfile qemu-user-static_*.deb | tar x ./usr/bin/qemu-aarch64-static
    rm qemu-user-static_*.deb
)
if [[ -d $(rustc --print target-libdir --target $TRIPLE) ]]; then
    compiler=rustc
elif command -v micromamba >/dev/null; then
    compiler=$DIRECTORY/rust/bin/rustc
    [[ -x $compiler ]] ||
        micromamba create -q -y -p "$DIRECTORY/rust" -c conda-forge "rust=$CONDA_RUST" "rust-std-$TRIPLE=$CONDA_RUST"
else
    compiler=rustc
    rustup target add $TRIPLE
fi
printf %s "$compiler" >&"$result"
