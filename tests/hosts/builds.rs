//! Builds the cluster programs and the agent with cargo. Each is built at most once per test run.

use crate::support::{example_program_path, repository};
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::{Mutex, OnceLock, PoisonError};

/// Greeting that is compiled into the definition `lab` of [`edited_clusters`].
pub(crate) const EDITED_GREETING: &str = "edited";

/// Returns a copy of an example program without its symbols. The copy stays while Cargo builds variants.
pub(crate) fn example(name: &str) -> PathBuf {
    static STRIPPED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    let program = example_program_path(name);
    let mut stripped = STRIPPED.lock().unwrap_or_else(PoisonError::into_inner);
    if !stripped.contains(name) {
        strip(&program, "stripped");
        stripped.insert(name.to_owned());
    }
    program.with_extension("stripped")
}

/// Returns the program with the definitions in `tests/clusters`.
pub(crate) fn clusters() -> PathBuf {
    example("clusters")
}

/// Returns a build of [`clusters`] with [`EDITED_GREETING`].
pub(crate) fn edited_clusters() -> &'static Path {
    static PROGRAM: OnceLock<PathBuf> = OnceLock::new();
    PROGRAM.get_or_init(|| build_variant("edited", cargo("build").env("LAB_GREETING", EDITED_GREETING), &[]))
}

/// Returns a statically linked build of [`clusters`].
pub(crate) fn static_clusters() -> &'static Path {
    static PROGRAM: OnceLock<PathBuf> = OnceLock::new();
    // `cargo rustc` applies `+crt-static` only to the program's own crate, so its dependencies need no rebuild.
    PROGRAM.get_or_init(|| build_variant("static", &mut cargo("rustc"), &["--", "-Ctarget-feature=+crt-static"]))
}

/// Returns the statically linked agent, which contains no cluster definition.
pub(crate) fn agent() -> &'static Path {
    static PROGRAM: OnceLock<PathBuf> = OnceLock::new();
    PROGRAM.get_or_init(|| build(&mut cargo("agent")))
}

/// Builds a variant of [`clusters`], and returns the path of a copy. Cargo writes each variant to the path of the normal
/// build, so the normal build is restored afterwards.
fn build_variant(variant: &str, cargo_command: &mut Command, options: &[&str]) -> PathBuf {
    let copy = strip(
        &build(cargo_command.args(["--example", "clusters"]).args(options)),
        variant,
    );
    build(cargo("build").args(["--example", "clusters"]));
    copy
}

/// Writes a stripped copy next to a program, and returns its path. Replaces the file atomically, because another test
/// run may be using it.
fn strip(program: &Path, extension: &str) -> PathBuf {
    let new = program.with_extension(format!("{}.new", std::process::id()));
    let status = Command::new("strip").arg("-o").args([&new, program]).status();
    assert!(status.unwrap().success(), "cannot strip {}", program.display());
    let copy = program.with_extension(extension);
    std::fs::rename(new, &copy).unwrap();
    copy
}

/// Returns a cargo command for [`build`].
pub(crate) fn cargo(subcommand: &str) -> Command {
    let mut command = crate::support::cargo();
    command
        .args([subcommand, "--quiet", "--message-format", "json-render-diagnostics"])
        .current_dir(repository())
        .stderr(Stdio::inherit());
    command
}

/// Runs a cargo command that builds one executable, and returns the path of the executable.
pub(crate) fn build(command: &mut Command) -> PathBuf {
    let output = command.output().expect("cannot start cargo");
    assert!(output.status.success(), "{command:?} failed");
    let messages = String::from_utf8_lossy(&output.stdout);
    let mut messages = messages
        .lines()
        .filter_map(|line| serde_json::from_str::<Value>(line).ok());
    let executable = messages.find_map(|message| message["executable"].as_str().map(PathBuf::from));
    executable.expect("cargo reported no executable")
}

/// The program `clusters` and the static agent of an earlier release.
pub(crate) struct Release {
    pub(crate) clusters: PathBuf,
    pub(crate) agent: PathBuf,
    checkout: PathBuf,
}

/// Returns the last release, or the commit in the variable `UPGRADE_FROM`.
pub(crate) fn earlier_release() -> &'static Release {
    static RELEASE: OnceLock<Release> = OnceLock::new();
    RELEASE.get_or_init(|| build_release(std::env::var("UPGRADE_FROM").as_deref().unwrap_or("c284f939")))
}

/// Builds a release from the history of the repository. Later test runs reuse the build.
fn build_release(commit: &str) -> Release {
    // The alias `agent` of that release. Cargo would append it to today's alias, because the checkout is in `target`.
    const AGENT_OPTIONS: &str = "--profile=agent --package=mesos-iac --bin=mesos-iac-agent --no-default-features
        --target=x86_64-unknown-linux-gnu
        --config=target.x86_64-unknown-linux-gnu.rustflags=['-Ctarget-feature=+crt-static','-Crelocation-model=static']";
    // Optimizing the whole agent takes longer than it saves in these few tests.
    const QUICK_BUILD: &str = "--config=profile.agent.opt-level=0 --config=profile.agent.lto='off'
        --config=profile.agent.codegen-units=16 --config=profile.agent.package.sha2.opt-level='s'
        --config=profile.agent.package.curve25519-dalek.opt-level='s'
        --config=profile.agent.package.miniz_oxide.opt-level='s'";

    let agent_options = AGENT_OPTIONS.split_whitespace().chain(QUICK_BUILD.split_whitespace());
    let checkout = Path::new(env!("CARGO_TARGET_TMPDIR")).join("releases").join(commit);
    std::fs::create_dir_all(&checkout).unwrap();
    // The files get the time of the commit, so unpacking them again causes no rebuild.
    let mut unpack = Command::new("bash");
    unpack.args(["-o", "pipefail", "-c", r#"git archive "$0" | tar -x -C "$1""#, commit]);
    let status = unpack.arg(&checkout).current_dir(repository()).status().unwrap();
    assert!(status.success(), "missing commit {commit}; run `git fetch --unshallow`");
    Release {
        clusters: strip(
            &build_in(&checkout, cargo("build").args(["--example", "clusters"])),
            "stripped",
        ),
        agent: build_in(&checkout, cargo("build").args(agent_options)),
        checkout,
    }
}

fn build_in(checkout: &Path, command: &mut Command) -> PathBuf {
    let target = checkout.join("target");
    build(
        command
            .current_dir(checkout)
            .env("CARGO_INCREMENTAL", "0")
            .env("CARGO_TARGET_DIR", target),
    )
}

/// Builds today's definition `tests/clusters/NAME.rs` with [`earlier_release`].
pub(crate) fn definition_with_earlier_release(name: &str) -> PathBuf {
    let (checkout, source) = (
        &earlier_release().checkout,
        repository().join(format!("tests/clusters/{name}.rs")),
    );
    let main = "\nfn main() -> std::process::ExitCode { mesos_iac::main(cluster) }\n";
    std::fs::write(
        checkout.join(format!("examples/{name}.rs")),
        std::fs::read_to_string(source).unwrap() + main,
    )
    .unwrap();
    build_in(checkout, cargo("build").args(["--example", name]))
}
