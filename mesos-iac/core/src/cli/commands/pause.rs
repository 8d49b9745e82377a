//! The commands `pause` and `resume`, for hosts that pull.

use crate::cli::args::Format;
use crate::cli::environment::Environment;
use crate::cli::error::CliError;
use crate::cli::run_origin::person;
use crate::cli::selection::matching_hosts_and_pools;
use crate::cli::session::OutputSettings;
use crate::cli::store_access::{SHORT_PATIENCE, StoreAccess, StoreArguments};
use crate::model::Cluster;
use crate::pull::format::{Head, Id, ObjectKind, Pause, name_id};
use crate::pull::reader::amend_head;
use crate::pull::site::Removal;
use crate::report::history::format_time;
use crate::state::history::RunOrigin;
use crate::words::{HostName, HumanDuration, abridge_names};
use serde_json::{Value, json};
use std::collections::{BTreeSet, HashSet};
use std::io::Write as _;
use std::path::Path;
use std::process::ExitCode;

/// Size limit of all pauses, which leaves room in the head for a release with its windows, approvals and halt.
const MAX_PAUSE_BYTES: usize = ObjectKind::HEAD.max_bytes - (40 << 10);

/// Arguments of `pause`.
#[derive(Debug, clap::Args)]
pub(in crate::cli) struct PauseArguments {
    /// Length of the pause, such as `4h`; at most `7d`
    #[arg(long = "for", value_name = "TIME", value_parser = Pause::parse_length)]
    length: HumanDuration,
    /// Reason for the pause, which `status` shows and the store can read
    #[arg(long, value_name = "TEXT")]
    reason: String,
    #[command(flatten)]
    target: ResumeArguments,
}

// `pause` has these arguments too.
#[derive(Debug, clap::Args)]
pub(in crate::cli) struct ResumeArguments {
    /// Hosts or whole pools, as in `--limit`
    #[arg(value_name = "HOST,…")]
    hosts: String,
    #[command(flatten)]
    store: StoreArguments,
}

struct Selected {
    access: StoreAccess,
    rows: Vec<(HostName, Id)>,
    removed: BTreeSet<Removal>,
}

impl ResumeArguments {
    /// Opens the store, and returns the selected hosts and pools that are enrolled, with their row IDs.
    fn open(&self, machines: &Path, cluster: &Cluster) -> Result<Selected, CliError> {
        let selected = matching_hosts_and_pools(cluster, Some(&self.hosts))?;
        let access = self.store.open(machines, cluster.name(), SHORT_PATIENCE)?;
        let (enrolled, mut rows, mut others) = (access.reader.site.hosts()?, Vec::new(), Vec::new());
        for host in selected {
            let key = match host.is_pool() {
                true => access.reader.settings.pools.get(host.name()).map(|pool| pool.key),
                false => enrolled.get(host.name()).map(|host| host.key),
            };
            match key {
                Some(key) => rows.push((host.name().clone(), key.row_id())),
                None => others.push(host.name().clone()),
            }
        }
        let message = format!("not enrolled: {}", abridge_names(&others));
        if rows.is_empty() {
            return Err(
                CliError::usage(message).with_hint("select hosts that pull; the others change only with `apply`")
            );
        }
        if !others.is_empty() {
            Environment::print_to_stderr(&format!("warning: {message}\n"));
        }
        let removed = access.reader.merge_removals(BTreeSet::new(), false)?;
        let removed_rows: HashSet<Id> = removed.iter().map(|removal| removal.row).collect();
        let stale = rows.iter().filter(|(_, id)| removed_rows.contains(id));
        let stale: Vec<HostName> = stale.map(|(name, _)| name.clone()).collect();
        if !stale.is_empty() {
            let directory = access.reader.site.directory.display();
            return Err(
                CliError::usage(format!("this checkout has removed keys of {}", abridge_names(&stale)))
                    .with_hint(format!("get the current {directory} from Git")),
            );
        }
        Ok(Selected { access, rows, removed })
    }
}

