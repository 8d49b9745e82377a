//! Rollouts with simulated hosts and a simulated clock.

use crate::model::MaxUnavailable::{self, Count, Percent};
use crate::model::run::turns::{Health, RoleStatus};
use crate::pull::format::{Bytes, Digest, Pause, Progress, Report, Version};
use crate::pull::publisher::groups::{Group, Membership};
use crate::pull::publisher::manifest::{Checkpoint, Rules};
use crate::pull::publisher::rollout::{Node, Rollout, Step};
use crate::pull::publisher::waves::{assign_places, forecast};
use crate::words::{HostName, HumanDuration};
use std::time::Duration;

#[derive(Clone)]
struct FakeHost {
    report: Report,
    is_off: bool,
    fails: bool,
}

struct Simulation {
    rollout: Rollout,
    hosts: Vec<FakeHost>,
    version: Version,
    waves: Vec<Vec<usize>>,
    seed: u64,
}

fn group(role: &str, limits: &[MaxUnavailable], after: &[usize]) -> Group {
    let mut group = Group {
        key: role.into(),
        role: role.into(),
        after: after.to_vec(),
        depth: after.len(),
        ..Group::default()
    };
    group.limits.add(limits);
    group
}

fn bundle(release: u64) -> Digest {
    Bytes([release.to_le_bytes()[0]; 32])
}

impl Simulation {
    fn new(count: usize, groups: Vec<Group>, roles: impl Fn(usize) -> Vec<usize>) -> Self {
        let (mut nodes, mut hosts) = (Vec::new(), Vec::new());
        for host in 0..count {
            let membership = Membership {
                groups: roles(host),
                turns: roles(host),
                ..Membership::default()
            };
            nodes.push(Node::new(HostName::new(&format!("h{host}")).unwrap(), membership, None));
            let healthy = |group: usize| {
                (
                    groups[group].role.clone(),
                    RoleStatus {
                        health: Health::Healthy,
                        ..RoleStatus::default()
                    },
                )
            };
            let report = Report {
                progress: Progress::Applied,
                roles: roles(host).into_iter().map(healthy).collect(),
                ..Report::default()
            };
            hosts.push(FakeHost {
                report,
                is_off: false,
                fails: false,
            });
        }
        let [roll_call, wave_timeout] = [5, 60].map(|seconds| Some(HumanDuration(Duration::from_secs(seconds))));
        let checkpoint = Checkpoint {
            rules: Rules {
                roll_call,
                wave_timeout,
                ..Rules::default()
            },
            ..Checkpoint::default()
        };
        let mut simulation = Self {
            rollout: Rollout::new(nodes, groups, checkpoint, 0),
            hosts,
            version: Version::default(),
            waves: Vec::new(),
            seed: 1,
        };
        simulation.publish_anew();
        simulation
    }

    fn random(&mut self, bound: usize) -> usize {
        self.seed = self.seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        usize::try_from(self.seed >> 33).unwrap() % bound
    }

    fn publish_anew(&mut self) {
        self.version.release += 1;
        let rollout = &mut self.rollout;
        rollout.nodes.iter_mut().for_each(|node| node.place = 1);
        assign_places(&mut rollout.nodes, &rollout.groups);
        rollout.checkpoint = Checkpoint {
            rules: rollout.checkpoint.rules.clone(),
            ..Checkpoint::default()
        };
        rollout.open = 0;
        self.waves.clear();
        self.restart_publisher();
    }

    /// Keeps only what the store has.
    fn restart_publisher(&mut self) {
        let old = &self.rollout;
        let nodes = old.nodes.iter().zip(&self.hosts).map(|(old, host)| {
            let mut node = Node::new(
                old.name.clone(),
                old.membership.clone(),
                Some(bundle(self.version.release)),
            );
            (node.place, node.class, node.is_suspect) = (old.place, old.class, old.is_suspect);
            node.receive(host.report.clone());
            node
        });
        self.rollout = Rollout::new(nodes.collect(), old.groups.clone(), old.checkpoint.clone(), old.open);
        self.version.step += 1;
        self.rollout.note_roll_call(self.version);
    }

