use super::finding;
use super::masters::ClusterDaemons;
use super::read::mesos::{Daemon, MesosDaemonConfig, Setting, read_mesos};
use crate::lint::{LintCx, LintHost};
use crate::lint_rule;
use serde_json::Value;

lints! {
    CREDENTIALS_MISMATCH = Error "credentials-mismatch": "a Mesos master rejects an agent, because the agent has no credential or an unknown one";
    PLAIN_TEXT_CREDENTIALS = Warning "plain-text-credentials": "Mesos credentials are in the deprecated text format";
    CREDENTIALS_READABLE = Warning "credentials-readable": "users other than root can read Mesos credentials";
}

lint_rule!(check_credential_files => [&PLAIN_TEXT_CREDENTIALS, &CREDENTIALS_READABLE]);

fn check_credential_files(cx: &LintCx<'_>) {
    for host in cx.hosts() {
        for mesos in Daemon::BOTH.into_iter().filter_map(|daemon| read_mesos(host, daemon)) {
            check_credential_file(cx, host, &mesos);
        }
    }
}

fn check_credential_file(cx: &LintCx<'_>, host: &LintHost<'_>, mesos: &MesosDaemonConfig<'_>) {
    let flag = match mesos.daemon {
        Daemon::Master => "credentials",
        Daemon::Agent => "credential",
    };
    let Some(setting) = mesos.get(flag) else { return };
    let path = setting.value.trim();
    let Some(file) = host.file(path.strip_prefix("file://").unwrap_or(path)) else {
        return;
    };
    // Warn if the credentials file is not JSON. A leading `«` means that the file starts with a secret, which lints see
    // only as a placeholder such as `«env:NAME»`. The secret might be JSON, so do not warn in that case.
    if !file.text.trim_start().starts_with(['{', '«']) && mesos.release.is_none_or(|release| release.is_at_least(1, 0))
    {
        let message = format!("{} has the text format, which is deprecated since 1.0", file.path);
        cx.report(finding(&PLAIN_TEXT_CREDENTIALS, host, Some(file.id), message).hint("write the credentials as JSON"));
    }
    let attributes = file.file.attributes();
    let mode = attributes.mode.map_or(0o644, crate::words::Mode::bits);
    let has_root_group = attributes.group.as_deref().is_none_or(|group| group == "root");
    if mode & 0o044 != 0 && (has_root_group || mode & 0o004 != 0) {
        let message = format!(
            "{} has mode {mode:04o}, so users other than root can read it",
            file.path
        );
        cx.report(
            finding(&CREDENTIALS_READABLE, host, Some(file.id), message)
                .hint("set `.mode(\"0400\")`; the daemon reads the file as root"),
        );
    }
}

/// The Mesos agents that a master accepts, as determined by its `--credentials` flag.
enum AcceptedAgents<'c> {
    /// The master has no `--credentials` flag, so it accepts only agents without a credential.
    Anonymous,
    /// The master accepts only agents with one of these principals. The second field is the master's `--credentials`
    /// flag.
    Principals(Vec<String>, Setting<'c>),
}

/// Reports each Mesos agent that a master would reject. Either the agent lacks a required credential, or the master
/// does not know the agent's principal.
pub(super) fn check_agent_credentials(cx: &LintCx<'_>, group: &ClusterDaemons<'_, '_>) {
    for (host, agent) in &group.agents {
        let credential = agent.get("credential");
        let rejection = group.masters.iter().find_map(|(master_host, master)| {
            // Skip this master if it or the agent uses a custom authentication module, because the rules of such a
            // module are unknown.
            if master.get("authenticators").is_some() || agent.get("authenticatee").is_some() {
                return None;
            }
            match credential {
                Some(credential) => explain_rejected_principal(master_host, master, &read_principal(host, credential)?),
                None => explain_missing_credential(master_host, master),
            }
        });
        if let Some((message, hint)) = rejection {
            let id = credential.and_then(|credential| credential.id);
            cx.report(finding(&CREDENTIALS_MISMATCH, host, id, message).hint(hint));
        }
    }
}

