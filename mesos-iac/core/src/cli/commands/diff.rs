use crate::cli::args::{ExitCodeArguments, Format, GlobalArguments, Selection};
use crate::cli::error::CliError;
use crate::cli::exit_code;
use crate::cli::own_files::{check_replaceable, read_json};
use crate::cli::revision::RevisionProgram;
use crate::cli::selection::{select_compiled_hosts, with_pools_as_hosts};
use crate::cli::session::Session;
use crate::compare::{Comparison, StoredDefinition, compare, shorten_new_hosts};
use crate::converge::Event;
use crate::fleet::FleetEvent;
use crate::plan::Plan;
use crate::report::{FleetResults, Language, Review};
use crate::words::{fold_names, join_list};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

const OLD_RELEASE_NOTE: &str = "release 0.1.2 saved the old definition, so connections, triggers and the rules of rolling updates are not compared";

/// Arguments of `diff`.
#[derive(Debug, clap::Args)]
pub(in crate::cli) struct DiffArguments {
    #[command(flatten)]
    base: BaseArguments,
    /// Exit with 4 if the change has one of these consequences
    #[arg(long, value_enum, value_name = "WHAT,…", value_delimiter = ',')]
    fail_on: Vec<Consequence>,
    /// Format of the report
    #[arg(long = "as", value_enum, default_value_t)]
    language: Language,
    #[command(flatten)]
    selection: Selection,
    #[command(flatten)]
    exit_code: ExitCodeArguments,
}

#[derive(Debug, clap::Args)]
#[group(required = true, multiple = false)]
struct BaseArguments {
    /// Git revision with the old definition, such as `main` or `HEAD~1`
    #[arg(long, value_name = "REVISION")]
    against: Option<String>,
    /// File with the old definition, from `diff --save`
    #[arg(long, value_name = "FILE")]
    against_file: Option<PathBuf>,
    /// Save this definition for `--against-file`; `-` prints it
    #[arg(long, value_name = "FILE", conflicts_with_all = ["fail_on", "language", "limit"])]
    save: Option<PathBuf>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, clap::ValueEnum)]
enum Consequence {
    /// A service, container or workload may restart or stop, or a host may reboot
    Restart,
    /// A resource, workload or host is removed, or a resource may delete something
    Removal,
    /// A role loses its quorum
    QuorumLoss,
}

impl Consequence {
    /// Returns an error that names the causes, if the change has this consequence.
    fn find_in(self, comparison: &Comparison) -> Option<CliError> {
        let (option, causes): (_, Vec<String>) = match self {
            Self::Restart => ("restart", comparison.restarts.iter().map(ToString::to_string).collect()),
            Self::Removal => {
                let hosts = Some(fold_names(&comparison.removed_hosts)).filter(|hosts| !hosts.is_empty());
                (
                    "removal",
                    comparison
                        .removals
                        .iter()
                        .map(ToString::to_string)
                        .chain(hosts)
                        .collect(),
                )
            }
            Self::QuorumLoss => {
                let lost = comparison.quorums.iter().filter(|quorum| !quorum.holds);
                ("quorum-loss", lost.map(ToString::to_string).collect())
            }
        };
        (!causes.is_empty()).then(|| {
            CliError::failed(format!(
                "`--fail-on {option}` rejects the change: {}",
                join_list(&causes)
            ))
        })
    }
}

/// Runs `diff`.
pub(in crate::cli) fn diff<'e>(
    compile: impl FnOnce() -> Result<Session<'e>, CliError>,
    global: &GlobalArguments,
    arguments: &DiffArguments,
) -> Result<ExitCode, CliError> {
    global.format.reject_json_if(arguments.language != Language::Text)?;
    let store = || -> Result<_, CliError> {
        let mut session = compile()?;
        // The members of a pool are unknown, so their batches cannot be predicted.
        let pool_updates = std::mem::take(&mut session.compiled.pool_updates);
        let mut session = with_pools_as_hosts(session);
        session.compiled.pool_updates = pool_updates;
        Ok((StoredDefinition::new(&session.cluster, &session.compiled)?, session))
    };
    if let Some(file) = &arguments.base.save {
        return save(&store()?.0, file);
    }
    let program = arguments
        .base
        .against
        .as_deref()
        .map(RevisionProgram::build)
        .transpose()?;
    let file = arguments.base.against_file.clone().unwrap_or_default();
    let base = arguments
        .base
        .against
        .clone()
        .unwrap_or_else(|| file.display().to_string());
    // The old program runs alone, so that its reads can be distinguished from those of the new definition.
    let printed = program.as_ref().map(|program| program.definition(global)).transpose()?;
    let load = || {
        let invalid = |reason: String| {
            CliError::usage(format!("cannot read the definition of {base}: {reason}"))
                .with_hint("`diff --save FILE` writes a definition; the program must print nothing else")
        };
        let json = match printed {
            Some(json) => json,
            None => read_json::<StoredDefinition>(&file).map_err(|error| invalid(error.to_string()))?,
        };
        StoredDefinition::from_json(&json).map_err(|error| invalid(error.to_string()))
    };
    // The old definition is parsed while the new one compiles.
    let (new, old) = std::thread::scope(|scope| {
        let old = scope.spawn(load);
        (
            store(),
            old.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)),
        )
    });
    let ((new, session), old) = (new?, old?);
    let selected = select_compiled_hosts(&session, arguments.selection.limit.as_deref())?;
    let mut comparison = compare(&old, &new, &session.compiled, &selected, &|path| {
        program.as_ref()?.old_file(path)
    });
    let rejections = BTreeSet::from_iter(&arguments.fail_on)
        .into_iter()
        .filter_map(|one| one.find_in(&comparison));
    let rejection = rejections.reduce(CliError::combine_with);
    let status = match arguments.exit_code.detailed_exitcode && comparison.has_changes() {
        true => exit_code::CHANGED,
        false => exit_code::SUCCESS,
    };
    if session.terminal.format != Format::Json && !session.terminal.verbose {
        shorten_new_hosts(&mut comparison, &new, &session.compiled);
    }
    match (print(&session, comparison, &base, arguments.language), rejection) {
        (_, Some(rejection)) => Err(rejection),
        (Err(error), None) if !error.is_broken_pipe() => Err(error),
        _ => Ok(status.into()),
    }
}

