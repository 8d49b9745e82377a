use super::commands;
use super::error::CliError;
use crate::fleet::SudoPassword;
use crate::state::Takeover;
use crate::transport::Method;
use crate::words::{HostName, HumanDuration};
use clap::{Args, Parser, Subcommand, ValueEnum};
use std::num::{IntErrorKind, NonZeroUsize, ParseIntError};
use std::path::PathBuf;
use std::sync::OnceLock;

/// Check, plan and apply the cluster defined by this program.
#[derive(Debug, Parser)]
#[command(version, disable_help_subcommand = true, after_help = EXIT_CODES_HELP)]
pub(super) struct Cli {
    #[command(flatten)]
    pub(super) global: GlobalArguments,
    #[command(subcommand)]
    pub(super) command: Command,
}

// Headings of the options that several commands share. clap prints the options without a heading first, and then the
// headings in the order of the fields. `next_help_heading` would also apply to the fields after a flattened group.
pub(super) const TARGETS: &str = "Targets";
pub(super) const CONNECTION: &str = "Connection";
const IDENTITY: &str = "Identity of a host";
const GLOBAL: &str = "Global options";

const EXIT_CODES_HELP: &str = "Exit codes (if several apply, the last one in this list wins):
  0  success; with --detailed-exitcode: nothing to change
  2  with --detailed-exitcode: success, with changes made, planned or possible
     with --drift-exitcode: a resource has drifted
  3  a rolling update was paused, or `import` could not convert everything
     with a store: the rollout is unfinished or waits for approvals,
     a push holds a host back, or `rollback` cannot take a host back
  1  invalid definition or command line; no host was changed
  6  a host is locked by another run, or the machine directory is locked
     with a store: another publisher has written to the store
  4  a resource, a rolling update or a tool failed, a host rejected the run,
     `status` found an unhealthy host,
     `diff --fail-on` rejected the change, or `history` found a damaged record
     with a store: `publish` halted or left a host unhealthy,
     the store is invalid or refuses the login,
     or `status` found a failed host, a halt, an expired release
     or an overfull pool
  5  a host is unreachable, the connection was lost, or the agent did not start
     with a store: the store is unreachable, or `status` found a silent host
130  interrupted by a signal";

#[derive(Debug, Args)]
pub(super) struct GlobalArguments {
    /// Set an attribute on all hosts, overriding the definition
    #[arg(long, value_name = "KEY=VALUE", global = true, help_heading = GLOBAL)]
    pub(super) set: Vec<String>,
    /// Read attributes and host addresses from a TOML file
    #[arg(long, value_name = "FILE", global = true, help_heading = GLOBAL)]
    pub(super) inputs: Vec<PathBuf>,
    /// Use the containers of `lab up` instead of the real hosts
    #[arg(long, global = true, help_heading = GLOBAL)]
    pub(super) lab: bool,
    /// Directory with the addresses and host keys of launched machines
    #[arg(long, value_name = "DIR", default_value = ".machines", global = true, help_heading = GLOBAL)]
    pub(super) machines: PathBuf,
    /// Output format
    #[arg(long, value_enum, default_value_t, global = true, help_heading = GLOBAL)]
    pub(super) format: Format,
    /// Show more detail; -vv adds the commands that run on hosts, times, and debug logs
    #[arg(short, long, action = clap::ArgAction::Count, global = true, help_heading = GLOBAL)]
    pub(super) verbose: u8,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, ValueEnum)]
pub(super) enum Format {
    #[default]
    Human,
    Json,
}

impl Format {
    /// Rejects JSON if `--as` selects another format.
    pub(super) fn reject_json_if(self, is_document: bool) -> Result<(), CliError> {
        if is_document && self == Self::Json {
            return Err(CliError::usage("cannot use `--as` with `--format json`").with_hint("omit one of them"));
        }
        Ok(())
    }
}

