//! The command `enroll`, with which hosts and the members of pools begin and end to pull.

mod hosts;
mod join_script;
mod pool;
mod progress;

pub(super) use pool::find_pool;

use crate::cli::agents::select_agents;
use crate::cli::args::{CONNECTION, ConnectionArguments, HostArgument, Selection};
use crate::cli::error::CliError;
use crate::cli::in_lab::is_in_lab;
use crate::cli::session::{OutputSettings, Session};
use crate::cli::store_access::{RareKeyArguments, SHORT_PATIENCE, StoreAccess, StoreArguments};
use crate::compile::Compiled;
use crate::fleet::{AgentProgram, AgentPrograms};
use crate::lint::Findings;
use crate::model::Cluster;
use crate::pull::format::{EnrollOptions, Enrollment, REPORT_INTERVAL};
use crate::pull::site::Site;
use crate::pull::{client, now, upkeep};
use crate::words::{HostName, HumanDuration};
use clap::{Args, ValueEnum};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

/// Arguments of `enroll`.
#[derive(Debug, Args)]
pub(in crate::cli) struct EnrollArguments {
    #[command(flatten)]
    pub(in crate::cli) hosts: HostArgument,
    #[command(flatten)]
    pub(in crate::cli) selection: Selection,
    /// Time between two reads of the store, from 1s to 1h [default: as before, or 1m; in a lab 5s]
    #[arg(long, value_name = "TIME")]
    every: Option<HumanDuration>,
    /// Response to changes that were made by hand [default: as before, or repair]
    #[arg(long, value_enum)]
    drift: Option<Drift>,
    /// Time between two checks for drift [default: as before, or 30m]
    #[arg(long, value_name = "TIME")]
    drift_every: Option<HumanDuration>,
    /// Stop pulling; the resources stay on the hosts
    #[arg(long, conflicts_with_all = ["every", "drift", "drift_every", "pool", "output"])]
    remove: bool,
    /// Also remove the keys of hosts that fail, are unreachable or are no longer defined
    #[arg(long, requires = "remove", conflicts_with_all = ["every", "drift", "drift_every", "pool", "output"])]
    force: bool,
    /// Write the script with which machines join this pool
    #[arg(long, value_name = "NAME", conflicts_with_all = ["hosts", "limit"])]
    pub(in crate::cli) pool: Option<HostName>,
    /// File for the join script, which contains secrets
    #[arg(short, long, value_name = "FILE", requires = "pool", conflicts_with_all = ["hosts", "limit"])]
    output: Option<PathBuf>,
    /// Agent executable to upload instead of the default one. Repeat the option for each architecture
    #[arg(long, value_name = "FILE", env = "MESOS_IAC_AGENT", value_delimiter = ':', help_heading = CONNECTION)]
    agent: Vec<PathBuf>,
    #[command(flatten)]
    pub(in crate::cli) connection: ConnectionArguments,
    #[command(flatten)]
    store: StoreArguments,
    #[command(flatten)]
    keys: RareKeyArguments,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Drift {
    Repair,
    Report,
}

/// The context of all forms of the command.
struct EnrollCx<'a> {
    terminal: &'a OutputSettings<'a>,
    cluster: &'a Cluster,
    arguments: &'a EnrollArguments,
    site: Site,
}

pub(in crate::cli) fn enroll(
    terminal: &OutputSettings<'_>,
    machines: &Path,
    cluster: &Cluster,
    arguments: &EnrollArguments,
) -> Result<ExitCode, CliError> {
    arguments.check_times()?;
    let cx = EnrollCx {
        terminal,
        cluster,
        arguments,
        site: Site::new(machines, cluster.name()),
    };
    cx.site.settings()?;
    match &arguments.pool {
        Some(name) => pool::enroll_pool(&cx, name),
        None if arguments.remove => hosts::remove_hosts(&cx),
        None => hosts::enroll_hosts(&cx),
    }
}

impl EnrollArguments {
    fn options(&self, earlier: EnrollOptions) -> EnrollOptions {
        EnrollOptions {
            every: self.every.or(earlier.every),
            drift_every: self.drift_every.or(earlier.drift_every),
            repairs_drift: self.drift.map(|drift| drift == Drift::Repair).or(earlier.repairs_drift),
        }
    }

