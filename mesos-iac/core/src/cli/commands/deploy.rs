use crate::agent::{Mode, RunOptions};
use crate::cli::args::{ExitCodeArguments, Format, HostArgument, TargetArguments};
use crate::cli::environment::Environment;
use crate::cli::error::CliError;
use crate::cli::exit_code::{Grade, Verdict};
use crate::cli::host_run::{HostRun, RunOutput, RunRequest, Secrets, load_secrets, stop_on_interrupt};
use crate::cli::plan_file::PlanFileUsage;
use crate::cli::selection::select_compiled_hosts;
use crate::cli::session::Session;
use crate::compile::CompiledHost;
use crate::compile::workloads::compile_for_deploy;
use crate::coordinator::RunSettings;
use crate::fleet::{FleetEvent, HostResult, Stop};
use crate::model::{Deployment, DeploymentCatalog, Edge, Provenance, Reason};
use crate::plan::{Plan, Planned};
use crate::report::View;
use crate::words::{ResourceId, visible};
use serde_json::json;
use std::io::Write as _;
use std::process::ExitCode;

/// Arguments of `deploy`.
#[derive(Debug, clap::Args)]
pub(in crate::cli) struct DeployArguments {
    #[command(flatten)]
    pub(in crate::cli) hosts: HostArgument,
    #[command(flatten)]
    pub(in crate::cli) target: TargetArguments,
    /// Show what would be deployed
    #[arg(long)]
    pub(in crate::cli) plan: bool,
    /// Remove apps and jobs of earlier deployments that are no longer defined
    #[arg(long)]
    pub(in crate::cli) prune: bool,
    /// Let a change of an app cancel its unfinished deployment
    #[arg(long)]
    pub(in crate::cli) force: bool,
    #[command(flatten)]
    pub(in crate::cli) exit_code: ExitCodeArguments,
}

/// Runs `deploy`: updates apps and jobs through the APIs of their schedulers. The API requests are sent from the
/// cluster's hosts.
pub(in crate::cli) fn deploy(session: &Session<'_>, arguments: &DeployArguments) -> Result<ExitCode, CliError> {
    let DeployArguments { target, exit_code, .. } = arguments;
    let mut verdict = Verdict::new();
    let selected = select_compiled_hosts(session, target.selection.limit.as_deref())?;
    let mode = if arguments.plan { Mode::Plan } else { Mode::Apply };
    let stop = stop_on_interrupt(mode);
    let deployments = match arguments.prune || arguments.force {
        true => &compile_for_deploy(&session.cluster, arguments.prune, arguments.force)?,
        false => &session.compiled.deployments,
    };
    if deployments.is_empty() {
        let hint = "add an app or a job, for example with `.workload(app(\"/web\"))`; `deploy --prune` removes earlier ones from the declared schedulers";
        return Err(CliError::usage("cannot deploy: the definition has no apps or jobs".to_owned()).with_hint(hint));
    }
    print_workload_findings(session);
    let chosen = pair_deployments_with_hosts(deployments, &selected)?;
    // Read the secrets of all schedulers first, so that a missing secret doesn't leave the deployment half done.
    let hosts: Vec<CompiledHost> = chosen
        .iter()
        .flat_map(|(_, hosts)| hosts)
        .copied()
        .map(to_host_with_prune_resource)
        .collect();
    let secrets = load_secrets(&hosts.iter().collect::<Vec<_>>(), mode)?;
    for (deployment, candidates) in &chosen {
        let run = DeployRun {
            session,
            target,
            arguments,
            deployment,
            secrets: &secrets,
            stop: &stop,
        };
        run.deploy_from_first_reachable(candidates, &mut verdict)?;
    }
    Ok(verdict.exit(exit_code.detailed_exitcode))
}

/// Prints the findings of lints about apps and jobs. No finding stops `deploy`.
fn print_workload_findings(session: &Session<'_>) {
    let deployments = &session.compiled.deployments;
    for finding in crate::lint::check(&session.cluster, &session.compiled).found {
        let mut workloads = deployments.iter().flat_map(|deployment| &deployment.workloads);
        if workloads.any(|workload| finding.problem.places.iter().any(|place| place.at == workload.at)) {
            Environment::print_to_stderr(&format!("warning: {finding}\n"));
        }
    }
}

