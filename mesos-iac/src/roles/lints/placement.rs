//! Lints for workloads that the flags of the agents or of the scheduler keep from running. A workload that fits no agent
//! even without these flags is an error of the compilation.

use super::apps::read_agent_views;
use super::read::framework::{FrameworkConfig, PRINCIPAL_FLAG, read_frameworks};
use super::read::mesos::{Daemon, read_mesos};
use crate::lint::{Lint, LintCx, LintHost};
use crate::lint_rule;
use crate::roles::mesos::MesosAgentAt;
use crate::words::Location;
use crate::workloads::AgentView;
use crate::workloads::chronos::Job;
use crate::workloads::marathon::{App, declared_apps, find_placement_problems};
use crate::workloads::offers::{Demand, Offer, find_total_shortage};
use mesos_iac_core::__private::CollectTree as _;
use std::any::Any;
use std::collections::BTreeSet;

lints! {
    UNPLACEABLE_WORKLOAD = Warning "unplaceable-workload": "no Mesos agent has the attributes, the containerizer or the resources that a workload needs";
    VOLUME_ROLE = Warning "volume-role": "an app has a persistent volume, but Marathon cannot reserve resources for its role";
    VOLUME_FLAG_MISSING = Warning "volume-flag-missing": "an app has a persistent volume, but Marathon has no role or no principal";
    PORT_NOT_REQUIRED = Warning "port-not-required": "the health check of an app asks a random port instead of the app's port";
}

lint_rule!(check_workloads => [&UNPLACEABLE_WORKLOAD, &PORT_NOT_REQUIRED, &VOLUME_ROLE, &VOLUME_FLAG_MISSING]);

fn check_workloads(cx: &LintCx<'_>) {
    if cx.cluster().workloads().next().is_none() {
        return;
    }
    let frameworks: Vec<_> = cx.hosts().iter().flat_map(read_frameworks).collect();
    let find = |name| frameworks.iter().find(|framework| framework.name == name);
    let offers = read_offers(cx).unwrap_or_default();
    let apps = declared_apps(cx.cluster());
    let jobs = cx.cluster().workloads();
    let jobs: Vec<&Job> = jobs.filter_map(|job| (job as &dyn Any).downcast_ref()).collect();
    let reported = check_constraints(cx, &apps, &jobs);
    let check = |demand: &Demand, framework| {
        !reported.contains(&demand.location) && check_demand(cx, demand, find(framework), &offers)
    };
    let mut placeable = Vec::new();
    for app in &apps {
        let Some(demand) = app.demand() else { continue };
        let is_placeable = check(&demand, "Marathon");
        if let Some(marathon) = find("Marathon").filter(|_| app.has_persistent_volume()) {
            check_reservation(cx, &demand, marathon);
        }
        if let Some(port) = app.find_port_that_checks_miss() {
            let message = format!(
                "{} has the port {port} on the host's network, but its health check asks a random port",
                demand.label
            );
            let finding = PORT_NOT_REQUIRED
                .finding(message)
                .at("declared", demand.location.clone());
            cx.report(finding.hint("add `.require_ports()`, or make the app listen on `$PORT0`"));
        }
        placeable.extend(is_placeable.then_some(demand));
    }
    for job in jobs {
        check(&job.demand(), "Chronos");
    }

    if !offers.is_empty()
        && has_all_hosts(cx)
        && let Some((name, needed, offered)) = find_total_shortage(&placeable, &offers)
    {
        #[expect(clippy::cast_precision_loss, reason = "only shown")]
        let [needed, offered] = [needed, offered].map(|thousandths| thousandths as f64 / 1000.0);
        let message = format!("the apps need {needed} {name} together, but the declared Mesos agents have {offered}");
        let mut finding = UNPLACEABLE_WORKLOAD.finding(message).hint(ROOM_HINT);
        if let Some(largest) = placeable.iter().max_by_key(|demand| demand.total(name)) {
            finding = finding.at("the largest app declared", largest.location.clone());
        }
        cx.report(finding);
    }
}

const ROOM_HINT: &str = "request fewer or smaller instances, or add agents";

/// Returns whether all hosts are compiled. Otherwise the agents would seem to have too little room.
fn has_all_hosts(cx: &LintCx<'_>) -> bool {
    let named = cx.hosts().iter().filter(|host| host.view().pool_name().is_none());
    named.count() >= cx.cluster().hosts().len()
}

/// Reports the flags that keep Marathon from reserving the resources of an app with a persistent volume.
fn check_reservation(cx: &LintCx<'_>, demand: &Demand, marathon: &FrameworkConfig<'_>) {
    let report = |lint: &'static Lint, problem: String, hint: &str| {
        let finding = lint.finding(format!("{} has a persistent volume, but {problem}", demand.label));
        cx.report(finding.at("declared", demand.location.clone()).hint(hint));
    };
    // Since Marathon 1.9, an app can have its own role, or that of its group.
    if demand.role.is_none() && marathon.get("new_group_enforce_role").is_none() {
        let hint = "set the flag `mesos_role` of Marathon to one role other than `*`";
        if marathon.get("mesos_role").is_none() {
            report(&VOLUME_FLAG_MISSING, "Marathon has no role".to_owned(), hint);
        } else if let Some(role) = marathon.role().filter(|role| role.split(',').any(|part| part == "*")) {
            report(&VOLUME_ROLE, format!("Marathon has `--mesos_role={role}`"), hint);
        }
    }
    if marathon.get(PRINCIPAL_FLAG).is_none() {
        let hint = format!("set the flag `{PRINCIPAL_FLAG}` of Marathon");
        report(&VOLUME_FLAG_MISSING, "Marathon has no principal".to_owned(), &hint);
    }
}

