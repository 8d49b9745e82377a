//! Sets `cfg(in_repository)`, and makes `mesos-iac-agent` depend only on the C library.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-check-cfg=cfg(in_repository)");
    // A package lacks the manual and has its own lock file. Cargo omits nested crates from it.
    if Path::new("core/Cargo.toml").exists() {
        println!("cargo::rustc-cfg=in_repository");
    }
    if let Some(directory) = replace_shared_unwinder() {
        println!("cargo::rustc-link-arg-bin=mesos-iac-agent=-L{}", directory.display());
    }
}

/// Writes a linker script that replaces `libgcc_s.so` with GCC's static unwinder, and returns its directory. Rust
/// selects that unwinder only for a static executable, which `cargo install` cannot ask for.
fn replace_shared_unwinder() -> Option<PathBuf> {
    let target = env::var("TARGET").ok()?;
    if !target.ends_with("-linux-gnu") || env::var("HOST").ok()? != target {
        return None;
    }
    let found = Command::new("cc").arg("-print-file-name=libgcc_eh.a").output().ok()?;
    let found = String::from_utf8(found.stdout).ok()?;
    let archive = Some(found.trim()).filter(|archive| Path::new(archive).is_file())?;
    let directory = PathBuf::from(env::var_os("OUT_DIR")?);
    fs::write(directory.join("libgcc_s.so"), format!("INPUT(\"{archive}\" -lgcc)\n")).ok()?;
    Some(directory)
}
