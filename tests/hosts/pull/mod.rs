//! Tests hosts that pull, with real timers. The judges are the processes and files of the hosts, the events that the
//! hosts record, and the log of the web server.

mod agents;
mod content;
mod decisions;
mod events;
mod flaky;
mod fleet;
mod guide;
mod interruptions;
mod operators;
mod past;
mod pools;
#[expect(dead_code, reason = "the tests in `tools` use the rest")]
#[path = "../../tools/stores/seaweed.rs"]
pub(crate) mod seaweed;
mod servers;
mod setup;
mod site;
mod steering;
#[path = "../../it/cli/transcript.rs"]
mod transcript;
mod upgrades;
mod web;

use crate::group::Group;
pub(crate) use setup::make_image;
use setup::{Store, group, group_with};

/// Name and function of a test. It starts with healthy hosts that have the published definition, and must end so or
/// call [`site::Site::discard`].
type Test = (&'static str, fn(&mut site::Site<'_>));

macro_rules! tests {
    ($($name:ident),+ $(,)?) => { &[$((stringify!($name), $name)),+] };
}
use tests;

/// Returns the hosts of a group. Hosts named `node-…` are enrolled, and `member-…` can join the pool.
fn hosts(nodes: usize, others: &[&str]) -> Vec<String> {
    let nodes = (1..=nodes).map(|number| format!("node-{number:02}"));
    nodes.chain(others.iter().map(|&host| host.to_owned())).collect()
}

pub(crate) fn groups() -> Vec<Group> {
    let size = std::env::var("PULL_HOSTS").map_or(Some(50), |text| text.parse().ok());
    let size = size
        .filter(|size| (8..100).contains(size))
        .expect("invalid PULL_HOSTS: expected 8-99");
    let many = hosts(size, &["member-1"]);
    let from_old_release = |name, store| {
        let hosts = hosts(2, &upgrades::MEMBERS);
        let group = group_with(upgrades::use_old_release, name, store, &hosts, upgrades::TESTS);
        group.prepare(|| _ = crate::builds::earlier_release()).timed()
    };
    vec![
        group("basics", Store::Directory, &hosts(2, &[]), operators::QUICK_TESTS).quick(),
        group("publishers", Store::S3, &hosts(4, &[]), interruptions::PUBLISHER_TESTS).timed(),
        group("operators", Store::Directory, &hosts(3, &[]), operators::TESTS).timed(),
        group(
            "nginx",
            Store::Nginx,
            &hosts(1, &["node-rocky:rocky9", "server"]),
            web::TESTS,
        )
        .timed(),
        group("agents", Store::Directory, &hosts(2, &[]), agents::TESTS).timed(),
        group("turns", Store::Directory, &hosts(2, &[]), interruptions::HOST_TESTS).timed(),
        group("content", Store::Directory, &hosts(2, &[]), content::TESTS).timed(),
        group("servers", Store::Directory, &hosts(2, &[]), servers::TESTS).timed(),
        group("pools", Store::Directory, &hosts(0, &pools::MEMBERS), pools::TESTS).timed(),
        group("past", Store::Directory, &hosts(2, &[]), past::TESTS).timed(),
        group("steering", Store::S3, &hosts(20, &["member-1"]), steering::TESTS).timed(),
        group("flaky", Store::S3, &hosts(8, &["member-1"]), flaky::TESTS).timed(),
        group("decisions", Store::Directory, &hosts(2, &[]), decisions::TESTS).timed(),
        group_with(
            upgrades::use_old_release,
            "old_decisions",
            Store::Directory,
            &hosts(2, &[]),
            decisions::TESTS_OF_OLD_RELEASE,
        )
        .prepare(|| _ = crate::builds::earlier_release())
        .timed(),
        guide::group(),
        from_old_release("upgrades_s3", Store::S3),
        from_old_release("upgrades_directory", Store::Directory),
        group_with(
            upgrades::use_old_release,
            "upgrades_staged",
            Store::Directory,
            &hosts(4, &[]),
            upgrades::STAGED_TESTS,
        )
        .prepare(|| _ = crate::builds::earlier_release())
        .timed(),
        group("fleet_s3", Store::S3, &many, fleet::TESTS).timed(),
        group("fleet_directory", Store::Directory, &many, fleet::TESTS).timed(),
    ]
}
