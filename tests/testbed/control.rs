//! Implements the subcommands of `testbed.sh` that manage hosts, using the library's container lab. `testbed.sh` builds
//! and runs this program.
//!
//! Arguments: the state directory, the subcommand, and the arguments of the subcommand.

#![expect(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "this is a command-line program"
)]

use mesos_iac::lab::{HostSpec, Image, Lab, LabError, Recipe, Upstream};
use mesos_iac::{HostName, Os};
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Command, ExitCode};
use std::time::Duration;
use std::{env, fs};

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

fn main() -> ExitCode {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let Err(error) = run(&arguments.iter().map(String::as_str).collect::<Vec<_>>()) else {
        return ExitCode::SUCCESS;
    };
    // When this program fails, the test suite shows only the last line of its standard error. The error message must
    // therefore come last, after any command output that the error contains.
    for line in error.downcast_ref().map_or("", LabError::output).lines() {
        eprintln!("{line}");
    }
    eprintln!("testbed: error: {error}");
    ExitCode::FAILURE
}

fn run(arguments: &[&str]) -> Result<()> {
    let [state, subcommand, rest @ ..] = arguments else {
        return Err("missing arguments: run `testbed.sh` instead".into());
    };
    let lab = open_lab(state)?;
    match (*subcommand, rest) {
        ("up", _) => start_hosts(&lab, rest)?,
        ("down", []) => lab.clear()?,
        ("down", _) => lab.down(&parse_host_names(rest)?)?,
        ("destroy", []) => lab.destroy()?,
        ("reset", _) => lab.reset(&parse_host_names(rest)?)?,
        ("reimage", _) => lab.reimage(&parse_host_names(rest)?)?,
        ("reboot", _) => lab.reboot(&parse_host_names(rest)?)?,
        ("cut", _) => lab.set_connected(&parse_host_names(rest)?, false)?,
        ("mend", _) => lab.set_connected(&parse_host_names(rest)?, true)?,
        ("poweroff", _) => lab.power_off(&parse_host_names(rest)?)?,
        ("start", _) => lab.start(&parse_host_names(rest)?)?,
        ("rekey", _) => lab.rekey(&parse_host_names(rest)?)?,
        ("exec", [host, "--", program, arguments @ ..] | [host, program, arguments @ ..]) if *program != "--" => {
            let terminal = env::var("TERM").unwrap_or_else(|_| "dumb".to_owned());
            exec(
                lab.command(&HostName::new(host)?)?
                    .env("TERM", terminal)
                    .arg(program)
                    .args(arguments),
            )?;
        }
        ("controller", [program, arguments @ ..]) => lab.within(|| exec(Command::new(program).args(arguments)))??,
        ("list", []) => {
            for host in lab.hosts()? {
                let init = host.init.map_or_else(|| "-".to_owned(), |pid| pid.to_string());
                println!("{}\t{}\t{}\t{init}", host.name, host.address, host.state);
            }
        }
        ("inputs", []) => print!("{}", fs::read_to_string(lab.inputs_file()).unwrap_or_default()),
        ("env", []) => {
            println!("MESOS_IAC_TESTBED_DIR={}", lab.directory().display());
            println!("MESOS_IAC_TESTBED_NETNS={}", namespace_name(&lab));
            println!("MESOS_IAC_TESTBED_KEY={}", lab.key_file().display());
            println!("MESOS_IAC_TESTBED_KNOWN_HOSTS={}", lab.known_hosts_file().display());
            println!("MESOS_IAC_TESTBED_INPUTS={}", lab.inputs_file().display());
        }
        // The subcommands from here on are used only by the scripts in `lib/`.
        ("create-key", []) => lab.create_key()?,
        ("layers-in-use", []) => {
            for layer in lab.hosts()?.iter().flat_map(|host| host.image.layers()) {
                println!("{}", layer.display());
            }
        }
        ("recipe", [version]) => println!("{}", debian_recipe(version)?.name()),
        ("build", [version, directory]) => {
            let upstream = Upstream::new(env::var("http_proxy").ok(), env::var("no_proxy").ok());
            debian_recipe(version)?.upstream(upstream).build(Path::new(directory))?;
        }
        _ => return Err(format!("invalid arguments of `{subcommand}` (see `testbed.sh help`)").into()),
    }
    Ok(())
}

fn open_lab(state: &str) -> Result<Lab> {
    let seconds = env::var("MESOS_IAC_TESTBED_TIMEOUT").map_or(Ok(60), |text| text.parse());
    let seconds = seconds.map_err(|_| "invalid MESOS_IAC_TESTBED_TIMEOUT: expected a number of seconds")?;
    let lab = Lab::new(state)?.boot_timeout(Duration::from_secs(seconds));
    let name = match state {
        "/var/lib/mesos-iac-testbed" => "mesos-iac".to_owned(),
        _ => namespace_name(&lab),
    };
    Ok(lab.single_subnet(&HostName::new(&name)?))
}

fn namespace_name(lab: &Lab) -> String {
    lab.namespace_file()
        .file_name()
        .unwrap_or_default()
        .display()
        .to_string()
}

fn debian_recipe(version: &str) -> Result<Recipe> {
    Ok(Recipe::of(&Os::debian(version))?.offline_base())
}

fn exec(command: &mut Command) -> Result<()> {
    let error = command.exec();
    Err(format!("cannot start {}: {error}", command.get_program().display()).into())
}

fn parse_host_names(arguments: &[&str]) -> Result<Vec<HostName>> {
    if arguments.is_empty() {
        return Err("name at least one host".into());
    }
    let mut names = Vec::new();
    for text in arguments {
        if !text.chars().all(|c| matches!(c, 'a'..='z' | '0'..='9' | '-')) {
            return Err(format!("invalid host name '{text}': expected a-z, 0-9 and '-'").into());
        }
        let name = HostName::new(text)?;
        if names.contains(&name) {
            return Err(format!("the host '{name}' is named twice").into());
        }
        names.push(name);
    }
    Ok(names)
}

/// Starts hosts, each given as `NAME` or `NAME:LAYER…`, where the layers make up the host's image. If no layer is
/// given, an existing host keeps its image and a new host gets the base image.
fn start_hosts(lab: &Lab, arguments: &[&str]) -> Result<()> {
    let (hosts, layers): (Vec<&str>, Vec<&str>) = arguments
        .iter()
        .map(|text| text.split_once(':').unwrap_or((text, "")))
        .unzip();
    let existing = lab.hosts()?;
    let mut specs = Vec::new();
    for (name, layers) in parse_host_names(&hosts)?.into_iter().zip(layers) {
        let image = match (layers, existing.iter().find(|host| host.name == name)) {
            ("", Some(host)) => host.image.clone(),
            ("", None) => Image::directory(lab.directory().join("base"))?,
            _ => Image::layered(layers.split(':'))?,
        };
        let repository = image.layers().last().ok_or("missing layers")?.with_file_name("repo");
        specs.push(HostSpec::new(name, image.mount(repository, "/srv/apt")?).with_rsa_key());
    }
    Ok(lab.up(&specs)?)
}
