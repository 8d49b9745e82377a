//! The command `approve`, with which a second person reads and signs a release.

use super::pause::print;
use crate::cli::error::CliError;
use crate::cli::exit_code;
use crate::cli::session::OutputSettings;
use crate::cli::store_access::{SHORT_PATIENCE, StoreAccess, StoreArguments, read_private_keys};
use crate::pull::approver::{Approver, Examination};
use crate::pull::format::{Id, KeyList, PrivateKey};
use crate::pull::site::{KeyRole, Site};
use crate::report::history::describe_origin;
use crate::words::shell::quote_if_needed;
use crate::words::{fold_names, visible};
use serde_json::{Value, json};
use std::path::Path;
use std::process::ExitCode;

/// Arguments of `approve`.
#[derive(Debug, clap::Args)]
pub(in crate::cli) struct ApproveArguments {
    /// Code of the plan that you have read [default: only show the plan]
    #[arg(value_name = "CODE")]
    code: Option<Id>,
    /// Make the key of an approver, and print its public part
    #[arg(long, conflicts_with = "code")]
    new_key: bool,
    /// Source of your key [default: its file in the directory of the site]
    #[arg(long, value_name = "SOURCE", env = "MESOS_IAC_APPROVER_KEY", hide_env_values = true)]
    approver_key: Option<String>,
    #[command(flatten)]
    store: StoreArguments,
}

/// Runs `approve`.
pub(in crate::cli) fn approve(
    terminal: OutputSettings<'_>,
    machines: &Path,
    cluster: &str,
    arguments: &ApproveArguments,
) -> Result<ExitCode, CliError> {
    if arguments.new_key {
        return make_key(terminal, &Site::new(machines, cluster));
    }
    let access = arguments.store.open(machines, cluster, SHORT_PATIENCE)?;
    let approver = Approver {
        reader: &access.reader,
        key: find_key(&access, arguments.approver_key.as_deref())?,
        read_keys: access.read_keys()?,
    };
    let Some(examination) = approver.examine()? else {
        let message = "no release waits for approvals";
        return match arguments.code {
            Some(_) => Err(CliError::usage(message).with_hint("`status --from store` shows the release")),
            None => print(terminal, message, &json!({ "event": "proposal", "release": null })),
        };
    };
    let (keys, code, release) = (
        access.reader.keys(),
        approver.code(&examination),
        examination.proposal.release,
    );
    match arguments.code {
        None => {
            let mut lines = describe(&examination, keys);
            lines.extend([
                visible(&examination.proposal.count_approvals(keys)),
                format!("to approve exactly this, run `approve {code}`"),
            ]);
            let changes = examination
                .changes
                .iter()
                .map(|(lines, hosts)| json!({ "hosts": hosts, "lines": lines }));
            let json = json!({
                "event": "proposal",
                "release": release,
                "code": code,
                "origin": examination.origin,
                "compared_with": examination.base.as_ref().map(|base| base.release),
                "is_comparison_confirmed": examination.is_base_confirmed,
                "changes": changes.collect::<Value>(),
                "approvers": examination.proposal.approvers(keys),
            });
            print(terminal, &lines.join("\n"), &json).map(|_| ExitCode::from(exit_code::INCOMPLETE))
        }
        Some(given) if given != code => Err(CliError::usage(format!(
            "cannot approve: release {release} is not the one with the code {given}"
        ))
        .with_hint("run `approve` without a code, and read the current plan")),
        Some(_) => {
            let proposal = approver.sign(&examination)?;
            let mut lines = vec![
                format!("approved release {release}"),
                visible(&proposal.count_approvals(keys)),
            ];
            if proposal.is_approved(keys) {
                let next = match examination.stage.as_deref().map(quote_if_needed) {
                    Some(stage) => {
                        format!("run `promote {stage}`, which needs the publish key, and then promote any later stages")
                    }
                    None => "run `promote '*'`, which needs the publish key".to_owned(),
                };
                lines.push(visible(&format!("next: {next}")));
            }
            let json = json!({ "event": "approved", "release": release, "approvers": proposal.approvers(keys), "is_approved": proposal.is_approved(keys) });
            print(terminal, &lines.join("\n"), &json)
        }
    }
}

fn make_key(terminal: OutputSettings<'_>, site: &Site) -> Result<ExitCode, CliError> {
    site.settings()?;
    let key = site.create_key(KeyRole::Approver)?.public();
    let file = site.key_path(KeyRole::Approver, key).display().to_string();
    let lines = [
        visible(&format!("your key is in {file}; keep it off the machines that publish")),
        format!("public key: {}", key.0),
        "next: the holder of the root key runs `store approvals --approver NAME=KEY`".to_owned(),
    ];
    print(
        terminal,
        &lines.join("\n"),
        &json!({ "event": "approver_key", "key_file": file, "public_key": key }),
    )
}

fn find_key(access: &StoreAccess, source: Option<&str>) -> Result<PrivateKey, CliError> {
    let rules = access.reader.keys().approvals.as_ref();
    let rules = rules
        .ok_or_else(|| CliError::usage("the site demands no approvals").with_hint("`store approvals` demands them"))?;
    let mut keys = source.map(read_private_keys).transpose()?.unwrap_or_default();
    for public in rules.approvers.values().filter(|_| source.is_none()) {
        keys.extend(access.reader.site.find_key(KeyRole::Approver, *public)?);
    }
    keys.retain(|key| rules.approvers.values().any(|public| *public == key.public()));
    let names: Vec<_> = rules.approvers.keys().map(String::as_str).collect();
    match <[PrivateKey; 1]>::try_from(keys) {
        Ok([key]) => Ok(key),
        Err(keys) => Err(CliError::usage(format!(
            "found {} keys of approvers: expected one, of {}",
            keys.len(),
            names.join(" or ")
        ))
        .with_hint("name yours with `--approver-key SOURCE`, such as `file:PATH`")),
    }
}

fn describe(examination: &Examination, keys: &KeyList) -> Vec<String> {
    let Examination {
        proposal,
        origin,
        base,
        is_base_confirmed,
        changes,
        ..
    } = examination;
    let mut lines = vec![format!(
        "release {}, as the publisher names it: {}",
        proposal.release,
        describe_origin(origin)
    )];
    lines.extend(
        origin
            .note
            .iter()
            .map(|note| format!("release note: {}", visible(note))),
    );
    lines.push(match base {
        Some(base) if !base.is_approved(keys) => {
            format!("compared with release {}, approved under earlier rules", base.release)
        }
        Some(base) => visible(&format!(
            "compared with release {}, approved by {}",
            base.release,
            base.approvers(keys).join(", ")
        )),
        None => "compared with nothing, because no earlier release has valid approvals".to_owned(),
    });
    lines.extend((!is_base_confirmed).then(|| {
        "warning: no host reports that release as the newest approved one; if it is not, this plan hides changes"
            .to_owned()
    }));
    for (change, hosts) in changes {
        lines.push(format!("change on {}:", fold_names(hosts)));
        lines.extend(change.iter().map(|line| format!("  {line}")));
    }
    lines.extend(
        changes
            .is_empty()
            .then(|| "the bundles are new, but their content is the same".to_owned()),
    );
    lines
}