/// Pairs each scheduler's deployment with the selected hosts that can reach that scheduler. Fails if a scheduler has no
/// such host.
fn pair_deployments_with_hosts<'s>(
    deployments: &'s [Deployment],
    selected: &[&CompiledHost],
) -> Result<Vec<(&'s Deployment, Vec<&'s DeploymentCatalog>)>, CliError> {
    let mut chosen = Vec::new();
    for deployment in deployments {
        let is_selected =
            |catalog: &&DeploymentCatalog| selected.iter().any(|host| *host.name() == catalog.catalog.host);
        let candidates: Vec<&DeploymentCatalog> = deployment.catalogs.iter().filter(is_selected).collect();
        if candidates.is_empty() && deployment.workloads.is_empty() && deployments.len() > 1 {
            let scheduler = &deployment.scheduler;
            Environment::print_to_stderr(&format!(
                "warning: {scheduler} is not pruned: `--limit` selects none of its hosts\n"
            ));
            continue;
        }
        if candidates.is_empty() {
            let hosts: Vec<&str> = deployment
                .catalogs
                .iter()
                .map(|each| each.catalog.host.as_str())
                .collect();
            let message = format!(
                "cannot deploy: {} can only be reached from {}, and `--limit` selects none of these hosts",
                deployment.scheduler,
                hosts.join(", ")
            );
            return Err(CliError::usage(message).with_hint("in `--limit`, include a host that can reach the scheduler"));
        }
        chosen.push((deployment, candidates));
    }
    Ok(chosen)
}

/// A run that deploys the workloads of one scheduler.
struct DeployRun<'d> {
    session: &'d Session<'d>,
    target: &'d TargetArguments,
    arguments: &'d DeployArguments,
    deployment: &'d Deployment,
    secrets: &'d Secrets,
    stop: &'d Stop,
}

impl DeployRun<'_> {
    fn build_host_run<'r>(&'r self, hosts: &'r [&'r CompiledHost], request: &'r RunRequest<'r>) -> HostRun<'r> {
        HostRun {
            session: self.session,
            target: self.target,
            hosts,
            request,
            secrets: self.secrets,
        }
    }

    /// Deploys from the first host that can reach the scheduler.
    fn deploy_from_first_reachable(
        &self,
        candidates: &[&DeploymentCatalog],
        verdict: &mut Verdict,
    ) -> Result<(), CliError> {
        for (index, candidate) in candidates.iter().enumerate() {
            let host = to_host_with_prune_resource(candidate);
            let events = self
                .build_host_run(&[&host], &deploy_request(Mode::Plan))
                .run_and_collect_events()?;
            let is_last = index + 1 == candidates.len();
            match find_connection_error(&events) {
                // This host cannot reach the scheduler, so warn and try the next host. A connection error is fatal only
                // if no other host is left.
                Some(error) if !is_last => {
                    let name = &candidate.catalog.host;
                    let scheduler = &self.deployment.scheduler;
                    let next = &candidates[index + 1].catalog.host;
                    Environment::print_to_stderr(&format!(
                        "{name}: cannot reach {scheduler} ({}); trying {next}\n",
                        visible(&error)
                    ));
                }
                _ => return self.deploy_from(candidate, events, verdict),
            }
        }
        Ok(())
    }

    /// Deploys the workloads through the host `candidate`. The caller has already planned the deployment on that host
    /// and passes the resulting `events`. With `--plan`, only prints these events.
    fn deploy_from(
        &self,
        candidate: &DeploymentCatalog,
        events: Vec<FleetEvent>,
        verdict: &mut Verdict,
    ) -> Result<(), CliError> {
        let prune = self.arguments.prune;
        let leftovers = candidate.leftovers.as_ref().map(|entry| &entry.id);
        let removed = events
            .iter()
            .find_map(extract_plan)
            .map(|plan| orphaned_workloads(plan, leftovers))
            .unwrap_or_default();
        let host = if prune {
            to_host_with_prune_resource(candidate)
        } else {
            to_compiled_host(candidate)
        };
        if self.arguments.plan {
            let mut output = RunOutput::new(self.session, &[&host], &deploy_request(Mode::Plan), None);
            for event in events {
                let event = match (prune, leftovers) {
                    (false, Some(id)) => remove_resource_from_plan(event, id),
                    _ => event,
                };
                output.count_and_print(&event);
            }
            let (planned, written) = output.finish();
            written?;
            verdict.merge(planned);
        } else {
            verdict.merge(
                self.build_host_run(&[&host], &deploy_request(Mode::Apply))
                    .execute(self.stop)?,
            );
        }
        if !prune && !removed.is_empty() {
            self.print_orphaned_workloads(&candidate.catalog.host, &removed)?;
            // Without `--prune`, workloads that were removed from the definition keep running. The cluster then differs
            // from the definition, so the result is "changed".
            verdict.add(Grade::Changed);
        }
        Ok(())
    }

    fn print_orphaned_workloads(&self, host: &crate::words::HostName, removed: &[String]) -> Result<(), CliError> {
        let mut out = std::io::stdout().lock();
        let scheduler = &self.deployment.scheduler;
        match self.session.terminal.format {
            Format::Json => {
                let value = json!({ "leftovers": removed, "scheduler": scheduler, "host": host });
                writeln!(out, "{value}")?;
            }
            Format::Human => writeln!(
                out,
                "{scheduler} still runs workloads that were removed from the definition: {}; `deploy --prune` removes them",
                visible(&removed.join(", "))
            )?,
        }
        Ok(())
    }
}

