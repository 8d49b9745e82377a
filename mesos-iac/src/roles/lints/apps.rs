use crate::lint::{LintCx, LintHost};
use crate::lint_rule;
use crate::roles::marathon::MarathonApi;
use crate::roles::mesos::MesosAgentAt;
use crate::workloads::AgentView;
use crate::workloads::marathon::{declared_apps, find_stuck_apps};

lints! {
    NO_PORT_FOR_UPDATE = Warning "no-port-for-update": "updates of an app never finish, because old instances occupy the app's port on every Mesos agent";
    RESERVED_APP_ID = Warning "reserved-app-id": "Marathon rejects an app, because its ID ends with a name of the API";
    REJECTED_APP = Warning "rejected-app": "Marathon rejects or drops a setting of an app";
}

lint_rule!(check_app_updates => [&NO_PORT_FOR_UPDATE]);
lint_rule!(check_rejections => [&RESERVED_APP_ID, &REJECTED_APP]);

/// Returns the Mesos agents that the hosts expose.
pub(super) fn read_agent_views(cx: &LintCx<'_>) -> Vec<AgentView> {
    let mut agents: Vec<AgentView> = Vec::new();
    for host in cx.hosts() {
        let from_role = host.endpoints::<MesosAgentAt>();
        agents.extend(from_role.map(|agent| AgentView::from_role(&host.view(), agent)));
        agents.extend(
            host.endpoints::<AgentView>()
                .map(|agent| agent.clone().exposed_by(&host.view())),
        );
    }
    agents
}

fn check_rejections(cx: &LintCx<'_>) {
    let apis = cx.hosts().iter().flat_map(LintHost::endpoints::<MarathonApi>);
    let Some(version) = apis.map(|api| api.version).max() else {
        return;
    };
    for app in declared_apps(cx.cluster()) {
        if let Some(name) = app.find_reserved_name(version) {
            let id = app.id();
            let message = format!("app `{id}`: Marathon {version} reserves the name `{name}` for its API");
            let finding = RESERVED_APP_ID
                .finding(message)
                .at("declared", app.declared_at().clone());
            cx.report(finding.hint(format!("use another name, such as `{id}/main`")));
        }
        for (message, hint) in app
            .find_rejections(version)
            .into_iter()
            .chain(app.find_dropped_setting(version))
        {
            let finding = REJECTED_APP.finding(format!("app `{}`: {message}", app.id()));
            cx.report(finding.at("declared", app.declared_at().clone()).hint(hint));
        }
    }
}

fn check_app_updates(cx: &LintCx<'_>) {
    for app in find_stuck_apps(cx.cluster(), &read_agent_views(cx)) {
        let message = format!(
            "app `{}` occupies port {} on every Mesos agent that can run it, so Marathon can't start a new instance before it \
             stops an old one",
            app.id, app.port
        );
        let finding = NO_PORT_FOR_UPDATE.finding(message).at("declared", app.location);
        let instances = if app.instances == 1 {
            "the old instance"
        } else {
            "some of the old instances"
        };
        cx.report(finding.hint(format!(
            "let Marathon stop {instances} first: `.minimum_health_capacity({:?}).maximum_over_capacity(0.0)`",
            app.working_capacity
        )));
    }
}
