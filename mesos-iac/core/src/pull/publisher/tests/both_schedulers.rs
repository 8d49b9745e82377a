//! Checks the same invariants on the schedulers of push and pull. The checks use nothing of `coordinator::rules`.

use super::simulations::waves_of_repair;
use crate::compile::{Compiled, CompiledHost};
use crate::coordinator::fake_push::batches_of_repair;
use crate::model::MaxUnavailable::{self, Count, Percent};
use crate::model::run::turns::{Health, RoleStatus};
use crate::model::run::updates::{RoleUpdate, UpdateSettings};
use crate::model::{Catalog, DeclaredFacts, Provenance};
use crate::pull::publisher::groups::GroupCollector;
use crate::system::local::prerequisites::short_or_long;
use crate::words::{HostName, HumanDuration};
use proptest::collection::{btree_map, vec};
use proptest::prelude::*;
use proptest::strategy::ValueTree as _;
use proptest::test_runner::{RngSeed, TestRunner};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

const ROLES: usize = 3;

#[derive(Debug, Clone)]
struct FakeRole {
    /// Two declarations of the limits by batch. Each host has one of them.
    limits: Vec<Vec<MaxUnavailable>>,
    /// Indicates for each role with a lower index whether it goes first.
    after: [bool; ROLES],
    /// True if the environments share the role.
    is_shared: bool,
}

#[derive(Debug, Clone)]
struct FakeHost {
    environment: bool,
    declaration: usize,
    roles: BTreeMap<usize, RoleStatus>,
}

#[derive(Debug, Clone)]
struct FakeFleet {
    roles: Vec<FakeRole>,
    hosts: Vec<FakeHost>,
}

fn fleets() -> impl Strategy<Value = FakeFleet> {
    let limit = prop_oneof![(1..4_u16).prop_map(Count), (1..=100_u8).prop_map(Percent)];
    let role =
        (vec(vec(limit, 1..4), 2), any::<[bool; ROLES]>(), any::<bool>()).prop_map(|(limits, after, is_shared)| {
            FakeRole {
                limits,
                after,
                is_shared,
            }
        });
    let hosts = (1..=ROLES).prop_flat_map(|most| {
        let health = prop_oneof![10 => Just(Health::Healthy), 2 => Just(Health::Unhealthy), 1 => Just(Health::Stopped)];
        let status = (health, prop::bool::weighted(0.08)).prop_map(|(health, is_open)| RoleStatus {
            is_open,
            health,
            ..RoleStatus::default()
        });
        let host = (any::<bool>(), 0..2_usize, btree_map(0..ROLES, status, 1..=most));
        vec(
            host.prop_map(|(environment, declaration, roles)| FakeHost {
                environment,
                declaration,
                roles,
            }),
            1..16,
        )
    });
    (vec(role, ROLES), hosts).prop_map(|(roles, hosts)| FakeFleet { roles, hosts })
}

fn is_well(status: RoleStatus) -> bool {
    status.health == Health::Healthy && !status.is_open
}

fn is_down(status: RoleStatus) -> bool {
    status.health == Health::Stopped || status.health == Health::Unhealthy && status.is_open
}

impl FakeFleet {
    fn follows(&self, later: usize, earlier: usize) -> bool {
        (0..later).any(|role| self.roles[later].after[role] && (role == earlier || self.follows(role, earlier)))
    }

    fn environment(&self, host: usize, role: usize) -> Option<bool> {
        (!self.roles[role].is_shared).then_some(self.hosts[host].environment)
    }

    fn peers(&self, host: usize, role: usize) -> Vec<usize> {
        let is_peer = |peer: &usize| {
            self.hosts[*peer].roles.contains_key(&role) && self.environment(*peer, role) == self.environment(host, role)
        };
        (0..self.hosts.len()).filter(is_peer).collect()
    }