/// Reports the workloads that only the flags `attributes`, `resources` and `domain` of agents keep from running, and
/// returns their locations. All other findings of these checks are errors of the compilation.
fn check_constraints(cx: &LintCx<'_>, apps: &[App], jobs: &[&Job]) -> Vec<Location> {
    if !has_all_hosts(cx) {
        return Vec::new();
    }
    let agents = read_agent_views(cx);
    let of_jobs = jobs.iter().filter_map(|job| job.find_placement_problem(&agents));
    let mut locations = Vec::new();
    for problem in find_placement_problems(apps, &agents).into_iter().chain(of_jobs) {
        let finding = UNPLACEABLE_WORKLOAD.finding(problem.message);
        let mut finding = finding.hint(problem.hint.unwrap_or_default());
        for place in problem.places {
            finding = finding.at("declared", place.at.clone());
            locations.push(place.at);
        }
        cx.report(finding);
    }
    locations
}

/// Returns the offers of all agents. Returns `None` if those of some agent are unknown.
fn read_offers(cx: &LintCx<'_>) -> Option<Vec<Offer>> {
    let mut offers = Vec::new();
    for host in cx.hosts() {
        match host.endpoints::<MesosAgentAt>().next() {
            Some(agent) => offers.push(read_offer(host, agent)?),
            None if host.endpoints::<AgentView>().next().is_some() => return None,
            None if read_mesos(host, Daemon::Agent).is_some() => return None,
            None => {}
        }
    }
    Some(offers)
}

fn read_offer(host: &LintHost<'_>, endpoint: &MesosAgentAt) -> Option<Offer> {
    let agent = read_mesos(host, Daemon::Agent)?;
    let text = |flag: &str, default: &str| match agent.get(flag).map(|setting| setting.resolve_file_url(host)) {
        Some(setting) if setting.is_dynamic() || setting.value.starts_with("file://") => None,
        setting => Some(setting.map_or_else(|| default.to_owned(), |setting| setting.value.trim().to_owned())),
    };
    let containerizers = text("containerizers", "mesos")?;
    let has = |name| containerizers.split(',').any(|own| own == name || own == "external");
    Some(Offer {
        view: AgentView::from_role(&host.view(), endpoint),
        has_docker: has("docker"),
        has_mesos: has("mesos"),
        has_images: agent.get("image_providers").is_some(),
        detects_gpus: text("isolation", "")?.contains("gpu/nvidia"),
        resources: text("resources", "")?.parse().ok()?,
        default_role: text("default_role", "*")?,
    })
}

/// Returns whether the workload gets no finding.
fn check_demand(cx: &LintCx<'_>, demand: &Demand, framework: Option<&FrameworkConfig<'_>>, offers: &[Offer]) -> bool {
    let report = |message: String, hint: String| {
        let finding = UNPLACEABLE_WORKLOAD.finding(format!("{}: {message}", demand.label));
        cx.report(finding.at("declared", demand.location.clone()).hint(hint));
    };
    // A framework gets unreserved resources, and those of its role and of the parents of that role.
    let role = demand.role.as_deref().or_else(|| framework?.role());
    let offered: BTreeSet<&str> = match role {
        Some(role) => {
            let parents = role.match_indices('/').filter_map(|(end, _)| role.get(..end));
            parents.chain(["*", role]).collect_tree()
        }
        None => {
            let resources = offers.iter().flat_map(|offer| offer.resources.iter());
            let reserved = resources.filter_map(|resource| Some(resource.reserved_for()?.as_str()));
            let accepted = demand.accepted_roles.iter().flatten().map(String::as_str);
            let defaults = offers.iter().map(|offer| offer.default_role.as_str());
            reserved.chain(accepted).chain(defaults).chain(["*"]).collect_tree()
        }
    };
    let default = framework.and_then(|framework| framework.text("default_accepted_resource_roles"));
    let accepted: BTreeSet<&str> = match (&demand.accepted_roles, default) {
        (Some(roles), _) => roles.iter().map(String::as_str).collect_tree(),
        (None, Some(roles)) => roles.split(',').collect_tree(),
        (None, None) => offered.clone(),
    };
    let usable: BTreeSet<&str> = accepted.intersection(&offered).copied().collect_tree();
    if let (Some(role), true) = (role, usable.is_empty() && !accepted.is_empty()) {
        let accepted = accepted.into_iter().collect::<Vec<_>>().join("` or `");
        report(
            format!("it accepts only resources of the role `{accepted}`, but its framework has the role `{role}`"),
            "accept the role `*`, or set the flag `mesos_role` of the framework".to_owned(),
        );
    } else if let Some((host, shortages)) = demand.find_closest_offer(offers, &usable) {
        report(
            format!(
                "no declared Mesos agent can run it; the closest, {host}, lacks {}",
                shortages.join(" and ")
            ),
            "change the flags or the resources of a Mesos agent, or the needs of the workload".to_owned(),
        );
    } else if demand.instances > 1
        && has_all_hosts(cx)
        && let Some(room) = demand.count_room(offers, &usable)
        && (1..demand.instances).contains(&room)
    {
        let message = format!(
            "the declared Mesos agents have resources for {room} of its {} instances",
            demand.instances
        );
        report(message, ROOM_HINT.to_owned());
    } else {
        return true;
    }
    false
}