/// Returns the run request for a deployment. The run stores only its history on the host, because a deployment
/// changes the scheduler and not the host.
fn deploy_request(mode: Mode) -> RunRequest<'static> {
    RunRequest {
        command: "deploy",
        mode,
        options: RunOptions {
            leaves_state: true,
            ..RunOptions::default()
        },
        view: View::Changes,
        settings: RunSettings {
            is_deployment: true,
            ..RunSettings::default()
        },
        plan: PlanFileUsage::None,
        list_irreversible: false,
        only: &[],
    }
}

fn to_compiled_host(candidate: &DeploymentCatalog) -> CompiledHost {
    CompiledHost {
        catalog: candidate.catalog.clone(),
        provenance: Provenance::default(),
        findings: Vec::new(),
        environment: None,
        stage: 0,
        servers: std::collections::BTreeMap::new(),
    }
}

/// Converts the catalog to a compiled host, and appends a resource that removes orphaned workloads.
fn to_host_with_prune_resource(candidate: &DeploymentCatalog) -> CompiledHost {
    let mut host = to_compiled_host(candidate);
    if let Some(leftovers) = &candidate.leftovers {
        let mut entry = leftovers.clone();
        entry.after = (host.catalog.entries.iter())
            .map(|before| Edge {
                on: before.id.clone(),
                because: Reason::Declared,
            })
            .collect();
        entry.after.sort();
        host.catalog.entries.push(entry);
    }
    host
}

fn extract_plan(event: &FleetEvent) -> Option<&Plan> {
    match event {
        FleetEvent::HostFinished {
            result: HostResult::Planned(plan),
            ..
        } => Some(plan),
        _ => None,
    }
}

/// Returns the error message if the events show that the scheduler could not be reached.
fn find_connection_error(events: &[FleetEvent]) -> Option<String> {
    let result = events.iter().find_map(|event| match event {
        FleetEvent::HostFinished { result, .. } => Some(result),
        _ => None,
    })?;
    match result {
        HostResult::Failed(error) => Some(format!("{error}")),
        HostResult::Converged(_) => None,
        HostResult::Planned(plan) => {
            let mut failed = plan.resources.iter().map(|resource| match &resource.planned {
                Planned::Failed(error) => Some(error),
                _ => None,
            });
            // Assume that the scheduler is unreachable only if the first resource failed and every other one failed or
            // was skipped. If any resource was planned successfully, the scheduler must have answered.
            let first = failed.next().flatten()?;
            let all_failed = (plan.resources.iter())
                .all(|resource| matches!(resource.planned, Planned::Failed(_) | Planned::Skipped { .. }));
            all_failed.then(|| first.clone())
        }
    }
}

/// Returns the running workloads that were removed from the definition.
fn orphaned_workloads(plan: &Plan, leftovers: Option<&ResourceId>) -> Vec<String> {
    let planned = plan.resources.iter().find(|resource| Some(&resource.id) == leftovers);
    match planned.map(|resource| &resource.planned) {
        Some(Planned::WouldChange(diff)) => diff.changes.iter().map(|change| change.property.clone()).collect(),
        Some(Planned::Unknown {
            as_it_stands: Some(diff),
            ..
        }) => diff.changes.iter().map(|change| change.property.clone()).collect(),
        _ => Vec::new(),
    }
}

