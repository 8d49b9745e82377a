//! Compiles all Marathon apps of a cluster into resources on the hosts that run Marathon.

use super::app::App;
use super::group::{AppGroup, is_within};
use super::placement::placement;
use super::version::{Feature, MarathonVersion as _};
use crate::kinds::{HttpApi, MarathonApp, MarathonLeftovers};
use crate::model::{
    Code, DeployedWorkload, HostView, Problem, Problems, Scheduled, ScheduledHost, Scheduler, Workload, WorkloadCx,
};
use crate::roles::framework::ApiLogin;
use crate::roles::marathon::MarathonApi;
use crate::roles::{self, Version};
use crate::words::Location;
use crate::workloads::agent::{AgentView, DeclaredAgents};
use crate::workloads::compile::{
    DependencyNode, Requirements, candidate_agents, catalog_entry, check_placement, resolve_dependencies,
    sort_by_dependencies,
};
use mesos_iac_core::__private::CollectTree as _;
use mesos_iac_core::internal::PrunedScheduler;
use std::any::Any;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Label that marks the apps of a cluster. Its value is the name of the cluster.
pub const CLUSTER_LABEL: &str = "mesos-iac.cluster";

/// Deployment timeout for apps that do not set their own.
const DEFAULT_DEPLOY_TIMEOUT: Duration = Duration::from_secs(600);

struct MarathonScheduler;

static MARATHON: MarathonScheduler = MarathonScheduler;

mesos_iac_core::__private::inventory::submit! { PrunedScheduler(&MARATHON) }

impl Workload for App {
    fn scheduler(&self) -> &'static dyn Scheduler {
        &MARATHON
    }

    fn declared_at(&self) -> &Location {
        &self.location
    }
}

impl Workload for AppGroup {
    fn scheduler(&self) -> &'static dyn Scheduler {
        &MARATHON
    }

    fn declared_at(&self) -> &Location {
        self.declared_at()
    }
}

impl Scheduler for MarathonScheduler {
    fn name(&self) -> &'static str {
        "marathon"
    }

    fn compile(&self, workloads: &[&dyn Workload], cx: &WorkloadCx<'_>) -> Result<Scheduled, Problems> {
        let mut problems = Problems::new();
        let mut apps = Vec::new();
        for workload in workloads {
            let any: &dyn Any = *workload;
            if let Some(app) = any.downcast_ref::<App>() {
                apps.push(app.clone());
            } else if let Some(group) = any.downcast_ref::<AppGroup>() {
                group.check_ids_and_dependencies("", &mut problems);
                apps.extend(group.apps());
            }
        }
        let endpoints = cx.endpoints::<MarathonApi>();
        if endpoints.is_empty() && !workloads.is_empty() && !cx.lacks_endpoints_of::<roles::marathon::Marathon>() {
            let message = "the cluster has apps, but no host provides the API of Marathon";
            let problem = workloads
                .iter()
                .fold(Problem::new(Code::InvalidWorkload, message), |problem, workload| {
                    problem.at("an app declared", workload.declared_at().clone())
                });
            problems.push(problem.hint(
                "add the role `Marathon` to a host (`MarathonElsewhere` for an external Marathon); that host needs \
                 an IP address, not a DNS name: `.addr(\"10.0.0.5\")`",
            ));
        }
        let versions: BTreeSet<Version> = endpoints.iter().map(|(_, api)| api.version).collect_tree();
        if !workloads.is_empty() {
            check_versions(&versions, &endpoints, &mut problems);
        }
        for app in &apps {
            for version in &versions {
                problems.extend(app.problems(*version));
            }
        }
        reject_nested_apps(&apps, &mut problems);
        problems.extend(DeclaredAgents::of(cx).find_errors(|agents| find_placement_problems(&apps, agents)));
        let items: Vec<DependencyNode<'_>> = apps.iter().map(to_dependency_node).collect();
        let dependencies = resolve_dependencies("app", &items, |item, name| is_within(item.name, name), &mut problems);
        let order = sort_by_dependencies("app", &items, &dependencies, &mut problems);
        problems.into_result(())?;

        let mut scheduled = Scheduled::default();
        for (host, api) in endpoints {
            let http = HttpApi {
                address: api.addr,
                credentials: ApiLogin::find(&cx.endpoints(), api.addr).or_else(|| api.credentials.clone()),
            };
            let mut entries = Vec::new();
            let mut deployed = Vec::new();
            for index in &order {
                let app = &apps[*index];
                let is_marked = !app.is_adopted && api.version.has(Feature::LABELS);
                let json = match is_marked {
                    true => app.clone().label(CLUSTER_LABEL, cx.cluster_name()).to_json(api.version),
                    false => app.to_json(api.version),
                };
                let timeout = app.deploy_timeout.unwrap_or(DEFAULT_DEPLOY_TIMEOUT);
                let mut resource = MarathonApp::new(&*app.id, http.clone(), json.clone(), timeout);
                resource.defaults = is_marked.then(|| app.defaults(api.version));
                resource.refusal = app
                    .find_dropped_setting(api.version)
                    .map(|(reason, hint)| format!("{reason}; {hint}"));
                resource.is_forced = cx.is_forced();
                let after = dependencies[*index].iter().map(|dependency| &*apps[*dependency].id);
                let entry = catalog_entry(resource, "core.marathon-app", after)?;
                deployed.push(DeployedWorkload {
                    id: entry.id.clone(),
                    name: app.id.clone(),
                    instances: app.instances,
                    json,
                    at: app.location.clone(),
                });
                entries.push(entry);
            }
            let declared: BTreeSet<String> = apps.iter().map(|app| app.id.clone()).collect_tree();
            let label = (CLUSTER_LABEL, cx.cluster_name());
            let leftovers = MarathonLeftovers::new(label, http, declared, DEFAULT_DEPLOY_TIMEOUT);
            scheduled.hosts.push(ScheduledHost {
                host: host.index(),
                entries,
                leftovers: Some(catalog_entry(leftovers, "", std::iter::empty())?),
            });
            if scheduled.workloads.is_empty() {
                scheduled.workloads = deployed;
            }
        }
        Ok(scheduled)
    }
}

