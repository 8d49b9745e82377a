//! Sets `cfg(in_repository)`.

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-check-cfg=cfg(in_repository)");
    // A package lacks the manual and has its own lock file. Cargo omits nested crates from it.
    if std::path::Path::new("core/Cargo.toml").exists() {
        println!("cargo::rustc-cfg=in_repository");
    }
}
