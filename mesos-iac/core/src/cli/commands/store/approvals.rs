//! The command `store approvals`.

use super::Outcome;
use crate::cli::error::CliError;
use crate::cli::selection::matching_hosts_and_pools;
use crate::cli::store_access::{RareKeyArguments, SHORT_PATIENCE, StoreArguments};
use crate::collect::CollectTree as _;
use crate::model::{Cluster, Host};
use crate::pull::format::PublicKey;
use crate::pull::reader::Reader;
use crate::pull::site::{KeyRole, Site};
use crate::pull::upkeep::{self, ApprovalRequest};
use crate::words::{HostName, abridge_names};
use clap::Args;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug, Args)]
pub(in crate::cli) struct ApprovalsArguments {
    /// Name and public key of an approver, from `approve --new-key`; list all of them
    #[arg(long, value_name = "NAME=KEY")]
    approver: Vec<String>,
    /// Number of approvals that a release needs; a later command keeps it [default: 1]
    #[arg(long, value_name = "NUMBER", requires = "approver")]
    needed: Option<usize>,
    /// Hosts and pools that need approvals, as in `--limit`; later ones need them too [default: all]
    #[arg(long = "for", value_name = "HOST,…", requires = "approver")]
    hosts: Option<String>,
    /// Demand no approvals
    #[arg(long, conflicts_with_all = ["approver", "needed", "hosts"])]
    off: bool,
    #[command(flatten)]
    store: StoreArguments,
    #[command(flatten)]
    keys: RareKeyArguments,
}

pub(super) fn approvals(site: &Site, cluster: &Cluster, arguments: &ApprovalsArguments) -> Result<Outcome, CliError> {
    let mut access = arguments
        .store
        .open_with(&arguments.keys, site.clone(), SHORT_PATIENCE)?;
    let request = (!arguments.approver.is_empty())
        .then(|| arguments.to_request(cluster, &access.reader))
        .transpose()?;
    if request.is_none() && !arguments.off {
        return describe(&access.reader, cluster);
    }
    let (root, publish) = (
        access.key_from_anywhere(KeyRole::Root, access.reader.keys().root)?,
        access.publish_key()?,
    );
    let rules = match request {
        Some(request) => Some(upkeep::prepare_approval_rules(
            &access.reader,
            &access.read_keys()?,
            request,
        )?),
        None => None,
    };
    upkeep::set_approval_rules(&mut access.reader, &root, &publish, rules)?;
    let mut outcome = describe(&access.reader, cluster)?;
    let directory = site.directory.display();
    if !arguments.off && !access.reader.settings.pools.is_empty() {
        outcome.lines.push(
            "write the join scripts again; no machine can join these pools before their first approved release"
                .to_owned(),
        );
    }
    outcome.lines.push(match arguments.off {
        true => format!("next: commit {directory}"),
        false => format!("next: commit {directory}, and run `publish`, `approve` and `promote '*'`"),
    });
    Ok(outcome)
}

impl ApprovalsArguments {
    /// Returns the new rules, in which an omitted option keeps its value.
    fn to_request(&self, cluster: &Cluster, reader: &Reader) -> Result<ApprovalRequest, CliError> {
        let mut approvers = BTreeMap::new();
        for text in &self.approver {
            // The text may be a private key, so the error does not repeat it.
            let (name, key) = text.split_once('=').unwrap_or_default();
            let is_name = (1..=64).contains(&name.len()) && !name.contains(char::is_control);
            let key = key.trim().parse().ok().map(PublicKey).filter(|_| is_name);
            if key.is_none_or(|key| approvers.insert(name.to_owned(), key).is_some()) {
                return Err(CliError::usage(
                    "invalid `--approver`: expected a unique name of 1-64 bytes, `=`, and 128 hexadecimal digits",
                )
                .with_hint("`approve --new-key` prints the public key"));
            }
        }
        let (current, coverage) = (reader.keys().approvals.as_ref(), reader.coverage()?);
        let hosts = self.hosts.clone().or_else(|| current?.hosts.clone());
        let selected = matching_hosts_and_pools(cluster, hosts.as_deref())?;
        let selected: BTreeSet<&HostName> = selected.into_iter().map(Host::name).collect_tree();
        let all = cluster.hosts_and_pools().iter().map(Host::name);
        let all = all.filter(|name| self.hosts.is_some() || coverage.rules_of(name).is_none());
        Ok(ApprovalRequest {
            needed: self.needed.or_else(|| Some(current?.needed)).unwrap_or(1),
            approvers,
            hosts,
            exempt: all.filter(|name| !selected.contains(name)).cloned().collect_tree(),
        })
    }
}

fn describe(reader: &Reader, cluster: &Cluster) -> Result<Outcome, CliError> {
    let (coverage, keys) = (reader.coverage()?, reader.keys());
    let names = cluster.hosts_and_pools().iter().map(|host| host.name().clone());
    let (covered, exempt): (Vec<_>, Vec<_>) = names.partition(|name| coverage.rules_of(name).is_some());
    let mut lines = Vec::new();
    match &keys.approvals {
        Some(rules) => {
            let approvers: Vec<_> = rules.approvers.keys().map(String::as_str).collect();
            lines.push(format!("approvals: {} of {}", rules.needed, approvers.join(", ")));
            lines.extend(
                (!covered.is_empty()).then(|| format!("needed for: {}, and each later host", abridge_names(&covered))),
            );
            lines.extend((!exempt.is_empty()).then(|| format!("not needed for: {}", abridge_names(&exempt))));
        }
        None => lines.push("no release needs approvals".to_owned()),
    }
    let rules = keys.approvals.as_ref();
    let json = json!({
        "key_list": keys.number,
        "needed": rules.map_or(0, |rules| rules.needed),
        "approvers": rules.map(|rules| &rules.approvers),
        "selection": rules.and_then(|rules| rules.hosts.as_ref()),
        "hosts": covered,
        "exempt": exempt,
    });
    Ok(Outcome { lines, json })
}
