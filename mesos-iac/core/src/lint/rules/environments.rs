use crate::collect::CollectTree as _;
use crate::lint::LintCx;
use crate::lint_rule;
use crate::model::{Level, Lint, MaxUnavailable, short_role_name};
use crate::words::{HostName, fold_names, join_list};
use std::collections::{BTreeMap, BTreeSet};

/// Lint for environments that divide the members of one quorum.
pub static SPLIT_QUORUM: Lint = Lint {
    name: "split-quorum",
    level: Level::Error,
    summary: "environments divide the members of a quorum",
    page: include_str!("../pages/split-quorum.md"),
};

lint_rule!(check_quorums => [&SPLIT_QUORUM]);

/// Number of hosts from which a quorum survives the loss of one.
const SMALLEST_QUORUM: usize = 3;

fn check_quorums(cx: &LintCx<'_>) {
    let cluster = cx.cluster();
    // The environments of `one_host_per_family` stand for clusters of their own.
    #[cfg(feature = "testing")]
    if cluster.facts.fakes == crate::model::FakeFacts::IfMissing {
        return;
    }

    let mut quorums = BTreeMap::<_, BTreeMap<&str, Vec<&HostName>>>::new();
    for (host, updates) in &cx.compiled().updates {
        for update in &updates.roles {
            if let Some(environment) = &update.environment
                && update.rules.limits.contains(&MaxUnavailable::OneWithQuorum)
            {
                let quorum = quorums.entry((&update.role, &update.group)).or_default();
                quorum.entry(environment).or_default().push(host);
            }
        }
    }

    for ((role, _), mut parts) in quorums {
        // Environments with an order are no sites.
        let with_earlier = |name| Some(cluster.environments_before(name)).filter(|earlier| !earlier.is_empty());
        let ordered = parts
            .keys()
            .filter_map(|name| Some(with_earlier(name)?.into_iter().chain([*name])));
        let ordered: BTreeSet<&str> = ordered.flatten().collect_tree();
        parts.retain(|name, _| !ordered.contains(name));

        let sizes = || parts.values().map(Vec::len);
        let is_part_of_whole = sizes().all(|size| size < SMALLEST_QUORUM) || sizes().any(|size| size == 2);
        if parts.len() > 1 && sizes().sum::<usize>() >= SMALLEST_QUORUM && is_part_of_whole {
            let parts = parts
                .iter()
                .map(|(name, hosts)| format!("{} in {name}", fold_names(hosts.iter().copied())));
            let message = format!(
                "role {} forms a quorum in each environment: {}",
                short_role_name(role),
                join_list(parts)
            );
            cx.report(SPLIT_QUORUM.finding(message).hint(
                "for sites of one cluster, replace `.environment(…)` with `.in_group(…)`; for separate clusters, order \
                 them with `attributes_of(…).after(…)`",
            ));
        }
    }
}
