//! Compiles frozen programs against today's library. Each gets its own executable, with its own `main`, its own name
//! and only its own roles. As targets of Cargo, they would be linked again for every other test.
//!
//! The executables share one dynamic library, which saves a link of 110 MB for each.

use crate::support::{cargo, repository};
use serde_json::Value;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, LazyLock, Mutex, OnceLock};

/// The program that tests enroll as its own agent, so it must contain the library.
const SELF_CONTAINED: &str = "1ed8d685/programs/shop.rs";

/// Options with which `rustc` finds the library and the other crates that frozen programs import.
struct Libraries {
    contained: Vec<OsString>,
    shared: Vec<OsString>,
}

static LIBRARIES: LazyLock<Libraries> = LazyLock::new(|| {
    let mut build = cargo();
    build.args([
        "build",
        "--quiet",
        "--example",
        crate::frozen::EXECUTABLE,
        "--message-format=json-render-diagnostics",
    ]);
    let output = build.current_dir(repository()).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let (mut options, mut library) = (Vec::new(), PathBuf::new());
    for message in serde_json::Deserializer::from_slice(&output.stdout).into_iter::<Value>() {
        let message = message.unwrap();
        for path in message["linked_paths"].as_array().into_iter().flatten() {
            options.push(format!("-L{}", path.as_str().unwrap()).into());
        }
        if message["reason"] == "compiler-artifact" && message["target"]["name"] == "mesos_iac" {
            library = message["filenames"][0].as_str().unwrap().into();
            options.push(format!("-Ldependency={}", library.parent().unwrap().display()).into());
        }
    }

    // Cargo builds these crates twice, because the macros use them too. The library re-exports the right builds.
    let original = [OsString::from(format!("--extern=mesos_iac={}", library.display()))];
    for path in ["mesos_iac::__private::serde", "mesos_iac::__private::serde_json"] {
        options.push(forward(path, "rlib", &[&options[..], &original].concat()));
    }
    let contained = [&options[..], &original].concat();

    // The programs run without environment variables, so they must know the directories of their libraries.
    let standard = rustc().args(["--print", "target-libdir"]).output().unwrap().stdout;
    let own = output_path("libraries");
    for directory in [str::from_utf8(&standard).unwrap().trim(), own.to_str().unwrap()] {
        options.push(format!("-Clink-arg=-Wl,-rpath,{directory}").into());
    }
    options.push("-Cprefer-dynamic".into());
    options.push(forward("mesos_iac", "dylib", &[&options[..], &original].concat()));

    Libraries {
        contained,
        shared: options,
    }
});

/// Builds a library that re-exports the crate at `path`. Returns the option that puts it in the place of that crate.
fn forward(path: &str, crate_type: &str, options: &[OsString]) -> OsString {
    let name = path.rsplit("::").next().unwrap();
    let source = tempfile::NamedTempFile::new().unwrap();
    fs::write(&source, format!("pub use {path}::*;")).unwrap();

    let extension = if crate_type == "dylib" { "so" } else { crate_type };
    let library = output_path(&format!("libraries/libforwarded_{name}.{extension}"));
    let options = [options, &[format!("--crate-type={crate_type}").into()]].concat();
    run_rustc(source.path(), &format!("forwarded_{name}"), &library, &options);
    format!("--extern={name}={}", library.display()).into()
}

fn rustc() -> Command {
    let beside_cargo = Path::new(env!("CARGO")).with_file_name("rustc");
    let default = if beside_cargo.exists() {
        beside_cargo
    } else {
        "rustc".into()
    };
    Command::new(std::env::var_os("RUSTC").unwrap_or(default.into()))
}

fn output_path(name: &str) -> PathBuf {
    let path = Path::new(env!("CARGO_TARGET_TMPDIR"))
        .join("released-programs")
        .join(name);
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    path
}

/// Replaces `output` atomically, because another test run may be using it.
fn run_rustc(source: &Path, name: &str, output: &Path, options: &[OsString]) {
    let scratch = tempfile::tempdir_in(output.parent().unwrap()).unwrap();
    let draft = scratch.path().join(output.file_name().unwrap());
    let project = project_of(source.to_str().unwrap());
    let compiled = rustc()
        .args([
            "--edition=2024",
            "-Awarnings",
            "-Ddeprecated",
            "-Cstrip=symbols",
            "--crate-name",
            name,
        ])
        .args(options)
        .arg(source)
        .arg("-o")
        .arg(&draft)
        .env("CARGO_CRATE_NAME", name)
        .env(
            "CARGO_MANIFEST_DIR",
            project.map_or(repository().to_owned(), |path| repository().join(path)),
        )
        .current_dir(repository())
        .output()
        .expect("cannot run rustc");
    let errors = String::from_utf8_lossy(&compiled.stderr);
    assert!(
        compiled.status.success(),
        "{} does not compile:\n{errors}",
        source.display()
    );
    fs::rename(draft, output).unwrap();
}

/// Returns the executable for a source file below `tests/released`. Compiles each file once.
pub(crate) fn executable_of(source: &str) -> PathBuf {
    static BUILT: Mutex<BTreeMap<String, Arc<OnceLock<PathBuf>>>> = Mutex::new(BTreeMap::new());
    let cell = Arc::clone(BUILT.lock().unwrap().entry(source.to_owned()).or_default());
    let compile = || {
        let stem = project_of(source).unwrap_or(source.trim_end_matches("/main.rs").trim_end_matches(".rs"));
        let (name, executable) = (stem.rsplit('/').next().unwrap(), output_path(stem));
        let options = match source {
            SELF_CONTAINED => &LIBRARIES.contained,
            _ => &LIBRARIES.shared,
        };
        run_rustc(&Path::new("tests/released").join(source), name, &executable, options);
        executable
    };
    cell.get_or_init(compile).clone()
}

/// Returns the directory of the project whose root is `source`. That directory names the crate, and has its templates.
pub(crate) fn project_of(source: &str) -> Option<&str> {
    source
        .strip_suffix("/src/main.rs")
        .or(source.strip_suffix("/src/lib.rs"))
}

/// Compiles the unit tests of a project below `tests/released`, and returns their executable.
pub(crate) fn compile_tests(source: &str) -> PathBuf {
    let project = project_of(source).unwrap();
    let (name, executable) = (
        project.rsplit('/').next().unwrap(),
        output_path(&format!("{project}-tests")),
    );
    let options = [&LIBRARIES.shared[..], &["--test".into()]].concat();
    run_rustc(&Path::new("tests/released").join(source), name, &executable, &options);
    executable
}
