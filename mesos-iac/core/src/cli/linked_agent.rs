//! Links an agent from the libraries that Cargo has built for this program.
//!
//! Only Cargo knows these libraries. So it is asked to build the program again, with the program itself as the wrapper
//! of the compiler. The wrapper compiles another `main` instead, and the linker drops all that this does not reach.

use super::built_agents::{Build, BuiltAgents, Contents, custom_parts, default_architecture, modification_time};
use super::cargo_project::{Project, cargo, output_of};
use super::environment::Environment;
use super::error::CliError;
use std::ffi::{OsStr, OsString};
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Stdio};

/// Makes the macros omit the registrations of roles, attributes, templates and lints, which a linker has to keep.
pub(super) const AGENT_BUILD_VARIABLE: &str = "MESOS_IAC_BUILDS_AGENT";

/// Makes this program the wrapper of the compiler. Names the directory for its output.
const OUTPUT_VARIABLE: &str = "MESOS_IAC_LINKS_AGENT_IN";

/// The argument by which the wrapper tells the program from its libraries.
const PROGRAM_MARKER: &str = "--cfg=mesos_iac_program";

/// The place of this program in Cargo's target directory.
pub(super) struct ProgramBuild {
    executable: PathBuf,
    /// The directory of the profile, such as `target/debug`.
    profile: PathBuf,
}

impl ProgramBuild {
    /// Returns `None` for an installed or copied program.
    pub(super) fn find() -> Option<Self> {
        let executable = std::env::current_exe().ok()?;
        let mut directories = executable.ancestors().skip(1).take(2);
        let profile = directories
            .find(|directory| directory.join(".cargo-lock").exists())?
            .to_owned();
        Some(Self { executable, profile })
    }

    /// Links the agent for this machine, and returns its path in the cache.
    pub(super) fn link_agent(&self, built: &BuiltAgents) -> Result<PathBuf, CliError> {
        Environment::print_to_stderr("note: linking the mesos-iac agent; later runs reuse it\n");
        let output = tempfile::tempdir_in(&self.profile)?;
        self.run_cargo(output.path()).map_err(|error| {
            let error = CliError::failed("cannot link the mesos-iac agent").combine_with(error);
            error.with_hint("run `cargo run -- build-agent` in the project, or name an agent with `--agent FILE`")
        })?;

        let mut contents = Contents::default();
        if custom_parts().next().is_some() {
            let built_at = modification_time(&self.executable);
            contents
                .sources
                .extend(built_at.map(|time| (self.executable.clone(), time)));
        }
        Ok(built.store(
            default_architecture(),
            Build::Quick,
            &output.path().join("agent"),
            &contents,
        )?)
    }

    fn run_cargo(&self, output: &Path) -> Result<(), CliError> {
        let name_of = |path: &Path| path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let start = match std::env::var_os("CARGO_MANIFEST_DIR") {
            Some(package) => PathBuf::from(package),
            None if self.profile.ancestors().any(|it| it.join("Cargo.toml").exists()) => self.profile.clone(),
            // `CARGO_TARGET_DIR` can lie outside of the project.
            None => std::env::current_dir()?,
        };
        let (project, name) = (Project::read_members(&start)?, name_of(&self.executable));
        let (manifest, option) = project.program(&name).ok_or_else(|| {
            CliError::failed(format!(
                "the project {} has no program {name}",
                project.workspace_root.display()
            ))
        })?;

        let mut build = cargo();
        build
            .current_dir(&start)
            .args(["rustc", "--quiet", option, &name, "--manifest-path"])
            .arg(manifest);
        if name_of(&self.profile) != "debug" {
            build.args(["--profile", &name_of(&self.profile)]);
        }
        let mut target = self.profile.parent().unwrap_or(&self.profile);
        if name_of(target).contains("-unknown-linux-") {
            build.args(["--target", &name_of(target)]);
            target = target.parent().unwrap_or(target);
        }
        build.arg("--target-dir").arg(target).args(["--", PROGRAM_MARKER]);
        // Custom kinds pull in the project's own crates. Under a wrapper for the workspace, Cargo builds these a second
        // time, apart from the first.
        match custom_parts().next() {
            Some(_) => build
                .env("RUSTC_WRAPPER", "")
                .env("RUSTC_WORKSPACE_WRAPPER", &self.executable),
            None => build.env("RUSTC_WRAPPER", &self.executable),
        };
        output_of(build.env(OUTPUT_VARIABLE, output)).map(drop)
    }
}