fn save(definition: &StoredDefinition, file: &Path) -> Result<ExitCode, CliError> {
    let json = serde_json::to_vec(definition)?;
    if file == Path::new("-") {
        std::io::stdout().write_all(&json)?;
    } else {
        check_replaceable(file, "a saved definition", |_| {
            read_json::<StoredDefinition>(file).is_ok_and(|old| StoredDefinition::from_json(&old).is_ok())
        })?;
        std::fs::write(file, json).map_err(|error| {
            CliError::usage(format!("cannot write {}: {error}", file.display())).with_hint("choose a writable file")
        })?;
    }
    Ok(ExitCode::SUCCESS)
}

fn print(session: &Session<'_>, mut comparison: Comparison, base: &str, language: Language) -> Result<(), CliError> {
    let (mut results, mut host_notes) = (FleetResults::default(), Vec::new());
    for (host, event) in std::mem::take(&mut comparison.events) {
        if let Event::Noted(note) = &event {
            host_notes.push(json!({ "host": host, "note": note }));
        }
        results.record(&FleetEvent::Host { host, event });
    }
    let (terminal, cluster) = (&session.terminal, session.cluster.name());
    if terminal.format == Format::Json {
        let report = json!({
            "cluster": cluster,
            "old_cluster": comparison.old_cluster,
            "against": base,
            "hosts": BTreeMap::from_iter(comparison.plans),
            "workloads": comparison.workloads,
            "batches": results.batches,
            "quorums": comparison.quorums,
            "new_hosts": comparison.new_hosts,
            "removed_hosts": comparison.removed_hosts,
            "restarts": comparison.restarts,
            "removals": comparison.removals,
            "is_partial": comparison.lacks_details,
            "notes": host_notes,
        });
        return Ok(writeln!(std::io::stdout(), "{report}")?);
    }
    let mut notes: Vec<String> = comparison.quorums.iter().map(ToString::to_string).collect();
    notes.extend(comparison.lacks_details.then(|| OLD_RELEASE_NOTE.to_owned()));
    for (label, hosts) in [
        ("new hosts", &comparison.new_hosts),
        ("removed hosts", &comparison.removed_hosts),
    ] {
        notes.extend((!hosts.is_empty()).then(|| format!("{label}: {}", fold_names(hosts))));
    }
    notes.extend(
        comparison
            .old_cluster
            .map(|name| format!("the cluster was named {name}, so `apply` needs `--adopt`")),
    );
    for pool in session.cluster.pools() {
        let mut plans = comparison.plans.iter();
        if plans.any(|(name, plan)| name == pool.name() && *plan != Plan::default()) {
            notes.push(format!(
                "{} is a pool: `publish` changes each of its members",
                pool.name()
            ));
        }
    }
    for (scheduler, plan) in comparison.workloads {
        let name = scheduler
            .to_lowercase()
            .replace(|c: char| !c.is_ascii_alphanumeric(), "-");
        let host = format!("{:.50}-workloads", name.trim_start_matches('-'));
        notes.push(format!("{host} stands for the changes that `deploy` makes"));
        comparison
            .plans
            .push((host.parse().map_err(crate::model::Error::from)?, plan));
    }
    let review = Review {
        title: &format!("Diff against {base}"),
        cluster,
        stamp: (language != Language::Text).then(crate::cli::run_origin::stamp),
        notes: &notes,
        plans: &comparison.plans,
        batches: &results.batches,
        catalogs: &session
            .compiled
            .hosts
            .iter()
            .map(|host| &host.catalog)
            .collect::<Vec<_>>(),
        messages: &results.messages,
        ..Review::default()
    };
    Ok(review.write(
        &mut std::io::stdout(),
        language,
        terminal.stdout_style(),
        terminal.verbose,
    )?)
}