    fn update(&self, host: usize, role: usize) -> RoleUpdate {
        RoleUpdate {
            role: role.to_string(),
            environment: self.environment(host, role).map(|name| name.to_string()),
            group: None,
            after: (0..role)
                .filter(|earlier| self.follows(role, *earlier))
                .map(|earlier| earlier.to_string())
                .collect(),
            resources: BTreeSet::new(),
            distinctive: BTreeSet::new(),
            services: Vec::new(),
            wrappers: Vec::new(),
            rules: UpdateSettings {
                limits: self.roles[role].limits[self.hosts[host].declaration].clone(),
                health_checks: Vec::new(),
                leader_check: None,
                timeout: HumanDuration(Duration::ZERO),
                pause: HumanDuration(Duration::ZERO),
                before_turn: Vec::new(),
                after_turn: Vec::new(),
                preconditions: Vec::new(),
                install_checks: Vec::new(),
                effect: None,
                new_hosts_go_last: false,
            },
        }
    }

    /// Returns the batches of a push and the waves of a release.
    fn schedule(&self) -> [Vec<Vec<usize>>; 2] {
        let (mut compiled, mut groups) = (Compiled::empty(), GroupCollector::default());
        let (mut pushed, mut pulling) = (Vec::new(), Vec::new());
        for (index, host) in self.hosts.iter().enumerate() {
            let catalog = Catalog {
                roles: BTreeMap::new(),
                format: 1,
                cluster: "fleet".to_owned(),
                host: HostName::new(&format!("h{index}")).unwrap(),
                declared: DeclaredFacts::default(),
                entries: Vec::new(),
            };
            let updates = compiled.updates.entry(catalog.host.clone()).or_default();
            updates.roles = host.roles.keys().map(|role| self.update(index, *role)).collect();
            let membership = groups.add(&catalog, &updates.roles, |_| false);
            pulling.push(
                membership
                    .groups
                    .into_iter()
                    .zip(host.roles.values().copied())
                    .collect(),
            );
            pushed.push(host.roles.values().copied().collect());
            compiled.hosts.push(CompiledHost {
                catalog,
                provenance: Provenance::default(),
                findings: Vec::new(),
                environment: None,
                stage: 0,
                servers: BTreeMap::new(),
            });
        }
        [
            batches_of_repair(&compiled, pushed),
            waves_of_repair(groups.finish(), &pulling),
        ]
    }

    /// Returns whether no waiting host must go before this one. A host updates its own roles together.
    fn is_due(&self, host: usize, waiting: &BTreeSet<usize>) -> bool {
        let goes_first = |other: usize, earlier: usize| {
            !self.peers(other, earlier).contains(&host)
                && self.hosts[host].roles.keys().any(|&role| {
                    let environments = self.environment(host, role).zip(self.environment(other, earlier));
                    self.follows(role, earlier) && environments.is_none_or(|(one, two)| one == two)
                })
        };
        !waiting
            .iter()
            .any(|&other| self.hosts[other].roles.keys().any(|role| goes_first(other, *role)))
    }

    /// Returns the number of roles before the earliest role of a host.
    fn depth(&self, host: usize) -> Option<usize> {
        let roles = self.hosts[host].roles.keys();
        roles
            .map(|&role| (0..role).filter(|earlier| self.follows(role, *earlier)).count())
            .min()
    }

    fn exceeds_limit(&self, host: usize, role: usize, batch: &[usize], earlier: &[Vec<usize>]) -> bool {
        let peers = self.peers(host, role);
        let number = earlier
            .iter()
            .filter(|batch| batch.iter().any(|one| peers.contains(one)))
            .count();
        let own = self.hosts[host].roles[&role];
        // A repair may overlap with other broken hosts. The turn of a host that is well may not.
        let counts = |peer: &&usize| {
            let status = self.hosts[**peer].roles[&role];
            let is_broken = !is_well(status) && !earlier.iter().flatten().any(|done| done == *peer);
            batch.contains(peer) && !is_down(status) || is_broken && (is_well(own) || is_down(status))
        };
        let unavailable = peers.iter().filter(counts).count();
        !is_down(own)
            && peers.iter().any(|peer| {
                let limits = &self.roles[role].limits[self.hosts[*peer].declaration];
                unavailable > limits[number.min(limits.len() - 1)].of(peers.len())
            })
    }

