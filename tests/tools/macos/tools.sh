# shellcheck shell=bash
# Installs the tools of `run.sh` in $TOOLS. Rust comes from conda-forge, because it must match the standard libraries there.

readonly CONDA_RUST=1.94.0 MUSL=x86_64-unknown-linux-musl

# Arguments: NAME OPTION_OR_PACKAGE...
install_from_conda() {
    [[ -d $TOOLS/$1 ]] || micromamba create --quiet --yes --prefix "$TOOLS/$1" --channel conda-forge "${@:2}"
}

install_rust() {
    install_from_conda rust {rust,rust-src,rust-std-{aarch64,x86_64}-apple-darwin}=$CONDA_RUST
    export PATH=$TOOLS/rust/bin:$PATH
}

# Makes Cargo compile C and link for both Mac targets with zig, which ships the headers and library stubs of macOS.
install_mac_compiler() {
    local architecture platform target
    install_rust
    install_from_conda zig zig=0.15.2
    for architecture in aarch64 x86_64; do
        platform=${architecture/aarch64/arm64} target=${architecture}_apple_darwin
        install_from_conda "openssl-$architecture" --platform "osx-${platform/x86_/}" openssl zlib
        ln -sf "$HERE/zig-cc" "$TOOLS/$architecture-macos"
        export "CC_$target=$TOOLS/$architecture-macos" "CARGO_TARGET_${target^^}_LINKER=$TOOLS/$architecture-macos" \
            "AR_$target=zig ar" "CFLAGS_$target=-I$TOOLS/openssl-$architecture/include" \
            "${target^^}_OPENSSL_DIR=$TOOLS/openssl-$architecture"
    done
    # Without SDKROOT, the compiler and the crate `cc` would ask `xcrun`.
    export PATH=$PATH:$TOOLS/zig/bin SDKROOT=$TOOLS/openssl-aarch64 ZIG_GLOBAL_CACHE_DIR=$TOOLS/zig-cache
}

# Imitates `rustup target add` for musl, which conda-forge lacks. Builds Rust's standard library and unwinder from their
# source, and adds Debian's musl where rustup puts its own.
install_fake_musl_target() (
    local library=$TOOLS/rust/lib/rustlib/$MUSL/lib unwinder=$TOOLS/rust/lib/rustlib/src/rust/src/llvm-project/libunwind
    [[ ! -d $library ]] || return 0
    cd "$(mktemp -d -p "$PLACE")"
    apt-get download -qq -o APT::Sandbox::User=root musl-dev
    dpkg-deb --extract musl-dev_*.deb debian
    mkdir -p lib/self-contained
    cp debian/usr/lib/x86_64-linux-musl/{*crt*.o,libc.a} lib/self-contained
    cc -c -O2 -w -fPIC -funwind-tables -fno-exceptions -fno-rtti -fno-stack-protector -U_FORTIFY_SOURCE -DNDEBUG \
        -D_LIBUNWIND_IS_NATIVE_ONLY -nostdinc -isystem debian/usr/include/x86_64-linux-musl -isystem "$(cc -print-file-name=include)" \
        -I "$unwinder/include" "$unwinder"/src/{libunwind.cpp,UnwindLevel1*.c,UnwindRegisters*.S}
    ar rc lib/self-contained/libunwind.a ./*.o
    for object in crt{begin,end}{,S}.o; do cp "$(cc -print-file-name=$object)" lib/self-contained; done
    cargo init --quiet --vcs none --lib --name empty
    RUSTC_BOOTSTRAP=1 cargo build --quiet --release --target $MUSL --target-dir target -Zbuild-std=std,panic_abort \
        --config "build.rustflags=['-Cembed-bitcode=yes']"
    cp target/$MUSL/release/deps/*.{rlib,rmeta} lib
    rm lib/libempty-*
    mkdir -p "${library%/lib}"
    mv lib "$library"
)