    fn check_times(&self) -> Result<(), CliError> {
        let message = if let Some(time) = self.every.filter(|it| !(1..=REPORT_INTERVAL).contains(&it.0.as_secs())) {
            format!("invalid `--every {time}`: expected 1s to 1h")
        } else if let Some(time) = self.drift_every.filter(|it| it.0.as_secs() == 0) {
            format!("invalid `--drift-every {time}`: expected at least 1s")
        } else {
            return Ok(());
        };
        Err(CliError::usage(message).with_hint("use times such as `--every 1m --drift-every 30m`"))
    }
}

impl EnrollCx<'_> {
    /// Opens the store, and returns the settings for a host or pool, without a pool key.
    fn open_store(&self, name: &HostName) -> Result<(StoreAccess, Enrollment), CliError> {
        let arguments = self.arguments;
        let access = arguments
            .store
            .open_with(&arguments.keys, self.site.clone(), SHORT_PATIENCE)?;
        let head = access.reader.head()?.head;
        if head.expires <= now() {
            return Err(CliError::usage("the head in the store has expired, so hosts refuse it")
                .with_hint("run `publish --renew`"));
        }
        let login = access.host_login()?;
        // A named host tests the login at once. A join script may first run weeks later, and unattended.
        if arguments.pool.is_some() {
            upkeep::probe_host_login(&access.reader, login.as_ref())?;
        } else {
            upkeep::refuse_operator_login(&access.reader, login.as_ref())?;
        }
        let (keys, approved) = (
            access.reader.keys(),
            head.release.and_then(|release| release.course.approved),
        );
        let pool = arguments
            .pool
            .as_ref()
            .and_then(|name| access.reader.settings.pools.get(name));
        let given = arguments.options(pool.and_then(|pool| pool.options).unwrap_or_default());
        let seconds = |count| HumanDuration(Duration::from_secs(count));
        let enrollment = Enrollment {
            // An agent that would ignore approvals refuses their format.
            format: keys.format,
            host: name.clone(),
            address: access.reader.settings.addresses.hosts.clone(),
            login,
            keys: keys.clone(),
            floor: head.version,
            pool_key: None,
            every: given.every.unwrap_or_else(|| seconds(if is_in_lab() { 5 } else { 60 })),
            drift_every: given.drift_every.unwrap_or_else(|| seconds(30 * 60)),
            repairs_drift: given.repairs_drift.unwrap_or(true),
            given: Some(given),
            removed_keys: Vec::new(),
            approved: approved.filter(|it| it.is_approved(keys)).map(|it| it.serial),
        };
        Ok((access, enrollment))
    }

    /// Returns agents that can pull. They need no resource kinds, because each bundle names its own agent.
    fn select_agents(&self) -> Result<AgentPrograms, CliError> {
        let session = Session {
            cluster: self.cluster.clone(),
            compiled: Compiled::empty(),
            findings: Findings::default(),
            terminal: *self.terminal,
        };
        let agents = select_agents(&session, &self.arguments.agent, &BTreeSet::new())?;
        for agent in agents.iter().filter(|agent| !agent.has_same_sources) {
            // An agent from the cache has only its header in memory.
            if !AgentProgram::read(agent.path())?.contains(client::ARGUMENT) {
                let error = CliError::usage(format!(
                    "the agent {} cannot pull: it is from an earlier release of mesos-iac",
                    agent.path().display()
                ));
                return Err(error.with_hint("build the agent again, or omit `--agent` and unset MESOS_IAC_AGENT"));
            }
        }
        Ok(agents)
    }

    fn describe_next_step(&self) -> String {
        let stage = self.arguments.store.find_waiting_release(&self.site).map(|number| {
            format!(
                " with `--to`, from the commit that the selected hosts should run; release {number} waits for `promote`"
            )
        });
        let stage = stage.unwrap_or_default();

        match is_in_lab() {
            true => format!("next: run `publish --lab`{stage}"),
            false => format!(
                "next: commit {}, and run `publish`{stage}",
                self.site.directory.display()
            ),
        }
    }
}