fn to_dependency_node(app: &App) -> DependencyNode<'_> {
    DependencyNode {
        name: &app.id,
        location: &app.location,
        after: &app.dependencies,
    }
}

fn check_versions(versions: &BTreeSet<Version>, endpoints: &[(HostView<'_>, MarathonApi)], problems: &mut Problems) {
    for (host, api) in endpoints {
        if !api.version.has_known_api() {
            let message = format!("unsupported version {} of Marathon", api.version);
            problems.push(
                Problem::new(Code::InvalidValue, message)
                    .on(host.name())
                    .hint("use a version from 0.7 to 1.11"),
            );
        }
    }
    // Marathon 1.5 changed the JSON format of apps. The JSON goes to the current leader, which can be any of these
    // hosts, so all of them must expect the same format.
    let formats: BTreeSet<_> = versions
        .iter()
        .map(|version| version.has_networks_field())
        .collect_tree();
    if formats.len() > 1 {
        let versions: Vec<String> = versions.iter().map(ToString::to_string).collect();
        let message = format!(
            "the hosts declare incompatible versions of Marathon: {}",
            versions.join(", ")
        );
        let hint = "declare the version of the current leader on all hosts; Marathon 1.5 changed the JSON of apps";
        problems.push(Problem::new(Code::InvalidWorkload, message).hint(hint));
    }
}

/// Reports apps whose ID is nested under the ID of another app, such as `/a/b` under `/a`. Only groups can contain
/// apps.
fn reject_nested_apps(apps: &[App], problems: &mut Problems) {
    for parent in apps {
        for app in apps
            .iter()
            .filter(|app| app.id != parent.id && is_within(&app.id, &parent.id))
        {
            let message = format!(
                "app `{}` is below `{}`, which is an app, not a group",
                app.id, parent.id
            );
            problems.push(
                Problem::new(Code::InvalidWorkload, message)
                    .at("declared", app.location.clone())
                    .at("the app above it declared", parent.location.clone())
                    .hint(format!(
                        "rename one of them, for example `{0}` to `{0}/main`",
                        parent.id
                    )),
            );
        }
    }
}

/// Returns a problem for each app whose instances do not all fit on the agents.
pub(crate) fn find_placement_problems(apps: &[App], agents: &[AgentView]) -> Vec<Problem> {
    let of_apps = apps
        .iter()
        .flat_map(|app| [check_app_placement(app, agents), check_offered_ports(app, agents)]);
    of_apps.flatten().chain(check_port_conflicts(apps, agents)).collect()
}

/// Returns a problem if the app needs specific host ports and no declared Mesos agent offers all of them.
fn check_offered_ports(app: &App, agents: &[AgentView]) -> Option<Problem> {
    let fixed = app.fixed_host_ports();
    let first = agents.first().filter(|_| !fixed.is_empty())?;
    // `may_offer_port` also returns `true` if the agent's ports are unknown.
    let may_offer = |agent: &AgentView| fixed.iter().all(|port| may_offer_port(agent, *port));
    if agents.iter().any(may_offer) {
        return None;
    }
    let join_list = |items: &mut dyn Iterator<Item = String>| items.collect::<Vec<_>>().join(", ");
    let ranges = first.offered_ports().unwrap_or_default().iter();
    let offered = join_list(&mut ranges.map(|range| format!("{}-{}", range.start(), range.end())));
    let message = format!(
        "app `{}`: no declared Mesos agent offers port {}, so the app would never start",
        app.id,
        join_list(&mut fixed.iter().map(ToString::to_string))
    );
    let problem = Problem::new(Code::UnplaceableWorkload, message).at("declared", app.location.clone());
    Some(problem.hint(format!(
        "let Mesos choose the port, or offer it with `.resources(Resources::from([AgentResource::ports([…])]))`; {} offers \
         {offered}",
        first.host
    )))
}

/// Returns whether an agent offers the port. Returns `true` if the ports of the agent are unknown.
pub(super) fn may_offer_port(agent: &AgentView, port: u16) -> bool {
    agent
        .offered_ports()
        .is_none_or(|ranges| ranges.iter().any(|range| range.contains(&port)))
}

/// Returns a problem for each fixed host port that too many app instances need. Two instances on the same Mesos agent
/// cannot share a port, so the instances must not outnumber the agents that can run them.
fn check_port_conflicts(apps: &[App], agents: &[AgentView]) -> Vec<Problem> {
    let mut users = BTreeMap::<u16, Vec<(&App, BTreeSet<&str>)>>::new();
    for app in apps {
        let placement = placement(&app.constraints, agents);
        for port in app.fixed_host_ports() {
            let hosts: BTreeSet<&str> = candidate_agents(&placement, agents)
                .filter(|agent| may_offer_port(agent, port))
                .map(|agent| agent.host.as_str())
                .collect_tree();
            // Skip an app that no agent can run, because `check_app_placement` or `check_offered_ports` already reports
            // it.
            if !hosts.is_empty() {
                users.entry(port).or_default().push((app, hosts));
            }
        }
    }
    let counts: BTreeMap<&str, u64> = agents
        .iter()
        .map(|agent| (agent.host.as_str(), agent.agent_count()))
        .collect_tree();
    let problem = |(port, users): (u16, Vec<(&App, BTreeSet<&str>)>)| {
        let hosts: BTreeSet<&str> = users.iter().flat_map(|(_, hosts)| hosts).copied().collect_tree();
        let instances: u64 = users.iter().map(|(app, _)| u64::from(app.instances.unwrap_or(1))).sum();
        let room: u64 = hosts.iter().filter_map(|host| counts.get(host)).sum();
        let (last, _) = users.last().filter(|_| instances > room)?;
        let names: Vec<String> = users.iter().map(|(app, _)| format!("`{}`", app.id)).collect();
        let message = format!(
            "port {port} is used by {instances} instances of {}, but only {room} declared Mesos agents can run them, \
             one instance on each",
            names.join(" and ")
        );
        let problem = Problem::new(Code::UnplaceableWorkload, message).at("declared", last.location.clone());
        Some(problem.hint(
            "request fewer instances, or let Mesos choose the port; otherwise, some instances never \
             start",
        ))
    };
    users.into_iter().filter_map(problem).collect()
}

/// Returns a problem if the declared Mesos agents cannot meet the app's constraints and resource needs.
fn check_app_placement(app: &App, agents: &[AgentView]) -> Option<Problem> {
    // Skip an app with an invalid constraint, because `App::problems` already reports it.
    if app.constraints.iter().any(|constraint| constraint.check().is_err()) {
        return None;
    }
    let requirements = Requirements {
        label: format!("app `{}`", app.id),
        location: &app.location,
        constraints: &app.constraints,
        instances: u64::from(app.instances.unwrap_or(1)),
        amounts: [
            ("cpus", app.cpus),
            ("mem", app.mem),
            ("disk", app.disk),
            ("gpus", app.gpus.map(f64::from)),
        ]
        .into_iter()
        .filter_map(|(name, amount)| Some((name, amount?)))
        .collect(),
    };
    check_placement(&requirements, agents)
}