#[derive(Debug, Subcommand)]
pub(super) enum Command {
    /// Check the definition for errors and lint warnings, without connecting to hosts
    Check(commands::CheckArguments),
    /// List all lints, or describe one
    Lints(commands::LintsArguments),
    /// List hosts, roles, attributes, resources, workloads or kinds of resources
    List(commands::ListArguments),
    /// Show where an attribute value comes from, or why a host has or lacks a resource
    Explain(commands::ExplainArguments),
    /// Show the generated files of all hosts; secrets are replaced by their names
    Render(commands::RenderArguments),
    /// Print the resource graph
    Graph(commands::GraphArguments),
    /// List, edit or generate secrets, or list those that hosts have held
    #[command(subcommand)]
    Secrets(commands::SecretsCommand),
    /// Show what has changed since a Git revision, without connecting to hosts
    Diff(commands::DiffArguments),
    /// Lock, verify or export a directory of packages for hosts without the internet
    #[command(subcommand)]
    Mirror(commands::MirrorCommand),
    /// Show what `apply` would change
    Plan(commands::PlanArguments),
    /// Show a saved plan
    Show(commands::ShowArguments),
    /// Apply the definition to the hosts
    Apply(commands::ApplyArguments),
    /// Deploy apps and jobs through the APIs of their schedulers
    Deploy(commands::DeployArguments),
    /// Set up and maintain the store from which hosts pull
    #[command(subcommand)]
    Store(commands::StoreCommand),
    /// Let hosts pull from the store, or write the join script of a pool
    Enroll(commands::EnrollArguments),
    /// Store the definition as a release, and roll it out in waves
    Publish(commands::PublishArguments),
    /// Read the plan of a release that needs approvals, and sign it
    Approve(commands::ApproveArguments),
    /// Roll the stored release out to further hosts
    Promote(commands::PromoteArguments),
    /// Stop the running rollout
    Halt(commands::HaltArguments),
    /// Go back to an earlier release
    Rollback(commands::RollbackArguments),
    /// Pause changes on all hosts that pull, and refuse releases
    Freeze(commands::FreezeArguments),
    /// End the freeze
    Unfreeze(commands::UnfreezeArguments),
    /// Pause changes on hosts that pull
    Pause(commands::PauseArguments),
    /// End the pause of hosts
    Resume(commands::ResumeArguments),
    /// Summarize the differences between each host and the definition
    Status(commands::StatusArguments),
    /// List what people have added to or changed on the hosts, and no resource covers
    Unmanaged(commands::UnmanagedArguments),
    /// List pending restarts and reloads
    Pending(InspectArguments),
    /// List managed resources that were removed from the definition
    Orphans(InspectArguments),
    /// Stop managing resources that were removed from the definition, without deleting them
    Forget(commands::ForgetArguments),
    /// List earlier runs: time, person, commit, changes and result
    History(commands::HistoryArguments),
    /// Show host facts: operating system, architecture, addresses, init system
    Facts(commands::FactsArguments),
    /// Run a command on the hosts
    Run(commands::RunArguments),
    /// Copy a file of at most 16 MiB from the hosts
    Fetch(commands::FetchArguments),
    /// List the files whose first versions the hosts keep
    Originals(commands::OriginalsArguments),
    /// Run the hosts as containers on this machine, for use with `--lab`
    #[command(subcommand)]
    Lab(commands::LabCommand),
    /// Create the machines of the hosts, and wait for the first login
    Launch(commands::LaunchArguments),
    /// Destroy launched machines and their disks
    Terminate(commands::TerminateArguments),
    /// Show SSH host keys and add them to the known hosts
    Trust(commands::TrustArguments),
    /// Build a small static agent, also for hosts with another architecture
    BuildAgent(commands::BuildAgentArguments),
}

#[derive(Debug, Args)]
pub(super) struct Selection {
    /// Select hosts by name, pattern, `role=`, `environment=`, `appliance=` or `group=`
    ///
    /// Combine terms with commas, `and` and `not`: --limit 'role=web and not environment=staging'. Roles can still look
    /// up all hosts of the cluster
    #[arg(long, value_name = "PATTERN,…", help_heading = TARGETS)]
    pub(super) limit: Option<String>,
}

/// Positional alternative to `--limit`. Not available for `apply` and `forget`, which take other arguments.
#[derive(Debug, Args)]
pub(super) struct HostArgument {
    /// Host patterns, as in `--limit`
    #[arg(value_name = "HOST,…", conflicts_with = "limit")]
    hosts: Option<String>,
}

