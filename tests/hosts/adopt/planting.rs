//! Plants changes on hosts, and compares a report with their list.

use super::survey::Survey;
use crate::host::Host;

pub(super) struct Planting {
    script: &'static str,
    /// Each thing with a description, and with its host unless all have it.
    list: &'static str,
    /// A script that succeeds if the server works.
    pub(super) check: &'static str,
}

macro_rules! planting {
    ($name:literal) => {
        planting!($name, include_str!(concat!("planted/", $name, ".sh")))
    };
    ($name:literal, $script:expr) => {
        Planting {
            script: $script,
            list: include_str!(concat!("planted/", $name, ".tsv")),
            check: include_str!(concat!("planted/", $name, "-works.sh")),
        }
    };
}

/// The rules were tuned on this set.
pub(super) const FIRST: Planting = planting!("first");

/// A model wrote these sets without knowledge of the rules.
pub(super) const SECOND: Planting = planting!("second");
pub(super) const RPM: Planting = planting!("rpm");

/// The script only prepares the host for `ansible.yml`.
pub(super) const ANSIBLE: Planting = planting!("ansible", "apt-get -qq install python3-apt 2>&1");

/// Returns whether two items are equal, or one is a directory above the other.
fn is_related(one: &str, two: &str) -> bool {
    let is_above = |top: &str, path: &str| top.starts_with("path:") && path.starts_with(&format!("{top}/"));
    one == two || is_above(one, two) || is_above(two, one)
}

impl Planting {
    pub(super) fn plant(&self, hosts: &[Host<'_>]) {
        self.run_script(hosts);
        hosts.iter().for_each(|host| drop(host.sh(self.check)));
    }

    pub(super) fn run_script(&self, hosts: &[Host<'_>]) {
        std::thread::scope(|scope| {
            for host in hosts {
                // No person changes a host in the second of its first boot.
                scope.spawn(|| host.sh(&format!("sleep 2\n{}", self.script)));
            }
        });
    }

    /// Asserts that a report has at least 90 % of the things, and at most 10 other items.
    #[track_caller]
    pub(super) fn assert_found(&self, host: &str, survey: &Survey) {
        let rows = self
            .list
            .lines()
            .skip(1)
            .map(|line| line.split('\t').collect::<Vec<_>>());
        let rows = rows.filter(|row| row.get(2).is_none_or(|only| *only == host));
        let things: Vec<&str> = rows.map(|row| row[0]).collect();
        let is_found = |thing: &&&str| survey.items.iter().any(|item| is_related(item, thing));
        let missed: Vec<_> = things.iter().filter(|thing| !is_found(thing)).collect();
        let is_false = |item: &&String| !things.iter().any(|thing| is_related(item, thing));
        let false_items: Vec<_> = survey.items.iter().filter(is_false).collect();
        let (total, found) = (things.len(), things.len() - missed.len());
        println!("{host}: found {found} of {total}; missed: {missed:?}; false: {false_items:?}");
        assert!(found * 10 >= total * 9 && false_items.len() <= 10);
    }
}
