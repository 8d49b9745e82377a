//! A seeded property test: after `apply` and `--prune`, the host is as before, apart from declared access
//! and what the report names.
//! `PRUNE_SEED=N` selects other resources and earlier states.

use super::stories::prunable::{ITEMS, Item};
use super::{forget_runs, sh};
use crate::host::Host;
use proptest::prelude::Rng as _;
use proptest::test_runner::{RngAlgorithm, TestRng};
use std::collections::BTreeSet;

const ROUNDS: usize = 5;

/// The earlier states that have the declared access, each with the script that takes it away. Runs revoke that too.
const REVOKED: [(&str, &str); 3] = [
    (
        "setfacl -m u:nobody:r /srv/shared",
        "setfacl -x u:nobody /srv/shared; getfacl -c /srv/shared | grep daemon || setfacl -b /srv/shared",
    ),
    ("gpasswd -M nosudo adm", "gpasswd -M '' adm"),
    ("ufw allow 443/tcp", "ufw delete allow 443/tcp"),
];

fn describe(host: &Host<'_>) -> BTreeSet<String> {
    sh(host, "describe_host").lines().map(str::to_owned).collect()
}

/// Returns the name of the object in a line of the description.
fn name_of(line: &str) -> &str {
    line.split(' ').next().unwrap()
}

/// Returns the parts of the names of all objects that stay according to a report.
fn kept_objects<'r>(items: &[&Item], report: &'r str) -> Vec<&'r str> {
    let mut kept = Vec::new();
    for line in report.lines() {
        if let Some(start) = line.strip_suffix(" stays on the host") {
            kept.extend(start.rsplit(' ').next());
        } else if line.contains(" kept ") {
            let is_named = |item: &&&Item| match item.kind.contains('.') {
                true => line.contains(item.kind),
                false => {
                    line.contains(&format!(" {}[", item.kind)) || line.contains(&format!(" edit[{}:", item.objects))
                }
            };
            kept.extend(items.iter().filter(is_named).flat_map(|item| item.objects.split(' ')));
        }
    }
    kept
}

pub(super) fn prune_restores_the_host(host: &Host<'_>) {
    let seed: u8 = std::env::var("PRUNE_SEED").map_or(1, |seed| seed.parse().unwrap());
    let mut random = TestRng::from_seed(RngAlgorithm::ChaCha, &[seed; 32]);
    let mut below = |limit: usize| random.next_u32() as usize % limit;
    sh(host, "prepare_for_pruning");
    let host = &host.with_env_var("DIGEST", &host.sh("sha256sum /srv/app.tar")[..64]);
    let mut failures = Vec::new();
    for round in 0..ROUNDS {
        // The first round creates every resource from nothing.
        let items: Vec<&Item> = ITEMS.iter().filter(|_| round == 0 || below(4) > 0).collect();
        let states: Vec<&str> = items
            .iter()
            .map(|item| item.states[if round == 0 { 0 } else { below(item.states.len()) }])
            .collect();
        sh(host, &states.join("\n"));
        forget_runs(host);
        let revoked = REVOKED.iter().filter(|(state, _)| states.contains(state));
        revoked.clone().for_each(|(_, removal)| drop(sh(host, removal)));
        let before = describe(host);
        revoked.for_each(|(state, _)| drop(sh(host, state)));
        let kinds: Vec<&str> = items.iter().map(|item| item.kind).collect();
        host.apply(&format!("prunable:{}", kinds.join(",")));
        assert_ne!(describe(host), before);
        let report = host.program("prunable:").run(&["apply", "--prune"], 0).stdout;
        let (after, kept) = (describe(host), kept_objects(&items, &report));
        let is_kept = |line: &str| kept.iter().any(|name| line.contains(name));
        // A kept object may have changed, but must still exist. A kept path needs the directories above it.
        let exists = |line: &str| after.iter().any(|other| name_of(other) == name_of(line));
        let is_parent = |line: &str| kept.iter().any(|name| name.starts_with(&format!("{}/", name_of(line))));
        let lost = before
            .difference(&after)
            .filter(|line| !(is_kept(line) && exists(line)));
        let left = after
            .difference(&before)
            .filter(|line| !is_kept(line) && !is_parent(line));
        let (lost, left): (Vec<_>, Vec<_>) = (lost.collect(), left.collect());
        if !lost.is_empty() || !left.is_empty() {
            failures.push(format!(
                "seed {seed}, round {round}: lost {lost:#?}\nleft {left:#?}\n{report}"
            ));
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}
