//! Interrupts the publisher, the store and the hosts during rollouts.

use super::site::{Site, poll};
use super::{Test, tests};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::time::Instant;

pub(super) const PUBLISHER_TESTS: &[Test] = tests![
    only_the_open_wave_ends_without_a_publisher,
    rollouts_survive_twenty_kills,
    one_of_two_publishers_gives_way,
    rollout_survives_an_outage_of_the_store,
];

pub(super) const HOST_TESTS: &[Test] = tests![killed_worker_loses_no_restart, hosts_reboot_once_in_their_turns];

fn only_the_open_wave_ends_without_a_publisher(site: &mut Site<'_>) {
    site.raise(site.nodes);
    site.hold_turns();
    let mut publisher = site.start_publisher("");
    let first = site.await_turns(1, &mut publisher);
    drop(publisher);
    site.continue_turns();
    site.await_release(first[0]);
    site.await_tick(site.nodes);
    site.assert_rolled_out(&first);
    site.publish("", 0);
    site.assert_rolled_out(site.nodes);
}

/// Set the environment variable `KILL_SEED` to choose other moments.
fn rollouts_survive_twenty_kills(site: &mut Site<'_>) {
    const KILLS: u32 = 20;
    let seed = std::env::var("KILL_SEED").unwrap_or_else(|_| "1".to_owned());
    let random = |index: u32| BuildHasherDefault::<DefaultHasher>::new().hash_one((&seed, index));
    let mut thousandths = (0..10 * KILLS).map(|index| u32::try_from(random(index) % 1000).unwrap());
    site.lengthen_turns();
    // Each publisher continues the work of the last one, so half the time of a rollout reaches all of its phases.
    let started = Instant::now();
    site.roll_out("");
    let span = started.elapsed() / 2;
    let (mut phases, mut rollouts, mut kills, mut most) = (Vec::new(), 0, 0, 0);
    while kills < KILLS {
        site.clear_events();
        site.raise(site.nodes);
        let last = loop {
            let publisher = site.start_publisher("");
            if kills == KILLS {
                break publisher.wait();
            }
            let ran = publisher.kill_after(span * thousandths.next().expect("the kills come too late") / 1000);
            if ran.status.is_some() {
                break ran;
            }
            kills += 1;
            phases.push(site.nodes_with("down").len());
        };
        last.expect(0);
        most = most.max(site.assert_rolled_out(site.nodes));
        rollouts += 1;
    }
    println!(
        "seed {seed}: {kills} kills in {rollouts} rollouts, after {phases:?} begun turns; at most {most} hosts were down"
    );
    assert!(
        phases.iter().any(|turns| (1..site.nodes.len()).contains(turns)),
        "no kill hit the middle of a rollout"
    );
    assert_eq!(most, 2, "the turns never overlap, so the test could not see an excess");
}

fn one_of_two_publishers_gives_way(site: &mut Site<'_>) {
    site.lengthen_turns();
    site.raise(site.nodes);
    let mut first = site.start_publisher("");
    site.await_turns(1, &mut first);
    site.raise(site.nodes);
    let second = site.start_publisher("").wait().expect_one_of(&[0, 6]);
    if second.status == Some(0) {
        first.wait().expect(6);
    } else {
        first.wait().expect(0);
        site.publish("", 0);
    }
    site.assert_released(site.nodes);
    site.assert_turns_within(2);
}

fn rollout_survives_an_outage_of_the_store(site: &mut Site<'_>) {
    site.lengthen_turns();
    site.raise(site.nodes);
    site.hold_turns();
    let mut publisher = site.start_publisher("--confirm=4m --wave-timeout=5m --store-patience=4m");
    let first = site.await_turns(1, &mut publisher);
    site.state.server.as_mut().unwrap().stop();
    site.continue_turns();
    poll("the restart during the outage", || site.nodes_with("start") == first);
    for host in site.nodes_except(&first) {
        site.await_local_status(host, "cannot read head");
    }
    site.publish("--store-patience=3s", 5);
    assert_eq!(site.nodes_with("down"), first);
    site.bed
        .lab
        .within(|| site.state.server.as_mut().unwrap().restart())
        .unwrap();
    publisher.wait().expect(0);
    site.assert_rolled_out(site.nodes);
}

fn killed_worker_loses_no_restart(site: &mut Site<'_>) {
    let before = site.apps(site.nodes);
    site.raise(site.nodes);
    site.hold_turns();
    let mut publisher = site.start_publisher("--confirm=8s");
    let host = site.await_turns(1, &mut publisher)[0];
    assert_eq!(site.apps(site.nodes), before, "the restart is no longer pending");
    site.bed.run_on(
        host,
        "kill -KILL $(pgrep -P $(systemctl show -P MainPID mesos-iac-pull) -f 'pull-client work')",
    );
    site.continue_turns();
    publisher.wait().expect(0);
    site.assert_released(site.nodes);
    site.assert_turns_within(1);
}

fn hosts_reboot_once_in_their_turns(site: &mut Site<'_>) {
    let (bed, nodes) = (site.bed, site.nodes);
    let boot_id = |host: &&str| bed.run_on(host, "cat /proc/sys/kernel/random/boot_id");
    let before: Vec<_> = nodes.iter().map(boot_id).collect();
    site.set("CASE", "reboot");
    site.raise(nodes);
    site.publish("", 0);
    site.assert_released(nodes);
    site.await_tick(nodes);
    assert!(
        nodes.iter().all(|host| !before.contains(&boot_id(host))),
        "a host has not rebooted"
    );
    site.assert_turns_within(1);
    // Each shutdown disconnects the store.
    let mut events: Vec<_> = site.events().into_iter().map(|(_, event)| event).collect();
    events.retain(|event| event == "disconnected" || event == "up");
    assert_eq!(events, ["disconnected", "up"].repeat(nodes.len()));
    site.discard();
}
