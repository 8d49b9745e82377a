//! The command `lab`, which runs the hosts of the cluster as containers on this machine.

mod members;

use crate::cli::environment::Environment;
use crate::cli::error::CliError;
use crate::cli::in_lab::{lab_members, labs_directory, non_empty_variable};
use crate::cli::selection;
use crate::cli::session::OutputSettings;
use crate::cli::table::{self, Cell, Row};
use crate::collect::CollectTree as _;
use crate::lab::{Destination, HostSpec, Image, Lab, LabError, Recipe, Upstream};
use crate::model::{Cluster, Host, Os};
use crate::words::{HostName, HumanDuration, fold_names};
use clap::{Args, Subcommand};
use std::collections::BTreeSet;
use std::ffi::OsString;
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::ExitCode;

/// Maximum number of hosts that `lab up` starts if the command line names no hosts.
const MAX_HOSTS_BY_DEFAULT: usize = 100;

#[derive(Debug, Subcommand)]
pub(in crate::cli) enum LabCommand {
    /// Create and boot hosts; existing hosts keep their files
    Up(UpArguments),
    /// Boot a new member of a pool, and run its join script; `lab down` removes it
    Join {
        /// Name of the pool
        pool: HostName,
        #[command(flatten)]
        boot: BootArguments,
    },
    /// Remove hosts; without arguments, remove the whole lab
    Down(HostPatterns),
    /// Restore hosts to their images; addresses and host keys stay
    Reset(HostPatterns),
    /// List the hosts of the lab
    List,
    /// Run a command on a host as root, without SSH
    Exec {
        /// Name of the host
        host: HostName,
        /// Command and arguments, executed without a shell
        #[arg(required = true, trailing_var_arg = true, value_name = "CMD")]
        command: Vec<OsString>,
    },
    /// Open a root shell on a host, without SSH
    Shell {
        /// Name of the host
        host: HostName,
    },
}

#[derive(Debug, Args)]
pub(in crate::cli) struct HostPatterns {
    /// Host names or patterns; defaults to all hosts
    #[arg(value_name = "HOST")]
    hosts: Vec<String>,
}

#[derive(Debug, Args)]
pub(in crate::cli) struct UpArguments {
    #[command(flatten)]
    patterns: HostPatterns,
    #[command(flatten)]
    boot: BootArguments,
}

#[derive(Debug, Args)]
pub(in crate::cli) struct BootArguments {
    /// Root directory to boot, instead of an image of the declared operating system
    #[arg(long, value_name = "DIR")]
    image: Option<PathBuf>,
    /// Show a directory of this machine on the hosts, read-only
    #[arg(long, value_name = "DIR[:PATH]")]
    mount: Vec<String>,
    /// Allow downloads from a server that neither the image nor the definition names
    #[arg(long, value_name = "SERVER[:PORT]")]
    allow: Vec<String>,
    /// Time limit for the boot of a host
    #[arg(long, value_name = "TIME", default_value = "2m")]
    boot_timeout: HumanDuration,
}

impl BootArguments {
    pub(in crate::cli) fn has_image_options(&self) -> bool {
        self.image.is_some() || !self.mount.is_empty() || !self.allow.is_empty()
    }

    pub(in crate::cli) fn limit_boot(&self, lab: Lab) -> Lab {
        lab.boot_timeout(self.boot_timeout.0)
    }
}

/// Runs a subcommand of `lab`.
pub(in crate::cli) fn run_lab_command(
    terminal: &OutputSettings<'_>,
    cluster: &Cluster,
    command: LabCommand,
) -> Result<ExitCode, CliError> {
    let lab = Lab::of_cluster(&labs_directory(), cluster.name())?;
    match command {
        LabCommand::Up(arguments) => {
            let lab = arguments.boot.limit_boot(lab);
            let hosts = select_hosts_to_start(cluster, &arguments.patterns.hosts)?;
            start_hosts(&lab, cluster, &hosts, &arguments.boot)?;
            print_hosts(terminal, &lab)?;
            Environment::print_to_stderr("the lab is running; `apply --lab` applies the definition to it\n");
        }
        LabCommand::Down(patterns) if patterns.hosts.is_empty() => {
            lab.destroy()?;
            Recipe::remove_unfinished(&labs_directory())?;
        }
        LabCommand::Down(patterns) => {
            let hosts = select_lab_hosts(&lab, cluster, &patterns)?;
            members::leave(&lab, cluster, &hosts);
            lab.down(&hosts)?;
        }
        LabCommand::Reset(patterns) => {
            let hosts = select_lab_hosts(&lab, cluster, &patterns)?;
            members::leave(&lab, cluster, &hosts);
            lab.reset(&hosts)?;
            members::join(&lab, cluster, &hosts)?;
        }
        LabCommand::Join { pool, boot } => {
            let lab = boot.limit_boot(lab);
            let member = members::describe_new_member(&lab, cluster, &pool)?;
            start_hosts(&lab, cluster, &[&member], &boot)?;
            members::join(&lab, cluster, std::slice::from_ref(member.name()))?;
            print_hosts(terminal, &lab)?;
        }
        LabCommand::List => print_hosts(terminal, &lab)?,
        LabCommand::Exec { host, command } => return exec(&lab, cluster, &host, &command),
        LabCommand::Shell { host } => return exec(&lab, cluster, &host, &["bash".into(), "--login".into()]),
    }
    Ok(ExitCode::SUCCESS)
}