/// Arguments of the read-only commands `plan`, `status`, `pending` and `orphans`.
#[derive(Debug, Args)]
pub(super) struct InspectArguments {
    #[command(flatten)]
    hosts: HostArgument,
    #[command(flatten)]
    pub(super) target: TargetArguments,
    #[command(flatten)]
    pub(super) takeover: TakeoverArguments,
    #[command(flatten)]
    pub(super) exit_code: ExitCodeArguments,
}

#[derive(Debug, Args)]
pub(super) struct ExitCodeArguments {
    /// Exit with 2 instead of 0 if there are changes, including planned or possible ones
    #[arg(long, help_heading = "Exit code")]
    pub(super) detailed_exitcode: bool,
}

/// Arguments that allow a run on a host whose stored identity does not match the definition.
#[derive(Debug, Args)]
pub(super) struct TakeoverArguments {
    /// Discard the old mesos-iac state on a reinstalled or cloned host
    #[arg(long, help_heading = IDENTITY)]
    pub(super) reimaged: bool,
    /// Previous name of a renamed host
    #[arg(long, value_name = "NAME", help_heading = IDENTITY)]
    pub(super) renamed_from: Option<HostName>,
    /// Take over a host from another cluster. Resources of that cluster stay on the host, but are no longer managed
    #[arg(long, help_heading = IDENTITY)]
    pub(super) adopt: bool,
}

impl Command {
    /// Moves the positional host argument into `--limit`, so that commands only need to read that option.
    pub(super) fn move_hosts_into_limit(mut self) -> Self {
        let (hosts, selection) = match &mut self {
            Self::List(command) => (&mut command.hosts.hosts, &mut command.selection),
            Self::Render(command) => (&mut command.hosts.hosts, &mut command.selection),
            Self::Graph(command) => (&mut command.hosts.hosts, &mut command.selection),
            Self::Facts(command) => (&mut command.hosts.hosts, &mut command.selection),
            Self::Fetch(command) => (&mut command.hosts.hosts, &mut command.selection),
            Self::Originals(command) => (&mut command.hosts.hosts, &mut command.selection),
            Self::Unmanaged(command) => (&mut command.hosts.hosts, &mut command.selection),
            Self::Run(command) => (&mut command.hosts.hosts, &mut command.selection),
            Self::Trust(command) => (&mut command.hosts, &mut command.selection),
            Self::Plan(commands::PlanArguments { inspect, .. })
            | Self::Status(commands::StatusArguments { inspect, .. })
            | Self::Pending(inspect)
            | Self::Orphans(inspect) => (&mut inspect.hosts.hosts, &mut inspect.target.selection),
            Self::History(command) => (&mut command.hosts.hosts, &mut command.target.selection),
            Self::Secrets(commands::SecretsCommand::Held(command)) => {
                (&mut command.hosts.hosts, &mut command.target.selection)
            }
            Self::Deploy(command) => (&mut command.hosts.hosts, &mut command.target.selection),
            Self::Enroll(command) => (&mut command.hosts.hosts, &mut command.selection),
            Self::Check(_)
            | Self::Store(_)
            | Self::Publish(_)
            | Self::Approve(_)
            | Self::Promote(_)
            | Self::Halt(_)
            | Self::Rollback(_)
            | Self::Freeze(_)
            | Self::Unfreeze(_)
            | Self::Pause(_)
            | Self::Resume(_)
            | Self::Diff(_)
            | Self::Launch(_)
            | Self::Terminate(_)
            | Self::Lints(_)
            | Self::Explain(_)
            | Self::Lab(_)
            | Self::Show(_)
            | Self::Mirror(_)
            | Self::Secrets(_)
            | Self::Apply(_)
            | Self::BuildAgent(_)
            | Self::Forget(_) => return self,
        };
        // Hosts can be selected with a positional argument or with `--limit`. clap rejects the combination, so `or`
        // never discards a value.
        selection.limit = selection.limit.take().or(hosts.take());
        self
    }

    /// Returns whether the lints must run before this command.
    pub(super) const fn needs_lints(&self) -> bool {
        matches!(self, Self::Check(_) | Self::Plan(_) | Self::Apply(_))
    }
}

impl TakeoverArguments {
    pub(super) fn to_takeover(&self) -> Takeover {
        Takeover {
            reimaged: self.reimaged,
            renamed_from: self.renamed_from.clone(),
            adopt: self.adopt,
        }
    }
}

