//! Lints that compare the logins and time limits of Marathon and Chronos with those of Mesos.

use super::credentials::{CREDENTIALS_MISMATCH, explain_rejected_principal};
use super::finding;
use super::masters::ClusterDaemons;
use super::read::framework::{FrameworkConfig, PRINCIPAL_FLAG, read_frameworks};
use super::read::mesos::MesosDaemonConfig;
use crate::lint::{LintCx, LintHost};
use crate::lint_rule;
use crate::roles::flags::MesosDuration;

lints! {
    FRAMEWORK_SECRET_FILE = Warning "framework-secret-file": "the secret file of Marathon or Chronos contains more than the secret";
    FRAMEWORK_UNREGISTERED = Warning "framework-unregistered": "Marathon or Chronos starts, but never registers with the Mesos masters";
    LAUNCH_TIMEOUT = Warning "launch-timeout": "Marathon kills a starting task before the time limit of its Mesos agent";
}

lint_rule!(check_secret_files => [&FRAMEWORK_SECRET_FILE]);
lint_rule!([&FRAMEWORK_UNREGISTERED]);

fn check_secret_files(cx: &LintCx<'_>) {
    for host in cx.hosts() {
        for framework in read_frameworks(host) {
            let path = framework.text("mesos_authentication_secret_file");
            let Some(file) = path.and_then(|path| host.file(path)) else {
                continue;
            };
            let first_word = file.text.split_once([' ', '\t']).map(|(word, _)| word);
            let surplus = match file.text.as_str() {
                text if text.starts_with('{') && text.contains("\"secret\"") => "JSON",
                _ if first_word.is_some() && first_word == framework.text(PRINCIPAL_FLAG) => "the principal",
                text if text.ends_with('\n') => "a final line break",
                _ => continue,
            };
            let message = format!(
                "{} contains {surplus}, which {} sends as part of its secret",
                file.path, framework.name
            );
            let finding = finding(&FRAMEWORK_SECRET_FILE, host, Some(file.id), message);
            cx.report(finding.hint("write only the secret, without a line break"));
        }
    }
}

/// Compares the frameworks of a cluster with its masters and agents.
pub(super) fn check_frameworks(cx: &LintCx<'_>, group: &ClusterDaemons<'_, '_>) {
    for (host, framework) in &group.frameworks {
        let mut masters = group.masters.iter();
        if let Some((message, hint)) = masters.find_map(|(host, master)| explain_rejection(host, master, framework)) {
            let id = framework.get(PRINCIPAL_FLAG).and_then(|setting| setting.id);
            cx.report(finding(&CREDENTIALS_MISMATCH, host, id, message).hint(hint));
        }
        if framework.name == "Marathon" {
            check_launch_timeout(cx, host, framework, group);
        }
    }
}

/// If `master` would reject the framework, returns the message and the hint for the finding.
fn explain_rejection(
    host: &LintHost<'_>,
    master: &MesosDaemonConfig<'_>,
    framework: &FrameworkConfig<'_>,
) -> Option<(String, String)> {
    let name = framework.name;
    if master.has_authentication_module() {
        return None;
    }
    let (problem, hint) = match framework.get(PRINCIPAL_FLAG) {
        None => (
            "has no principal",
            "add `.principal(…)` to the role, with a principal that the masters know",
        ),
        Some(_) if framework.lacks_login_switch() => (
            "has a principal, but does not log in",
            "set the switch `mesos_authentication`",
        ),
        Some(_) => return explain_rejected_principal(host, master, name, framework.text(PRINCIPAL_FLAG)?),
    };
    let setting = master
        .get("authenticate_frameworks")
        .filter(|setting| setting.is_on())?;
    let message = format!(
        "{name} {problem}, although the master on {} requires a login (set by {})",
        host.name(),
        setting.source
    );
    Some((message, hint.to_owned()))
}

fn check_launch_timeout(
    cx: &LintCx<'_>,
    host: &LintHost<'_>,
    marathon: &FrameworkConfig<'_>,
    group: &ClusterDaemons<'_, '_>,
) {
    let setting = marathon.get("task_launch_timeout");
    let Ok(limit) = setting.map_or(Ok(300_000), |setting| setting.value.trim().parse::<u128>()) else {
        return;
    };
    let timeouts = group.agents.iter().filter_map(|(host, agent)| {
        let text = agent
            .get("executor_registration_timeout")
            .map_or("1mins", |own| own.value.trim());
        Some((text.parse::<MesosDuration>().ok()?, host.name()))
    });
    if let Some((timeout, agent)) = timeouts.max_by_key(|(timeout, _)| timeout.get())
        && let needed = timeout.get().as_millis()
        && needed > limit
    {
        let message = format!(
            "Marathon kills a task that has not started within {limit} ms, but the Mesos agent on {agent} allows {timeout}"
        );
        let finding = finding(&LAUNCH_TIMEOUT, host, setting.and_then(|setting| setting.id), message);
        cx.report(finding.hint(format!(
            "set the flag `task_launch_timeout` of Marathon to at least {needed}"
        )));
    }
}
