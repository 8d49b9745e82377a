use crate::lint::LintCx;
use crate::lint_rule;
use crate::roles::mesos::MesosAgentAt;
use crate::workloads::AgentView;
use crate::workloads::marathon::find_stuck_apps;

lints! {
    NO_PORT_FOR_UPDATE = Warning "no-port-for-update": "updates of an app never finish, because old instances occupy the app's port on every Mesos agent";
}

lint_rule!(check_app_updates => [&NO_PORT_FOR_UPDATE]);

fn check_app_updates(cx: &LintCx<'_>) {
    let mut agents: Vec<AgentView> = Vec::new();
    for host in cx.hosts() {
        let from_role = host.endpoints::<MesosAgentAt>();
        agents.extend(from_role.map(|agent| AgentView::from_role(&host.view(), agent)));
        agents.extend(
            host.endpoints::<AgentView>()
                .map(|agent| agent.clone().exposed_by(&host.view())),
        );
    }
    for app in find_stuck_apps(cx.cluster(), &agents) {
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
