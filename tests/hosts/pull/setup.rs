//! Gives each test a store and enrolled hosts, and describes them after a failure.

use super::Test;
use super::seaweed::{ADDRESS, Seaweed};
use super::site::{Definition, POOL, Site};
use crate::bed::Bed;
use crate::group::Group;
use crate::support::repository;
use crate::testbed::{Result, System, host_name};
use mesos_iac::lab::{Image, Lab};
use std::fs;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::process::Command;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;

#[derive(Clone, Copy)]
pub(super) enum Store {
    Directory,
    S3,
    /// A directory that the host `server` serves.
    Nginx,
}

#[derive(Default, Clone, Copy, PartialEq, Eq)]
pub(super) enum Condition {
    #[default]
    New,
    Ready,
    /// The next test needs fresh hosts and a fresh store.
    Discarded,
    /// The setup has failed, and would only fail again.
    Unusable,
}

/// The data that one test of a group leaves for the next.
#[derive(Default)]
pub(super) struct State {
    pub(super) condition: Condition,
    pub(super) definition: Definition,
    pub(super) server: Option<Seaweed>,
}

pub(super) fn group(name: &'static str, store: Store, hosts: &[String], tests: &'static [Test]) -> Group {
    group_with(|_| {}, name, store, hosts, tests)
}

/// Like [`group`], but calls `adjust` before it sets up the store and the hosts.
pub(super) fn group_with(
    adjust: fn(&mut Definition),
    name: &'static str,
    store: Store,
    hosts: &[String],
    tests: &'static [Test],
) -> Group {
    let shared = Arc::new((hosts.to_vec(), Mutex::new(State::default())));
    let group = Group::new(name, hosts).with_images(make_image);
    tests.iter().fold(group, |group, (test, function)| {
        let shared = Arc::clone(&shared);
        group.test(test, move |bed| {
            let mut state = shared.1.lock().unwrap_or_else(PoisonError::into_inner);
            assert!(
                state.condition != Condition::Unusable,
                "the setup has failed in an earlier test"
            );
            let hosts: Vec<_> = shared.0.iter().map(|host| host_name(host)).collect();
            let nodes: Vec<_> = hosts.iter().copied().filter(|host| host.starts_with("node-")).collect();
            let (mut site, started) = (
                Site {
                    bed,
                    nodes: &nodes,
                    state: &mut state,
                },
                Instant::now(),
            );
            let result = catch_unwind(AssertUnwindSafe(|| {
                if site.state.condition != Condition::Ready {
                    set_up(&mut site, store, &hosts, adjust);
                }
                site.clear_events();
                function(&mut site);
            }));
            println!("{name}::{test} took {} s", started.elapsed().as_secs());
            if let Err(panic) = result {
                site.discard();
                eprintln!(
                    "==== after the failure of {name}::{test}\n{}\n====",
                    describe(&site, &hosts)
                );
                resume_unwind(panic);
            }
        })
    })
}

/// Adds `curl` to a system, and the directory `share/store` of the group as `/mnt/store`.
pub(crate) fn make_image(bed: &Bed, mut system: System) -> Result<Image> {
    let layer = bed.path("layer");
    if !layer.exists() {
        fs::create_dir_all(bed.path("share/store"))?;
        let mut script = Command::new(repository().join("tests/hosts/pull/layer.sh"));
        if !script.args([&layer, &system.repository]).status()?.success() {
            return Err("layer.sh failed".into());
        }
    }
    system.layers.insert(0, layer);
    Ok(system.image()?.mount(bed.path("share"), "/mnt/share")?)
}

fn set_up(site: &mut Site<'_>, store: Store, hosts: &[&str], adjust: fn(&mut Definition)) {
    let bed = site.bed;
    let was_used = site.state.condition == Condition::Discarded;
    *site.state = State {
        condition: Condition::Unusable,
        ..State::default()
    };
    adjust(&mut site.state.definition);
    if was_used {
        bed.operate(Lab::power_off, hosts);
        for directory in ["share", ".machines"] {
            fs::remove_dir_all(bed.path(directory)).unwrap();
        }
        fs::create_dir_all(site.shared("store")).unwrap();
        bed.operate(Lab::reset, hosts);
    }
    let has_pool = hosts.contains(&"member-1");
    site.raise(site.nodes);
    if has_pool {
        site.raise(&[POOL]);
    }
    let options = start_store(site, store);
    site.run(&format!("store init {options}"), 0);
    if !site.nodes.is_empty() {
        site.enroll(site.nodes, "");
    }
    if has_pool {
        site.write_join_script();
    }
    site.publish("", 0);
    site.assert_released(site.nodes);
    site.state.condition = Condition::Ready;
}

/// Returns the arguments of `store init`.
fn start_store(site: &mut Site<'_>, store: Store) -> String {
    let bed = site.bed;
    match store {
        Store::Directory => "share/store --host-address=/mnt/store".to_owned(),
        Store::S3 => {
            // The server runs in the network of the cluster program, which cannot download it.
            Seaweed::install();
            let server = bed
                .lab
                .within(|| Seaweed::start(Some(&site.shared("s3.sock"))))
                .unwrap();
            let endpoint = site.state.server.insert(server).endpoint();
            format!(
                "{ADDRESS} --endpoint={endpoint} --host-address=http://127.0.0.1:8333 --login=env:OPERATOR --host-login=env:HOST"
            )
        }
        Store::Nginx => {
            super::web::start_nginx(site);
            format!(
                "share/store --host-address=http://{} --host-login=env:HOST",
                bed.address("server")
            )
        }
    }
}

/// Returns the latest output and events, the status of each host, and the journals of the six most notable hosts.
fn describe(site: &Site<'_>, hosts: &[&str]) -> String {
    const STATUS: &str = "cat /run/app/loaded; timeout 20 mesos-iac-agent status";
    const JOURNAL: &str =
        "journalctl -q -o short-precise | grep -E 'mesos-iac|app\\.service|store-link|nginx' | tail -n 40
        ps -eo pid,etimes,args | grep -E '[m]esos-iac|[r]ecord'";
    let ask = |host: &str, script: &str| {
        let output = site.bed.try_exec(host, script, b"");
        String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned()
    };
    let mut parts = Vec::new();
    for (file, count) in [("last-output", 60), ("share/events", 60), ("share/requests", 20)] {
        let text = fs::read_to_string(site.bed.path(file)).unwrap_or_default();
        parts.push(format!("-- {file}"));
        parts.extend(
            text.lines()
                .skip(text.lines().count().saturating_sub(count))
                .map(|line| format!("{line:.600}")),
        );
    }
    let mut statuses: Vec<_> = hosts
        .iter()
        .map(|host| (host, ask(host, STATUS).replace('\n', "; ")))
        .collect();
    statuses.sort_by_key(|(_, status)| [", applied", ": healthy;", "problem: none"].map(|text| status.contains(text)));
    for (index, (host, status)) in statuses.iter().enumerate() {
        parts.push(format!("-- {host} runs {status}"));
        parts.extend((index < 6).then(|| ask(host, JOURNAL)));
    }
    parts.join("\n")
}
