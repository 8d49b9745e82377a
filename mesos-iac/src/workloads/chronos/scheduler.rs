//! Compiles all Chronos jobs of a cluster into resources on the hosts that run Chronos.

use super::job::Job;
use crate::kinds::chronos_leftovers::ChronosLeftovers;
use crate::kinds::{ChronosJob, HttpApi};
use crate::model::{
    Code, DeployedWorkload, Problem, Problems, Scheduled, ScheduledHost, Scheduler, Workload, WorkloadCx,
};
use crate::roles::framework::ApiLogin;
use crate::roles::{self, chronos::ChronosApi};
use crate::words::Location;
use crate::workloads::agent::{AgentView, DeclaredAgents};
use crate::workloads::compile::{
    DependencyNode, Requirements, catalog_entry, check_placement, resolve_dependencies, sort_by_dependencies,
};
use crate::workloads::marathon::Constraint;
use crate::workloads::offers::{Containerizer, Demand};
use mesos_iac_core::__private::CollectTree as _;
use mesos_iac_core::internal::PrunedScheduler;
use std::any::Any;

struct ChronosScheduler;

static CHRONOS: ChronosScheduler = ChronosScheduler;

mesos_iac_core::__private::inventory::submit! { PrunedScheduler(&CHRONOS) }

impl Workload for Job {
    fn scheduler(&self) -> &'static dyn Scheduler {
        &CHRONOS
    }

    fn declared_at(&self) -> &Location {
        &self.location
    }
}

impl Scheduler for ChronosScheduler {
    fn name(&self) -> &'static str {
        "chronos"
    }

    fn compile(&self, workloads: &[&dyn Workload], cx: &WorkloadCx<'_>) -> Result<Scheduled, Problems> {
        let mut problems = Problems::new();
        let jobs: Vec<&Job> = workloads
            .iter()
            .filter_map(|workload| (*workload as &dyn Any).downcast_ref())
            .collect();
        let endpoints = cx.endpoints::<ChronosApi>();
        if endpoints.is_empty() && !workloads.is_empty() && !cx.lacks_endpoints_of::<roles::chronos::Chronos>() {
            let message = "the cluster has jobs, but no host provides the API of Chronos";
            let problem = jobs
                .iter()
                .fold(Problem::new(Code::InvalidWorkload, message), |problem, job| {
                    problem.at("a job declared", job.location.clone())
                });
            problems.push(problem.hint(
                "add the role `Chronos` to a host; that host needs an IP address, not a DNS name: `.addr(\"10.0.0.5\")`",
            ));
        }
        let agents = DeclaredAgents::of(cx);
        for job in &jobs {
            let job_problems = job.problems();
            if job_problems.is_empty() {
                problems.extend(agents.find_errors(|agents| job.find_placement_problem(agents)));
            }
            problems.extend(job_problems);
        }
        let items: Vec<DependencyNode<'_>> = jobs.iter().map(|job| to_dependency_node(job)).collect();
        let dependencies = resolve_dependencies("job", &items, |item, name| item.name == name, &mut problems);
        let order = sort_by_dependencies("job", &items, &dependencies, &mut problems);
        problems.into_result(())?;

        let mut scheduled = Scheduled::default();
        for (host, api) in endpoints {
            let http = HttpApi {
                address: api.addr,
                credentials: ApiLogin::find(&cx.endpoints(), api.addr),
            };
            let mut entries = Vec::new();
            let mut deployed = Vec::new();
            for index in &order {
                let job = jobs[*index];
                let json = job.to_json_for(api.version);
                let mut resource = ChronosJob::new(&*job.name, http.clone(), json.clone());
                resource.cluster = Some(cx.cluster_name().to_owned());
                resource.refusal = job
                    .find_refusal(api.version)
                    .map(|(reason, hint)| format!("{reason}; {hint}"));
                let entry = catalog_entry(resource, "core.chronos-job", job.parents.iter().map(String::as_str))?;
                deployed.push(DeployedWorkload {
                    id: entry.id.clone(),
                    name: job.name.clone(),
                    instances: None,
                    json,
                    at: job.location.clone(),
                });
                entries.push(entry);
            }
            let leftovers = ChronosLeftovers {
                cluster: cx.cluster_name().to_owned(),
                api: http,
                keep: jobs.iter().map(|job| job.name.clone()).collect_tree(),
            };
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

fn to_dependency_node(job: &Job) -> DependencyNode<'_> {
    DependencyNode {
        name: &job.name,
        location: &job.location,
        after: &job.parents,
    }
}

impl Job {
    /// Returns the needs of one run of the job.
    pub(crate) fn demand(&self) -> Demand {
        Demand {
            label: format!("job `{}`", self.name),
            location: self.location.clone(),
            instances: 1,
            constraints: self.constraints.iter().map(|each| each.same().clone()).collect(),
            containerizer: match self.container {
                Some(_) => Containerizer::Docker,
                None => Containerizer::Mesos,
            },
            accepted_roles: None,
            role: None,
            // The fallbacks are the defaults of Chronos.
            amounts: vec![
                ("cpus", self.cpus.unwrap_or(0.1)),
                ("mem", self.mem.unwrap_or(128.0)),
                ("disk", self.disk.unwrap_or(256.0)),
            ],
            fixed_ports: Vec::new(),
            port_count: 0,
        }
    }

    /// Returns a problem if none of the declared Mesos agents meets the job's constraints and resource needs.
    pub(crate) fn find_placement_problem(&self, agents: &[AgentView]) -> Option<Problem> {
        let constraints: Vec<Constraint> = self.constraints.iter().map(|each| each.same().clone()).collect();
        let requirements = Requirements {
            label: format!("job `{}`", self.name),
            location: &self.location,
            constraints: &constraints,
            instances: 1,
            amounts: [("cpus", self.cpus), ("mem", self.mem), ("disk", self.disk)]
                .into_iter()
                .filter_map(|(name, amount)| Some((name, amount?)))
                .collect(),
        };
        check_placement(&requirements, agents)
    }
}
