//! Lints for agents, frameworks and rolling updates that the ACLs, roles or fault domains of the masters shut out.

use super::credentials::read_principal;
use super::finding;
use super::masters::ClusterDaemons;
use super::read::framework::{FrameworkConfig, PRINCIPAL_FLAG};
use super::read::mesos::{Daemon, MesosDaemonConfig, Setting};
use crate::lint::{LintCx, LintHost};
use crate::roles::flags::json_items;
use crate::roles::mesos::{MesosAgentAt, MesosMasterAt, Resources, RetiredAgent};
use serde_json::Value as Json;

lints! {
    ACCESS_DENIED = Error "access-denied": "the ACLs or roles of Mesos shut out an agent, a framework or rolling updates";
    DOMAIN_MISMATCH = Error "domain-mismatch": "a Mesos master rejects an agent or another master because of its fault domain";
}

/// An action that a principal needs: its name in the ACLs, the field for its objects, and the object. An action without
/// single objects has `None`.
type Need<'a> = (&'static str, &'static str, Option<&'a str>);

const READ_METRICS: Need<'_> = ("get_endpoints", "paths", Some("/metrics/snapshot"));

pub(super) fn check_admission(cx: &LintCx<'_>, group: &ClusterDaemons<'_, '_>) {
    check_domains(cx, group);
    let drains = (group.agents.iter()).any(|(host, _)| host.endpoints::<MesosAgentAt>().any(|agent| agent.drains));
    for (host, daemon) in group.masters.iter().chain(&group.agents) {
        check_updates(cx, host, daemon, drains);
    }
    let masters: Vec<_> = (group.masters.iter())
        .map(|(host, master)| (*host, master, master.json(host, "acls")))
        .collect();
    for (host, agent) in &group.agents {
        let mut restricted = masters
            .iter()
            .filter_map(|(host, _, acls)| Some((host, acls.as_ref()?)));
        if let Some((master, denial)) = restricted.find_map(|(own, acls)| Some((own, deny_agent(host, agent, acls)?))) {
            report(cx, host, master, "the registration of the Mesos agent", denial);
        }
    }
    for (host, framework) in &group.frameworks {
        let mut denials = (masters.iter())
            .filter_map(|(own, master, acls)| Some((own, deny_framework(framework, master, acls.as_ref())?)));
        if let Some((master, denial)) = denials.next() {
            report(cx, host, master, framework.name, denial);
        }
    }
}

/// The reason for a refusal, and a hint.
type Denial = (String, String);

fn report(cx: &LintCx<'_>, host: &LintHost<'_>, refusing: &LintHost<'_>, subject: &str, (reason, hint): Denial) {
    let message = format!("Mesos on {} refuses {subject}: {reason}", refusing.name());
    cx.report(finding(&ACCESS_DENIED, host, None, message).hint(hint));
}

/// Returns whether the ACLs allow an action. The first rule that matches the principal and the object decides.
fn is_allowed(acls: &Json, principal: Option<&str>, (action, field, object): Need<'_>) -> bool {
    // `None` if the entity does not match the name. Otherwise, whether the entity allows it.
    let decide = |entity: &Json, name: Option<&str>| match entity["type"].as_str() {
        Some("ANY") => Some(true),
        Some("NONE") => Some(false),
        _ => name
            .filter(|name| json_items(&entity["values"]).iter().any(|own| own == name))
            .map(|_| true),
    };
    let mut rules = json_items(&acls[action]).iter();
    let decision = rules.find_map(|rule| Some(decide(&rule["principals"], principal)? & decide(&rule[field], object)?));
    decision.unwrap_or_else(|| acls["permissive"] != false && acls["permissive"] != "false")
}