/// Hosts or sandboxes that a command runs on.
#[derive(Debug, Args)]
pub(super) struct TargetArguments {
    /// Use local directories instead of connecting to the hosts: DIR/HOST is the root directory of HOST. Needs no
    /// root privileges
    #[arg(long, value_name = "DIR", help_heading = TARGETS)]
    pub(super) sandbox: Option<PathBuf>,
    #[command(flatten)]
    pub(super) selection: Selection,
    #[command(flatten)]
    pub(super) connection: ConnectionArguments,
    /// Agent executable to upload instead of the default one. Repeat the option for each architecture
    #[arg(long, value_name = "FILE", env = "MESOS_IAC_AGENT", value_delimiter = ':', help_heading = CONNECTION)]
    pub(super) agent: Vec<PathBuf>,
}

/// Arguments for SSH connections.
#[derive(Debug, Clone, Args)]
pub(super) struct ConnectionArguments {
    /// SSH client: built in, with `ssh` as the fallback (libssh2), or only `ssh` (openssh)
    #[arg(long, value_enum, default_value_t, help_heading = CONNECTION)]
    pub(super) transport: TransportMethod,
    /// Number of hosts to process in parallel
    #[arg(long, value_name = "N", default_value = "50", help_heading = CONNECTION)]
    #[arg(value_parser = parse_positive_count, allow_negative_numbers = true)]
    pub(super) parallel: NonZeroUsize,
    /// Key file to log in with; ssh-agent may hold its private key. By default, all keys in ssh-agent and ~/.ssh are
    /// tried
    #[arg(long, value_name = "FILE", help_heading = CONNECTION)]
    pub(super) identity: Vec<PathBuf>,
    /// Known-hosts file to use instead of the user's and the system's files
    #[arg(long, value_name = "FILE", help_heading = CONNECTION)]
    pub(super) known_hosts: Vec<PathBuf>,
    /// SSH configuration file, or `none`; defaults to those of `ssh`
    #[arg(long, value_name = "FILE", help_heading = CONNECTION)]
    pub(super) ssh_config: Option<PathBuf>,
    /// Login user, overriding the definition and the SSH configuration
    #[arg(long, value_name = "NAME", help_heading = CONNECTION)]
    pub(super) user: Option<String>,
    /// Ask for the sudo password of the login user, once for all hosts
    #[arg(short = 'K', long, conflicts_with = "sudo_password_from", help_heading = CONNECTION)]
    pub(super) ask_sudo_password: bool,
    /// Read the sudo password from `env:NAME`, `file:PATH` or `command:PROGRAM ARGUMENT…`
    #[arg(long, value_name = "SOURCE", help_heading = CONNECTION)]
    pub(super) sudo_password_from: Option<String>,
    /// Cached sudo password, so that commands that connect several times (`deploy`, `forget`) read it only once.
    #[arg(skip)]
    pub(super) sudo_password: OnceLock<SudoPassword>,
    /// Connection timeout
    #[arg(long, value_name = "TIME", default_value = "10s", help_heading = CONNECTION)]
    pub(super) connect_timeout: HumanDuration,
    /// Response timeout: disconnect from a host that sends nothing for this long
    #[arg(long, value_name = "TIME", default_value = "30s", help_heading = CONNECTION)]
    pub(super) silence: HumanDuration,
}

pub(super) fn parse_count(text: &str) -> Result<usize, String> {
    text.parse().map_err(|error| describe_expected_number(&error, 0))
}

pub(super) fn parse_positive_count(text: &str) -> Result<NonZeroUsize, String> {
    text.parse().map_err(|error| describe_expected_number(&error, 1))
}

/// Returns the "expected …" part of the error message for an invalid number. clap adds the option and the invalid
/// value.
fn describe_expected_number(error: &ParseIntError, minimum: usize) -> String {
    match error.kind() {
        IntErrorKind::PosOverflow => format!("expected at most {}", usize::MAX),
        _ => format!("expected a whole number, {minimum} or more"),
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, ValueEnum)]
pub(super) enum TransportMethod {
    #[default]
    Libssh2,
    Openssh,
}

impl From<TransportMethod> for Method {
    fn from(method: TransportMethod) -> Self {
        match method {
            TransportMethod::Libssh2 => Self::Libssh2,
            TransportMethod::Openssh => Self::OpenSsh,
        }
    }
}
