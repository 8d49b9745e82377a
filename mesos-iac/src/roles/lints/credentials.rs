use super::masters::ClusterDaemons;
use super::read::mesos::{Daemon, MesosDaemonConfig, Setting, read_mesos};
use super::{FLAG_FIELD_IGNORED, finding};
use crate::lint::{LintCx, LintHost};
use crate::lint_rule;
use crate::roles::flags::json_items;
use crate::roles::mesos::{MesosAgentAt, MesosMasterAt};
use serde_json::Value;

lints! {
    CREDENTIALS_MISMATCH = Error "credentials-mismatch": "Mesos rejects an agent, a framework or rolling updates, because their principal is missing or unknown";
    CREDENTIALS_INVALID = Error "credentials-invalid": "a Mesos daemon doesn't start, because its credentials file is invalid";
    PLAIN_TEXT_CREDENTIALS = Warning "plain-text-credentials": "Mesos credentials are in the deprecated text format";
    CREDENTIALS_READABLE = Warning "credentials-readable": "users other than root can read Mesos credentials";
    PARTIAL_AUTHENTICATION = Warning "partial-authentication": "Mesos requires a login in one place, but accepts the same clients without one in another";
}

lint_rule!(check_credential_files => [&CREDENTIALS_INVALID, &PLAIN_TEXT_CREDENTIALS, &CREDENTIALS_READABLE, &PARTIAL_AUTHENTICATION]);

fn check_credential_files(cx: &LintCx<'_>) {
    for host in cx.hosts() {
        for mesos in Daemon::BOTH.into_iter().filter_map(|daemon| read_mesos(host, daemon)) {
            for flag in ["credential", "credentials", "http_credentials"] {
                check_credential_file(cx, host, &mesos, flag);
            }
            check_http_login(cx, host, &mesos);
            check_open_apis(cx, host, &mesos);
        }
    }
}

fn check_open_apis(cx: &LintCx<'_>, host: &LintHost<'_>, mesos: &MesosDaemonConfig<'_>) {
    if !mesos.release.is_some_and(|release| release.is_at_least(1, 0)) {
        return;
    }

    for (closed, open, path) in [
        ("authenticate_http_readonly", "authenticate_http_readwrite", "/api/v1"),
        (
            "authenticate_frameworks",
            "authenticate_http_frameworks",
            "/api/v1/scheduler",
        ),
    ] {
        if let Some(setting) = mesos.get(closed).filter(|setting| setting.is_on())
            && mesos.get(open).is_none()
        {
            let message = format!("the {} has `--{closed}`, but {path} needs no login", mesos.daemon);
            cx.report(
                finding(&PARTIAL_AUTHENTICATION, host, setting.id, message).hint(format!("set the flag `{open}`")),
            );
        }
    }
}

/// Returns why Mesos cannot read the text of the file that `flag` names, or `None` if it can.
fn find_format_error(text: &str, flag: &str, needs_json: bool) -> Option<&'static str> {
    // A leading `«` means that the file starts with a secret, which lints see only as a placeholder such as
    // `«env:NAME»`. The secret might be JSON.
    match text.trim_start() {
        "" => Some("is empty"),
        text if text.starts_with('«') => None,
        text if !text.starts_with('{') => needs_json.then_some("is not JSON, which Mesos requires since 1.11"),
        text => match serde_json::from_str::<Value>(text) {
            Err(_) => (!text.contains('«')).then_some("is invalid JSON"),
            Ok(json) => {
                let entries = match flag {
                    "credential" => std::slice::from_ref(&json),
                    _ => json_items(&json["credentials"]),
                };
                let is_valid = |entry: &Value| {
                    entry["principal"].is_string() && (entry["secret"].is_string() || entry["secret"].is_null())
                };
                (!entries.iter().all(is_valid)).then_some("has an entry without the strings `principal` and `secret`")
            }
        },
    }
}

/// Reports a daemon that requires a login for HTTP, but does not know the principal of `Mesos::http_login`.
fn check_http_login(cx: &LintCx<'_>, host: &LintHost<'_>, mesos: &MesosDaemonConfig<'_>) {
    let (login, flag, switches): (_, _, &[&str]) = match mesos.daemon {
        Daemon::Master => (
            host.endpoints::<MesosMasterAt>()
                .find_map(|own| own.http_principal.as_ref()),
            "credentials",
            &["authenticate_http_readonly", "authenticate_http_readwrite"],
        ),
        Daemon::Agent => (
            host.endpoints::<MesosAgentAt>()
                .find_map(|own| own.http_principal.as_ref()),
            "http_credentials",
            &["authenticate_http_readonly"],
        ),
    };
    if let (Some(login), Some(setting)) = (login, mesos.get(flag))
        && switches
            .iter()
            .any(|switch| mesos.get(switch).is_some_and(Setting::is_on))
        && mesos
            .get("http_authenticators")
            .is_none_or(|own| own.value.trim() == "basic")
        && read_principals(host, setting).is_some_and(|principals| !principals.contains(login))
    {
        let message = format!(
            "the {} rejects the principal `{login}` of `Mesos::http_login`, which {} lacks",
            mesos.daemon,
            setting.value.trim()
        );
        cx.report(
            finding(&CREDENTIALS_MISMATCH, host, setting.id, message).hint(format!("add the login to `.{flag}(…)`")),
        );
    }
}

