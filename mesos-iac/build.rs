//! Sets `cfg(in_repository)` unless this crate is a package, which lacks the manual and has its own lock file.

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-check-cfg=cfg(in_repository)");
    // Cargo omits nested crates from a package.
    if std::path::Path::new("core/Cargo.toml").exists() {
        println!("cargo::rustc-cfg=in_repository");
    }
}