    fn tick(&mut self) {
        for index in 0..self.hosts.len() {
            let ends = self.random(2) == 0;
            let (
                FakeHost {
                    report,
                    is_off: false,
                    fails,
                },
                node,
            ) = (&mut self.hosts[index], &self.rollout.nodes[index])
            else {
                continue;
            };
            report.number += 1;
            if report.progress != Progress::Running {
                report.seen = self.version;
                if report.pause.is_none() && node.place <= self.rollout.open && report.bundle != node.bundle {
                    (report.bundle, report.progress) = (node.bundle, Progress::Running);
                }
            } else if ends {
                report.progress = if *fails {
                    Progress::Failed("broken".into())
                } else {
                    Progress::Applied
                };
                for role in report.roles.values_mut() {
                    (role.is_open, role.health) = (*fails, if *fails { Health::Stopped } else { Health::Healthy });
                }
            }
        }
    }

    /// Makes one step, and returns it if it is the last.
    fn step(&mut self) -> Option<Step> {
        self.version.step += 1;
        match self.rollout.step() {
            Step::Wait(..) => {
                self.tick();
                self.rollout.clock += Duration::from_secs(1);
            }
            Step::Refresh | Step::Soak(_) => {}
            Step::RollCall => self.rollout.note_roll_call(self.version),
            Step::Open(wave) => {
                self.rollout.note_wave(&wave, self.version);
                self.waves.push(wave);
            }
            end => return Some(end),
        }
        for host in self.rollout.take_polls() {
            self.rollout.nodes[host].receive(self.hosts[host].report.clone());
        }
        None
    }

    fn run(&mut self) -> Step {
        (0..10_000).find_map(|_| self.step()).unwrap()
    }

    fn sizes(&self) -> Vec<usize> {
        self.waves.iter().map(Vec::len).collect()
    }

    /// Counts the hosts of a role that a release has taken out of service.
    fn count_taken_down(&self, role: &str) -> usize {
        let is_down = |report: &Report| {
            report
                .roles
                .get(role)
                .is_some_and(|status| status.is_open || report.progress == Progress::Running)
        };
        self.hosts.iter().filter(|host| is_down(&host.report)).count()
    }
}

/// Returns the waves of a release that repairs every host. `hosts` has the status of each host in each of its groups.
pub(super) fn waves_of_repair(groups: Vec<Group>, hosts: &[Vec<(usize, RoleStatus)>]) -> Vec<Vec<usize>> {
    let mut simulation = Simulation::new(hosts.len(), groups, |host| {
        hosts[host].iter().map(|(group, _)| *group).collect()
    });
    for (host, roles) in simulation.hosts.iter_mut().zip(hosts) {
        for (group, status) in roles {
            host.report
                .roles
                .insert(simulation.rollout.groups[*group].role.clone(), *status);
        }
    }
    simulation.rollout.checkpoint.rules.waves = Some(vec![100]);
    simulation.publish_anew();
    simulation.run();
    simulation.waves
}

fn plain(count: usize) -> Simulation {
    Simulation::new(count, Vec::new(), |_| Vec::new())
}

fn rolling(count: usize, limits: &[MaxUnavailable]) -> Simulation {
    Simulation::new(count, vec![group("web", limits, &[])], |_| vec![0])
}

#[test]
fn waves_grow_as_forecast_and_keep_their_places() {
    let mut simulation = plain(200);
    assert_eq!(simulation.run(), Step::Complete);
    assert_eq!(simulation.sizes(), [1, 1, 18, 80, 100]);
    assert!(simulation.rollout.nodes.iter().map(|node| node.place).eq(1..=200));
    let unstarted = Rollout::new(plain(200).rollout.nodes, Vec::new(), Checkpoint::default(), 0);
    assert!(forecast(unstarted, 9).0.iter().map(Vec::len).eq(simulation.sizes()));
}