/// If `master` would reject an agent that logs in as `principal`, returns the message and the hint for the finding.
fn explain_rejected_principal(
    host: &LintHost<'_>,
    master: &MesosDaemonConfig<'_>,
    principal: &str,
) -> Option<(String, &'static str)> {
    match read_accepted_agents(host, master)? {
        AcceptedAgents::Anonymous => Some((
            format!(
                "the master on {} rejects the Mesos agent's principal `{principal}`, because the master has no \
                 credentials",
                host.name()
            ),
            "add the principal to the masters with `.credentials(…)`, or remove the credential of the Mesos agent",
        )),
        AcceptedAgents::Principals(principals, setting) if !principals.iter().any(|known| known == principal) => {
            Some((
                format!(
                    "the master on {} rejects the Mesos agent's principal `{principal}`: expected {} (set by {})",
                    host.name(),
                    match principals.is_empty() {
                        true => "no principal".to_owned(),
                        false => format!("`{}`", principals.join("`, `")),
                    },
                    setting.source
                ),
                "add the principal to the masters' credentials, or give the Mesos agent one that they accept",
            ))
        }
        AcceptedAgents::Principals(..) => None,
    }
}

/// If `master` rejects agents that have no credential, returns the message and the hint for the finding.
fn explain_missing_credential(host: &LintHost<'_>, master: &MesosDaemonConfig<'_>) -> Option<(String, &'static str)> {
    let setting = master.get("authenticate_agents")?;
    matches!(setting.value.trim(), "true" | "1").then(|| {
        let message = format!(
            "the Mesos agent has no credential, but the master on {} requires one (set by {})",
            host.name(),
            setting.source
        );
        (
            message,
            "give the Mesos agent a credential with a principal that the masters know",
        )
    })
}

/// Reads a master's `--credentials` file to determine which agents the master accepts. Returns `None` if the content of
/// the file is unknown or invalid.
fn read_accepted_agents<'c>(host: &LintHost<'c>, master: &MesosDaemonConfig<'c>) -> Option<AcceptedAgents<'c>> {
    let Some(setting) = master.get("credentials") else {
        return Some(AcceptedAgents::Anonymous);
    };
    let text = referenced_file_content(host, setting)?;
    let principals = match text.trim_start().starts_with('{') {
        true => {
            let json: Value = serde_json::from_str(text).ok()?;
            let entries = json.get("credentials")?.as_array()?.iter();
            entries.map(principal_from_json).collect::<Option<Vec<String>>>()?
        }
        false => text.lines().filter_map(first_word).collect(),
    };
    Some(AcceptedAgents::Principals(principals, setting.clone()))
}

/// Reads an agent's principal from its `--credential` file. Returns `None` if the content of the file is unknown or
/// invalid.
fn read_principal(host: &LintHost<'_>, credential: &Setting<'_>) -> Option<String> {
    let text = referenced_file_content(host, credential)?;
    match text.trim_start().starts_with('{') {
        true => principal_from_json(&serde_json::from_str(text).ok()?),
        false => first_word(text),
    }
}

/// Returns the content of the file that `setting` points to. Returns `None` if the definition does not contain the
/// file, or if the file is secret.
fn referenced_file_content<'a>(host: &'a LintHost<'_>, setting: &Setting<'_>) -> Option<&'a str> {
    let path = setting.value.trim();
    let file = host.file(path.strip_prefix("file://").unwrap_or(path))?;
    (!file.text.trim_start().starts_with('«')).then_some(file.text.as_str())
}

fn principal_from_json(entry: &Value) -> Option<String> {
    Some(entry.get("principal")?.as_str()?.to_owned())
}

fn first_word(line: &str) -> Option<String> {
    line.split_whitespace().next().map(str::to_owned)
}