/// Acts as the wrapper of the compiler, if [`ProgramBuild::link_agent`] has asked for that.
pub(super) fn run_as_compiler() -> Option<ExitCode> {
    let output = PathBuf::from(std::env::var_os(OUTPUT_VARIABLE)?);
    let mut arguments = std::env::args_os().skip(1);
    let (compiler, arguments): (_, Vec<OsString>) = (arguments.next()?, arguments.collect());
    let result = match arguments.iter().any(|argument| argument == PROGRAM_MARKER) {
        true => compile_agent(&compiler, &arguments, &output),
        false => succeeds(create_compiler(&compiler).args(&arguments)),
    };
    let has_succeeded = result.unwrap_or_else(|error| {
        Environment::print_to_stderr(&format!("error: cannot run {}: {error}\n", compiler.display()));
        false
    });
    Some(ExitCode::from(u8::from(!has_succeeded)))
}

fn create_compiler(compiler: &OsStr) -> Command {
    let mut command = Command::new(compiler);
    if custom_parts().next().is_some() {
        // Code that only the definition uses would cause warnings.
        command.env(AGENT_BUILD_VARIABLE, "1").arg("--cap-lints=allow");
    }
    command
}

fn succeeds(command: &mut Command) -> io::Result<bool> {
    Ok(command.status()?.success())
}

/// Compiles the agent with the `arguments` that Cargo has given for the program.
fn compile_agent(compiler: &OsStr, arguments: &[OsString], output: &Path) -> io::Result<bool> {
    let (source, options) = separate_options(arguments);
    let rustc = || {
        let mut command = create_compiler(compiler);
        command.args(&options).arg("-Cdebuginfo=0").arg("--out-dir").arg(output);
        command
    };
    let (mut main, mut externs) = (String::new(), Vec::new());
    if custom_parts().next().is_some() {
        // As a library, the program has its kinds, and its `main` is dead code. Its name stays, for `module_path!`.
        let name = std::env::var("CARGO_CRATE_NAME").map_err(io::Error::other)?;
        if !succeeds(rustc().args(source).args(["--crate-type=rlib", "--crate-name", &name]))? {
            return Ok(false);
        }
        externs.push(format!("--extern=the_program={}/lib{name}.rlib", output.display()));
        main.push_str("extern crate the_program as _;\n");
    }
    main.push_str("fn main() -> std::process::ExitCode { mesos_iac::agent_main() }\n");
    std::fs::write(output.join("agent.rs"), main)?;

    let linker = select_linker(compiler)?;
    let link = || {
        let mut command = rustc();
        command
            .arg(output.join("agent.rs"))
            .args(&externs)
            .args(&linker)
            .arg("-Cstrip=symbols");
        // The name of the temporary directory must not change the agent.
        command.arg(format!("--remap-path-prefix={}=", output.display()));
        command
    };
    // Some distributions have the static libraries in optional packages.
    let flags = ["-Ctarget-feature=+crt-static", "-Crelocation-model=static"];
    Ok(succeeds(link().args(flags).stderr(Stdio::null()))? || succeeds(&mut link())?)
}

/// Returns the options that select Rust's own linker, if the toolchain has it. GNU ld is four times slower, and keeps
/// the short constants of dropped functions.
fn select_linker(compiler: &OsStr) -> io::Result<Vec<String>> {
    let libraries = Command::new(compiler).arg("--print=target-libdir").output()?.stdout;
    let directory = Path::new(String::from_utf8_lossy(&libraries).trim()).with_file_name("bin/gcc-ld");
    Ok(match directory.is_dir() {
        true => vec![
            format!("-Clink-arg=-B{}", directory.display()),
            "-Clink-arg=-fuse-ld=lld".to_owned(),
        ],
        false => Vec::new(),
    })
}

/// Returns the source file among Cargo's arguments, and the options that name no output.
fn separate_options(arguments: &[OsString]) -> (Option<&OsString>, Vec<&OsString>) {
    let (mut source, mut options, mut rest) = (None, Vec::new(), arguments.iter().peekable());
    while let Some(argument) = rest.next() {
        let next = rest.peek().map(|next| next.to_string_lossy()).unwrap_or_default();
        match &*argument.to_string_lossy() {
            "--crate-name" | "--crate-type" | "--out-dir" => drop(rest.next()),
            "-C" if next.starts_with("extra-filename=") || next.starts_with("incremental=") => drop(rest.next()),
            text if text.starts_with("--emit=") => {}
            text if source.is_none() && !text.starts_with('-') => source = Some(argument),
            _ => options.push(argument),
        }
    }
    (source, options)
}
