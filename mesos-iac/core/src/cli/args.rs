use super::commands::{LaunchArguments, TerminateArguments};
use super::only::OnlyArgument;
use crate::fleet::SudoPassword;
use crate::state::Takeover;
use crate::transport::Method;
use crate::words::{HostName, HumanDuration, ResourceId};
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

const EXIT_CODES_HELP: &str = "Exit codes (if several apply, the last one in this list wins):
  0  success; with --detailed-exitcode: nothing to change
  2  with --detailed-exitcode: success, with changes made, planned or possible
  3  a rolling update was paused, or `import` could not convert everything
  1  invalid definition or command line; no host was changed
  6  a host is locked by another run
  4  a resource failed, or a host rejected the run
  5  a host is unreachable, or the connection was lost
130  interrupted by a signal";

#[derive(Debug, Args)]
pub(super) struct GlobalArguments {
    /// Set an attribute on all hosts, overriding the definition
    #[arg(long, value_name = "KEY=VALUE", global = true)]
    pub(super) set: Vec<String>,
    /// Read attributes and host addresses from a TOML file
    #[arg(long, value_name = "FILE", global = true)]
    pub(super) inputs: Vec<PathBuf>,
    /// Use the containers of `lab up` instead of the real hosts
    #[arg(long, global = true)]
    pub(super) lab: bool,
    /// Directory with the addresses and host keys of launched machines
    #[arg(long, value_name = "DIR", default_value = ".machines", global = true)]
    pub(super) machines: PathBuf,
    /// Output format
    #[arg(long, value_enum, default_value_t, global = true)]
    pub(super) format: Format,
    /// Show more detail; -vv adds debug logs
    #[arg(short, long, action = clap::ArgAction::Count, global = true)]
    pub(super) verbose: u8,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, ValueEnum)]
pub(super) enum Format {
    #[default]
    Human,
    Json,
}

