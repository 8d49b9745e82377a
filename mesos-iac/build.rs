//! Sets `cfg(in_repository)`, and links the `mesos-iac-agent` of `cargo install` with as few shared libraries as possible.
//!
//! Rust links statically only with a flag for all crates, which `cargo install` cannot pass. So this script puts linker
//! scripts in front of the shared libraries, which name the static ones instead.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

/// The shared library that unwinds panics, with the linker script that replaces it.
const UNWINDER: (&str, &str) = ("gcc_s", "INPUT(-l:libgcc_eh.a -lgcc)");
/// The parts of glibc, each with the linker script that replaces it.
const C_LIBRARIES: [(&str, &str); 6] = [
    ("c", "GROUP(-l:libgcc_eh.a -lgcc -l:libc.a)"),
    ("dl", "INPUT(-l:libdl.a)"),
    ("m", "INPUT(-l:libm.a)"),
    ("pthread", "INPUT(-l:libpthread.a)"),
    ("rt", "INPUT(-l:librt.a)"),
    ("util", "INPUT(-l:libutil.a)"),
];

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-check-cfg=cfg(in_repository)");
    // A package lacks the manual and has its own lock file. Cargo omits nested crates from it.
    if Path::new("core/Cargo.toml").exists() {
        println!("cargo::rustc-cfg=in_repository");
    }
    for argument in find_link_arguments().unwrap_or_default() {
        println!("cargo::rustc-link-arg-bin=mesos-iac-agent={argument}");
    }
}

fn find_link_arguments() -> Option<Vec<String>> {
    let (target, is_set) = (env::var("TARGET").ok()?, |name| env::var_os(name).is_some());
    let is_installation = env::var("PROFILE").ok()? == "release" && is_set("CARGO_FEATURE_NEW");
    let is_static = env::var("CARGO_CFG_TARGET_FEATURE").ok()?.contains("crt-static");
    if !is_installation || is_static || !target.ends_with("-linux-gnu") || env::var("HOST").ok()? != target {
        return None;
    }
    // The controller adds OpenSSL to the link, and a static link rejects even an unused shared library.
    if !is_set("CARGO_FEATURE_CONTROLLER") {
        let scripts = [&C_LIBRARIES[..], &[UNWINDER]].concat();
        if let Some(arguments) = try_link("static", &scripts, &["-static", "-no-pie"]) {
            return Some(arguments);
        }
    }
    try_link("dynamic", &[UNWINDER], &[])
}

/// Returns the arguments of the linker for these `scripts` and `options`, if a small program works with them. Some
/// distributions have the static libraries in an optional package.
fn try_link(name: &str, scripts: &[(&str, &str)], options: &[&str]) -> Option<Vec<String>> {
    let directory = PathBuf::from(env::var_os("OUT_DIR")?).join(name);
    fs::create_dir_all(&directory).ok()?;
    for (library, script) in scripts {
        fs::write(directory.join(format!("lib{library}.so")), script).ok()?;
    }
    let mut arguments = vec![format!("-L{}", directory.to_str()?)];
    arguments.extend(options.iter().map(ToString::to_string));
    let probe = "fn main() { assert!(std::thread::spawn(|| panic!()).join().is_err()) }";
    fs::write(directory.join("probe.rs"), probe).ok()?;
    let flags = env::var("CARGO_ENCODED_RUSTFLAGS").unwrap_or_default();
    let mut rustc = Command::new(env::var_os("RUSTC")?);
    rustc
        .arg(directory.join("probe.rs"))
        .arg("--out-dir")
        .arg(&directory)
        .args(flags.split_terminator('\x1f'))
        .args(env::var("RUSTC_LINKER").map(|linker| format!("-Clinker={linker}")))
        .args(arguments.iter().map(|argument| format!("-Clink-arg={argument}")));
    let succeeds = |command: &mut Command| command.output().is_ok_and(|output| output.status.success());
    (succeeds(&mut rustc) && succeeds(&mut Command::new(directory.join("probe")))).then_some(arguments)
}