fn deny<'a>(acls: &Json, needs: impl IntoIterator<Item = (Option<&'a str>, Need<'a>)>) -> Option<Denial> {
    let denied = needs
        .into_iter()
        .filter(|(principal, need)| !is_allowed(acls, *principal, *need));
    let (reasons, rules): (Vec<String>, Vec<String>) = denied
        .map(|(principal, (action, field, object))| {
            let entities = |name: Option<&str>| {
                name.map_or_else(
                    || "Entities::Any".to_owned(),
                    |name| format!("Entities::some([{name:?}])"),
                )
            };
            let rule = format!(
                "`.rule(AclAction::other({action:?}, {field:?}), {}, {})`",
                entities(principal),
                entities(object)
            );
            let object = object.map(|object| format!(" for `{object}`")).unwrap_or_default();
            let principal = principal.map_or_else(|| "without a login".to_owned(), |name| format!("to `{name}`"));
            (format!("`{action}`{object} {principal}"), rule)
        })
        .unzip();
    (!reasons.is_empty()).then(|| {
        let reason = format!("its ACLs deny {}", reasons.join(", and "));
        (reason, format!("add {} to the ACLs", rules.join(" and ")))
    })
}

fn deny_agent(host: &LintHost<'_>, agent: &MesosDaemonConfig<'_>, acls: &Json) -> Option<Denial> {
    let release = agent.release.filter(|release| release.is_at_least(1, 3))?;
    let principal = match agent.get("credential") {
        Some(credential) => Some(read_principal(host, credential)?),
        None => None,
    };
    let text = |flag| {
        agent
            .get(flag)
            .map(|setting| setting.resolve_file_url(host).value.trim().to_owned())
    };
    let resources: Resources = text("resources").and_then(|text| text.parse().ok()).unwrap_or_default();
    let default_role = text("default_role");
    let reserved = resources
        .iter()
        .filter_map(|resource| Some(resource.reserved_for()?.as_str()));
    let mut roles: Vec<&str> = reserved.chain(default_role.as_deref()).collect();
    roles.retain(|role| *role != "*" && release.is_at_least(1, 6));
    roles.sort_unstable();
    roles.dedup();
    let reservations = roles.into_iter().map(|role| ("reserve_resources", "roles", Some(role)));
    let needs = reservations.chain([("register_agents", "agents", None)]);
    deny(acls, needs.map(|need| (principal.as_deref(), need)))
}

fn deny_framework(
    framework: &FrameworkConfig<'_>,
    master: &MesosDaemonConfig<'_>,
    acls: Option<&Json>,
) -> Option<Denial> {
    let role = framework.role()?;
    if let Some(roles) = master
        .get("roles")
        .filter(|roles| !roles.is_dynamic() && !roles.value.starts_with("file://"))
        && role != "*"
        && roles.value.trim().split(',').all(|own| own != role)
    {
        let reason = format!("`--roles` lacks the role `{role}` (set by {})", roles.source);
        return Some((reason, "add the role, or remove the flag `roles`".to_owned()));
    }
    let principal = framework
        .get(PRINCIPAL_FLAG)
        .map_or(Some(None), |_| framework.text(PRINCIPAL_FLAG).map(Some))?;
    let user = framework
        .text("mesos_user")
        .map(|user| ("run_tasks", "users", Some(user)));
    let needs = [("register_frameworks", "roles", Some(role))].into_iter().chain(user);
    deny(acls?, needs.map(|need| (principal, need)))
}

