//! Reads the events that the hosts record. A turn is `down`, `written`, `start` of the app, and `up`.

use super::site::{LIMIT, Run, Site};
use crate::bed::eventually;
use std::collections::BTreeSet;
use std::fs;

impl<'s> Site<'s> {
    pub(super) fn clear_events(&self) {
        fs::write(self.shared("events"), "").unwrap();
    }

    /// Returns the host and the name of each event, oldest first.
    pub(super) fn events(&self) -> Vec<(String, String)> {
        let parse = |line: &str| {
            let mut words = line.split(' ').skip(1).map(str::to_owned);
            words.next().zip(words.next())
        };
        fs::read_to_string(self.shared("events"))
            .unwrap()
            .lines()
            .filter_map(parse)
            .collect()
    }

    /// Returns the named hosts that have recorded an event.
    pub(super) fn nodes_with(&self, event: &str) -> Vec<&'s str> {
        let events = self.events();
        let has_event = |node: &&str| events.iter().any(|(host, name)| host == node && name == event);
        self.nodes.iter().copied().filter(has_event).collect()
    }

    /// Stops all turns between the change of the app's file and its restart.
    pub(super) fn hold_turns(&self) {
        fs::write(self.shared("hold"), "").unwrap();
    }

    pub(super) fn continue_turns(&self) {
        fs::remove_file(self.shared("hold")).unwrap();
    }

    /// Makes turns longer than a tick of one second, so that the turns of a wave overlap.
    pub(super) fn lengthen_turns(&self) {
        fs::write(self.shared("slow"), "").unwrap();
    }

    /// Waits until at least `count` hosts have changed the app's file, and returns them.
    #[track_caller]
    pub(super) fn await_turns(&self, count: usize, publisher: &mut Run<'_>) -> Vec<&'s str> {
        eventually(&format!("{count} turns"), LIMIT, || {
            self.nodes_with("written").len() >= count || publisher.has_ended()
        });
        assert!(!publisher.has_ended(), "the publisher has ended early");
        self.nodes_with("written")
    }

    /// Asserts that at most `limit` hosts were in a turn at once, that each app started in a turn, and that all turns
    /// have ended. Returns the highest number of open turns.
    #[track_caller]
    pub(super) fn assert_turns_within(&self, limit: usize) -> usize {
        let (mut down, mut most) = (BTreeSet::new(), 0);
        for (host, event) in self.events() {
            match event.as_str() {
                "down" => down.extend([host]),
                "up" => down.retain(|other| *other != host),
                "start" => assert!(down.contains(&host), "{host} has restarted outside a turn"),
                _ => {}
            }
            assert!(down.len() <= limit, "more than {limit} hosts were down: {down:?}");
            most = most.max(down.len());
        }
        assert!(down.is_empty(), "unfinished turns: {down:?}");
        most
    }

    /// Asserts that exactly `hosts` have restarted, once each, with their release and within the limit of the role.
    /// Returns the highest number of open turns.
    #[track_caller]
    pub(super) fn assert_rolled_out(&self, hosts: &[&str]) -> usize {
        self.assert_released(hosts);
        let mut restarted: Vec<_> = self
            .events()
            .into_iter()
            .filter(|(_, event)| event == "start")
            .map(|(host, _)| host)
            .collect();
        restarted.sort();
        assert_eq!(restarted, hosts, "restarts");
        self.assert_turns_within((self.nodes.len() / 2).max(1))
    }
}