/// Returns the hosts that match `patterns`. A lab host that is no longer in the definition can still be selected by its
/// exact name.
fn select_lab_hosts(lab: &Lab, cluster: &Cluster, patterns: &HostPatterns) -> Result<Vec<HostName>, CliError> {
    let existing: Vec<HostName> = lab.hosts()?.into_iter().map(|host| host.name).collect();
    if patterns.hosts.is_empty() {
        return Ok(existing);
    }
    let is_named = |name: &&HostName| patterns.hosts.iter().any(|pattern| name.as_str() == pattern);
    let removed = existing.iter().filter(is_named);
    let mut names: BTreeSet<HostName> = removed
        .filter(|name| cluster.host_index(name.as_str()).is_none())
        .cloned()
        .collect_tree();
    let others = patterns.hosts.iter().map(String::as_str);
    let others: Vec<&str> = others
        .filter(|pattern| names.iter().all(|name| name.as_str() != *pattern))
        .collect();
    if !others.is_empty() {
        names.extend(selection::selected_names(cluster, Some(&others.join(",")))?);
    }
    Ok(names.into_iter().collect())
}

/// Source of a lab host's image: an existing image, or a recipe for building one.
enum ImageSource {
    Ready(Image),
    Recipe(Recipe),
}

fn select_hosts_to_start<'c>(cluster: &'c Cluster, patterns: &[String]) -> Result<Vec<&'c Host>, CliError> {
    if let Some(pool) = cluster
        .pools()
        .iter()
        .map(Host::name)
        .find(|pool| patterns.contains(&pool.to_string()))
    {
        return Err(CliError::usage(format!(
            "cannot select the pool `{pool}`: this command needs named hosts"
        ))
        .with_hint(format!("start a member with `lab join {pool}`")));
    }
    // A cluster that has only pools still needs the network and the store.
    if patterns.is_empty() && cluster.hosts().is_empty() {
        return Ok(Vec::new());
    }
    let hosts = selection::matching_hosts(cluster, (!patterns.is_empty()).then(|| patterns.join(",")).as_deref())?;
    if patterns.is_empty() && hosts.len() > MAX_HOSTS_BY_DEFAULT {
        let error = CliError::usage(format!(
            "the cluster has {} hosts, which may overload this machine",
            hosts.len()
        ));
        return Err(error.with_hint("name the hosts to start; `lab up '*'` starts all of them"));
    }
    Ok(hosts)
}

/// Checks all arguments and hosts, and then builds the images and boots the hosts.
pub(in crate::cli) fn start_hosts(
    lab: &Lab,
    cluster: &Cluster,
    hosts: &[&Host],
    arguments: &BootArguments,
) -> Result<(), CliError> {
    let mut servers = BTreeSet::new();
    for server in &arguments.allow {
        servers.extend(Destination::parse_all(server)?);
    }
    let mounts = arguments
        .mount
        .iter()
        .map(|text| parse_mount(text))
        .collect::<Result<Vec<_>, _>>()?;
    let members = lab_members(cluster);
    lab.check(&members)?;
    let sources = choose_images(lab, hosts, arguments.image.as_ref().map(Image::directory).transpose()?)?;

    let proxy_variable = |name: &str| non_empty_variable(name).or_else(|| non_empty_variable(&name.to_uppercase()));
    let upstream = Upstream::new(
        proxy_variable("http_proxy").or_else(|| proxy_variable("https_proxy")),
        proxy_variable("no_proxy"),
    );
    let mut specs = Vec::new();
    for (host, source) in hosts.iter().zip(sources) {
        let image = match source {
            ImageSource::Ready(image) => image,
            ImageSource::Recipe(recipe) => {
                if !recipe.cache_directory(&labs_directory()).exists() {
                    Environment::print_to_stderr(&format!("building the image of {recipe}; later labs reuse it\n"));
                }
                recipe.upstream(upstream.clone()).cached(&labs_directory())?
            }
        };
        servers.extend(image.package_servers());
        specs.push(HostSpec::of(
            host,
            mounts
                .iter()
                .try_fold(image, |image, (from, to)| image.mount(from, to))?,
        ));
    }
    lab.reserve(&members)?;
    lab.allow_downloads(servers, Some(upstream))?;
    lab.create_store_directory()?;
    if !hosts.is_empty() {
        Environment::print_to_stderr(&format!(
            "starting {}\n",
            fold_names(hosts.iter().map(|host| host.name()))
        ));
    }
    Ok(lab.up(&specs)?)
}