#[derive(Debug, Subcommand)]
pub(super) enum Command {
    /// Check the definition for errors and lint warnings, without connecting to hosts
    Check {
        /// Treat lint warnings as errors, for use in CI
        #[arg(long)]
        deny_warnings: bool,
    },
    /// List all lints, or describe one
    Lints {
        /// Lint to describe, such as `ssh-root-login`
        name: Option<String>,
    },
    /// List hosts, roles, attributes, resources or workloads
    List {
        #[arg(value_enum)]
        what: ListSubject,
        /// List all attributes of the role library, even if the definition does not set them
        #[arg(long)]
        all: bool,
        #[command(flatten)]
        hosts: HostArgument,
        #[command(flatten)]
        selection: Selection,
    },
    /// Show where an attribute value comes from, or why a host has or lacks a resource
    Explain {
        /// Host to explain; omit it if you use `--limit`
        #[arg(required_unless_present = "limit")]
        host: Option<String>,
        /// Attribute (`zookeeper_ip`), resource (`file[/etc/mesos/zk]`) or resource key (`/etc/mesos/zk`)
        subject: Option<String>,
        /// Select the host
        #[arg(long, value_name = "HOST")]
        limit: Option<String>,
    },
    /// Show the generated files of all hosts; secrets are replaced by their names
    Render {
        /// Write the files to this directory instead of standard output
        #[arg(short, long, value_name = "DIR")]
        output: Option<PathBuf>,
        #[command(flatten)]
        hosts: HostArgument,
        #[command(flatten)]
        selection: Selection,
        #[command(flatten)]
        only: OnlyArgument,
    },
    /// Print the resource graph
    Graph {
        /// Output language: Graphviz DOT or Mermaid
        #[arg(long = "as", value_enum, default_value_t)]
        language: GraphLanguage,
        #[command(flatten)]
        hosts: HostArgument,
        #[command(flatten)]
        selection: Selection,
        #[command(flatten)]
        only: OnlyArgument,
    },
    /// Lock, verify or export a directory of packages for hosts without the internet
    #[command(subcommand)]
    Mirror(super::commands::MirrorCommand),
    /// Show what `apply` would change
    Plan {
        /// Save the plan to this file, for `show FILE` and `apply FILE`
        #[arg(short, long, value_name = "FILE")]
        output: Option<PathBuf>,
        /// Also list changes that `apply --confirm` could not revert: packages, users, commands
        #[arg(long)]
        confirm: bool,
        #[command(flatten)]
        only: OnlyArgument,
        #[command(flatten)]
        arguments: InspectArguments,
    },
    /// Show a saved plan
    Show {
        /// Plan file written by `plan -o FILE`
        plan: PathBuf,
        /// Output format
        #[arg(long = "as", value_enum, default_value_t)]
        language: PlanLanguage,
    },
    /// Apply the definition to the hosts
    Apply {
        #[command(flatten)]
        target: TargetArguments,
        #[command(flatten)]
        takeover: TakeoverArguments,
        #[command(flatten)]
        options: ApplyArguments,
        #[command(flatten)]
        exit_code: ExitCodeArguments,
    },
    /// Deploy apps and jobs through the APIs of their schedulers
    Deploy {
        #[command(flatten)]
        hosts: HostArgument,
        #[command(flatten)]
        target: TargetArguments,
        #[command(flatten)]
        options: DeployArguments,
        #[command(flatten)]
        exit_code: ExitCodeArguments,
    },
    /// Summarize the differences between each host and the definition
    Status(InspectArguments),
    /// List pending restarts and reloads
    Pending(InspectArguments),
    /// List managed resources that were removed from the definition
    Orphans(InspectArguments),
    /// Stop managing resources that were removed from the definition, without deleting them
    Forget {
        #[command(flatten)]
        target: TargetArguments,
        /// Resource as listed by `orphans`, such as `file[/etc/mesos/zk]`
        #[arg(required = true, value_name = "RESOURCE")]
        resources: Vec<ResourceId>,
    },
    /// Show host facts: operating system, architecture, addresses, init system
    Facts {
        #[command(flatten)]
        hosts: HostArgument,
        #[command(flatten)]
        selection: Selection,
        #[command(flatten)]
        connection: ConnectionArguments,
        /// Agent executable to upload instead of this program. Repeat the option for each architecture
        #[arg(long, value_name = "FILE", env = "MESOS_IAC_AGENT", value_delimiter = ':')]
        agent: Vec<PathBuf>,
    },
    /// Run a command on the hosts
    Run {
        #[command(flatten)]
        hosts: HostArgument,
        #[command(flatten)]
        selection: Selection,
        #[command(flatten)]
        connection: ConnectionArguments,
        /// Kill the command on a host after this time
        #[arg(long, value_name = "TIME", default_value = "10m")]
        time_out: HumanDuration,
        /// Command and arguments, executed without a shell
        #[arg(last = true, required = true, value_name = "CMD")]
        command: Vec<String>,
    },
    /// Copy a file of at most 16 MiB from the hosts
    Fetch {
        /// Absolute path of the file on the hosts
        path: String,
        /// Directory for the copies, with one subdirectory per host
        #[arg(long, value_name = "DIR")]
        output: PathBuf,
        #[command(flatten)]
        hosts: HostArgument,
        #[command(flatten)]
        selection: Selection,
        #[command(flatten)]
        connection: ConnectionArguments,
    },
    /// Run the hosts as containers on this machine, for use with `--lab`
    #[command(subcommand)]
    Lab(super::commands::LabCommand),
    /// Create the machines of the hosts, and wait for the first login
    Launch(LaunchArguments),
    /// Destroy launched machines and their disks
    Terminate(TerminateArguments),
    /// Show SSH host keys and add them to the known hosts
    Trust {
        #[command(flatten)]
        selection: TrustHostSelection,
        #[command(flatten)]
        connection: ConnectionArguments,
        /// Add the keys without confirmation
        #[arg(long)]
        yes: bool,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum ListSubject {
    Hosts,
    /// Roles, each with its hosts and its rolling update
    Roles,
    Attributes,
    Resources,
    Workloads,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, ValueEnum)]
pub(super) enum GraphLanguage {
    #[default]
    Dot,
    Mermaid,
}

#[derive(Debug, Args)]
pub(super) struct Selection {
    /// Select hosts by name, pattern, `role=`, `environment=`, `appliance=` or `group=`
    ///
    /// Combine terms with commas, `and` and `not`: --limit 'role=web and not environment=staging'. Roles can still look
    /// up all hosts of the cluster
    #[arg(long, value_name = "PATTERN,…")]
    pub(super) limit: Option<String>,
}

/// Positional alternative to `--limit`. Not available for `apply` and `forget`, which take other arguments.
#[derive(Debug, Args)]
pub(super) struct HostArgument {
    /// Host patterns, as in `--limit`
    #[arg(value_name = "HOST,…", conflicts_with = "limit")]
    hosts: Option<String>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, ValueEnum)]