/// Checks that a daemon of the role library answers the requests of rolling updates.
fn check_updates(cx: &LintCx<'_>, host: &LintHost<'_>, daemon: &MesosDaemonConfig<'_>, drains: bool) {
    let is_master = daemon.daemon == Daemon::Master;
    let login = match is_master {
        true => host.endpoints::<MesosMasterAt>().next().map(|own| &own.http_principal),
        false => host.endpoints::<MesosAgentAt>().next().map(|own| &own.http_principal),
    };
    let (Some(login), Some(release)) = (login, daemon.release) else {
        return;
    };
    let subject = "the requests of rolling updates";
    let is_own = |agent: &&RetiredAgent| host.endpoints::<MesosMasterAt>().any(|master| agent.belongs_to(master));
    let retired = cx
        .hosts()
        .iter()
        .take_while(|_| is_master)
        .flat_map(LintHost::endpoints::<RetiredAgent>);
    let retired: Vec<_> = retired.filter(is_own).collect();
    let drains = is_master && (drains || retired.iter().any(|agent| agent.drains));
    let marks_gone = !retired.is_empty() && release.is_at_least(1, 5);
    let disabled = daemon.json(host, "firewall_rules").unwrap_or_default();
    let disabled = json_items(&disabled["disabled_endpoints"]["paths"])
        .iter()
        .filter_map(Json::as_str);
    let used = ["metrics/snapshot", "master/redirect", "master/slaves", "slave(1)/state"];
    let is_used = |path: &str| match path {
        "master/api/v1" => marks_gone || (drains && release.is_at_least(1, 9)),
        "master/maintenance/schedule" => drains && !release.is_at_least(1, 9),
        _ => used.contains(&path),
    };
    if let Some(path) = disabled.into_iter().find(|path| is_used(path.trim_start_matches('/'))) {
        let reason = format!("`--firewall_rules` disables {path}");
        report(
            cx,
            host,
            host,
            subject,
            (reason, "remove the path, and protect it with a login".to_owned()),
        );
    }
    let Some(acls) = daemon.json(host, "acls").filter(|_| release.is_at_least(1, 0)) else {
        return;
    };
    let changes: &[Need<'_>] = match drains {
        true if release.is_at_least(1, 9) => &[("drain_agents", "agents", None), ("reactivate_agents", "agents", None)],
        true if release.is_at_least(1, 4) => &[
            ("get_maintenance_schedules", "machines", None),
            ("update_maintenance_schedules", "machines", None),
        ],
        _ => &[],
    };
    let gone = marks_gone.then_some(&("mark_agents_gone", "agents", None));
    let needs = changes
        .iter()
        .chain(gone)
        .map(|need| ("authenticate_http_readwrite", *need));
    // Mesos knows the principal only if the endpoint requires a login. Without a login for such an endpoint, updates do
    // not use the endpoint.
    let needs = [("authenticate_http_readonly", READ_METRICS)]
        .into_iter()
        .chain(needs)
        .filter_map(|(switch, need)| match daemon.get(switch).is_some_and(Setting::is_on) {
            true => Some((Some(login.as_deref()?), need)),
            false => Some((None, need)),
        });
    if let Some(denial) = deny(&acls, needs) {
        report(cx, host, host, subject, denial);
    }
}

fn check_domains(cx: &LintCx<'_>, group: &ClusterDaemons<'_, '_>) {
    let without_domain = group.masters.iter().find(|(_, master)| master.get("domain").is_none());
    let requires_domain =
        |master: &MesosDaemonConfig<'_>| master.get("require_agent_domain").is_some_and(Setting::is_on);
    let requiring = group.masters.iter().find(|(_, master)| requires_domain(master));
    for (host, agent) in &group.agents {
        let domain = agent.get("domain");
        let (master, problem, hint) = match (domain, without_domain, requiring) {
            (Some(_), Some((master, _)), _) => (
                master,
                "only the agent has a fault domain",
                "set the flag `domain` on all masters",
            ),
            (None, _, Some((master, _))) => (
                master,
                "it requires a fault domain",
                "set the flag `domain` on the agent",
            ),
            _ => continue,
        };
        let message = format!(
            "the master on {} ignores the Mesos agent, because {problem}",
            master.name()
        );
        cx.report(finding(&DOMAIN_MISMATCH, host, domain.and_then(|own| own.id), message).hint(hint));
    }
    let mut regions = group.masters.iter().filter_map(|(host, master)| {
        Some((
            host,
            master.json(host, "domain")?["fault_domain"]["region"]["name"].clone(),
        ))
    });
    let Some((first, expected)) = regions.next() else {
        return;
    };
    for (host, region) in regions.filter(|(_, region)| *region != expected) {
        let message = format!(
            "the master has the region {region}, but the master on {} has {expected}",
            first.name()
        );
        cx.report(finding(&DOMAIN_MISMATCH, host, None, message).hint("give all masters the same region"));
    }
}