#[test]
fn each_change_has_a_canary_that_answers() {
    let mut simulation = plain(10);
    simulation.rollout.checkpoint.rules.waves = Some(vec![50]);
    simulation.rollout.nodes[7..].iter_mut().for_each(|node| node.class = 1);
    simulation.hosts[0].is_off = true;
    assert_eq!(simulation.run(), Step::Complete);
    assert_eq!(simulation.waves[0], [1, 7]);
    assert_eq!(simulation.rollout.open, 10, "the silent host catches up");
}

#[test]
fn withheld_or_old_reports_open_nothing() {
    let mut simulation = plain(4);
    for host in &mut simulation.hosts {
        (host.is_off, host.report.bundle) = (true, Some(bundle(1)));
    }
    assert!(matches!(simulation.run(), Step::Halt(_)));
    assert_eq!(simulation.rollout.open, 0);
}

#[test]
fn silence_after_the_roll_call_halts() {
    let mut simulation = plain(4);
    while simulation.waves.is_empty() {
        simulation.step();
    }
    simulation.hosts[0].is_off = true;
    assert_eq!(simulation.run(), Step::Halt("the release failed on h0".into()));
}

#[test]
fn tolerated_canary_is_followed_by_another_canary() {
    let mut simulation = plain(40);
    simulation.rollout.checkpoint.rules.max_failures = Some(1);
    simulation.hosts.iter_mut().for_each(|host| host.fails = true);
    assert!(matches!(simulation.run(), Step::Halt(_)));
    assert_eq!(simulation.waves, [[0], [1]]);
}

#[test]
fn silent_suspect_blocks_until_it_is_tolerated() {
    for (tolerated, open) in [(0, 0), (1, 4)] {
        let mut simulation = plain(4);
        (simulation.hosts[2].is_off, simulation.rollout.nodes[2].is_suspect) = (true, true);
        simulation.rollout.checkpoint.rules.max_failures = Some(tolerated);
        simulation.run();
        assert_eq!(simulation.rollout.open, open);
    }
}

#[test]
fn limits_and_pauses_of_batches_survive_kills() {
    let mut simulation = rolling(12, &[Count(1), Count(2), Percent(50)]);
    simulation.rollout.checkpoint.rules.waves = Some(vec![100]);
    simulation.rollout.groups[0].pause = Duration::from_secs(50);
    for wave in 1..=4 {
        while simulation.waves.len() < wave {
            assert_eq!(simulation.step(), None);
        }
        assert_eq!(simulation.rollout.clock.as_secs() > 50, wave > 1);
        simulation.restart_publisher();
    }
    assert_eq!(
        (simulation.run(), simulation.sizes()),
        (Step::Complete, vec![1, 2, 6, 3])
    );
}

#[test]
fn peer_that_dies_in_a_wave_counts_against_the_limit() {
    let mut simulation = rolling(5, &[Count(1)]);
    while simulation.waves.is_empty() {
        simulation.step();
    }
    simulation.hosts[3..].iter_mut().for_each(|host| host.is_off = true);
    assert_eq!(
        simulation.run(),
        Step::Halt("web has reached its limit of 1 unavailable with h[3-4]".into())
    );
    simulation.rollout.checkpoint.rules.allowed_down = Some(2);
    simulation.publish_anew();
    assert_eq!(simulation.run(), Step::Complete);
    assert_eq!(simulation.rollout.open, 4, "only one of both may return into a turn");
}

#[test]
fn stopped_hosts_go_first_despite_the_limit() {
    let mut simulation = rolling(5, &[Count(1)]);
    simulation.rollout.checkpoint.rules.waves = Some(vec![100]);
    simulation.hosts[2..]
        .iter_mut()
        .flat_map(|host| host.report.roles.values_mut())
        .for_each(|role| role.health = Health::Stopped);
    assert_eq!(simulation.run(), Step::Complete);
    assert_eq!(simulation.waves, [vec![2], vec![3, 4], vec![0], vec![1]]);
}