fn check_credential_file(cx: &LintCx<'_>, host: &LintHost<'_>, mesos: &MesosDaemonConfig<'_>, flag: &str) {
    let Some(setting) = mesos.get(flag) else { return };
    let path = setting.value.trim();
    let Some(file) = host.file(path.strip_prefix("file://").unwrap_or(path)) else {
        return;
    };
    let is_since = |minor| mesos.release.map(|release| release.is_at_least(1, minor));
    if let Some(error) = find_format_error(&file.text, flag, is_since(11) == Some(true)) {
        let message = format!("{} of `--{flag}` {error}", file.path);
        cx.report(
            finding(&CREDENTIALS_INVALID, host, Some(file.id), message)
                .hint(format!("let `.{flag}(…)` of the role write the file")),
        );
    } else if flag != "credential"
        && serde_json::from_str::<Value>(&file.text).is_ok_and(|json| json["credentials"].is_null())
    {
        let message = format!(
            "{} of `--{flag}` lacks the list `credentials`, so Mesos knows no login",
            file.path
        );
        cx.report(
            finding(&FLAG_FIELD_IGNORED, host, Some(file.id), message)
                .hint(format!("let `.{flag}(…)` of the role write the file")),
        );
    } else if !file.text.trim_start().starts_with(['{', '«']) && is_since(0) != Some(false) {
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

/// Reports each Mesos agent that a master would reject. Either the agent lacks a required credential, or the master
/// does not know the agent's principal.
pub(super) fn check_agent_credentials(cx: &LintCx<'_>, group: &ClusterDaemons<'_, '_>) {
    for (host, agent) in &group.agents {
        let credential = agent.get("credential");
        let rejection = group.masters.iter().find_map(|(master_host, master)| {
            if master.has_authentication_module() || agent.has_authentication_module() {
                return None;
            }
            match credential {
                Some(credential) => explain_rejected_principal(
                    master_host,
                    master,
                    "the Mesos agent",
                    &read_principal(host, credential)?,
                ),
                None => explain_missing_credential(master_host, master),
            }
        });
        if let Some((message, hint)) = rejection {
            let id = credential.and_then(|credential| credential.id);
            cx.report(finding(&CREDENTIALS_MISMATCH, host, id, message).hint(hint));
        }
    }
}

/// If `master` would reject a `client` that logs in as `principal`, returns the message and the hint for the finding.
pub(super) fn explain_rejected_principal(
    host: &LintHost<'_>,
    master: &MesosDaemonConfig<'_>,
    client: &str,
    principal: &str,
) -> Option<(String, String)> {
    let rejection = format!(
        "the master on {} rejects {client}'s principal `{principal}`",
        host.name()
    );
    let Some(setting) = master.get("credentials") else {
        return Some((
            format!("{rejection}, because the master has no credentials"),
            format!("add the principal to the masters with `.credentials(…)`, or remove the credential of {client}"),
        ));
    };
    let principals = read_principals(host, setting).filter(|known| known.iter().all(|own| own != principal))?;
    let expected = match principals.is_empty() {
        true => "no principal".to_owned(),
        false => format!("`{}`", principals.join("`, `")),
    };
    Some((
        format!("{rejection}: expected {expected} (set by {})", setting.source),
        format!("add the principal to the masters' credentials, or give {client} one that they accept"),
    ))
}

/// If `master` rejects agents that have no credential, returns the message and the hint for the finding.
fn explain_missing_credential(host: &LintHost<'_>, master: &MesosDaemonConfig<'_>) -> Option<(String, String)> {
    let setting = master.get("authenticate_agents")?;
    setting.is_on().then(|| {
        let message = format!(
            "the Mesos agent has no credential, but the master on {} requires one (set by {})",
            host.name(),
            setting.source
        );
        (
            message,
            "give the Mesos agent a credential with a principal that the masters know".to_owned(),
        )
    })
}

/// Reads the principals in a file of credentials. Returns `None` if the content of the file is unknown or invalid.
fn read_principals(host: &LintHost<'_>, setting: &Setting<'_>) -> Option<Vec<String>> {
    let text = referenced_file_content(host, setting)?;
    match text.trim_start().starts_with('{') {
        true => {
            let json: Value = serde_json::from_str(text).ok()?;
            let entries = json_items(&json["credentials"]).iter();
            entries.map(principal_from_json).collect()
        }
        false => Some(text.lines().filter_map(first_word).collect()),
    }
}

/// Reads an agent's principal from its `--credential` file. Returns `None` if the content of the file is unknown or
/// invalid.
pub(super) fn read_principal(host: &LintHost<'_>, credential: &Setting<'_>) -> Option<String> {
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