pub(super) enum PlanLanguage {
    #[default]
    Text,
    /// Markdown, suitable for pull request comments
    Markdown,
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

/// Arguments of `apply`.
#[derive(Debug, Args)]
pub(super) struct ApplyArguments {
    /// Apply only the changes in this plan, created by `plan -o FILE`
    #[arg(value_name = "FILE")]
    pub(super) plan: Option<PathBuf>,
    /// Apply the plan even if another definition was applied in the meantime. The planned changes are made on top of
    /// that definition
    #[arg(long, requires = "plan")]
    pub(super) force: bool,
    #[command(flatten)]
    pub(super) only: OnlyArgument,
    /// Stop all hosts at the first failure. By default, only resources that depend on the failed one are skipped
    #[arg(long)]
    pub(super) fail_fast: bool,
    /// Remove resources that earlier runs created and that are no longer defined; see `orphans`
    #[arg(long)]
    pub(super) prune: bool,
    /// Revert the changes on any host that cannot be reached again within this time after the run. The host reverts files,
    /// directories, links and units by itself, even after a reboot. Packages, users and commands are not reverted; the run
    /// lists them
    #[arg(long, value_name = "TIME", conflicts_with = "sandbox")]
    pub(super) confirm: Option<HumanDuration>,
    #[command(flatten)]
    pub(super) rolling: RollingArguments,
}

#[derive(Debug, Args)]
pub(super) struct RollingArguments {
    /// Continue a rolling update while at most this many hosts of a role have failed
    #[arg(long, value_name = "HOSTS", default_value_t = 0, help_heading = "Rolling updates")]
    #[arg(value_parser = parse_count, allow_negative_numbers = true)]
    pub(super) max_failures: usize,
    /// Do not count this many unavailable hosts per role against its limit. A quorum is still kept
    #[arg(long, value_name = "HOSTS", default_value_t = 0, help_heading = "Rolling updates")]
    #[arg(value_parser = parse_count, allow_negative_numbers = true)]
    pub(super) allow_down: usize,
    /// Pause after this many batches, with exit code 3. The next `apply` continues
    #[arg(long, value_name = "BATCHES", help_heading = "Rolling updates")]
    #[arg(value_parser = parse_positive_count, allow_negative_numbers = true)]
    pub(super) pause_after: Option<NonZeroUsize>,
    /// Change all hosts at once, without health checks and drains. For emergencies
    #[arg(long, conflicts_with_all = ["max_failures", "allow_down", "pause_after"], help_heading = "Rolling updates")]
    pub(super) no_rolling: bool,
}

/// Arguments of `deploy`.
#[derive(Debug, Args)]
pub(super) struct DeployArguments {
    /// Show what would be deployed
    #[arg(long)]
    pub(super) plan: bool,
    /// Remove apps and jobs of earlier deployments that are no longer defined
    #[arg(long)]
    pub(super) prune: bool,
}

#[derive(Debug, Args)]
pub(super) struct TrustHostSelection {
    /// Host patterns
    #[arg(value_name = "HOST,…", required_unless_present = "limit", conflicts_with = "limit")]
    hosts: Option<String>,
    #[command(flatten)]
    pub(super) selection: Selection,
}

#[derive(Debug, Args)]
pub(super) struct ExitCodeArguments {
    /// Exit with 2 instead of 0 if there are changes, including planned or possible ones
    #[arg(long)]
    pub(super) detailed_exitcode: bool,
}

/// Arguments that allow a run on a host whose stored identity does not match the definition.
#[derive(Debug, Args)]
pub(super) struct TakeoverArguments {
    /// Discard the old mesos-iac state on a reinstalled or cloned host
    #[arg(long)]
    pub(super) reimaged: bool,
    /// Previous name of a renamed host
    #[arg(long, value_name = "NAME")]
    pub(super) renamed_from: Option<HostName>,
    /// Take over a host from another cluster. Resources of that cluster stay on the host, but are no longer managed
    #[arg(long)]
    pub(super) adopt: bool,
}

impl Command {
    /// Moves the positional host argument into `--limit`, so that commands only need to read that option.
    pub(super) fn move_hosts_into_limit(mut self) -> Self {
        let (hosts, selection) = match &mut self {
            Self::List { hosts, selection, .. }
            | Self::Render { hosts, selection, .. }
            | Self::Graph { hosts, selection, .. }
            | Self::Facts { hosts, selection, .. }
            | Self::Fetch { hosts, selection, .. }
            | Self::Run { hosts, selection, .. } => (&mut hosts.hosts, selection),
            Self::Trust { selection, .. } => (&mut selection.hosts, &mut selection.selection),
            Self::Plan { arguments, .. }
            | Self::Status(arguments)
            | Self::Pending(arguments)
            | Self::Orphans(arguments) => (&mut arguments.hosts.hosts, &mut arguments.target.selection),
            Self::Deploy { hosts, target, .. } => (&mut hosts.hosts, &mut target.selection),
            Self::Check { .. }
            | Self::Launch(_)
            | Self::Terminate(_)
            | Self::Lints { .. }
            | Self::Explain { .. }
            | Self::Lab(_)
            | Self::Show { .. }
            | Self::Mirror(_)
            | Self::Apply { .. }
            | Self::Forget { .. } => return self,
        };
        // Hosts can be selected with a positional argument or with `--limit`. clap rejects the combination, so `or`
        // never discards a value.
        selection.limit = selection.limit.take().or(hosts.take());
        self
    }