    /// Returns the first invariant that the batches break.
    fn find_violation(&self, batches: &[Vec<usize>]) -> Option<&'static str> {
        let mut waiting: BTreeSet<usize> = (0..self.hosts.len()).collect();
        let has_single_roles = self.hosts.iter().all(|host| host.roles.len() == 1);
        let mut has_cycle = false;
        for (number, batch) in batches.iter().enumerate() {
            for &host in batch {
                let roles = &self.hosts[host].roles;
                if roles
                    .keys()
                    .any(|role| self.exceeds_limit(host, *role, batch, &batches[..number]))
                {
                    return Some("limit");
                }
                // Hosts with several roles can wait for each other, or for the end of an interrupted turn.
                let is_earliest = batches[number..]
                    .iter()
                    .flatten()
                    .all(|&other| !self.is_due(other, &waiting) && self.depth(host) <= self.depth(other));
                has_cycle |= is_earliest;
                let may_go_early = !has_single_roles && (is_earliest || roles.values().any(|status| status.is_open));
                if !self.is_due(host, &waiting) && !may_go_early {
                    return Some("order");
                }
            }
            waiting.retain(|host| !batch.contains(host));
        }
        // An update may halt only if a broken host cannot get its repair without harm to another role.
        let statuses = |host: usize| self.hosts[host].roles.values().copied();
        // A push denies a blocked host for good before it resolves a cycle, which may then repair the obstacle.
        if has_cycle && !(0..self.hosts.len()).flat_map(statuses).all(is_well) {
            return None;
        }
        let can_start = |&host: &usize| {
            let are_others_well = waiting
                .iter()
                .all(|other| *other == host || statuses(*other).all(is_well));
            self.is_due(host, &waiting) && (has_single_roles || are_others_well || statuses(host).all(is_down))
                || are_others_well && statuses(host).all(is_well)
        };
        waiting.iter().any(can_start).then_some("repair")
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::with_cases(short_or_long(150, 1000)) })]

    #[test]
    fn both_schedulers_keep_limits_order_and_repairs(fleet in fleets()) {
        for (scheduler, batches) in ["push", "pull"].into_iter().zip(fleet.schedule()) {
            prop_assert_eq!(fleet.find_violation(&batches), None, "{}: {:?}", scheduler, batches);
        }
    }
}

/// Gives the schedulers rules that are slightly wrong, and judges the batches by the right ones.
#[test]
fn off_by_one_in_either_scheduler_is_found() {
    fn shift(role: &mut FakeRole, step: i16) {
        for limit in role.limits.iter_mut().flatten() {
            if let Count(count) = limit {
                *count = count.saturating_add_signed(step);
            }
        }
    }
    let assert_found = |expected: &str, mistake: fn(&mut FakeRole)| {
        for scheduler in 0..2 {
            let mut runner = TestRunner::deterministic();
            let is_found = (0..300).any(|_| {
                let fleet = fleets().new_tree(&mut runner).unwrap().current();
                let mut wrong = fleet.clone();
                wrong.roles.iter_mut().for_each(mistake);
                fleet.find_violation(&wrong.schedule()[scheduler]) == Some(expected)
            });
            assert!(is_found, "{expected} in scheduler {scheduler}");
        }
    };
    assert_found("limit", |role| shift(role, 1));
    assert_found("repair", |role| shift(role, -1));
    assert_found("limit", |role| role.limits[0].rotate_left(1));
    assert_found("order", |role| role.after.rotate_left(1));
}
