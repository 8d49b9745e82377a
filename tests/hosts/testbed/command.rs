//! The command `cargo testbed`, which operates test hosts by hand and for the benchmarks. See `README.md`.

#![expect(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "this is a command-line program"
)]

mod testbed;

use clap::{Args, Parser};
use mesos_iac::HostName;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Command, ExitCode};
use std::{env, fs};
use testbed::{DEFAULT_SYSTEM, DIRECTORY_VARIABLE, Result, Testbed, describe, parse_host_names};

/// Create test hosts with systemd and sshd on this machine. Needs root and tests/hosts/images/install.sh
#[derive(Parser)]
#[command(
    bin_name = "cargo testbed",
    after_help = "Environment:
  MESOS_IAC_TESTBED_DIR      State directory [default: /var/lib/mesos-iac-testbed]
  MESOS_IAC_TESTBED_LAB      Name of the set of hosts; each has its own network [default: manual]
  MESOS_IAC_TESTBED_TIMEOUT  Time limit for booting, in seconds [default: 120]"
)]
enum Subcommand {
    /// Build systems, unless they are up to date
    Build {
        #[arg(default_value = DEFAULT_SYSTEM)]
        systems: Vec<String>,
    },
    /// Create and boot hosts; running hosts are not changed
    Up {
        #[arg(required = true, value_name = "NAME[:SYSTEM]")]
        hosts: Vec<String>,
    },
    /// Remove hosts; without names, remove all hosts and forget their addresses
    Down { hosts: Vec<String> },
    /// Restore the original file system; keep address, SSH host keys and machine ID
    Reset(Hosts),
    /// Restore the original file system, with new SSH host keys and a new machine ID
    Reimage(Hosts),
    /// Reboot hosts, and wait for their SSH servers
    Reboot(Hosts),
    /// Disconnect hosts from the network
    Cut(Hosts),
    /// Reconnect hosts
    Mend(Hosts),
    /// Stop hosts immediately, like a power failure
    Poweroff(Hosts),
    /// Boot hosts that are off
    Start(Hosts),
    /// Replace the SSH host keys of running hosts
    Rekey(Hosts),
    /// Run a command on a host without SSH, and return its exit code
    Exec {
        host: String,
        #[arg(required = true, trailing_var_arg = true, allow_hyphen_values = true)]
        command: Vec<String>,
    },
    /// Run a command in the network of the hosts
    Controller {
        #[arg(required = true, trailing_var_arg = true, allow_hyphen_values = true)]
        command: Vec<String>,
    },
    /// List name, address, state and PID of init, separated by tabs
    List,
    /// Print the paths of the testbed as shell assignments
    Env,
    /// Print a TOML file with the addresses of all hosts
    Inputs,
    /// Remove all hosts, also those of running tests, and all images
    Destroy,
}

#[derive(Args)]
struct Hosts {
    #[arg(required = true)]
    hosts: Vec<String>,
}

impl Hosts {
    fn names(&self) -> Result<Vec<HostName>> {
        parse_host_names(self.hosts.iter().map(String::as_str))
    }
}

fn main() -> ExitCode {
    let Err(error) = run(Subcommand::parse()) else {
        return ExitCode::SUCCESS;
    };
    eprintln!("testbed: error: {}", describe(&*error));
    ExitCode::FAILURE
}

fn run(subcommand: Subcommand) -> Result<()> {
    let testbed = Testbed::open()?;
    let lab = testbed.lab(&env::var("MESOS_IAC_TESTBED_LAB").unwrap_or_else(|_| "manual".to_owned()))?;
    match subcommand {
        Subcommand::Build { systems } => systems.iter().try_for_each(|name| testbed.system(name).map(drop))?,
        Subcommand::Up { hosts } => testbed.up(&lab, &hosts.iter().map(String::as_str).collect::<Vec<_>>())?,
        Subcommand::Down { hosts } if hosts.is_empty() => lab.destroy()?,
        Subcommand::Down { hosts } => lab.down(&Hosts { hosts }.names()?)?,
        Subcommand::Reset(hosts) => lab.reset(&hosts.names()?)?,
        Subcommand::Reimage(hosts) => lab.reimage(&hosts.names()?)?,
        Subcommand::Reboot(hosts) => lab.reboot(&hosts.names()?)?,
        Subcommand::Cut(hosts) => lab.set_connected(&hosts.names()?, false)?,
        Subcommand::Mend(hosts) => lab.set_connected(&hosts.names()?, true)?,
        Subcommand::Poweroff(hosts) => lab.power_off(&hosts.names()?)?,
        Subcommand::Start(hosts) => lab.start(&hosts.names()?)?,
        Subcommand::Rekey(hosts) => lab.rekey(&hosts.names()?)?,
        Subcommand::Exec { host, command } => {
            let terminal = env::var("TERM").unwrap_or_else(|_| "dumb".to_owned());
            exec(lab.command(&HostName::new(&host)?)?.env("TERM", terminal).args(command))?;
        }
        Subcommand::Controller { command } => lab.within(|| exec(Command::new(&command[0]).args(&command[1..])))??,
        Subcommand::List => {
            for host in lab.hosts()? {
                let init = host.init.map_or_else(|| "-".to_owned(), |pid| pid.to_string());
                println!("{}\t{}\t{}\t{init}", host.name, host.address, host.state);
            }
        }
        Subcommand::Env => {
            let namespace = lab.namespace_file();
            print_assignment(DIRECTORY_VARIABLE, &testbed.directory);
            print_assignment(
                "MESOS_IAC_TESTBED_NETNS",
                namespace.file_name().unwrap_or_default().as_ref(),
            );
            print_assignment("MESOS_IAC_TESTBED_KEY", &lab.key_file());
            print_assignment("MESOS_IAC_TESTBED_KNOWN_HOSTS", &lab.known_hosts_file());
            print_assignment("MESOS_IAC_TESTBED_INPUTS", &lab.inputs_file());
        }
        Subcommand::Inputs => print!("{}", fs::read_to_string(lab.inputs_file()).unwrap_or_default()),
        Subcommand::Destroy => testbed.destroy()?,
    }
    Ok(())
}

/// Prints a shell assignment.
fn print_assignment(name: &str, value: &Path) {
    println!("{name}='{}'", value.display().to_string().replace('\'', r"'\''"));
}

fn exec(command: &mut Command) -> Result<()> {
    let error = command.exec();
    Err(format!("cannot start {}: {error}", command.get_program().display()).into())
}