    /// Returns whether the lints must run before this command.
    pub(super) const fn needs_lints(&self) -> bool {
        matches!(self, Self::Check { .. } | Self::Plan { .. } | Self::Apply { .. })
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
    #[arg(long, value_name = "DIR")]
    pub(super) sandbox: Option<PathBuf>,
    #[command(flatten)]
    pub(super) selection: Selection,
    #[command(flatten)]
    pub(super) connection: ConnectionArguments,
    /// Agent executable to upload instead of this program. Repeat the option for each architecture
    #[arg(long, value_name = "FILE", env = "MESOS_IAC_AGENT", value_delimiter = ':')]
    pub(super) agent: Vec<PathBuf>,
}

/// Arguments for SSH connections.
#[derive(Debug, Args)]
pub(super) struct ConnectionArguments {
    /// SSH client: built in (libssh2) or the `ssh` command (openssh)
    #[arg(long, value_enum, default_value_t)]
    pub(super) transport: TransportMethod,
    /// Number of hosts to process in parallel
    #[arg(long, value_name = "N", default_value = "50")]
    #[arg(value_parser = parse_positive_count, allow_negative_numbers = true)]
    pub(super) parallel: NonZeroUsize,
    /// Key file to log in with; ssh-agent may hold its private key. By default, all keys in ssh-agent and ~/.ssh are
    /// tried
    #[arg(long, value_name = "FILE")]
    pub(super) identity: Vec<PathBuf>,
    /// Known-hosts file to use instead of the user's and the system's files
    #[arg(long, value_name = "FILE")]
    pub(super) known_hosts: Vec<PathBuf>,
    /// SSH configuration file, or `none`; defaults to ~/.ssh/config
    #[arg(long, value_name = "FILE")]
    pub(super) ssh_config: Option<PathBuf>,
    /// Login user, overriding the definition and the SSH configuration
    #[arg(long, value_name = "NAME")]
    pub(super) user: Option<String>,
    /// Ask for the sudo password of the login user, once for all hosts
    #[arg(short = 'K', long, conflicts_with = "sudo_password_from")]
    pub(super) ask_sudo_password: bool,
    /// Read the sudo password from `env:NAME`, `file:PATH` or `command:PROGRAM ARGUMENT…`
    #[arg(long, value_name = "SOURCE")]
    pub(super) sudo_password_from: Option<String>,
    /// Cached sudo password, so that commands that connect several times (`deploy`, `forget`) read it only once.
    #[arg(skip)]
    pub(super) sudo_password: OnceLock<SudoPassword>,
    /// Connection timeout
    #[arg(long, value_name = "TIME", default_value = "10s")]
    pub(super) connect_timeout: HumanDuration,
    /// Response timeout: disconnect from a host that sends nothing for this long
    #[arg(long, value_name = "TIME", default_value = "30s")]
    pub(super) silence: HumanDuration,
}

fn parse_count(text: &str) -> Result<usize, String> {
    text.parse().map_err(|error| describe_expected_number(&error, 0))
}

fn parse_positive_count(text: &str) -> Result<NonZeroUsize, String> {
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