#[test]
fn mirror_server_and_earlier_role_go_first() {
    let groups = vec![
        group("web", &[Count(9)], &[1]),
        group("db", &[Count(9)], &[]),
        Group::default(),
    ];
    let mut simulation = Simulation::new(5, groups, |host| if host < 4 { vec![host / 2] } else { Vec::new() });
    simulation.rollout.checkpoint.rules.waves = Some(vec![100]);
    simulation.rollout.nodes[4].membership.groups.push(2);
    simulation.rollout.nodes[..4]
        .iter_mut()
        .for_each(|node| node.membership.mirrors.push(2));
    assert_eq!(simulation.run(), Step::Complete);
    assert_eq!(simulation.waves, [vec![4], vec![2, 3], vec![0, 1]]);
}

#[test]
fn random_kills_failures_and_silence_exceed_no_limit() {
    let mut halts = 0;
    for seed in 0..100 {
        let groups = vec![group("db", &[Count(2)], &[]), group("web", &[Count(1), Count(3)], &[0])];
        let mut simulation = Simulation::new(16, groups, |host| {
            (0..2).filter(|group| (host >> group) & 1 == 1).collect()
        });
        simulation.seed = seed;
        simulation.rollout.checkpoint.rules.max_failures = Some(simulation.random(3));
        let mut end = None;
        for _ in 0..300 {
            let (index, event) = (simulation.random(16), simulation.random(150));
            let host = &mut simulation.hosts[index];
            match event {
                0..=1 => host.is_off = true,
                2 => host.fails = true,
                3..=4 => {
                    host.report.pause = Some(Pause {
                        is_freeze: false,
                        author: String::new(),
                        reason: String::new(),
                        until: 0,
                    });
                }
                5..=60 => (host.is_off, host.report.pause) = (false, None),
                61..=66 if end.is_none() => simulation.restart_publisher(),
                67..=68 => {
                    simulation.publish_anew();
                    end = None;
                }
                _ => {}
            }
            match end {
                Some(_) => simulation.tick(),
                None => end = simulation.step(),
            }
            assert!(
                simulation.count_taken_down("db") <= 2 && simulation.count_taken_down("web") <= 3,
                "seed {seed}"
            );
        }
        halts += usize::from(matches!(end, Some(Step::Halt(_))));
        for host in &mut simulation.hosts {
            (host.is_off, host.fails, host.report.pause) = (false, false, None);
        }
        (0..30).for_each(|_| simulation.tick());
        simulation.publish_anew();
        assert_eq!(
            (simulation.run(), simulation.rollout.open),
            (Step::Complete, 16),
            "seed {seed}"
        );
    }
    assert!((10..90).contains(&halts), "{halts}");
}

/// Returns ten hosts whose first wave has begun to soak for five minutes.
fn soaking(has_gate: bool) -> Simulation {
    let mut simulation = plain(10);
    let rules = &mut simulation.rollout.checkpoint.rules;
    (rules.soak, rules.has_gate) = (Some(HumanDuration(Duration::from_secs(300))), has_gate);
    simulation.restart_publisher();
    while simulation.rollout.clock < Duration::from_secs(20) {
        assert_eq!(simulation.step(), None);
    }
    simulation
}

#[test]
fn each_wave_soaks_and_asks_the_gate() {
    let (mut simulation, mut gates) = (soaking(true), 0);
    while simulation.run() == Step::Gate {
        gates += 1;
    }
    assert_eq!((simulation.sizes(), gates), (vec![1, 4, 5], 3 * 10));
    assert!(simulation.rollout.clock >= Duration::from_secs(3 * 300));
}

#[test]
fn failure_or_silence_in_a_soak_halts() {
    let breaks: [fn(&mut FakeHost); 2] = [
        |host| host.report.progress = Progress::Failed("late".into()),
        |host| host.is_off = true,
    ];
    for break_host in breaks {
        let mut simulation = soaking(false);
        break_host(&mut simulation.hosts[0]);
        assert!(matches!(simulation.run(), Step::Halt(_)));
        assert_eq!(simulation.sizes(), [1]);
    }
}

#[test]
fn new_publisher_soaks_the_open_wave_again() {
    let mut simulation = soaking(false);
    simulation.restart_publisher();
    while simulation.waves.len() == 1 {
        assert_eq!(simulation.step(), None);
    }
    assert!(simulation.rollout.clock >= Duration::from_secs(300));
}