/// Parses a `--mount` value into the local directory and the mount point on the hosts.
fn parse_mount(text: &str) -> Result<(PathBuf, PathBuf), CliError> {
    let invalid = |expected: &str| CliError::usage(format!("invalid `--mount {text}`: expected {expected}"));
    let (source, target) = text.split_once(':').unzip();
    let source = std::path::absolute(source.unwrap_or(text))
        .ok()
        .filter(|source| source.is_dir());
    let source = source.ok_or_else(|| invalid("an existing directory"))?;
    let target = target.map_or_else(|| source.clone(), PathBuf::from);
    match target.is_absolute() {
        true => Ok((source, target)),
        false => Err(invalid("an absolute path after the colon")),
    }
}

/// Chooses an image for each lab host: `supplied` if given, otherwise the image that the host already uses. A new host
/// gets a recipe for building an image of its declared operating system.
fn choose_images(lab: &Lab, hosts: &[&Host], supplied: Option<Image>) -> Result<Vec<ImageSource>, CliError> {
    let existing = lab.hosts()?;
    let own_arch = rustix::system::uname().machine().to_string_lossy().into_owned();
    let source = |host: &&Host| {
        let name = host.name();
        if let Some(arch) = host.declared_arch().filter(|arch| arch.0 != own_arch) {
            let error = CliError::usage(format!("{name} is declared as {arch}, but this machine is {own_arch}"));
            return Err(error.with_hint("select other hosts: `lab up HOST…`"));
        }
        let current = existing
            .iter()
            .find(|other| other.name == *name)
            .map(|host| &host.image);
        let Some(image) = supplied.as_ref().or(current) else {
            let recipe = Recipe::of(host.declared_os().unwrap_or(&Os::any("debian"))).map_err(|error| {
                CliError::usage(format!("{name}: {error}")).with_hint(error.hint().unwrap_or_default())
            })?;
            if !recipe.cache_directory(&labs_directory()).exists() {
                recipe.check()?;
            }
            return Ok(ImageSource::Recipe(recipe));
        };
        match host
            .declared_os()
            .zip(image.os())
            .filter(|(declared, actual)| !declared.admits(actual))
        {
            None => Ok(ImageSource::Ready(image.clone())),
            Some(_) if supplied.is_none() => Err(LabError::Changed(name.clone(), "operating system").into()),
            Some((declared, actual)) => {
                let error = CliError::usage(format!(
                    "{name} is declared as {declared}, but {image} contains {actual}"
                ));
                Err(error.with_hint("name the hosts for this image: `lab up HOST… --image DIR`"))
            }
        }
    };
    hosts.iter().map(source).collect()
}

fn print_hosts(terminal: &OutputSettings<'_>, lab: &Lab) -> Result<(), CliError> {
    let rows = lab.hosts()?.into_iter().map(|host| {
        Row(vec![
            ("host", Cell::text(host.name)),
            ("address", Cell::text(host.address)),
            ("state", Cell::text(host.state)),
            ("os", Cell::optional_text(host.image.os())),
        ])
    });
    table::write(terminal, &rows.collect::<Vec<_>>())
}

/// Runs a command on a lab host by replacing this process (`exec`). Returns only if the command cannot be started.
fn exec(lab: &Lab, cluster: &Cluster, host: &HostName, arguments: &[OsString]) -> Result<ExitCode, CliError> {
    // `lab.command` may fail because the cluster has no such host. In that case, return the error from `selected_names`
    // instead, because it suggests valid host names.
    let explain = |error: LabError| {
        selection::selected_names(cluster, Some(host.as_str()))
            .err()
            .unwrap_or_else(|| error.into())
    };
    let mut command = lab.command(host).map_err(explain)?;
    command
        .envs(lab.proxy_variables(host)?)
        .envs(non_empty_variable("TERM").map(|terminal| ("TERM", terminal)));
    Err(CliError::failed(format!(
        "cannot start nsenter: {}",
        command.args(arguments).exec()
    )))
}
