use super::parse_source;
use crate::agent::Mode;
use crate::cli::args::{Format, Selection};
use crate::cli::error::CliError;
use crate::cli::selection::selected_names;
use crate::cli::session::Session;
use crate::collect::CollectTree as _;
use crate::compile::Compiled;
use crate::coordinator::{Participant, Roster, RunSettings};
use crate::model::{Catalog, Effect, RefreshAction};
use crate::words::{HostName, ResourceId, SecretSource, fold_names, visible};
use serde_json::json;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::io::Write as _;
use std::process::ExitCode;

#[derive(Debug, clap::Args)]
pub(in crate::cli) struct ListSecretsArguments {
    /// Show only this secret; without `#KEY`, all secrets of the file
    source: Option<String>,
    #[command(flatten)]
    selection: Selection,
}

/// The parts of one host that a secret reaches.
#[derive(Default, PartialEq, Eq, PartialOrd, Ord)]
struct Reach {
    resources: BTreeSet<ResourceId>,
    files: BTreeSet<String>,
    refreshes: BTreeMap<ResourceId, RefreshAction>,
}

type Reaches = BTreeMap<String, BTreeMap<HostName, Reach>>;

pub(super) fn list(session: &Session<'_>, arguments: &ListSecretsArguments) -> Result<ExitCode, CliError> {
    let selected = selected_names(&session.cluster, arguments.selection.limit.as_deref())?;
    let mut reaches = find_reaches(&session.compiled, &selected)?;
    if let Some(source) = &arguments.source {
        let source = parse_source(source)?.innermost().to_string();
        reaches.retain(|name, _| {
            name.strip_prefix(&source)
                .is_some_and(|rest| rest.is_empty() || rest.starts_with('#'))
        });
        if reaches.is_empty() {
            return Err(CliError::usage(format!("no selected host uses the secret {source}"))
                .with_hint("run `secrets list` to see all secrets"));
        }
    }
    let mut out = std::io::stdout().lock();
    if session.terminal.format == Format::Json {
        serde_json::to_writer_pretty(&mut out, &to_json(&reaches))?;
        writeln!(out)?;
    } else if reaches.is_empty() {
        writeln!(out, "no secrets")?;
    } else {
        to_lines(&reaches)
            .iter()
            .try_for_each(|line| writeln!(out, "{}", visible(line)))?;
    }
    Ok(ExitCode::SUCCESS)
}

fn find_reaches(compiled: &Compiled, selected: &BTreeSet<HostName>) -> Result<Reaches, CliError> {
    let mut reaches = Reaches::new();
    // The roster of a run also has the health checks and drains of rolling updates.
    let hosts: Vec<_> = compiled.hosts.iter().collect();
    let roster = Roster::new(compiled, &hosts, Mode::Apply, &RunSettings::default());
    let applied = roster
        .participants
        .iter()
        .map(Participant::catalog_with_update_resources);
    let deployed = compiled
        .deployments
        .iter()
        .flat_map(|deployment| &deployment.catalogs)
        .map(|deployed| {
            let mut catalog = deployed.catalog.clone();
            catalog.entries.extend(deployed.leftovers.clone());
            Cow::Owned(catalog)
        });
    for catalog in applied
        .chain(deployed)
        .filter(|catalog| selected.contains(&catalog.host))
    {
        add_catalog(&mut reaches, &catalog)?;
    }
    Ok(reaches)
}

fn add_catalog(reaches: &mut Reaches, catalog: &Catalog) -> Result<(), CliError> {
    let mut subscribers = BTreeMap::<_, Vec<_>>::new();
    for entry in &catalog.entries {
        for subscription in &entry.refresh_on {
            subscribers
                .entry(&subscription.on)
                .or_default()
                .push((entry, subscription.action));
        }
    }
    for entry in &catalog.entries {
        for source in entry.secrets()?.iter().flat_map(SecretSource::origins) {
            let name = source.to_string();
            let reach = reaches
                .entry(name)
                .or_default()
                .entry(catalog.host.clone())
                .or_default();
            reach.resources.insert(entry.id.clone());
            for effect in entry.resource.behavior().effects().writes {
                if let Effect::Path(path) | Effect::FilePart(path, _) = effect {
                    reach.files.insert(path.to_string());
                }
            }
            // A refresh counts as a change, and can cause further refreshes.
            let (mut changed, mut seen) = (vec![&entry.id], BTreeSet::new());
            while let Some(id) = changed.pop() {
                for (subscriber, action) in subscribers.get(id).into_iter().flatten() {
                    let strongest = reach.refreshes.entry(subscriber.id.clone()).or_insert(*action);
                    *strongest = (*action).max(*strongest);
                    changed.extend(seen.insert(&subscriber.id).then_some(&subscriber.id));
                }
            }
        }
    }
    Ok(())
}

fn group_equal_hosts(hosts: &BTreeMap<HostName, Reach>) -> Vec<(&Reach, Vec<&HostName>)> {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    hosts
        .iter()
        .for_each(|(host, reach)| groups.entry(reach).or_default().push(host));
    let mut groups = Vec::from_iter(groups);
    groups.sort_by_key(|(_, hosts)| hosts[0]);
    groups
}

fn to_lines(reaches: &Reaches) -> Vec<String> {
    let mut lines = Vec::new();
    for (secret, hosts) in reaches {
        lines.push(secret.clone());
        for (reach, hosts) in group_equal_hosts(hosts) {
            lines.push(format!("  {}", fold_names(hosts)));
            lines.extend(reach.resources.iter().map(|id| format!("    {id}")));
            let named: BTreeSet<&str> = reach.resources.iter().map(|id| id.key.as_str()).collect_tree();
            let other_files = reach.files.iter().filter(|path| !named.contains(path.as_str()));
            lines.extend(other_files.map(|path| format!("    write {path}")));
            lines.extend(reach.refreshes.iter().map(|(id, action)| format!("    {action} {id}")));
        }
    }
    lines
}

fn to_json(reaches: &Reaches) -> Vec<serde_json::Value> {
    let mut objects = Vec::new();
    for (secret, hosts) in reaches {
        for (reach, hosts) in group_equal_hosts(hosts) {
            let refreshes = reach.refreshes.iter();
            let refreshes =
                refreshes.map(|(id, action)| json!({ "action": action.to_string(), "resource": id.to_string() }));
            objects.push(json!({
                "secret": secret,
                "hosts": hosts,
                "resources": reach.resources.iter().map(ToString::to_string).collect::<Vec<_>>(),
                "files": reach.files,
                "refreshes": refreshes.collect::<Vec<_>>(),
            }));
        }
    }
    objects
}