/// Removes the resource `id` from the plan that `event` contains. Events that contain no plan are returned unchanged.
fn remove_resource_from_plan(event: FleetEvent, id: &ResourceId) -> FleetEvent {
    match event {
        FleetEvent::HostFinished {
            host,
            result: HostResult::Planned(mut plan),
            traffic,
        } => {
            plan.resources.retain(|resource| resource.id != *id);
            FleetEvent::HostFinished {
                host,
                result: HostResult::Planned(plan),
                traffic,
            }
        }
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::args::{Cli, Command};
    use crate::cli::session::OutputSettings;
    use crate::kinds::file;
    use crate::lint::Findings;
    use crate::model::{Entry, Problems, Scheduled, ScheduledHost, Scheduler, Workload, WorkloadCx, host};
    use crate::prelude::{Cluster, Cx, Declares, Result, Role, Secret};
    use crate::words::Location;
    use clap::Parser as _;

    const UNSET_SECRET_VARIABLE: &str = "MESOS_IAC_TEST_UNSET";

    /// Test workload. `needs_secret` selects its scheduler: one of the two fake schedulers needs a secret, and the
    /// other does not.
    #[derive(Debug, Clone)]
    struct FakeWorkload {
        needs_secret: bool,
        location: Location,
    }

    struct FakeScheduler {
        name: &'static str,
        needs_secret: bool,
    }

    impl Workload for FakeWorkload {
        fn scheduler(&self) -> &'static dyn Scheduler {
            if self.needs_secret {
                &FakeScheduler {
                    name: "second",
                    needs_secret: true,
                }
            } else {
                &FakeScheduler {
                    name: "first",
                    needs_secret: false,
                }
            }
        }

        fn declared_at(&self) -> &Location {
            &self.location
        }
    }

    #[derive(Role, Clone)]
    #[role(name = "test-deployed-file")]
    struct DeployedFile {
        needs_secret: bool,
    }

    impl Declares for DeployedFile {
        fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
            let job = file("/etc/job");
            if self.needs_secret {
                cx.add(job.content(Secret::from_env(UNSET_SECRET_VARIABLE)));
            } else {
                cx.add(job.content("text"));
            }
            Ok(())
        }
    }

    impl Scheduler for FakeScheduler {
        fn name(&self) -> &'static str {
            self.name
        }

        fn compile(&self, _: &[&dyn Workload], _: &WorkloadCx<'_>) -> std::result::Result<Scheduled, Problems> {
            let role = DeployedFile {
                needs_secret: self.needs_secret,
            };
            let cluster = Cluster::new("job").hosts(host("m-0").role(role)).build().unwrap();
            let compiled = cluster.compile().unwrap();
            let entries: Vec<Entry> = compiled.hosts[0].catalog.entries.clone();
            let hosts = vec![ScheduledHost {
                host: 0,
                entries,
                leftovers: None,
            }];
            Ok(Scheduled {
                workloads: Vec::new(),
                hosts,
            })
        }
    }

    #[test]
    fn reads_all_secrets_before_the_first_request() {
        let workload = |needs_secret| FakeWorkload {
            needs_secret,
            location: Location::caller(),
        };
        let cluster = Cluster::new("lab")
            .hosts(host("m-0"))
            .workload(workload(false))
            .workload(workload(true))
            .build()
            .unwrap();
        let compiled = cluster.compile().unwrap();
        let names: Vec<&str> = compiled
            .deployments
            .iter()
            .map(|each| each.scheduler.as_str())
            .collect();
        assert_eq!(names, ["first", "second"], "the scheduler without secrets comes first");
        let environment = Environment::read();
        let session = Session {
            cluster,
            compiled,
            findings: Findings::default(),
            terminal: OutputSettings {
                format: Format::Human,
                verbose: false,
                environment: &environment,
            },
        };
        let directory = tempfile::tempdir().unwrap();
        for more in [&["--plan"][..], &[]] {
            let words = ["lab", "deploy", "--sandbox", directory.path().to_str().unwrap()];
            let cli = Cli::try_parse_from(words.iter().chain(more)).unwrap();
            let Command::Deploy(arguments) = cli.command else {
                panic!("expected `deploy`")
            };
            let error = deploy(&session, &arguments).unwrap_err();
            let text = error.render(crate::report::Paint::plain());
            assert!(text.contains("env:MESOS_IAC_TEST_UNSET"), "{text}");
            assert_eq!(
                std::fs::read_dir(directory.path()).unwrap().count(),
                0,
                "no scheduler was contacted"
            );
        }
    }
}