/// Runs `pause`.
pub(in crate::cli) fn pause(
    terminal: OutputSettings<'_>,
    machines: &Path,
    cluster: &Cluster,
    arguments: &PauseArguments,
) -> Result<ExitCode, CliError> {
    let now = crate::pull::now();
    let pause = Pause::new(
        person(terminal.environment),
        arguments.reason.clone(),
        arguments.length,
        now,
    );
    let pause = pause
        .map_err(|message| CliError::usage(message).with_hint("use for example `--for 4h --reason 'disk swap'`"))?;
    let Selected { access, rows, .. } = arguments.target.open(machines, cluster)?;
    let hosts: Vec<HostName> = rows.iter().map(|(name, _)| name.clone()).collect();
    let (names, end) = (abridge_names(&hosts), format_time(pause.until * 1000));
    let add = |head: &mut Head| {
        for (_, id) in &rows {
            let longest = pause.clone().or_longer(head.pauses.remove(id));
            head.pauses.insert(*id, longest);
        }
        let text = format!("pauses {names} until {end}: {}", pause.reason);
        head.decided = Some(describe_decision(terminal, "pause", &text));
    };
    let mut trial = access.reader.head()?.head;
    trial.pauses.retain(|_, pause| pause.until > now);
    add(&mut trial);
    if serde_json::to_vec(&trial.pauses)?.len() > MAX_PAUSE_BYTES {
        let message = format!(
            "cannot pause {} hosts: their pauses exceed {} KiB",
            trial.pauses.len(),
            MAX_PAUSE_BYTES >> 10
        );
        return Err(CliError::usage(message)
            .with_hint("select fewer hosts, shorten the reason, or pause all hosts with `freeze`"));
    }
    let head = amend_head(&access.reader, &access.publish_key()?, add)?;
    let has_longer = rows.iter().any(|(_, id)| head.pauses.get(id) != Some(&pause));
    let rest = if has_longer {
        "; longer pauses stay until `resume`"
    } else {
        ""
    };
    let text = format!("paused {names} from the next tick until {end}{rest}");
    print(
        terminal,
        &text,
        &json!({ "event": "paused", "hosts": hosts, "pause": pause }),
    )
}

/// Runs `resume`.
pub(in crate::cli) fn resume(
    terminal: OutputSettings<'_>,
    machines: &Path,
    cluster: &Cluster,
    arguments: &ResumeArguments,
) -> Result<ExitCode, CliError> {
    let Selected { access, rows, removed } = arguments.open(machines, cluster)?;
    let (pauses, mut hosts, mut ids) = (access.reader.head()?.head.pauses, Vec::new(), Vec::new());
    // The pause of a replaced key moves to the new one with the next release.
    let replaced: Vec<_> = removed
        .iter()
        .filter(|removal| pauses.contains_key(&removal.row))
        .collect();
    for (name, id) in rows {
        let (owner, count) = (name_id(cluster.name(), &name), ids.len());
        ids.extend(pauses.contains_key(&id).then_some(id));
        ids.extend(
            replaced
                .iter()
                .filter(|removal| removal.name == owner)
                .map(|removal| removal.row),
        );
        hosts.extend((ids.len() > count).then_some(name));
    }
    let text = if hosts.is_empty() {
        "the store has no pause of these hosts; `mesos-iac-agent resume` ends a pause that was set on a host".to_owned()
    } else {
        amend_head(&access.reader, &access.publish_key()?, |head| {
            head.pauses.retain(|id, _| !ids.contains(id));
            let text = format!("ends the pause of {}", abridge_names(&hosts));
            head.decided = Some(describe_decision(terminal, "resume", &text));
        })?;
        format!("resumed {} from the next tick", abridge_names(&hosts))
    };
    print(terminal, &text, &json!({ "event": "resumed", "hosts": hosts }))
}

/// Returns the entry of the history for a command that only writes the head.
pub(super) fn describe_decision(terminal: OutputSettings<'_>, command: &str, text: &str) -> RunOrigin {
    RunOrigin::new(command, person(terminal.environment)).to_decision(text)
}

pub(super) fn print(terminal: OutputSettings<'_>, text: &str, json: &Value) -> Result<ExitCode, CliError> {
    match terminal.format {
        Format::Human => writeln!(std::io::stdout(), "{text}")?,
        Format::Json => writeln!(std::io::stdout(), "{json}")?,
    }
    Ok(ExitCode::SUCCESS)
}
